/* SPDX-License-Identifier: Apache-2.0
 *
 * Schedules the reads of one client loop. They are split into batches, or one large range would
 * block all of its connections, or a read thread (read_threads.h). The loop itself reads only gets,
 * and the start of a scan, and only while those find their pages cached.
 *
 * A linearizable read first waits for a read index, which confirms that this node has applied all
 * that was committed before the call. Each iteration then opens one view, a consistent state of the
 * store, for all ready reads. That view is newer than every read index received so far.
 *
 * Unless a read thread has it, a scheduled read is in one of these lists: ready (not started),
 * running, cold (it waits for an idle read thread), paused (its identity, the caller's user or
 * certificate, has used too much time, or it waits for another thread), or stalled (it must start
 * over).
 *
 * A long read continues in later iterations, each time in a new view, but at the revision of its
 * first batch. An iteration has a budget of POLL_BUDGET_NS: new reads get the first half, and long
 * reads the rest. Streams read afterward, outside that budget.
 *
 * Long reads hold what they have read, so only SR_LONG_READS_MAX of each identity run at a time. A
 * further one discards its progress and restarts later. So does a read whose response does not fit
 * in memory because other clients are slow to receive theirs.
 *
 * The request timeout applies to consensus only. A large read can take longer, so its only time
 * limit is the client's own deadline.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/api/core/internal.h"
#include "node/api/core/read_threads.h"
#include "node/api/core/shares.h"
#include "proto/budgets.h"
#include "proto/rejection.h"
#include "storage/mvcc/lease/leases.h"

/* How long the loop reads before it polls its sockets again. */
#define POLL_BUDGET_NS UINT64_C(4000000)
/* The loop reads this much of a scan, and a thread reads the rest. It is enough for a list of a
 * hundred records, and bounds the disk reads with which the loop finds that pages are uncached. */
#define START_WORK (SR_READ_BATCH_KEYS / 4)

void api_schedule_poll(struct sr_api *api)
{
    /* There is only one such message, and posting it twice would corrupt the mailbox's list. */
    if (!api->wakeup_posted) {
        api->wakeup_posted = true;
        sr_mailbox_post(api->mailbox, &api->wakeup);
    }
}

/* Only the leader has the timers of leases. So a query or a renewal of the leases @ids travels with
 * the read index, which also confirms that this leader is still current. */
static bool request_read_index(struct sr_api *api, uint64_t sequence, const int64_t *ids,
                               size_t count, bool renews)
{
    struct sr_read *read = sr_zalloc(sizeof(*read));
    read->origin = api->origin;
    read->sequence = sequence;
    read->renews = renews;
    struct api_pending *pending = api_pending_find(api, sequence); /* NULL for a confirmation */
    read->mark = api_timing_mark(api, pending);
    if (pending != NULL) {
        pending->call->stages.current = SR_STAGE_REPLICATION;
    }
    read->lease_count = count;
    read->leases = count > 0 ? sr_calloc(count, sizeof(*read->leases)) : NULL;
    for (size_t i = 0; i < count; i++) {
        read->leases[i] = (struct sr_read_lease){.id = ids[i], .left_ms = SR_LEASE_UNKNOWN};
    }
    if (sr_consensus_read(api->env->consensus, read)) {
        return true;
    }
    sr_read_free(read);
    return false;
}

/* Confirms that this node is up to date, even if no client reads. Authorization limits the age of
 * its permissions by that, or a node that is cut off would serve a deleted user forever. */
void api_confirm_state(struct sr_api *api)
{
    /* There is no call, so the sequence number itself carries the time of the request. A failure is
     * safe to ignore: the permissions keep aging, and a later tick tries again. */
    (void)request_read_index(api, API_CONFIRMATION | sr_clock_boot_ms(), NULL, 0, false);
}

/* Unlike api_read_index, this does not fail the call if consensus is busy. For a watch stream, that
 * would end all of its watchers. */
bool api_try_read_index(struct sr_api *api, struct api_pending *pending)
{
    pending->read_index_ms = sr_clock_boot_ms();
    return request_read_index(api, pending->sequence, NULL, 0, false);
}

bool api_read_index_with_leases(struct sr_api *api, struct api_pending *pending, const int64_t *ids,
                                size_t count, bool renews)
{
    /* The result shows that the node was up to date at the time of the request, not of the result.
     * The boot clock also counts pauses of the process, during which the state ages too. */
    pending->read_index_ms = sr_clock_boot_ms();
    if (request_read_index(api, pending->sequence, ids, count, renews)) {
        return true;
    }
    api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    return false;
}

