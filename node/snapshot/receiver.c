/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches snapshots on one thread, which waits until one is needed and retries until an attempt
 * succeeds. Each attempt resumes from what earlier ones have staged. Staged data is discarded only
 * if it is corrupt, no longer ahead of this node's state, or no longer requested.
 */
#include "node/snapshot/receiver.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/worker.h"
#include "node/peer/bulk.h"
#include "node/peer/frame.h"
#include "storage/mvcc/store.h"
#include "storage/snapshot/pipeline.h"
#include "storage/snapshot/progress.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/history/time_search.h"

#define LOG_INTERVAL_NS ((uint64_t)10 * 1000 * 1000 * 1000)
/* How long a snapshot request stays valid. The leader repeats it every second. */
#define REQUEST_TTL_MS 5000
#define PAUSE_MAX_MS   30000
#define PAUSE_MS       1000
#define KEEP_MS        60000

struct sr_snapshot_receiver {
    struct sr_snapshot_receiver_options options;
    struct sr_snapshot_receiver_metrics metrics;
    pthread_mutex_t mutex;
    struct sr_worker worker;
    uint64_t member; /* the sender; the mutex guards this and the next */
    uint64_t requested_until_ms;
};

/* ---- One attempt ---- */

struct attempt {
    struct sr_snapshot_receiver *receiver;
    uint64_t member;
    struct sr_snapshot_writer *writer;
    struct sr_bulk *bulk;
    uint64_t index; /* of the log, up to which the snapshot goes; 0: unknown yet */
    uint64_t bytes; /* how much of the snapshot is here */
    uint64_t total;
    uint64_t logged_ns;
};

static int open_writer(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_snapshot_receiver_options *options = &attempt->receiver->options;
    char path[PATH_MAX];
    SR_TRY(options->stage(options->arg, path, err));
    struct sr_snapshot_writer_options writer = {
        .dir = path,
        .keyring = options->keyring,
        .cluster_id = options->cluster_id,
        .member_id = options->member_id,
        .map_bytes = options->map_bytes,
        .disk_reserve_bytes = options->disk_reserve_bytes,
        .staged_entries_max = options->staged_entries_max,
        .defers_sync = true,
    };
    return sr_snapshot_writer_open(&writer, &attempt->writer, err);
}

/* Discards staged data that cannot be resumed. */
static int restart_staging(struct attempt *attempt, struct sr_err *err)
{
    sr_snapshot_writer_close(attempt->writer);
    attempt->writer = NULL;
    const struct sr_snapshot_receiver_options *options = &attempt->receiver->options;
    SR_TRY(options->discard(options->arg, err));
    return open_writer(attempt, err);
}

static int stage(struct attempt *attempt, struct sr_err *err)
{
    int status = open_writer(attempt, err);
    if (status == SR_OK || status == SR_EXISTS || status == SR_NO_SPACE || status == SR_IO) {
        return status;
    }
    sr_log(SR_LOG_WARN, "snapshot", "discarding partially received snapshot", "reason=\"%s\"",
           err->text);
    return restart_staging(attempt, err);
}

static int connect_to(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_snapshot_receiver_options *options = &attempt->receiver->options;
    struct sr_snapshot_source source;
    if (!options->find(options->arg, attempt->member, &source)) {
        return sr_err_set(err, SR_NOT_FOUND, "member %016" PRIx64 " is unknown", attempt->member);
    }
    struct sr_bulk_options bulk = {
        .cluster_id = options->current_cluster_id,
        .self = options->member_id,
        .target = attempt->member,
        .target_name = source.name,
        .address = source.address,
        .purpose = STRONGROOM__HELLO__PURPOSE__SNAPSHOT,
        .feature_level = options->feature_level,
        .tls = options->tls,
        .stop = &attempt->receiver->worker.is_stopping,
    };
    return sr_bulk_connect(&bulk, &attempt->bulk, err);
}

