/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the rows of the `request` table. Each is encrypted and bound to its number.
 *
 *    format u8 = 1, flags u8 (1: without body, 2: wrote nothing), revision u64, name 16,
 *    request digest u64, size of error name u16, error name, body
 *
 * The error name is that of sr_api_error_name, or empty for a success. Errors are stored by name
 * because their numbers may change between versions. The first flag distinguishes an omitted body
 * from an empty one. The revision is that of the original response, which a retry must report too.
 *
 * A row is the stored result of a write with a request ID, which a retry gets instead of a
 * second execution. The name is a hash of that ID and its caller. The digest reveals a different
 * request under the same ID. The body is the packed response, which is omitted if it is too
 * large, and may contain records. For a rejection, it is empty, or has its detail and a NUL.
 *
 * Snapshots and backups carry the unencrypted form inside their own encryption, because each
 * node has its own keys.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_RECORD_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_RECORD_H

#include "storage/mvcc/dedup/request_ids.h"

/* The key is the entry's number, big-endian, so that the rows sort in the order in which they
 * expire. */
#define SR_REQUEST_KEY_BYTES 8

/* Appends the unencrypted form to @out. The body extends to its end, so a caller that packs several
 * entries must delimit them. */
void sr_request_record_pack(const struct sr_dedup_entry *item, struct sr_buf *out);
/* Parses that form into a copy, which the caller frees with sr_free. @number is passed in because
 * it is the row's key, and no part of the form. SR_FORMAT: it is truncated, or has an unknown
 * format, flag, or error name. A guess could give a retry the wrong result. */
int sr_request_record_parse(uint64_t number, struct sr_bytes plain, struct sr_dedup_entry **ret,
                            struct sr_err *err);
/* Replaces the contents of @ret_encrypted with the encrypted record of @item. Flush thread only.
 * The binding to its number keeps a result from being moved to another row. @txn is needed because
 * the first use of an encryption key stores its salt. */
int sr_request_record_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_dedup_entry *item,
                              struct sr_buf *ret_encrypted, struct sr_err *err);
/* Decrypts and parses a row. @txn supplies the salt of its encryption key. *@ret is set only on
 * success; free it with sr_free. SR_CORRUPT: the row is malformed, modified, or moved. SR_KEY: the
 * keyring lacks its data key. SR_FORMAT: it is authentic, but cannot be parsed. */
int sr_request_record_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, const MDB_val *key,
                              const MDB_val *encrypted, struct sr_dedup_entry **ret,
                              struct sr_err *err);

#endif
