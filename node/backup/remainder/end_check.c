/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a target has lost the last backups of a superseded cluster, if the takeover
 * could not (decision 0398). That is usual after the loss of a region, whose target returns later.
 *
 * Deleting the last backups leaves no gap. But each heartbeat states the revision and the log index
 * of its cluster's last backup at that target, so the newest manifests must reach both.
 */
#include "base/alloc.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/takeover/fence.h"
#include "storage/backup/restore/original.h"

/* Raises *@index to that of the manifest of @digest. An invalid one shows nothing. */
static int raise_index(struct sr_target *target, uint64_t cluster_id,
                       const Strongroom__ManifestDigest *digest, uint64_t *index,
                       struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    size_t size = 0;
    struct sr_object_parts parts = {.cluster_id = cluster_id,
                                    .kind = (enum sr_archive_kind)digest->kind,
                                    .sequence = digest->sequence,
                                    .revision = digest->revision,
                                    .type = SR_OBJECT_MANIFEST};
    int status = sr_manifest_download(target, &parts, &data, &size, err);
    /* It was listed, so it may be behind a delete marker. */
    if (status == SR_NOT_FOUND) {
        parts.has_old_version = true;
        status = sr_manifest_download(target, &parts, &data, &size, err);
    }
    if (status != SR_OK) {
        return status == SR_LIMIT || status == SR_NOT_FOUND || status == SR_REJECTED ? SR_OK
                                                                                     : status;
    }
    /* The signer need not be checked. A forged manifest is an unread remainder, which blocks
     * erasures too. */
    if (sr_manifest_open((struct sr_bytes){data, size},
                         &(struct sr_manifest_expect){.cluster_id = cluster_id}, &manifest,
                         &(struct sr_err){0}) == SR_OK &&
        manifest->body->index > *index) {
        *index = manifest->body->index;
    }
    return SR_OK;
}

int sr_superseded_check_end(const struct sr_survey_task *task,
                            const struct sr_superseded *superseded,
                            const Strongroom__UncheckedEnd *end, bool *ret_is_missing,
                            struct sr_err *err)
{
    const Strongroom__SupersededBackups *entry = &superseded->entry;
    Strongroom__Generation generation = sr_backup_generation(task->context);
    struct sr_heartbeat heartbeat;
    uint64_t index = 0;
    generation.cluster_id = entry->cluster_id;
    *ret_is_missing = false;
    SR_TRY(
        sr_heartbeat_read_last(task->separate_target != NULL ? task->separate_target : task->target,
                               &generation, &heartbeat, err));
    /* The takeover had everything. This also holds without a heartbeat, whose fields are then 0. */
    if (end->revision >= heartbeat.backed_up_revision && end->index >= heartbeat.backed_up_index) {
        return SR_OK;
    }
    for (size_t i = 0; i < entry->n_newest; i++) {
        SR_TRY(raise_index(task->target, entry->cluster_id, entry->newest[i], &index, err));
    }
    *ret_is_missing =
        entry->revision < heartbeat.backed_up_revision || index < heartbeat.backed_up_index;
    return SR_OK;
}