static int request_snapshot(struct attempt *attempt, const struct sr_snapshot_position *position,
                            struct sr_err *err)
{
    uint8_t packed[SR_SNAPSHOT_POSITION_BYTES];
    Strongroom__SnapshotRequest request = STRONGROOM__SNAPSHOT_REQUEST__INIT;
    struct sr_store *store = attempt->receiver->options.store;
    request.revision = sr_store_revision(store);
    request.commit_ms = sr_commit_time_of(store, request.revision);
    request.after_index = sr_store_applied_index(store);
    if (position->chunk > 0) {
        sr_snapshot_position_pack(position, packed);
        request.position = (ProtobufCBinaryData){sizeof(packed), packed};
    }
    Strongroom__Envelope envelope = SR_ENVELOPE(SNAPSHOT_REQUEST, snapshot_request, &request);
    return sr_bulk_send(attempt->bulk, &envelope, (struct sr_bytes){NULL, 0}, err);
}

/* The next frame, which must be of @kind. */
static int expect(struct attempt *attempt, Strongroom__Envelope__MessageCase kind,
                  struct sr_frame *ret_frame, struct sr_err *err)
{
    SR_TRY(sr_bulk_receive(attempt->bulk, ret_frame, err));
    const Strongroom__Envelope *envelope = ret_frame->envelope;
    if (envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_REJECTED) {
        return sr_err_set(err, SR_REJECTED, "rejected by the sender: %.250s",
                          envelope->snapshot_rejected->reason);
    }
    return envelope->message_case == kind
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "unexpected message of kind %d; expected kind %d",
                            (int)envelope->message_case, (int)kind);
}

static void report_progress(struct attempt *attempt)
{
    struct sr_snapshot_receiver_metrics *metrics = &attempt->receiver->metrics;
    sr_gauge_set(&metrics->progress_bytes, (int64_t)attempt->bytes);
    sr_gauge_set(&metrics->size_bytes, (int64_t)attempt->total);
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns - attempt->logged_ns >= LOG_INTERVAL_NS) {
        attempt->logged_ns = now_ns;
        sr_log(SR_LOG_INFO, "snapshot", "receiving snapshot",
               "member=%016" PRIx64 " received_bytes=%" PRIu64 " bytes=%" PRIu64, attempt->member,
               attempt->bytes, attempt->total);
    }
}

static int begin_snapshot(struct attempt *attempt, struct sr_err *err)
{
    struct sr_snapshot_position position;
    struct sr_frame frame;
    sr_snapshot_writer_position(attempt->writer, &position);
    SR_TRY(request_snapshot(attempt, &position, err));
    SR_TRY(expect(attempt, STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_BEGIN, &frame, err));
    const Strongroom__SnapshotBegin *begin = frame.envelope->snapshot_begin;
    attempt->index = begin->index;
    attempt->total = begin->bytes;
    attempt->bytes = begin->resumed ? position.bytes : 0;
    sr_log(SR_LOG_INFO, "snapshot",
           begin->resumed ? "resuming snapshot download" : "receiving snapshot",
           "member=%016" PRIx64 " index=%" PRIu64 " term=%" PRIu64 " revision=%" PRId64
           " bytes=%" PRIu64 " at=%" PRIu64,
           attempt->member, begin->index, begin->term, begin->revision, begin->bytes,
           attempt->bytes);
    report_progress(attempt);
    return begin->resumed || position.chunk == 0 ? SR_OK : restart_staging(attempt, err);
}

/* Runs on the pipeline's thread, and so uses only the connection. */
static int receive_chunk(void *attempt, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    struct sr_frame frame;
    SR_TRY(expect(attempt, STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_CHUNK, &frame, err));
    const Strongroom__SnapshotChunk *message = frame.envelope->snapshot_chunk;
    struct sr_snapshot_chunk chunk = {
        .number = message->number, .data = frame.payload, .last = message->last};
    if (message->content.len != sizeof(chunk.content) ||
        frame.payload.size > SR_SNAPSHOT_CHUNK_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "chunk %" PRIu64 " is malformed", message->number);
    }
    memcpy(chunk.content, message->content.data, sizeof(chunk.content));
    *ret = chunk;
    return SR_OK;
}

/* Whether log replication has overtaken the snapshot. */
static bool is_obsolete(const struct attempt *attempt)
{
    return attempt->index != 0 &&
           attempt->index <= sr_store_applied_index(attempt->receiver->options.store);
}

