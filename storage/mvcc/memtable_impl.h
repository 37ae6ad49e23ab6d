/* SPDX-License-Identifier: Apache-2.0
 *
 * How a memtable finds its entries: by key in a hash table (memtable.c), in order in a skiplist
 * (memtable_order.c), and by revision in a log (memtable_log.c).
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_IMPL_H
#define SR_STORAGE_MVCC_MEMTABLE_IMPL_H

#include "storage/keys/siphash.h"
#include "storage/mvcc/memtable.h"
#include "storage/mvcc/memtable_arena.h"

#define HEIGHT_MAX 12 /* a quarter of each level is also in the next: enough for 4^12 entries */

#define STAGED_MAX 16 /* nodes whose places in the skiplist are searched side by side */

struct node {
    struct sr_memtable_entry entry;
    _Atomic(struct node *) next[]; /* while it is staged, next[0] is its key's version before */
};

/* Begin to load what a search reads of @node. NULL is fine. */
static inline void sr_node_prefetch(const struct node *node)
{
    if (node != NULL) {
        __builtin_prefetch(&node->entry.key);
        __builtin_prefetch(&node->next[4]); /* or its name, which follows the links */
    }
}

/* A place in the skiplist: for each level, the link to change when a node is inserted there. */
struct place {
    _Atomic(struct node *) *links[HEIGHT_MAX];
};

struct sr_memtable_index {
    struct sr_plain_arena arena;  /* what searches touch: nodes with their names, slots */
    struct sr_plain_arena values; /* separate, so that the nodes are close together */
    struct sr_plain_arena audit;
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
    uint64_t random;
    _Atomic uint64_t *buckets;
    struct node *staged[STAGED_MAX]; /* not in the skiplist yet */
    size_t staged_count;
    struct sr_memtable_entry *log_last;
    size_t log_size;
    _Atomic(const struct mark *) newest_mark; /* the oldest one is at the first entry */
    atomic_int height;
    _Atomic(struct node *) head[HEIGHT_MAX];
};

/* ---- memtable_order.c ---- */

/* The first node at or after (@key, @revision). Any thread. */
struct node *sr_skiplist_seek(struct sr_memtable_index *index, struct sr_bytes key,
                              int64_t revision);
/* The place before all nodes. */
void sr_skiplist_begin(struct sr_memtable_index *index, struct place *ret);
/* Insert @node, which belongs at or after @finger. The nearer, the faster. @finger moves behind
 * it. */
void sr_skiplist_insert_after(struct sr_memtable_index *index, struct node *node,
                              struct place *finger);

/* ---- memtable_log.c ---- */

/* Link @entry, which must be complete and newer than all others, to the end of the log. */
void sr_memtable_log_append(struct sr_memtable_index *index, struct sr_memtable_entry *entry);

#endif
