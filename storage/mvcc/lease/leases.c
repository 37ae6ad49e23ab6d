/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps leases in a dense array, with a hash table by ID and a min-heap of expiry timers.
 *
 * A renewal updates only the lease, not the heap, so a timer may fire early and is then
 * rescheduled. Timers of revoked leases also stay in the heap, which is rebuilt when it is full and
 * they are the majority.
 *
 * A lease deletes its keys unless it is renewed within its TTL. The set of leases is replicated,
 * and only the apply thread changes it. Expiry times are local: the leader finds expired leases
 * here, and proposes their revocation. A lease may expire late, but never early, because a
 * client may rely on it as a lock. Apply reads no clock, so the TTL of a new lease starts when
 * its expiry time is first needed.
 *
 * Every lease has a timer, so the heap always has the capacity for make_heap.
 */
#include "storage/mvcc/lease/leases.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/siphash.h"
#include "storage/mvcc/lease/lease_table.h"
#include "storage/mvcc/shares/shares.h"

#define INITIAL_CAPACITY ((size_t)64)
/* An expired lease waits this long if its owner, the client that granted it, has used up its
 * share of the apply thread. Waiting leases are spread out to about POSTPONED_PER_MS per
 * millisecond. */
#define POSTPONE_MS      100
#define POSTPONED_PER_MS 32

struct entry {
    struct sr_lease lease;
    uint64_t expiry_ms; /* 0: not known yet */
    struct sr_lease_summary summary;
    struct sr_share *owner;
    uint64_t renewer; /* from hash_renewer */
    uint64_t renewer_index;
    /* Its revocation may have been proposed. A renewal would then promise a TTL that is not
     * kept. */
    bool is_expired;
};

struct timer {
    uint64_t at_ms; /* 0: immediately, for a new lease */
    uint64_t number;
    int64_t id;
};

struct sr_leases {
    pthread_mutex_t mutex;
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
    struct entry *entry;
    size_t count;
    size_t capacity; /* of @entry, a power of two; the table has twice as many slots */
    uint32_t *table; /* array index + 1; 0 is empty */
    struct timer *heap;
    size_t timer_count;
    size_t timer_capacity;
    uint64_t from_ms; /* no lease expires before this time plus its TTL */
};

/* ---- The table ---- */

static size_t slot_mask(const struct sr_leases *leases)
{
    return leases->capacity * 2 - 1;
}

/* The hash is keyed, because clients choose IDs and could otherwise force collisions. */
static size_t home_of(const struct sr_leases *leases, int64_t id)
{
    uint8_t bytes[8];
    sr_put_u64(bytes, (uint64_t)id);
    return sr_siphash(leases->hash_key, (struct sr_bytes){bytes, sizeof(bytes)}) &
           slot_mask(leases);
}

/* The slot that holds @id, or the empty one where it belongs. The table is at most half full, so
 * the search always ends. */
static size_t find_slot(const struct sr_leases *leases, int64_t id)
{
    size_t slot = home_of(leases, id);
    while (leases->table[slot] != 0 && leases->entry[leases->table[slot] - 1].lease.id != id) {
        slot = (slot + 1) & slot_mask(leases);
    }
    return slot;
}

static struct entry *find(const struct sr_leases *leases, int64_t id)
{
    uint32_t index = leases->table[find_slot(leases, id)];
    return index == 0 ? NULL : &leases->entry[index - 1];
}

/* Empties @slot and shifts back the entries that it displaced. A search stops at an empty slot,
 * so merely clearing this one would hide them. */
static void empty_slot(struct sr_leases *leases, size_t slot)
{
    size_t mask = slot_mask(leases);
    size_t gap = slot;
    for (size_t at = (gap + 1) & mask; leases->table[at] != 0; at = (at + 1) & mask) {
        size_t home = home_of(leases, leases->entry[leases->table[at] - 1].lease.id);
        /* An entry may move only if the gap is on the path from its home slot to its position. */
        if (((at - home) & mask) >= ((at - gap) & mask)) {
            leases->table[gap] = leases->table[at];
            gap = at;
        }
    }
    leases->table[gap] = 0;
}

static void grow(struct sr_leases *leases)
{
    leases->capacity = leases->capacity == 0 ? INITIAL_CAPACITY : leases->capacity * 2;
    leases->entry = sr_realloc(leases->entry, leases->capacity * sizeof(*leases->entry));
    sr_free(leases->table);
    leases->table = sr_calloc(leases->capacity * 2, sizeof(*leases->table));
    for (size_t i = 0; i < leases->count; i++) {
        leases->table[find_slot(leases, leases->entry[i].lease.id)] = (uint32_t)i + 1;
    }
}

