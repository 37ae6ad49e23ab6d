/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the content of the tables when a database is opened.
 *
 * Encryption authenticates a row, but not that it is present: removing a row of the index would
 * bring back an older value. So each table is compared with its digest, a sum of keyed hashes of
 * its rows that is stored in the encrypted state.
 *
 * The index has no digest for its versions. It has the same ones as the log table up to the
 * revision `indexed`, so its sum, plus that of the later records, must equal the log's digest.
 * Its other rows are the links of long keys, which have a digest of their own.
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

/* Decrypting the header authenticates the name, which the hash of a version does not cover. It also
 * yields sub, the position within the revision, which the hash needs. */
static int check_entry(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct index *index = arg;
    struct sr_version version;
    SR_TRY(sr_idx_entry_decrypt(&index->decryptor, index->txn, sr_lmdb_val(key), sr_lmdb_val(value),
                                &version, err));

    /* The index may have some later versions, from a partly written buffer. add_unindexed counts
     * all of those, so they must not be counted here. A missing one does no harm, because startup
     * rebuilds them all from the log. The revision of a link is above that of any version. */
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
        /* In a partly staged snapshot, this is the whole table. */
        sr_read_ahead(&index->decryptor.log_ahead, key.mv_data, index->lmdb->page_bytes);
        int64_t revision = (int64_t)sr_get_u64(key.mv_data);
        uint32_t sub = sr_get_u32((const uint8_t *)key.mv_data + 8);
        index->sum += sr_table_digest_version(&index->lmdb->digests, revision, sub);
        /* A record can have several rows, but counts once, so seek to the next record. */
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

/* The rows of `entries` are not headers. Its digest covers their keys and authentication tags. */
int sr_verify_entries(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, struct sr_err *err)
{
    struct index index = {.lmdb = lmdb};
    const struct sr_pages_visitor visitor = {.compare = compare_names, .arg = &index};
    SR_TRY(sr_pages_check_table(SR_PATH(dir, SR_FILE_DATABASE), "entries", &visitor, err));
    return sr_table_digest_verify(&lmdb->digests, SR_DIGEST_ENTRIES, txn, lmdb->entries, err);
}

/* The digest of the log must have been verified, because add_unindexed parses its keys without
 * checking their sizes. */
static int verify_index(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                        struct sr_err *err)
{
    SR_AUTO(index_close) struct index index = {.lmdb = lmdb, .txn = txn, .indexed = indexed};
    struct sr_pages_visitor visitor = {
        .compare = compare_names, .entry = check_entry, .arg = &index};

    sr_decryptor_init(&index.decryptor, lmdb);
    /* The first check of the pages ran before the key of the names was available, and so could not
     * verify the order of these two tables. A scan through LMDB would not do, because it does not
     * see the separator keys in branch pages, which direct searches. */
    SR_TRY(sr_pages_check_table(SR_PATH(dir, SR_FILE_DATABASE), "idx", &visitor, err));
    SR_TRY(sr_verify_entries(lmdb, txn, dir, err));
    SR_TRY(add_unindexed(&index, err));
    if (index.sum != lmdb->digests.sums[SR_DIGEST_LOG]) {
        return sr_err_set(err, SR_CORRUPT, "index and log do not have the same versions");
    }
    if (index.links != lmdb->digests.sums[SR_DIGEST_LINKS]) {
        return sr_err_set(err, SR_CORRUPT, "index: a link was removed or added");
    }
    return SR_OK;
}

/* These are checked at every start. Their readers could not notice a missing row, such as that of a
 * lease or a deleted user. `meta` was verified when the state was read. The audit log is a hash
 * chain and needs no digest, and a missing row of `epoch` fails the decryption of its values. */
static int verify_small_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_err *err)
{
    const struct sr_table_digests *digests = &lmdb->digests;
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_REQUEST, txn, lmdb->request, err));
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_CONTROL, txn, lmdb->control, err));

    /* The lease tables are created with the first lease. */
    if (!atomic_load(&lmdb->has_leases)) {
        return SR_OK;
    }
    SR_TRY(sr_table_digest_verify(digests, SR_DIGEST_LEASE, txn, lmdb->lease, err));
    return sr_table_digest_verify(digests, SR_DIGEST_ATTACHED, txn, lmdb->attached, err);
}

int sr_verify_file(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                   struct sr_err *err)
{
    SR_TRY(sr_table_digest_verify_file(&lmdb->digests, SR_PATH(dir, SR_FILE_DATABASE), err));
    SR_TRY(verify_small_tables(lmdb, txn, err));
    return verify_index(lmdb, txn, dir, indexed, err);
}

int sr_verify_tables(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *dir, int64_t indexed,
                     struct sr_err *err)
{
    uint8_t from[SR_LOG_KEY_BYTES];

    const char *path = SR_PATH(dir, SR_FILE_DATABASE);
    SR_TRY(verify_small_tables(lmdb, txn, err));
    if (lmdb->fully_checked) {
        SR_TRY(sr_table_digest_verify(&lmdb->digests, SR_DIGEST_LOG, txn, lmdb->log, err));
        return verify_index(lmdb, txn, dir, indexed, err);
    }
    /* The file is too large for a full check. The scrub later compares the index with the log, but
     * not `entries` with its digest. Check only the end of the log, from which the rest of the
     * index is about to be rebuilt. Start one revision early, so that separator keys are checked
     * against both of their sides. */
    sr_log_key_pack(from, indexed, 0, 0);
    return sr_pages_check_tail(path, "log", (struct sr_bytes){from, sizeof(from)}, err);
}
