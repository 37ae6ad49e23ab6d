/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the ring of request IDs and its open-addressing hash table, which is at most half
 * full. Both double when the ring is full. Entries migrate incrementally, because moving millions
 * at once would stall writes for a second. The hash is seeded, so clients cannot force collisions.
 *
 * The apply thread looks up each request ID here, by a hash called its name, to detect a retried
 * write. IDs have the consecutive numbers from `first` to before `next`, and expire oldest
 * first. An ID's slot is its number modulo the ring's size, which is a power of two. The table
 * has slot indexes plus 1, so that 0 means empty.
 *
 * During a migration, the numbers below old_end are in the old ring. Migration lowers that bound
 * while eviction raises `first`, and the old ring is freed when they meet.
 */
#include "storage/mvcc/dedup/request_ring.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"

/* Any power of two would work. Starting small spares a store with few IDs the 256 MiB of a
 * full-sized ring. A ring never shrinks. */
#define INITIAL_RING_SIZE ((size_t)4096)
/* The old ring must be drained before the new one is full, because only one migration can run. One
 * per addition would just suffice; this frees the old ring's memory sooner. */
#define MIGRATIONS_PER_ADD 4

/* The ring only doubles, so with any other limit, its last size would have slots that are never
 * used. */
_Static_assert((SR_DEDUP_TIMED_ENTRIES_MAX & (SR_DEDUP_TIMED_ENTRIES_MAX - 1)) == 0,
               "must be a power of two");

static struct sr_request_ring ring_of(size_t size)
{
    return (struct sr_request_ring){size, sr_calloc(size, sizeof(struct sr_request_slot)),
                                    sr_calloc(size * 2, sizeof(uint32_t))};
}

static void close_ring(struct sr_request_ring *ring)
{
    sr_free(ring->slots);
    sr_free(ring->table);
    *ring = (struct sr_request_ring){0};
}

static struct sr_request_slot *slot_of(const struct sr_requests *requests, uint64_t number)
{
    const struct sr_request_ring *ring =
        number < requests->old_end ? &requests->old : &requests->ring;
    return &ring->slots[number & (ring->size - 1)];
}

struct sr_requests *sr_request_ring_new(const uint8_t seed[16])
{
    struct sr_requests *requests = sr_zalloc(sizeof(*requests));
    memcpy(requests->seed, seed, sizeof(requests->seed));
    requests->ring = ring_of(INITIAL_RING_SIZE);
    return requests;
}

/* The flush thread holds the other reference, so the count is atomic. Acquire and release order the
 * other thread's last access before the free. */
void sr_dedup_entry_unref(struct sr_dedup_entry *item)
{
    if (item != NULL &&
        atomic_fetch_sub_explicit(&item->references, 1, memory_order_acq_rel) == 1) {
        sr_free(item);
    }
}

void sr_requests_free(struct sr_requests *requests)
{
    if (requests == NULL) {
        return;
    }
    for (uint64_t number = requests->first_unflushed; number < requests->next; number++) {
        sr_dedup_entry_unref(slot_of(requests, number)->unflushed);
    }
    close_ring(&requests->ring);
    close_ring(&requests->old);
    sr_free(requests);
}

/* ---- The hash table ---- */

/* A name is already part of a SHA-256, so it only needs to be mixed with the secret seed. Without
 * the seed, a client could try IDs until many share a position, and slow down apply. Each node has
 * its own seed, which affects positions but no result. */
static size_t hash_of(const struct sr_requests *requests, const struct sr_request_name *name)
{
    uint64_t words[2];
    memcpy(words, name->bytes, sizeof(words));
    /* The factors are made odd, so that a multiplication loses no bits of the other operand. */
    uint64_t mixed = (words[0] ^ requests->seed[0]) * (words[1] | 1);
    mixed ^= mixed >> 32;
    mixed = (mixed ^ requests->seed[1]) * (words[0] | 1);
    return (size_t)(mixed >> 32);
}

/* Returns the position in @ring's table that has @name, or the empty one where it belongs. The loop
 * ends because the table is at most half full. */
static size_t find_slot(const struct sr_requests *requests, const struct sr_request_ring *ring,
                        const struct sr_request_name *name)
{
    size_t mask = ring->size * 2 - 1;
    size_t slot = hash_of(requests, name) & mask;
    while (ring->table[slot] != 0 &&
           memcmp(&ring->slots[ring->table[slot] - 1].name, name, sizeof(*name)) != 0) {
        slot = (slot + 1) & mask;
    }
    return slot;
}

/* Removes @name and shifts back the entries that it displaced. A search stops at an empty slot,
 * so merely clearing this one would hide them. */
static void remove_from_table(struct sr_requests *requests, const struct sr_request_name *name)
{
    struct sr_request_ring *ring = &requests->ring;
    size_t mask = ring->size * 2 - 1;
    size_t gap = find_slot(requests, ring, name);
    for (size_t at = (gap + 1) & mask; ring->table[at] != 0; at = (at + 1) & mask) {
        size_t home = hash_of(requests, &ring->slots[ring->table[at] - 1].name);
        /* An entry may move only if the gap is on the path from its home slot to its position. */
        if (((at - home) & mask) >= ((at - gap) & mask)) {
            ring->table[gap] = ring->table[at];
            gap = at;
        }
    }
    ring->table[gap] = 0;
}

