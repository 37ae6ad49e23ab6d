/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds request IDs in memory: a ring indexed by number, and a hash table from names to ring slots.
 * request_ids.c decides what is retained and for how long. Apply thread only.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H

#include "storage/mvcc/dedup/request_ids.h"

struct sr_request_slot {
    struct sr_request_name name;
    struct sr_dedup_entry *unflushed; /* NULL: the result is in LMDB */
};

struct sr_request_ring {
    size_t size;                   /* a power of two; the table is twice as large */
    struct sr_request_slot *slots; /* number modulo size */
    uint32_t *table;               /* slot index + 1; 0 is empty */
};

struct sr_requests {
    uint64_t seed[2];
    uint64_t first;           /* oldest retained number */
    uint64_t next;            /* next number to assign; equals first when empty */
    uint64_t first_unflushed; /* results before this number are on disk */
    struct sr_request_ring ring;
    /* The ring before the last resize, until it is drained. Entries migrate newest first. */
    struct sr_request_ring old;
    uint64_t old_first; /* `first` at that resize */
    uint64_t old_end;   /* lower numbers are in the old ring */
};

/* Creates an empty ring that starts at number 0. */
struct sr_requests *sr_request_ring_new(const uint8_t seed[16]);
/* Starts numbering at @first. The ring must be empty. */
void sr_request_ring_start(struct sr_requests *requests, uint64_t first);

/* Adds @name, which must be new, under the next number, evicting the oldest entry at @capacity.
 * Takes ownership of the reference @unflushed. */
void sr_request_ring_add(struct sr_requests *requests, size_t capacity,
                         const struct sr_request_name *name, struct sr_dedup_entry *unflushed);
void sr_request_ring_evict(struct sr_requests *requests); /* the oldest, which must exist */
/* Releases the results that have been flushed. */
void sr_request_ring_drop_durable(struct sr_requests *requests);

bool sr_request_ring_has(const struct sr_requests *requests, const struct sr_request_name *name);
/* Gets the number of @name and its result (NULL if that is in LMDB). Returns false if absent. */
bool sr_request_ring_find(const struct sr_requests *requests, const struct sr_request_name *name,
                          uint64_t *ret_number, const struct sr_dedup_entry **ret_unflushed);

/* Any thread: releases a reference to @item, which may be NULL. */
void sr_dedup_entry_unref(struct sr_dedup_entry *item);

#endif