/* ---- The heap ---- */

static void sift_up(struct sr_leases *leases, size_t at, struct timer timer)
{
    while (at > 0 && leases->heap[(at - 1) / 2].at_ms > timer.at_ms) {
        leases->heap[at] = leases->heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    leases->heap[at] = timer;
}

static void sift_down(struct sr_leases *leases, size_t at, struct timer timer)
{
    for (;;) {
        size_t child = 2 * at + 1;
        if (child + 1 < leases->timer_count &&
            leases->heap[child + 1].at_ms < leases->heap[child].at_ms) {
            child++;
        }
        if (child >= leases->timer_count || leases->heap[child].at_ms >= timer.at_ms) {
            break;
        }
        leases->heap[at] = leases->heap[child];
        at = child;
    }
    leases->heap[at] = timer;
}

static struct timer timer_of(const struct entry *entry)
{
    return (struct timer){
        .at_ms = entry->expiry_ms, .number = entry->lease.number, .id = entry->lease.id};
}

static void make_heap(struct sr_leases *leases)
{
    leases->timer_count = leases->count;
    for (size_t i = 0; i < leases->count; i++) {
        leases->heap[i] = timer_of(&leases->entry[i]);
    }
    for (size_t i = leases->count / 2; i-- > 0;) {
        sift_down(leases, i, leases->heap[i]);
    }
}

static void add_timer(struct sr_leases *leases, const struct entry *entry)
{
    /* Only the leader takes timers from the heap. Without this, a follower's would grow forever.
     * Waiting until most timers are stale spreads the cost of the rebuild over as many
     * revocations. */
    if (leases->timer_count == leases->timer_capacity && leases->timer_count > 2 * leases->count) {
        make_heap(leases); /* includes this lease */
        return;
    }
    if (leases->timer_count == leases->timer_capacity) {
        leases->timer_capacity =
            leases->timer_capacity == 0 ? INITIAL_CAPACITY : leases->timer_capacity * 2;
        leases->heap = sr_realloc(leases->heap, leases->timer_capacity * sizeof(*leases->heap));
    }
    leases->timer_count++;
    sift_up(leases, leases->timer_count - 1, timer_of(entry));
}

/* ---- Lifecycle ---- */

struct sr_leases *sr_leases_new(const uint8_t hash_key[16])
{
    struct sr_leases *leases = sr_zalloc(sizeof(*leases));
    pthread_mutex_init(&leases->mutex, NULL);
    __builtin_memcpy(leases->hash_key, hash_key, sizeof(leases->hash_key));
    grow(leases);
    return leases;
}

void sr_leases_free(struct sr_leases *leases)
{
    if (leases == NULL) {
        return;
    }
    pthread_mutex_destroy(&leases->mutex);
    sr_free(leases->entry);
    sr_free(leases->table);
    sr_free(leases->heap);
    sr_free(leases);
}

/* ---- Changes ---- */

void sr_leases_put(struct sr_leases *leases, const struct sr_lease *lease)
{
    pthread_mutex_lock(&leases->mutex);
    if (leases->count == leases->capacity) {
        grow(leases);
    }
    size_t slot = find_slot(leases, lease->id);
    sr_check(lease->id != 0 && leases->table[slot] == 0);
    leases->entry[leases->count] = (struct entry){.lease = *lease};
    leases->table[slot] = (uint32_t)++leases->count;
    add_timer(leases, &leases->entry[leases->count - 1]);
    pthread_mutex_unlock(&leases->mutex);
}

void sr_leases_drop(struct sr_leases *leases, int64_t id)
{
    pthread_mutex_lock(&leases->mutex);
    size_t slot = find_slot(leases, id);
    sr_check(leases->table[slot] != 0);
    size_t index = leases->table[slot] - 1;
    empty_slot(leases, slot);
    leases->count--;
    if (index != leases->count) { /* the last one fills the gap */
        size_t last = find_slot(leases, leases->entry[leases->count].lease.id);
        leases->entry[index] = leases->entry[leases->count];
        leases->table[last] = (uint32_t)index + 1;
    }
    pthread_mutex_unlock(&leases->mutex);
}

bool sr_lease_find(const struct sr_store *store, int64_t id, struct sr_lease *ret)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    const struct entry *entry = find(leases, id);
    if (entry != NULL) {
        *ret = entry->lease;
    }
    pthread_mutex_unlock(&leases->mutex);
    return entry != NULL;
}

/* Identifies a user who is known to be allowed to renew a lease. The epoch of the permissions is
 * included, so that any change of them invalidates the cached result. Without that cache, each
 * renewal would check the user's permission for every attached key. A put with the lease replaces
 * the cached user, who may lack permission for the new key. */
