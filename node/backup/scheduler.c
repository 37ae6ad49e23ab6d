/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the threads of the backup scheduler: one for each job, the announcer of each target, another
 * for its survey and its locks, the claim renewer, and the audit mover. They poll for work every
 * half second, and stop together.
 */
#include "node/backup/scheduler.h"

#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/worker.h"
#include "node/backup/audit/audit_mover.h"
#include "node/backup/consolidation.h"
#include "node/backup/job.h"
#include "node/backup/locks.h"
#include "node/backup/remainder/survey.h"
#include "storage/snapshot/incremental.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/history/time_search.h"

/* The jobs of a target are adjacent, in this order. */
enum { FULL_JOB, INCREMENTAL_JOB, CONSOLIDATED_JOB, JOBS_PER_TARGET };

#define JOBS_MAX        (JOBS_PER_TARGET * SR_BACKUP_TARGETS_MAX)
#define JOB_TICK_MS     500
#define RENEWER_TICK_MS 500
#define JOB_NICE        10
/* If a target lags for longer than this, compaction no longer waits, and the target gets a new full
 * backup. */
#define COMPACTION_HOLD_MS_MAX UINT64_C(86400000)

struct thread {
    struct sr_backup_scheduler *scheduler;
    struct sr_backup_job *job; /* NULL: it runs no job */
    unsigned target;           /* its position, if the thread serves one */
    struct sr_worker worker;
};

struct sr_backup_scheduler {
    struct sr_backup_context context;
    struct sr_backup_job jobs[JOBS_MAX];
    unsigned job_count;
    struct sr_audit_mover mover;
    struct sr_survey_task surveys[SR_BACKUP_TARGETS_MAX];
    struct sr_lock_task locks[SR_BACKUP_TARGETS_MAX];
    struct sr_announcer announcers[SR_BACKUP_TARGETS_MAX];
    struct thread threads[JOBS_MAX + 2 * SR_BACKUP_TARGETS_MAX + 2];
    atomic_uint thread_count; /* each is initialized before it is counted */
};

/* ---- Threads ---- */

static uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void *run_job(void *arg)
{
    struct thread *thread = arg;
    struct sr_backup_job *job = thread->job;
    /* Compression uses an entire core, so run at low priority. A failure to set it is ignored. */
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), JOB_NICE);
    uint64_t tick_ms = JOB_TICK_MS;
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        tick_ms = min_u64(tick_ms, thread->scheduler->context.config->incremental_interval_ms);
    }
    while (sr_worker_sleep(&thread->worker, tick_ms)) {
        sr_backup_job_step(job);
    }
    return NULL;
}

/* The revision after which some target still needs the history. INT64_MAX: no target needs any, or
 * compaction no longer waits for it. */
static int64_t needed_after(const struct sr_backup_scheduler *scheduler,
                            const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = &scheduler->context;
    uint64_t now_ms = sr_clock_wall_ms();
    int64_t min_revision = INT64_MAX;
    for (unsigned i = 0; i < context->config->targets_count; i++) {
        const char *name = context->config->targets[i].name;
        const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, name, false);
        const Strongroom__BackupChain *chain =
            sr_backup_chain(catalog, name, SR_ARCHIVE_INCREMENTAL);
        bool chained = chain != NULL && chain->last_sequence > 0;
        const Strongroom__PredecessorBackups *predecessor = sr_backup_predecessor(catalog, name);
        if (newest == NULL && predecessor == NULL) {
            continue;
        }
        int64_t revision = chained          ? chain->until_revision
                           : newest != NULL ? newest->revision
                                            : predecessor->revision;
        uint64_t finished_ms = chained          ? chain->finished_ms
                               : newest != NULL ? newest->finished_ms
                                                : predecessor->finished_ms;
        uint64_t written_ms = sr_commit_time_of(context->store, revision + 1);
        uint64_t lag_since_ms =
            written_ms > finished_ms && written_ms <= now_ms ? written_ms : finished_ms;
        bool is_lagging = sr_store_revision(context->store) > revision;
        if (!is_lagging || lag_since_ms + COMPACTION_HOLD_MS_MAX > now_ms) {
            min_revision = revision < min_revision ? revision : min_revision;
        }
        revision = sr_consolidation_needs_after(context, catalog, name);
        min_revision = revision < min_revision ? revision : min_revision;
    }
    return min_revision;
}

