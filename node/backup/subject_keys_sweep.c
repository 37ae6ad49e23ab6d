/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes old objects with subjects' keys, if this cluster is sure to have all that they lead to.
 *
 * It is not so for those of a related cluster, which may be the real one while this is a test. Nor
 * is it after all disks were set back: the target then has subjects that this cluster has never
 * heard of. That shows only until the cluster has passed the old numbers. So it leaves a hold
 * there, an object whose name has only zeros, which a person must remove.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/backup/subject_keys_internal.h"
#include "storage/state/backups.h"

/* ---- Another history ---- */

static int note_revision(void *arg, const struct sr_target_object *object, struct sr_err *err)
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
    const struct sr_store *store = round->keeper->context->store;
    return sr_store_applied_index(store) >= index && sr_store_revision(store) >= revision;
}

/* This member may only be behind. It has caught up when apply has answered any command of it. */
static int catch_up(const struct round *round, struct sr_err *err)
{
    const struct sr_backup_env *env = &round->keeper->context->env;
    Strongroom__OffsiteChange change = STRONGROOM__OFFSITE_CHANGE__INIT;
    Strongroom__OffsiteRenew nobodys = STRONGROOM__OFFSITE_RENEW__INIT;
    nobodys.number = UINT64_MAX;
    change.change_case = STRONGROOM__OFFSITE_CHANGE__CHANGE_RENEW;
    change.renew = &nobodys;
    return env->change(env->arg, &change) == SR_API_OFFSITE_LOST
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "this member is behind");
}

/* Hold the keys if the target is further than the cluster. @index: the highest in their names. */
static int check_history(struct round *round, uint64_t index, struct sr_err *err)
{
    static const char text[] = "The cluster was set back: see docs/operations/erasure.md.\n";
    struct sr_key_keeper *keeper = round->keeper;
    struct sr_subject_keys_name hold = {.lineage = round->wanted.lineage};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    int64_t revision = 0;
    (void)snprintf(
        prefix, sizeof(prefix), "%016" PRIx64 "/",
        sr_backup_place(round->catalogue, keeper->config->name, round->wanted.cluster_id));
    int status = keeper->has_looked
                     ? SR_OK
                     : sr_target_list(keeper->target, prefix, note_revision, &revision, err);
    if (status == SR_OK && !has_reached(round, index, revision)) {
        status = catch_up(round, err);
    }
    if (status == SR_OK && !has_reached(round, index, revision)) {
        round->is_held = true;
        sr_subject_keys_name(&hold);
        status = sr_target_put_bytes(round->place, hold.text, text, strlen(text),
                                     &(struct sr_target_put_options){.replace = true}, err);
    }
    keeper->has_looked |= status == SR_OK;
    return status;
}

int round_list(struct round *round, struct sr_err *err)
{
    uint64_t index = 0;
    int status = sr_subject_keys_list(round->place, round->wanted.lineage, &round->list, err);
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_held |= name->cluster_id == 0;
        if (name->cluster_id == round->wanted.cluster_id && name->index > index) {
            index = name->index;
        }
    }
    return status == SR_OK && index > 0 && !round->is_held ? check_history(round, index, err)
                                                           : status;
}

/* ---- Removing ---- */

static bool is_older(const struct round *round, const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *there = &round->keeper->there;
    return !round->is_held && name->cluster_id == there->cluster_id &&
           (name->point.epoch < there->point.epoch ||
            (round_owns(round, name) && strcmp(name->text, there->text) < 0));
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
    bool goes_on = true;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        struct sr_err err = {0};
        round->is_held |= name->cluster_id == 0; /* it sorts first */
        if (name->cluster_id != round->wanted.cluster_id ||
            (is_older(round, name) && name->point.rows > round->keeper->there.point.rows)) {
            (void)sr_err_set(problem, SR_EXISTS,
                             "the related cluster %016" PRIx64 " has keys there, too: %s/%s",
                             name->cluster_id, sr_target_title(target), name->text);
        } else if (goes_on && is_older(round, name)) {
            int status = sr_target_remove(target, name->text, &err);
            goes_on = status == SR_OK || status == SR_NOT_FOUND;
            if (!goes_on) {
                (void)sr_err_set(problem, status, "old keys stay: %s", err.text);
            }
        }
    }
}

/* What no listing shows: versions behind a delete marker, and files of writers that were killed. */
static int uncover(struct round *round, struct sr_err *err)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof(prefix), SR_TARGET_KEYS_PREFIX "%016" PRIx64 "/",
                   round->wanted.lineage);
    int status = sr_target_reveal(round->place, prefix, round->keeper->there.text, err);
    status = status == SR_OK ? sr_target_clean(round->place, prefix, 0, NULL, err) : status;
    return status == SR_OK ? round_list(round, err) : status;
}

void round_sweep(struct round *round, struct sr_err *problem)
{
    struct sr_key_keeper *keeper = round->keeper;
    bool settles =
        round->holders.on_members > sr_erasure_target(round->record, keeper->config->name)->settled;
    if (settles && uncover(round, problem) != SR_OK) {
        return;
    }
    remove_older(round, round->place, problem);
    /* They may have lain beside the backups before. */
    if (keeper->apart != NULL && sr_subject_keys_list(keeper->target, round->wanted.lineage,
                                                      &round->list, problem) == SR_OK) {
        remove_older(round, keeper->target, problem);
    }
    if (round->is_held) {
        (void)sr_err_set(problem, SR_EXISTS,
                         "the cluster was set back or cloned: %s has keys that it does not know, "
                         "so it removes none",
                         sr_target_title(round->place));
    }
}
