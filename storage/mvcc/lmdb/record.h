/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines how a version is stored in LMDB. The index has its encrypted header (header.h). The log
 * has its record: the size of the encrypted name, that name, and then the encrypted value, author,
 * header, and padding up to a size class (storage/encryption/padding.h).
 *
 * The size of the name is one byte and counts cipher blocks. Integers are big-endian, so that LMDB
 * keys sort by their numeric values.
 *
 * The record of a long key has SR_LINKS_BIT in its first byte. Between the encrypted name and the
 * encrypted value, it has the number of the key's links (u8) and the links. These are the leading
 * parts of a name that is too long for one LMDB key (name_cipher.h), and let a reader of the log
 * recover the whole name.
 *
 * The index is ordered by key, for gets and ranges. The log is ordered by revision and by `sub`,
 * the position within a revision, so values are only appended. A record repeats the name and the
 * header, so that watches need no index, and the index can be rebuilt. Both are bound to their
 * name and revision, and cannot be moved. Without the padding, the size of a record would give
 * away a short value.
 *
 * A record is split into rows called chunks. A larger row would need consecutive overflow pages,
 * which LMDB is slow to find in a long free list.
 *
 * The functions that encrypt or decrypt take a transaction, because the salt of each encryption key
 * is in LMDB. Only the flush thread encrypts, because it owns the counter that supplies the nonces.
 */
#ifndef SR_STORAGE_MVCC_LMDB_RECORD_H
#define SR_STORAGE_MVCC_LMDB_RECORD_H

#include <string.h>

#include "storage/mvcc/lmdb/header.h"
#include "storage/mvcc/lmdb/lmdb.h"

#define SR_IDX_SUFFIX_BYTES 8
#define SR_IDX_KEY_BYTES    (SR_ENCRYPTED_NAME_BYTES_MAX + SR_IDX_SUFFIX_BYTES)
#define SR_LOG_EVENT_BYTES  12 /* of the key, without the chunk number */
#define SR_LOG_KEY_BYTES    14
/* A name has at most 31 blocks, so this bit is free in the byte with their number. */
#define SR_LINKS_BIT 0x40u

/* A key of the idx table: the encrypted name and the inverted revision, so that the newest comes
 * first. One seek to (name, revision) thus finds the newest version at or below that revision.
 * Set the name and its size before the suffix. */
struct sr_idx_key {
    uint8_t bytes[SR_IDX_KEY_BYTES];
    size_t encrypted_name_size;
};

static inline void sr_idx_key_set_revision(struct sr_idx_key *key, int64_t revision)
{
    sr_put_u64(key->bytes + key->encrypted_name_size, ~(uint64_t)revision);
}

/* Sets a position before the newest version: MDB_SET_RANGE finds the first version of this name, or
 * else the next name. */
static inline void sr_idx_key_set_first(struct sr_idx_key *key)
{
    memset(key->bytes + key->encrypted_name_size, 0, SR_IDX_SUFFIX_BYTES);
}

/* Sets a position after the oldest version: MDB_SET_RANGE finds the next name. This suffix stands
 * for revision 0, which no version has. */
static inline void sr_idx_key_set_last(struct sr_idx_key *key)
{
    memset(key->bytes + key->encrypted_name_size, 0xff, SR_IDX_SUFFIX_BYTES);
}

static inline MDB_val sr_idx_key_val(struct sr_idx_key *key)
{
    return (MDB_val){key->encrypted_name_size + SR_IDX_SUFFIX_BYTES, key->bytes};
}

/* Whether @val is a key of the same name. Equal names have equal ciphertexts, so nothing is
 * decrypted. */
static inline bool sr_idx_key_same(const struct sr_idx_key *key, const MDB_val *val)
{
    return val->mv_size == key->encrypted_name_size + SR_IDX_SUFFIX_BYTES &&
           memcmp(val->mv_data, key->bytes, key->encrypted_name_size) == 0;
}

/* Splits a key of the idx table. The name points into @val, and is not authenticated until its
 * header is decrypted. SR_CORRUPT when it is not valid. */
int sr_idx_key_parse(const MDB_val *val, struct sr_bytes *ret_encrypted_name, int64_t *ret_revision,
                     struct sr_err *err);