static void update_state(struct sr_backup_scheduler *scheduler)
{
    const struct sr_backup_context *context = &scheduler->context;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    if (catalog->epoch == 0) {
        return;
    }
    sr_store_keep_after(context->store, needed_after(scheduler, catalog));
    for (unsigned i = 0; i < scheduler->job_count; i++) {
        sr_backup_job_measure(&scheduler->jobs[i], catalog);
    }
}

static void *run_renewer(void *arg)
{
    struct thread *thread = arg;
    struct sr_backup_scheduler *scheduler = thread->scheduler;
    const struct sr_backup_context *context = &scheduler->context;
    uint64_t renew_ns = context->config->claim_timeout_ms * UINT64_C(1000000) / 5;
    uint64_t tick_ms = min_u64(RENEWER_TICK_MS, context->config->claim_timeout_ms / 10);
    uint64_t renewed_ns = 0;
    while (sr_worker_sleep(&thread->worker, tick_ms)) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        update_state(scheduler);
        if (now_ns - renewed_ns < renew_ns) {
            continue;
        }
        renewed_ns = now_ns;
        for (unsigned i = 0; i < scheduler->job_count; i++) {
            sr_backup_job_renew(&scheduler->jobs[i]);
        }
    }
    return NULL;
}

static void *run_mover(void *arg)
{
    struct thread *thread = arg;
    while (sr_worker_sleep(&thread->worker, JOB_TICK_MS)) {
        sr_audit_mover_step(&thread->scheduler->mover);
    }
    return NULL;
}

static void *run_survey(void *arg)
{
    struct thread *thread = arg;
    while (sr_worker_sleep(&thread->worker, JOB_TICK_MS)) {
        sr_survey_step(&thread->scheduler->surveys[thread->target]);
        sr_lock_task_step(&thread->scheduler->locks[thread->target]);
    }
    return NULL;
}

static void *run_announcer(void *arg)
{
    struct thread *thread = arg;
    struct sr_announcer *announcer = &thread->scheduler->announcers[thread->target];
    do { /* a node that starts checks for a higher generation at once */
        sr_announcer_step(announcer);
    } while (sr_worker_sleep(&thread->worker, sr_announcer_tick_ms(announcer)));
    return NULL;
}

static void start_thread(struct sr_backup_scheduler *scheduler, const char *name,
                         void *(*run)(void *arg), struct sr_backup_job *job, unsigned target)
{
    struct thread *thread = &scheduler->threads[scheduler->thread_count];
    *thread = (struct thread){.scheduler = scheduler, .job = job, .target = target};
    sr_worker_init(&thread->worker);
    scheduler->thread_count++;
    sr_worker_start(&thread->worker, name, run, thread);
}

void sr_backup_scheduler_start(struct sr_backup_scheduler *scheduler)
{
    sr_check(scheduler->thread_count == 0);
    start_thread(scheduler, "sr-backup-claim", run_renewer, NULL, 0);
    start_thread(scheduler, "sr-audit-mover", run_mover, NULL, 0);
    for (unsigned i = 0; i < scheduler->job_count; i++) {
        start_thread(scheduler, "sr-backup", run_job, &scheduler->jobs[i], 0);
    }
    for (unsigned i = 0; i < scheduler->job_count / JOBS_PER_TARGET; i++) {
        start_thread(scheduler, "sr-survey", run_survey, NULL, i);
        start_thread(scheduler, "sr-announcer", run_announcer, NULL, i);
    }
}