bool api_read_index(struct sr_api *api, struct api_pending *pending)
{
    return api_read_index_with_leases(api, pending, NULL, 0, false);
}

bool api_schedule_read(struct sr_api *api, struct api_pending *pending)
{
    sr_check(pending->call != NULL && pending->ops->read != NULL && pending->ops->step != NULL);
    bool has_result = pending->has_result; /* then the loop is about to poll anyway */
    /* A read that needed no result is marked too, so that a forged one cannot schedule it twice. */
    pending->has_result = true;
    /* Leaving api->waiting ends the request timeout. */
    sr_list_remove(&pending->age);
    sr_list_append(&api->reading, &pending->age);
    /* The request moves to the memory budget of reads, so that writes do not wait for a long
     * read. */
    if (!sr_call_read(pending->call)) {
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
        return false;
    }
    sr_list_append(&api->ready, &pending->link);
    if (!has_result) {
        api_schedule_poll(api);
    }
    return true;
}

/* Chooses the error by what the client can do about it. SR_LIMIT, such as a lack of views, and
 * SR_AGAIN are temporary. SR_KEY means that one value or blob cannot be decoded, which is reported
 * as data loss, and not as a failure of the whole store. SR_REJECTED means that a concurrent change
 * has aborted the read, as an erasure does to an export. The node is healthy then, so it only logs
 * a warning. */
void api_fail_read(struct sr_api *api, struct sr_call *call, const struct sr_err *err)
{
    /* A rejection, such as for a compacted revision, is an ordinary response to the request. */
    if (err->status == SR_COMMAND_REJECTED) {
        sr_call_fail_api(call, sr_rejection(err->status, err));
        return;
    }
    bool is_aborted = err->status == SR_REJECTED;
    sr_log(is_aborted ? SR_LOG_WARN : SR_LOG_ERROR, "api", "read failed", "method=%s reason=\"%s\"",
           call->path, err->text);
    if (api_store_failed(api) || err->status == SR_CORRUPT || err->status == SR_IO) {
        sr_call_fail_api(call, SR_API_STORE_FAILED);
    } else if (err->status == SR_LIMIT) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else if (err->status == SR_AGAIN) {
        sr_call_fail_api(call, SR_API_TIMED_OUT_APPLY);
    } else {
        sr_call_fail(call,
                     is_aborted              ? SR_API_READ_ERASED
                     : err->status == SR_KEY ? SR_API_VALUE_UNREADABLE
                                             : SR_API_READ_FAILED,
                     err->text);
    }
}

/* Discards the progress of a read, and restarts it later. If waiting reads kept their memory, they
 * could fill the budget, and none would ever finish. The wait counts as @stage. */
static void stall_read(struct sr_api *api, struct api_pending *pending, enum sr_call_stage stage)
{
    sr_call_enter(pending->call, stage, sr_clock_monotonic_ns());
    api_pending_restart(pending);
    (void)sr_call_reserve(pending->call, 0);
    sr_list_append(&pending->identity->stalled, &pending->link);
    if (sr_list_is_empty(&pending->identity->stalled_link)) {
        sr_list_append(&api->stalled, &pending->identity->stalled_link);
    }
}

/* Gives @pending one of its identity's places for long reads. False: it has none. */
static bool make_long(struct api_pending *pending)
{
    if (!pending->is_long && pending->identity->running_count < SR_LONG_READS_MAX) {
        pending->is_long = true;
        pending->identity->running_count++;
    }
    return pending->is_long;
}

static void fail_batch(struct sr_api *api, struct api_pending *pending, const struct sr_err *err)
{
    struct sr_call *call = api_pending_drop(api, pending);
    if (call->stream != NULL) {
        api_stream_fail_read(api, call->stream, err);
    } else {
        api_fail_read(api, call, err);
    }
}

/* Continues @pending after @batch, which has returned @status. */
static void conclude_batch(struct sr_api *api, struct api_pending *pending, int status,
                           const struct api_batch *batch, uint64_t term)
{
    size_t held = batch->held_bytes;
    if (status != SR_OK && status != SR_AGAIN) {
        fail_batch(api, pending, &batch->err);
    } else if (held > sr_budget(SR_BUDGET_RESPONSES)) { /* it would stall forever */
        api_pending_fail(api, pending, SR_API_RESPONSE_TOO_LARGE);
    } else if (held > API_COPIED_BYTES_MAX && !sr_call_reserve(pending->call, held)) {
        /* A lack of the node's memory holds back all stalled reads until the next tick. An identity
         * that has only exceeded its own share must not hold back the others. */
        bool exceeds_share = api_exceeds(pending->identity, SR_RESOURCE_RESPONSES);
        api->responses_full |= !exceeds_share;
        stall_read(api, pending, exceeds_share ? SR_STAGE_SHARE : SR_STAGE_QUEUE);
    } else if (status == SR_OK) {
        pending->ops->finish(api, pending, term);
    } else if (batch->work_max < SR_READ_BATCH_KEYS || make_long(pending)) {
        /* Only its first full batch shows that a read is long, so the limit is checked afterward.
         * Short reads never wait for it. */
        sr_list_append(batch->is_waiting ? &api->paused : &api->running, &pending->link);
    } else {
        stall_read(api, pending, SR_STAGE_SHARE);
    }
}