static int abort_attempt(struct attempt *attempt, struct sr_err *err)
{
    sr_log(SR_LOG_INFO, "snapshot", "snapshot no longer needed", "index=%" PRIu64, attempt->index);
    return sr_err_set(err, SR_CLOSED, "the snapshot is no longer needed");
}

static int on_chunk_staged(void *arg, const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    struct attempt *attempt = arg;
    attempt->bytes += chunk->data.size;
    sr_count(&attempt->receiver->metrics.received_bytes, chunk->data.size);
    report_progress(attempt);
    return is_obsolete(attempt) ? abort_attempt(attempt, err) : SR_OK;
}

static int finish_snapshot(struct attempt *attempt, struct sr_err *err)
{
    struct sr_snapshot_receiver *receiver = attempt->receiver;
    sr_log(SR_LOG_INFO, "snapshot", "verifying snapshot", "bytes=%" PRIu64, attempt->bytes);
    sr_bulk_close(attempt->bulk); /* the sender need not wait for that */
    attempt->bulk = NULL;
    sr_snapshot_writer_log_progress(attempt->writer, "snapshot");
    sr_snapshot_writer_cancel_on(attempt->writer, &receiver->worker.is_stopping);
    SR_TRY(sr_snapshot_writer_finish(attempt->writer, err));
    if (is_obsolete(attempt)) {
        return abort_attempt(attempt, err);
    }
    sr_snapshot_writer_close(attempt->writer);
    attempt->writer = NULL;
    return receiver->options.complete(receiver->options.arg, err);
}

/* Checks whether an earlier run staged everything, but exited before verifying it. Discards that
 * snapshot if it is no longer ahead of this node. */
static int check_fully_staged(struct attempt *attempt, bool *ret_all, struct sr_err *err)
{
    uint64_t index = 0;
    struct sr_snapshot_position position;
    *ret_all = sr_snapshot_writer_is_complete(attempt->writer, &index);
    attempt->index = index;
    if (*ret_all && index <= sr_store_applied_index(attempt->receiver->options.store)) {
        *ret_all = false;
        return restart_staging(attempt, err);
    }
    sr_snapshot_writer_position(attempt->writer, &position);
    attempt->bytes = position.bytes;
    return SR_OK;
}

static int fetch_snapshot(struct attempt *attempt, struct sr_err *err)
{
    int status = stage(attempt, err);
    if (status == SR_EXISTS) {
        return SR_OK; /* a complete one only waits for the restart */
    }
    bool all = false;
    SR_TRY(status);
    SR_TRY(check_fully_staged(attempt, &all, err));
    if (all) {
        return finish_snapshot(attempt, err);
    }
    SR_TRY(connect_to(attempt, err));
    SR_TRY(begin_snapshot(attempt, err));
    const struct sr_pipeline pipeline = {receive_chunk, attempt, on_chunk_staged, attempt};
    SR_TRY(sr_pipeline_stage(&pipeline, attempt->writer, err));
    return finish_snapshot(attempt, err);
}

/* Errors that would recur if the staged data were resumed. After SR_IO, the disk may lack pages
 * that the cache has. */
static bool is_staging_corrupt(int status)
{
    return status == SR_CORRUPT || status == SR_FORMAT || status == SR_KEY || status == SR_IO;
}

/* Try once to fetch a snapshot from @member. Blocks. SR_OK: it is complete. */
static int run_attempt(struct sr_snapshot_receiver *receiver, uint64_t member, struct sr_err *err)
{
    struct attempt attempt = {
        .receiver = receiver, .member = member, .logged_ns = sr_clock_monotonic_ns()};
    sr_gauge_set(&receiver->metrics.receiving, 1);
    int status = fetch_snapshot(&attempt, err);
    sr_bulk_close(attempt.bulk);
    sr_snapshot_writer_close(attempt.writer);
    if (is_staging_corrupt(status) || (status == SR_CLOSED && is_obsolete(&attempt))) {
        (void)receiver->options.discard(receiver->options.arg, NULL);
    }
    sr_gauge_set(&receiver->metrics.receiving, 0);
    sr_gauge_set(&receiver->metrics.size_bytes, 0);
    sr_gauge_set(&receiver->metrics.progress_bytes, 0);
    return status;
}

/* ---- The thread ---- */

/* Blocks until a snapshot is needed, and returns the member to fetch it from. Returns 0 if the
 * receiver stops, or if no request arrives in time. */
