/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives access to the pages of a file that LMDB is writing to. A read transaction keeps one
 * snapshot's pages unchanged so that they can be checked. It also prevents LMDB from reusing the
 * pages that are freed meanwhile, which makes the file grow, so keep it short. The checks in
 * pages.h hold no transaction, and would report a page that a flush has reused as corrupt.
 *
 * This is for the scrub, the background check for corruption. It reads the pages without LMDB,
 * which trusts them, and uses the same transaction to decrypt their rows. One thread at a time.
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_LIVE_H
#define SR_STORAGE_MVCC_LMDB_PAGES_LIVE_H

#include "storage/mvcc/lmdb/lmdb.h"
#include "storage/mvcc/lmdb/pages_impl.h"

/* The file borrows LMDB's descriptor, so it must not be passed to sr_page_file_close. Because the
 * free pages are marked, a walk of the tree detects a page that is also free. The walk marks its
 * pages too, so a second walk needs a new sr_live_pages_begin. */
struct sr_live_pages {
    MDB_txn *txn;
    struct sr_page_file file; /* as txn sees it; the free pages are marked */
    struct sr_page_tree tree;
};

/* Starts a read transaction and finds the tree of @table. A missing table yields an empty tree,
 * because some are created on first use. This also checks the list of tables, the free list, and
 * the tables `meta` and `epoch`, which the caller reads through LMDB to decrypt rows. SR_LIMIT:
 * retry, because a concurrent commit may have overwritten the meta page, which no transaction
 * protects, or because memory or reader slots have run out. SR_CORRUPT, SR_IO. The transaction and
 * the bitmap of pages can remain after any of these errors, so always call sr_live_pages_end. */
int sr_live_pages_begin(struct sr_live_pages *live, const struct sr_lmdb *lmdb, const char *table,
                        struct sr_err *err);
/* Closes the transaction and evicts the tree pages that it read from disk from the page cache, so
 * that they do not displace data that clients use. */
void sr_live_pages_end(struct sr_live_pages *live);

#endif