/* Takes the first read from @list, and returns it, unless its identity must wait. */
static struct api_pending *take_first(struct sr_api *api, struct sr_list *list)
{
    sr_check(!sr_list_is_empty(list));
    struct api_pending *pending = sr_container(list->next, struct api_pending, link);
    sr_list_remove(&pending->link);
    api_work_for(api, pending->identity);
    if (!api_exceeds(pending->identity, SR_RESOURCE_LOOP_TIME)) {
        sr_call_enter(pending->call, SR_STAGE_READ, api->payer_since_ns);
        return pending;
    }
    if (pending->is_reading || pending->ops->is_urgent) {
        /* The read keeps its progress. If it started over whenever its identity ran out of time, it
         * might never finish. An urgent one would then also need a place as a long read. */
        sr_list_append(&api->paused, &pending->link);
        sr_call_enter(pending->call, SR_STAGE_SHARE, api->payer_since_ns);
    } else {
        stall_read(api, pending, SR_STAGE_SHARE);
    }
    return NULL;
}

/* A scan that needs a further batch has turned out to be large. */
static enum api_read_size size_of(const struct api_pending *pending)
{
    return pending->is_reading && pending->read_size == API_READ_SCAN ? API_READ_BULK
                                                                      : pending->read_size;
}

static int run_on_loop(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                       struct api_batch *batch)
{
    SR_TRY(pending->ops->read(api, pending, view, batch));
    return pending->ops->step(pending, view, batch);
}

/* Reads one batch for the first call in @list, or queues that for a thread. */
static void read_first(struct sr_api *api, struct sr_list *list, struct sr_view *view,
                       uint64_t term)
{
    struct api_pending *pending = take_first(api, list);
    if (pending == NULL) {
        return;
    }
    enum api_read_size size = size_of(pending);
    bool has_threads = api->read_threads != NULL;
    if (has_threads && api_read_threads_want(api->read_threads, size)) {
        sr_list_append(size == API_READ_GET ? &api->cold_gets : &api->cold_scans, &pending->link);
        return;
    }
    struct api_batch batch = {.work_max = has_threads && size == API_READ_SCAN ? START_WORK
                                                                               : SR_READ_BATCH_KEYS,
                              .arena = &api->arena};
    pending->is_reading = true;
    int status = run_on_loop(api, pending, view, &batch);
    sr_arena_reset(batch.arena);
    conclude_batch(api, pending, status, &batch, term);
}

/* ---- Read threads ---- */

/* Returns NULL if the reads must wait, or have failed. */
static struct sr_view *open_view(struct sr_api *api)
{
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    int status = sr_view_open(api->env->store, &view, &err);
    /* With SR_LIMIT, all views are in use, and the next tick tries again. Any other error means
     * that the store has failed for good. It applies nothing more, so the calls that wait for a
     * result fail too. */
    if (status != SR_OK && status != SR_LIMIT) {
        sr_log(SR_LOG_ERROR, "api", "read failed", "reason=\"%s\"", err.text);
        api_pending_fail_all(api, SR_API_STORE_FAILED);
    }
    return status == SR_OK ? view : NULL;
}

/* Authorizes the first read of @list, and starts @job for it. The view is opened first, as for a
 * batch on the loop. Otherwise it could show a write that has followed a revocation. False: there
 * is no view. */
static bool start_first(struct sr_api *api, struct sr_list *list, struct api_read_job *job)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = open_view(api);
    if (view == NULL) {
        return false;
    }
    struct api_pending *pending = take_first(api, list);
    if (pending == NULL) {
        return true;
    }
    job->size = size_of(pending);
    pending->is_reading = true;
    if (pending->ops->read(api, pending, view, &job->batch) != SR_OK) {
        sr_arena_reset(job->batch.arena);
        fail_batch(api, pending, &job->batch.err);
        return true;
    }
    pending->is_on_thread = true;
    job->pending = pending;
    job->resume_count = api->resume_count;
    job->view = SR_TAKE(view);
    api_read_job_start(job);
    return true;
}

