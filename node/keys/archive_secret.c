/* SPDX-License-Identifier: Apache-2.0
 *
 * A new archive secret on request. It follows the old one as after the removal of a member
 * (decision 0041).
 */
#include "base/secret.h"
#include "node/keys/internal.h"
#include "storage/state/backups.h"

static int propose(struct sr_rotation *rotation, const Strongroom__OffsiteChange *change,
                   const char *actor, struct sr_err *err)
{
    return sr_rotation_outcome(
        sr_proposer_backups(rotation->options.proposer, change, actor, SR_REQUEST_TIMEOUT_MS), err);
}

int sr_archive_secret_date(struct sr_rotation *rotation, struct sr_err *err)
{
    Strongroom__OffsiteRecord *record = NULL;
    int status = sr_store_backups(rotation->options.store, &record, err);
    if (status == SR_OK && record->epoch > 0 && record->secret_ms == 0) {
        Strongroom__OffsiteChange change = STRONGROOM__OFFSITE_CHANGE__INIT;
        change.change_case = STRONGROOM__OFFSITE_CHANGE__CHANGE_DATE;
        change.date = sr_clock_wall_ms();
        for (size_t i = 0; i < record->n_entry; i++) { /* it is as old as what it has sealed */
            const Strongroom__OffsiteEntry *entry = record->entry[i];
            if (sr_backup_can_open(record, entry) && entry->begun_ms != 0 &&
                entry->begun_ms < change.date) {
                change.date = entry->begun_ms;
            }
        }
        status = propose(rotation, &change, rotation->config->name, err);
    }
    strongroom__offsite_record__free_unpacked(record, NULL);
    return status;
}

static int follow(struct sr_rotation *rotation, const Strongroom__OffsiteRecord *record,
                  const char *actor, struct sr_err *err)
{
    uint8_t packed[SR_ARCHIVE_SECRET_BYTES];
    struct sr_archive_secret *secret = NULL;
    Strongroom__OffsiteReseal reseal = STRONGROOM__OFFSITE_RESEAL__INIT;
    reseal.secret = (ProtobufCBinaryData){sizeof(packed), packed};
    reseal.follows = record->public_key;
    Strongroom__OffsiteChange change = STRONGROOM__OFFSITE_CHANGE__INIT;
    change.change_case = STRONGROOM__OFFSITE_CHANGE__CHANGE_RESEAL;
    change.reseal = &reseal;
    int status = sr_archive_secret_draw(&secret, err);
    if (status == SR_OK) {
        sr_archive_secret_pack(secret, packed);
        status = propose(rotation, &change, actor, err);
    }
    sr_secret_wipe(packed, sizeof(packed));
    sr_archive_secret_free(secret);
    return status;
}

int sr_archive_secret_rotate(struct sr_rotation *rotation, const char *actor, struct sr_err *err)
{
    Strongroom__OffsiteRecord *record = NULL;
    int status = sr_rotation_check_level(rotation, err);
    status = status == SR_OK ? sr_store_backups(rotation->options.store, &record, err) : status;
    if (status == SR_OK) {
        status = record->epoch > 0
                     ? follow(rotation, record, actor, err)
                     : sr_err_set(err, SR_REFUSED,
                                  "there is no archive secret: the cluster makes no backups");
    }
    strongroom__offsite_record__free_unpacked(record, NULL);
    if (status == SR_OK) {
        sr_log(SR_LOG_WARN, "keys", "archives are sealed and signed with other keys",
               "actor=\"%s\" advice=\"note the fingerprint that strongroom key list shows\"",
               actor);
        (void)sr_archive_secret_date(rotation, err); /* or the leader does */
    }
    return status;
}
