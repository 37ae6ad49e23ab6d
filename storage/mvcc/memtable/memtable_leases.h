/* SPDX-License-Identifier: Apache-2.0
 *
 * Indexes the entries of a memtable by lease: a hash table of leases, each with a list of entries.
 * As in memtable.h, one thread adds while any thread reads. Used by the memtable and by lease key
 * searches.
 *
 * Revoking a lease deletes its keys. LMDB lists the keys of each lease only as of the last
 * flush, so without this index, each revocation would have to scan the memtables for the rest.
 * Entries are never removed from a list, which lets readers follow it without a lock.
 */
#ifndef SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_LEASES_H
#define SR_STORAGE_MVCC_MEMTABLE_MEMTABLE_LEASES_H

#include <stdatomic.h>
#include <stdint.h>

#include "storage/mvcc/memtable/memtable_arena.h"

struct sr_memtable_entry;
struct sr_memtable_lease;

/* Set hash_key, and zero the rest. The owner closes the arena, which has all memory of the
 * index. */
struct sr_memtable_leases {
    /* The secret key of SipHash; borrowed. Clients choose lease IDs, and could otherwise put them
     * all into one bucket. */
    const uint8_t *hash_key;
    struct sr_plain_arena arena;
    /* NULL until an entry has a lease, which spares most memtables the array. Readers may be
     * running when it is allocated, so both this pointer and each bucket are atomic. */
    _Atomic(_Atomic(struct sr_memtable_lease *) *) buckets;
};

/* Add @entry, whose version attaches its key to a lease. It must be complete, because readers can
 * reach it at once. The entry itself is linked, through its lease_next, so it must live as long as
 * the index. Adding it twice would make the list a cycle. */
void sr_memtable_leases_add(struct sr_memtable_leases *leases, struct sr_memtable_entry *entry);
/* The newest entry in the list of lease @id; NULL: there is none. The list omits a version whose
 * predecessor in this memtable has the same lease, so that rewriting one key does not lengthen it.
 * Continue with lease_next. The key of each may have a newer version, under another lease or under
 * none. An entry may also be newer than the caller's view. The caller must therefore look up each
 * key in its view. A key that has left the lease and returned is listed twice. */
const struct sr_memtable_entry *sr_memtable_leases_first(const struct sr_memtable_leases *leases,
                                                         int64_t id);

#endif
