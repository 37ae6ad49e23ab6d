/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the content of the tables when a database is opened, beyond the structure of their pages.
 * If an entry of the index had been altered or removed, lookups would miss it and return an older
 * version or none. So every name and header is authenticated, and the index is compared with the
 * log. Records are authenticated when they are read.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_CHECK_H
#define SR_STORAGE_MVCC_LMDB_INDEX_CHECK_H

#include "storage/mvcc/lmdb/lmdb.h"

/* Checks the database in @dir, whose index is complete up to revision @indexed, against
 * lmdb->digests through the read transaction @txn. Leases and request IDs are always checked. The
 * index and the log are checked if lmdb->fully_checked; otherwise only the log pages after
 * @indexed, from which the rest of the index is rebuilt. SR_CORRUPT, SR_KEY, SR_IO. */
int sr_verify_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                     struct sr_err *err);

#endif
