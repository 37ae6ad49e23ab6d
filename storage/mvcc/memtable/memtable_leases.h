/* SPDX-License-Identifier: Apache-2.0
 *
 * Indexes the entries of a memtable by lease: a hash table of leases, each with a list of entries.
 * As in memtable.h, one thread adds while any thread reads. Used by the memtable and by lease key
 * searches.
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_LEASES_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_LEASES_H

#include <stdatomic.h>
#include <stdint.h>

#include "storage/mvcc/memtable/memtable_arena.h"

struct sr_memtable_entry;
struct sr_memtable_lease;

/* Set hash_key, and zero the rest. */
struct sr_memtable_leases {
    const uint8_t *hash_key; /* of SipHash; borrowed */
    struct sr_plain_arena arena;
    _Atomic(_Atomic(struct sr_memtable_lease *) *) buckets; /* NULL: no entry has a lease */
};

/* Add @entry, whose version attaches its key to a lease. */
void sr_memtable_leases_add(struct sr_memtable_leases *leases, struct sr_memtable_entry *entry);
/* The newest entry with lease @id; NULL: there is none. Continue with lease_next. The key of each
 * may have a newer version, under another lease or under none. */
const struct sr_memtable_entry *sr_memtable_leases_first(const struct sr_memtable_leases *leases,
                                                         int64_t id);

#endif
