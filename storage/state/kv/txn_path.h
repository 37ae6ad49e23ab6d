/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the path of a transaction: whether the compares hold, for each transaction reached,
 * including nested ones. That can be interrupted, and resumed in another view.
 *
 * A write walks its operations several times, to check, charge, and execute them. Each walk must
 * take the same branches, and as in etcd, no compare may see the transaction's own writes. So the
 * compares are evaluated once, in advance. Use a path on one thread at a time.
 */
#ifndef SR_STORAGE_STATE_KV_TXN_PATH_H
#define SR_STORAGE_STATE_KV_TXN_PATH_H

#include "storage/state/kv/compare.h"

/* Zero-initialize before use. */
struct sr_txn_path {
    struct sr_buf taken; /* 1 or 0 for each transaction reached */
    size_t offset;       /* the next transaction in the current walk */
    /* The progress within the first undecided transaction. Only one is evaluated at a time. */
    struct sr_compares compares;
};

/* The operations of one branch, borrowed from the request. */
struct sr_txn_branch {
    Etcdserverpb__RequestOp *const *ops;
    size_t count;
};

static inline struct sr_txn_branch sr_txn_branch_of(const Etcdserverpb__TxnRequest *txn,
                                                    bool succeeded)
{
    return succeeded ? (struct sr_txn_branch){txn->success, txn->n_success}
                     : (struct sr_txn_branch){txn->failure, txn->n_failure};
}

/* Chooses the entire path on the state at @revision of @view. A compare can cover any number of
 * keys, so this returns SR_AGAIN when @work is exhausted. To continue, call it with the same @txn
 * and @revision, because the choices so far are kept, and must all come from one state. @txn must
 * be valid (proto/validate.h), which bounds the recursion. Any other error is that of the view. */
int sr_txn_path_decide(struct sr_txn_path *path, const Etcdserverpb__TxnRequest *txn,
                       struct sr_view *view, int64_t revision, struct sr_work *work,
                       struct sr_err *err);
/* Returns whether the compares of the next transaction hold. Set offset to 0 before each walk, also
 * the first, because deciding leaves it at the end. The choices have no names, so call this exactly
 * once for each transaction reached, in depth-first order. sr_txn_path_decide must have succeeded:
 * a call beyond the recorded choices aborts. */
bool sr_txn_path_next(struct sr_txn_path *path);
/* Frees and zeroes @path, so that a read that restarts at a newer revision can use it again. */
void sr_txn_path_close(struct sr_txn_path *path);

#endif
