/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the LMDB environment of a store: its tables, key order, and value encryption.
 *
 *    table    key                       value
 *    meta     name                      "format": unencrypted; "check" and the others: encrypted
 *    epoch    number u32                salt 32, data key ID u32
 *    idx      encrypted name,           encrypted header; ordered by name, newest first
 *             ~revision u64             also the links of long keys (links.h)
 *    log      revision u64, sub u32,    encrypted name, header, and value, split into chunks that
 *             chunk u16                 fill the pages; new events are only appended
 *    entries  see entries.h
 *    control  see control_table.h
 *    request  see request_ids.h
 *    audit    see audit_table.h
 *    audit_index  see audit_index.h
 *    lease, attached  see leases.h
 *
 * An encrypted value is: epoch u32, counter u64, ciphertext, tag. Its key is derived from the data
 * key and the epoch's salt. The salt is committed together with the first value that uses it.
 *
 * LMDB passes no context to comparators, and one process may have several stores, so a thread must
 * select the environment with sr_lmdb_enter before it calls LMDB.
 *
 * A version is split over two tables so that its value is only ever appended, and the randomly
 * written index stays small. Each process starts a new epoch, so no nonce repeats even if the
 * file was rolled back or copied. The tables for leases and the audit log are created on first
 * use; a reader must load their flag before it begins its transaction. Otherwise it could see the
 * flag for a table that its transaction lacks.
 */
#ifndef SR_STORAGE_MVCC_LMDB_LMDB_H
#define SR_STORAGE_MVCC_LMDB_LMDB_H

#include <lmdb.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/name_cipher.h"
#include "storage/mvcc/lmdb/read_ahead.h"
#include "storage/mvcc/lmdb/table_digest.h"
#include "storage/mvcc/store.h"

SR_DEFINE_AUTO_PTR(mdb_txn_abort, MDB_txn *);
SR_DEFINE_AUTO_PTR(mdb_cursor_close, MDB_cursor *);

/* The file records this number, and a program with another one rejects the file. */
#define SR_STORE_FORMAT 2

/* The epoch and the counter are unencrypted, because they select the key and the nonce. */
#define SR_ENCRYPTED_PREFIX_BYTES   12
#define SR_ENCRYPTED_OVERHEAD_BYTES (SR_ENCRYPTED_PREFIX_BYTES + SR_AEAD_TAG_BYTES)

/* The epoch under which this process encrypts. Flush thread only. */
struct sr_session {
    struct sr_aead *aead; /* NULL: the next encryption starts an epoch */
    uint32_t epoch;
    uint32_t data_key_id;
    uint8_t salt[SR_SALT_BYTES];
    /* The open transaction that has written the salt, so that its further values do not write it
     * again. */
    const MDB_txn *stored_in;
    /* The nonces have new random bits for this transaction. Two copies of a resumed virtual machine
     * would otherwise repeat a nonce. */
    bool is_randomized;
    bool committed; /* the salt has been committed */
};

struct sr_lmdb {
    MDB_env *env;
    size_t page_bytes;
    /* Every page has been checked, at open or by the verification of a staged state. Only then may
     * startup read the large tables through LMDB to verify their digests, because LMDB can crash on
     * a corrupt page. */
    bool fully_checked;
    MDB_dbi meta;
    MDB_dbi epoch;
    MDB_dbi idx;
    MDB_dbi log;
    MDB_dbi request;
    MDB_dbi entries;
    MDB_dbi control;
    MDB_dbi lease; /* this and the next only if has_leases */
    MDB_dbi attached;
    MDB_dbi audit; /* this and the next only if has_audit */
    MDB_dbi audit_index;
    atomic_bool has_audit;  /* their tables are committed */
    atomic_bool has_leases; /* their tables are committed */
    const struct sr_keyring *keyring;
    struct sr_name_cipher *codec; /* encrypts and compares key names */
    struct sr_session session;
    /* Flush thread: sums of hashes of each table's rows, including those of its open transaction.
     * They reveal a row that was removed or rolled back, which encryption does not. The writes
     * below update them at once, so the caller must restore them if the transaction fails. */
    struct sr_table_digests digests;
    /* Flush thread: the estimated free space in the last leaf of the log. The next chunk is cut to
     * fill it, because appends never return to an earlier leaf. */
    size_t log_free_bytes;
    /* Flush thread: the bytes of audit blocks that the next page of the audit index still lacks.
     * Without this hint, each flush would read the blocks of the incomplete page again. */
    int64_t audit_page_lacks;
    /* The data key of `codec`. It is fixed for the life of the file, because names must have one
     * key to be comparable. */
    uint32_t names_data_key_id;
    /* The values encrypted since open. They count toward the uses after which the data key is
     * rotated. */
    struct sr_counter encrypted;
};

/* Opens or creates the environment, and checks its pages, format, owner, and keyring. A new one
 * commits @initial as the value "state" of `meta` together with its tables, so that no crash leaves
 * a database without a state. For an existing one, the caller must load `digests` with
 * sr_meta_get_state before any write. After an error, @ret is unchanged. */
int sr_lmdb_open(const struct sr_store_options *options, struct sr_bytes initial,
                 struct sr_lmdb *ret, struct sr_err *err);