static uint64_t await_request(struct sr_snapshot_receiver *receiver)
{
    unsigned keep_ms = receiver->options.keep_ms != 0 ? receiver->options.keep_ms : KEEP_MS;
    uint64_t until_ns = (sr_clock_monotonic_ms() + keep_ms) * 1000000;
    uint64_t member = 0;
    do {
        pthread_mutex_lock(&receiver->mutex);
        member = sr_clock_monotonic_ms() < receiver->requested_until_ms ? receiver->member : 0;
        pthread_mutex_unlock(&receiver->mutex);
    } while (member == 0 && sr_clock_monotonic_ns() < until_ns &&
             sr_worker_sleep_until(&receiver->worker, until_ns));
    return member;
}

/* Blocks like await_request, and discards staged data whenever that times out. 0: stop. */
static uint64_t next_source(struct sr_snapshot_receiver *receiver)
{
    for (;;) {
        struct sr_err err = {0};
        uint64_t member = await_request(receiver);
        if (atomic_load(&receiver->worker.is_stopping)) {
            return 0;
        }
        if (member != 0) {
            return member;
        }
        if (receiver->options.discard(receiver->options.arg, &err) != SR_OK) {
            sr_log(SR_LOG_WARN, "snapshot", "failed to discard partially received snapshot",
                   "reason=\"%s\"", err.text);
        }
    }
}

static void *run_receiver(void *arg)
{
    struct sr_snapshot_receiver *receiver = arg;
    const struct sr_snapshot_receiver_options *options = &receiver->options;
    unsigned pause = PAUSE_MS;
    uint64_t member = 0;
    sr_background_thread();
    while ((member = next_source(receiver)) != 0) {
        struct sr_err err = {0};
        uint64_t before = sr_counter_read(&receiver->metrics.received_bytes);
        int status = run_attempt(receiver, member, &err);
        if (status == SR_OK) {
            sr_count(&receiver->metrics.snapshots_received, 1);
            sr_log(SR_LOG_INFO, "snapshot", "snapshot received; restarting to install it", "");
            options->on_complete(options->arg);
            return NULL;
        }
        if (status != SR_CLOSED) {
            sr_count(&receiver->metrics.failures, 1);
            sr_log(SR_LOG_WARN, "snapshot", "failed to receive snapshot; retrying",
                   "member=%016" PRIx64 " reason=\"%s\"", member, err.text);
        }
        bool made_progress = sr_counter_read(&receiver->metrics.received_bytes) != before;
        pause = made_progress ? PAUSE_MS : pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS;
        (void)sr_clock_sleep(pause, &receiver->worker.is_stopping);
    }
    return NULL;
}

struct sr_snapshot_receiver *
sr_snapshot_receiver_start(const struct sr_snapshot_receiver_options *options)
{
    struct sr_snapshot_receiver *receiver = sr_zalloc(sizeof(*receiver));
    receiver->options = *options;
    sr_check(pthread_mutex_init(&receiver->mutex, NULL) == 0);
    sr_worker_init(&receiver->worker);
    sr_worker_start(&receiver->worker, "sr-snap-receive", run_receiver, receiver);
    return receiver;
}

void sr_snapshot_receiver_stop(struct sr_snapshot_receiver *receiver)
{
    if (receiver != NULL) {
        sr_worker_stop(&receiver->worker);
    }
}

void sr_snapshot_receiver_free(struct sr_snapshot_receiver *receiver)
{
    if (receiver == NULL) {
        return;
    }
    sr_worker_close(&receiver->worker);
    pthread_mutex_destroy(&receiver->mutex);
    sr_free(receiver);
}

void sr_snapshot_receiver_request(struct sr_snapshot_receiver *receiver, uint64_t member)
{
    pthread_mutex_lock(&receiver->mutex);
    receiver->member = member;
    receiver->requested_until_ms = sr_clock_monotonic_ms() + REQUEST_TTL_MS;
    pthread_mutex_unlock(&receiver->mutex);
    sr_worker_wake(&receiver->worker);
}

const struct sr_snapshot_receiver_metrics *
sr_snapshot_receiver_metrics(const struct sr_snapshot_receiver *receiver)
{
    return &receiver->metrics;
}
