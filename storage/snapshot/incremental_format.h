/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the incremental backup stream. As in a snapshot (storage/snapshot/format.h), a chunk is
 * one byte for its kind, then records up to its end. Versions, requests and trailer have the same
 * format as there. Integers are big-endian. Inside storage/ only.
 *
 *   'C' header   magic 8, format u32, compatible u32, incompatible u32, cluster u64;
 *                since u64, until u64, index u64, term u64, compact revision u64,
 *                at point u8, state hash 32;
 *                with incompatible flag 64: the span of the audit entries here, the span of the
 *                entire log, size u32 and audit state. Then until may equal since;
 *                with incompatible flag 8: size u32 and the users and roles;
 *                with incompatible flag 512: size u32 and the policy state;
 *                with incompatible flag 1024: size u32 and the dictionary state;
 *                with incompatible flag 4096: the timeline, whose gaps have no versions
 *   'L' leases   those granted at since or later that still exist (leases.h); only with
 *                incompatible flag 2
 *   'K' control  the control rows that were changed at since or later
 *   'A' audit    the blocks of those entries
 *   'V' versions all of them, of every revision after since and up to until
 *   'R' requests those that completed at a revision from since to until
 *   'T' trailer  requests u64, versions u64, bytes of the chunks before u64
 *
 * Requests at since are included because a request that changes nothing does not raise the
 * revision. It may have completed at since, but after the previous backup was made.
 */
#ifndef SR_STORAGE_SNAPSHOT_INCREMENTAL_FORMAT_H
#define SR_STORAGE_SNAPSHOT_INCREMENTAL_FORMAT_H

#include "storage/snapshot/incremental.h"

#define SR_INCREMENTAL_FORMAT 2

/* Incompatible flags for the optional sections. */
#define SR_INCREMENTAL_FLAG_LEASES       2u
#define SR_INCREMENTAL_FLAG_USERS        8u
#define SR_INCREMENTAL_FLAG_AUDIT        64u
#define SR_INCREMENTAL_FLAG_POLICY       512u
#define SR_INCREMENTAL_FLAG_DICTIONARIES 1024u
#define SR_INCREMENTAL_FLAG_TIMELINE     4096u

enum sr_incremental_kind { SR_INCREMENTAL_HEADER = 'C' };

struct sr_incremental_header {
    uint64_t cluster_id;
    bool has_leases;
    bool has_audit;
    bool has_users;
    bool has_policy;
    bool has_timeline;
    bool has_dictionaries;          /* they changed at info.since or later */
    struct sr_audit_span audit_log; /* the entire log */
    struct sr_bytes audit_record;   /* not owned */
    struct sr_bytes users_record;   /* as of info.index; not owned */
    struct sr_bytes policy_record;  /* likewise */
    struct sr_bytes dictionaries;   /* as of info.index or later; not owned */
    struct sr_incremental_info info;
};
void sr_incremental_header_pack(const struct sr_incremental_header *header, struct sr_buf *out);
/* Parses the header of an incremental backup. @chunk is the entire chunk. SR_CORRUPT, SR_FORMAT. */
int sr_incremental_header_unpack(struct sr_bytes chunk, struct sr_incremental_header *ret,
                                 struct sr_err *err);

#endif
