/* SPDX-License-Identifier: Apache-2.0
 *
 * An immutable ordered map from byte strings to elements, in which each subtree has a summary.
 *
 * A tree is its root node, and NULL is the empty tree. Nodes are reference-counted and never
 * change, so any thread may use them. A change returns a new tree, which shares all but one path
 * with the earlier one. Each operation takes logarithmic time. None can fail.
 */
#ifndef SR_BASE_TREAP_H
#define SR_BASE_TREAP_H

#include <stdatomic.h>

#include "base/buf.h"

/* Callers may read the fields, for a search that is guided by the summaries. */
struct sr_treap {
    atomic_uint references;
    uint32_t priority;            /* at least those of its children */
    struct sr_bytes key;          /* borrowed from the element */
    struct sr_treap *children[2]; /* the lower keys, and the higher */
    const void *element;          /* a reference */
    uint64_t summary[];           /* of this node and all below it; see sr_treap_summary */
};

/* All calls for one tree must pass the same type. */
struct sr_treap_type {
    size_t summary_size; /* in bytes; a summary is aligned like a uint64_t */
    void (*ref)(const void *element);
    void (*unref)(const void *element);
    /* Sets @summary from the element of the new @node, and the summaries of its children. */
    void (*summarize)(const struct sr_treap *node, void *summary);
    /* Fills @out with bytes that a client cannot predict. They balance the tree. */
    void (*random_bytes)(void *out, size_t size);
};

/* Both accept NULL. */
struct sr_treap *sr_treap_ref(struct sr_treap *tree);
void sr_treap_unref(const struct sr_treap_type *type, struct sr_treap *tree);

/* Returns a reference to a tree like @tree, in which @key has @element, or nothing if that is NULL.
 * @key must be valid as long as @element. The caller keeps its references. */
struct sr_treap *sr_treap_with(const struct sr_treap_type *type, struct sr_treap *tree,
                               struct sr_bytes key, const void *element);

/* The results of the functions below are valid as long as @tree. NULL: there is none. */

static inline const void *sr_treap_summary(const struct sr_treap *tree)
{
    return tree != NULL ? tree->summary : NULL;
}

/* Returns the node that has exactly @key. */
const struct sr_treap *sr_treap_node(const struct sr_treap *tree, struct sr_bytes key);
/* Returns the last element whose key does not sort after @key. */
const void *sr_treap_up_to(const struct sr_treap *tree, struct sr_bytes key);
/* Returns the first element whose key sorts after @key. */
const void *sr_treap_after(const struct sr_treap *tree, struct sr_bytes key);

/* The next two are for a tree in which no key is a prefix of another. */

/* Returns the element whose key is a prefix of @key. */
const void *sr_treap_find_prefix(const struct sr_treap *tree, struct sr_bytes key);
/* Returns that element, or else the first one after @key. */
const void *sr_treap_seek_prefix(const struct sr_treap *tree, struct sr_bytes key);

#endif
