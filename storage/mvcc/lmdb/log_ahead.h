/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests exactly the leaves of the log table that a long scan is about to read.
 *
 * Each flush frees pages at random positions of the indexes, and LMDB reuses them for the next
 * leaves of the log. So the larger a store is, the farther apart consecutive leaves are. Guessing
 * from their addresses (read_ahead.h) then reads all the pages in between, or gives up and waits
 * for the disk at each leaf. The branch pages have the numbers of the next leaves (decision 0453).
 *
 * This is advice: it cannot fail, and no result depends on it. A tracker belongs to one thread at a
 * time. It has only keys, and so may be used with successive transactions.
 */
#ifndef SR_STORAGE_MVCC_LMDB_LOG_AHEAD_H
#define SR_STORAGE_MVCC_LMDB_LOG_AHEAD_H

#include "storage/mvcc/lmdb/record.h"

/* Zero-initialize it for each scan. Both are keys of the log table. */
struct sr_log_ahead {
    uint8_t due_at[SR_LOG_KEY_BYTES];    /* the position at which more is requested */
    uint8_t requested[SR_LOG_KEY_BYTES]; /* the leaves before this have been requested */
};

/* Call before reading the event at or after (@revision, @sub) through @decryptor, in the read
 * transaction @txn. Keeps the leaves of one to two branch pages on their way from the disk, which
 * is about 1 MiB. It turns off the guesses of @decryptor. Most calls only compare two keys. */
void sr_log_ahead(struct sr_log_ahead *ahead, struct sr_decryptor *decryptor, MDB_txn *txn,
                  int64_t revision, uint32_t sub);

#endif
