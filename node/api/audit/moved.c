/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes the steps of searches among moved entries to a thread, which starts with the first one.
 *
 * A job is identified by its request, and belongs to no call. So a canceled call leaves nothing to
 * clean up, and the next page of a search finds the step that the last page has started. The number
 * of jobs is fixed. If all are busy, a further request is simply repeated later.
 *
 * The thread uses only its own references to the state, because a hung file system can make it
 * outlive the store. If a target hangs, the loop gives the thread up, and starts another that
 * avoids this target. The number of such threads is bounded too.
 */
#include "node/api/audit/moved.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/api/audit/audit.h"
#include "node/backup/audit/moved_entries.h"
#include "node/config/config.h"
#include "proto/message.h"

#define JOBS_MAX 8
/* An older result is discarded. It could report an outage that is over. */
#define RESULT_MS 5000
/* The thread frees its caches after this time without a job. */
#define IDLE_MS 30000
#define JOIN_MS 5000
/* A hung target is avoided for this long, and until its thread has returned. */
#define AVOID_MS 60000

enum job_phase { JOB_FREE, JOB_QUEUED, JOB_DONE };

struct job {
    enum job_phase phase; /* while it is QUEUED, only the thread may change the job */
    uint64_t phase_ms;    /* when it entered that phase, by the monotonic clock */
    enum sr_audit_direction direction;
    struct sr_buf request; /* a packed AuditReadRequest, whose `after` is the position */
    const struct sr_config_backup *config;
    struct sr_moved_state state;
    struct sr_audit_step step;
};

/* A thread with its jobs. */
struct reader {
    struct sr_worker worker;
    atomic_bool has_results; /* since the loop has last looked */
    atomic_bool has_returned;
    pthread_mutex_t mutex;      /* for the rest */
    struct sr_mailbox *mailbox; /* NULL: the loop has given it up */
    struct job jobs[JOBS_MAX];
    struct sr_moved_entries *entries;      /* only the thread replaces it */
    const struct sr_config_backup *config; /* of those */
};

struct hung_reader {
    struct reader *reader; /* NULL: this is unused */
    const char *url;       /* of its target */
    uint64_t since_ms;     /* monotonic */
};

/* The loop and its read threads use this. */
struct api_moved {
    struct sr_moved_source source;
    struct sr_store *store;
    struct sr_mailbox *mailbox;
    pthread_mutex_t mutex; /* for the rest; take it before that of a reader */
    uint64_t cluster_id;
    const struct sr_config_backup *config;
    struct reader *reader; /* NULL until a step needs it */
    struct hung_reader hung[SR_BACKUP_TARGETS_MAX];
};

static void job_clear(struct job *job)
{
    sr_buf_wipe(&job->request);
    sr_moved_state_close(&job->state);
    sr_audit_step_close(&job->step);
    *job = (struct job){0};
}

/* The caller holds the mutex. */
static void discard_old_results(struct reader *reader)
{
    for (size_t i = 0; i < JOBS_MAX; i++) {
        struct job *job = &reader->jobs[i];
        if (job->phase == JOB_DONE && sr_clock_monotonic_ms() - job->phase_ms > RESULT_MS) {
            job_clear(job);
        }
    }
}

/* ---- The thread ---- */

/* Returns the oldest queued job, or NULL. */
static struct job *next_job(struct reader *reader)
{
    struct job *next = NULL;
    pthread_mutex_lock(&reader->mutex);
    discard_old_results(reader);
    for (size_t i = 0; reader->mailbox != NULL && i < JOBS_MAX; i++) {
        struct job *job = &reader->jobs[i];
        if (job->phase == JOB_QUEUED && (next == NULL || job->phase_ms < next->phase_ms)) {
            next = job;
        }
    }
    pthread_mutex_unlock(&reader->mutex);
    return next;
}

/* Opens the targets of @config in place of the current ones. NULL only closes those. */
static void switch_targets(struct reader *reader, const struct sr_config_backup *config)
{
    struct sr_moved_entries *opened = config != NULL ? sr_moved_entries_new(config) : NULL;
    pthread_mutex_lock(&reader->mutex);
    struct sr_moved_entries *previous = reader->entries;
    reader->entries = opened;
    reader->config = config;
    if (reader->mailbox == NULL) {
        sr_moved_entries_cancel(opened);
    }
    pthread_mutex_unlock(&reader->mutex);
    sr_moved_entries_free(previous);
}

