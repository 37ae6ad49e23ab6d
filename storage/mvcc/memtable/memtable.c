/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the memtable's hash table and version lists. One writer adds entries while any thread
 * reads: the writer completes an entry and then stores the pointer to it (release), and readers
 * load that pointer (acquire).
 */
#include "storage/mvcc/memtable/memtable.h"

#include <string.h>
#include <sys/mman.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/huge.h"
#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable_arena.h"
#include "storage/mvcc/memtable/memtable_impl.h"

#define BUCKETS      ((size_t)262144)
#define BUCKET_BYTES (BUCKETS * sizeof(uint64_t))
/* A bucket is the address of its first slot, and above that a bit for each of its keys, chosen by
 * the hash. So the search for a key that is not there seldom reads a slot. */
#define ADDRESS_BITS 48
/* With fewer entries, the buckets are not worth clearing for the next table. */
#define REUSED_ENTRIES_MIN 4096
#define HEADER_BYTES       offsetof(struct sr_memtable_entry, value)

struct sr_memtable *sr_memtable_new(const uint8_t hash_key[16])
{
    struct sr_memtable *memtable = sr_zalloc(sizeof(*memtable));
    struct sr_memtable_index *index = sr_zalloc(sizeof(*index));

    memcpy(index->hash_key, hash_key, sizeof(index->hash_key));
    index->buckets = sr_huge_map(BUCKET_BYTES);
    sr_check(pthread_mutex_init(&index->tree_mutex, NULL) == 0);
    memtable->index = index;
    atomic_store_explicit(&memtable->references, 1, memory_order_relaxed);
    return memtable;
}

void sr_memtable_ref(struct sr_memtable *memtable)
{
    size_t before = atomic_fetch_add_explicit(&memtable->references, 1, memory_order_relaxed);
    sr_check(before > 0);
}

void sr_memtable_unref(struct sr_memtable *memtable)
{
    if (memtable == NULL ||
        atomic_fetch_sub_explicit(&memtable->references, 1, memory_order_acq_rel) != 1) {
        return;
    }
    sr_plain_close(&memtable->index->arena);
    sr_plain_close(&memtable->index->values);
    sr_plain_close(&memtable->index->audit);
    sr_plain_close(&memtable->by_lease.arena);
    sr_plain_close(&memtable->index->nodes);
    if (atomic_load(&memtable->entries) < REUSED_ENTRIES_MIN) {
        munmap(memtable->index->buckets, BUCKET_BYTES);
    } else {
        sr_huge_release(memtable->index->buckets, BUCKET_BYTES, BUCKET_BYTES);
    }
    pthread_mutex_destroy(&memtable->index->tree_mutex);
    sr_free(memtable->index);
    sr_free(memtable);
}

/* ---- The hash table ---- */

static uint32_t hash_of(const struct sr_memtable *memtable, struct sr_bytes key)
{
    return (uint32_t)sr_siphash(memtable->index->hash_key, key);
}

static uint64_t tag_of(uint32_t hash)
{
    return UINT64_C(1) << (ADDRESS_BITS + (hash >> 28));
}

static struct sr_memtable_slot *first_slot(uint64_t bucket)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    return (struct sr_memtable_slot *)(uintptr_t)(bucket % (UINT64_C(1) << ADDRESS_BITS));
}

/* The first slot that may have @hash; NULL: none has. */
static struct sr_memtable_slot *candidate(const struct sr_memtable_index *index, uint32_t hash)
{
    uint64_t bucket = atomic_load_explicit(&index->buckets[hash % BUCKETS], memory_order_acquire);

    return (bucket & tag_of(hash)) == 0 ? NULL : first_slot(bucket);
}

static struct sr_memtable_slot *slot_find(const struct sr_memtable_index *index,
                                          struct sr_bytes key, uint32_t hash)
{
    struct sr_memtable_slot *slot = candidate(index, hash);

    while (slot != NULL &&
           (slot->hash != hash || !sr_bytes_equal(sr_memtable_slot_key(slot), key))) {
        slot = slot->next;
    }
    return slot;
}

