/* SPDX-License-Identifier: Apache-2.0
 *
 * One writer adds entries while any thread reads. The writer completes an entry first and then
 * stores the pointer to it (release); readers load that pointer (acquire). All versions of a key
 * share one copy of its name, so comparing pointers is enough to see that two versions have the
 * same key.
 */
#include "storage/mvcc/memtable.h"

#include <string.h>
#include <sys/mman.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/keys/siphash.h"
#include "storage/mvcc/memtable_arena.h"
#include "storage/mvcc/memtable_impl.h"

#define BUCKETS      ((size_t)262144)
#define BUCKET_BYTES (BUCKETS * sizeof(uint64_t))
/* A bucket is the address of its first slot, and above that a bit for each of its keys, chosen by
 * the hash. So the search for a key that is not there seldom reads a slot. */
#define ADDRESS_BITS 48
/* How many versions of a key are tried one by one before the skiplist is searched: all that may not
 * be in it. */
#define WALK_MAX STAGED_MAX

/* A distinct key. */
struct key_slot {
    struct key_slot *next; /* in its bucket */
    uint64_t hash;
    _Atomic(struct node *) newest;
};

struct sr_memtable *sr_memtable_new(const uint8_t hash_key[16])
{
    struct sr_memtable *memtable = sr_zalloc(sizeof(*memtable));
    struct sr_memtable_index *index = sr_zalloc(sizeof(*index));

    memcpy(index->hash_key, hash_key, sizeof(index->hash_key));
    index->random = sr_siphash(hash_key, sr_bytes_of("heights")) | 1;
    index->buckets = sr_huge_map(BUCKET_BYTES);
    atomic_store_explicit(&index->height, 1, memory_order_relaxed);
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
    munmap(memtable->index->buckets, BUCKET_BYTES);
    sr_free(memtable->index);
    sr_free(memtable);
}

static uint64_t tag_of(uint64_t hash)
{
    return UINT64_C(1) << (ADDRESS_BITS + (hash >> 60));
}

static struct key_slot *first_slot(uint64_t bucket)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    return (struct key_slot *)(uintptr_t)(bucket % (UINT64_C(1) << ADDRESS_BITS));
}

static struct key_slot *slot_find(const struct sr_memtable_index *index, struct sr_bytes key,
                                  uint64_t hash)
{
    uint64_t bucket = atomic_load_explicit(&index->buckets[hash % BUCKETS], memory_order_acquire);
    struct key_slot *slot = (bucket & tag_of(hash)) == 0 ? NULL : first_slot(bucket);

    for (; slot != NULL; slot = slot->next) {
        if (slot->hash != hash) {
            continue;
        }
        struct node *newest = atomic_load_explicit(&slot->newest, memory_order_acquire);
        if (sr_bytes_equal(sr_memtable_key(&newest->entry), key)) {
            return slot;
        }
    }
    return NULL;
}

static int random_height(struct sr_memtable_index *index)
{
    int height = 1;

    index->random ^= index->random << 13;
    index->random ^= index->random >> 7;
    index->random ^= index->random << 17;
    for (uint64_t bits = index->random; height < HEIGHT_MAX && (bits & 3) == 0; bits >>= 2) {
        height++;
    }
    return height;
}

static struct node *node_new(struct sr_memtable_index *index, struct sr_bytes key,
                             const uint8_t *shared_key, struct sr_bytes value)
{
    int height = random_height(index);
    size_t links = (size_t)height * sizeof(_Atomic(struct node *));
    size_t key_bytes = shared_key == NULL ? key.size : 0;
    struct node *node = sr_plain_alloc(&index->arena, sizeof(*node) + links + key_bytes);
    uint8_t *bytes = (uint8_t *)node + sizeof(*node) + links;

    if (shared_key == NULL && key.size > 0) {
        memcpy(bytes, key.data, key.size);
    }
    if (value.size > 0) {
        uint8_t *copy = sr_plain_alloc(&index->values, value.size);
        memcpy(copy, value.data, value.size);
        node->entry.value = copy;
    }
    node->entry.key = shared_key != NULL ? shared_key : bytes;
    node->entry.key_size = (uint32_t)key.size;
    node->entry.height = height;
    return node;
}

