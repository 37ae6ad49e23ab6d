/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines why an object is absent from a target, before a restore test or a verification reports
 * it as lost. It may instead have been pruned in the meantime, or the target may be a mount point
 * without its disk, which looks like an empty target.
 *
 * The functions block. An error of the target proves neither, so the caller must then report
 * nothing about the backup.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_ABSENCE_H
#define SR_STORAGE_BACKUP_RESTORE_ABSENCE_H

#include "storage/backup/manifest.h"
#include "storage/target/target.h"

/* A cluster prunes the manifest of a backup before its archive. */
enum sr_manifest_presence {
    SR_MANIFEST_PRESENT, /* so a missing archive is lost */
    /* A delete marker hides it. A restore still uses it, and so fails without its archive. */
    SR_MANIFEST_HIDDEN,
    SR_MANIFEST_ABSENT /* the backup was deleted since its manifest was read */
};

/* Searches for the file of @manifest at @target again. Errors are the target's. */
int sr_manifest_find(struct sr_target *target, const struct sr_manifest *manifest,
                     enum sr_manifest_presence *ret, struct sr_err *err);

/* Checks that @target has any object of a full backup of @cluster_id. Pruning always leaves one.
 * SR_NOT_FOUND: it has none. Other errors are the target's. */
int sr_check_has_full_backups(struct sr_target *target, uint64_t cluster_id, struct sr_err *err);

#endif
