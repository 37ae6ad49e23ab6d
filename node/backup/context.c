/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a target for one of the backup threads.
 */
#include "node/backup/context.h"

#include "storage/backup/owner.h"

int sr_backup_open_target(const struct sr_config_backup *backup,
                          const struct sr_config_target *config, uint64_t cluster_id,
                          struct sr_target **ret, struct sr_target **ret_keys, struct sr_err *err)
{
    struct sr_target_config target = sr_config_target_of(backup, config);
    SR_TRY_PREFIX(sr_target_open(&target, ret, err), err, "backup target %s", config->name);
    SR_TRY_PREFIX(sr_config_open_subject_keys(backup, config, ret_keys, err), err,
                  "backup target %s", config->name);
    sr_owner_guard(*ret, *ret_keys, cluster_id);
    return SR_OK;
}
