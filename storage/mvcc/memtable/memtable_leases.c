/* SPDX-License-Identifier: Apache-2.0
 *
 * Indexes memtable entries by lease. Most memtables have no attached keys, so the buckets are
 * allocated on first use.
 */
#include "storage/mvcc/memtable/memtable_leases.h"

#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable.h"

#define BUCKETS ((size_t)16384)

struct sr_memtable_lease {
    struct sr_memtable_lease *next; /* in its bucket */
    int64_t id;
    _Atomic(struct sr_memtable_entry *) newest;
};

/* The hash is keyed, because clients choose IDs. */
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
