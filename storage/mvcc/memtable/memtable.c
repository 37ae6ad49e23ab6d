/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the memtable, which holds recent versions of keys until they are flushed to LMDB.
 * Gets need a version by its key, ranges need the keys in order, and watches and the flush need
 * the versions in the order of their revisions.
 *
 * So it indexes entries by key in a hash table, in key order in a tree, and by revision in a log.
 * One writer adds entries while any thread reads: the writer completes an entry and then stores the
 * pointer to it (release), and readers load that pointer (acquire).
 *
 * Nothing is freed before the whole table is, so a pointer that a reader has loaded stays valid.
 * Only the tree needs a lock, because an insertion moves the keys within its nodes.
 */
#include "storage/mvcc/memtable/memtable.h"

#include <pthread.h>
#include <string.h>
#include <sys/mman.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/huge.h"
#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable_arena.h"

/* A distinct key. All its versions point to these bytes. */
struct sr_memtable_slot {
    struct sr_memtable_slot *next; /* in its bucket */
    _Atomic(const struct sr_memtable_entry *) newest;
    uint32_t hash;
    uint32_t size;
    uint8_t bytes[];
};

static inline struct sr_bytes slot_key(const struct sr_memtable_slot *slot)
{
    return (struct sr_bytes){slot->bytes, slot->size};
}

struct sr_memtable_index {
    struct sr_plain_arena arena;  /* entries and slots */
    struct sr_plain_arena values; /* separate, so that the others are close together */
    struct sr_plain_arena nodes;  /* of the tree */
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
    _Atomic uint64_t *buckets;
    struct sr_memtable_entry *log_last;
    size_t log_size;
    size_t shared_bytes; /* of shared keys and authors, which a flush writes for each version */
    _Atomic(const struct sample *) newest_sample; /* the oldest one is at the first entry */
    pthread_mutex_t tree_mutex;                   /* held for one root-to-leaf descent */
    struct sr_memtable_node *root;                /* NULL: the table is empty */
};

/* The newest version of @slot at or below @revision; NULL if none. Any thread. */
static const struct sr_memtable_entry *slot_at(const struct sr_memtable_slot *slot,
                                               int64_t revision)
{
    const struct sr_memtable_entry *entry =
        slot == NULL ? NULL : atomic_load_explicit(&slot->newest, memory_order_acquire);

    while (entry != NULL && entry->version.mod_revision > revision) {
        /* A jump is safe only if its target is still too new. Otherwise it might skip the
         * result. */
        bool jumps = entry->jump != NULL && entry->jump->version.mod_revision > revision;
        entry = jumps ? entry->jump : entry->older;
    }
    return entry;
}

/* ---- The log: entries in the order in which they were added, for the flush and watchers ---- */

/* Entries between samples, which let readers seek in the log. Entries are linked only forward, so
 * without samples, each seek would start at the oldest one. The interval affects only speed and
 * memory. */
#define SAMPLE_INTERVAL 16

/* A position in the log. */
struct sample {
    const struct sample *previous;
    struct sr_memtable_entry *entry;
};

static void add_sample(struct sr_memtable_index *index, struct sr_memtable_entry *entry)
{
    struct sample *sample = sr_plain_alloc(&index->arena, sizeof(*sample));

    sample->previous = atomic_load_explicit(&index->newest_sample, memory_order_relaxed);
    sample->entry = entry;
    atomic_store_explicit(&index->newest_sample, sample, memory_order_release);
}

static bool is_before(const struct sr_memtable_entry *entry, int64_t revision, uint32_t sub)
{
    const struct sr_version *version = &entry->version;

    return version->mod_revision < revision ||
           (version->mod_revision == revision && version->sub < sub);
}

/* Link @entry, which must be complete and newer than all others, to the end of the log. */
static void log_append(struct sr_memtable_index *index, struct sr_memtable_entry *entry)
{
    struct sr_memtable_entry *last = index->log_last;

    if (last != NULL) {
        sr_check(is_before(last, entry->version.mod_revision, entry->version.sub));
        atomic_store_explicit(&last->log_next, entry, memory_order_release);
    }
    index->log_last = entry;
    if (index->log_size++ % SAMPLE_INTERVAL == 0) {
        add_sample(index, entry);
    }
}