void sr_lmdb_close(struct sr_lmdb *lmdb); /* accepts a zeroed struct */

/* Opens the lease tables; @flags is MDB_CREATE or 0. Other threads can use the handles only once
 * @txn has committed, so this leaves has_leases to the caller. */
int sr_lmdb_open_leases(struct sr_lmdb *lmdb, MDB_txn *txn, unsigned flags, struct sr_err *err);

/* Selects @lmdb for this thread's subsequent LMDB calls. */
void sr_lmdb_enter(const struct sr_lmdb *lmdb);

/* @bytes as an MDB_val. Only for data that LMDB does not write to. */
static inline MDB_val sr_lmdb_val(struct sr_bytes bytes)
{
    MDB_val val = {.mv_size = bytes.size};

    /* This drops the const qualifier without a cast. */
    __builtin_memcpy(&val.mv_data, &bytes.data, sizeof(val.mv_data));
    return val;
}

/* Translate an LMDB return code to a status. @err gets @what and LMDB's text. MDB_NOTFOUND
 * becomes SR_CORRUPT, so a caller for which a row is optional must test for it first. */
int sr_lmdb_failed(int code, const char *what, struct sr_err *err);

/* ---- Encryption: flush thread, inside a write transaction ---- */

/* Encrypts @plain and appends the result to @out. If needed, starts an epoch and stores its salt
 * through @txn. @domain names the kind of value and @aad its row. Decryption needs the same
 * ones, so a value cannot be moved. */
int sr_value_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t domain, struct sr_bytes aad,
                     struct sr_bytes plain, struct sr_buf *out, struct sr_err *err);
/* Call after a transaction with encrypted values has committed or aborted. After an abort, the
 * next transaction must store the salt again. */
void sr_value_txn_end(struct sr_lmdb *lmdb, bool committed);

/* Write value @name of `meta`, either unchanged or encrypted. The first is for "format", which must
 * be readable without the right key, and for values that the caller has encrypted. */
int sr_meta_put(struct sr_lmdb *lmdb, MDB_txn *txn, const char *name, struct sr_bytes value,
                struct sr_err *err);
int sr_meta_put_encrypted(struct sr_lmdb *lmdb, MDB_txn *txn, const char *name,
                          struct sr_bytes plain, struct sr_err *err);
/* Encrypt @packed and the table digests as the value "state". This must be the last write of
 * @txn. The stored digests would not cover a later one, and the file would appear corrupt. */
int sr_meta_put_state(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes packed,
                      struct sr_err *err);

/* ---- Decryption: one decryptor per thread or view ---- */

/* An epoch's number modulo this selects its slot. A collision only costs another derivation. */
#define SR_DECRYPTOR_SLOTS 16

/* Caches the keys of epochs, because deriving one costs far more than decrypting a value. It is
 * not thread-safe, but may be used with successive transactions. */
struct sr_decryptor {
    const struct sr_lmdb *lmdb;
    struct {
        struct sr_aead *aead; /* NULL: empty */
        uint32_t epoch;
    } slots[SR_DECRYPTOR_SLOTS];
    /* Detects when this reader's records are sequential, and requests the next pages. The kernel's
     * own read-ahead is off for this file. */
    struct sr_read_ahead log_ahead;
};

void sr_decryptor_init(struct sr_decryptor *decryptor, const struct sr_lmdb *lmdb);
void sr_decryptor_close(struct sr_decryptor *decryptor);

/* Decrypts @encrypted into @out, which needs encrypted.size - SR_ENCRYPTED_OVERHEAD_BYTES.
 * SR_CORRUPT if the value is malformed or fails authentication. SR_KEY if the keyring lacks the
 * data key of its epoch. */
int sr_value_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, uint32_t domain,
                     struct sr_bytes aad, struct sr_bytes encrypted, uint8_t *out,
                     struct sr_err *err);
/* Gets the raw value @name of `meta`, without authenticating it. @ret points into LMDB's memory,
 * and is valid until @txn writes or ends. SR_CORRUPT if it is missing. */
int sr_meta_get(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *name, MDB_val *ret,
                struct sr_err *err);
/* The size of value @name of `meta`, decrypted. SR_NOT_FOUND, without @err, when there is none.
 * Callers use it to test for an optional value, and to allocate the buffer for the next
 * function. */
int sr_meta_plaintext_size(const struct sr_lmdb *lmdb, MDB_txn *txn, const char *name,
                           size_t *ret_size, struct sr_err *err);
/* Decrypt value @name of `meta`, which must hold @size bytes. */
int sr_meta_get_decrypted(struct sr_decryptor *decryptor, MDB_txn *txn, const char *name,
                          uint8_t *out, size_t size, struct sr_err *err);
/* Decrypt the @size bytes and the digests that sr_meta_put_state stored, and verify that `meta` has
 * exactly the rows that it had then. SR_CORRUPT. */
int sr_meta_get_state(struct sr_decryptor *decryptor, MDB_txn *txn, uint8_t *out, size_t size,
                      struct sr_table_digests *ret_digests, struct sr_err *err);

#endif
