/* SPDX-License-Identifier: Apache-2.0
 *
 * An LMDB key holds a name of at most 465 bytes, so a longer one is split into parts. Each part
 * but the last is a link, and the rows that continue one link are its group. A get computes the
 * last part directly. But groups are stored apart from the short names, so a scan needs a row at
 * the link's place in the key order, or it would miss the group.
 *
 * This module maintains those rows of the index (storage/encryption/name_cipher.h, decision
 * 0086). A link's row has the revision SR_LINK_REVISION and the header of a tombstone, so it is
 * authenticated like every other row. It exists exactly as long as its group has a row.
 *
 * In all functions, @links are those of one key, and may be empty. Errors are SR_CORRUPT, SR_KEY,
 * and those of LMDB. The two functions that write also update lmdb->digests, so that a full check
 * notices a removed link. An error can leave some links changed, so the caller must abort the
 * transaction and restore the digests.
 */
#ifndef SR_STORAGE_MVCC_LMDB_LINKS_H
#define SR_STORAGE_MVCC_LMDB_LINKS_H

#include "storage/mvcc/lmdb/record.h"

/* No version has this revision, so it distinguishes the row of a link. */
#define SR_LINK_REVISION INT64_MAX

/* Flush thread: write those of @links that the index lacks. @cursor is on the index, and moves.
 * Call it in the transaction that writes the key's header, so that no reader or crash finds the
 * header without its links. Keys with a common prefix share links. */
int sr_links_add(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes links,
                 struct sr_err *err);
/* Flush thread: delete those of @links whose groups are empty. @cursor is as above. Call it after
 * deleting the key's row, which would otherwise keep its group from being empty. A key whose header
 * is still buffered in memory is not harmed, because its links are added when that header is
 * written. @decryptor authenticates the row that shows a group to be empty, because a corrupt name
 * could otherwise cause the deletion of a link that is in use. */
int sr_links_prune(struct sr_lmdb *lmdb, struct sr_decryptor *decryptor, MDB_cursor *cursor,
                   struct sr_bytes links, struct sr_err *err);
/* Any thread: check that the index has all of @links. The scrub calls this for each indexed record,
 * because neither a get nor a scan would report a missing link. The digest of the links cannot
 * replace this, because the startup of a large database does not verify it. */
int sr_links_verify(const struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes links,
                    struct sr_err *err);

#endif
