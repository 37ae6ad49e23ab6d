/* SPDX-License-Identifier: Apache-2.0
 *
 * Shrinks the database file on request. The copy that a data key rotation makes has no free pages,
 * so a defragmentation is that copy under the same key (decision 0064).
 *
 *   requested ─► compaction done ─► worth it? ─► copy ─► restart lock ─► response ─► restart
 */
#include <inttypes.h>

#include "node/encryption/internal.h"
#include "storage/mvcc/usable_size.h"

/* A restart is not worth less than this many bytes, or this fraction of the file. */
#define GAIN_BYTES_MIN (INT64_C(4) << 20)
#define GAIN_DIVISOR   10
/* How long a request waits for the space of another copy, and then for the restart lock,
 * while the work for which it waits makes no progress. */
#define WAIT_MS_MAX (UINT64_C(30) * 60 * 1000)
/* How long the restart waits for the responses to be sent. */
#define RESPONSE_WAIT_MS 3000
#define RESPONSE_POLL_MS 10

/* Whether the gauges show the effect of all deletes and compactions before the request. They are
 * updated just after a flush, so the flush must have been complete in the previous round. */
static bool is_measured(struct sr_rotation *rotation)
{
    struct sr_defragment_run *run = &rotation->defragment;
    const struct sr_store *store = rotation->options.store;
    bool was_flushed = run->was_flushed;
    run->was_flushed =
        sr_store_durable_index(store) >= run->index && !sr_store_compaction_pending(store);
    return was_flushed && run->was_flushed;
}

static bool is_worth_copying(const struct sr_store *store)
{
    const struct sr_store_metrics *metrics = sr_store_metrics(store);
    int64_t size = sr_gauge_read(&metrics->database_bytes);
    int64_t gain = size - sr_gauge_read(&metrics->in_use_bytes);
    bool is_worth = gain >= GAIN_BYTES_MIN && gain >= size / GAIN_DIVISOR;
    sr_log(SR_LOG_INFO, "defragment", is_worth ? "copying the database" : "nothing to defragment",
           "file_bytes=%" PRId64 " free_bytes=%" PRId64, size, gain);
    return is_worth;
}

/* Returns the progress of the work that delays the request: the size of this node's other copies,
 * or once its own is complete, of the snapshots that members are receiving. Sets @ret_is_needed if
 * one of them needs this node as its leader, which has limits of its own. */
static uint64_t awaited_bytes(const struct sr_rotation *rotation, bool *ret_is_needed)
{
    if (!rotation->defragment.was_copied) {
        return sr_measure_copies(rotation->options.dir->path);
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    uint64_t bytes = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        bytes += progress[i].snapshot_bytes;
    }
    *ret_is_needed =
        age_ms <= SR_PROGRESS_AGE_MS_MAX && sr_progress_needs_leader(progress, count) != 0;
    return bytes;
}

/* That work takes time in proportion to the state, so the limit follows it as in decision 0440.
 * Work that starts again advances only when it passes the earlier attempts. A copy does not grow
 * while it is verified, so it gets time for that according to its size. */
static bool has_waited_too_long(struct sr_rotation *rotation)
{
    struct sr_defragment_run *run = &rotation->defragment;
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (rotation->reencrypt.copy != NULL && !run->was_copied) { /* the second wait begins */
        run->was_copied = true;
        run->waiting_ms = run->awaited_bytes = 0;
    }
    bool is_needed = false;
    uint64_t bytes = awaited_bytes(rotation, &is_needed);
    if (run->waiting_ms == 0 || bytes > run->awaited_bytes || is_needed) {
        run->waiting_ms = now_ms;
        run->awaited_bytes = bytes > run->awaited_bytes ? bytes : run->awaited_bytes;
    }
    uint64_t verify_ms = run->awaited_bytes / (uint64_t)SR_SNAPSHOT_RATE_MIN * 1000;
    return now_ms - run->waiting_ms >= WAIT_MS_MAX + verify_ms;
}

/* SR_OK: the restart may start. SR_AGAIN: call it again in the next round. */
static int copy_and_lock(struct sr_rotation *rotation, struct sr_err *err)
{
    struct sr_defragment_run *run = &rotation->defragment;
    rotation->reencrypt.may_use_reserve = true;
    int status = sr_data_key_replace_state(rotation, err);
    rotation->reencrypt.may_use_reserve = false;
    if (rotation->is_reencrypted || (status != SR_OK && status != SR_AGAIN)) {
        return status;
    }
    if (!has_waited_too_long(rotation)) {
        return SR_AGAIN;
    }
    (void)sr_reencrypt_discard(&rotation->reencrypt, err); /* the next copy will report an error */
    return sr_err_set(err, SR_TIMEOUT, "timed out waiting until %s",
                      run->was_copied ? "this node can safely restart"
                                      : "a restore test or a snapshot frees its disk space");
}

static void finish(struct sr_rotation *rotation, const struct sr_err *result)
{
    struct sr_defragment_queue *queue = rotation->options.defragment;
    /* A restart also serves the requests that arrived during the copy. */
    sr_defragment_finish(queue,
                         rotation->is_reencrypted ? sr_defragment_pending(queue)
                                                  : rotation->defragment.number,
                         result);
    rotation->defragment = (struct sr_defragment_run){0};
    for (int ms = 0;
         rotation->is_reencrypted && ms < RESPONSE_WAIT_MS && atomic_load(&queue->waiters) > 0;
         ms += RESPONSE_POLL_MS) {
        (void)sr_clock_sleep(RESPONSE_POLL_MS, &rotation->worker.is_stopping);
    }
}

bool sr_defragment_step(struct sr_rotation *rotation)
{
    struct sr_defragment_run *run = &rotation->defragment;
    struct sr_err err = {0};
    if (run->number == 0) {
        run->number = sr_defragment_pending(rotation->options.defragment);
        if (run->number == 0) {
            return false;
        }
        run->index = sr_store_applied_index(rotation->options.store);
        sr_consensus_flush(rotation->options.consensus, run->index);
    }
    /* A copy started by a key rotation must keep following the log. */
    run->is_copying = run->is_copying || rotation->reencrypt.copy != NULL;
    if (!run->is_copying && !is_measured(rotation)) {
        return true;
    }
    run->is_copying = run->is_copying || is_worth_copying(rotation->options.store);
    int status = run->is_copying ? copy_and_lock(rotation, &err) : SR_OK;
    if (status == SR_OK) {
        finish(rotation, &(struct sr_err){0});
    } else if (status != SR_AGAIN) {
        sr_log(SR_LOG_WARN, "defragment", "defragmentation failed", "reason=\"%s\"", err.text);
        finish(rotation, &err);
    }
    return true;
}