const struct sr_memtable_entry *sr_memtable_log(const struct sr_memtable *memtable,
                                                int64_t revision, uint32_t sub)
{
    const struct sample *sample =
        atomic_load_explicit(&memtable->index->newest_sample, memory_order_acquire);
    const struct sr_memtable_entry *entry;

    if (sample == NULL) {
        return NULL;
    }
    /* The search starts at the newest sample, because most watchers are close to the end. */
    while (sample->previous != NULL && !is_before(sample->entry, revision, sub)) {
        sample = sample->previous;
    }
    for (entry = sample->entry; entry != NULL && is_before(entry, revision, sub);) {
        entry = sr_memtable_log_next(entry);
    }
    return entry;
}

/* ---- The tree ---- */

/* An insert-only B+ tree. To avoid a cache miss per comparison, a node stores eight bytes of each
 * key: the first that can differ within that node (Graefe, Modern B-Tree Techniques, 3.4 and 3.5).
 * A node has as many keys as a cursor, which must be able to copy an entire leaf. */
#define FANOUT     SR_MEMTABLE_CURSOR_KEYS
#define LINE_BYTES 64

struct sr_memtable_node {
    uint32_t count;
    uint32_t shared; /* length of the prefix common to low, high, and all keys between */
    bool is_leaf;
    const struct sr_memtable_slot *low;  /* all keys that belong here are at or above it, ... */
    const struct sr_memtable_slot *high; /* ... and below this one; NULL: there is no bound */
    const struct sr_memtable_node *next; /* on its level */
    uint64_t heads[FANOUT];              /* of the keys, after the shared prefix */
    const struct sr_memtable_slot *keys[FANOUT]; /* above the leaves: each child's low */
    struct sr_memtable_node *children[];         /* a leaf has none */
};

/* The empty key. It is the lower bound of the leftmost nodes, so every key belongs to some
 * child. */
static const struct sr_memtable_slot lowest;

/* Eight bytes of @key from @at on, padded with zeros. Of two keys that agree before @at, the one
 * with the smaller head is smaller. */
static uint64_t head_of(struct sr_bytes key, size_t at)
{
    uint64_t head = 0;

    if (at + 8 <= key.size) {
        return sr_get_u64(key.data + at);
    }
    for (size_t i = at; i < key.size; i++) {
        head |= (uint64_t)key.data[i] << (56 - 8 * (i - at));
    }
    return head;
}

