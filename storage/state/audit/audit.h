/* SPDX-License-Identifier: Apache-2.0
 *
 * The audit log as replicated state (decision 0060): its policy, and the documents that a node
 * signs about it. Any thread. storage/mvcc/audit/audit_table.h reads the entries.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_H

#include "proto/audit.pb-c.h"
#include "storage/mvcc/store.h"

/* Blocks that one mark removes from the database. One flush deletes them all. */
#define SR_AUDIT_MARK_BLOCKS_MAX 20000

/* The epoch of the record; 0: the audit was never on. Costs one atomic read. */
uint64_t sr_store_audit_epoch(const struct sr_store *store);

/* A copy of the record, which always has a policy. */
Strongroom__V1__AuditState *sr_store_audit(struct sr_store *store);
void sr_audit_state_free(Strongroom__V1__AuditState *state); /* NULL is fine */

/* Whether @policy records all that @requested does, and keeps it as long. */
bool sr_audit_policy_includes(const Strongroom__V1__AuditPolicy *policy,
                              const Strongroom__V1__AuditPolicy *requested);

/* Append the signed proof of this node's copy to @out, or nothing if there is no entry.
 * SR_NOT_FOUND: the cluster has no signing key yet, or the record has just changed. SR_REJECTED,
 * SR_LIMIT: try again. Otherwise the store has failed. */
int sr_audit_sign_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                             struct sr_err *err);

/* Append a signed mark for the oldest blocks that have expired at @now_ms, up to entry @until_max
 * at most. Appends nothing if pruning is not worth it yet. It reads the disk, and fails as above.
 */
int sr_audit_sign_prune_record(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                               uint64_t until_max, struct sr_buf *out, struct sr_err *err);

/* Refresh the store's metrics. @requested: what this node's configuration asks for. */
void sr_audit_update_metrics(struct sr_store *store, const Strongroom__V1__AuditPolicy *requested);

#endif
