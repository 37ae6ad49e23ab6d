/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out who owns the backups at a target, and so where a new chain may begin.
 *
 * A cluster's id follows from its name, so two clusters can have the same id: two with the same
 * name, or one that was created again from the same configuration. The signatures tell them apart.
 * Before the first backup of a chain, the job looks at what is there:
 *
 *   nothing                   the chain begins there, with sequence 1
 *   backups that we signed    the chain continues after the highest sequence. The target had
 *                             another name before, or had been forgotten
 *   backups by another key    the chain goes to a place of its own, under a random id
 *
 * Inside node/backup only; blocks.
 */
#ifndef SR_NODE_BACKUP_PREFIX_H
#define SR_NODE_BACKUP_PREFIX_H

#include "node/backup/context.h"
#include "storage/backup/manifest.h"

enum sr_owner {
    SR_OWNER_NONE, /* there is nothing */
    SR_OWNER_SELF,
    SR_OWNER_FOREIGN /* or it is not known */
};

/* Find out who signed the manifest of @parts. If we signed it for another target than @target_name
 * (NULL: any), it counts as somebody else's. Any status but SR_OK comes from the target. */
int sr_prefix_find_owner(struct sr_target *target, const struct sr_object_parts *parts,
                         const Strongroom__BackupCatalog *catalog, const char *target_name,
                         enum sr_owner *ret, struct sr_err *err);
/* Whether the archive of @parts, which has no manifest, is encrypted with this cluster's key. */
bool sr_prefix_is_own_archive(struct sr_target *target, const struct sr_object_parts *parts,
                              const Strongroom__BackupCatalog *catalog);

/* Whether there is a result of a restore test for the full backup of @parts, signed by this cluster
 * or with one of its recovery keys. */
bool sr_prefix_is_own_test_result(struct sr_target *target, const struct sr_object_parts *parts,
                                  const Strongroom__BackupCatalog *catalog,
                                  const struct sr_backup_context *context);

/* What is already there, where a chain would begin. */
struct sr_prefix_contents {
    uint64_t highest; /* sequence; 0: nothing is there */
    bool has_foreign; /* some of it belongs to somebody else */
};
int sr_prefix_scan(struct sr_target *target, uint64_t prefix_id, enum sr_archive_kind kind,
                   const Strongroom__BackupCatalog *catalog, struct sr_prefix_contents *ret,
                   struct sr_err *err);

#endif
