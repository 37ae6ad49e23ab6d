/* SPDX-License-Identifier: Apache-2.0
 *
 * The two values of `meta` that are read before all others:
 *
 *   format  in the clear: magic "SRDB", format u32, compatible and incompatible features u32 each,
 *           cluster u64, member u64, DEK id of names u32
 *   check   sealed value of nothing, bound to the bytes of format
 */
#ifndef SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H
#define SR_STORAGE_MVCC_LMDB_LMDB_FORMAT_H

#include "storage/mvcc/lmdb/lmdb.h"

/* An incompatible feature: there are leases. A version that does not know them would leave their
 * keys behind. */
#define SR_STORE_LEASES 1u
/* Another: there is an audit log. */
#define SR_STORE_AUDIT 4u
/* Another: values may be sealed under the keys of subjects. */
#define SR_STORE_SUBJECTS 8u

/* Write both to a new file. *@ret_data_key_id is the data key that encrypts the names in it. */
int sr_lmdb_format_write(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_data_key_id, struct sr_err *err);
/* Whose file is this, and can we read it? SR_FORMAT: a newer version made it. SR_REJECTED: it
 * belongs to another cluster or member. SR_KEY: the keyring is not the one that the file was made
 * with. SR_CORRUPT. */
int sr_lmdb_format_check(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_store_options *options,
                         uint32_t *ret_features, uint32_t *ret_data_key_id, struct sr_err *err);
/* From this transaction on, versions that do not know the incompatible @feature refuse the file. */
int sr_lmdb_format_add(struct sr_lmdb *lmdb, MDB_txn *txn, uint32_t feature, struct sr_err *err);

#endif
