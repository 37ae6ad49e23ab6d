/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the replicated audit policy, and signs audit checkpoints and prune records (decision 0060).
 * Any thread. storage/mvcc/audit/audit_table.h reads the entries.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_H

#include "proto/audit.pb-c.h"
#include "proto/shared.h"
#include "storage/audit/block.h"
#include "storage/mvcc/store.h"

/* Maximum number of blocks that one prune record removes. One flush deletes them all. */
#define SR_AUDIT_PRUNE_BLOCKS_MAX 20000

/* Returns the epoch of the audit state; 0 if auditing was never enabled. Costs one atomic read. */
uint64_t sr_store_audit_epoch(const struct sr_store *store);

/* Returns a reference to the audit state (proto/shared.h), which always has a policy. */
const Strongroom__V1__AuditState *sr_store_audit(struct sr_store *store);

/* Returns the entries that were moved to the backup targets and have not expired. Its base is the
 * last expired entry, also if it is empty. */
struct sr_audit_span sr_store_audit_moved(struct sr_store *store);

/* Appends a signed checkpoint of this node's copy to @out, or nothing if the log is empty.
 * SR_NOT_FOUND: the cluster has no signing key yet, or the audit state changed concurrently.
 * SR_REJECTED, SR_LIMIT: retry. Any other error means that the store has failed. */
int sr_audit_sign_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                             struct sr_err *err);

/* Appends a signed prune record for the oldest blocks that have expired at @now_ms, up to entry
 * @until_max. Appends nothing if pruning is not yet worthwhile. Reads the disk, and fails as
 * above. */
int sr_audit_sign_prune_record(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                               uint64_t until_max, struct sr_buf *out, struct sr_err *err);

/* Refreshes the store's metrics. */
void sr_audit_update_metrics(struct sr_store *store);

#endif
