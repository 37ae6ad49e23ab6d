/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a bulk load write to LMDB without a memtable. Ordinary flushes are declared in store.h.
 */
#ifndef SR_STORAGE_MVCC_FLUSH_H
#define SR_STORAGE_MVCC_FLUSH_H

#include "storage/mvcc/lmdb/lmdb.h"

/* Writes rows through @txn, and updates their digests. It must close its cursors. */
typedef int sr_store_write_cb(void *arg, MDB_txn *txn, struct sr_err *err);

/* Calls @write_cb in one transaction, and commits that together with the digests. No other thread
 * may use @store. After an error, including that of @write_cb, the tables and their digests are
 * unchanged. SR_NO_SPACE: the disk is full; the caller checks the reserve. */
int sr_store_write_direct(struct sr_store *store, sr_store_write_cb *write_cb, void *arg,
                          struct sr_err *err);

#endif
