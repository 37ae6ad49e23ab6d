/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts a version's name and header, and stores them. The links of a long key go into the same
 * transaction, because a scan would miss the row without them.
 */
#include "storage/mvcc/lmdb/index_row.h"

#include "storage/mvcc/lmdb/links.h"

int sr_index_row_put(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes key,
                     const struct sr_version *version, unsigned flags, struct sr_buf *scratch,
                     struct sr_err *err)
{
    struct sr_idx_key idx_key;

    sr_buf_clear(scratch);
    idx_key.encrypted_name_size = sr_name_encrypt_links(lmdb->codec, key, scratch, idx_key.bytes);
    sr_idx_key_set_revision(&idx_key, version->mod_revision);
    SR_TRY(sr_links_add(lmdb, cursor, sr_buf_bytes(scratch), err));
    SR_TRY(sr_header_encrypt(lmdb, mdb_cursor_txn(cursor),
                             (struct sr_bytes){idx_key.bytes, idx_key.encrypted_name_size}, version,
                             scratch, err));
    MDB_val name = sr_idx_key_val(&idx_key);
    MDB_val header = {scratch->size, scratch->data};
    int code = mdb_cursor_put(cursor, &name, &header, flags);
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write index", err);
}
