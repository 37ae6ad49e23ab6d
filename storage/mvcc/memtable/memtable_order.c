/* SPDX-License-Identifier: Apache-2.0
 *
 * Orders the keys of a memtable in an insert-only B+ tree. To avoid a cache miss per comparison, a
 * node stores eight bytes of each key: the first that can differ within that node (Graefe, Modern
 * B-Tree Techniques, 3.4 and 3.5).
 */
#include <string.h>

#include "base/check.h"
#include "storage/mvcc/memtable/memtable_impl.h"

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

static const struct sr_memtable_slot lowest; /* the empty key */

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

    for (size_t i = 0; i < node->count; i++) {
        low += node->heads[i] < head;
        high += node->heads[i] <= head;
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = sr_bytes_compare(sr_memtable_slot_key(node->keys[middle]), key);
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
    size_t at = rank_of(node, sr_memtable_slot_key(slot), false);
    size_t tail_count = node->count++ - at;

    sr_check(node->count <= FANOUT && node->is_leaf == (child == NULL));
    memmove(&node->heads[at + 1], &node->heads[at], tail_count * sizeof(uint64_t));
    memmove(&node->keys[at + 1], &node->keys[at], tail_count * sizeof(void *));
    node->heads[at] = head_of(sr_memtable_slot_key(slot), node->shared);
    node->keys[at] = slot;
    if (child != NULL) {
        memmove(&node->children[at + 1], &node->children[at], tail_count * sizeof(void *));
        node->children[at] = child;
    }
}

/* Extends the shared prefix after the bounds of @node have narrowed, and updates the heads. */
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
        node->heads[i] = head_of(sr_memtable_slot_key(node->keys[i]), node->shared);
    }
}

/* Move the upper half of @left, which is full, to a new child of @parent. */
static void split(struct sr_memtable_index *index, struct sr_memtable_node *parent,
                  struct sr_memtable_node *left)
{
    enum { HALF = FANOUT / 2 };
    struct sr_memtable_node *right = node_new(index, left->is_leaf);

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

/* Full nodes are split on the way down, so that a parent is never full. */
void sr_memtable_order(struct sr_memtable_index *index, const struct sr_memtable_slot *slot)
{
    pthread_mutex_lock(&index->tree_mutex);
    struct sr_memtable_node *node = index->root != NULL ? index->root : node_new(index, true);
    if (node->count == FANOUT) {
        struct sr_memtable_node *root = node_new(index, false);
        insert(root, &lowest, node);
        node = root;
    }
    index->root = node;
    while (!node->is_leaf) {
        struct sr_memtable_node *child = child_for(node, sr_memtable_slot_key(slot));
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
    if (node != NULL && at == node->count) {
        node = node->next;
        at = 0;
    }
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
        if (cursor->at == cursor->count) {
            sr_memtable_seek(cursor, cursor->memtable,
                             sr_memtable_slot_key(cursor->keys[cursor->count - 1]), true);
            continue;
        }
        if (cursor->at + 1 < cursor->count) {
            sr_memtable_prefetch(atomic_load(&cursor->keys[cursor->at + 1]->newest));
        }
        if (cursor->at + 4 < cursor->count) {
            __builtin_prefetch(cursor->keys[cursor->at + 4]);
        }
        entry = sr_memtable_slot_at(cursor->keys[cursor->at++], revision);
    }
    return entry;
}
