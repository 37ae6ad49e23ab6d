/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts and decrypts LMDB values. Each process encrypts only under new epochs with fresh random
 * salts, so no nonce repeats even if the file was rolled back, copied, or restored.
 *
 * A repeated nonce would let an attacker recover plaintext and forge values under AES-GCM. An
 * epoch is one encryption key, derived from the node's data key and a salt. The table `epoch`
 * maps its number to the salt and the data key's ID. The session is the epoch that this process
 * encrypts with, and its counter, kept only in memory, supplies the nonces.
 *
 * A value is stored as epoch u32, counter u64, ciphertext, and tag. The caller's domain and
 * associated data bind it to its table and row, so that it cannot be moved. Only the flush
 * thread encrypts; each reader has its own decryptor.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "storage/mvcc/lmdb/lmdb.h"

#define EPOCH_KEY_BYTES   4
#define EPOCH_VALUE_BYTES (SR_SALT_BYTES + 4)

static int derive(const struct sr_lmdb *lmdb, uint32_t epoch, uint32_t data_key_id,
                  const uint8_t salt[SR_SALT_BYTES], struct sr_aead **ret, struct sr_err *err)
{
    uint8_t key[SR_KEY_BYTES];
    SR_AUTO_WIPE(key);
    char label[48];

    /* The label is part of the format. It binds the key to the epoch's number. */
    (void)snprintf(label, sizeof(label), "strongroom record %u", (unsigned)epoch);
    int status =
        sr_keyring_derive(lmdb->keyring, data_key_id, label, salt, SR_SALT_BYTES, key, err);
    /* Readers would take SR_NOT_FOUND to mean that the value does not exist. */
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_KEY,
                          "epoch %u was encrypted with data key %u, which is not in the keyring",
                          (unsigned)epoch, (unsigned)data_key_id);
    }
    SR_TRY(status);
    *ret = sr_aead_new(key);
    return SR_OK;
}

/* The number for a new epoch: one more than the newest in the file. A number can recur after an
 * abort or a rollback of the file. That is safe, because the new salt yields another key. */
static int next_epoch(const struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t *ret_epoch,
                      struct sr_err *err)
{
    MDB_cursor *cursor = NULL;
    MDB_val key;
    MDB_val value;
    int status = mdb_cursor_open(txn, lmdb->epoch, &cursor);

    if (status == 0) {
        status = mdb_cursor_get(cursor, &key, &value, MDB_LAST);
    }
    if (cursor != NULL) {
        mdb_cursor_close(cursor);
    }
    if (status == MDB_NOTFOUND) {
        *ret_epoch = 1;
        return SR_OK;
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "read epochs", err);
    }
    if (key.mv_size != EPOCH_KEY_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "epochs table: invalid key size %zu", key.mv_size);
    }
    /* Wrapping around could overwrite the salt of an epoch that stored values still need. */
    if (sr_get_u32(key.mv_data) == UINT32_MAX) {
        return sr_err_set(err, SR_CORRUPT, "epochs: numbers exhausted");
    }
    *ret_epoch = sr_get_u32(key.mv_data) + 1;
    return SR_OK;
}

static int session_begin(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_err *err)
{
    struct sr_session *session = &lmdb->session;
    /* The session is replaced only once the new one is complete, so a failure leaves it intact. */
    struct sr_session fresh = {.data_key_id = sr_keyring_active_id(lmdb->keyring)};
    SR_TRY(next_epoch(lmdb, txn, &fresh.epoch, err));
    sr_random_bytes(fresh.salt, sizeof(fresh.salt));
    SR_TRY(derive(lmdb, fresh.epoch, fresh.data_key_id, fresh.salt, &fresh.aead, err));
    sr_aead_free(session->aead);
    *session = fresh;
    return SR_OK;
}

/* Stores the salt in the transaction of the first encrypted value. Each transaction repeats this
 * until one commits. An abort discards the salt, and later values could never be decrypted
 * without it. */
static int session_store(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_err *err)
{
    struct sr_session *session = &lmdb->session;
    uint8_t key_bytes[EPOCH_KEY_BYTES];
    uint8_t value_bytes[EPOCH_VALUE_BYTES];
    MDB_val key = {sizeof(key_bytes), key_bytes};
    MDB_val value = {sizeof(value_bytes), value_bytes};
    int status;

    sr_put_u32(key_bytes, session->epoch);
    memcpy(value_bytes, session->salt, SR_SALT_BYTES);
    sr_put_u32(value_bytes + SR_SALT_BYTES, session->data_key_id);
    /* The row needs no encryption, because a salt is useless without the data key. */
    status = mdb_put(txn, lmdb->epoch, &key, &value, 0);
    if (status != 0) {
        return sr_lmdb_failed(status, "write epoch", err);
    }
    session->stored_in = txn;
    return SR_OK;
}

int sr_value_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t domain, struct sr_bytes aad,
                     struct sr_bytes plain, struct sr_buf *out, struct sr_err *err)
{
    struct sr_session *session = &lmdb->session;
    uint64_t counter;
    uint8_t *encrypted;

