/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the rest of a node access to the audit state, and signs statements about the audit log.
 *
 * The audit log is a replicated hash chain of blocks, whose entries record which caller did what
 * (decision 0060). The audit state holds its settings, and marks how much of it has left the
 * database. A hash chain alone does not reveal that it was rewritten or shortened, so the cluster
 * signs two kinds of documents:
 *
 * - A checkpoint states the head of the chain. An export is verified against it.
 * - A prune record states the last entry that was removed on purpose.
 *
 * Any thread. storage/mvcc/audit/audit_table.h reads the entries.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_H

#include "proto/audit.pb-c.h"
#include "proto/shared.h"
#include "storage/audit/block.h"
#include "storage/mvcc/store.h"

/* Maximum number of blocks that a node selects for one prune record. One flush deletes them all, so
 * this bounds the work of that flush. Further blocks are left for the next record. */
#define SR_AUDIT_PRUNE_BLOCKS_MAX 20000

/* The most keys of moved entries. The first move after a rotation of the backup secret or of the
 * recovery keys adds one, until its entries expire. This suffices for a daily rotation during
 * eleven years without any expiry, and takes 250 KB then. At the limit, the newest key stays in
 * use. */
#define SR_AUDIT_SEGMENT_KEYS_MAX 4096
#define SR_AUDIT_KEY_TAG_BYTES    16

/* Returns the epoch of the audit state, which increases with each change of that state, or 0 if
 * there is none. It costs one atomic read, so a caller can cheaply check whether its copy is
 * current. */
uint64_t sr_store_audit_epoch(const struct sr_store *store);

/* Returns a reference to the audit state (proto/shared.h), which the caller releases. It always has
 * a policy: a store that was never audited yields a default with auditing disabled, so callers need
 * no test for NULL. A change replaces the state instead of editing it, so the caller can read this
 * version without a lock. */
const Strongroom__V1__AuditState *sr_store_audit(struct sr_store *store);

/* Returns the span of entries that were moved to the backup targets to save space, and have not
 * expired. Its base is the last expired entry, even if the span is empty. Backups state this span,
 * and the targets are checked against it, so that a lost entry cannot pass for an expired one. */
struct sr_audit_span sr_store_audit_moved(struct sr_store *store);
/* The same for a given version of the audit state. */
struct sr_audit_span sr_audit_moved_span(const Strongroom__V1__AuditState *state);

/* Returns since when a member has used the master key @fingerprint, or 0 if none has reported it.
 */
uint64_t sr_audit_master_key_since_ms(const Strongroom__V1__AuditState *state,
                                      const char *fingerprint);

/* Appends a signed checkpoint of this node's copy to @out, or nothing if the database has no audit
 * entries, and so no head to state. SR_NOT_FOUND: the cluster has no signing key yet, or the audit
 * state changed concurrently. SR_REJECTED: entries were pruned during the read. SR_LIMIT: the store
 * cannot serve the read now. Retry after any of these. SR_CORRUPT and SR_IO fail the store, because
 * they concern the whole database. An error in signing is only returned. A concurrent change needs
 * a retry because the checkpoint could otherwise combine a prune record with a chain that starts
 * elsewhere. */
int sr_audit_sign_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                             struct sr_err *err);

/* Sets @ret to the end of the oldest blocks that are older than @retention_ms at @now_ms (since
 * 1970), or to zeros. That is at or before entry @until_max, with which the caller protects entries
 * that must stay. Nothing is removed until a prune record for the result is applied as a command,
 * so that all members keep the same chain. A second member, if there is one, must agree, so that
 * one wrong clock cannot expire the log. The removal adds an entry itself, so this function finds
 * nothing until the oldest block in the database is overdue by a sixteenth of @retention_ms, or by
 * a day if that is less. Entries that were moved to the backup targets expire first, in groups and
 * without that delay. Reads the disk, and fails as above. */
int sr_audit_find_expired(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                          uint64_t until_max, struct sr_audit_link *ret, struct sr_err *err);
/* Appends a prune record for @base to @out. SR_NOT_FOUND: the cluster has no signing key yet. */
int sr_audit_sign_prune_record(struct sr_store *store, const struct sr_audit_link *base,
                               struct sr_buf *out, struct sr_err *err);

/* Sets the gauge that shows whether auditing is enabled. Apply does not set it, so the node's
 * controller calls this periodically. */
void sr_audit_update_metrics(struct sr_store *store);

#endif