static struct sr_memtable_slot *slot_new(struct sr_memtable_index *index, struct sr_bytes key,
                                         uint32_t hash)
{
    struct sr_memtable_slot *slot = sr_plain_alloc(&index->arena, sizeof(*slot) + key.size);

    sr_check(first_slot((uintptr_t)slot) == slot); /* Linux maps higher only on request */
    slot->hash = hash;
    slot->size = (uint32_t)key.size;
    if (key.size > 0) {
        memcpy(slot->bytes, key.data, key.size);
    }
    return slot;
}

static const struct sr_memtable_slot *slot_of(const struct sr_memtable_entry *entry)
{
    return (const void *)(entry->key - offsetof(struct sr_memtable_slot, bytes));
}

static void slot_publish(struct sr_memtable_index *index, struct sr_memtable_slot *slot)
{
    _Atomic uint64_t *head = &index->buckets[slot->hash % BUCKETS];
    uint64_t bucket = atomic_load_explicit(head, memory_order_relaxed);

    slot->next = first_slot(bucket);
    bucket = (bucket >> ADDRESS_BITS << ADDRESS_BITS) | tag_of(slot->hash) | (uintptr_t)slot;
    atomic_store_explicit(head, bucket, memory_order_release);
}

static void prefetch_slots(const struct sr_memtable_index *index, const uint32_t *hashes,
                           size_t count)
{
    const struct sr_memtable_slot *slots[SR_PREFETCH_KEYS_MAX];
    size_t found = 0;

    for (size_t i = 0; i < count; i++) {
        slots[found] = candidate(index, hashes[i]);
        found += slots[found] != NULL;
    }
    for (size_t i = 0; i < found; i++) {
        __builtin_prefetch(slots[i]);
        __builtin_prefetch(slots[i]->bytes + 8);
    }
    for (size_t i = 0; i < found; i++) {
        sr_memtable_prefetch(atomic_load(&slots[i]->newest));
        __builtin_prefetch(slots[i]->next);
    }
}

/* ---- The versions of a key ---- */

/* Two jumps of the same length and one step make a longer jump. So any version is reached in
 * logarithmic time (Myers, An applicative random-access stack, 1983). */
static void link_older(struct sr_memtable_entry *entry, const struct sr_memtable_entry *older)
{
    /* A revision changes a key only once. The index in LMDB depends on that. */
    sr_check(older->version.mod_revision < entry->version.mod_revision);
    bool joins = older->jump != NULL && older->jump_length == older->jump->jump_length;

    entry->older = older;
    entry->jump = joins ? older->jump->jump : older;
    entry->jump_length = joins ? 2 * older->jump_length + 1 : 1;
}

const struct sr_memtable_entry *sr_memtable_slot_at(const struct sr_memtable_slot *slot,
                                                    int64_t revision)
{
    const struct sr_memtable_entry *entry =
        slot == NULL ? NULL : atomic_load_explicit(&slot->newest, memory_order_acquire);

    while (entry != NULL && entry->version.mod_revision > revision) {
        bool jumps = entry->jump != NULL && entry->jump->version.mod_revision > revision;
        entry = jumps ? entry->jump : entry->older;
    }
    return entry;
}

/* ---- Adding ---- */

/* Makes @entry, whose version and value are set, visible to readers. */
static void publish(struct sr_memtable *memtable, struct sr_memtable_entry *entry,
                    struct sr_bytes key, uint32_t hash)
{
    struct sr_memtable_index *index = memtable->index;
    struct sr_memtable_slot *slot = slot_find(index, key, hash);
    bool is_new = slot == NULL;

    if (is_new) {
        slot = slot_new(index, key, hash);
    } else {
        link_older(entry, atomic_load_explicit(&slot->newest, memory_order_relaxed));
    }
    entry->key = slot->bytes;
    entry->key_size = slot->size;
    atomic_store_explicit(&slot->newest, entry, memory_order_release);
    if (is_new) {
        slot_publish(index, slot);
        sr_memtable_order(index, slot);
    }
    size_t entries = atomic_load_explicit(&memtable->entries, memory_order_relaxed);
    atomic_store_explicit(&memtable->entries, entries + 1, memory_order_relaxed);
    atomic_store_explicit(&memtable->bytes,
                          sr_plain_bytes(&index->arena) + sr_plain_bytes(&index->values) +
                              sr_plain_bytes(&index->nodes) +
                              sr_plain_bytes(&memtable->by_lease.arena),
                          memory_order_relaxed);
}