    /* A new epoch begins with the first write of this process, before the counter runs out, and
     * after a rotation of the data key. */
    if (session->aead == NULL || sr_aead_needs_rekey(session->aead) ||
        session->data_key_id != sr_keyring_active_id(lmdb->keyring)) {
        SR_TRY(session_begin(lmdb, txn, err));
    }
    if (!session->committed && session->stored_in != txn) {
        SR_TRY(session_store(lmdb, txn, err));
    }
    /* A virtual machine that is resumed twice from one memory snapshot has the same key and
     * counter in both copies. New random bits for each transaction keep their nonces apart. */
    if (!session->is_randomized) {
        sr_aead_randomize(session->aead);
        session->is_randomized = true;
    }
    /* The node rotates its data key after a number of uses, which includes this count. */
    sr_count(&lmdb->encrypted, 1);
    counter = sr_aead_next_counter(session->aead);
    encrypted = sr_buf_extend(out, plain.size + SR_ENCRYPTED_OVERHEAD_BYTES);
    sr_put_u32(encrypted, session->epoch);
    sr_put_u64(encrypted + 4, counter);
    int status = sr_aead_encrypt(session->aead, domain, counter, aad.data, aad.size, plain.data,
                                 plain.size, encrypted + SR_ENCRYPTED_PREFIX_BYTES, err);
    if (status != SR_OK) {
        /* The caller gets its buffer back without a partial value. The nonce stays spent. */
        out->size -= plain.size + SR_ENCRYPTED_OVERHEAD_BYTES;
    }
    return status;
}

void sr_value_txn_end(struct sr_lmdb *lmdb, bool committed)
{
    struct sr_session *session = &lmdb->session;

    /* A transaction that has encrypted nothing has not stored the salt, so its commit does not
     * count. */
    if (committed && session->stored_in != NULL) {
        session->committed = true;
    }
    /* The next transaction may have the same address, and must not be mistaken for this one. The
     * counter is not reset after an abort, because its ciphertexts may have reached the disk. */
    session->stored_in = NULL;
    session->is_randomized = false;
}

void sr_decryptor_init(struct sr_decryptor *decryptor, const struct sr_lmdb *lmdb)
{
    memset(decryptor, 0, sizeof(*decryptor));
    decryptor->lmdb = lmdb;
}

void sr_decryptor_close(struct sr_decryptor *decryptor)
{
    for (size_t i = 0; i < SR_DECRYPTOR_SLOTS; i++) {
        sr_aead_free(decryptor->slots[i].aead);
    }
    memset(decryptor, 0, sizeof(*decryptor));
}

/* Gets the AEAD context of @epoch from the cache, or derives it from the epoch's salt. A derivation
 * costs many times as much as decrypting a small value. A committed salt never changes, so the
 * cache stays valid across transactions. Epochs that share a slot only cost further derivations. */
static int decryptor_find(struct sr_decryptor *decryptor, MDB_txn *txn, uint32_t epoch,
                          struct sr_aead **ret, struct sr_err *err)
{
    const struct sr_lmdb *lmdb = decryptor->lmdb;
    size_t slot = epoch % SR_DECRYPTOR_SLOTS;
    struct sr_aead *aead = decryptor->slots[slot].aead;
    uint8_t key_bytes[EPOCH_KEY_BYTES];
    MDB_val key = {sizeof(key_bytes), key_bytes};
    MDB_val value;

    if (aead != NULL && decryptor->slots[slot].epoch == epoch) {
        *ret = aead;
        return SR_OK;
    }
    sr_put_u32(key_bytes, epoch);
    int status = mdb_get(txn, lmdb->epoch, &key, &value);
    if (status == MDB_NOTFOUND) {
        /* A salt is committed with its first value and never deleted, so no crash explains this. */
        return sr_err_set(err, SR_CORRUPT, "unknown epoch %u", (unsigned)epoch);
    }
    if (status != 0) {
        return sr_lmdb_failed(status, "read epoch", err);
    }
    /* The row is not authenticated. A changed salt yields a wrong key, and the value then fails
     * authentication, but a short row would be read beyond its end. */
    if (value.mv_size != EPOCH_VALUE_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "epoch %u: invalid size %zu", (unsigned)epoch,
                          value.mv_size);
    }
    const uint8_t *bytes = value.mv_data;
    SR_TRY(derive(lmdb, epoch, sr_get_u32(bytes + SR_SALT_BYTES), bytes, &aead, err));
    sr_aead_free(decryptor->slots[slot].aead);
    decryptor->slots[slot].aead = aead;
    decryptor->slots[slot].epoch = epoch;
    *ret = aead;
    return SR_OK;
}

int sr_value_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, uint32_t domain,
                     struct sr_bytes aad, struct sr_bytes encrypted, uint8_t *out,
                     struct sr_err *err)
{
    struct sr_aead *aead = NULL;

    if (encrypted.size < SR_ENCRYPTED_OVERHEAD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "encrypted value is too short (%zu bytes)",
                          encrypted.size);
    }
    /* These two need not be in the associated data. Changing either changes the key or the nonce,
     * and authentication then fails. */
    uint32_t epoch = sr_get_u32(encrypted.data);
    uint64_t counter = sr_get_u64(encrypted.data + 4);
    SR_TRY(decryptor_find(decryptor, txn, epoch, &aead, err));
    return sr_aead_decrypt(aead, domain, counter, aad.data, aad.size,
                           encrypted.data + SR_ENCRYPTED_PREFIX_BYTES,
                           encrypted.size - SR_ENCRYPTED_OVERHEAD_BYTES, out, err);
}
