/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves one snapshot transfer: reads the request, gets a snapshot from a slot (sender_slots.h),
 * and sends its chunks at a rate that falls as client load rises (decision 0105).
 */
#include "node/snapshot/sender.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rate_limit.h"
#include "base/thread.h"
#include "node/net/loop_heartbeat.h"
#include "node/peer/frame.h"
#include "node/snapshot/sender_slots.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/history/time_search.h"

_Static_assert(SR_SNAPSHOT_CHUNK_BYTES_MAX + SR_PEER_ENVELOPE_BYTES_MAX < SR_PEER_FRAME_BYTES_MAX,
               "a chunk is sent in one frame");

#define KEEP_MS         60000
#define POLL_MS         100
#define LOG_INTERVAL_NS ((uint64_t)10 * 1000 * 1000 * 1000)
#define RETRIES_MAX     600 /* retries of a reader that hits a limit, POLL_MS apart */
#define REASON_BYTES    256
/* From this load on, the rate is lowest. Below it, the rate is inversely proportional to the load.
 */
#define BUSY_LOAD             160
#define BUSY_BYTES_PER_SECOND ((uint64_t)64 * 1024 * 1024)

struct sr_snapshot_sender {
    struct sr_snapshot_sender_options options;
    struct sr_snapshot_sender_metrics metrics;
    _Atomic uint64_t bytes_per_second; /* as configured */
    struct sr_rate rate;
    struct sr_sender_slots slots;
};

/* ---- One transfer ---- */

struct transfer {
    struct sr_snapshot_sender *sender;
    struct sr_bulk *bulk;
    struct sr_sender_slot *slot;
    uint64_t member;
    uint64_t logged_ns;
    bool is_disconnected; /* the receiver may reconnect to resume */
};

static int reject_transfer(struct transfer *transfer, int status, struct sr_err *err)
{
    char reason[REASON_BYTES];
    snprintf(reason, sizeof(reason), "%.200s", err->text);
    Strongroom__SnapshotRejected rejected = STRONGROOM__SNAPSHOT_REJECTED__INIT;
    rejected.reason = reason;
    Strongroom__Envelope envelope = SR_ENVELOPE(SNAPSHOT_REJECTED, snapshot_rejected, &rejected);
    (void)sr_bulk_send(transfer->bulk, &envelope, (struct sr_bytes){NULL, 0}, NULL);
    return status;
}

/* A snapshot must not replace writes that only the receiver still has (decision 0141). */
static bool has_other_history(struct sr_store *store, const Strongroom__SnapshotRequest *request)
{
    return request->commit_ms != 0 && sr_store_applied_index(store) >= request->after_index &&
           sr_history_lacks(store, request->revision, request->commit_ms);
}

static int receive_request(struct transfer *transfer, struct sr_snapshot_position *ret_position,
                           uint64_t *ret_after, struct sr_err *err)
{
    struct sr_frame frame;
    SR_TRY(sr_bulk_receive(transfer->bulk, &frame, err));
    const Strongroom__SnapshotRequest *request = frame.envelope->snapshot_request;
    if (frame.envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_REQUEST ||
        (request->position.len != 0 && request->position.len != SR_SNAPSHOT_POSITION_BYTES)) {
        return sr_err_set(err, SR_INVALID, "invalid snapshot request");
    }
    if (has_other_history(transfer->sender->options.store, request)) {
        (void)sr_err_set(err, SR_REJECTED,
                         "the voters were rolled back (docs/operations/diverged.md): revision "
                         "%" PRId64 " of the receiver is of another history",
                         request->revision);
        return reject_transfer(transfer, SR_REJECTED, err);
    }
    memset(ret_position, 0, sizeof(*ret_position));
    if (request->position.len != 0) {
        sr_snapshot_position_unpack(request->position.data, ret_position);
    }
    *ret_after = request->after_index;
    return SR_OK;
}

/* Resumes the open snapshot at @position, or opens a new one. */
static int open_snapshot(struct transfer *transfer, const struct sr_snapshot_position *position,
                         bool *ret_resumed, struct sr_err *err)
{
    struct sr_sender_slots *slots = &transfer->sender->slots;
    struct sr_sender_slot *slot = transfer->slot;
    if (slot->reader != NULL && sr_snapshot_reader_seek(slot->reader, position, NULL) == SR_OK) {
        *ret_resumed = true;
        slot->bytes = position->bytes;
        return SR_OK;
    }
    struct sr_snapshot_reader *reader = NULL;
    sr_sender_slot_set(slots, slot, NULL);
    SR_TRY(sr_snapshot_reader_open(transfer->sender->options.store, &reader, err));
    sr_sender_slot_set(slots, slot, reader);
    *ret_resumed = false;
    return SR_OK;
}

static void report(const struct transfer *transfer, uint64_t bytes, uint64_t total)
{
    const struct sr_snapshot_sender_options *options = &transfer->sender->options;
    options->on_progress(options->arg, transfer->member, bytes, total);
}

