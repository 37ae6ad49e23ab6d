/* SPDX-License-Identifier: Apache-2.0
 *
 * The skiplist of a memtable (Pugh, 1990). Almost every step of a search waits for memory. So new
 * nodes are staged, and their searches take turns: while one waits, the others go on.
 */
#include "storage/mvcc/memtable_impl.h"

/* The search for the place of a staged node. */
struct search {
    struct place place; /* above `level` */
    _Atomic(struct node *) *links;
    struct node *next; /* to compare with */
    int level;         /* -1: done */
};

/* Whether @node comes before (@key, @revision): by key, then newest first. NULL is the end. */
static bool is_before(const struct node *node, struct sr_bytes key, int64_t revision)
{
    int order = node == NULL ? 1 : sr_bytes_compare(sr_memtable_key(&node->entry), key);

    return order < 0 || (order == 0 && node->entry.version.mod_revision > revision);
}

/* The same for two nodes, whose names are padded with zeros to whole words. */
static inline bool is_before_node(const struct node *node, const struct node *other)
{
    if (node == NULL) {
        return false;
    }
    const struct sr_memtable_entry *a = &node->entry;
    const struct sr_memtable_entry *b = &other->entry;
    uint32_t shorter = a->key_size < b->key_size ? a->key_size : b->key_size;
    for (uint32_t at = 0; at < shorter; at += 8) {
        if (sr_get_u64(a->key + at) != sr_get_u64(b->key + at)) {
            return sr_get_u64(a->key + at) < sr_get_u64(b->key + at);
        }
    }
    return a->key_size != b->key_size ? a->key_size < b->key_size
                                      : a->version.mod_revision > b->version.mod_revision;
}

static struct node *follow(_Atomic(struct node *) *link)
{
    return atomic_load_explicit(link, memory_order_acquire);
}

struct node *sr_skiplist_seek(struct sr_memtable_index *index, struct sr_bytes key,
                              int64_t revision)
{
    _Atomic(struct node *) *links = index->head;
    struct node *beyond = NULL; /* known to be at or after the place */

    for (int level = atomic_load(&index->height) - 1; level >= 0;) {
        struct node *next = follow(&links[level]);
        if (next != beyond && is_before(next, key, revision)) {
            links = next->next;
        } else {
            beyond = next;
            level--;
        }
    }
    return beyond;
}

void sr_skiplist_begin(struct sr_memtable_index *index, struct place *ret)
{
    for (int level = 0; level < HEIGHT_MAX; level++) {
        ret->links[level] = &index->head[level];
    }
}

/* Move @place forward on @level until @node belongs there. Returns the last node passed, if any. */
static struct node *advance(struct place *place, int level, const struct node *node)
{
    struct node *passed = NULL;

    while (is_before_node(follow(place->links[level]), node)) {
        passed = follow(place->links[level]);
        place->links[level] = &passed->next[level];
    }
    return passed;
}

/* Insert @node at @place, which moves behind it. */
static void link_node(struct sr_memtable_index *index, struct node *node, struct place *place)
{
    for (int level = 0; level < node->entry.height; level++) {
        atomic_store_explicit(&node->next[level], follow(place->links[level]),
                              memory_order_release);
        atomic_store_explicit(place->links[level], node, memory_order_release);
        place->links[level] = &node->next[level];
    }
    if (node->entry.height > atomic_load(&index->height)) {
        atomic_store(&index->height, node->entry.height);
    }
}

void sr_skiplist_insert_after(struct sr_memtable_index *index, struct node *node,
                              struct place *finger)
{
    struct node *last = NULL;
    int level = 0;

    while (level + 1 < HEIGHT_MAX && is_before_node(follow(finger->links[level + 1]), node)) {
        level++;
    }
    for (; level >= 0; level--) {
        if (last != NULL) {
            finger->links[level] = &last->next[level];
        }
        struct node *passed = advance(finger, level, node);
        last = passed != NULL ? passed : last;
    }
    link_node(index, node, finger);
}

/* Compare once, and ask for the memory of the next step. Nobody can predict the comparison, so no
 * branch depends on it. */
static void step(struct search *search, const struct node *node)
{
    bool passes = is_before_node(search->next, node);
    _Atomic(struct node *) *ways[2] = {search->links,
                                       search->next == NULL ? NULL : search->next->next};

    search->place.links[search->level] = &search->links[search->level];
    search->links = ways[passes];
    search->level -= !passes;
    search->next = search->level < 0 ? NULL : follow(&search->links[search->level]);
    sr_node_prefetch(search->next);
}

static void search_all(struct sr_memtable_index *index, struct search searches[STAGED_MAX])
{
    for (size_t i = 0; i < index->staged_count; i++) {
        searches[i].links = index->head;
        searches[i].level = atomic_load(&index->height) - 1;
        searches[i].next = follow(&index->head[searches[i].level]);
        sr_skiplist_begin(index, &searches[i].place);
    }
    for (size_t open = index->staged_count; open > 0;) {
        for (size_t i = 0; i < index->staged_count; i++) {
            if (searches[i].next != NULL) { /* its name may be with an older version */
                __builtin_prefetch(searches[i].next->entry.key);
            }
        }
        for (size_t i = 0; i < index->staged_count; i++) {
            if (searches[i].level >= 0) {
                step(&searches[i], index->staged[i]);
                open -= searches[i].level < 0;
            }
        }
    }
}

void sr_memtable_order(struct sr_memtable *memtable)
{
    struct sr_memtable_index *index = memtable->index;
    struct search searches[STAGED_MAX];

    search_all(index, searches);
    for (size_t i = 0; i < index->staged_count; i++) {
        struct node *node = index->staged[i];
        /* Those before it may have gone to the same place. */
        for (int level = 0; level < node->entry.height; level++) {
            (void)advance(&searches[i].place, level, node);
        }
        link_node(index, node, &searches[i].place);
    }
    index->staged_count = 0;
}

const struct sr_memtable_entry *sr_memtable_seek(const struct sr_memtable *memtable,
                                                 struct sr_bytes key, bool above)
{
    const struct node *node = sr_skiplist_seek(memtable->index, key, above ? INT64_MIN : INT64_MAX);

    return node == NULL ? NULL : &node->entry;
}

const struct sr_memtable_entry *sr_memtable_next(const struct sr_memtable_entry *entry)
{
    const struct node *node = (const struct node *)(const void *)entry;
    const struct node *next = atomic_load_explicit(&node->next[0], memory_order_acquire);

    return next == NULL ? NULL : &next->entry;
}
