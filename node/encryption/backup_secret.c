/* SPDX-License-Identifier: Apache-2.0
 *
 * Rotates the backup secret on request, in the same way as after the removal of a member (decision
 * 0041).
 */
#include "base/secret.h"
#include "node/encryption/internal.h"
#include "proto/command.h"
#include "storage/state/backup/backups.h"

static int propose(struct sr_rotation *rotation, const Strongroom__BackupChange *change,
                   const char *actor, struct sr_err *err)
{
    return sr_rotation_outcome(sr_proposer_propose(rotation->options.proposer,
                                                   SR_COMMAND(BACKUP, backup, sr_unconst(change)),
                                                   actor, SR_REQUEST_TIMEOUT_MS),
                               err);
}

int sr_backup_secret_backfill_time(struct sr_rotation *rotation, struct sr_err *err)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(rotation->options.store);
    if (catalog->epoch > 0 && catalog->secret_created_ms == 0) {
        Strongroom__BackupChange change =
            SR_BACKUP_CHANGE(SET_SECRET_TIME, set_secret_time, sr_clock_wall_ms());
        for (size_t i = 0; i < catalog->n_entry; i++) { /* it is as old as its oldest backup */
            const Strongroom__BackupEntry *entry = catalog->entry[i];
            if (sr_backup_can_decrypt(catalog, entry) && entry->started_ms != 0 &&
                entry->started_ms < change.set_secret_time) {
                change.set_secret_time = entry->started_ms;
            }
        }
        return propose(rotation, &change, rotation->config->name, err);
    }
    return SR_OK;
}

static int propose_new_secret(struct sr_rotation *rotation,
                              const Strongroom__BackupCatalog *catalog, const char *actor,
                              struct sr_err *err)
{
    uint8_t packed[SR_BACKUP_SECRET_BYTES];
    SR_AUTO_WIPE(packed);
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    Strongroom__BackupRotateSecret rotate = STRONGROOM__BACKUP_ROTATE_SECRET__INIT;
    rotate.secret = (ProtobufCBinaryData){sizeof(packed), packed};
    rotate.replaces_key = catalog->public_key;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(ROTATE_SECRET, rotate_secret, &rotate);
    SR_TRY(sr_backup_secret_generate(&secret, err));
    sr_backup_secret_pack(secret, packed);
    return propose(rotation, &change, actor, err);
}

int sr_backup_secret_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err)
{
    SR_TRY(sr_rotation_check_membership(rotation, err));
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(rotation->options.store);
    if (catalog->epoch == 0) {
        return sr_err_set(err, SR_REJECTED,
                          "there is no backup secret: the cluster makes no backups");
    }
    SR_TRY(propose_new_secret(rotation, catalog, actor, err));
    sr_log(SR_LOG_WARN, "encryption", "backup secret rotated",
           "actor=\"%s\" hint=\"record the fingerprint that strongroom key list shows\"", actor);
    (void)sr_backup_secret_backfill_time(rotation, err); /* on failure, the leader does it */
    return SR_OK;
}