static uint64_t hash_renewer(const struct sr_leases *leases, const char *user, uint64_t epoch)
{
    return sr_siphash(leases->hash_key, sr_bytes_of(user)) ^ epoch;
}

void sr_lease_set_renewer(struct sr_store *store, int64_t id, const char *user, uint64_t epoch,
                          uint64_t index)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    struct entry *entry = find(leases, id);
    /* A check of an older state must not replace a newer one, as keys may have been attached
     * since. */
    if (entry != NULL && index >= entry->renewer_index) {
        entry->renewer = hash_renewer(leases, user, epoch);
        entry->renewer_index = index;
    }
    pthread_mutex_unlock(&leases->mutex);
}

bool sr_lease_has_renewer(struct sr_store *store, int64_t id, const char *user, uint64_t epoch)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    const struct entry *entry = find(leases, id);
    /* A lease that does not exist has no keys to check. */
    bool has = entry == NULL || entry->renewer == hash_renewer(leases, user, epoch);
    pthread_mutex_unlock(&leases->mutex);
    return has;
}

/* This needs no mutex, because it runs on the apply thread, and no other thread adds, removes, or
 * moves entries. Expiry reads the weight of a summary concurrently, which is why that field is
 * atomic. */
struct sr_lease_summary *sr_lease_summary_of(struct sr_store *store, int64_t id)
{
    struct entry *entry = id != 0 ? find(store->leases, id) : NULL;
    return entry != NULL ? &entry->summary : NULL;
}

size_t sr_lease_count(const struct sr_store *store)
{
    pthread_mutex_lock(&store->leases->mutex);
    size_t count = store->leases->count;
    pthread_mutex_unlock(&store->leases->mutex);
    return count;
}

/* ---- Owners ---- */

struct sr_share *sr_lease_owner(const struct sr_store *store, int64_t id)
{
    pthread_mutex_lock(&store->leases->mutex);
    const struct entry *entry = find(store->leases, id);
    struct sr_share *owner = entry != NULL ? entry->owner : NULL;
    pthread_mutex_unlock(&store->leases->mutex);
    return owner;
}

void sr_lease_set_owner(struct sr_store *store, int64_t id, struct sr_share *owner)
{
    pthread_mutex_lock(&store->leases->mutex);
    struct entry *entry = find(store->leases, id);
    if (entry != NULL) {
        entry->owner = owner;
    }
    pthread_mutex_unlock(&store->leases->mutex);
}

/* ---- Time ---- */

/* As in etcd, a new leader adds one election timeout to every TTL, so leases->from_ms can be in the
 * future. */
static uint64_t full_ttl_expiry(const struct sr_leases *leases, const struct entry *entry,
                                uint64_t now_ms)
{
    uint64_t from_ms = now_ms > leases->from_ms ? now_ms : leases->from_ms;
    return from_ms + (uint64_t)entry->lease.ttl * 1000;
}

/* A new leader does not know which renewals its predecessor has confirmed, so it restarts every
 * TTL. Clearing is_expired is safe, because an expiry that this node proposed in an earlier term is
 * valid only in that term. */
void sr_leases_promote(struct sr_store *store, uint64_t from_ms)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    leases->from_ms = from_ms;
    for (size_t i = 0; i < leases->count; i++) {
        leases->entry[i].is_expired = false;
        leases->entry[i].expiry_ms = full_ttl_expiry(leases, &leases->entry[i], from_ms);
    }
    if (leases->count > 0) {
        make_heap(leases);
    }
    pthread_mutex_unlock(&leases->mutex);
}

static uint64_t remaining_of(struct entry *entry, uint64_t now_ms)
{
    return entry->is_expired || entry->expiry_ms <= now_ms ? 0 : entry->expiry_ms - now_ms;
}

uint64_t sr_lease_remaining_ms(struct sr_store *store, int64_t id, uint64_t now_ms)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    struct entry *entry = find(leases, id);
    if (entry != NULL && entry->expiry_ms == 0) {
        entry->expiry_ms = full_ttl_expiry(leases, entry, now_ms);
    }
    uint64_t remaining_ms = entry == NULL ? SR_LEASE_UNKNOWN : remaining_of(entry, now_ms);
    pthread_mutex_unlock(&leases->mutex);
    return remaining_ms;
}

