/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates the compares of a transaction, which decide between its two branches. A compare can
 * cover any number of keys. So that it does not block its thread, the evaluation runs in steps of
 * bounded work. Reads and writes share this code, and call it on the thread of their view.
 */
#ifndef SR_STORAGE_STATE_KV_COMPARE_H
#define SR_STORAGE_STATE_KV_COMPARE_H

#include "storage/state/range/range.h"

/* The progress of an evaluation. Zero-initialize it. It refers to no view, so the caller can close
 * its view between steps. */
struct sr_compares {
    /* How many compares have been evaluated. The first that fails ends the evaluation, so no
     * results need to be kept. */
    size_t done;
    /* A copy of the key after which the current compare resumes. Empty: it has examined none. */
    struct sr_buf last;
    /* Whether the current compare has found a live key in any step. Without one, as in etcd, a
     * compare of values fails, and any other uses the number 0. The last step alone may find none
     * although an earlier one did. */
    bool any;
};

/* Sets *@ret_hold to whether all compares of @txn hold at @revision of @view. Nested transactions
 * choose their own branches, and are left to txn_path.h.
 *
 * SR_AGAIN: @work is exhausted, and *@ret_hold is not set. A write is then rejected for its cost,
 * because apply cannot pause a command. A read calls again with more work. The view may be newer,
 * but @revision must be the same and still readable, or the compares would see different states.
 * Any other error is that of the view. */
int sr_compares_step(struct sr_compares *at, const Etcdserverpb__TxnRequest *txn,
                     struct sr_view *view, int64_t revision, struct sr_work *work, bool *ret_hold,
                     struct sr_err *err);
/* Frees the position and zeroes @at, which is necessary before it serves another transaction. */
void sr_compares_close(struct sr_compares *at);

#endif
