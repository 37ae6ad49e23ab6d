/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a reader of changes: the range that it reads, and how far it is.
 */
#ifndef SR_STORAGE_SNAPSHOT_INCREMENTAL_READER_IMPL_H
#define SR_STORAGE_SNAPSHOT_INCREMENTAL_READER_IMPL_H

#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"

enum step {
    STEP_HEADER,
    STEP_LEASES,
    STEP_AUDIT,
    STEP_MARKER,
    STEP_VERSIONS,
    STEP_REQUESTS,
    STEP_TRAILER,
    STEP_END
};

struct sr_incremental_reader {
    struct sr_store *store;
    uint64_t cluster_id; /* written to the header */
    struct sr_pin pin;
    bool pinned;
    struct sr_incremental_info info;
    struct sr_time_marker *markers; /* the last one is at info.until */
    size_t marker_count;
    size_t marker; /* index of the current one */
    uint64_t request_end;
    struct sr_audit_span audit_log;
    struct sr_buf audit_record;
    uint64_t audit_after; /* the last entry that was read */
    enum step step;
    struct sr_buf leases; /* array of struct sr_lease, read at open */
    size_t lease;         /* the next one */
    bool exhausted;       /* no more versions up to the marker */
    struct sr_snapshot_position position;
    struct sr_buf chunk;
};

#endif
