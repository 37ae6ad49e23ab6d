/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects a rollback of all disks, after which the target has subjects unknown to this cluster, so
 * that none of its objects may be deleted. A rollback is detectable only until the cluster passes
 * the old index and revision, so the uploader writes a rollback notice: an object whose name is all
 * zeros, which an operator must delete.
 */
#include <string.h>

#include "node/backup/erasure/round.h"
#include "proto/command.h"
#include "storage/state/backup/backups.h"

static int track_max_revision(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    int64_t *highest = arg;
    struct sr_object_parts parts;
    (void)err;
    if (sr_object_parse(object->name, &parts) && parts.revision > *highest) {
        *highest = parts.revision;
    }
    return SR_OK;
}

/* Finds the highest revision of the full backups, and of the incremental ones that follow those in
 * the catalog. */
static int find_max_revision(const struct sr_key_round *round, int64_t *revision,
                             struct sr_err *err)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(round->catalog, uploader->config->name, SR_ARCHIVE_INCREMENTAL);
    uint64_t id =
        sr_backup_prefix_id(round->catalog, uploader->config->name, round->desired.cluster_id);
    uint64_t first = chain != NULL ? chain->last_sequence / SR_BLOCK_SEQUENCES : 0;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    int64_t before = -1;
    for (uint64_t block = first; block <= first + 1 || *revision > before; block++) {
        before = *revision;
        sr_object_block_prefix(id, SR_ARCHIVE_INCREMENTAL, block, prefix);
        SR_TRY(sr_target_list(uploader->target, prefix, track_max_revision, revision, err));
    }
    sr_object_prefix(id, SR_ARCHIVE_FULL, prefix);
    return sr_target_list(uploader->target, prefix, track_max_revision, revision, err);
}

static bool has_reached(const struct sr_key_round *round, uint64_t index, int64_t revision)
{
    const struct sr_store *store = round->uploader->context->store;
    return sr_store_applied_index(store) >= index && sr_store_revision(store) >= revision;
}

/* Waits until this member is up to date, which it is once it has applied a command of its own. */
static int catch_up(const struct sr_key_round *round, struct sr_err *err)
{
    const struct sr_backup_env *env = &round->uploader->context->env;
    Strongroom__BackupRenew no_op = STRONGROOM__BACKUP_RENEW__INIT;
    no_op.number = UINT64_MAX;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(RENEW, renew, &no_op);
    return env->change(env->arg, &change) == SR_API_BACKUP_CLAIM_LOST
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "this member is lagging");
}

/* Writes a rollback notice if the target is ahead of the cluster. @index: the highest in the object
 * names. */
static int check_history(struct sr_key_round *round, uint64_t index, struct sr_err *err)
{
    static const char text[] = "The cluster was rolled back: see docs/operations/erasure.md.\n";
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_subject_keys_name notice = {.folder_id = round->desired.folder_id};
    int64_t revision = 0;
    if (!uploader->history_checked) {
        SR_TRY(find_max_revision(round, &revision, err));
    }
    if (!has_reached(round, index, revision)) {
        SR_TRY(catch_up(round, err));
    }
    if (!has_reached(round, index, revision)) {
        round->is_rolled_back = true;
        sr_subject_keys_name(&notice);
        SR_TRY(sr_target_put_bytes(round->key_target, notice.text, text, strlen(text),
                                   &(struct sr_target_put_options){.replace = true}, err));
    }
    uploader->history_checked = true;
    return SR_OK;
}

int sr_round_check_history(struct sr_key_round *round, struct sr_err *err)
{
    uint64_t index = 0;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_rolled_back |= name->cluster_id == 0;
        if (name->cluster_id == round->desired.cluster_id && name->index > index) {
            index = name->index;
        }
    }
    return index > 0 && !round->is_rolled_back ? check_history(round, index, err) : SR_OK;
}
