/* SPDX-License-Identifier: Apache-2.0
 *
 * Deletes old subject key objects, but only if this cluster is certain to have all keys in them.
 *
 * That excludes objects of a related cluster, which may be the production cluster while this one is
 * a test. It also excludes objects after a rollback of all disks, when the target has subjects
 * unknown to this cluster. A rollback is detectable only until the cluster passes the old index and
 * revision, so the uploader writes a hold: an object whose name is all zeros, which an operator
 * must delete.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/backup/erasure/subject_keys_internal.h"
#include "storage/state/backup/backups.h"

/* A server may need one pass to hide an object, and another to remove the hidden version. */
#define PURGE_PASSES_MAX 2

/* ---- Rollback detection ---- */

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

static bool has_reached(const struct round *round, uint64_t index, int64_t revision)
{
    const struct sr_store *store = round->uploader->context->store;
    return sr_store_applied_index(store) >= index && sr_store_revision(store) >= revision;
}

/* Waits until this member is up to date, which it is once it has applied a command of its own. */
static int catch_up(const struct round *round, struct sr_err *err)
{
    const struct sr_backup_env *env = &round->uploader->context->env;
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRenew no_op = STRONGROOM__BACKUP_RENEW__INIT;
    no_op.number = UINT64_MAX;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW;
    change.renew = &no_op;
    return env->change(env->arg, &change) == SR_API_BACKUP_CLAIM_LOST
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "this member is lagging");
}

/* Writes a hold if the target is ahead of the cluster. @index: the highest in the object names. */
static int check_history(struct round *round, uint64_t index, struct sr_err *err)
{
    static const char text[] = "The cluster was rolled back: see docs/operations/erasure.md.\n";
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_subject_keys_name hold = {.lineage = round->desired.lineage};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    int64_t revision = 0;
    (void)snprintf(
        prefix, sizeof(prefix), "%016" PRIx64 "/",
        sr_backup_prefix_id(round->catalog, uploader->config->name, round->desired.cluster_id));
    int status = uploader->history_checked
                     ? SR_OK
                     : sr_target_list(uploader->target, prefix, track_max_revision, &revision, err);
    if (status == SR_OK && !has_reached(round, index, revision)) {
        status = catch_up(round, err);
    }
    if (status == SR_OK && !has_reached(round, index, revision)) {
        round->is_held = true;
        sr_subject_keys_name(&hold);
        status = sr_target_put_bytes(round->key_target, hold.text, text, strlen(text),
                                     &(struct sr_target_put_options){.replace = true}, err);
    }
    uploader->history_checked |= status == SR_OK;
    return status;
}

/* Set round->is_held from the names in round->list. */
static int check_list(struct round *round, struct sr_err *err)
{
    uint64_t index = 0;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_held |= name->cluster_id == 0;
        if (name->cluster_id == round->desired.cluster_id && name->index > index) {
            index = name->index;
        }
    }
    return index > 0 && !round->is_held ? check_history(round, index, err) : SR_OK;
}

int round_list(struct round *round, struct sr_err *err)
{
    int status = sr_subject_keys_list(round->key_target, round->desired.lineage, &round->list, err);
    return status == SR_OK ? check_list(round, err) : status;
}

/* ---- Removing ---- */

static bool is_older(const struct round *round, const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    return !round->is_held && name->cluster_id == stored->cluster_id &&
           (name->point.epoch < stored->point.epoch ||
            (round_owns(round, name) && strcmp(name->text, stored->text) < 0));
}

bool round_has_older(const struct round *round)
{
    for (size_t i = 0; i < round->list.count; i++) {
        if (is_older(round, &round->list.names[i])) {
            return true;
        }
    }
    return false;
}

static void remove_older(struct round *round, struct sr_target *target, struct sr_err *problem)
{
    bool proceed = true;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        struct sr_err err = {0};
        round->is_held |= name->cluster_id == 0; /* it sorts first */
        if (name->cluster_id != round->desired.cluster_id ||
            (is_older(round, name) && name->point.rows > round->uploader->stored.point.rows)) {
            (void)sr_err_set(problem, SR_EXISTS,
                             "related cluster %016" PRIx64
                             " also stores keys at this target: %s/%s",
                             name->cluster_id, sr_target_title(target), name->text);
        } else if (proceed && is_older(round, name)) {
            int status = sr_target_remove(target, name->text, &err);
            proceed = status == SR_OK || status == SR_NOT_FOUND;
            if (!proceed) {
                (void)sr_err_set(problem, status, "failed to delete old keys: %s", err.text);
            }
        }
    }
}

/* Fill round->list with every stored version at @target. */
static int list_versions(struct round *round, struct sr_target *target, struct sr_err *err)
{
    int status = sr_subject_keys_list_versions(target, round->desired.lineage, &round->list, err);
    if (status == SR_OK && target == round->key_target && round->list.count == 0) {
        status = sr_err_set(err, SR_FORMAT, "%s omits the current keys from its list of versions",
                            sr_target_title(target));
    }
    if (status != SR_OK) {
        return sr_err_prefix(err, "failed to verify that the old keys are deleted");
    }
    return target == round->key_target ? check_list(round, err) : SR_OK;
}

/* Remove unfinished uploads and all versions of older objects, until a listing shows none. */
static void purge(struct round *round, struct sr_target *target, struct sr_err *problem)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof(prefix), SR_TARGET_KEYS_PREFIX "%016" PRIx64 "/",
                   round->desired.lineage);
    struct sr_err err = {0};
    int status = sr_target_clean(target, prefix, 0, NULL, &err);
    for (int pass = 0; status == SR_OK; pass++) {
        status = list_versions(round, target, &err);
        if (status != SR_OK) {
            break;
        }
        remove_older(round, target, problem);
        if (problem->status != SR_OK || !round_has_older(round)) {
            return;
        }
        if (pass == PURGE_PASSES_MAX) {
            status = sr_err_set(
                &err, SR_EXISTS,
                "failed to delete old keys: %s still lists a version in %s after its deletion",
                sr_target_title(target), prefix);
        }
    }
    (void)sr_err_set(problem, status, "%s", err.text);
}

void round_sweep(struct round *round, struct sr_err *problem)
{
    struct sr_key_uploader *uploader = round->uploader;
    bool must_purge = round->holders.on_members >
                      sr_erasure_target(round->erasure_state, uploader->config->name)->confirmed;
    remove_older(round, round->key_target, problem); /* even if versions cannot be listed */
    if (must_purge) {
        purge(round, round->key_target, problem);
    }
    /* The keys may have been stored beside the backups before. */
    if (uploader->separate_target != NULL && must_purge) {
        purge(round, uploader->target, problem);
    } else if (uploader->separate_target != NULL &&
               sr_subject_keys_list(uploader->target, round->desired.lineage, &round->list,
                                    problem) == SR_OK) {
        remove_older(round, uploader->target, problem);
    }
    if (round->is_held) {
        (void)sr_err_set(
            problem, SR_EXISTS,
            "the cluster was rolled back or cloned: %s has keys unknown to it, so none are deleted",
            sr_target_title(round->key_target));
    }
}
