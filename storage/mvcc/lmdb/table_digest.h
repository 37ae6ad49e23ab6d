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
 * The rest of the index is compared with the log (index_check.h, scrub.h). Both have the same
 * versions, so one digest serves both. The audit log needs none, because it is a hash chain whose
 * ends are in `meta`. The tag stands for the value in tables whose rows are overwritten, where an
 * attacker could put back an older, authentic value.
 *
 * Without the digests, an attacker with access to the disk could delete the row of the users, or an
 * index row that hides an old value. A sum costs less per write than a Merkle tree, but only a scan
 * of the entire table can verify it. Its key is secret, so that the attacker cannot find changes
 * that cancel out. A rollback of the entire file is not detected here, because it also rolls back
 * the sums.
 *
 * Every write to these tables must update the digest, or the next check reports corruption. Only
 * the flush thread writes.
 */
#ifndef SR_STORAGE_MVCC_LMDB_TABLE_DIGEST_H
#define SR_STORAGE_MVCC_LMDB_TABLE_DIGEST_H

#include <lmdb.h>
#include <stdint.h>

#include "base/err.h"
#include "base/siphash.h"

/* The sums are stored in this order, which is thus part of the format. */
enum sr_digest_table {
    SR_DIGEST_META,
    SR_DIGEST_LOG,
    SR_DIGEST_LEASE,
    SR_DIGEST_ATTACHED,
    SR_DIGEST_REQUEST,
    SR_DIGEST_ENTRIES,
    SR_DIGEST_CONTROL,
    SR_DIGEST_LINKS,
    SR_DIGEST_LINK_COUNT, /* subtracted from the index's rows to count the versions */
    SR_DIGEST_TABLES
};

struct sr_table_digests {
    uint8_t key[SR_SIPHASH_KEY_BYTES]; /* random, for the life of the database */
    uint64_t sums[SR_DIGEST_TABLES];
};

/* The hash that the version at (@revision, @sub) contributes to the digest of the log. It needs no
 * row of the log, so the same sum can be computed from the index and compared. */
uint64_t sr_table_digest_version(const struct sr_table_digests *digests, int64_t revision,
                                 uint32_t sub);

/* The hash that the row @key of the index contributes to the digest of the links. Links lead scans
 * to long keys. They are not versions, so the comparison with the log would not reveal a missing
 * one. */
uint64_t sr_table_digest_link(const struct sr_table_digests *digests, MDB_val key);

/* Write a row to @dbi, which is @table, and update @digests. Returns LMDB's code. @digests changes
 * at once, even if the write fails. Unless the transaction commits, the caller must restore it, or
 * a retry would count the row twice. */
int sr_table_digest_put(struct sr_table_digests *digests, enum sr_digest_table table, MDB_txn *txn,
                        MDB_dbi dbi, MDB_val key, MDB_val value);
/* The same through @cursor. If @key belongs in the cursor's page, no other page is searched, which
 * suits rows that are written in order. */
int sr_table_digest_put_near(struct sr_table_digests *digests, enum sr_digest_table table,
                             MDB_cursor *cursor, MDB_val key, MDB_val value);
/* The same for deleting a row. A missing row yields MDB_NOTFOUND, and changes nothing. */
int sr_table_digest_delete(struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, MDB_val key);
/* Like sr_table_digest_put, through @cursor, for a @key that follows all others. That needs no
 * search, and fills the pages. Any other key yields MDB_KEYEXIST. */
int sr_table_digest_append(struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_cursor *cursor, MDB_val key, MDB_val value);
/* Update @digests for the deletion of the row @key from @table, if the hash covers only the key.
 * The caller deletes the row itself, such as through a cursor, which saves the search for the old
 * value. The row must have existed, or the digest becomes wrong. */
void sr_table_digest_remove(struct sr_table_digests *digests, enum sr_digest_table table,
                            MDB_val key);

/* Checks all pages of the file @path (pages.h), and in the same pass compares the rows of the log
 * with @digests, which must belong to the file's last commit. Errors as of sr_pages_check. */
int sr_table_digest_verify_file(const struct sr_table_digests *digests, const char *path,
                                struct sr_err *err);
/* Read the rows of @dbi, which is @table, and compare them with @digests. The pages must have been
 * checked, because this reads through LMDB, which can crash on a corrupt one. The two digests of
 * links have no table, and cannot be passed. Any thread, but @digests must belong to the commit
 * that @txn sees. SR_CORRUPT, which cannot name the row, because only the sums are compared. */
int sr_table_digest_verify(const struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, struct sr_err *err);

#endif
