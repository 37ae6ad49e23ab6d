/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves the oldest blocks of the audit log to the backup targets when the log approaches its size
 * budget, and deletes them there when they have expired (decision 0093).
 *
 *   read a segment ──► upload it to every target ──► read each copy back ──► propose the move
 *
 * It needs no claim: a segment that is uploaded twice, or whose move is never committed, does no
 * harm. Private to node/backup. Runs on its own thread, and blocks.
 */
#ifndef SR_NODE_BACKUP_AUDIT_AUDIT_MOVER_H
#define SR_NODE_BACKUP_AUDIT_AUDIT_MOVER_H

#include "node/backup/audit/moved_entries.h"
#include "node/backup/audit/segment_check.h"
#include "node/backup/context.h"
#include "proto/limits.h"
#include "storage/backup/audit_segment.h"
#include "storage/state/history/audit_expiry.h"

struct sr_audit_mover {
    const struct sr_backup_context *context;
    struct sr_mover_target {
        struct sr_target *target;
        struct sr_target
            *keys; /* its subject_keys_url, which the mover does not use; may be NULL */
        bool probed;
        struct sr_segment_check check;
        struct sr_audit_segment uploaded; /* the last one that this member stored there */
        uint64_t deleted_until;           /* all segments up to this entry are deleted */
        uint64_t delete_ns;               /* the earliest time for the next attempt to delete */
    } targets[SR_BACKUP_TARGETS_MAX];     /* in the order of the configuration */
    uint64_t base;       /* of the log, when last seen, or after this member's last move */
    uint64_t move_ns;    /* the earliest time for the next move; 0: none is due */
    int64_t moved_bytes; /* the log's size before the last move; a flush changes it */
    struct sr_moved_entries *entries; /* reads those that are about to expire */
    struct sr_audit_expiry expiry;
};

/* Open the targets without connecting to them. SR_INVALID, SR_REJECTED. Close @mover in any case.
 */
int sr_audit_mover_open(struct sr_audit_mover *mover, const struct sr_backup_context *context,
                        struct sr_err *err);
/* Move one segment if that is due, propose and delete expired ones, and check the others. A failure
 * is logged and retried. */
void sr_audit_mover_step(struct sr_audit_mover *mover);
void sr_audit_mover_cancel(struct sr_audit_mover *mover); /* thread-safe */
void sr_audit_mover_close(struct sr_audit_mover *mover);  /* idempotent */

/* Returns the last audit entry that has expired according to the manifests at @target; 0: none has.
 * Later segments must stay, or `backup verify` would report them as lost. */
uint64_t sr_audit_expired_until(const Strongroom__BackupCatalog *catalog, const char *target);
/* Deletes one batch of the segments under @prefix_id that end at or before the entry @until.
 * @ret_done: none is left. SR_EXISTS: one is still locked. Other errors are the target's. */
int sr_audit_delete_segments(struct sr_target *target, uint64_t prefix_id, uint64_t until,
                             bool *ret_done, struct sr_err *err);

#endif