/* How many keys of @node are below @key. With @or_equal, @key itself counts too. */
static size_t rank_of(const struct sr_memtable_node *node, struct sr_bytes key, bool or_equal)
{
    uint64_t head = head_of(key, node->shared);
    size_t low = 0;
    size_t high = 0;

    /* The heads narrow the range without reading any key. Only keys with an equal head are
     * compared in full. */
    for (size_t i = 0; i < node->count; i++) {
        low += node->heads[i] < head;
        high += node->heads[i] <= head;
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = sr_bytes_compare(slot_key(node->keys[middle]), key);
        if (order < 0 || (order == 0 && or_equal)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Returns the child of @node where @key belongs, and prefetches all of it. */
static struct sr_memtable_node *child_for(const struct sr_memtable_node *node, struct sr_bytes key)
{
    struct sr_memtable_node *child = node->children[rank_of(node, key, true) - 1];

    for (size_t at = 0; at < sizeof(*child); at += LINE_BYTES) {
        __builtin_prefetch((const uint8_t *)child + at);
    }
    return child;
}

/* ---- The writer ---- */

static struct sr_memtable_node *node_new(struct sr_memtable_index *index, bool is_leaf)
{
    size_t children = is_leaf ? 0 : FANOUT * sizeof(struct sr_memtable_node *);
    struct sr_memtable_node *node = sr_plain_alloc(&index->nodes, sizeof(*node) + children);

    node->is_leaf = is_leaf;
    node->low = &lowest;
    return node;
}

/* Adds @slot to @node, which is not full. @child is NULL for a leaf. */
static void insert(struct sr_memtable_node *node, const struct sr_memtable_slot *slot,
                   struct sr_memtable_node *child)
{
    size_t at = rank_of(node, slot_key(slot), false);
    size_t tail_count = node->count++ - at;

    sr_check(node->count <= FANOUT && node->is_leaf == (child == NULL));
    memmove(&node->heads[at + 1], &node->heads[at], tail_count * sizeof(uint64_t));
    memmove(&node->keys[at + 1], &node->keys[at], tail_count * sizeof(void *));
    node->heads[at] = head_of(slot_key(slot), node->shared);
    node->keys[at] = slot;
    if (child != NULL) {
        memmove(&node->children[at + 1], &node->children[at], tail_count * sizeof(void *));
        node->children[at] = child;
    }
}

/* Extends the shared prefix after the bounds of @node have narrowed, and updates the heads. The
 * prefix comes from the bounds and not from the present keys, so it also holds for every key
 * that is inserted or sought later. */
static void narrow(struct sr_memtable_node *node)
{
    const struct sr_memtable_slot *low = node->low;
    const struct sr_memtable_slot *high = node->high;
    uint32_t before = node->shared;

    while (high != NULL && node->shared < low->size && node->shared < high->size &&
           low->bytes[node->shared] == high->bytes[node->shared]) {
        node->shared++;
    }
    for (size_t i = 0; node->shared > before && i < node->count; i++) {
        node->heads[i] = head_of(slot_key(node->keys[i]), node->shared);
    }
}

/* Move the upper half of @left, which is full, to a new child of @parent. */
static void split(struct sr_memtable_index *index, struct sr_memtable_node *parent,
                  struct sr_memtable_node *left)
{
    enum { HALF = FANOUT / 2 };
    struct sr_memtable_node *right = node_new(index, left->is_leaf);

    sr_check(left->count == FANOUT);
    memcpy(right->heads, &left->heads[HALF], HALF * sizeof(uint64_t));
    memcpy(right->keys, &left->keys[HALF], HALF * sizeof(void *));
    if (!left->is_leaf) {
        memcpy(right->children, &left->children[HALF], HALF * sizeof(void *));
    }
    right->count = left->count = HALF;
    right->shared = left->shared;
    right->high = left->high;
    right->low = left->high = right->keys[0];
    right->next = left->next;
    left->next = right;
    narrow(left);
    narrow(right);
    insert(parent, right->low, right);
}

/* Add @slot to the tree. It is complete, and its key is new. Full nodes are split on the way down,
 * so that a parent is never full. */
static void tree_insert(struct sr_memtable_index *index, const struct sr_memtable_slot *slot)
{
    pthread_mutex_lock(&index->tree_mutex);
    struct sr_memtable_node *node = index->root != NULL ? index->root : node_new(index, true);
    /* A split needs a parent, so a full root gets one here, and the loop below splits it. */
    if (node->count == FANOUT) {
        struct sr_memtable_node *root = node_new(index, false);
        insert(root, &lowest, node);
        node = root;
    }
    index->root = node;
    while (!node->is_leaf) {
        struct sr_memtable_node *child = child_for(node, slot_key(slot));
        /* After a split, the loop chooses the child again, as the key may belong to the new
         * half. */
        if (child->count == FANOUT) {
            split(index, node, child);
        } else {
            node = child;
        }
    }
    insert(node, slot, NULL);
    pthread_mutex_unlock(&index->tree_mutex);
}

/* ---- Readers ---- */

void sr_memtable_seek(struct sr_memtable_cursor *cursor, const struct sr_memtable *memtable,
                      struct sr_bytes key, bool above)
{
    struct sr_memtable_index *index = memtable->index;

    cursor->memtable = memtable;
    cursor->at = cursor->count = 0;
    pthread_mutex_lock(&index->tree_mutex);
    const struct sr_memtable_node *node = index->root;
    while (node != NULL && !node->is_leaf) {
        node = child_for(node, key);
    }
    size_t at = node == NULL ? 0 : rank_of(node, key, above);
    /* An empty copy would mean the end of the table, so continue with the next leaf. One step is
     * enough, because no leaf is empty. */
    if (node != NULL && at == node->count) {
        node = node->next;
        at = 0;
    }
    /* The writer may change the leaf once the lock is released, so the cursor gets a copy. The copy
     * misses keys that are added later, but their versions are either too new for the reader, or
     * copies of ones that its other tables have. */
    for (; node != NULL && at < node->count; at++) {
        cursor->keys[cursor->count++] = node->keys[at];
    }
    pthread_mutex_unlock(&index->tree_mutex);
}

const struct sr_memtable_entry *sr_memtable_next(struct sr_memtable_cursor *cursor,
                                                 int64_t revision)
{
    const struct sr_memtable_entry *entry = NULL;

    while (entry == NULL && cursor->count > 0) {
        /* The leaf may have been split since it was copied, so the next one is found by key. */
        if (cursor->at == cursor->count) {
            sr_memtable_seek(cursor, cursor->memtable, slot_key(cursor->keys[cursor->count - 1]),
                             true);
            continue;
        }
        /* Slots are prefetched further ahead than entries, because a slot has its entry's
         * address. */
        if (cursor->at + 1 < cursor->count) {
            sr_memtable_prefetch(atomic_load(&cursor->keys[cursor->at + 1]->newest));
        }
        if (cursor->at + 4 < cursor->count) {
            __builtin_prefetch(cursor->keys[cursor->at + 4]);
        }
        entry = slot_at(cursor->keys[cursor->at++], revision);
    }
    return entry;
}

const struct sr_memtable_entry *sr_memtable_before(const struct sr_memtable *memtable,
                                                   struct sr_bytes key, int64_t revision)
{
    for (;;) {
        pthread_mutex_lock(&memtable->index->tree_mutex);
        const struct sr_memtable_node *node = memtable->index->root;
        while (node != NULL && !node->is_leaf) {
            /* Unlike child_for, this skips a child that starts exactly at @key, because that has no
             * smaller key. @key is not empty, so it is above `lowest`, and the rank is at least
             * 1. */
            node = node->children[rank_of(node, key, false) - 1];
        }
        size_t below = node == NULL ? 0 : rank_of(node, key, false);
        const struct sr_memtable_slot *slot = below > 0 ? node->keys[below - 1] : NULL;
        pthread_mutex_unlock(&memtable->index->tree_mutex);
        const struct sr_memtable_entry *entry = slot_at(slot, revision);
        if (slot == NULL || entry != NULL) {
            return entry;
        }
        /* All versions of this key are too new, so continue with the key before it. */
        key = slot_key(slot);
    }
}

/* ---- The memtable ---- */

#define PREFETCH_KEYS_MAX 16
/* The hash table is never resized, so readers need no lock for it. The buckets fill one huge page,
 * which the next table can reuse, and outnumber the entries of a full index buffer. More keys only
 * make the chains longer. */
#define BUCKETS      ((size_t)262144)
#define BUCKET_BYTES (BUCKETS * sizeof(uint64_t))
/* A bucket is the address of its first slot, and above that a bit for each of its keys, chosen by
 * the hash. So the search for a key that is not there seldom reads a slot. */
#define ADDRESS_BITS 48
/* With fewer entries, the buckets are not worth clearing for the next table. They hold no
 * plaintext, and so can be unmapped without wiping. */
#define REUSED_ENTRIES_MIN 4096
/* An entry without a value is allocated only up to that field. */
#define HEADER_BYTES offsetof(struct sr_memtable_entry, value)

struct sr_memtable *sr_memtable_new(const uint8_t hash_key[16])
{
    struct sr_memtable *memtable = sr_zalloc(sizeof(*memtable));
    struct sr_memtable_index *index = sr_zalloc(sizeof(*index));

    memcpy(index->hash_key, hash_key, sizeof(index->hash_key));
    index->buckets = sr_huge_map(BUCKET_BYTES);
    sr_check(pthread_mutex_init(&index->tree_mutex, NULL) == 0);
    memtable->index = index;
    memtable->by_lease.hash_key = index->hash_key;
    atomic_store_explicit(&memtable->references, 1, memory_order_relaxed);
    return memtable;
}

void sr_memtable_ref(struct sr_memtable *memtable)
{
    size_t before = atomic_fetch_add_explicit(&memtable->references, 1, memory_order_relaxed);
    sr_check(before > 0);
}

/* The decrement has both orders, so that all reads of other threads precede the wiping by the last
 * one. Request IDs, lease changes, control rows, and system records are not released here. No
 * reader needs them, so the flush or the closing of the store does that earlier. */
void sr_memtable_unref(struct sr_memtable *memtable)
{
    if (memtable == NULL ||
        atomic_fetch_sub_explicit(&memtable->references, 1, memory_order_acq_rel) != 1) {
        return;
    }
    sr_memtable_unref(memtable->entry_rows);
    sr_memtable_unref(memtable->recent_rows);
    sr_plain_close(&memtable->index->arena);
    sr_plain_close(&memtable->index->values);
    sr_plain_close(&memtable->audit_arena);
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

/* The hash has a secret key, so that clients cannot choose keys that all fall into one bucket. */
static uint32_t hash_of(const struct sr_memtable *memtable, struct sr_bytes key)
{
    return (uint32_t)sr_siphash(memtable->index->hash_key, key);
}

/* The top four bits of the hash select the tag. They are independent of the low bits, which
 * select the bucket. */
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

    while (slot != NULL && (slot->hash != hash || !sr_bytes_equal(slot_key(slot), key))) {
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

/* Prefetches what adding these keys will read. Each loop handles one level of pointers for all
 * keys, so that their cache misses overlap. */
static void prefetch_slots(const struct sr_memtable_index *index, const uint32_t *hashes,
                           size_t count)
{
    const struct sr_memtable_slot *slots[PREFETCH_KEYS_MAX];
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
        index->shared_bytes += key.size;
        link_older(entry, atomic_load_explicit(&slot->newest, memory_order_relaxed));
    }
    entry->key = slot->bytes;
    entry->key_size = slot->size;
    /* The entry is complete before it is linked, and a new slot before readers can find it. */
    atomic_store_explicit(&slot->newest, entry, memory_order_release);
    if (is_new) {
        slot_publish(index, slot);
        tree_insert(index, slot);
    }
    /* There is only one writer, so no atomic addition is needed. The two totals decide when the
     * table is full and must be flushed. */
    size_t entries = atomic_load_explicit(&memtable->entries, memory_order_relaxed);
    atomic_store_explicit(&memtable->entries, entries + 1, memory_order_relaxed);
    atomic_store_explicit(&memtable->bytes,
                          sr_plain_bytes(&index->arena) + sr_plain_bytes(&index->values) +
                              sr_plain_bytes(&index->nodes) + index->shared_bytes +
                              sr_plain_bytes(&memtable->by_lease.arena),
                          memory_order_relaxed);
}

/* Returns a copy of @author. All versions of a command have the same one, so the deletion of many
 * keys stores it once. */
static const uint8_t *keep_author(struct sr_memtable_index *index, struct sr_bytes author)
{
    if (index->log_last != NULL && sr_bytes_equal(sr_memtable_author(index->log_last), author)) {
        index->shared_bytes += author.size;
        return index->log_last->author;
    }
    return memcpy(sr_plain_alloc(&index->values, author.size), author.data, author.size);
}

void sr_memtable_add(struct sr_memtable *memtable, struct sr_bytes key, struct sr_bytes value,
                     struct sr_bytes author, const struct sr_version *version)
{
    struct sr_memtable_index *index = memtable->index;
    struct sr_memtable_entry *entry = sr_plain_alloc(&index->arena, sizeof(*entry));

    sr_check(value.size == version->value_size && author.size == version->author_size);
    entry->version = *version;
    entry->author = author.size > 0 ? keep_author(index, author) : NULL;
    if (value.size > 0) {
        entry->value = memcpy(sr_plain_alloc(&index->values, value.size), value.data, value.size);
    }
    publish(memtable, entry, key, hash_of(memtable, key));
    log_append(index, entry);
    /* If the previous version has the same lease, the key is already in that lease's list. */
    if (version->lease != 0 &&
        (entry->older == NULL || entry->older->version.lease != version->lease)) {
        sr_memtable_leases_add(&memtable->by_lease, entry);
    }
}

/* A version has only its new lease. The flush needs the previous one, to delete the row that
 * attaches the key to it. Changing a linked entry is safe here, because only the flush reads this
 * field, after the table is frozen. */
void sr_memtable_detach(struct sr_memtable *memtable, int64_t lease)
{
    sr_check(memtable->index->log_last != NULL); /* sr_memtable_add comes first */
    memtable->index->log_last->lease_before = lease;
}

/* The index buffer uses memtables for versions whose values are already in LMDB. It reads them only
 * by key, so these entries join neither the log nor the list of a lease. */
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
    /* The hashes of @from are reused. */
    sr_check(memcmp(memtable->index->hash_key, from->index->hash_key, SR_SIPHASH_KEY_BYTES) == 0);
    while (next != NULL) {
        const struct sr_memtable_entry *entry = next;
        uint32_t hashes[PREFETCH_KEYS_MAX];
        size_t count = 0;
        for (; next != NULL && count < PREFETCH_KEYS_MAX; next = sr_memtable_log_next(next)) {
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
    return slot_at(slot_find(memtable->index, key, hash_of(memtable, key)), revision);
}

/* Skipping an empty table saves a cache miss on its bucket, which is common under light write load.
 * The count rises only after an entry is linked, but before the store publishes its revision, so a
 * reader misses nothing that it needs. */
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
    /* All tables share one hash key, so one hash serves them all. The buckets of the later tables
     * are prefetched, so that their cache misses overlap with the first search. */
    uint32_t hash = first < count ? hash_of(tables[first], key) : 0;
    for (size_t i = first + 1; i < count; i++) {
        if (has_entries(tables[i])) {
            __builtin_prefetch(&tables[i]->index->buckets[hash % BUCKETS]);
        }
    }
    for (size_t i = first; entry == NULL && i < count; i++) {
        if (has_entries(tables[i])) {
            entry = slot_at(slot_find(tables[i]->index, key, hash), revision);
        }
    }
    return entry;
}
