/* SPDX-License-Identifier: Apache-2.0
 *
 * Transactions that may write, in three steps: choose the branches, check their operations, execute
 * them. Transactions that only read are in txn_read.c.
 */
#ifndef SR_STORAGE_STATE_KV_TXN_H
#define SR_STORAGE_STATE_KV_TXN_H

#include "storage/state/kv/revision.h"

/* Executes @request, which must be valid (proto/validate.h), as part of @change. Writes the fields
 * of its TxnResponse except the header. If *ret_error is set, nothing was changed. Fails only if
 * the store fails. */
int sr_txn_execute(struct sr_change *change, const Etcdserverpb__TxnRequest *request,
                   struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err);

#endif
