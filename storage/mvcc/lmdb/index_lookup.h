/* SPDX-License-Identifier: Apache-2.0
 *
 * Lookups in the index that cannot be misled. LMDB finds a place by comparing names, and it trusts
 * them. If a name was altered after the file was checked, the search takes a wrong turn there and
 * ends next to that name. So each lookup checks the two neighbours of the place that it found. Both
 * must be authentic, lie on the correct side of the name, and be in undamaged pages.
 */
#ifndef SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H
#define SR_STORAGE_MVCC_LMDB_INDEX_LOOKUP_H

#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* Whether the leaf with @key has the structure of one. It is checked when the view comes to it, and
 * not for each of its entries. */
bool sr_index_page_is_intact(struct sr_view *view, const MDB_val *key);

/* Move @cursor, on the index, to the first entry at or after @wanted. Returns 0, MDB_NOTFOUND or
 * another LMDB code. With 0, *@wanted and *@ret_encrypted are the entry found, and
 * *@ret_version is its header.
 *
 * Look at @ret_status first. It is SR_OK, or SR_CORRUPT when the neighbours show that the place is
 * wrong; view->err then has the reason. */
int sr_index_lookup_seek(struct sr_view *view, MDB_cursor *cursor, MDB_val *wanted,
                         MDB_val *ret_encrypted, struct sr_version *ret_version, int *ret_status);

#endif
