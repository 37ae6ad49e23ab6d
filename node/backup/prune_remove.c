/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes from a target the backups that prune.c selects, if they are ours. It lists a batch of
 * them first, and removes them afterwards.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/backup/prefix.h"
#include "node/backup/prune_internal.h"

/* Remove an object. Returns whether it is gone. */
static bool remove_object(struct prune *prune, const char *name)
{
    struct sr_err err = {0};
    int status = sr_target_remove(prune->job->target, name, &err);
    if (status == SR_OK) {
        sr_count(&prune->job->metrics.pruned, 1);
    } else if (status != SR_NOT_FOUND) {
        sr_log(SR_LOG_WARN, "backup", "failed to delete backup object; ignoring",
               "target=%s reason=\"%s\"", prune->job->config->name, err.text);
        prune->is_denied = true;
    }
    return status == SR_OK || status == SR_NOT_FOUND;
}

/* Whether this cluster may delete the backup. It may not if another key signed it, if it was made
 * under another name of the target, or if it is unreadable. */
static bool is_ours(const struct prune *prune, const struct sr_object_parts *parts)
{
    const struct sr_backup_job *job = prune->job;
    enum sr_owner owner = SR_OWNER_FOREIGN;
    struct sr_err ignored = {0};
    int status = sr_prefix_find_owner(job->target, parts, prune->catalog, job->config->name, &owner,
                                      &ignored);
    return status == SR_OK && (owner == SR_OWNER_SELF ||
                               (owner == SR_OWNER_NONE &&
                                sr_prefix_is_own_archive(job->target, parts, prune->catalog)));
}

void prune_remove_backup(struct prune *prune, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    if (!is_ours(prune, parts)) {
        return;
    }
    sr_test_result_name(parts->cluster_id, parts->sequence, name);
    if (parts->kind == SR_ARCHIVE_FULL &&
        sr_prefix_is_own_test_result(prune->job->target, parts, prune->catalog,
                                     prune->job->context) &&
        !remove_object(prune, name)) {
        return;
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    if (!remove_object(prune, name)) {
        return;
    }
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    (void)remove_object(prune, name);
}

void prune_remove_listed(struct prune *prune, enum sr_archive_kind kind, sr_target_each_cb each)
{
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    struct batch *batch = sr_zalloc(sizeof(*batch));
    batch->prune = prune;
    sr_object_prefix(prune->prefix_id, kind, prefix);
    do {
        batch->count = 0;
        (void)sr_target_list(prune->job->target, prefix, each, batch, &err);
        for (size_t i = 0; !prune->is_denied && i < batch->count; i++) {
            prune_remove_backup(prune, &batch->archives[i]);
        }
    } while (batch->count == BATCH_MAX && !prune->is_denied &&
             !atomic_load(&prune->job->context->stopping));
    sr_free(batch);
}

int prune_add_to_batch(struct batch *batch, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX] = "";
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_ARCHIVE, name);
    if (strcmp(name, batch->last) > 0) {
        memcpy(batch->last, name, sizeof(name));
        batch->archives[batch->count++] = *parts;
    }
    return batch->count == BATCH_MAX ? SR_LIMIT : SR_OK; /* stops the listing */
}
