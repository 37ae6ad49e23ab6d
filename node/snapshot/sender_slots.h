/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks the snapshots that are being sent. Each is in one of these states:
 *
 *   (none) ──open──► IN USE ──on error───► closed
 *                     ▲   │ connection lost, or the last chunk sent
 *     requested again │   ▼
 *                     IDLE ──a minute──► closed
 *
 * A snapshot stays open for a minute even after the last chunk, because sent data may not have
 * arrived, or may not be durable at the receiver.
 *
 * Thread-safe, with one thread per slot.
 */
#ifndef SR_NODE_SNAPSHOT_SENDER_SLOTS_H
#define SR_NODE_SNAPSHOT_SENDER_SLOTS_H

#include <pthread.h>

#include "base/worker.h"
#include "proto/limits.h"
#include "storage/snapshot/snapshot.h"

struct sr_sender_slot {
    struct sr_snapshot_reader *reader; /* NULL: free */
    struct sr_snapshot_info info;
    uint64_t member;
    bool is_used;
    bool is_claimed;     /* the member reconnected before its old connection closed */
    uint64_t expires_ms; /* when idle */
    uint64_t bytes;      /* how much of the snapshot was sent */
};

/* All zeros before the start. */
struct sr_sender_slots {
    unsigned keep_ms;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct sr_worker sweeper;
    struct sr_sender_slot slots[SR_PEER_BULK_MAX];
};

/* Initializes the slots. @keep_ms: how long an idle snapshot stays open. */
void sr_sender_slots_start(struct sr_sender_slots *slots, unsigned keep_ms);
void sr_sender_slots_stop(struct sr_sender_slots *slots); /* none may be in use */

/* A slot for @member: the one with the snapshot that @position belongs to, or else an empty one. If
 * an older connection of the member still uses it, wait until that one has noticed. NULL: all are
 * in use. */
struct sr_sender_slot *sr_sender_slot_acquire(struct sr_sender_slots *slots, uint64_t member,
                                              const struct sr_snapshot_position *position);
/* Releases a slot. With @keep, its snapshot stays open so that the member can reconnect and
 * resume. */
void sr_sender_slot_release(struct sr_sender_slots *slots, struct sr_sender_slot *slot, bool keep);
/* Put @reader into the slot, and close the one that was there. NULL: none. */
void sr_sender_slot_set(struct sr_sender_slots *slots, struct sr_sender_slot *slot,
                        struct sr_snapshot_reader *reader);
/* Counts @bytes that were sent. Returns whether the member has reconnected, so that this connection
 * must stop. */
bool sr_sender_slot_sent(struct sr_sender_slots *slots, struct sr_sender_slot *slot, size_t bytes);

#endif