static int send_begin(struct transfer *transfer, bool resumed, struct sr_err *err)
{
    struct sr_snapshot_info *info = &transfer->slot->info;
    Strongroom__SnapshotBegin begin = STRONGROOM__SNAPSHOT_BEGIN__INIT;
    begin.snapshot_id = (ProtobufCBinaryData){sizeof(info->id), info->id};
    begin.index = info->index;
    begin.term = info->term;
    begin.revision = info->revision;
    begin.bytes = info->bytes;
    begin.resumed = resumed;
    Strongroom__Envelope envelope = SR_ENVELOPE(SNAPSHOT_BEGIN, snapshot_begin, &begin);
    sr_log(SR_LOG_INFO, "snapshot", resumed ? "resuming snapshot upload" : "sending snapshot",
           "member=%016" PRIx64 " index=%" PRIu64 " revision=%" PRId64 " bytes=%" PRIu64
           " at=%" PRIu64,
           transfer->member, info->index, info->revision, info->bytes, transfer->slot->bytes);
    report(transfer, transfer->slot->bytes, info->bytes);
    return sr_bulk_send(transfer->bulk, &envelope, (struct sr_bytes){NULL, 0}, err);
}

uint64_t sr_snapshot_rate(uint64_t bytes_per_second, unsigned load)
{
    uint64_t rate = load >= BUSY_LOAD ? BUSY_BYTES_PER_SECOND
                                      : BUSY_BYTES_PER_SECOND * BUSY_LOAD / (load > 0 ? load : 1);
    return bytes_per_second != 0 && bytes_per_second < rate ? bytes_per_second : rate;
}

/* Wait until @bytes may be sent. False: the node is stopping. */
static bool wait_for_rate(struct transfer *transfer, size_t bytes)
{
    struct sr_snapshot_sender *sender = transfer->sender;
    sr_rate_set(&sender->rate,
                sr_snapshot_rate(atomic_load(&sender->bytes_per_second), sr_loop_load()));
    uint64_t left_ms = sr_rate_take(&sender->rate, bytes, sr_clock_monotonic_ns()) / 1000000;
    while (left_ms > 0 && !sr_bulk_is_stopped(transfer->bulk)) {
        uint64_t sleep_ms = left_ms < POLL_MS ? left_ms : POLL_MS;
        (void)sr_clock_sleep(sleep_ms, NULL);
        left_ms -= sleep_ms;
    }
    return !sr_bulk_is_stopped(transfer->bulk);
}

static int next_chunk(struct transfer *transfer, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    int status = sr_snapshot_reader_next(transfer->slot->reader, ret, err);
    for (int i = 0; status == SR_LIMIT && i < RETRIES_MAX; i++) {
        if (sr_bulk_is_stopped(transfer->bulk)) {
            return sr_err_set(err, SR_CLOSED, "the node is stopping");
        }
        (void)sr_clock_sleep(POLL_MS, NULL);
        status = sr_snapshot_reader_next(transfer->slot->reader, ret, err);
    }
    return status;
}

/* Counts a chunk that was sent. SR_NETWORK: the member has reconnected. */
static int account(struct transfer *transfer, size_t bytes, struct sr_err *err)
{
    transfer->is_disconnected =
        sr_sender_slot_sent(&transfer->sender->slots, transfer->slot, bytes);
    return transfer->is_disconnected
               ? sr_err_set(err, SR_NETWORK, "the member resumed on another connection")
               : SR_OK;
}

static int send_chunk(struct transfer *transfer, struct sr_snapshot_chunk *chunk,
                      struct sr_err *err)
{
    struct sr_snapshot_sender *sender = transfer->sender;
    Strongroom__SnapshotChunk message = STRONGROOM__SNAPSHOT_CHUNK__INIT;
    message.number = chunk->number;
    message.length = (uint32_t)chunk->data.size;
    message.content = (ProtobufCBinaryData){sizeof(chunk->content), chunk->content};
    message.last = chunk->last;
    Strongroom__Envelope envelope = SR_ENVELOPE(SNAPSHOT_CHUNK, snapshot_chunk, &message);
    if (!wait_for_rate(transfer, chunk->data.size)) {
        return sr_err_set(err, SR_CLOSED, "the node is stopping");
    }
    int status = sr_bulk_send(transfer->bulk, &envelope, chunk->data, err);
    transfer->is_disconnected = status != SR_OK && status != SR_CLOSED;
    SR_TRY(status);
    sr_count(&sender->metrics.sent_bytes, chunk->data.size);
    return account(transfer, chunk->data.size, err);
}

static void log_progress(struct transfer *transfer)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns - transfer->logged_ns >= LOG_INTERVAL_NS) {
        transfer->logged_ns = now_ns;
        sr_log(SR_LOG_INFO, "snapshot", "sending snapshot",
               "member=%016" PRIx64 " sent_bytes=%" PRIu64 " bytes=%" PRIu64, transfer->member,
               transfer->slot->bytes, transfer->slot->info.bytes);
    }
}

