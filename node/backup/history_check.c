/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects backups of a history that this cluster has lost (decision 0141). Voters that were rolled
 * back together reuse revisions and sequences, so a restore would splice the two histories.
 *
 * A backup whose claim was lost is not in the catalog either. But it follows one that is, and its
 * last revision has the same commit time in the store.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/backup/attempt.h"
#include "node/backup/prefix.h"
#include "storage/state/history/time_search.h"

static int keep_newest(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_object_parts *newest = arg;
    struct sr_object_parts parts;
    (void)err;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST &&
        parts.sequence > newest->sequence) {
        *newest = parts;
    }
    return SR_OK;
}

/* Replaces @newest if the target has a later manifest of its cluster and kind. */
static int find_newer(struct sr_target *target, struct sr_object_parts *newest, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(newest->cluster_id, newest->kind, prefix);
    if (newest->kind == SR_ARCHIVE_FULL) {
        return sr_target_list(target, prefix, keep_newest, newest, err);
    }
    uint64_t first = newest->sequence / SR_BLOCK_SEQUENCES;
    for (uint64_t block = first; block <= first + 1; block++) {
        sr_object_block_prefix(newest->cluster_id, SR_ARCHIVE_INCREMENTAL, block, prefix);
        SR_TRY(sr_target_list(target, prefix, keep_newest, newest, err));
    }
    return SR_OK;
}

/* @last: the sequence of the last such backup in the catalog; 0: none. */
static bool is_of_another_history(struct sr_store *store, const Strongroom__Manifest *body,
                                  uint64_t last)
{
    return sr_history_lacks(store, body->until_revision, body->newest_change_ms) ||
           (last != 0 && body->previous != NULL && body->previous->sequence > last);
}

static int check_chain(const struct sr_backup_job *job, const struct attempt *attempt,
                       enum sr_archive_kind kind, struct sr_err *err)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(attempt->catalog, job->config->name, kind);
    uint64_t last = chain != NULL ? chain->last_sequence : 0;
    struct sr_object_parts newest = {
        .cluster_id = attempt->prefix_id, .kind = kind, .sequence = last};
    SR_TRY(find_newer(job->target, &newest, err));
    if (newest.sequence == last) {
        return SR_OK;
    }
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    int status = sr_prefix_read_own(job->target, &newest, attempt->catalog, job->config->name,
                                    &manifest, err);
    /* The catalog is as recent as the claim. Another member may have made backups since. */
    if (manifest != NULL && manifest->body->finished_ms < attempt->claim->started_ms &&
        is_of_another_history(job->context->store, manifest->body, last)) {
        return sr_err_set(
            err, SR_CORRUPT,
            "the voters were rolled back (docs/operations/diverged.md): %s is of another history",
            manifest->body->object);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int attempt_check_target(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    if (!job->probed) {
        SR_TRY(attempt_at_target(attempt, sr_target_probe(job->target, true, err)));
        SR_TRY(attempt_at_target(attempt, check_chain(job, attempt, SR_ARCHIVE_FULL, err)));
        SR_TRY(attempt_at_target(attempt, check_chain(job, attempt, SR_ARCHIVE_INCREMENTAL, err)));
        job->probed = true;
    }
    return SR_OK;
}
