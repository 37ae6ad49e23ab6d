/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes the entry with which a cluster that has taken over continues its predecessor's audit
 * log. The entries before it are inherited. The predecessor may have had further ones, with the
 * same numbers as the successor's. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_TAKEOVER_H
#define SR_STORAGE_AUDIT_TAKEOVER_H

#include "storage/audit/block.h"

/* For the filter of a search. It also selects the group of `restore`, such as `restore.merge`. */
#define SR_AUDIT_TAKEOVER_OPERATIONS "restore,cluster.promotion"

struct sr_audit_takeover {
    /* The predecessor, or 0 if the log starts here. After a promotion, a restore names the cluster
     * that has created the promoted one's data directories instead. */
    uint64_t from_cluster_id;
    uint64_t cluster_id;
};

/* Whether @operation is that of a restore, a recovery, or a promotion. */
bool sr_audit_operation_is_takeover(struct sr_bytes operation);

/* Returns whether @entry records a takeover, and if so fills @ret. */
bool sr_audit_takeover_of(const struct sr_audit_entry *entry, struct sr_audit_takeover *ret);

#endif
