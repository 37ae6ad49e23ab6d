/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the path of a transaction: whether the compares hold, for each transaction reached,
 * including nested ones. That can be interrupted, and resumed in another view.
 */
#ifndef SR_STORAGE_STATE_KV_TXN_PATH_H
#define SR_STORAGE_STATE_KV_TXN_PATH_H

#include "storage/state/kv/compare.h"

/* Zero-initialize before use. */
struct sr_txn_path {
    struct sr_buf taken; /* 1 or 0 for each transaction reached */
    size_t offset;       /* the next transaction in the current walk */
    struct sr_compares compares;
};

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

/* Chooses the entire path on the state at @revision of @view. SR_AGAIN: @work is exhausted. Fails
 * only if the store fails. */
int sr_txn_path_decide(struct sr_txn_path *path, const Etcdserverpb__TxnRequest *txn,
                       struct sr_view *view, int64_t revision, struct sr_work *work,
                       struct sr_err *err);
/* Whether the compares of the next transaction hold. Set offset to 0 to walk from the beginning. */
bool sr_txn_path_next(struct sr_txn_path *path);
void sr_txn_path_close(struct sr_txn_path *path);

#endif