static void run_job(struct reader *reader, struct job *job)
{
    if (job->config != reader->config) {
        switch_targets(reader, job->config);
    }
    SR_AUTO_PTR(sr_message_free)
    Strongroom__V1__AuditReadRequest *message =
        strongroom__v1__audit_read_request__unpack(NULL, job->request.size, job->request.data);
    sr_check(message != NULL);
    const struct sr_audit_step_request request = {.direction = job->direction,
                                                  .filters = {message->filters, message->n_filters},
                                                  .position = message->after,
                                                  .until = message->until};
    sr_moved_entries_step(reader->entries, &job->state, &request, &job->step);
    sr_moved_state_close(&job->state);

    pthread_mutex_lock(&reader->mutex);
    job->phase = JOB_DONE;
    job->phase_ms = sr_clock_monotonic_ms();
    atomic_store(&reader->has_results, true);
    if (reader->mailbox != NULL) {
        sr_mailbox_wake(reader->mailbox);
    }
    pthread_mutex_unlock(&reader->mutex);
}

static void *run_thread(void *arg)
{
    struct reader *reader = arg;
    uint64_t used_ms = sr_clock_monotonic_ms();
    do {
        for (struct job *job = next_job(reader); job != NULL; job = next_job(reader)) {
            run_job(reader, job);
            used_ms = sr_clock_monotonic_ms();
        }
        if (sr_clock_monotonic_ms() - used_ms >= IDLE_MS) {
            switch_targets(reader, NULL);
        }
    } while (sr_worker_sleep(&reader->worker, IDLE_MS));
    switch_targets(reader, NULL);
    atomic_store(&reader->has_returned, true);
    return NULL;
}

/* ---- The loop and its read threads ---- */

static struct reader *reader_start(struct sr_mailbox *mailbox)
{
    struct reader *reader = sr_zalloc(sizeof(*reader));
    reader->mailbox = mailbox;
    pthread_mutex_init(&reader->mutex, NULL);
    sr_worker_init(&reader->worker);
    sr_worker_start(&reader->worker, "sr-audit-moved", run_thread, reader);
    return reader;
}

static void reader_cancel(struct reader *reader)
{
    pthread_mutex_lock(&reader->mutex);
    reader->mailbox = NULL;
    sr_moved_entries_cancel(reader->entries);
    pthread_mutex_unlock(&reader->mutex);
    sr_worker_cancel(&reader->worker);
}

/* Waits up to @wait_ms for the thread. If that still runs then, @reader is left to it. */
static void reader_free(struct reader *reader, unsigned wait_ms)
{
    reader_cancel(reader);
    if (!sr_worker_stop_within(&reader->worker, wait_ms)) {
        return;
    }
    for (size_t i = 0; i < JOBS_MAX; i++) {
        job_clear(&reader->jobs[i]);
    }
    sr_worker_close(&reader->worker);
    pthread_mutex_destroy(&reader->mutex);
    sr_free(reader);
}

/* Gives up the current reader if a target hangs. Its jobs are lost, and their reads repeat them. */
static void replace_if_hung(struct api_moved *moved)
{
    struct hung_reader *unused = NULL;
    uint64_t now_ms = sr_clock_monotonic_ms();
    for (struct hung_reader *hung = moved->hung; hung < moved->hung + SR_BACKUP_TARGETS_MAX;
         hung++) {
        if (hung->reader != NULL && now_ms - hung->since_ms > AVOID_MS &&
            atomic_load(&hung->reader->has_returned)) {
            reader_free(SR_TAKE(hung->reader), JOIN_MS);
        }
        unused = hung->reader == NULL ? hung : unused;
    }
    if (moved->reader == NULL || unused == NULL) {
        return;
    }
    pthread_mutex_lock(&moved->reader->mutex);
    const struct sr_config_target *target = sr_moved_entries_hung(moved->reader->entries);
    pthread_mutex_unlock(&moved->reader->mutex);
    if (target != NULL) {
        sr_log(SR_LOG_WARN, "audit", "a target does not respond to the search of moved entries",
               "target=%s", target->name);
        reader_cancel(moved->reader);
        *unused = (struct hung_reader){SR_TAKE(moved->reader), target->settings.url, now_ms};
    }
}

