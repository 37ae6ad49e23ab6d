/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects duplicate keys in a transaction, in O(n log n) time for any nesting.
 *
 * Each write has a position in the request, and a mirror position, which it would have if every
 * nested transaction listed its failure branch first. Two writes are in opposite branches, so that
 * only one runs, exactly if these two orders disagree about them. One sweep in key order compares
 * each put with the previous put of its key, and with the deletes that cover it.
 *
 * Two cases that etcd accepts are rejected here: a nested put followed by a later sibling's delete,
 * and a put combined with an open-ended delete (range_end "\0"). So no revision ever has two
 * versions of a key, which storage relies on.
 */
#include "proto/txn_keys.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "proto/message.h"

/* A put, or a bound of a delete. Points with the same key are visited in the order of `kind`. */
struct point {
    struct sr_bytes key;
    enum point_kind { END_BEFORE, BEGIN, PUT, END_AFTER } kind;
    int position;
};

struct writes {
    int count;
    struct sr_buf points;
    struct sr_buf steps; /* count + 1 ints: each mirror position minus the previous one */
};

/* A node of a segment tree over positions: the mirror positions of the open deletes below it. */
struct extremes {
    int min, max;
};

static const struct extremes no_delete = {INT_MAX, INT_MIN};

static void writes_close(struct writes *writes)
{
    sr_buf_close(&writes->points);
    sr_buf_close(&writes->steps);
}

static void add_point(struct writes *writes, struct sr_bytes key, enum point_kind kind)
{
    const struct point point = {key, kind, writes->count};
    sr_buf_append(&writes->points, &point, sizeof(point));
}

static void add_delete(struct writes *writes, const Etcdserverpb__DeleteRangeRequest *request)
{
    struct sr_bytes key = sr_bytes_from(request->key);
    struct sr_bytes end = sr_bytes_from(request->range_end);
    if (end.size == 0) {
        add_point(writes, key, BEGIN);
        add_point(writes, key, END_AFTER);
    } else if (end.size == 1 && end.data[0] == 0) {
        add_point(writes, key, BEGIN);
    } else if (sr_bytes_compare(key, end) < 0) {
        add_point(writes, key, BEGIN);
        add_point(writes, end, END_BEFORE);
    }
}

/* SR_MESSAGE_DEPTH_MAX bounds the recursion. */
static void collect(struct writes *writes, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            add_point(writes, sr_bytes_from(op->request_put->key), PUT);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            add_delete(writes, op->request_delete_range);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            int success = writes->count;
            collect(writes, op->request_txn->success, op->request_txn->n_success);
            int failure = writes->count;
            collect(writes, op->request_txn->failure, op->request_txn->n_failure);
            int *steps = (void *)writes->steps.data; /* each branch moves by the other's size */
            steps[success] += writes->count - failure;
            steps[failure] -= writes->count - success;
            steps[writes->count] += failure - success;
        }
        writes->count++;
        sr_buf_append(&writes->steps, &(int){1}, sizeof(int));
    }
}

static int compare_points(const void *first, const void *second)
{
    const struct point *a = first;
    const struct point *b = second;
    int order = sr_bytes_compare(a->key, b->key);
    order = order != 0 ? order : (int)a->kind - (int)b->kind;
    return order != 0 ? order : a->position - b->position;
}

static void set_leaf(struct extremes *tree, size_t node, struct extremes value)
{
    for (tree[node] = value; node > 1; node /= 2) {
        tree[node / 2] = (struct extremes){MIN(tree[node].min, tree[node ^ 1].min),
                                           MAX(tree[node].max, tree[node ^ 1].max)};
    }
}

/* Whether an open delete is before the put at the leaf @node in both orders, or after it. */
static bool is_deleted(const struct extremes *tree, size_t node, int mirror)
{
    for (; node > 1; node /= 2) {
        if (node % 2 == 1 ? tree[node - 1].min < mirror : tree[node + 1].max > mirror) {
            return true;
        }
    }
    return false;
}

bool sr_txn_has_duplicate_keys(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    SR_AUTO(writes_close) struct writes writes = {0};
    sr_buf_append(&writes.steps, &(int){0}, sizeof(int));
    collect(&writes, ops, count);
    struct point *points = (void *)writes.points.data;
    size_t point_count = writes.points.size / sizeof(*points);
    if (point_count < 2) {
        return false;
    }
    qsort(points, point_count, sizeof(*points), compare_points);
    int *mirrors = (void *)writes.steps.data;
    for (int i = 1; i < writes.count; i++) {
        mirrors[i] += mirrors[i - 1];
    }
    size_t leaves = 1;
    while (leaves < (size_t)writes.count) {
        leaves *= 2;
    }
    SR_AUTO_PTR(sr_free) struct extremes *tree = sr_calloc(2 * leaves, sizeof(*tree));
    for (size_t i = 0; i < 2 * leaves; i++) {
        tree[i] = no_delete;
    }
    for (const struct point *at = points; at < points + point_count; at++) {
        size_t leaf = leaves + (size_t)at->position;
        int mirror = mirrors[at->position];
        if (at->kind != PUT) {
            set_leaf(tree, leaf, at->kind == BEGIN ? (struct extremes){mirror, mirror} : no_delete);
        } else if (is_deleted(tree, leaf, mirror) ||
                   (at > points && at[-1].kind == PUT && sr_bytes_equal(at[-1].key, at->key) &&
                    mirrors[at[-1].position] < mirror)) {
            return true;
        }
    }
    return false;
}
