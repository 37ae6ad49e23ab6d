/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a persistent treap (Seidel and Aragon, "Randomized search trees", 1996). A change
 * copies the path from the root, and shares all other nodes. The shape of a tree is random, so it
 * differs between members, and no replicated result may depend on it.
 */
#include "base/treap.h"

#include "base/alloc.h"

/* ---- Changing ---- */

struct sr_treap *sr_treap_ref(struct sr_treap *tree)
{
    if (tree != NULL) {
        atomic_fetch_add(&tree->references, 1);
    }
    return tree;
}

void sr_treap_unref(const struct sr_treap_type *type, struct sr_treap *tree)
{
    if (tree != NULL && atomic_fetch_sub(&tree->references, 1) == 1) {
        type->unref(tree->element);
        sr_treap_unref(type, tree->children[0]);
        sr_treap_unref(type, tree->children[1]);
        sr_free(tree);
    }
}

static struct sr_treap *node_new(const struct sr_treap_type *type, struct sr_bytes key,
                                 const void *element, uint32_t priority,
                                 struct sr_treap *const children[2])
{
    struct sr_treap *node = sr_alloc(sizeof(*node) + type->summary_size);
    atomic_init(&node->references, 1);
    node->priority = priority;
    node->key = key;
    node->children[0] = sr_treap_ref(children[0]);
    node->children[1] = sr_treap_ref(children[1]);
    node->element = element;
    type->ref(element);
    type->summarize(node, node->summary);
    return node;
}

/* Copies @node with another @child, whose reference it takes. */
static struct sr_treap *with_child(const struct sr_treap_type *type, const struct sr_treap *node,
                                   size_t side, struct sr_treap *child)
{
    struct sr_treap *children[2] = {node->children[0], node->children[1]};
    children[side] = child;
    struct sr_treap *copy = node_new(type, node->key, node->element, node->priority, children);
    sr_treap_unref(type, child);
    return copy;
}

/* All keys of @low sort before those of @high. */
static struct sr_treap *join(const struct sr_treap_type *type, struct sr_treap *low,
                             struct sr_treap *high)
{
    if (low == NULL || high == NULL) {
        return sr_treap_ref(low != NULL ? low : high);
    }
    return low->priority > high->priority
               ? with_child(type, low, 1, join(type, low->children[1], high))
               : with_child(type, high, 0, join(type, low, high->children[0]));
}

struct sr_treap *sr_treap_with(const struct sr_treap_type *type, struct sr_treap *tree,
                               struct sr_bytes key, const void *element)
{
    if (tree == NULL) {
        struct sr_treap *const none[2] = {NULL, NULL};
        uint32_t priority;
        type->random_bytes(&priority, sizeof(priority));
        return element == NULL ? NULL : node_new(type, key, element, priority, none);
    }
    int order = sr_bytes_compare(key, tree->key);
    if (order == 0) {
        return element == NULL ? join(type, tree->children[0], tree->children[1])
                               : node_new(type, key, element, tree->priority, tree->children);
    }
    size_t side = order > 0;
    struct sr_treap *child = sr_treap_with(type, tree->children[side], key, element);
    if (child == NULL || child->priority <= tree->priority) {
        return with_child(type, tree, side, child);
    }
    struct sr_treap *inner = sr_treap_ref(child->children[1 - side]);
    struct sr_treap *rotated =
        with_child(type, child, 1 - side, with_child(type, tree, side, inner));
    sr_treap_unref(type, child);
    return rotated;
}

/* ---- Finding ---- */

const struct sr_treap *sr_treap_node(const struct sr_treap *tree, struct sr_bytes key)
{
    int order = 0;
    while (tree != NULL && (order = sr_bytes_compare(key, tree->key)) != 0) {
        tree = tree->children[order > 0];
    }
    return tree;
}

const void *sr_treap_up_to(const struct sr_treap *tree, struct sr_bytes key)
{
    const void *found = NULL;
    while (tree != NULL) {
        bool is_later = sr_bytes_compare(key, tree->key) >= 0;
        found = is_later ? tree->element : found;
        tree = tree->children[is_later];
    }
    return found;
}

const void *sr_treap_after(const struct sr_treap *tree, struct sr_bytes key)
{
    const void *found = NULL;
    while (tree != NULL) {
        bool is_later = sr_bytes_compare(key, tree->key) >= 0;
        found = is_later ? found : tree->element;
        tree = tree->children[is_later];
    }
    return found;
}

/* Compares @key with the range of keys that begin with @prefix. */
static int compare_with_range(struct sr_bytes key, struct sr_bytes prefix)
{
    key.size = key.size < prefix.size ? key.size : prefix.size;
    return sr_bytes_compare(key, prefix);
}

const void *sr_treap_find_prefix(const struct sr_treap *tree, struct sr_bytes key)
{
    int order = 0;
    while (tree != NULL && (order = compare_with_range(key, tree->key)) != 0) {
        tree = tree->children[order > 0];
    }
    return tree != NULL ? tree->element : NULL;
}

const void *sr_treap_seek_prefix(const struct sr_treap *tree, struct sr_bytes key)
{
    const void *found = NULL;
    while (tree != NULL) {
        bool is_later = compare_with_range(key, tree->key) > 0;
        found = is_later ? found : tree->element;
        tree = tree->children[is_later];
    }
    return found;
}
