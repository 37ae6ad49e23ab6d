/* SPDX-License-Identifier: Apache-2.0
 *
 * Hashes rows with SipHash-2-4, and maintains and verifies the sums.
 *
 * Encryption authenticates each row of LMDB, but does not reveal one that was removed or
 * replaced by an older one. So each table has a digest: the sum, modulo 2^64, of a secretly
 * keyed hash of each row. A write adds the new row and subtracts the old one. The sums are never
 * recomputed from the file, which would make a modified table valid. They change before the
 * commit, so the flush restores them after any failure.
 */
#include "storage/mvcc/lmdb/table_digest.h"

#include <string.h>

#include "base/check.h"
#include "storage/mvcc/lmdb/pages.h"
#include "storage/mvcc/lmdb/record.h"

static uint64_t hash_bytes(const struct sr_table_digests *digests, const void *data, size_t size)
{
    return sr_siphash(digests->key, (struct sr_bytes){data, size});
}

/* This equals hash_row for the first row of the version's record. The index can thus be compared
 * with the log's digest too. */
uint64_t sr_table_digest_version(const struct sr_table_digests *digests, int64_t revision,
                                 uint32_t sub)
{
    uint8_t key[SR_LOG_KEY_BYTES];
    sr_log_key_pack(key, revision, sub, 0);
    return hash_bytes(digests, key, sizeof(key));
}

/* A link is an index row that leads scans to keys that are too long for LMDB. It is not a version,
 * so the log's digest would not reveal its removal. */
uint64_t sr_table_digest_link(const struct sr_table_digests *digests, MDB_val key)
{
    return hash_bytes(digests, key.mv_data, key.mv_size);
}

/* The authentication tag at the end of a value identifies its ciphertext, so the rest need not
 * be hashed. */
static uint64_t hash_with_tag(const struct sr_table_digests *digests, MDB_val key, MDB_val value)
{
    /* This row of `meta` contains the digests, and so cannot be part of one. Its own encryption
     * authenticates it, and an older copy has sums that do not match the tables that have changed
     * since. */
    if (sr_bytes_equal((struct sr_bytes){key.mv_data, key.mv_size}, sr_bytes_of("state"))) {
        return 0;
    }
    uint8_t both[8 + SR_AEAD_TAG_BYTES] = {0};
    /* A corrupt value may be shorter than a tag. */
    size_t size = value.mv_size < SR_AEAD_TAG_BYTES ? value.mv_size : SR_AEAD_TAG_BYTES;
    /* The key and the tag go into one hash. With a separate term for each, swapping the values of
     * two rows would leave the sum unchanged. */
    sr_put_u64(both, hash_bytes(digests, key.mv_data, key.mv_size));
    memcpy(both + 8, (const uint8_t *)value.mv_data + value.mv_size - size, size);
    return hash_bytes(digests, both, sizeof(both));
}

/* Whether a row of @table can be replaced, so that its key does not determine its value. An
 * attacker could put back an older value of such a row, which is authentic, so the hash must cover
 * the value too. In the other tables, encryption binds the only possible content to its key. */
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
    /* A record is split into rows called chunks, whose keys end with their number. It counts once,
     * by its chunk 0, so that its hash does not depend on how it was split. If a later chunk is
     * missing, the record fails authentication. A key of the wrong size is hashed, and so shows up
     * as an added row. */
    if (table == SR_DIGEST_LOG && key.mv_size == SR_LOG_KEY_BYTES &&
        (bytes[SR_LOG_KEY_BYTES - 2] | bytes[SR_LOG_KEY_BYTES - 1]) != 0) {
        return 0;
    }
    return hash_bytes(digests, bytes, key.mv_size);
}