/* Add @node to the hash table. */
static void slot_publish(struct sr_memtable_index *index, struct key_slot *slot, uint64_t hash,
                         struct node *node)
{
    if (slot != NULL) {
        const struct node *newest = atomic_load_explicit(&slot->newest, memory_order_relaxed);
        if (newest->entry.version.mod_revision < node->entry.version.mod_revision) {
            atomic_store_explicit(&slot->newest, node, memory_order_release);
        }
        return;
    }
    uint64_t bucket = atomic_load_explicit(&index->buckets[hash % BUCKETS], memory_order_relaxed);
    slot = sr_plain_alloc(&index->arena, sizeof(*slot));
    sr_check(first_slot((uintptr_t)slot) == slot); /* Linux maps higher only on request */
    slot->hash = hash;
    slot->next = first_slot(bucket);
    atomic_store_explicit(&slot->newest, node, memory_order_relaxed);
    bucket = (bucket >> ADDRESS_BITS << ADDRESS_BITS) | tag_of(hash) | (uintptr_t)slot;
    atomic_store_explicit(&index->buckets[hash % BUCKETS], bucket, memory_order_release);
}

static void count(struct sr_memtable *memtable, size_t entries)
{
    const struct sr_memtable_index *index = memtable->index;

    atomic_fetch_add_explicit(&memtable->entries, entries, memory_order_relaxed);
    atomic_store_explicit(&memtable->bytes,
                          sr_plain_bytes(&index->arena) + sr_plain_bytes(&index->values) +
                              sr_plain_bytes(&memtable->by_lease.arena),
                          memory_order_relaxed);
}

static void add_entry(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                      const struct sr_version *version)
{
    struct sr_memtable_index *index = memtable->index;
    uint64_t hash = sr_siphash(index->hash_key, key);
    struct key_slot *slot = slot_find(index, key, hash);
    struct node *newest =
        slot == NULL ? NULL : atomic_load_explicit(&slot->newest, memory_order_relaxed);
    struct node *node;

    /* A revision changes a key only once. The index in LMDB depends on that. */
    sr_check(newest == NULL || newest->entry.version.mod_revision < version->mod_revision);
    node = node_new(index, key, newest == NULL ? NULL : newest->entry.key, value);
    node->entry.version = *version;
    atomic_store_explicit(&node->next[0], newest, memory_order_relaxed);
    slot_publish(index, slot, hash, node);
    sr_memtable_log_append(index, &node->entry);
    count(memtable, 1);
    index->staged[index->staged_count++] = node;
    if (index->staged_count == STAGED_MAX) {
        sr_memtable_order(memtable);
    }
}

void sr_memtable_add(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                     const struct sr_version *version)
{
    sr_check(value.size == version->value_size);
    add_entry(memtable, key, value, version);
    if (version->lease != 0) {
        sr_memtable_leases_add(&memtable->by_lease, memtable->index->log_last);
    }
}

void sr_memtable_detach(struct sr_memtable *memtable, int64_t lease)
{
    memtable->index->log_last->lease_before = lease;
}

void sr_memtable_add_header(struct sr_memtable *memtable, struct sr_bytes key,
                            const struct sr_version *version)
{
    add_entry(memtable, key, (struct sr_bytes){0}, version);
}

