/* SPDX-License-Identifier: Apache-2.0
 *
 * The rows of the index that lead a scan to long keys (storage/encryption/name_cipher.h, decision
 * 0086). A link's row has the revision SR_LINK_REVISION and the header of a tombstone, so it is
 * authenticated like every other row. It exists exactly as long as its group has a row.
 *
 * In all functions, @links are those of one key, and may be empty. Errors are SR_CORRUPT, SR_KEY,
 * and those of LMDB.
 */
#ifndef SR_STORAGE_MVCC_LMDB_LINKS_H
#define SR_STORAGE_MVCC_LMDB_LINKS_H

#include "storage/mvcc/lmdb/record.h"

#define SR_LINK_REVISION INT64_MAX

/* Flush thread: write those of @links that the index lacks. @cursor is on the index, and moves. */
int sr_links_add(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes links,
                 struct sr_err *err);
/* Flush thread: delete those of @links whose groups are empty. @cursor is as above. */
int sr_links_prune(struct sr_lmdb *lmdb, struct sr_decryptor *decryptor, MDB_cursor *cursor,
                   struct sr_bytes links, struct sr_err *err);
/* Any thread: check that the index has all of @links. */
int sr_links_verify(const struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes links,
                    struct sr_err *err);

#endif