static inline void sr_log_key_pack(uint8_t out[SR_LOG_KEY_BYTES], int64_t revision, uint32_t sub,
                                   uint16_t chunk)
{
    sr_put_u64(out, (uint64_t)revision);
    sr_put_u32(out + 8, sub);
    sr_put_u16(out + 12, chunk);
}

/* Flush thread: sets @out to the encrypted header of @version. */
int sr_header_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes encrypted_name,
                      const struct sr_version *version, struct sr_buf *out, struct sr_err *err);
/* Decrypt the header @encrypted of the idx entry (@encrypted_name, @revision). */
int sr_header_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_bytes encrypted_name,
                      int64_t revision, const MDB_val *encrypted, struct sr_version *ret_version,
                      struct sr_err *err);
/* The same for an entry whose @key is not parsed yet. SR_CORRUPT, SR_KEY. */
int sr_idx_entry_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, MDB_val key,
                         MDB_val encrypted, struct sr_version *ret_version, struct sr_err *err);

/* The fields of a record, not yet authenticated. They point into the bytes that were split.
 * sr_record_decrypt authenticates the name, but not the links. sr_name_decrypt checks those against
 * the hash that the name contains. */
struct sr_record {
    struct sr_bytes encrypted_name;
    struct sr_bytes links;
    struct sr_bytes encrypted;
};

/* Flush thread: set @out to the record of @version. @value has its value and then its author.
 * Header and padding are appended to that. All are then encrypted together, without another copy of
 * the value. */
int sr_record_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_bytes key,
                      const struct sr_version *version, struct sr_buf *value, struct sr_buf *out,
                      struct sr_err *err);
/* Flush thread: appends @record, that of @version, to the log table through @cursor. It is split
 * into chunks of up to SR_RECORD_CHUNK_BYTES, whose sizes depend on the free space in the table's
 * last leaf, because later appends never return to fill that. @version must follow all that the
 * table has, or the result is SR_CORRUPT. */
int sr_record_append(struct sr_lmdb *lmdb, MDB_cursor *cursor, const struct sr_version *version,
                     struct sr_bytes record, struct sr_err *err);
/* Finds the encrypted name in @first, the first chunk of a record. Returns false if malformed.
 * Compaction thus finds the key's index rows without joining the chunks or decrypting the value. */
bool sr_record_name(const MDB_val *first, struct sr_bytes *ret_encrypted_name);
/* Set @links to those in the record of @version, through @cursor on the log table. They are not
 * authenticated. SR_CORRUPT. Compaction needs them to recover a long name, and to delete the index
 * rows of links that are no longer used. */
int sr_record_links(MDB_cursor *cursor, const struct sr_version *version, struct sr_buf *links,
                    struct sr_err *err);
/* Splits @stored, a complete record, into its fields. SR_CORRUPT, naming @revision. */
int sr_record_split(const MDB_val *stored, int64_t revision, struct sr_record *ret,
                    struct sr_err *err);
/* Decrypt @record, which was found at the revision and sub of @version. Complete @version, and
 * append the value and then the author to @value. SR_CORRUPT, SR_KEY. After an error, @value has
 * its previous size, so the caller sees no unauthenticated bytes. */
int sr_record_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, const struct sr_record *record,
                      struct sr_version *version, struct sr_buf *value, struct sr_err *err);
/* Returns the size of the record of @version, whose first chunk is @first. Records store no size
 * and chunks vary in length, so reads and compaction need this to recognize the last chunk. */
size_t sr_record_bytes(const MDB_val *first, size_t encrypted_name_size,
                       const struct sr_version *version);
/* Moves @cursor, on the log table, to a chunk of the record of @version. SR_CORRUPT if missing. */
int sr_record_find_chunk(MDB_cursor *cursor, const struct sr_version *version, size_t chunk,
                         MDB_val *ret, struct sr_err *err);
/* Reads the record of @version through @cursor, on the log table, and appends its value and then
 * its author to @value.
 * @scratch is used to join the chunks. @encrypted_name and @version come from the index. SR_CORRUPT
 * if the record is missing, is not authentic, or differs from them. SR_KEY. Decryption alone would
 * also accept the record of another key, and the caller would combine its value with the index's
 * header. */
int sr_record_read(struct sr_decryptor *decryptor, MDB_cursor *cursor,
                   struct sr_bytes encrypted_name, const struct sr_version *version,
                   struct sr_buf *scratch, struct sr_buf *value, struct sr_err *err);

#endif
