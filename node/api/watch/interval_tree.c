/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds and removes nodes by splitting and joining subtrees, and updates `last` along the path.
 */
#include "node/api/watch/interval_tree.h"

#include "base/check.h"

static int compare_ends(const struct sr_interval *a, const struct sr_interval *b)
{
    if (sr_interval_is_open_ended(a) || sr_interval_is_open_ended(b)) {
        return (int)sr_interval_is_open_ended(a) - (int)sr_interval_is_open_ended(b);
    }
    return sr_bytes_compare(a->end, b->end);
}

static int compare_intervals(const struct sr_interval *a, const struct sr_interval *b)
{
    int order = sr_bytes_compare(a->begin, b->begin);
    return order != 0 ? order : compare_ends(a, b);
}

static bool ends_by(const struct sr_interval *interval, struct sr_bytes key)
{
    return !sr_interval_is_open_ended(interval) && sr_bytes_compare(interval->end, key) <= 0;
}

/* Call it after the children of @node have changed. */
static void update_last(struct interval_node *node)
{
    node->last = node;
    if (node->left != NULL &&
        compare_ends(&node->left->last->interval, &node->last->interval) > 0) {
        node->last = node->left->last;
    }
    if (node->right != NULL &&
        compare_ends(&node->right->last->interval, &node->last->interval) > 0) {
        node->last = node->right->last;
    }
}

/* Splits the tree @root into the nodes before and after @interval. */
static void split_tree(struct interval_node *root, const struct sr_interval *interval,
                       struct interval_node **ret_before, struct interval_node **ret_after)
{
    if (root == NULL) {
        *ret_before = NULL;
        *ret_after = NULL;
        return;
    }
    if (compare_intervals(&root->interval, interval) < 0) {
        *ret_before = root;
        split_tree(root->right, interval, &root->right, ret_after);
    } else {
        *ret_after = root;
        split_tree(root->left, interval, ret_before, &root->left);
    }
    update_last(root);
}

/* Joins two trees. All nodes of @before must precede those of @after. */
static struct interval_node *join_trees(struct interval_node *before, struct interval_node *after)
{
    if (before == NULL || after == NULL) {
        return before != NULL ? before : after;
    }
    if (before->priority > after->priority) {
        before->right = join_trees(before->right, after);
        update_last(before);
        return before;
    }
    after->left = join_trees(before, after->left);
    update_last(after);
    return after;
}

void interval_tree_add(struct interval_node **root, struct interval_node *node)
{
    struct interval_node *at = *root;
    if (at == NULL || node->priority > at->priority) {
        split_tree(at, &node->interval, &node->left, &node->right);
        update_last(node);
        *root = node;
        return;
    }
    int order = compare_intervals(&node->interval, &at->interval);
    sr_check(order != 0);
    interval_tree_add(order < 0 ? &at->left : &at->right, node);
    update_last(at);
}

void interval_tree_remove(struct interval_node **root, const struct interval_node *node)
{
    struct interval_node *at = *root;
    sr_check(at != NULL);
    if (at == node) {
        *root = join_trees(at->left, at->right);
        return;
    }
    interval_tree_remove(
        compare_intervals(&node->interval, &at->interval) < 0 ? &at->left : &at->right, node);
    update_last(at);
}

struct interval_node *interval_tree_find(struct interval_node *root,
                                         const struct sr_interval *interval)
{
    while (root != NULL) {
        int order = compare_intervals(interval, &root->interval);
        if (order == 0) {
            break;
        }
        root = order < 0 ? root->left : root->right;
    }
    return root;
}

void interval_tree_match(struct interval_node *root, struct sr_bytes key,
                         void (*found)(void *arg, struct interval_node *node), void *arg)
{
    while (root != NULL && !ends_by(&root->last->interval, key)) {
        interval_tree_match(root->left, key, found, arg);
        if (sr_bytes_compare(root->interval.begin, key) > 0) {
            return;
        }
        if (!ends_by(&root->interval, key)) {
            found(arg, root);
        }
        root = root->right;
    }
}
