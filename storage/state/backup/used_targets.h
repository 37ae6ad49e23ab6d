/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks which targets, the buckets and directories for backups, have had backups of this store
 * (decision 0210). A takeover is a restore, a recovery, or a promotion. A backup is witnessed if
 * the target has shown no newer cluster after storing it.
 *
 * A mount point without its disk looks like a new target, and a target that the policy has dropped
 * looks like a current one to a takeover. Only the cluster can distinguish them, so the catalog
 * lists each target by its name and its address:
 *
 *   new ──a witnessed backup, or a takeover──► used ──the policy drops it──► dropped
 *    ▲                                           ▲                             │ a last backup
 *    │                                           └── the policy adds it again ─┤
 *    └───────────── `backup remove-target`, and the policy adds it again ──────┘
 *
 * A used or dropped target that has nothing of this store is failing. Another name or another
 * address makes another target. The rest of the catalog lists backups by name alone, so that they
 * follow their storage to a new address (decision 0512). The functions are pure.
 *
 * If an unmounted disk counted as a new target, the subject keys on it would count as destroyed.
 * The last backup of a dropped target has the policy that names its successors, which leads a
 * takeover to the later backups.
 */
#ifndef SR_STORAGE_STATE_BACKUP_USED_TARGETS_H
#define SR_STORAGE_STATE_BACKUP_USED_TARGETS_H

#include "base/buf.h"
#include "proto/backup.pb-c.h"
#include "storage/policy/backup.h"

/* The list holds the targets of the policy, and as many dropped ones. When it is full, the target
 * that was dropped first is forgotten, since it has had the most time for its last backup. */
#define SR_USED_TARGETS_MAX ((size_t)2 * SR_BACKUP_TARGETS_MAX)

/* Returns UsedTarget.id for @target. It is never 0, which is the value of an unset field. The ID
 * covers the name as well as the address, so that an operator who has replaced a disk can declare
 * it new by renaming the target. */
uint64_t sr_used_target_id(const struct sr_config_target *target);
/* Returns the entry of @target, which points into @catalog; NULL: it is new. */
const Strongroom__UsedTarget *sr_used_target(const Strongroom__BackupCatalog *catalog,
                                             const struct sr_config_target *target);
/* Whether a policy has dropped the target of @used, and that has no backup with the policy yet. A
 * node keeps its previous policy for a limited time while this is true, so that it can still make
 * that backup. The time is limited because a lost target must be removable. */
bool sr_used_target_lacks_last_backup(const Strongroom__UsedTarget *used);
/* Whether @used is a dropped target whose backups @catalog no longer lists, or expects at another
 * address. They may still exist (decision 0513). */
bool sr_used_target_is_removed(const Strongroom__BackupCatalog *catalog,
                               const Strongroom__UsedTarget *used);

/* ---- Apply ---- */

/* The memory of an edited list. The current catalog is shared, so its entries are copied here. */
struct sr_used_targets {
    Strongroom__UsedTarget entries[SR_USED_TARGETS_MAX];
    Strongroom__UsedTarget *pointers[SR_USED_TARGETS_MAX];
};

/* Records in @catalog, which is a shallow copy, that the target @name has witnessed @completion.
 * @catalog then borrows from @space and @name. Returns false if the target has been dropped. The
 * backup must then not count as witnessed for @name, which may now have another address. Unlike the
 * functions below, this packs nothing, because the same command goes on to edit other parts of
 * @catalog. */
bool sr_used_targets_record(Strongroom__BackupCatalog *catalog, struct sr_used_targets *space,
                            char *name, const Strongroom__BackupComplete *completion);

/* A change of the policy. */
struct sr_target_change {
    const struct sr_config_backup *from, *to; /* NULL: that policy has no backups */
    /* The version of the new policy, by which the API finds the targets that the current one has
     * dropped. */
    uint64_t version;
    /* The index of its log entry. A backup of an earlier state lacks the new policy, and so is no
     * last backup. */
    uint64_t index;
    unsigned feature_level;
};

/* Marks the targets that @change drops. A dropped one that it adds again is used again, unless it
 * was removed, which is another way to declare a replaced disk. Below feature level 2, it is always
 * new. This also forgets a used target that is in neither policy.
 * That is only an old cluster's, so no job would make its last backup. Appends the packed next
 * catalog to @ret_packed only if it differs. */
void sr_used_targets_follow(const Strongroom__BackupCatalog *catalog,
                            const struct sr_target_change *change, struct sr_buf *ret_packed);
/* For a takeover: adds the targets of @backup, which is the old cluster's, and appends the packed
 * next catalog to @ret_packed. Does nothing if @backup is NULL. A restored cluster starts with an
 * empty catalog, and would otherwise take an unmounted disk of the old one for a new target. */
void sr_used_targets_inherit(const Strongroom__BackupCatalog *catalog,
                             const struct sr_config_backup *backup, struct sr_buf *ret_packed);

#endif
