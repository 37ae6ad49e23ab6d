/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps local events in DIR/audit-spool until they are in the replicated audit log.
 *
 * A seal (the emergency stop of a node), an unseal, and a reload must work without a quorum, but
 * writing an audit entry needs one. Without the spool, such an event would go unrecorded during an
 * outage. The file is unencrypted, because a sealed node has no keys. All functions block, and may
 * run on any thread.
 */
#ifndef SR_NODE_DATADIR_AUDIT_SPOOL_H
#define SR_NODE_DATADIR_AUDIT_SPOOL_H

#include "base/err.h"

/* Appends and syncs an event. Its @operation must start with "node.". Others are skipped when the
 * spool is drained, so that write access to the disk cannot forge them.
 *
 * Returns SR_LIMIT if the spool is full, unless the event @is_essential. A seal and a successful
 * unseal are, so that failed attempts cannot keep them out. Other errors are SR_IO and
 * SR_NO_SPACE. */
int sr_audit_spool_add(const char *data_dir, bool is_essential, const char *operation,
                       const char *detail, struct sr_err *err);
/* Passes the events to @record in order, until it returns false. The next call then starts with the
 * same event. Returns true if none is left. The position is kept in one variable in memory, so only
 * one thread of a process may drain, and only one directory. After a crash, events may be delivered
 * again. */
bool sr_audit_spool_drain(const char *data_dir,
                          bool (*record)(void *arg, const char *operation, const char *detail),
                          void *arg);

/* The operation of a successful unseal. */
#define SR_AUDIT_SPOOL_UNSEAL "node.unseal"
/* Whether the spool has an event with @operation, or is unreadable. An event stays until all have
 * been recorded. */
bool sr_audit_spool_may_have(const char *data_dir, const char *operation);

#define SR_AUDIT_SPOOL_TIME_BYTES 32
/* Formats "at 2027-01-31T12:00:00Z" for an event's detail, since its audit entry may be written
 * much later. Returns @out. */
const char *sr_audit_spool_now(char out[SR_AUDIT_SPOOL_TIME_BYTES]);

#endif