static void put(struct sr_requests *requests, uint64_t number, struct sr_request_slot item)
{
    struct sr_request_ring *ring = &requests->ring;
    size_t slot = find_slot(requests, ring, &item.name);
    size_t at = number & (ring->size - 1);
    sr_check(ring->table[slot] == 0); /* callers never add duplicates */
    ring->slots[at] = item;
    ring->table[slot] = (uint32_t)at + 1;
}

/* Returns the number of @name in @ring, whose numbers start at @first, or UINT64_MAX if absent. */
static uint64_t number_in(const struct sr_requests *requests, const struct sr_request_ring *ring,
                          uint64_t first, const struct sr_request_name *name)
{
    uint64_t entry = ring->table[find_slot(requests, ring, name)];
    /* Exactly one of the ring->size numbers from @first on maps to this slot. */
    return entry == 0 ? UINT64_MAX : first + ((entry - 1 - first) & (ring->size - 1));
}

/* ---- Growing ---- */

static void grow(struct sr_requests *requests)
{
    sr_check(requests->old.size == 0);
    requests->old = requests->ring;
    requests->old_first = requests->first;
    requests->old_end = requests->next;
    requests->ring = ring_of(2 * requests->old.size);
}

/* Moving the newest entry first keeps the numbers of each ring contiguous, so that old_end alone
 * selects the ring. The oldest entries may expire without being moved. */
static void migrate_entries(struct sr_requests *requests)
{
    for (int i = 0; i < MIGRATIONS_PER_ADD && requests->old_end > requests->first; i++) {
        struct sr_request_slot item = *slot_of(requests, requests->old_end - 1);
        put(requests, --requests->old_end, item);
    }
}

static void close_old_if_empty(struct sr_requests *requests)
{
    if (requests->old.size > 0 && requests->old_end <= requests->first) {
        close_ring(&requests->old);
        requests->old_end = 0;
    }
}

/* ---- Names ---- */

void sr_request_ring_evict(struct sr_requests *requests)
{
    sr_check(requests->first < requests->next);
    struct sr_request_slot *item = slot_of(requests, requests->first);
    /* The old table needs no removal: it gets no new names, and a lookup rejects evicted ones by
     * their numbers. */
    if (requests->first >= requests->old_end) {
        remove_from_table(requests, &item->name);
    }
    sr_dedup_entry_unref(item->unflushed);
    item->unflushed = NULL;
    requests->first++;
    /* An ID can expire before its result is flushed. Its slot will be reused, so the walks that
     * start at first_unflushed must not visit it under the old number. */
    if (requests->first_unflushed < requests->first) {
        requests->first_unflushed = requests->first;
    }
    close_old_if_empty(requests);
}

/* A loaded or imported store continues the cluster's numbering, because IDs expire by number. */
void sr_request_ring_start(struct sr_requests *requests, uint64_t first)
{
    sr_check(requests->next == requests->first);
    requests->first = requests->first_unflushed = requests->next = first;
}

void sr_request_ring_add(struct sr_requests *requests, size_t capacity,
                         const struct sr_request_name *name, struct sr_dedup_entry *unflushed)
{
    /* Apply rejects new IDs while the table is full, so no client's write causes this eviction.
     * It bounds the entries that are loaded or restored. */
    while (requests->next - requests->first >= capacity) {
        sr_request_ring_evict(requests);
    }
    if (requests->next - requests->first == requests->ring.size) {
        grow(requests);
    }
    put(requests, requests->next++,
        (struct sr_request_slot){.name = *name, .unflushed = unflushed});
    migrate_entries(requests);
    close_old_if_empty(requests);
}

bool sr_request_ring_find(const struct sr_requests *requests, const struct sr_request_name *name,
                          uint64_t *ret_number, const struct sr_dedup_entry **ret_unflushed)
{
    /* The new ring comes first. A name that expired and was added again also has its stale number
     * in the old one. */
    uint64_t number = number_in(requests, &requests->ring, requests->first, name);
    if (number == UINT64_MAX && requests->old.size > 0) {
        number = number_in(requests, &requests->old, requests->old_first, name);
    }
    /* The old table still has the names that were evicted since the resize. */
    if (number == UINT64_MAX || number < requests->first) {
        return false;
    }
    *ret_number = number;
    *ret_unflushed = slot_of(requests, number)->unflushed;
    return true;
}

bool sr_request_ring_has(const struct sr_requests *requests, const struct sr_request_name *name)
{
    uint64_t number = 0;
    const struct sr_dedup_entry *unflushed = NULL;
    return sr_request_ring_find(requests, name, &number, &unflushed);
}

void sr_request_ring_drop_durable(struct sr_requests *requests)
{
    for (; requests->first_unflushed < requests->next; requests->first_unflushed++) {
        struct sr_request_slot *item = slot_of(requests, requests->first_unflushed);
        /* An ID that was loaded from LMDB has never had its result in memory. */
        if (item->unflushed == NULL) {
            continue;
        }
        /* Results are flushed in order, so the loop can stop here. The flush thread sets the
         * flag after its commit; from then on, the result can be read from LMDB. */
        if (!atomic_load_explicit(&item->unflushed->durable, memory_order_acquire)) {
            return;
        }
        sr_dedup_entry_unref(item->unflushed);
        item->unflushed = NULL;
    }
}
