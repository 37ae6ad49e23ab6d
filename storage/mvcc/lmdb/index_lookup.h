/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides index lookups that detect tampering. LMDB trusts the names that it compares, so a name
 * altered after the file was checked misdirects the search, which then ends next to that name. Each
 * lookup therefore checks both neighbors of the position found: they must be authentic, on the
 * correct side of the name, and in intact pages.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H
#define SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H

#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* Whether the leaf that holds @key is well formed. Checked when the view enters the leaf, not for
 * each entry. */
bool sr_index_page_is_intact(struct sr_view *view, const MDB_val *key);

/* Moves @cursor to the first index entry at or after @wanted. Returns 0, MDB_NOTFOUND, or another
 * LMDB code. On 0, *@wanted and *@ret_encrypted are the entry, and *@ret_version is its header.
 *
 * Check @ret_status first: it is SR_OK, or SR_CORRUPT if the neighbors show that the position is
 * wrong, with the reason in view->err. */
int sr_index_lookup_seek(struct sr_view *view, MDB_cursor *cursor, MDB_val *wanted,
                         MDB_val *ret_encrypted, struct sr_version *ret_version, int *ret_status);

#endif
