/* SPDX-License-Identifier: Apache-2.0
 *
 * How a memtable finds its entries: by key in a skiplist and a hash table (memtable.c), and by
 * revision in a log (memtable_log.c).
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_IMPL_H
#define SR_STORAGE_MVCC_MEMTABLE_IMPL_H

#include "storage/keys/siphash.h"
#include "storage/mvcc/memtable.h"
#include "storage/mvcc/memtable_arena.h"

#define HEIGHT_MAX 12 /* a quarter of each level is also in the next: enough for 4^12 entries */

struct sr_memtable_index {
    struct sr_plain_arena arena;  /* what searches touch: nodes with their names, slots */
    struct sr_plain_arena values; /* separate, so that the nodes are close together */
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
    uint64_t random;
    _Atomic(struct key_slot *) *buckets;
    struct sr_memtable_entry *log_last;
    size_t log_size;
    _Atomic(const struct mark *) newest_mark; /* the oldest one is at the first entry */
    atomic_int height;
    _Atomic(struct node *) head[HEIGHT_MAX];
};

/* ---- memtable_log.c ---- */

/* Link @entry, which must be complete and newer than all others, to the end of the log. */
void sr_memtable_log_append(struct sr_memtable_index *index, struct sr_memtable_entry *entry);

#endif