/* Returns a bit for each target of @config. A new policy may have changed their order. */
static unsigned find_hung_targets(const struct api_moved *moved,
                                  const struct sr_config_backup *config)
{
    unsigned targets = 0;
    for (size_t i = 0; config != NULL && i < SR_BACKUP_TARGETS_MAX; i++) {
        for (unsigned k = 0; moved->hung[i].reader != NULL && k < config->targets_count; k++) {
            targets |= (unsigned)(strcmp(moved->hung[i].url, config->targets[k].settings.url) == 0)
                       << k;
        }
    }
    return targets;
}

/* Returns the job for @request, or else a free one, or NULL. The caller holds the mutex. */
static struct job *find_job(struct reader *reader, enum sr_audit_direction direction,
                            struct sr_bytes request)
{
    struct job *unused = NULL;
    discard_old_results(reader);
    for (size_t i = 0; i < JOBS_MAX; i++) {
        struct job *job = &reader->jobs[i];
        if (job->phase == JOB_FREE) {
            unused = job;
        } else if (job->direction == direction &&
                   sr_bytes_equal(sr_buf_bytes(&job->request), request)) {
            return job;
        }
    }
    return unused;
}

static void take_step(struct sr_moved_source *source, const struct sr_audit_step_request *request,
                      struct sr_audit_step *ret)
{
    struct api_moved *moved = sr_container(source, struct api_moved, source);
    Strongroom__V1__AuditReadRequest message = STRONGROOM__V1__AUDIT_READ_REQUEST__INIT;
    message.after = request->position;
    message.until = request->until;
    message.filters = request->filters.list;
    message.n_filters = request->filters.count;
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_message_append(&packed, &message.base);

    pthread_mutex_lock(&moved->mutex);
    replace_if_hung(moved);
    if (moved->reader == NULL) {
        moved->reader = reader_start(moved->mailbox);
    }
    struct reader *reader = moved->reader;
    ret->result = SR_AUDIT_STEP_IN_PROGRESS;
    pthread_mutex_lock(&reader->mutex);
    struct job *job = find_job(reader, request->direction, sr_buf_bytes(&packed));
    if (job != NULL && job->phase == JOB_DONE) {
        *ret = SR_TAKE(job->step);
        job_clear(job);
    } else if (job != NULL && job->phase == JOB_FREE) {
        *job = (struct job){.phase = JOB_QUEUED,
                            .phase_ms = sr_clock_monotonic_ms(),
                            .direction = request->direction,
                            .request = SR_TAKE(packed),
                            .config = moved->config};
        sr_moved_state_get(moved->store, moved->cluster_id, &job->state);
        job->state.hung_targets = find_hung_targets(moved, job->config);
        sr_worker_wake(&reader->worker);
    }
    pthread_mutex_unlock(&reader->mutex);
    pthread_mutex_unlock(&moved->mutex);
}

struct sr_moved_source *api_moved_source(struct sr_api *api)
{
    struct api_audit *audit = api_audit(api);
    if (api->env->config == NULL || api->env->config->backup == NULL) {
        return NULL;
    }
    if (audit->moved == NULL) {
        audit->moved = sr_zalloc(sizeof(*audit->moved));
        audit->moved->source.step = take_step;
        audit->moved->store = api->env->store;
        audit->moved->mailbox = api->mailbox;
        pthread_mutex_init(&audit->moved->mutex, NULL);
    }
    pthread_mutex_lock(&audit->moved->mutex);
    audit->moved->cluster_id = api->env->cluster_id;
    audit->moved->config = api->env->config->backup;
    pthread_mutex_unlock(&audit->moved->mutex);
    return &audit->moved->source;
}

void api_moved_wake(struct sr_api *api)
{
    struct api_moved *moved = api_audit(api)->moved;
    if (moved == NULL) {
        return;
    }
    pthread_mutex_lock(&moved->mutex);
    bool has_results = moved->reader != NULL && atomic_exchange(&moved->reader->has_results, false);
    pthread_mutex_unlock(&moved->mutex);
    if (has_results) {
        api_reads_resume(api);
    }
}

void api_moved_join(struct sr_api *api)
{
    SR_AUTO_PTR(sr_free) struct api_moved *moved = SR_TAKE(api_audit(api)->moved);
    if (moved == NULL) {
        return;
    }
    /* The read threads have been joined, so this needs no lock. */
    if (moved->reader != NULL) {
        reader_free(moved->reader, JOIN_MS);
    }
    for (size_t i = 0; i < SR_BACKUP_TARGETS_MAX; i++) {
        if (moved->hung[i].reader != NULL) {
            reader_free(moved->hung[i].reader, 0);
        }
    }
    pthread_mutex_destroy(&moved->mutex);
}
