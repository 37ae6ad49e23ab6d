/* SPDX-License-Identifier: Apache-2.0
 *
 * An intrusive interval tree (a treap ordered by range start) that finds the ranges containing a
 * key. Each node records the largest range end in its subtree, so a search skips subtrees that end
 * before the key. It holds only ranges, not single keys (interval.h).
 */
#ifndef SR_NODE_API_WATCH_INTERVAL_TREE_H
#define SR_NODE_API_WATCH_INTERVAL_TREE_H

#include "storage/mvcc/interval.h"

struct interval_node {
    struct sr_interval interval; /* must stay valid while the node is in the tree */
    uint32_t priority;           /* random; set both before interval_tree_add */
    struct interval_node *left;
    struct interval_node *right;
    const struct interval_node *last; /* the node of this subtree with the largest range end */
};

/* Add or remove @node. @root is NULL for an empty tree. No two nodes may have the same interval. */
void interval_tree_add(struct interval_node **root, struct interval_node *node);
void interval_tree_remove(struct interval_node **root, const struct interval_node *node);
/* Returns the node with exactly this interval, or NULL. */
struct interval_node *interval_tree_find(struct interval_node *root,
                                         const struct sr_interval *interval);
/* Calls @found for each node whose interval contains @key. It must not change the tree. */
void interval_tree_match(struct interval_node *root, struct sr_bytes key,
                         void (*found)(void *arg, struct interval_node *node), void *arg);

#endif
