/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes, deletes, and checks the index rows that lead a scan to long keys (links). Writing and
 * deleting begin at a key's last link and stop early: if a link exists, so do all links before it.
 *
 * A name that is too long for an LMDB key is split into parts, of which all but the last are
 * links. The rows that continue a link are its group, and share a prefix derived from it. Keys
 * with a common prefix share links. A link's row must exist as long as its group has a row:
 * without it, gets would still find those keys, but scans would silently skip them.
 */
#include "storage/mvcc/lmdb/links.h"

/* Set @row to the key of the link that ends at offset @end of @links. */
static MDB_val row_of(struct sr_idx_key *row, struct sr_bytes links, size_t end)
{
    memcpy(row->bytes, links.data + end - SR_LINK_BYTES, SR_LINK_BYTES);
    row->encrypted_name_size = SR_LINK_BYTES;
    sr_idx_key_set_revision(row, SR_LINK_REVISION);
    return sr_idx_key_val(row);
}

static int lookup_failed(int code, struct sr_err *err)
{
    return code == MDB_NOTFOUND ? sr_err_set(err, SR_CORRUPT, "index: missing link for a long key")
                                : sr_lmdb_failed(code, "read index", err);
}

static int put_link(struct sr_lmdb *lmdb, MDB_cursor *cursor, MDB_val key, struct sr_err *err)
{
    /* A link has no content. It gets a header so that readers can authenticate it like any other
     * row, and a revision that no version has, by which a scan recognizes it. */
    static const struct sr_version version = {.mod_revision = SR_LINK_REVISION, .tombstone = true};
    SR_AUTO(sr_buf_close) struct sr_buf header = {0};
    SR_TRY(sr_header_encrypt(lmdb, mdb_cursor_txn(cursor),
                             (struct sr_bytes){key.mv_data, SR_LINK_BYTES}, &version, &header,
                             err));

    MDB_val value = {header.size, header.data};
    /* The digest reveals a removed link. The count is subtracted from the index's rows to get the
     * number of versions. Both may change before the write, because the flush restores them if its
     * transaction fails. */
    lmdb->digests.sums[SR_DIGEST_LINKS] += sr_table_digest_link(&lmdb->digests, key);
    lmdb->digests.sums[SR_DIGEST_LINK_COUNT]++;
    int code = mdb_cursor_put(cursor, &key, &value, MDB_NOOVERWRITE);
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "write index", err);
}

/* Writing the last link first breaks the invariant only within the transaction, which the caller
 * aborts after an error. A key whose links all exist costs one lookup. */
int sr_links_add(struct sr_lmdb *lmdb, MDB_cursor *cursor, struct sr_bytes links,
                 struct sr_err *err)
{
    for (size_t end = links.size; end > 0; end -= SR_LINK_BYTES) {
        struct sr_idx_key row;
        MDB_val key = row_of(&row, links, end);
        MDB_val value;
        int code = mdb_cursor_get(cursor, &key, &value, MDB_SET);
        if (code != MDB_NOTFOUND) {
            return code == 0 ? SR_OK : lookup_failed(code, err);
        }
        SR_TRY(put_link(lmdb, cursor, key, err));
    }
    return SR_OK;
}

/* SR_OK if the group of @link has a row; SR_NOT_FOUND, without @err, if it is empty. */
static int find_group(struct sr_decryptor *decryptor, MDB_cursor *cursor, const uint8_t *link,
                      struct sr_err *err)
{
    struct sr_idx_key group = {.encrypted_name_size = SR_GROUP_BYTES};
    struct sr_version version;
    MDB_val value;

    sr_name_group(decryptor->lmdb->codec, link, group.bytes);
    /* The bare prefix sorts before all rows of the group, so one seek finds the first of them, or a
     * row beyond the group if it is empty. */
    sr_idx_key_set_first(&group);
    MDB_val key = sr_idx_key_val(&group);
    int code = mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE);
    if (code != 0) {
        return code == MDB_NOTFOUND ? SR_NOT_FOUND : lookup_failed(code, err);
    }
    /* The header is not needed, but the name must be authentic. A corrupt one would make the
     * group look empty, and a link that is in use would be deleted. */
    SR_TRY(sr_idx_entry_decrypt(decryptor, mdb_cursor_txn(cursor), key, value, &version, err));
    return key.mv_size > SR_GROUP_BYTES && memcmp(key.mv_data, group.bytes, SR_GROUP_BYTES) == 0
               ? SR_OK
               : SR_NOT_FOUND;
}

/* Compaction calls this after deleting a row of the key. The links existed for that row, so a
 * missing one is corruption. Keys whose headers are still buffered in memory need no links yet, and
 * sr_links_add writes them again with those headers. */
int sr_links_prune(struct sr_lmdb *lmdb, struct sr_decryptor *decryptor, MDB_cursor *cursor,
                   struct sr_bytes links, struct sr_err *err)
{
    for (size_t end = links.size; end > 0; end -= SR_LINK_BYTES) {
        struct sr_idx_key row;
        MDB_val key = row_of(&row, links, end);
        MDB_val value;
        /* Deleting a link can empty the group of the link before it, which the next round
         * checks. */
        int status = find_group(decryptor, cursor, row.bytes, err);
        if (status != SR_NOT_FOUND) {
            return status;
        }
        int code = mdb_cursor_get(cursor, &key, &value, MDB_SET);
        if (code != 0) {
            return lookup_failed(code, err);
        }
        lmdb->digests.sums[SR_DIGEST_LINKS] -= sr_table_digest_link(&lmdb->digests, key);
        lmdb->digests.sums[SR_DIGEST_LINK_COUNT]--;
        code = mdb_cursor_del(cursor, 0);
        if (code != 0) {
            return sr_lmdb_failed(code, "compaction: remove link", err);
        }
    }
    return SR_OK;
}

/* This checks every link, because it cannot assume the invariant that it verifies. The direction
 * does not matter here. The rows are not decrypted, because the caller, the scrub, authenticates
 * them in its walk of the index. */
int sr_links_verify(const struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes links,
                    struct sr_err *err)
{
    /* The comparator of the index takes its cipher from a thread-local variable. */
    sr_lmdb_enter(lmdb);
    for (size_t end = links.size; end > 0; end -= SR_LINK_BYTES) {
        struct sr_idx_key row;
        MDB_val key = row_of(&row, links, end);
        MDB_val value;
        int code = mdb_get(txn, lmdb->idx, &key, &value);
        if (code != 0) {
            return lookup_failed(code, err);
        }
    }
    return SR_OK;
}
