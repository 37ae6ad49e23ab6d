/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the contents of etcd's database (server/storage/schema of etcd 3.5 to 3.7).
 *
 *    bucket    key                              value
 *    key       revision u64, '_', sub-revision  mvccpb.KeyValue; for a deletion, only its key
 *              u64, and 't' for a deletion
 *    lease     id u64                           leasepb.Lease
 *    meta      "consistent_index", "term"       u64
 *              "finishedCompactRev",            revision u64, '_', 0 u64
 *              "scheduledCompactRev"
 *    auth, authUsers, authRoles                 see users.c
 *
 * Integers are big-endian. The other buckets describe members, and a restore recreates them.
 */
#ifndef SR_STORAGE_ETCD_LAYOUT_H
#define SR_STORAGE_ETCD_LAYOUT_H

#include "base/buf.h"

#define ETCD_REVISION_BYTES  17
#define ETCD_TOMBSTONE_BYTES 18
#define ETCD_TOMBSTONE       't'
#define ETCD_DIGEST_BYTES    32

static inline void etcd_revision_pack(uint8_t out[ETCD_REVISION_BYTES], int64_t revision,
                                      uint64_t sub_revision)
{
    sr_put_u64(out, (uint64_t)revision);
    out[8] = '_';
    sr_put_u64(out + 9, sub_revision);
}

#endif
