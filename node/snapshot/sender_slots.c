/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the slots of open snapshots. Slots are acquired and released under the mutex, and one in
 * use belongs to the thread that uses it. A sweeper thread closes idle ones that expire.
 */
#include "node/snapshot/sender_slots.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"

#define SWEEP_MS   1000
#define RECLAIM_MS 5000

/* The slot with the snapshot that @position belongs to. */
static struct sr_sender_slot *find_snapshot(struct sr_sender_slots *slots, uint64_t member,
                                            const struct sr_snapshot_position *position)
{
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        struct sr_sender_slot *slot = &slots->slots[i];
        if (slot->reader != NULL && slot->member == member &&
            memcmp(slot->info.id, position->id, SR_SNAPSHOT_ID_BYTES) == 0) {
            return slot;
        }
    }
    return NULL;
}

/* Returns a free slot, or else the idle one that expires first: a connected member takes priority
 * over one that may reconnect. */
static struct sr_sender_slot *find_free(struct sr_sender_slots *slots)
{
    struct sr_sender_slot *found = NULL;
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        struct sr_sender_slot *slot = &slots->slots[i];
        if (slot->reader == NULL && !slot->is_used) {
            return slot;
        }
        if (!slot->is_used && (found == NULL || slot->expires_ms < found->expires_ms)) {
            found = slot;
        }
    }
    return found;
}

/* Closes the idle snapshots of @member, which has requested a different one. */
static void drop_idle_of(struct sr_sender_slots *slots, uint64_t member)
{
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        struct sr_sender_slot *slot = &slots->slots[i];
        if (!slot->is_used && slot->member == member) {
            sr_snapshot_reader_close(slot->reader);
            *slot = (struct sr_sender_slot){0};
        }
    }
}

/* Like find_snapshot, but returns an idle slot. If an older connection still uses it, signals that
 * one to stop, and waits for it. */
static struct sr_sender_slot *reclaim(struct sr_sender_slots *slots, uint64_t member,
                                      const struct sr_snapshot_position *position)
{
    uint64_t until_ms = sr_clock_monotonic_ms() + RECLAIM_MS;
    struct sr_sender_slot *slot = find_snapshot(slots, member, position);
    while (slot != NULL && slot->is_used && sr_clock_monotonic_ms() < until_ms) {
        slot->is_claimed = true;
        (void)sr_clock_wait(&slots->changed, &slots->mutex, until_ms * UINT64_C(1000000));
        slot = find_snapshot(slots, member, position);
    }
    return slot == NULL || slot->is_used ? NULL : slot;
}

struct sr_sender_slot *sr_sender_slot_acquire(struct sr_sender_slots *slots, uint64_t member,
                                              const struct sr_snapshot_position *position)
{
    pthread_mutex_lock(&slots->mutex);
    struct sr_sender_slot *slot = position->chunk == 0 ? NULL : reclaim(slots, member, position);
    if (slot == NULL) {
        drop_idle_of(slots, member);
        slot = find_free(slots);
        if (slot != NULL) {
            sr_snapshot_reader_close(slot->reader);
            *slot = (struct sr_sender_slot){.member = member};
        }
    }
    if (slot != NULL) {
        slot->is_used = true;
    }
    pthread_mutex_unlock(&slots->mutex);
    return slot;
}

void sr_sender_slot_release(struct sr_sender_slots *slots, struct sr_sender_slot *slot, bool keep)
{
    struct sr_snapshot_reader *expired = NULL;
    pthread_mutex_lock(&slots->mutex);
    sr_check(slot->is_used);
    slot->is_used = false;
    slot->is_claimed = false;
    slot->expires_ms = sr_clock_monotonic_ms() + slots->keep_ms;
    if (!keep) {
        expired = slot->reader;
        *slot = (struct sr_sender_slot){0};
    }
    pthread_cond_broadcast(&slots->changed);
    pthread_mutex_unlock(&slots->mutex);
    sr_snapshot_reader_close(expired);
}

/* Takes the mutex, because other threads check the reader to find free slots. */
void sr_sender_slot_set(struct sr_sender_slots *slots, struct sr_sender_slot *slot,
                        struct sr_snapshot_reader *reader)
{
    pthread_mutex_lock(&slots->mutex);
    sr_check(slot->is_used);
    struct sr_snapshot_reader *before = slot->reader;
    slot->reader = reader;
    if (reader != NULL) {
        slot->bytes = 0;
        sr_snapshot_reader_info(reader, &slot->info);
    }
    pthread_mutex_unlock(&slots->mutex);
    sr_snapshot_reader_close(before);
}

bool sr_sender_slot_sent(struct sr_sender_slots *slots, struct sr_sender_slot *slot, size_t bytes)
{
    pthread_mutex_lock(&slots->mutex);
    sr_check(slot->is_used);
    slot->bytes += bytes;
    bool is_claimed = slot->is_claimed;
    pthread_mutex_unlock(&slots->mutex);
    return is_claimed;
}

static void sweep(struct sr_sender_slots *slots)
{
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        struct sr_sender_slot *slot = &slots->slots[i];
        if (slot->reader != NULL && !slot->is_used && sr_clock_monotonic_ms() >= slot->expires_ms) {
            sr_log(SR_LOG_INFO, "snapshot", "closing outgoing snapshot after idle timeout",
                   "member=%016" PRIx64 " index=%" PRIu64, slot->member, slot->info.index);
            sr_snapshot_reader_close(slot->reader);
            *slot = (struct sr_sender_slot){0};
        }
    }
}

static void *run_sweeper(void *arg)
{
    struct sr_sender_slots *slots = arg;
    while (sr_worker_sleep(&slots->sweeper, SWEEP_MS)) {
        pthread_mutex_lock(&slots->mutex);
        sweep(slots);
        pthread_mutex_unlock(&slots->mutex);
    }
    return NULL;
}

void sr_sender_slots_start(struct sr_sender_slots *slots, unsigned keep_ms)
{
    slots->keep_ms = keep_ms;
    sr_cond_init(&slots->changed);
    sr_check(pthread_mutex_init(&slots->mutex, NULL) == 0);
    sr_worker_init(&slots->sweeper);
    sr_worker_start(&slots->sweeper, "sr-snap-sweep", run_sweeper, slots);
}

void sr_sender_slots_stop(struct sr_sender_slots *slots)
{
    sr_worker_close(&slots->sweeper);
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        sr_check(!slots->slots[i].is_used);
        sr_snapshot_reader_close(slots->slots[i].reader);
    }
    pthread_mutex_destroy(&slots->mutex);
    pthread_cond_destroy(&slots->changed);
}