/* Hands the reads of @list to threads, while there are idle ones for @size. */
static void start_cold(struct sr_api *api, struct sr_list *list, enum api_read_size size)
{
    bool has_view = true;
    while (has_view && !sr_list_is_empty(list)) {
        struct api_read_job *job = api_read_threads_idle(api->read_threads, size);
        if (job == NULL) {
            return;
        }
        has_view = start_first(api, list, job);
        api_work_for(api, NULL);
    }
}

bool api_has_read_thread(struct sr_api *api)
{
    return api->read_threads != NULL && api_read_threads_want(api->read_threads, API_READ_BULK);
}

void api_schedule_task(struct sr_api *api, struct api_read_task *task)
{
    sr_check(api->cold_task == NULL && api->read_threads != NULL);
    api->cold_task = task;
    api_schedule_poll(api);
}

static void start_task(struct sr_api *api)
{
    struct api_read_job *job =
        api->cold_task != NULL ? api_read_threads_idle(api->read_threads, API_READ_BULK) : NULL;
    if (job != NULL && (job->view = open_view(api)) != NULL) {
        job->task = SR_TAKE(api->cold_task);
        api_read_job_start(job);
    }
}

static void conclude_jobs(struct sr_api *api)
{
    struct api_read_job *job = NULL;
    while ((job = api_read_threads_take(api->read_threads)) != NULL) {
        if (job->task != NULL) {
            job->task->is_done = true;
            job->task->cpu_ns = job->cpu_ns;
            continue;
        }
        /* What the step has waited for may have arrived since. It would then wait for a tick. */
        job->batch.is_waiting &= job->resume_count == api->resume_count;
        struct api_identity *identity = job->pending->identity;
        /* The threads take their time from the same processors as the loops. A canceled batch
         * counts too, or canceling would evade the share. */
        sr_share_charge(identity->share, SR_RESOURCE_LOOP_TIME, (int64_t)job->cpu_ns);
        if (api_pending_reclaim(api, job->pending)) {
            struct sr_consensus_info info;
            sr_consensus_info(api->env->consensus, &info);
            api_work_for(api, identity);
            conclude_batch(api, job->pending, job->status, &job->batch, info.term);
            api_work_for(api, NULL);
        }
    }
}

void api_reads_wake(struct sr_api *api)
{
    if (api->read_threads != NULL && api_read_threads_have_finished(api->read_threads)) {
        api_schedule_poll(api);
    }
}

static void discard_job(struct api_read_job *job)
{
    if (job->pending != NULL) {
        (void)api_pending_reclaim(job->pending->identity->api, job->pending);
    }
}

void api_reads_join(struct sr_api *api)
{
    api_read_threads_free(SR_TAKE(api->read_threads), discard_job);
}

/* ---- Iterations ---- */

static size_t length_of(const struct sr_list *list)
{
    size_t length = 0;
    for (const struct sr_list *at = list->next; at != list; at = at->next) {
        length++;
    }
    return length;
}

static bool has_pending_read(const struct api_stream *stream)
{
    const struct api_pending *pending = stream->call->state;
    return pending != NULL && pending->ops->read != NULL;
}

/* Whether read_streams would do anything. The loop must not spin on a stream that has a pending
 * read, or on those that wait for their turn behind such streams. */
static bool has_ready_stream(const struct sr_api *api)
{
    for (struct sr_list *at = api->readers.next; at != &api->readers; at = at->next) {
        sr_container(at, struct api_stream, reader_link)->call->identity->stream_reads = 0;
    }
    for (struct sr_list *at = api->readers.next; at != &api->readers; at = at->next) {
        const struct api_stream *stream = sr_container(at, struct api_stream, reader_link);
        if (!has_pending_read(stream) && stream->call->identity->stream_reads < SR_LONG_READS_MAX) {
            return true;
        }
        stream->call->identity->stream_reads++;
    }
    return false;
}

/* Reads one batch for the first SR_LONG_READS_MAX streams of each identity. The clock is not
 * checked here, so without that limit, one identity's streams could make the iteration arbitrarily
 * long. */
