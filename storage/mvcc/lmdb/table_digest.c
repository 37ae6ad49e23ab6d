/* SPDX-License-Identifier: Apache-2.0
 *
 * Hashes rows with SipHash-2-4, and maintains and verifies the sums.
 */
#include "storage/mvcc/lmdb/table_digest.h"

#include <string.h>

#include "base/check.h"
#include "storage/mvcc/lmdb/record.h"

static uint64_t hash_bytes(const struct sr_table_digests *digests, const void *data, size_t size)
{
    return sr_siphash(digests->key, (struct sr_bytes){data, size});
}

uint64_t sr_table_digest_version(const struct sr_table_digests *digests, int64_t revision,
                                 uint32_t sub)
{
    uint8_t key[SR_LOG_KEY_BYTES];
    sr_log_key_pack(key, revision, sub, 0);
    return hash_bytes(digests, key, sizeof(key));
}

uint64_t sr_table_digest_link(const struct sr_table_digests *digests, MDB_val key)
{
    return hash_bytes(digests, key.mv_data, key.mv_size);
}

static uint64_t hash_with_tag(const struct sr_table_digests *digests, MDB_val key, MDB_val value)
{
    if (sr_bytes_equal((struct sr_bytes){key.mv_data, key.mv_size}, sr_bytes_of("state"))) {
        return 0;
    }
    uint8_t both[8 + SR_AEAD_TAG_BYTES] = {0};
    size_t size = value.mv_size < SR_AEAD_TAG_BYTES ? value.mv_size : SR_AEAD_TAG_BYTES;
    sr_put_u64(both, hash_bytes(digests, key.mv_data, key.mv_size));
    memcpy(both + 8, (const uint8_t *)value.mv_data + value.mv_size - size, size);
    return hash_bytes(digests, both, sizeof(both));
}

/* Whether a row of @table can be replaced, so that its key does not determine its value. */
static bool covers_tag(enum sr_digest_table table)
{
    return table == SR_DIGEST_META || table == SR_DIGEST_ENTRIES || table == SR_DIGEST_CONTROL;
}

static uint64_t hash_row(const struct sr_table_digests *digests, enum sr_digest_table table,
                         MDB_val key, MDB_val value)
{
    const uint8_t *bytes = key.mv_data;
    if (covers_tag(table)) {
        return hash_with_tag(digests, key, value);
    }
    /* The first chunk of a record determines the size of those that follow. */
    if (table == SR_DIGEST_LOG && key.mv_size == SR_LOG_KEY_BYTES &&
        (bytes[SR_LOG_KEY_BYTES - 2] | bytes[SR_LOG_KEY_BYTES - 1]) != 0) {
        return 0;
    }
    return hash_bytes(digests, bytes, key.mv_size);
}

int sr_table_digest_put(struct sr_table_digests *digests, enum sr_digest_table table, MDB_txn *txn,
                        MDB_dbi dbi, MDB_val key, MDB_val value)
{
    digests->sums[table] += hash_row(digests, table, key, value);
    MDB_val existing = value;
    int code = mdb_put(txn, dbi, &key, &existing, MDB_NOOVERWRITE);
    if (code != MDB_KEYEXIST) {
        return code;
    }
    digests->sums[table] -= hash_row(digests, table, key, existing);
    return mdb_put(txn, dbi, &key, &value, 0);
}

int sr_table_digest_delete(struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, MDB_val key)
{
    MDB_val value = {0};
    int code = mdb_get(txn, dbi, &key, &value);
    if (code != 0) {
        return code;
    }
    digests->sums[table] -= hash_row(digests, table, key, value);
    return mdb_del(txn, dbi, &key, NULL);
}

void sr_table_digest_remove(struct sr_table_digests *digests, enum sr_digest_table table,
                            MDB_val key)
{
    sr_check(!covers_tag(table));
    digests->sums[table] -= hash_row(digests, table, key, (MDB_val){0});
}

int sr_table_digest_verify(const struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, struct sr_err *err)
{
    static const char *const names[SR_DIGEST_TABLES] = {"meta",    "log",     "lease",  "attached",
                                                        "request", "entries", "control"};
    MDB_cursor *cursor = NULL;
    MDB_val key = {0};
    MDB_val value = {0};
    uint64_t sum = 0;
    int code = mdb_cursor_open(txn, dbi, &cursor);
    while (code == 0 && (code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) == 0) {
        sum += hash_row(digests, table, key, value);
    }
    mdb_cursor_close(cursor);
    if (code != MDB_NOTFOUND) {
        return sr_lmdb_failed(code, names[table], err);
    }
    return sum == digests->sums[table]
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "%s: a row was removed, added, or replaced",
                            names[table]);
}
