/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes transactions that may write. A transaction is atomic, but apply has no rollback. So it
 * first chooses all branches on the state before the transaction, then checks their operations and
 * charges their cost, and only then executes them.
 *
 * Transactions whose branches contain only ranges, and no nested transaction, are in txn_read.c.
 * They need no log entry, and run in batches on other threads, so they do not delay writes.
 */
#ifndef SR_STORAGE_STATE_KV_TXN_H
#define SR_STORAGE_STATE_KV_TXN_H

#include "storage/state/kv/revision.h"

/* Executes @request as part of @change, so that all of its writes get one revision. Apply thread.
 * @request must be valid (proto/validate.h), which bounds the recursion and ensures that no key is
 * put twice. @change must have no events yet, because the compares would see them. It needs its
 * cost, which bounds the work, and its patterns and plain_sizes, which show how the values were
 * encrypted and compressed.
 *
 * Writes the fields of the TxnResponse to @reply, except the header, which the responding node
 * adds. If they do not fit, the transaction still takes effect, because that limit differs between
 * nodes.
 *
 * Compares that do not hold are no error, and select the failure branch. After a rejection
 * (SR_COMMAND_REJECTED), nothing was changed, and @reply may have the end of the error's text,
 * which names an index. Any other error means that the store has failed. */
int sr_txn_execute(struct sr_change *change, const Etcdserverpb__TxnRequest *request,
                   struct sr_reply *reply, struct sr_err *err);

#endif
