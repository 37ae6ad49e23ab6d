/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and checks the "format" and "check" values. "format" is not trusted until "check" has
 * authenticated it.
 *
 * These two rows of the table `meta` keep a node from opening a database that it would misread:
 * that of another version, cluster, member, or keyring. "format" is unencrypted (lmdb_format.h
 * has its layout). "check" is an encrypted empty value with "format" as its associated data, so
 * only its authentication tag matters.
 */
#include "storage/mvcc/lmdb/lmdb_format.h"

#include <string.h>

#define FORMAT_BYTES       36
#define FORMAT_FEATURES_AT 12
#define FORMAT_DATA_KEY_AT 32
#define CHECK_AAD_PREFIX   "check"

#define FEATURES_KNOWN     (SR_STORE_LEASES | SR_STORE_AUDIT | SR_STORE_SUBJECTS | SR_STORE_LEVEL_2)

static const uint8_t magic[4] = {'S', 'R', 'D', 'B'};

/* The associated data starts with the row's name, as for all encrypted values of `meta`, so that no
 * other value can stand in for this one. */
static size_t check_aad(uint8_t out[sizeof(CHECK_AAD_PREFIX) + FORMAT_BYTES],
                        const uint8_t format[FORMAT_BYTES])
{
    memcpy(out, CHECK_AAD_PREFIX, sizeof(CHECK_AAD_PREFIX));
    memcpy(out + sizeof(CHECK_AAD_PREFIX), format, FORMAT_BYTES);
    return sizeof(CHECK_AAD_PREFIX) + FORMAT_BYTES;
}

/* Writes both values, because any change of "format" invalidates the old "check". */
static int put_format(struct sr_lmdb *lmdb, MDB_txn *txn, const uint8_t format[FORMAT_BYTES],
                      struct sr_err *err)
{
    uint8_t aad[sizeof(CHECK_AAD_PREFIX) + FORMAT_BYTES];
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    SR_TRY(sr_meta_put(lmdb, txn, "format", (struct sr_bytes){format, FORMAT_BYTES}, err));
    SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_META,
                            (struct sr_bytes){aad, check_aad(aad, format)}, (struct sr_bytes){0},
                            &encrypted, err));
    return sr_meta_put(lmdb, txn, "check", sr_buf_bytes(&encrypted), err);
}

int sr_lmdb_format_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_data_key_id, struct sr_err *err)
{
    uint8_t format[FORMAT_BYTES];

    /* All key names must be encrypted with one key to be comparable. Its ID is stored, because
     * the keyring's active key can change. */
    *ret_data_key_id = sr_keyring_active_id(options->keyring);
    memcpy(format, magic, sizeof(magic));
    sr_put_u32(format + 4, SR_STORE_FORMAT);
    sr_put_u32(format + 8, 0); /* compatible features: unknown ones may be ignored */
    sr_put_u32(format + FORMAT_FEATURES_AT, 0); /* incompatible: unknown ones are rejected */
    sr_put_u64(format + 16, options->cluster_id);
    sr_put_u64(format + 24, options->member_id);
    sr_put_u32(format + FORMAT_DATA_KEY_AT, *ret_data_key_id);
    return put_format(lmdb, txn, format, err);
}

static int copy_format(struct sr_lmdb *lmdb, MDB_txn *txn, uint8_t format[FORMAT_BYTES],
                       struct sr_err *err)
{
    MDB_val value;
    SR_TRY(sr_meta_get(lmdb, txn, "format", &value, err));
    if (value.mv_size != FORMAT_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: format has %zu bytes", value.mv_size);
    }
    /* The value is in LMDB's memory, which must not be modified. */
    memcpy(format, value.mv_data, FORMAT_BYTES);
    return SR_OK;
}

int sr_lmdb_format_has(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, bool *ret,
                       struct sr_err *err)
{
    uint8_t format[FORMAT_BYTES] = {0};
    SR_TRY(copy_format(lmdb, txn, format, err));
    *ret = (sr_get_u32(format + FORMAT_FEATURES_AT) & feature) != 0;
    return SR_OK;
}

/* A feature is set by the transaction that first writes its data. From then on, a version that
 * would ignore that data rejects the file. Setting it at creation would lock such a version out of
 * files that it can read. This relies on the authentication of "format" at open, and does not
 * repeat it. */
