/* SPDX-License-Identifier: Apache-2.0
 *
 * A set of ranges of keys, made to find those that contain a key. It is a binary tree in order of
 * the beginnings. Each node also knows which range below it ends last, so a search leaves out all
 * that ends before the key. Random priorities keep the tree balanced (a treap).
 *
 * Nodes are embedded in the items. Only ranges belong here, no single keys (interval.h).
 */
#ifndef SR_NODE_API_WATCH_INTERVAL_TREE_H
#define SR_NODE_API_WATCH_INTERVAL_TREE_H

#include "storage/mvcc/interval.h"

struct interval_node {
    struct sr_interval interval; /* its bytes stay valid while it is in the tree */
    uint32_t priority;           /* random; set both before interval_tree_add */
    struct interval_node *left;
    struct interval_node *right;
    const struct interval_node *last; /* of this node and all below: the one that ends last */
};

/* @root is NULL for an empty tree. No two nodes may have the same interval. */
void interval_tree_add(struct interval_node **root, struct interval_node *node);
void interval_tree_remove(struct interval_node **root, const struct interval_node *node);
/* The node with exactly this interval. NULL: there is none. */
struct interval_node *interval_tree_find(struct interval_node *root,
                                         const struct sr_interval *interval);
/* Call @found for each node whose interval contains @key. It must not change the tree. */
void interval_tree_match(struct interval_node *root, struct sr_bytes key,
                         void (*found)(void *arg, struct interval_node *node), void *arg);

#endif
