/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/audit-spool: what this node did by itself, and the audit does not have yet. Seals, unseals
 * and reloads need no majority, but their entries do. The file is in the clear. Any thread; all
 * block.
 */
#ifndef SR_NODE_DATADIR_AUDIT_SPOOL_H
#define SR_NODE_DATADIR_AUDIT_SPOOL_H

#include "base/err.h"

/* Add an event, whose @operation begins with "node.", and sync it. Unless it @is_essential,
 * SR_LIMIT while many wait. SR_IO, SR_NO_SPACE. */
int sr_audit_spool_add(const char *data_dir, bool is_essential, const char *operation,
                       const char *detail, struct sr_err *err);
/* Give the events to @record in their order, until that returns false. True: none is left. After a
 * crash some may come again. One thread only, and one directory in a process. */
bool sr_audit_spool_drain(const char *data_dir,
                          bool (*record)(void *arg, const char *operation, const char *detail),
                          void *arg);

#define SR_AUDIT_SPOOL_TIME_BYTES 32
/* "at 2027-01-31T12:00:00Z", for a detail: its entry may be much later. Returns @out. */
const char *sr_audit_spool_now(char out[SR_AUDIT_SPOOL_TIME_BYTES]);

#endif
