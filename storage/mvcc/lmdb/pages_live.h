/* SPDX-License-Identifier: Apache-2.0
 *
 * The pages of a file that LMDB has open and writes to. A read transaction keeps those of one
 * moment as they are, so that our own reader can check them. It also keeps LMDB from using free
 * pages again: end it soon.
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_LIVE_H
#define SR_STORAGE_MVCC_LMDB_PAGES_LIVE_H

#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/lmdb/pages_impl.h"

struct sr_live_pages {
    MDB_txn *txn;
    struct sr_page_file file; /* as txn sees it; the free pages are marked */
    struct sr_page_tree tree;
};

/* Begin a read transaction, and find the tree of @table with the checks of sr_page_file_find. Call
 * sr_live_pages_end whatever this returns. SR_LIMIT: not now, try again; SR_CORRUPT, SR_IO. */
int sr_live_pages_begin(struct sr_live_pages *live, const struct sr_lmdb *lmdb, const char *table,
                        struct sr_err *err);
/* End the transaction. The pages of the tree that had to come from the disk leave the kernel's
 * cache again, so that they do not push out what clients use. */
void sr_live_pages_end(struct sr_live_pages *live);

#endif