void sr_memtable_add(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                     const struct sr_version *version)
{
    struct sr_memtable_index *index = memtable->index;
    struct sr_memtable_entry *entry = sr_plain_alloc(&index->arena, sizeof(*entry));

    sr_check(value.size == version->value_size);
    entry->version = *version;
    if (value.size > 0) {
        entry->value = memcpy(sr_plain_alloc(&index->values, value.size), value.data, value.size);
    }
    publish(memtable, entry, key, hash_of(memtable, key));
    sr_memtable_log_append(index, entry);
    if (version->lease != 0) {
        sr_memtable_leases_add(&memtable->by_lease, entry);
    }
}

void sr_memtable_detach(struct sr_memtable *memtable, int64_t lease)
{
    memtable->index->log_last->lease_before = lease;
}

static void add_header(struct sr_memtable *memtable, struct sr_bytes key, uint32_t hash,
                       const struct sr_version *version)
{
    struct sr_memtable_entry *entry = sr_plain_alloc(&memtable->index->arena, HEADER_BYTES);

    entry->version = *version;
    publish(memtable, entry, key, hash);
}

void sr_memtable_add_header(struct sr_memtable *memtable, struct sr_bytes key,
                            const struct sr_version *version)
{
    add_header(memtable, key, hash_of(memtable, key), version);
}

void sr_memtable_add_headers(struct sr_memtable *memtable, const struct sr_memtable *from)
{
    const struct sr_memtable_entry *next = sr_memtable_log(from, 0, 0);

    sr_check(memtable != from);
    while (next != NULL) {
        const struct sr_memtable_entry *entry = next;
        uint32_t hashes[SR_PREFETCH_KEYS_MAX];
        size_t count = 0;
        for (; next != NULL && count < SR_PREFETCH_KEYS_MAX; next = sr_memtable_log_next(next)) {
            hashes[count++] = slot_of(next)->hash;
        }
        prefetch_slots(memtable->index, hashes, count);
        for (size_t i = 0; i < count; i++, entry = sr_memtable_log_next(entry)) {
            add_header(memtable, sr_memtable_key(entry), hashes[i], &entry->version);
        }
    }
}

/* ---- Finding ---- */

const struct sr_memtable_entry *sr_memtable_get(const struct sr_memtable *memtable,
                                                struct sr_bytes key, int64_t revision)
{
    return sr_memtable_slot_at(slot_find(memtable->index, key, hash_of(memtable, key)), revision);
}

/* Under light write load, tables are empty and their buckets are not in the CPU cache. */
static bool has_entries(const struct sr_memtable *memtable)
{
    return memtable != NULL && atomic_load(&memtable->entries) > 0;
}

const struct sr_memtable_entry *sr_memtables_get(struct sr_memtable *const *tables, size_t count,
                                                 struct sr_bytes key, int64_t revision)
{
    const struct sr_memtable_entry *entry = NULL;
    size_t first = 0;

    while (first < count && !has_entries(tables[first])) {
        first++;
    }
    uint32_t hash = first < count ? hash_of(tables[first], key) : 0;
    for (size_t i = first + 1; i < count; i++) {
        if (has_entries(tables[i])) {
            __builtin_prefetch(&tables[i]->index->buckets[hash % BUCKETS]);
        }
    }
    for (size_t i = first; entry == NULL && i < count; i++) {
        if (has_entries(tables[i])) {
            entry = sr_memtable_slot_at(slot_find(tables[i]->index, key, hash), revision);
        }
    }
    return entry;
}

void sr_memtables_prefetch_keys(struct sr_memtable *const *tables, size_t count,
                                const struct sr_bytes *keys, size_t key_count)
{
    uint32_t hashes[SR_PREFETCH_KEYS_MAX];

    sr_check(key_count <= SR_PREFETCH_KEYS_MAX && tables[0] != NULL);
    for (size_t i = 0; i < key_count; i++) {
        hashes[i] = hash_of(tables[0], keys[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (has_entries(tables[i])) {
            prefetch_slots(tables[i]->index, hashes, key_count);
        }
    }
}
