/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds request IDs in memory: a ring indexed by number, and a hash table from names to ring slots.
 * request_ids.c decides what is retained and for how long. Apply thread only.
 *
 * Every write with a request ID is looked up here, to detect a retry. IDs are numbered
 * consecutively and expire oldest first, which suits a ring. A name is a hash of the ID and its
 * caller. Results are large and rarely needed, so a slot keeps one only until it is flushed to
 * LMDB.
 *
 * A full ring doubles. Its entries then migrate a few at a time, because moving millions at once
 * would stall all writes.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_RING_H

#include "storage/mvcc/dedup/request_ids.h"

struct sr_request_slot {
    struct sr_request_name name;
    struct sr_dedup_entry *unflushed; /* NULL: the result is in LMDB */
};

/* The table uses linear probing. Its double size keeps it at most half full, so searches are short
 * and always end at an empty position. */
struct sr_request_ring {
    size_t size;                   /* a power of two; the table is twice as large */
    struct sr_request_slot *slots; /* number modulo size */
    uint32_t *table;               /* slot index + 1; 0 is empty */
};

struct sr_requests {
    uint64_t seed[2];         /* of the hash, so that clients cannot force collisions */
    uint64_t first;           /* oldest retained number */
    uint64_t next;            /* next number to assign; equals first when empty */
    uint64_t first_unflushed; /* no slot before this number holds a result */
    struct sr_request_ring ring;
    /* The ring before the last resize, until it is drained. Entries migrate newest first, so that a
     * single bound separates the two rings. */
    struct sr_request_ring old;
    uint64_t old_first; /* `first` at that resize, to convert old slots to numbers */
    uint64_t old_end;   /* lower numbers are in the old ring */
};

/* Creates an empty ring that starts at number 0. @seed must be secret. It may differ between
 * members, because it affects no result. Free the ring with sr_requests_free. */
struct sr_requests *sr_request_ring_new(const uint8_t seed[16]);
/* Starts numbering at @first. The ring must be empty. A loaded or imported store must continue the
 * cluster's numbering, because the replicated clock expires IDs by number. */
void sr_request_ring_start(struct sr_requests *requests, uint64_t first);

/* Adds @name, which must be new, under the next number, evicting the oldest entry at @capacity.
 * Takes ownership of the reference @unflushed. That is NULL for an ID that is loaded from LMDB.
 * Apply rejects new IDs before they would evict one, so @capacity only bounds what is loaded or
 * restored. */
void sr_request_ring_add(struct sr_requests *requests, size_t capacity,
                         const struct sr_request_name *name, struct sr_dedup_entry *unflushed);
void sr_request_ring_evict(struct sr_requests *requests); /* the oldest, which must exist */
/* Releases the results that have been flushed. The flush thread must not touch the ring, and only
 * marks them, so they would otherwise stay in memory until they expire. This resumes at
 * first_unflushed, which makes it cheap enough for every lookup. */
void sr_request_ring_drop_durable(struct sr_requests *requests);

/* Adding a duplicate can abort, so check a name from a disk, snapshot, or backup with this
 * first. */
bool sr_request_ring_has(const struct sr_requests *requests, const struct sr_request_name *name);
/* Gets the number of @name and its result (NULL if that is in LMDB). Returns false if absent. The
 * number is the result's key in LMDB. The result is borrowed, and the next change of the ring,
 * including sr_request_ring_drop_durable, may free it. */
bool sr_request_ring_find(const struct sr_requests *requests, const struct sr_request_name *name,
                          uint64_t *ret_number, const struct sr_dedup_entry **ret_unflushed);

/* Any thread: releases a reference to @item, which may be NULL. The ring and the flush each hold
 * one, and either may finish first. */
void sr_dedup_entry_unref(struct sr_dedup_entry *item);

#endif
