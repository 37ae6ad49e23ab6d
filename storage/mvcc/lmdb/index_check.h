/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the content of the tables when a database is opened, beyond the structure of their pages.
 * If an entry of the index had been altered or removed, lookups would miss it and return an older
 * version or none. So every name and header is authenticated, and the index is compared with the
 * log. Records are authenticated when they are read.
 *
 * The index has the header of each version by key, and the log table has its record by revision.
 * Encryption cannot reveal a row that is missing, so each table is also compared with its
 * digest, a sum of keyed hashes of its rows (table_digest.h). For a large file, all this would
 * delay the start by minutes, and most is left to the background scrub. The scrub does not verify
 * the digest of `entries`, so only a full check notices a row that was removed there.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_CHECK_H
#define SR_STORAGE_MVCC_LMDB_INDEX_CHECK_H

#include "storage/mvcc/lmdb/lmdb.h"

/* Checks the database in @dir, whose index is complete up to revision @indexed, against
 * lmdb->digests through the read transaction @txn. Leases, request IDs, and control rows are always
 * checked, because their readers could not notice a missing row, and the scrub does not verify
 * their digests. The index, the log, and the table `entries` are checked only if
 * lmdb->fully_checked, because LMDB can crash on an unchecked page. Otherwise this checks just the
 * log pages from @indexed on. Headers reach the index in delayed batches, so startup must read
 * those pages to rebuild the rest. SR_CORRUPT, SR_KEY, SR_IO. Call it after the digests are loaded,
 * and before any write, because it also reads the file directly, to see the branch pages that LMDB
 * does not expose. Opening the file can also fail with SR_LIMIT or SR_NO_SPACE, for a lack of
 * memory or descriptors. */
int sr_verify_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                     struct sr_err *err);
/* The part of a full check that concerns the table `entries`. */
int sr_verify_entries(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir,
                      struct sr_err *err);
/* Performs sr_pages_check and all that sr_verify_tables does for a fully checked file, but reads
 * the log table only once. Nothing may write to the file meanwhile. */
int sr_verify_file(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                   struct sr_err *err);

#endif
