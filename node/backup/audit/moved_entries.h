/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the moved entries of the audit log at whichever backup target has them, with the cluster's
 * own keys (decision 0405). A search, and the check before entries expire, use this.
 *
 * These functions block. Use an object on one thread at a time, except for the cancellation.
 */
#ifndef SR_NODE_BACKUP_AUDIT_MOVED_ENTRIES_H
#define SR_NODE_BACKUP_AUDIT_MOVED_ENTRIES_H

#include "node/config/backup.h"
#include "proto/backup.pb-c.h"
#include "storage/audit/step.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store.h"

/* What a step needs of the cluster's state. It holds references, so it can outlive the store. */
struct sr_moved_state {
    uint64_t cluster_id;
    const Strongroom__V1__AuditState *audit;
    const Strongroom__BackupCatalog *catalog;
    struct sr_backup_secret *secret; /* NULL: there is none yet */
    unsigned hung_targets;           /* a bit for each that the step must not try; 0 by default */
};
/* Any thread: fills @ret from @store, without blocking. */
void sr_moved_state_get(struct sr_store *store, uint64_t cluster_id, struct sr_moved_state *ret);
void sr_moved_state_close(struct sr_moved_state *state); /* accepts zeros */

struct sr_moved_entries;

/* Does not connect. @config must outlive the result. A target that cannot be opened counts as
 * unavailable. */
struct sr_moved_entries *sr_moved_entries_new(const struct sr_config_backup *config);
void sr_moved_entries_cancel(struct sr_moved_entries *moved); /* any thread; accepts NULL */
void sr_moved_entries_forget(struct sr_moved_entries *moved); /* frees what it has cached */
void sr_moved_entries_free(struct sr_moved_entries *moved);   /* accepts NULL */

/* Any thread: returns the target that a step has been waiting for much longer than any download
 * takes, or NULL. Nothing interrupts a call on a hung mount, nor times out a server that keeps
 * sending a few bytes. Accepts NULL. */
const struct sr_config_target *sr_moved_entries_hung(const struct sr_moved_entries *moved);

/* As the step of struct sr_moved_source. It is never IN_PROGRESS. */
void sr_moved_entries_step(struct sr_moved_entries *moved, const struct sr_moved_state *state,
                           const struct sr_audit_step_request *request, struct sr_audit_step *ret);

#endif
