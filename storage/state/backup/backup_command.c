/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes a command to the function that applies it to a builder (catalog_builder.h), and packs the
 * result if that has changed the catalog.
 */
#include "storage/state/backup/backup_command.h"

#include "base/check.h"
#include "proto/message.h"
#include "storage/state/backup/catalog_builder.h"

static enum sr_api_error apply_to_builder(struct sr_catalog_builder *builder,
                                          const Strongroom__BackupChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM:
        return sr_builder_claim(builder, command->claim);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW:
        return sr_builder_renew(builder, command->renew);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE:
        return sr_builder_complete(builder, command->complete);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL:
        return sr_builder_fail(builder, command->fail);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_PRUNE:
        return sr_builder_prune(builder, command->prune);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST:
        return sr_builder_record_test(builder, command->restore_test);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET:
        return sr_builder_remove_target(builder, command->remove_target);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_MISSING:
        return sr_builder_record_missing(builder, command->missing);
    case STRONGROOM__BACKUP_CHANGE__CHANGE_SET_PREFIX:
        return sr_builder_set_prefix(builder, command->set_prefix);
    default:
        return SR_API_BACKUP_INVALID;
    }
}

enum sr_api_error sr_backup_execute(const Strongroom__BackupCatalog *catalog,
                                    const Strongroom__BackupChange *command,
                                    struct sr_buf *ret_packed)
{
    sr_check(ret_packed->size == 0);
    struct sr_catalog_builder builder;
    sr_builder_init(&builder, catalog);
    enum sr_api_error error = apply_to_builder(&builder, command);
    if (error == SR_API_NONE && builder.changed) {
        /* Every new catalog must have the next epoch. The store counts the versions that it
         * installs, but takes the count from this field when it loads one, and the two must
         * agree. */
        builder.catalog.epoch++;
        if (!sr_backup_catalog_is_valid(&builder.catalog)) {
            return SR_API_BACKUP_INVALID; /* no node could load it or apply a command to it */
        }
        sr_message_append(ret_packed, &builder.catalog.base);
    }
    return error;
}
