/* SPDX-License-Identifier: Apache-2.0
 *
 * Looks for any sign of this store at a target. An announcement is usually there, so the check
 * costs no further request.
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
    *is_found = sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST;
    return *is_found ? SR_LIMIT : SR_OK;
}

static int find_full_backup(struct sr_target *target, uint64_t prefix_id, bool *ret_is_found,
                            struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prefix_id, SR_ARCHIVE_FULL, prefix);
    int status = sr_target_list(target, prefix, stop_at_manifest, ret_is_found, err);
    return *ret_is_found ? SR_OK : status;
}

/* The first backup can precede the announcement, and anyone can delete that. Heartbeats and subject
 * keys do not count, because an upload of those can be in flight when the disk goes. */
static int check_has_backups(const struct sr_backup_context *context,
                             const struct sr_config_target *config, struct sr_target *target,
                             struct sr_err *err)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    if (sr_used_target(catalog, config) == NULL) {
        return SR_OK;
    }
    bool is_found = false;
    uint64_t listed_id = sr_backup_prefix_id(catalog, config->name, context->cluster_id);
    SR_TRY(find_full_backup(target, listed_id, &is_found, err));
    for (size_t i = catalog->n_inherited; !is_found && i-- > 0;) {
        if (catalog->inherited[i]->cluster_id != listed_id) {
            listed_id = catalog->inherited[i]->cluster_id;
            SR_TRY(find_full_backup(target, listed_id, &is_found, err));
        }
    }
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
    SR_TRY(sr_announcements_list(target, own.store_id, ret, err));
    return ret->count > 0 ? SR_OK : check_has_backups(context, config, target, err);
}