int sr_lmdb_format_add(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, struct sr_err *err)
{
    uint8_t format[FORMAT_BYTES];
    SR_TRY(copy_format(lmdb, txn, format, err));
    if ((sr_get_u32(format + FORMAT_FEATURES_AT) & feature) != 0) {
        return SR_OK;
    }
    sr_put_u32(format + FORMAT_FEATURES_AT, sr_get_u32(format + FORMAT_FEATURES_AT) | feature);
    return put_format(lmdb, txn, format, err);
}

static int check_format(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                        uint8_t ret_format[FORMAT_BYTES], struct sr_err *err)
{
    MDB_val value;
    struct sr_reader reader;
    uint32_t incompatible;
    uint32_t number;
    SR_TRY(sr_meta_get(lmdb, txn, "format", &value, err));
    /* These 8 bytes are the magic and the format number, which determines the rest of the
     * layout. */
    if (value.mv_size < 8 || memcmp(value.mv_data, magic, sizeof(magic)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "meta: not a Strongroom database");
    }
    reader = sr_reader_of(value.mv_data, value.mv_size);
    (void)sr_read_u32(&reader);
    number = sr_read_u32(&reader);
    /* This precedes the check of the size. Another format may have another size, and must not be
     * reported as corrupt. */
    if (number != SR_STORE_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "database has format %u, but this version supports %u",
                          (unsigned)number, (unsigned)SR_STORE_FORMAT);
    }
    if (value.mv_size != FORMAT_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: format has %zu bytes", value.mv_size);
    }
    (void)sr_read_u32(&reader); /* compatible features may be ignored; "check" covers them */
    incompatible = sr_read_u32(&reader) & ~FEATURES_KNOWN;
    if (incompatible != 0) {
        return sr_err_set(err, SR_FORMAT,
                          "database uses features %#x that this version does not support",
                          (unsigned)incompatible);
    }
    /* The applied index in a database is meaningful only with the Raft log beside which it was
     * written. The file of another owner is misplaced but may be intact, so the status is not
     * SR_CORRUPT. */
    if (sr_read_u64(&reader) != options->cluster_id) {
        return sr_err_set(err, SR_REJECTED, "database belongs to another cluster");
    }
    if (sr_read_u64(&reader) != options->member_id) {
        return sr_err_set(err, SR_REJECTED, "database belongs to another member");
    }
    memcpy(ret_format, value.mv_data, FORMAT_BYTES);
    return SR_OK;
}

/* Checks that the keyring can decrypt the database, and that @format is authentic. This must
 * precede any use of the index, whose comparator decrypts names and would misorder them with a
 * wrong key. */
static int check_key(struct sr_lmdb *lmdb, MDB_txn *txn, const uint8_t format[FORMAT_BYTES],
                     struct sr_err *err)
{
    uint8_t aad[sizeof(CHECK_AAD_PREFIX) + FORMAT_BYTES];
    struct sr_decryptor decryptor;
    uint8_t nothing[1];
    MDB_val value;
    SR_TRY(sr_meta_get(lmdb, txn, "check", &value, err));
    /* Decrypting a longer value could overflow `nothing`. */
    if (value.mv_size != SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: check has %zu bytes", value.mv_size);
    }
    sr_decryptor_init(&decryptor, lmdb);
    int status = sr_value_decrypt(&decryptor, txn, SR_DOMAIN_META,
                                  (struct sr_bytes){aad, check_aad(aad, format)},
                                  (struct sr_bytes){value.mv_data, value.mv_size}, nothing, err);
    sr_decryptor_close(&decryptor);
    /* A failed authentication cannot distinguish a wrong key from altered bytes. */
    if (status == SR_CORRUPT) {
        return sr_err_set(err, SR_KEY,
                          "the keyring does not match the database, or the database was altered");
    }
    return status;
}

int sr_lmdb_format_check(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_features, uint32_t *ret_data_key_id, struct sr_err *err)
{
    uint8_t format[FORMAT_BYTES];
    /* The unauthenticated fields can only cause a rejection. They come first, because the
     * database of another member would otherwise be reported merely as having the wrong key. */
    SR_TRY(check_format(lmdb, txn, options, format, err));
    SR_TRY(check_key(lmdb, txn, format, err));
    *ret_features = sr_get_u32(format + FORMAT_FEATURES_AT);
    *ret_data_key_id = sr_get_u32(format + FORMAT_DATA_KEY_AT);
    return SR_OK;
}
