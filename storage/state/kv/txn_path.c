/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the path of a transaction: which of its two branches the compares select, and likewise
 * for each nested transaction that is reached. As in etcd, all compares see the state before the
 * transaction. Recording them first also lets the caller check every operation before it executes
 * one, which it could not undo.
 *
 * The path has one byte for each transaction, in depth-first order. The limit on operations also
 * limits the depth of the recursion. A walk is interrupted when its work is exhausted, so that it
 * does not block its thread. It then restarts from the top and follows the recorded choices, so no
 * stack has to be saved.
 */
#include "storage/state/kv/txn_path.h"

#include "base/check.h"

bool sr_txn_path_next(struct sr_txn_path *path)
{
    /* A walk that needs more choices has left the path, or did not reset the offset. */
    sr_check(path->offset < path->taken.size);
    return path->taken.data[path->offset++] != 0;
}

void sr_txn_path_close(struct sr_txn_path *path)
{
    sr_buf_close(&path->taken);
    sr_compares_close(&path->compares);
    /* A read that restarts at a newer revision uses the path again. */
    *path = (struct sr_txn_path){0};
}

struct decision {
    struct sr_txn_path *path;
    struct sr_view *view;
    int64_t revision;
    struct sr_work *work;
};

static int decide(const struct decision *at, const Etcdserverpb__TxnRequest *txn,
                  struct sr_err *err)
{
    struct sr_txn_path *path = at->path;
    /* Only a transaction beyond the recorded choices is evaluated. If its compares were
     * interrupted, path->compares has their position. */
    if (path->offset == path->taken.size) {
        bool hold = false;
        SR_TRY(
            sr_compares_step(&path->compares, txn, at->view, at->revision, at->work, &hold, err));
        /* The next transaction must start at its own first compare. */
        sr_compares_close(&path->compares);
        sr_buf_append_u8(&path->taken, hold);
    }
    /* The other branch never runs, so its transactions get no byte, and their compares use no
     * work. */
    struct sr_txn_branch branch = sr_txn_branch_of(txn, sr_txn_path_next(path));
    for (size_t i = 0; i < branch.count; i++) {
        if (branch.ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            SR_TRY(decide(at, branch.ops[i]->request_txn, err));
        }
    }
    return SR_OK;
}

int sr_txn_path_decide(struct sr_txn_path *path, const Etcdserverpb__TxnRequest *txn,
                       struct sr_view *view, int64_t revision, struct sr_work *work,
                       struct sr_err *err)
{
    const struct decision at = {.path = path, .view = view, .revision = revision, .work = work};
    path->offset = 0;
    return decide(&at, txn, err);
}
