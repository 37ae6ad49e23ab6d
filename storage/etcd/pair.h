/* SPDX-License-Identifier: Apache-2.0
 *
 * A version of a key as etcd stores it, in its bucket "key". Inside storage/etcd/ only.
 */
#ifndef SR_STORAGE_ETCD_PAIR_H
#define SR_STORAGE_ETCD_PAIR_H

#include "storage/etcd/layout.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/snapshot/format.h"

/* Encodes @item as an etcd pair into @name and @value, which is cleared first. Returns the size of
 * the name. */
size_t etcd_pair_pack(const struct sr_snapshot_version *item, uint8_t name[ETCD_TOMBSTONE_BYTES],
                      struct sr_buf *value);

/* If the value of @item is encrypted, decrypts it into @plain, which the caller wipes. Errors are
 * as for sr_subject_decrypt. */
int etcd_pair_decrypt(struct sr_subject_cipher *cipher, struct sr_snapshot_version *item,
                      struct sr_buf *plain, struct sr_err *err);

#endif
