/* SPDX-License-Identifier: Apache-2.0
 *
 * How a memtable finds its entries: by key in a hash table (memtable.c), in order in a tree
 * (memtable_order.c), and by revision in a log (memtable_log.c).
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_IMPL_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_IMPL_H

#include <pthread.h>

#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/mvcc/memtable/memtable_arena.h"

/* A distinct key. All its versions point to these bytes. */
struct sr_memtable_slot {
    struct sr_memtable_slot *next; /* in its bucket */
    _Atomic(const struct sr_memtable_entry *) newest;
    uint32_t hash;
    uint32_t size;
    uint8_t bytes[];
};

static inline struct sr_bytes sr_memtable_slot_key(const struct sr_memtable_slot *slot)
{
    return (struct sr_bytes){slot->bytes, slot->size};
}

struct sr_memtable_index {
    struct sr_plain_arena arena;  /* entries and slots */
    struct sr_plain_arena values; /* separate, so that the others are close together */
    struct sr_plain_arena audit;
    struct sr_plain_arena nodes; /* of the tree */
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
    _Atomic uint64_t *buckets;
    struct sr_memtable_entry *log_last;
    size_t log_size;
    _Atomic(const struct sample *) newest_sample; /* the oldest one is at the first entry */
    pthread_mutex_t tree_mutex;                   /* held for one root-to-leaf descent */
    struct sr_memtable_node *root;                /* NULL: the table is empty */
};

/* The newest version of @slot at or below @revision; NULL if none. Any thread. */
const struct sr_memtable_entry *sr_memtable_slot_at(const struct sr_memtable_slot *slot,
                                                    int64_t revision);

/* ---- memtable_order.c ---- */

/* Add @slot to the tree. It is complete, and its key is new. */
void sr_memtable_order(struct sr_memtable_index *index, const struct sr_memtable_slot *slot);

/* ---- memtable_log.c ---- */

/* Link @entry, which must be complete and newer than all others, to the end of the log. */
void sr_memtable_log_append(struct sr_memtable_index *index, struct sr_memtable_entry *entry);

#endif
