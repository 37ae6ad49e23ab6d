/* SPDX-License-Identifier: Apache-2.0
 *
 * Evaluates the compares of a transaction, which decide between its two branches.
 */
#ifndef SR_STORAGE_STATE_KV_COMPARE_H
#define SR_STORAGE_STATE_KV_COMPARE_H

#include "storage/state/kv/range.h"

/* The progress of an evaluation. Zero-initialize it. */
struct sr_compares {
    size_t done;        /* how many compares hold so far */
    struct sr_buf last; /* last key examined by the current compare; empty: none */
    bool any;           /* whether it has found a live key */
};

/* Whether all compares of @txn itself, not of nested transactions, hold at @revision of @view.
 * SR_AGAIN: there was not enough work left. Call again with more, and with a newer view if there is
 * one. */
int sr_compares_step(struct sr_compares *at, const Etcdserverpb__TxnRequest *txn,
                     struct sr_view *view, int64_t revision, struct sr_work *work, bool *ret_hold,
                     struct sr_err *err);
void sr_compares_close(struct sr_compares *at);

#endif
