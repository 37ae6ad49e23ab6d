/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides index lookups that detect tampering. LMDB trusts the names that it compares, so a name
 * altered after the file was checked misdirects the search, which then ends next to that name. Each
 * lookup therefore checks both neighbors of the position found: they must be authentic, on the
 * correct side of the name, and in intact pages.
 *
 * The index is the LMDB table with the header of each version, ordered by encrypted name.
 * Checking only the row found would not suffice: a misdirected search finds an authentic row,
 * and the caller would return an old version or report that the key does not exist. A row that
 * was removed cleanly is detected only by the table digests. Call these on the thread of the
 * view, after sr_lmdb_enter, which gives LMDB's comparator the key of the names.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H
#define SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H

#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* Whether the leaf that holds @key is well formed. The view remembers the last intact leaf, which
 * cannot change within its transaction, so further rows of it need no check. @key must be one that
 * LMDB has returned in this view, because its address identifies the leaf. A scan calls this for
 * rows that it reaches without a seek. Decryption authenticates such a row, but corruption of the
 * page around it could hide other rows. This also drives the read-ahead of the scan. It does not
 * set view->err, because the table `entries` uses it too, and the caller names the table. */
bool sr_index_page_is_intact(struct sr_view *view, const MDB_val *key);

/* Moves @cursor to the first index entry at or after @wanted. Returns 0, MDB_NOTFOUND, or another
 * LMDB code. On 0, *@wanted and *@ret_encrypted are the entry, and *@ret_version is its header. The
 * entry may have a later name, which a scan needs and a get must test for. It points into LMDB's
 * map, and is valid during the view's transaction. After any other outcome, the cursor may be on a
 * neighbor, so seek again before stepping.
 *
 * Check @ret_status first: it is SR_OK, SR_CORRUPT if the neighbors show that the position is
 * wrong, or another error of their decryption, such as SR_KEY. The reason is in view->err. It is
 * separate from the result, because it can accompany both 0 and MDB_NOTFOUND. */
int sr_index_lookup_seek(struct sr_view *view, MDB_cursor *cursor, MDB_val *wanted,
                         MDB_val *ret_encrypted, struct sr_version *ret_version, int *ret_status);

#endif
