/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides how much of the audit log expires. An entry expires after audit.retention, unless it is
 * about a subject that is on hold, or whose records have a retention and are not erased yet
 * (decision 0406). The log is a hash chain, so such an entry also keeps all later ones.
 */
#ifndef SR_STORAGE_STATE_HISTORY_AUDIT_EXPIRY_H
#define SR_STORAGE_STATE_HISTORY_AUDIT_EXPIRY_H

#include "storage/audit/step.h"
#include "storage/mvcc/store.h"
#include "storage/state/policy/policy_state.h"

/* The versions of the replicated state under which entries are examined. */
struct sr_expiry_basis {
    uint64_t holds_digest; /* as in struct sr_hold_summary */
    uint64_t policy_version;
    uint64_t expiry_reports; /* as in the audit state */
};

/* The progress of one member's examination of the oldest entries. Zero it at first. */
struct sr_audit_expiry {
    struct sr_expiry_basis basis;
    uint64_t cleared;         /* no entry up to this one must be kept, given the basis */
    int64_t cleared_revision; /* none of those entries has a later revision */
    struct sr_buf kept_key;   /* the next entry must be kept for this key (key_list.h); or empty */
    uint64_t retry_ms; /* the next entries were unreadable: wait for this monotonic time; or 0 */
    struct sr_policy_cache policy;
};
void sr_audit_expiry_close(struct sr_audit_expiry *expiry); /* zeroes it */

struct sr_audit_expiry_options {
    struct sr_store *store;
    const struct sr_config_backup *backup; /* NULL: this node makes no backups */
    struct sr_moved_source *moved;         /* blocks; NULL: moved entries are unreadable */
    uint64_t member_id;
    /* Proposes @change, and waits until this member has applied it, or that has failed. */
    void (*propose)(void *arg, const Strongroom__V1__AuditChange *change);
    void *arg;
};

/* Examines the next entries, with bounded work, and proposes the prune of those that can expire.
 * Call it regularly, on one thread that may block. A failure only delays the expiry; the store
 * reports corruption itself. */
void sr_audit_expiry_step(struct sr_audit_expiry *expiry,
                          const struct sr_audit_expiry_options *options);

#endif
