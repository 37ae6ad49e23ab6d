/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a target has lost the last backups of a superseded cluster, if the takeover
 * could not (decision 0398). That is usual after the loss of a region, whose target returns later.
 *
 * Deleting the last backups leaves no gap. But each heartbeat states the revision and the log index
 * of its cluster's last backup at that target, so the newest valid manifests must reach both.
 */
#include "base/alloc.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/takeover/fence.h"
#include "storage/backup/restore/original.h"

/* How far the backups at the target reach. */
struct reach {
    int64_t revision;
    uint64_t index;
};

/* Reads the manifest with the name @parts. Sets @ret to NULL if the object is not that manifest. */
static int read_manifest(struct sr_target *target, const struct sr_object_parts *parts,
                         struct sr_manifest **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    size_t size = 0;
    *ret = NULL;
    int status = sr_manifest_download(target, parts, &data, &size, err);
    if (status != SR_OK) {
        return status == SR_LIMIT || status == SR_NOT_FOUND || status == SR_REJECTED ? SR_OK
                                                                                     : status;
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    /* The signer need not be checked. A forged manifest is an unread remainder, which blocks
     * erasures too. */
    (void)sr_manifest_open((struct sr_bytes){data, size},
                           &(struct sr_manifest_expect){.name = name}, ret, &(struct sr_err){0});
    return SR_OK;
}

/* Extends @reach to the first valid manifest of @candidates. An invalid object can have the highest
 * name. If the search ended there, the backups before it would be reported as missing. */
static int extend_reach(struct sr_target *target,
                        const struct sr_object_parts candidates[SR_END_CANDIDATES_MAX],
                        struct reach *reach, struct sr_err *err)
{
    for (size_t i = 0; i < SR_END_CANDIDATES_MAX && candidates[i].sequence != 0; i++) {
        SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
        SR_TRY(read_manifest(target, &candidates[i], &manifest, err));
        if (manifest != NULL) {
            int64_t revision = candidates[i].revision;
            uint64_t index = manifest->body->index;
            reach->revision = revision > reach->revision ? revision : reach->revision;
            reach->index = index > reach->index ? index : reach->index;
            break;
        }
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
    struct reach reach = {0};
    generation.cluster_id = entry->cluster_id;
    *ret_is_missing = false;
    SR_TRY(
        sr_heartbeat_read_last(task->separate_target != NULL ? task->separate_target : task->target,
                               &generation, &heartbeat, err));
    /* The takeover had everything. This also holds without a heartbeat, whose fields are then 0. */
    if (end->revision >= heartbeat.backed_up_revision && end->index >= heartbeat.backed_up_index) {
        return SR_OK;
    }
    SR_TRY(extend_reach(task->target, superseded->last_full, &reach, err));
    SR_TRY(extend_reach(task->target, superseded->last_incremental, &reach, err));
    *ret_is_missing =
        reach.revision < heartbeat.backed_up_revision || reach.index < heartbeat.backed_up_index;
    return SR_OK;
}
