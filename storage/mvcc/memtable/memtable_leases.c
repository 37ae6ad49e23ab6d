/* SPDX-License-Identifier: Apache-2.0
 *
 * Indexes memtable entries by lease. Most memtables have no attached keys, so the buckets are
 * allocated on first use.
 *
 * The index lets a revocation find the unflushed keys of its lease without scanning the
 * memtable. The apply thread adds to it while any thread reads. It completes an object before it
 * stores the pointer to it (release), and readers load that pointer (acquire). Its own loads are
 * relaxed, because no other thread writes.
 *
 * Nothing is removed or resized, so no lock is needed. A key that has left a lease stays in its
 * list, and callers check its newest version. That check also makes it safe to keep the list of a
 * revoked lease whose ID is granted again. All memory is freed with the memtable.
 */
#include "storage/mvcc/memtable/memtable_leases.h"

#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable.h"

/* The buckets take 128 KiB, and so fit in the arena's first, small block. More leases only make the
 * chains longer. */
#define BUCKETS ((size_t)16384)

struct sr_memtable_lease {
    /* The next lease in its bucket. Leases and entries are added at the front of their lists, so
     * neither this link nor an entry's lease_next changes once readers can follow it, and neither
     * has to be atomic. */
    struct sr_memtable_lease *next;
    int64_t id;
    _Atomic(struct sr_memtable_entry *) newest;
};

/* The hash is keyed, because clients choose lease IDs and could otherwise put all in one bucket. It
 * is never stored or sent, so the machine's byte order does not matter. */
static size_t bucket_of(const struct sr_memtable_leases *leases, int64_t id)
{
    return sr_siphash(leases->hash_key, (struct sr_bytes){(const uint8_t *)&id, sizeof(id)}) %
           BUCKETS;
}

static struct sr_memtable_lease *find(const struct sr_memtable_leases *leases, int64_t id)
{
    _Atomic(struct sr_memtable_lease *) *buckets =
        atomic_load_explicit(&leases->buckets, memory_order_acquire);
    struct sr_memtable_lease *lease =
        buckets == NULL
            ? NULL
            : atomic_load_explicit(&buckets[bucket_of(leases, id)], memory_order_acquire);
    while (lease != NULL && lease->id != id) {
        lease = lease->next;
    }
    return lease;
}

static struct sr_memtable_lease *add_lease(struct sr_memtable_leases *leases, int64_t id)
{
    _Atomic(struct sr_memtable_lease *) *buckets =
        atomic_load_explicit(&leases->buckets, memory_order_relaxed);
    if (buckets == NULL) {
        buckets = sr_plain_alloc(&leases->arena, BUCKETS * sizeof(*buckets));
        atomic_store_explicit(&leases->buckets, buckets, memory_order_release);
    }
    struct sr_memtable_lease *lease = sr_plain_alloc(&leases->arena, sizeof(*lease));
    /* A reader may find the lease before it has an entry. The arena is zeroed, so it then sees an
     * empty list. That is correct, because the entry's revision is not published yet. */
    lease->id = id;
    lease->next = atomic_load_explicit(&buckets[bucket_of(leases, id)], memory_order_relaxed);
    atomic_store_explicit(&buckets[bucket_of(leases, id)], lease, memory_order_release);
    return lease;
}

void sr_memtable_leases_add(struct sr_memtable_leases *leases, struct sr_memtable_entry *entry)
{
    struct sr_memtable_lease *lease = find(leases, entry->version.lease);
    if (lease == NULL) {
        lease = add_lease(leases, entry->version.lease);
    }
    entry->lease_next = atomic_load_explicit(&lease->newest, memory_order_relaxed);
    atomic_store_explicit(&lease->newest, entry, memory_order_release);
}

const struct sr_memtable_entry *sr_memtable_leases_first(const struct sr_memtable_leases *leases,
                                                         int64_t id)
{
    const struct sr_memtable_lease *lease = find(leases, id);
    return lease == NULL ? NULL : atomic_load_explicit(&lease->newest, memory_order_acquire);
}
