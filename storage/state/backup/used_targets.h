/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks which targets have had backups of this store (decision 0210).
 *
 * A mount point without its disk looks like a new target, and a target that the policy has dropped
 * looks like a current one to a takeover. Only the cluster can distinguish them, so the catalog
 * lists each target by its name and its address:
 *
 *   new ──a witnessed backup, or a takeover──► used ──the policy drops it──► dropped
 *    ▲                                                                         │ a last backup
 *    └───────────────────────── the policy adds it again ──────────────────────┘
 *
 * A used or dropped target that has nothing of this store is failing. Another name or another
 * address makes another target. The functions are pure.
 */
#ifndef SR_STORAGE_STATE_BACKUP_USED_TARGETS_H
#define SR_STORAGE_STATE_BACKUP_USED_TARGETS_H

#include "base/buf.h"
#include "proto/backup.pb-c.h"
#include "storage/policy/backup.h"

/* Those of the policy, and as many dropped ones. */
#define SR_USED_TARGETS_MAX ((size_t)2 * SR_BACKUP_TARGETS_MAX)

/* Returns UsedTarget.id for @target. It is never 0. */
uint64_t sr_used_target_id(const struct sr_config_target *target);
/* Returns the entry of @target, which points into @catalog; NULL: it is new. */
const Strongroom__UsedTarget *sr_used_target(const Strongroom__BackupCatalog *catalog,
                                             const struct sr_config_target *target);
/* Whether a policy has dropped the target of @used, and that has no backup with the policy yet. */
bool sr_used_target_lacks_last_backup(const Strongroom__UsedTarget *used);

/* ---- Apply ---- */

/* The memory of an edited list. */
struct sr_used_targets {
    Strongroom__UsedTarget entries[SR_USED_TARGETS_MAX];
    Strongroom__UsedTarget *pointers[SR_USED_TARGETS_MAX];
};

/* Records in @catalog, which is a shallow copy, that the target @name has witnessed @completion.
 * @catalog then borrows from @space and @name. Returns false if the target has been dropped. */
bool sr_used_targets_record(Strongroom__BackupCatalog *catalog, struct sr_used_targets *space,
                            char *name, const Strongroom__BackupComplete *completion);

/* A change of the policy. */
struct sr_target_change {
    const struct sr_config_backup *from, *to; /* NULL: that policy has no backups */
    uint64_t version;                         /* of the new policy */
    uint64_t index;                           /* of its log entry */
};

/* Both append the packed next catalog to @ret_packed if it differs, as sr_backup_execute does. */
void sr_used_targets_follow(const Strongroom__BackupCatalog *catalog,
                            const struct sr_target_change *change, struct sr_buf *ret_packed);
/* Adds the targets of @backup, which is the old cluster's, and may be NULL. */
void sr_used_targets_inherit(const Strongroom__BackupCatalog *catalog,
                             const struct sr_config_backup *backup, struct sr_buf *ret_packed);

#endif
