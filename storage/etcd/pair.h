/* SPDX-License-Identifier: Apache-2.0
 *
 * A version of a key as etcd stores it, in its bucket "key". Inside storage/etcd/ only.
 */
#ifndef SR_STORAGE_ETCD_PAIR_H
#define SR_STORAGE_ETCD_PAIR_H

#include "storage/etcd/layout.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/snapshot/format.h"

/* Encodes @item as an etcd pair into @name and @value, which is cleared first. Returns the size of
 * the name. */
size_t etcd_pair_pack(const struct sr_snapshot_version *item, uint8_t name[ETCD_TOMBSTONE_BYTES],
                      struct sr_buf *value);

/* Holds the value that etcd_pair_decode produced last. The zero value is ready for use. */
struct etcd_decoder {
    struct sr_read_guard guard;
    struct sr_buf decrypted;
    struct sr_buf decompressed;
};

/* Replaces the value of @item with the one that the client put. @view must have the decoder's
 * guard. SR_NOT_FOUND: it is hidden or erased. SR_REJECTED: that happened during the read. Others
 * as for sr_subject_decrypt and sr_view_decompress. */
int etcd_pair_decode(struct etcd_decoder *decoder, struct sr_view *view,
                     struct sr_snapshot_version *item, struct sr_err *err);
void etcd_decoder_close(struct etcd_decoder *decoder); /* wipes */

#endif
