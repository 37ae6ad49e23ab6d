/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/audit-spool stores local events that are not in the audit log yet. Seals, unseals, and
 * reloads need no quorum, but their audit entries do. The file is unencrypted. All functions block,
 * and may run on any thread.
 */
#ifndef SR_NODE_DATADIR_AUDIT_SPOOL_H
#define SR_NODE_DATADIR_AUDIT_SPOOL_H

#include "base/err.h"

/* Appends and syncs an event, whose @operation starts with "node.". SR_LIMIT if the spool is full,
 * unless @is_essential. SR_IO, SR_NO_SPACE. */
int sr_audit_spool_add(const char *data_dir, bool is_essential, const char *operation,
                       const char *detail, struct sr_err *err);
/* Passes the events to @record in order, until it returns false. Returns true if none is left.
 * After a crash some may be delivered again. One thread and one directory per process. */
bool sr_audit_spool_drain(const char *data_dir,
                          bool (*record)(void *arg, const char *operation, const char *detail),
                          void *arg);

#define SR_AUDIT_SPOOL_TIME_BYTES 32
/* Formats "at 2027-01-31T12:00:00Z" for an event's detail, since its audit entry may be written
 * much later. Returns @out. */
const char *sr_audit_spool_now(char out[SR_AUDIT_SPOOL_TIME_BYTES]);

#endif
