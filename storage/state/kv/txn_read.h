/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes read-only transactions on a client loop, so that they do not delay writes. The functions
 * work like those of a range (storage/state/range/range.h). A transaction belongs to one thread.
 */
#ifndef SR_STORAGE_STATE_KV_TXN_READ_H
#define SR_STORAGE_STATE_KV_TXN_READ_H

#include "proto/rpc.pb-c.h"
#include "storage/mvcc/view.h"

/* A read-only transaction, which changes nothing and so need not be applied through the Raft log.
 * It evaluates the compares, then the ranges of the branch taken. Like a Range, it runs in batches
 * at one revision, with equivalent functions. Separate ranges would not do, because a write could
 * come between a compare and the reads that depend on it. */
struct sr_txn_read;

/* Creates a read-only transaction. @request must be valid, and outlive the result. */
struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request);
void sr_txn_read_free(struct sr_txn_read *read); /* accepts NULL */
int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     struct sr_err *err);
void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body);
int64_t sr_txn_read_header_revision(const struct sr_txn_read *read);
size_t sr_txn_read_held_bytes(const struct sr_txn_read *read);

#endif
