/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the rows of the `request` table. Each is encrypted and bound to its number.
 *
 *    format u8 = 1, flags u8 (1: without body), revision u64, name 16, request digest u64,
 *    size of error text u16, error text, body
 *
 * The error is stored as text, because the values of enum sr_api_error may change.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_RECORD_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_RECORD_H

#include "storage/mvcc/dedup/request_ids.h"

#define SR_REQUEST_KEY_BYTES 8

/* Pack and parse the unencrypted form. Free *@ret with sr_free. SR_FORMAT. */
void sr_request_record_pack(const struct sr_dedup_entry *item, struct sr_buf *out);
int sr_request_record_parse(uint64_t number, struct sr_bytes plain, struct sr_dedup_entry **ret,
                            struct sr_err *err);
/* Replaces the contents of @ret_encrypted with the encrypted record of @item. */
int sr_request_record_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_dedup_entry *item,
                              struct sr_buf *ret_encrypted, struct sr_err *err);
/* Decrypt and parse a record. Release *@ret with sr_free. SR_CORRUPT, SR_FORMAT. */
int sr_request_record_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, const MDB_val *key,
                              const MDB_val *encrypted, struct sr_dedup_entry **ret,
                              struct sr_err *err);

#endif
