/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives access to the pages of a file that LMDB is writing to. A read transaction keeps one
 * snapshot's pages unchanged so that they can be checked. It also prevents LMDB from reusing free
 * pages, so keep it short.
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

/* Starts a read transaction and finds the tree of @table, with the checks of sr_page_file_find.
 * Call sr_live_pages_end even on error. SR_LIMIT: retry; SR_CORRUPT, SR_IO. */
int sr_live_pages_begin(struct sr_live_pages *live, const struct sr_lmdb *lmdb, const char *table,
                        struct sr_err *err);
/* Closes the transaction and evicts the tree pages that it read from disk from the page cache, so
 * that they do not displace data that clients use. */
void sr_live_pages_end(struct sr_live_pages *live);

#endif
