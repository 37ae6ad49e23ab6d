/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/mvcc/index_check.h"

#include <limits.h>
#include <stdio.h>

#include "storage/mvcc/pages.h"
#include "storage/mvcc/record.h"

struct index {
    const struct sr_lmdb *lmdb;
    MDB_txn *txn;
    struct sr_decryptor decryptor;
};

static int compare_names(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    const struct index *index = arg;

    return sr_key_compare(index->lmdb->codec, a.data, a.size, b.data, b.size);
}

static int check_entry(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct index *index = arg;
    struct sr_version version;

    return sr_idx_entry_open(&index->decryptor, index->txn, sr_lmdb_val(key), sr_lmdb_val(value),
                             &version, err);
}

int sr_verify_index(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *path, struct sr_err *err)
{
    struct index index = {.lmdb = lmdb, .txn = txn};
    struct sr_pages_visitor visitor = {
        .compare = compare_names, .entry = check_entry, .arg = &index};
    int status;

    sr_decryptor_init(&index.decryptor, lmdb);
    status = sr_pages_check_table(path, "idx", &visitor, err);
    sr_decryptor_close(&index.decryptor);
    return status;
}

int sr_verify_unindexed(const char *dir, int64_t indexed, struct sr_err *err)
{
    uint8_t from[SR_LOG_KEY_BYTES];
    char path[PATH_MAX];

    if (snprintf(path, sizeof(path), "%s/data.mdb", dir) >= PATH_MAX) {
        return sr_err_set(err, SR_INVALID, "path is too long");
    }
    /* One revision early, so that the separators on the way meet the keys on both of their sides.
     */
    sr_log_key_pack(from, indexed, 0, 0);
    return sr_pages_check_tail(path, "log", (struct sr_bytes){from, sizeof(from)}, err);
}
