/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the content of the tables when a database is opened.
 */
#include "storage/mvcc/lmdb/index_check.h"

#include "base/file.h"
#include "proto/file_names.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/lmdb/pages.h"

struct index {
    const struct sr_lmdb *lmdb;
    MDB_txn *txn;
    struct sr_decryptor decryptor;
    int64_t indexed;
    uint64_t sum;   /* of the hashes of the versions seen so far */
    uint64_t links; /* the same for links */
};

static int compare_names(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    const struct index *index = arg;

    return sr_name_compare(index->lmdb->codec, a.data, a.size, b.data, b.size);
}

static int check_entry(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct index *index = arg;
    struct sr_version version;
    SR_TRY(sr_idx_entry_decrypt(&index->decryptor, index->txn, sr_lmdb_val(key), sr_lmdb_val(value),
                                &version, err));

    if (version.mod_revision <= index->indexed) {
        index->sum +=
            sr_table_digest_version(&index->lmdb->digests, version.mod_revision, version.sub);
    } else if (version.mod_revision == SR_LINK_REVISION) {
        index->links += sr_table_digest_link(&index->lmdb->digests, sr_lmdb_val(key));
    }
    return SR_OK;
}

/* Adds the versions that are not indexed yet. The log's digest has already verified their keys. */
static int add_unindexed(struct index *index, struct sr_err *err)
{
    uint8_t from[SR_LOG_KEY_BYTES];
    MDB_val key = {sizeof(from), from};
    MDB_val value = {0};
    MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(index->txn, index->lmdb->log, &cursor);

    sr_log_key_pack(from, index->indexed + 1, 0, 0);
    while (code == 0 && (code = mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE)) == 0) {
        int64_t revision = (int64_t)sr_get_u64(key.mv_data);
        uint32_t sub = sr_get_u32((const uint8_t *)key.mv_data + 8);
        index->sum += sr_table_digest_version(&index->lmdb->digests, revision, sub);
        sr_log_key_pack(from, revision, sub + 1, 0);
        key = (MDB_val){sizeof(from), from};
    }
    mdb_cursor_close(cursor);
    return code == MDB_NOTFOUND ? SR_OK : sr_lmdb_failed(code, "read log", err);
}

static void index_close(struct index *index)
{
    sr_decryptor_close(&index->decryptor);
}

static int verify_index(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *path, int64_t indexed,
                        struct sr_err *err)
{
    SR_AUTO(index_close) struct index index = {.lmdb = lmdb, .txn = txn, .indexed = indexed};
    struct sr_pages_visitor visitor = {
        .compare = compare_names, .entry = check_entry, .arg = &index};
    SR_TRY(sr_table_digest_verify(&lmdb->digests, SR_DIGEST_LOG, txn, lmdb->log, err));

    sr_decryptor_init(&index.decryptor, lmdb);
    SR_TRY(sr_pages_check_table(path, "idx", &visitor, err));
    visitor.entry = NULL;
    SR_TRY(sr_pages_check_table(path, "entries", &visitor, err));
    SR_TRY(sr_table_digest_verify(&lmdb->digests, SR_DIGEST_ENTRIES, txn, lmdb->entries, err));
    SR_TRY(add_unindexed(&index, err));
    if (index.sum != lmdb->digests.sums[SR_DIGEST_LOG]) {
        return sr_err_set(err, SR_CORRUPT, "index and log do not have the same versions");
    }
    if (index.links != lmdb->digests.sums[SR_DIGEST_LINKS]) {
        return sr_err_set(err, SR_CORRUPT, "index: a link was removed or added");
    }
    return SR_OK;
}

static int verify_small_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_err *err)
{
    const struct sr_table_digests *digests = &lmdb->digests;
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_REQUEST, txn, lmdb->request, err));
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_CONTROL, txn, lmdb->control, err));

    if (!atomic_load(&lmdb->has_leases)) {
        return SR_OK;
    }
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_LEASE, txn, lmdb->lease, err));
    return sr_table_digest_verify(digests, SR_DIGEST_ATTACHED, txn, lmdb->attached, err);
}

int sr_verify_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                     struct sr_err *err)
{
    uint8_t from[SR_LOG_KEY_BYTES];

    const char *path = SR_PATH(dir, SR_FILE_DATABASE);
    SR_TRY(verify_small_tables(lmdb, txn, err));
    if (lmdb->fully_checked) {
        return verify_index(lmdb, txn, path, indexed, err);
    }
    /* Start one revision early, so that separator keys are checked against both of their sides. */
    sr_log_key_pack(from, indexed, 0, 0);
    return sr_pages_check_tail(path, "log", (struct sr_bytes){from, sizeof(from)}, err);
}