void sr_memtable_add_headers(struct sr_memtable *memtable, const struct sr_memtable *from)
{
    sr_check(memtable != from && memtable->index->staged_count + from->index->staged_count == 0);
    struct sr_memtable_index *index = memtable->index;
    struct place finger;
    const struct node *next = atomic_load_explicit(&from->index->head[0], memory_order_acquire);
    size_t entries = 0;

    sr_skiplist_begin(index, &finger);
    for (; next != NULL; next = atomic_load_explicit(&next->next[0], memory_order_acquire)) {
        struct sr_bytes key = sr_memtable_key(&next->entry);
        sr_node_prefetch(atomic_load_explicit(&next->next[0], memory_order_relaxed));
        uint64_t hash = sr_siphash(index->hash_key, key);
        struct key_slot *slot = slot_find(index, key, hash);
        struct node *node = node_new(
            index, key,
            slot == NULL ? NULL
                         : atomic_load_explicit(&slot->newest, memory_order_relaxed)->entry.key,
            (struct sr_bytes){0});
        node->entry.version = next->entry.version;
        sr_skiplist_insert_after(index, node, &finger);
        slot_publish(index, slot, hash, node);
        entries++;
    }
    count(memtable, entries);
}

static const struct sr_memtable_entry *
get_hashed(struct sr_memtable_index *index, struct sr_bytes key, uint64_t hash, int64_t revision)
{
    const struct key_slot *slot = slot_find(index, key, hash);
    const struct node *node;

    if (slot == NULL) {
        return NULL;
    }
    node = atomic_load_explicit(&slot->newest, memory_order_acquire);
    for (int steps = 0; node != NULL && steps < WALK_MAX; steps++) {
        if (node->entry.version.mod_revision <= revision) {
            return &node->entry;
        }
        const struct node *next = atomic_load_explicit(&node->next[0], memory_order_acquire);
        if (next == NULL || next->entry.key != node->entry.key) {
            return NULL;
        }
        node = next;
    }
    node = sr_skiplist_seek(index, key, revision);
    if (node == NULL || !sr_bytes_equal(sr_memtable_key(&node->entry), key)) {
        return NULL;
    }
    return &node->entry;
}

const struct sr_memtable_entry *sr_memtable_get(const struct sr_memtable *memtable,
                                                struct sr_bytes key, int64_t revision)
{
    return get_hashed(memtable->index, key, sr_siphash(memtable->index->hash_key, key), revision);
}

/* Where little is written, tables are empty, and their buckets not in the cache. */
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
    uint64_t hash = first < count ? sr_siphash(tables[first]->index->hash_key, key) : 0;
    for (size_t i = first + 1; i < count; i++) {
        if (has_entries(tables[i])) {
            __builtin_prefetch(&tables[i]->index->buckets[hash % BUCKETS]);
        }
    }
    for (size_t i = first; entry == NULL && i < count; i++) {
        if (has_entries(tables[i])) {
            entry = get_hashed(tables[i]->index, key, hash, revision);
        }
    }
    return entry;
}

static void expect(const struct sr_memtable_index *index, const uint64_t *hashes, size_t count)
{
    const struct key_slot *slots[SR_EXPECTED_MAX];
    size_t found = 0;

    for (size_t i = 0; i < count; i++) {
        uint64_t bucket = atomic_load(&index->buckets[hashes[i] % BUCKETS]);
        slots[found] = first_slot(bucket);
        found += (bucket & tag_of(hashes[i])) != 0;
    }
    for (size_t i = 0; i < found; i++) {
        __builtin_prefetch(slots[i]);
    }
    for (size_t i = 0; i < found; i++) {
        const struct node *newest = atomic_load(&slots[i]->newest);
        __builtin_prefetch(&newest->entry.version);
        __builtin_prefetch(slots[i]->next);
        sr_node_prefetch(newest);
    }
}

void sr_memtables_expect(struct sr_memtable *const *tables, size_t count,
                         const struct sr_bytes *keys, size_t key_count)
{
    uint64_t hashes[SR_EXPECTED_MAX];

    sr_check(key_count <= SR_EXPECTED_MAX && tables[0] != NULL);
    for (size_t i = 0; i < key_count; i++) {
        hashes[i] = sr_siphash(tables[0]->index->hash_key, keys[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (has_entries(tables[i])) {
            expect(tables[i]->index, hashes, key_count);
        }
    }
}
