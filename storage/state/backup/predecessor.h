/* SPDX-License-Identifier: Apache-2.0
 *
 * Records which backups of its predecessor a new cluster can continue (decision 0388).
 *
 * The first full backup of a large store takes hours. Until then, the incremental backups of the
 * new cluster start at the last backup that is known to be part of its own history:
 *
 *   predecessor   full ── incremental ── incremental ── (later ones, which the takeover has lost)
 *                                             └── incremental ── incremental ── full   new cluster
 *
 * A catalog records a backup only after the state that the backup contains. So the last one in the
 * old catalog qualifies, whether the target is behind that state or ahead of it.
 *
 * These are pure functions. Results point into their arguments.
 */
#ifndef SR_STORAGE_STATE_BACKUP_PREDECESSOR_H
#define SR_STORAGE_STATE_BACKUP_PREDECESSOR_H

#include <stdbool.h>

#include "proto/backup.pb-c.h"
#include "proto/limits.h"

#define SR_PREDECESSOR_CONSOLIDATED_MAX 2

/* Returns the backups that the incremental ones at @target may continue. NULL: there are none, or
 * the cluster has made a full backup there. The target may have lost them since the takeover. */
const Strongroom__PredecessorBackups *
sr_backup_predecessor(const Strongroom__BackupCatalog *catalog, const char *target);
/* Whether @predecessor has all required fields, and digests of the right size. */
bool sr_predecessor_is_valid(const Strongroom__PredecessorBackups *predecessor);

/* The memory for BackupCatalog.predecessor. Zero it first. It points into itself, so it must not be
 * copied. */
struct sr_predecessors {
    Strongroom__PredecessorBackups *list[SR_BACKUP_TARGETS_MAX];
    size_t count;
    struct sr_predecessor_slot {
        Strongroom__PredecessorBackups entry;
        Strongroom__ManifestDigest full;
        Strongroom__ManifestDigest incremental;
        ProtobufCBinaryData consolidated[SR_PREDECESSOR_CONSOLIDATED_MAX];
    } slots[SR_BACKUP_TARGETS_MAX];
};

/* Appends an entry that has only its full backup, which is empty, and returns it for the caller to
 * fill in. The list must have space. */
struct sr_predecessor_slot *sr_predecessors_add(struct sr_predecessors *predecessors);
/* Adds what a cluster can continue if it has the state of @cluster_id, whose catalog is @catalog.
 */
void sr_predecessors_add_catalog(struct sr_predecessors *predecessors,
                                 const Strongroom__BackupCatalog *catalog, uint64_t cluster_id);
/* Makes @catalog point to @predecessors, for a cluster that starts at @takeover_revision. */
void sr_predecessors_attach(struct sr_predecessors *predecessors, int64_t takeover_revision,
                            Strongroom__BackupCatalog *catalog);

#endif
