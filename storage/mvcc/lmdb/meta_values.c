/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes the named values of the `meta` table. All are encrypted except "format", which
 * must be readable without the right key, so that the file of another version or member gets a
 * precise error.
 *
 * The table has the state other than keys, such as the applied index and the users. Each value is
 * encrypted with its name as associated data, so that values cannot be swapped. That does not
 * reveal a value that was removed or replaced by an older one; without "users", for example,
 * authentication would be off. So every write also updates the table's digest, a sum of keyed
 * hashes of its rows. The value "state" holds the digests of this and other tables, and so cannot
 * be part of one. An older "state" is detected if its digests differ from the tables, but a
 * rollback of the entire file is not detected here.
 */
#include "storage/mvcc/lmdb/lmdb.h"

/* This is for values that must exist, so a missing one is corruption. */
int sr_meta_get(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *name, MDB_val *ret,
                struct sr_err *err)
{
    MDB_val key = sr_lmdb_val(sr_bytes_of(name));
    int status = mdb_get(txn, lmdb->meta, &key, ret);

    if (status == MDB_NOTFOUND) {
        return sr_err_set(err, SR_CORRUPT, "meta: %s is missing", name);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "read meta", err);
}

/* Stores @value as it is, which suits "format" and values that the caller has encrypted. The digest
 * changes at once, even on an error, so the caller must restore lmdb->digests unless @txn
 * commits. */
int sr_meta_put(struct sr_lmdb *lmdb, MDB_txn *txn, const char *name, struct sr_bytes value,
                struct sr_err *err)
{
    int status = sr_table_digest_put(&lmdb->digests, SR_DIGEST_META, txn, lmdb->meta,
                                     sr_lmdb_val(sr_bytes_of(name)), sr_lmdb_val(value));

    return status == 0 ? SR_OK : sr_lmdb_failed(status, "write meta", err);
}

int sr_meta_put_encrypted(struct sr_lmdb *lmdb, MDB_txn *txn, const char *name,
                          struct sr_bytes plain, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    SR_TRY(sr_value_encrypt(lmdb, txn, SR_DOMAIN_META, sr_bytes_of(name), plain, &encrypted, err));
    return sr_meta_put(lmdb, txn, name, sr_buf_bytes(&encrypted), err);
}

/* Callers also use this to test for an optional value, so a missing one does not set @err. */
int sr_meta_plaintext_size(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *name,
                           size_t *ret_size, struct sr_err *err)
{
    MDB_val key = sr_lmdb_val(sr_bytes_of(name));
    MDB_val encrypted;
    int status = mdb_get(txn, lmdb->meta, &key, &encrypted);

    if (status == MDB_NOTFOUND) {
        return SR_NOT_FOUND;
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "read meta", err);
    }
    /* The subtraction below would otherwise wrap around, and callers allocate a buffer of the
     * resulting size. */
    if (encrypted.mv_size < SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: %s is too short (%zu bytes)", name,
                          encrypted.mv_size);
    }
    *ret_size = encrypted.mv_size - SR_ENCRYPTED_OVERHEAD_BYTES;
    return SR_OK;
}

int sr_meta_get_decrypted(struct sr_decryptor *decryptor, MDB_txn *txn, const char *name,
                          uint8_t *out, size_t size, struct sr_err *err)
{
    MDB_val encrypted;
    SR_TRY(sr_meta_get(decryptor->lmdb, txn, name, &encrypted, err));
    /* The size comes from the disk. A longer value would overflow @out, and a shorter one would
     * leave part of it unset. */
    if (encrypted.mv_size != size + SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "meta: %s is too short (%zu bytes)", name,
                          encrypted.mv_size);
    }
    SR_TRY_PREFIX(sr_value_decrypt(decryptor, txn, SR_DOMAIN_META, sr_bytes_of(name),
                                   (struct sr_bytes){encrypted.mv_data, encrypted.mv_size}, out,
                                   err),
                  err, "meta: %s", name);
    return SR_OK;
}

/* This must be the last write of @txn, or the stored digests would not match the tables. The buffer
 * is wiped because it has the key of the digests, with which an attacker could find changes that
 * cancel out. That key is random, so it must be stored with the sums. */
int sr_meta_put_state(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes packed,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    sr_buf_append(&plain, packed.data, packed.size);
    sr_buf_append(&plain, lmdb->digests.key, sizeof(lmdb->digests.key));
    for (size_t i = 0; i < SR_DIGEST_TABLES; i++) {
        sr_buf_append_u64(&plain, lmdb->digests.sums[i]);
    }
    return sr_meta_put_encrypted(lmdb, txn, "state", sr_buf_bytes(&plain), err);
}

/* The digests go to @ret_digests and not to the environment, because the scrub also calls this,
 * while the flush thread has newer ones. After an error, the outputs may be set but must not be
 * used. */
int sr_meta_get_state(struct sr_decryptor *decryptor, MDB_txn *txn, uint8_t *out, size_t size,
                      struct sr_table_digests *ret_digests, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    size_t total = size + sizeof(ret_digests->key) + sizeof(ret_digests->sums);
    SR_TRY(
        sr_meta_get_decrypted(decryptor, txn, "state", sr_buf_extend(&plain, total), total, err));
    struct sr_reader reader = sr_reader_of(plain.data, plain.size);
    sr_read_copy(&reader, out, size);
    sr_read_copy(&reader, ret_digests->key, sizeof(ret_digests->key));
    for (size_t i = 0; i < SR_DIGEST_TABLES; i++) {
        ret_digests->sums[i] = sr_read_u64(&reader);
    }
    /* `meta` is small enough to verify on each read of the state. After that, an absent value is
     * known never to have been written. Each other digest needs a scan of its table, which is left
     * to the callers. */
    return sr_table_digest_verify(ret_digests, SR_DIGEST_META, txn, decryptor->lmdb->meta, err);
}