void sr_backup_scheduler_stop(struct sr_backup_scheduler *scheduler)
{
    if (scheduler == NULL || atomic_load(&scheduler->context.stopping)) {
        return;
    }
    atomic_store(&scheduler->context.stopping, true);
    for (unsigned i = 0; i < scheduler->thread_count; i++) {
        sr_worker_cancel(&scheduler->threads[i].worker);
    }
    for (unsigned i = 0; i < scheduler->job_count; i++) {
        sr_target_cancel(scheduler->jobs[i].target);
        sr_key_connections_cancel(&scheduler->jobs[i].keys.connections);
        if (scheduler->jobs[i].keys.separate_target != NULL) {
            sr_target_cancel(scheduler->jobs[i].keys.separate_target);
        }
    }
    for (unsigned i = 0; i < scheduler->job_count / JOBS_PER_TARGET; i++) {
        sr_survey_cancel(&scheduler->surveys[i]);
        sr_lock_task_cancel(&scheduler->locks[i]);
        sr_announcer_cancel(&scheduler->announcers[i]);
    }
    sr_audit_mover_cancel(&scheduler->mover);
    for (unsigned i = 0; i < scheduler->thread_count; i++) {
        sr_worker_stop(&scheduler->threads[i].worker);
    }
}

/* ---- Open and close ---- */

static int open_jobs(struct sr_backup_scheduler *scheduler, struct sr_err *err)
{
    static const enum sr_archive_kind kinds[] = {[FULL_JOB] = SR_ARCHIVE_FULL,
                                                 [INCREMENTAL_JOB] = SR_ARCHIVE_INCREMENTAL,
                                                 [CONSOLIDATED_JOB] = SR_ARCHIVE_CONSOLIDATED};
    const struct sr_config_backup *config = scheduler->context.config;
    sr_check(config->targets_count <=
             SR_BACKUP_TARGETS_MAX); /* enforced by the configuration schema */
    for (unsigned i = 0; i < config->targets_count; i++) {
        struct sr_backup_job *jobs = &scheduler->jobs[scheduler->job_count];
        for (unsigned k = 0; k < JOBS_PER_TARGET; k++) {
            SR_TRY(sr_backup_job_open(&jobs[k], &scheduler->context, &config->targets[i], kinds[k],
                                      err));
        }
        SR_TRY(sr_announcer_open(&scheduler->announcers[i], &scheduler->context,
                                 &config->targets[i], err));
        SR_TRY(sr_survey_open(&scheduler->surveys[i], &scheduler->context,
                              &scheduler->announcers[i], err));
        SR_TRY(
            sr_lock_task_open(&scheduler->locks[i], &scheduler->context, &config->targets[i], err));
        jobs[INCREMENTAL_JOB].full = &jobs[FULL_JOB];
        scheduler->job_count += JOBS_PER_TARGET;
    }
    return sr_audit_mover_open(&scheduler->mover, &scheduler->context, err);
}

static void close_jobs(struct sr_backup_scheduler *scheduler)
{
    for (unsigned i = 0; i < JOBS_MAX; i++) {
        sr_backup_job_close(&scheduler->jobs[i]);
    }
    sr_audit_mover_close(&scheduler->mover);
    for (unsigned i = 0; i < SR_BACKUP_TARGETS_MAX; i++) {
        sr_survey_close(&scheduler->surveys[i]);
        sr_lock_task_close(&scheduler->locks[i]);
        sr_announcer_close(&scheduler->announcers[i]);
    }
}

static int read_keys(struct sr_backup_context *context, struct sr_err *err)
{
    sr_check(context->config->recovery_keys_count <= SR_RECOVERY_KEYS_MAX); /* likewise */
    for (unsigned i = 0; i < context->config->recovery_keys_count; i++) {
        const char *text = context->config->recovery_keys[i];
        SR_TRY(sr_recovery_public_parse(text, strlen(text),
                                        &context->recovery[context->recovery_count++], err));
    }
    return sr_recovery_keys_id(context->recovery, context->recovery_count,
                               context->recovery_keys_id, err);
}

