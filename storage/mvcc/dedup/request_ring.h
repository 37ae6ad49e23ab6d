/* SPDX-License-Identifier: Apache-2.0
 *
 * The request ids in memory: a ring with the latest numbers, and a hash table from names to places
 * in the ring. request_ids.c decides what is remembered, and for how long. Apply thread.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H

#include "storage/mvcc/dedup/request_ids.h"

struct sr_request_slot {
    struct sr_request_name name;
    struct sr_dedup_entry *unflushed; /* NULL: the answer is in LMDB */
};

struct sr_request_ring {
    size_t size;                   /* a power of two; the table has twice as much */
    struct sr_request_slot *slots; /* number modulo size */
    uint32_t *table;               /* place + 1; 0 is empty */
};

struct sr_requests {
    uint64_t seed[2];
    uint64_t first; /* oldest number that is remembered */
    uint64_t next;  /* number of the next one; equal to first when nothing is remembered */
    uint64_t first_unflushed; /* places before it have no fresh answer */
    struct sr_request_ring ring;
    /* The ring before the last growth, while it has numbers. They move over, the newest first. */
    struct sr_request_ring old;
    uint64_t old_first; /* `first` at that growth */
    uint64_t old_end;   /* numbers before it are in the former ring */
};

/* An empty ring that begins at number 0. */
struct sr_requests *sr_request_ring_new(const uint8_t seed[16]);
/* Let the numbers begin at @first. Only while nothing is remembered. */
void sr_request_ring_start(struct sr_requests *requests, uint64_t first);

/* Remember @name under the next number, and forget the oldest if there are @capacity already. Takes
 * over the reference @unflushed. @name must not be remembered yet. */
void sr_request_ring_add(struct sr_requests *requests, size_t capacity,
                         const struct sr_request_name *name, struct sr_dedup_entry *unflushed);
void sr_request_ring_evict(struct sr_requests *requests); /* the oldest, which must exist */
/* Release the answers that are on disk by now. */
void sr_request_ring_drop_durable(struct sr_requests *requests);

bool sr_request_ring_has(const struct sr_requests *requests, const struct sr_request_name *name);
/* The number of @name, and its answer; NULL: that is in LMDB. False: it is not remembered. */
bool sr_request_ring_find(const struct sr_requests *requests, const struct sr_request_name *name,
                          uint64_t *ret_number, const struct sr_dedup_entry **ret_unflushed);

/* Any thread: release a reference to an answer. NULL is fine. */
void sr_dedup_entry_unref(struct sr_dedup_entry *item);

#endif