int sr_table_digest_put_near(struct sr_table_digests *digests, enum sr_digest_table table,
                             MDB_cursor *cursor, MDB_val key, MDB_val value)
{
    digests->sums[table] += hash_row(digests, table, key, value);
    /* If the row exists, MDB_NOOVERWRITE returns its value, whose hash must be subtracted. The
     * cursor is then on that row, so either case takes only this one search. */
    MDB_val existing = value;
    int code = mdb_cursor_put(cursor, &key, &existing, MDB_NOOVERWRITE);
    if (code != MDB_KEYEXIST) {
        return code;
    }
    digests->sums[table] -= hash_row(digests, table, key, existing);
    return mdb_cursor_put(cursor, &key, &value, MDB_CURRENT);
}

int sr_table_digest_put(struct sr_table_digests *digests, enum sr_digest_table table, MDB_txn *txn,
                        MDB_dbi dbi, MDB_val key, MDB_val value)
{
    MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(txn, dbi, &cursor);
    code = code == 0 ? sr_table_digest_put_near(digests, table, cursor, key, value) : code;
    mdb_cursor_close(cursor);
    return code;
}

int sr_table_digest_append(struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_cursor *cursor, MDB_val key, MDB_val value)
{
    digests->sums[table] += hash_row(digests, table, key, value);
    return mdb_cursor_put(cursor, &key, &value, MDB_APPEND);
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

/* This is for callers that delete the row themselves, such as through a cursor, and saves them a
 * search. */
void sr_table_digest_remove(struct sr_table_digests *digests, enum sr_digest_table table,
                            MDB_val key)
{
    /* The other tables need the old value, which sr_table_digest_delete reads. */
    sr_check(!covers_tag(table));
    digests->sums[table] -= hash_row(digests, table, key, (MDB_val){0});
}

static const char *const names[SR_DIGEST_TABLES] = {"meta",    "log",     "lease",  "attached",
                                                    "request", "entries", "control"};

static int compare_sum(const struct sr_table_digests *digests, enum sr_digest_table table,
                       uint64_t sum, struct sr_err *err)
{
    return sum == digests->sums[table]
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "%s: a row was removed, added, or replaced",
                            names[table]);
}

struct log_sum {
    const struct sr_table_digests *digests;
    uint64_t sum;
};

static int add_log_row(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct log_sum *log = arg;

    (void)err;
    log->sum += hash_row(log->digests, SR_DIGEST_LOG, sr_lmdb_val(key), sr_lmdb_val(value));
    return SR_OK;
}

int sr_table_digest_verify_file(const struct sr_table_digests *digests, const char *path,
                                struct sr_err *err)
{
    struct log_sum log = {.digests = digests};
    const struct sr_pages_visitor visitor = {.entry = add_log_row, .arg = &log};

    SR_TRY(sr_pages_check_with_log(path, &visitor, err));
    return compare_sum(digests, SR_DIGEST_LOG, log.sum, err);
}

int sr_table_digest_verify(const struct sr_table_digests *digests, enum sr_digest_table table,
                           MDB_txn *txn, MDB_dbi dbi, struct sr_err *err)
{
    /* Links share the index with versions, so the sum of that table's rows would not match.
     * index_check.c sums the links separately. */
    sr_check(table < SR_DIGEST_LINKS);
    MDB_cursor *cursor = NULL;
    MDB_val key = {0};
    MDB_val value = {0};
    uint64_t sum = 0;
    struct sr_read_ahead ahead = {0};
    MDB_stat stat = {0};
    int code = mdb_stat(txn, dbi, &stat);
    code = code == 0 ? mdb_cursor_open(txn, dbi, &cursor) : code;
    while (code == 0 && (code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) == 0) {
        /* A table that exceeds the page cache would otherwise be read one page at a time. */
        sr_read_ahead(&ahead, key.mv_data, stat.ms_psize);
        sum += hash_row(digests, table, key, value);
    }
    mdb_cursor_close(cursor);
    if (code != MDB_NOTFOUND) {
        return sr_lmdb_failed(code, names[table], err);
    }
    return compare_sum(digests, table, sum, err);
}