int sr_backup_scheduler_open(const struct sr_backup_scheduler_options *options,
                             struct sr_backup_scheduler **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_backup_scheduler_free)
    struct sr_backup_scheduler *scheduler = sr_zalloc(sizeof(*scheduler));
    struct sr_backup_context *context = &scheduler->context;
    context->config = options->config;
    context->cluster_name = options->cluster_name;
    context->member_name = options->member_name;
    context->cluster_id = options->cluster_id;
    context->member_id = options->member_id;
    context->store = options->store;
    context->env = options->env;
    sr_schedule_init(&context->schedule, options->config, options->cluster_id);
    SR_TRY(read_keys(context, err));
    SR_TRY(open_jobs(scheduler, err));
    *ret = SR_TAKE(scheduler);
    return SR_OK;
}

void sr_backup_scheduler_free(struct sr_backup_scheduler *scheduler)
{
    if (scheduler == NULL) {
        return;
    }
    sr_backup_scheduler_stop(scheduler);
    close_jobs(scheduler);
    for (unsigned i = 0; i < scheduler->thread_count; i++) {
        sr_worker_close(&scheduler->threads[i].worker);
    }
    sr_free(scheduler);
}

/* ---- Any thread ---- */

unsigned sr_backup_scheduler_run_now(struct sr_backup_scheduler *scheduler)
{
    for (unsigned i = 0; i < scheduler->job_count; i += JOBS_PER_TARGET) {
        atomic_store(&scheduler->jobs[i].requested, true);
    }
    for (unsigned i = 0; i < scheduler->thread_count; i++) {
        sr_worker_wake(&scheduler->threads[i].worker);
    }
    return scheduler->job_count / JOBS_PER_TARGET;
}

bool sr_backup_scheduler_has_checked(struct sr_backup_scheduler *scheduler, uint64_t since_ms)
{
    bool has_checked = true;
    for (unsigned i = 0; i < scheduler->job_count / JOBS_PER_TARGET;
         i++) { /* each call makes a check due */
        has_checked &= sr_announcer_has_checked(&scheduler->announcers[i], since_ms);
    }
    return has_checked;
}

void sr_backup_scheduler_view(const struct sr_backup_scheduler *scheduler,
                              struct sr_backup_scheduler_view *ret)
{
    *ret = (struct sr_backup_scheduler_view){0};
    if (scheduler == NULL) {
        return;
    }
    const struct sr_backup_context *context = &scheduler->context;
    for (unsigned i = 0; i < scheduler->job_count; i += JOBS_PER_TARGET) {
        const struct sr_backup_job *job = &scheduler->jobs[i];
        ret->targets[ret->count++] = (struct sr_backup_target){
            .name = job->config->name,
            .url = job->config->settings.url,
            .region = job->config->settings.region == NULL ? "" : job->config->settings.region,
            .announcer = sr_announcer_summary(&scheduler->announcers[i / JOBS_PER_TARGET]),
            .full = &job->metrics,
            .incremental = &scheduler->jobs[i + INCREMENTAL_JOB].metrics,
            .consolidated = &scheduler->jobs[i + CONSOLIDATED_JOB].metrics,
            .segments = &scheduler->mover.targets[i / JOBS_PER_TARGET].check.metrics,
        };
    }
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t last_ms = sr_schedule_last(&context->schedule, now_ms);
    ret->next_ms = sr_schedule_next(&context->schedule, now_ms);
    ret->overdue_ms = last_ms == 0 ? 0 : sr_schedule_last(&context->schedule, last_ms - 1);
}

void sr_backup_scheduler_retire(struct sr_backup_scheduler *scheduler, bool has_successor)
{
    close_jobs(scheduler);
    if (!has_successor) {
        sr_store_keep_after(scheduler->context.store, INT64_MAX);
    }
}
