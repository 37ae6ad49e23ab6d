/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the two values of `meta` that are read before all others:
 *
 *    format  unencrypted: magic "SRDB", format u32, compatible and incompatible features u32 each,
 *            cluster u64, member u64, ID of the data key for names u32
 *    check   an encrypted empty value, bound to the bytes of format
 *
 * `format` is unencrypted, so that a file of another version or member gets a precise error
 * instead of a failed decryption. `check` then proves that it is unchanged and that the keyring
 * is the right one. That must precede any use of the index, whose order depends on the key.
 *
 * A program ignores compatible features that it does not know, and rejects unknown incompatible
 * ones. A feature is set on its first use, and never cleared. The flags for leases and the audit
 * log also show that their tables exist. The value 2 belongs to a retired encoding of versions, so
 * a file that has it is rejected.
 */
#ifndef SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H
#define SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H

#include "storage/mvcc/lmdb/lmdb.h"

/* Incompatible feature: leases exist. A version without leases would never delete their keys. */
#define SR_STORE_LEASES 1u
/* Incompatible feature: an audit log exists. A version without it would stop recording accesses. */
#define SR_STORE_AUDIT 4u
/* Incompatible feature: values may be encrypted with subject keys. A version without them could not
 * decrypt those values. */
#define SR_STORE_SUBJECTS 8u
/* Incompatible feature: the cluster has reached feature level 2. A node reads the policy before it
 * checks the level, so 0.9.0 would otherwise report one with issuers as corruption. Rows of the
 * table `entries` may then have several items (index/block.h). */
#define SR_STORE_LEVEL_2 32u

/* Writes the `format` and `check` values to a new file. *@ret_data_key_id is the data key that
 * encrypts the names in it. The file records that ID, because the keyring's active key can change,
 * and all names must have one key to be comparable. */
int sr_lmdb_format_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_data_key_id, struct sr_err *err);
/* Verifies the file's format and owner. SR_FORMAT: it has another format number, or an unknown
 * incompatible feature. SR_REJECTED: it belongs to another cluster or member. SR_KEY: it was
 * created with a different keyring, or one of the two values was altered. SR_CORRUPT. */
int sr_lmdb_format_check(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_features, uint32_t *ret_data_key_id, struct sr_err *err);
/* Sets the incompatible @feature in @txn, so that versions without it reject the file. Call it
 * on the flush thread, in the transaction that first writes such data. It does nothing if the
 * feature is set. */
int sr_lmdb_format_add(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, struct sr_err *err);
/* Sets @ret to whether the incompatible @feature is set, as @txn sees the file. */
int sr_lmdb_format_has(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, bool *ret,
                       struct sr_err *err);

#endif
