/* SPDX-License-Identifier: Apache-2.0
 *
 * Distinguishes a new backup target from one whose contents have gone (decision 0210).
 *
 * A mount point without its disk looks like a new target. If the cluster used it, the subject keys
 * of erased people would count as destroyed although the disk still has them, and changes would
 * count as backed up although the disk lacks them. So the catalog lists the targets that have had
 * backups, and such a target must show a sign of this store, which is this cluster and all that it
 * has replaced.
 *
 * The sign is either an announcement, which each cluster stores to show its generation, or a full
 * backup. An announcement is usually there, so the check costs no further request.
 */
#include "node/backup/takeover/empty_target.h"

#include "proto/generation.h"
#include "storage/state/backup/used_targets.h"
#include "storage/state/cluster/cluster.h"

static int stop_at_manifest(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    bool *is_found = arg;
    struct sr_object_parts parts;
    (void)err;
    /* The manifest is stored last, so an archive alone does not show a complete backup. */
    *is_found = sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST;
    /* One manifest is enough. The status only stops the listing, and find_full_backup ignores
     * it. */
    return *is_found ? SR_LIMIT : SR_OK;
}

/* Incremental backups do not count. They cannot be restored without a full one, so they do not show
 * that the target still has the data. */
static int find_full_backup(struct sr_target *target, uint64_t prefix_id, bool *ret_is_found,
                            struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prefix_id, SR_ARCHIVE_FULL, prefix);
    int status = sr_target_list(target, prefix, stop_at_manifest, ret_is_found, err);
    return *ret_is_found ? SR_OK : status;
}

/* Checks a target without an announcement. That alone is no error, because the first backup can
 * precede the announcement, and any writer can delete it. Heartbeats and subject keys do not count
 * as a sign, because an upload that is in flight when the disk goes can land in the mount point. */
static int check_has_backups(const struct sr_backup_context *context,
                             const struct sr_config_target *config, struct sr_target *target,
                             struct sr_err *err)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    if (sr_used_target(catalog, config) == NULL) {
        return SR_OK;
    }
    bool is_found = false;
    /* The backups are under the cluster's own ID, unless objects signed by another key were there
     * first. */
    uint64_t listed_id = sr_backup_prefix_id(catalog, config->name, context->cluster_id);
    SR_TRY(find_full_backup(target, listed_id, &is_found, err));
    /* After a takeover, the target may so far have only backups of the replaced clusters. The
     * newest are last in the list, and are tried first, but any one is enough. Adjacent entries are
     * often of the same cluster, which is then listed once. */
    for (size_t i = catalog->n_inherited; !is_found && i-- > 0;) {
        if (catalog->inherited[i]->cluster_id != listed_id) {
            listed_id = catalog->inherited[i]->cluster_id;
            SR_TRY(find_full_backup(target, listed_id, &is_found, err));
        }
    }
    /* With SR_IO, callers treat the target as failing, like an unreachable one, until the disk is
     * back. Only the operator knows whether it is gone for good. The catalog identifies a target by
     * its name and address, so a new name makes it a new target, which may be empty. */
    return is_found ? SR_OK
                    : sr_err_set(err, SR_IO,
                                 "the target has nothing of this store any more: mount it, or if "
                                 "it was replaced, give it a new name in the policy");
}

int sr_backup_list_announced(const struct sr_backup_context *context,
                             const struct sr_config_target *config, struct sr_target *target,
                             struct sr_announced *ret, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(context->store);
    Strongroom__Generation own =
        sr_generation_of(membership, membership->lineage, context->cluster_id);
    /* Another store can use the same location, and its announcements show nothing about this one's
     * data. */
    SR_TRY(sr_announcements_list(target, own.store_id, ret, err));
    return ret->count > 0 ? SR_OK : check_has_backups(context, config, target, err);
}