static int send_all(struct transfer *transfer, struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    while (!chunk.last) {
        int status = next_chunk(transfer, &chunk, err);
        if (status == SR_NOT_FOUND) {
            sr_err_set(err, status, "no more chunks in this snapshot");
        }
        if (status != SR_OK) {
            return status == SR_CLOSED ? status : reject_transfer(transfer, status, err);
        }
        SR_TRY(send_chunk(transfer, &chunk, err));
        log_progress(transfer);
        report(transfer, transfer->slot->bytes, transfer->slot->info.bytes);
    }
    return SR_OK;
}

static int run_transfer(struct transfer *transfer, struct sr_err *err)
{
    struct sr_snapshot_position position;
    uint64_t after = 0;
    bool resumed = false;
    SR_TRY(receive_request(transfer, &position, &after, err));
    /* The receiver would diverge too, and the two could then outvote the correct state. */
    if (sr_store_is_quarantined(transfer->sender->options.store)) {
        sr_err_set(err, SR_REJECTED, "this member is quarantined");
        return reject_transfer(transfer, SR_REJECTED, err);
    }
    transfer->slot = sr_sender_slot_acquire(&transfer->sender->slots, transfer->member, &position);
    if (transfer->slot == NULL) {
        sr_err_set(err, SR_LIMIT, "too many concurrent snapshot transfers; try again later");
        return reject_transfer(transfer, SR_LIMIT, err);
    }
    int status = open_snapshot(transfer, &position, &resumed, err);
    if (status != SR_OK) {
        return reject_transfer(transfer, status, err);
    }
    if (transfer->slot->info.index <= after) {
        sr_err_set(err, SR_NOT_FOUND,
                   "the flushed state is at index %" PRIu64 ", not yet beyond %" PRIu64,
                   transfer->slot->info.index, after);
        return reject_transfer(transfer, SR_NOT_FOUND, err);
    }
    status = send_begin(transfer, resumed, err);
    transfer->is_disconnected = status != SR_OK && status != SR_CLOSED;
    SR_TRY(status);
    return send_all(transfer, err);
}

void sr_snapshot_sender_serve(struct sr_snapshot_sender *sender, struct sr_bulk *bulk,
                              uint64_t member)
{
    struct transfer transfer = {
        .sender = sender, .bulk = bulk, .member = member, .logged_ns = sr_clock_monotonic_ns()};
    struct sr_err err = {0};
    sr_background_thread();
    sr_gauge_add(&sender->metrics.sending, 1);
    int status = run_transfer(&transfer, &err);
    if (status == SR_OK) {
        sr_count(&sender->metrics.snapshots_sent, 1);
        sr_log(SR_LOG_INFO, "snapshot", "snapshot sent", "member=%016" PRIx64 " bytes=%" PRIu64,
               member, transfer.slot->bytes);
    } else {
        sr_count(&sender->metrics.failures, 1);
        sr_log(SR_LOG_WARN, "snapshot", "failed to send snapshot",
               "member=%016" PRIx64 " kept=%d reason=\"%s\"", member, transfer.is_disconnected,
               err.text);
    }
    uint64_t sent_bytes = status == SR_OK ? transfer.slot->bytes : 0;
    if (transfer.slot != NULL) {
        sr_sender_slot_release(&sender->slots, transfer.slot,
                               transfer.is_disconnected || status == SR_OK);
    }
    report(&transfer, sent_bytes, sent_bytes);
    sr_gauge_add(&sender->metrics.sending, -1);
}

/* ---- Lifecycle ---- */

struct sr_snapshot_sender *
sr_snapshot_sender_start(const struct sr_snapshot_sender_options *options)
{
    struct sr_snapshot_sender *sender = sr_zalloc(sizeof(*sender));
    sender->options = *options;
    atomic_init(&sender->bytes_per_second, options->bytes_per_second);
    sr_rate_init(&sender->rate, options->bytes_per_second, sr_clock_monotonic_ns());
    sr_sender_slots_start(&sender->slots, options->keep_ms != 0 ? options->keep_ms : KEEP_MS);
    return sender;
}

void sr_snapshot_sender_stop(struct sr_snapshot_sender *sender)
{
    if (sender == NULL) {
        return;
    }
    sr_sender_slots_stop(&sender->slots);
    sr_rate_close(&sender->rate);
    sr_free(sender);
}

const struct sr_snapshot_sender_metrics *
sr_snapshot_sender_metrics(const struct sr_snapshot_sender *sender)
{
    return &sender->metrics;
}

void sr_snapshot_sender_set_rate(struct sr_snapshot_sender *sender, uint64_t bytes_per_second)
{
    atomic_store(&sender->bytes_per_second, bytes_per_second);
}
