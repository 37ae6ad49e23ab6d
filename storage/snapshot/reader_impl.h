/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a snapshot reader: the point that it reads, and how far it is.
 */
#ifndef SR_STORAGE_SNAPSHOT_READER_IMPL_H
#define SR_STORAGE_SNAPSHOT_READER_IMPL_H

#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"

struct sr_snapshot_reader {
    struct sr_store *store;
    struct sr_pin pin;
    bool pinned;
    bool is_backup; /* omit cluster-local data */
    uint64_t cluster_id;
    bool compacted; /* LMDB no longer has any version that is superseded at the point */
    struct sr_buf header;
    struct sr_state state;
    uint64_t request_first;
    uint64_t request_count;
    struct sr_buf leases; /* all at the point, since later flushes delete revoked ones */
    struct sr_snapshot_position position;
    struct sr_snapshot_info info;
    struct sr_buf chunk;
    int64_t last; /* revision of the last version in it, without those left out */
};

#endif
