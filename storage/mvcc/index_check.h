/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the index when a database is opened, beyond the structure of its pages. If a name in the
 * index had been altered, lookups would miss it and the key would seem not to exist. So every name
 * and header is authenticated here. Records need no such check: the index says that they exist, and
 * they are authenticated when they are read.
 */
#ifndef SR_STORAGE_MVCC_INDEX_CHECK_H
#define SR_STORAGE_MVCC_INDEX_CHECK_H

#include "storage/mvcc/lmdb.h"

/* Check the order, names and headers of the index in the file @path, which must have passed
 * sr_pages_check. @txn is a read transaction on it. SR_CORRUPT, SR_KEY, SR_IO. */
int sr_verify_index(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *path, struct sr_err *err);
/* Check the pages of the log table in @dir that hold the revisions after @indexed. A start makes
 * the rest of the index of them: an event that it missed would never be found. SR_CORRUPT, SR_IO.
 */
int sr_verify_unindexed(const char *dir, int64_t indexed, struct sr_err *err);

#endif
