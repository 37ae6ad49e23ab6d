/* SPDX-License-Identifier: Apache-2.0
 *
 * Digests that authenticate which rows the tables contain. Encryption authenticates each row, but
 * not that a row is present or is the newest one with its key (decision 0085).
 *
 * The digest of a table is the sum, modulo 2^64, of a keyed hash of each of its rows (MSet-Add-Hash
 * in Clarke et al., "Incremental Multiset Hash Functions", 2003). A flush updates the sums for the
 * rows that it writes and deletes, and stores them with the key in the encrypted value `state`. It
 * never recomputes them from the file, so it cannot make a modified table valid.
 *
 *   table                     the hash of a row covers
 *   meta                      its name and its authentication tag; `state` itself is left out
 *   entries, control          its key and its authentication tag
 *   log                       the revision and subrevision of its first chunk
 *   lease, attached, request  its key, which determines the value
 *   idx                       only for links (links.h): its key. They are also counted
 *
 * The rest of the index is compared with the log (index_check.h, scrub.h). The audit log is a hash
 * chain whose ends are in `meta`.
 */
#ifndef SR_STORAGE_MVCC_LMDB_TABLE_DIGEST_H
#define SR_STORAGE_MVCC_LMDB_TABLE_DIGEST_H

#include <lmdb.h>
#include <stdint.h>

#include "base/err.h"
#include "base/siphash.h"

enum sr_digest_table {
    SR_DIGEST_META,
    SR_DIGEST_LOG,
    SR_DIGEST_LEASE,
    SR_DIGEST_ATTACHED,
    SR_DIGEST_REQUEST,
    SR_DIGEST_ENTRIES,
    SR_DIGEST_CONTROL,
    SR_DIGEST_LINKS,
    SR_DIGEST_LINK_COUNT, /* each link adds 1 */
    SR_DIGEST_TABLES
};

struct sr_table_digests {
    uint8_t key[SR_SIPHASH_KEY_BYTES]; /* random, for the life of the database */
    uint64_t sums[SR_DIGEST_TABLES];
};

/* The hash that the version at (@revision, @sub) contributes to the digest of the log. */
uint64_t sr_table_digest_version(const struct sr_table_digests *digests, int64_t revision,
                                 uint32_t sub);

/* The hash that the row @key of the index contributes to the digest of the links. */
uint64_t sr_table_digest_link(const struct sr_table_digests *digests, MDB_val key);

/* Write a row to @dbi, which is @table, and update @digests. Returns LMDB's code. If the
 * transaction is aborted, the caller must restore @digests. */
int sr_table_digest_put(struct sr_table_digests *digests, enum sr_digest_table table, MDB_txn *txn,
                        MDB_dbi dbi, MDB_val key, MDB_val value);
/* The same for deleting a row. */
int sr_table_digest_delete(struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, MDB_val key);
/* Update @digests for the deletion of the row @key from @table, if the hash covers only the key. */
void sr_table_digest_remove(struct sr_table_digests *digests, enum sr_digest_table table,
                            MDB_val key);

/* Read the keys of @dbi, which is @table, and compare them with @digests. The pages must have been
 * checked. Any thread. SR_CORRUPT. */
int sr_table_digest_verify(const struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, struct sr_err *err);

#endif