uint64_t sr_lease_renew(struct sr_store *store, int64_t id, uint64_t now_ms)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    struct entry *entry = find(leases, id);
    /* A lease whose time has passed can still be renewed until check_heap_top marks it, because no
     * revocation has been proposed yet. */
    if (entry != NULL && !entry->is_expired) {
        uint64_t expiry_ms = full_ttl_expiry(leases, entry, now_ms);
        /* A renewal never shortens what an earlier one has promised. */
        entry->expiry_ms = expiry_ms > entry->expiry_ms ? expiry_ms : entry->expiry_ms;
    }
    uint64_t remaining_ms = entry == NULL ? SR_LEASE_UNKNOWN : remaining_of(entry, now_ms);
    pthread_mutex_unlock(&leases->mutex);
    return remaining_ms;
}

/* Handles the timer at the top of the heap, which is due. Returns whether the caller should propose
 * to revoke @ret now. That is false for an expired lease that is postponed. @ret may be overwritten
 * in either case. */
static bool check_heap_top(struct sr_leases *leases, uint64_t now_ms, uint64_t retry_ms,
                           struct sr_lease *ret)
{
    struct timer timer = leases->heap[0];
    struct entry *entry = find(leases, timer.id);
    /* The lease was revoked. Its ID may have been granted again, with another number and timer. */
    if (entry == NULL || entry->lease.number != timer.number) {
        leases->timer_count--;
        if (leases->timer_count > 0) {
            sift_down(leases, 0, leases->heap[leases->timer_count]);
        }
        return false;
    }
    if (entry->expiry_ms == 0) {
        entry->expiry_ms = full_ttl_expiry(leases, entry, now_ms);
    }
    bool is_expired = entry->is_expired || entry->expiry_ms <= now_ms;
    entry->is_expired = is_expired;
    *ret = entry->lease;
    /* An expired lease keeps its timer, because the proposal to revoke it may be lost. */
    timer.at_ms = is_expired ? now_ms + retry_ms : entry->expiry_ms;
    /* Expiries take apply time without any call that could be delayed, so one client's leases could
     * otherwise monopolize that thread. Owners are not stored, so a loaded lease has none and never
     * waits. */
    bool waits = is_expired && entry->owner != NULL &&
                 !sr_share_admit_expiry(entry->owner, entry->summary.weight);
    if (waits) {
        /* Spread out, so that a tick does not check all of them again. */
        timer.at_ms = now_ms + POSTPONE_MS + timer.number % (leases->count / POSTPONED_PER_MS + 1);
    }
    sift_down(leases, 0, timer);
    return is_expired && !waits;
}

size_t sr_leases_find_expired(struct sr_store *store, uint64_t now_ms, uint64_t retry_ms,
                              struct sr_lease *out, size_t max)
{
    struct sr_leases *leases = store->leases;
    size_t count = 0;
    /* With 0, an expired lease would be due again at once, and be returned repeatedly. */
    sr_check(retry_ms > 0);
    pthread_mutex_lock(&leases->mutex);
    /* One TTL after an election, the timers of all renewed leases are due together. Rescheduling
     * them in one call would stall the consensus loop. */
    for (size_t checked = 0; count < max && checked - count < SR_LEASE_TIMERS_MAX &&
                             leases->timer_count > 0 && leases->heap[0].at_ms <= now_ms;
         checked++) {
        count += check_heap_top(leases, now_ms, retry_ms, &out[count]);
    }
    pthread_mutex_unlock(&leases->mutex);
    return count;
}

static int compare_timers(const void *a, const void *b)
{
    const struct timer *first = a;
    const struct timer *second = b;
    return first->at_ms != second->at_ms    ? (first->at_ms < second->at_ms ? -1 : 1)
           : first->number < second->number ? -1
                                            : first->number > second->number;
}

int64_t *sr_leases_list(struct sr_store *store, uint64_t now_ms, size_t *ret_count)
{
    struct sr_leases *leases = store->leases;
    pthread_mutex_lock(&leases->mutex);
    size_t count = leases->count;
    struct timer *order = sr_calloc(count + 1, sizeof(*order));
    for (size_t i = 0; i < count; i++) {
        const struct entry *entry = &leases->entry[i];
        order[i] = timer_of(entry);
        order[i].at_ms =
            entry->expiry_ms == 0 ? full_ttl_expiry(leases, entry, now_ms) : entry->expiry_ms;
    }
    pthread_mutex_unlock(&leases->mutex);
    /* The copy is sorted outside the mutex, which apply and renewals need. */
    qsort(order, count, sizeof(*order), compare_timers);
    int64_t *ids = sr_calloc(count + 1, sizeof(*ids));
    for (size_t i = 0; i < count; i++) {
        ids[i] = order[i].id;
    }
    sr_free(order);
    *ret_count = count;
    return ids;
}