static void read_streams(struct sr_api *api)
{
    for (struct sr_list *at = api->readers.next; at != &api->readers; at = at->next) {
        sr_container(at, struct api_stream, reader_link)->call->identity->stream_reads = 0;
    }
    for (struct sr_list *at = api->readers.next; at != &api->readers;) {
        struct api_stream *stream = sr_container(at, struct api_stream, reader_link);
        struct api_identity *identity = stream->call->identity;
        /* The stream can leave the list, or be freed, below. */
        at = at->next;
        if (has_pending_read(stream)) {
            identity->stream_reads++;
        } else if (api_exceeds(identity, SR_RESOURCE_LOOP_TIME) ||
                   api_exceeds(identity, SR_RESOURCE_RESPONSES)) {
            sr_list_remove(&stream->reader_link); /* until its next poll */
            sr_call_enter(stream->call, SR_STAGE_SHARE, sr_clock_monotonic_ns());
        } else if (identity->stream_reads++ < SR_LONG_READS_MAX) {
            api_work_for(api, identity);
            sr_call_enter(stream->call, SR_STAGE_READ, api->payer_since_ns);
            stream->kind->read(api, stream);
        } else {
            sr_call_enter(stream->call, SR_STAGE_SHARE, api->payer_since_ns);
        }
    }
}

static void read_with(struct sr_api *api, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);

    uint64_t started_ns = sr_clock_monotonic_ns();
    /* Reads that start below have had their batch for this iteration. Both loops check the time
     * only after a batch, so each kind of read always makes progress. */
    size_t running_count = length_of(&api->running);
    while (!sr_list_is_empty(&api->ready)) {
        read_first(api, &api->ready, view, info.term);
        if (sr_clock_monotonic_ns() - started_ns > POLL_BUDGET_NS / 2) {
            break;
        }
    }
    for (size_t i = 0; i < running_count; i++) {
        read_first(api, &api->running, view, info.term);
        if (sr_clock_monotonic_ns() - started_ns > POLL_BUDGET_NS) {
            break;
        }
    }
    read_streams(api);
    /* Otherwise the last reader would be charged for whatever the loop does next. */
    api_work_for(api, NULL);
}

static void move_first(struct sr_list *from, struct sr_list *to)
{
    struct sr_list *item = from->next;
    sr_list_remove(item);
    sr_list_append(to, item);
}

/* Restarts only as many stalled reads of each identity as could continue as long reads. Any more
 * would read a batch, and discard it again. */
static void restart_stalled(struct sr_api *api)
{
    for (struct sr_list *at = api->stalled.next; at != &api->stalled && !api->responses_full;) {
        struct api_identity *identity = sr_container(at, struct api_identity, stalled_link);
        at = at->next;
        /* Each gets its place now. A thread may take many iterations for its first batch. */
        while (!api_must_pause(identity) && !sr_list_is_empty(&identity->stalled) &&
               make_long(sr_container(identity->stalled.next, struct api_pending, link))) {
            move_first(&identity->stalled, &api->ready);
        }
        if (sr_list_is_empty(&identity->stalled)) {
            sr_list_remove(&identity->stalled_link);
        }
    }
}

static void resume_paused(struct sr_api *api)
{
    while (!sr_list_is_empty(&api->paused)) {
        move_first(&api->paused, &api->running);
    }
}

void api_reads_tick(struct sr_api *api)
{
    api->responses_full = false;
    resume_paused(api);
}

void api_reads_resume(struct sr_api *api)
{
    api->resume_count++;
    resume_paused(api);
    api_schedule_poll(api);
}

/* Paused and stalled reads do not count, nor do streams without memory. The loop would spin on
 * them. */
static bool has_ready(const struct sr_api *api)
{
    return !sr_list_is_empty(&api->ready) || !sr_list_is_empty(&api->running) ||
           (!api->responses_full && has_ready_stream(api));
}

/* Runs the batches that are ready. False: there is no view for them. */
static bool read_ready(struct sr_api *api)
{
    struct sr_view *view = open_view(api);
    if (view == NULL) {
        return false;
    }
    read_with(api, view);
    sr_view_close(view);
    if (api->read_threads != NULL) {
        /* If these reads have waited for the disk, later ones run on threads. */
        api_read_threads_check_faults(api->read_threads);
    }
    return true;
}

void api_reads_poll(struct sr_api *api)
{
    if (api->read_threads != NULL) {
        conclude_jobs(api);
    }
    restart_stalled(api);
    if (has_ready(api) && !read_ready(api)) {
        return;
    }
    if (api->read_threads != NULL) {
        start_cold(api, &api->cold_gets, API_READ_GET);
        start_task(api); /* before the scans, or enough of them would starve it */
        start_cold(api, &api->cold_scans, API_READ_BULK);
    }
    /* Reads have finished, and their successors should not wait for the next tick. */
    restart_stalled(api);
    if (has_ready(api)) {
        api_schedule_poll(api);
    }
}
