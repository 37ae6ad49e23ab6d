/* SPDX-License-Identifier: Apache-2.0
 *
 * The snapshots that are being sent. The life of one, from the request on:
 *
 *   (none) ──open──► IN USE ──it failed──► closed
 *                     ▲   │ connection broken, or the last chunk sent
 *     asked for again │   ▼
 *                     IDLE ──a minute──► closed
 *
 * It stays open for a minute even after the last chunk. What was sent may not have arrived, and
 * what has arrived may not be durable there.
 *
 * Any thread, with a slot of its own.
 */
#ifndef SR_NODE_SNAPSHOT_SENDER_SLOTS_H
#define SR_NODE_SNAPSHOT_SENDER_SLOTS_H

#include <pthread.h>

#include "proto/limits.h"
#include "storage/snapshot/snapshot.h"

struct sr_sender_slot {
    struct sr_snapshot_reader *reader; /* NULL: free */
    struct sr_snapshot_info info;
    uint64_t member;
    bool is_used;
    bool is_claimed;     /* the member has come back before we saw its connection break */
    uint64_t expires_ms; /* when idle */
    uint64_t bytes;      /* how much of the snapshot was sent */
};

/* All zeros before the start. */
struct sr_sender_slots {
    unsigned keep_ms;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    pthread_t thread;
    bool is_stopping;
    struct sr_sender_slot slots[SR_PEER_BULK_MAX];
};

/* @keep_ms: how long an idle snapshot stays open. */
void sr_sender_slots_start(struct sr_sender_slots *slots, unsigned keep_ms);
void sr_sender_slots_stop(struct sr_sender_slots *slots); /* none may be in use */

/* A slot for @member: the one with the snapshot that @position belongs to, or else an empty one. If
 * an older connection of the member still uses it, wait until that one has noticed. NULL: all are
 * in use. */
struct sr_sender_slot *sr_sender_slot_acquire(struct sr_sender_slots *slots, uint64_t member,
                                              const struct sr_snapshot_position *position);
/* @keep: the member may come back for the rest. */
void sr_sender_slot_release(struct sr_sender_slots *slots, struct sr_sender_slot *slot, bool keep);
/* Put @reader into the slot, and close the one that was there. NULL: none. */
void sr_sender_slot_set(struct sr_sender_slots *slots, struct sr_sender_slot *slot,
                        struct sr_snapshot_reader *reader);
/* Count @bytes that were sent. Returns whether the member has come back on another connection, so
 * that this one must stop. */
bool sr_sender_slot_sent(struct sr_sender_slots *slots, struct sr_sender_slot *slot, size_t bytes);

#endif
