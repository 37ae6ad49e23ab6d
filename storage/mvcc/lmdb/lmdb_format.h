/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the two values of `meta` that are read before all others:
 *
 *    format  unencrypted: magic "SRDB", format u32, compatible and incompatible features u32 each,
 *            cluster u64, member u64, ID of the data key for names u32
 *    check   an encrypted empty value, bound to the bytes of format
 */
#ifndef SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H
#define SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H

#include "storage/mvcc/lmdb/lmdb.h"

/* Incompatible feature: leases exist. A version without leases would never delete their keys. */
#define SR_STORE_LEASES 1u
/* Incompatible feature: an audit log exists. */
#define SR_STORE_AUDIT 4u
/* Incompatible feature: values may be encrypted with subject keys. */
#define SR_STORE_SUBJECTS 8u

/* Writes the `format` and `check` values to a new file. *@ret_data_key_id is the data key that
 * encrypts the names in it. */
int sr_lmdb_format_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_data_key_id, struct sr_err *err);
/* Verifies the file's format and owner. SR_FORMAT: created by a newer version. SR_REJECTED: it
 * belongs to another cluster or member. SR_KEY: created with a different keyring. SR_CORRUPT. */
int sr_lmdb_format_check(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_features, uint32_t *ret_data_key_id, struct sr_err *err);
/* Sets the incompatible @feature in @txn, so that versions without it reject the file. */
int sr_lmdb_format_add(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, struct sr_err *err);

#endif
