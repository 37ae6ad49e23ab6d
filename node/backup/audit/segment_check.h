/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks regularly that a backup target still has the audit entries that were moved to it (decision
 * 0131). Private to node/backup. Runs on the thread of the audit mover, and blocks.
 */
#ifndef SR_NODE_BACKUP_AUDIT_SEGMENT_CHECK_H
#define SR_NODE_BACKUP_AUDIT_SEGMENT_CHECK_H

#include "node/backup/context.h"
#include "node/backup/metrics.h"
#include "storage/target/target.h"

/* Initialize with zeros. */
struct sr_segment_check {
    struct sr_segment_metrics metrics; /* any thread may read these */
    uint64_t due_ns;
    uint64_t sequence;   /* of the newest full backup at the last check */
    unsigned until_read; /* the number of checks before the next one that reads segments */
    uint64_t read_next;  /* an entry of the segment to read next; 0: not chosen yet */
};

/* Checks @target, whose configured name is @name, if that is due. Reports the result in the metrics
 * and the log. */
void sr_segment_check_step(struct sr_segment_check *check, const struct sr_backup_context *context,
                           const Strongroom__BackupCatalog *catalog, const char *name,
                           struct sr_target *target);

#endif
