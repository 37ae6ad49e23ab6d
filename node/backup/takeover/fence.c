/* SPDX-License-Identifier: Apache-2.0
 *
 * Stops this cluster if a backup target shows that another has replaced it (decision 0200).
 *
 * Each restore, recovery, and promotion creates a cluster of a higher generation, and stores an
 * announcement of that at the targets. Any writer of a target can forge one, so an invalid
 * announcement is only reported. The higher ones are verified, highest first, until one is valid,
 * because a forgery must not hide a valid one below it.
 *
 * The node verifies the operator's signature, in env->supersede. For a promotion, this file also
 * requires a backup signing key of this store, so that a stolen certificate alone stops nothing.
 */
#include "node/backup/takeover/fence.h"

#include "node/backup/takeover/empty_target.h"
#include "proto/lineage.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/state/backup/successor.h"
#include "storage/state/cluster/cluster.h"

Strongroom__Generation sr_backup_generation(const struct sr_backup_context *context)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(context->store);
    return sr_generation_of(membership, membership->lineage, context->cluster_id);
}

/* Whether a member of a promoted cluster has signed @announcement. The state is read here, after
 * the download, so that a key that was withdrawn during a slow download no longer counts. */
static bool shows_access(const struct sr_backup_context *context,
                         const struct sr_announcement *announcement)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(context->store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    const uint8_t *keys[1 + SR_BACKUP_RETIRED_KEYS_MAX];
    if (sr_lineage_successor(announcement->body->lineage, context->cluster_id) == NULL) {
        /* Another promotion of the same parent has none of this cluster's keys, but it has
         * continued those of their parent. */
        return membership->parent_key.len > 0 &&
               sr_announcement_descends_from(announcement, membership->parent_key.data);
    }
    /* A lagging standby may have an older key than the current one. Keys that a removed member has
     * are not in this list. */
    size_t count = sr_backup_successor_keys(catalog, membership, keys);
    bool descends = false;
    for (size_t i = 0; i < count && !descends; i++) {
        descends = sr_announcement_descends_from(announcement, keys[i]);
    }
    return descends;
}

/* Verifies the announcement of the higher @generation. Returns SR_EXISTS if it is valid, and SR_OK
 * if it is ignored. */
static int check_candidate(const struct sr_backup_context *context, struct sr_target *target,
                           const Strongroom__Generation *generation, struct sr_err *err)
{
    const struct sr_backup_env *env = &context->env;
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    struct sr_err cause = {0};
    char text[SR_GENERATION_TEXT_BYTES];
    int status = sr_announcement_read(target, generation, &announcement, &cause);
    /* Failing here would let any writer of the target block the backups with one invalid object. */
    if (status == SR_CORRUPT) {
        env->ignore_successor(env->arg, generation, cause.text);
        return SR_OK;
    }
    /* An announcement that could not be read may be valid, so the check fails. */
    if (status != SR_OK) {
        *err = cause;
        return status;
    }
    /* The lineage lists the restore and the promotions that led to the announced cluster. It is
     * copied, so that the original still shows below whether promotions were dropped. */
    Strongroom__Lineage lineage = *announcement.body->lineage;
    if (lineage.n_promotions > 0 && !shows_access(context, &announcement)) {
        /* The promotions do not count. But the restore that the promoted cluster descends from has
         * its own signature, and may be higher too. */
        lineage.n_promotions = 0;
    }
    if (env->supersede(env->arg, &lineage)) {
        return sr_err_set(err, SR_EXISTS, "%s has taken over",
                          sr_generation_text(generation, text));
    }
    /* env->supersede reports what it cannot verify, but it has not seen the dropped promotions. */
    if (lineage.n_promotions < announcement.body->lineage->n_promotions) {
        env->ignore_successor(env->arg, generation,
                              "its announcement is not signed by a member of this store");
    }
    return SR_OK;
}

int sr_fence_check(const struct sr_backup_context *context, const struct sr_config_target *config,
                   struct sr_target *target, struct sr_fence_result *ret, struct sr_err *err)
{
    Strongroom__Generation own = sr_backup_generation(context);
    struct sr_announced announced;
    *ret = (struct sr_fence_result){0};
    SR_TRY(sr_backup_list_announced(context, config, target, &announced, err));
    for (size_t i = announced.count; i-- > 0;) {
        const Strongroom__Generation *generation = &announced.list[i];
        /* The announcer stores this cluster's announcement if it is missing, as at a new target or
         * after a deletion. */
        ret->is_announced |= sr_generation_equals(generation, &own) &&
                             (announced.has_both[i] || sr_announcement_copies(&own) == 1);
        if (sr_generation_is_higher(generation, &own)) {
            SR_TRY(check_candidate(context, target, generation, err));
            /* The list is in ascending order. Heartbeats name its highest entry, so that a takeover
             * can see that it has not stopped this cluster. */
            ret->ignored = i == announced.count - 1 ? *generation : ret->ignored;
        }
    }
    /* A listing has a limited length, so forged names could hide a valid one, even if the forger
     * can delete nothing. The cluster keeps serving then. But it stores nothing here, so no change
     * of access is reported as safe that a takeover could have missed. */
    return sr_announced_may_omit_higher(&announced, &own)
               ? sr_err_set(err, SR_LIMIT,
                            SR_ANNOUNCEMENT_PREFIX
                            " has too many invalid announcements to show "
                            "whether another cluster has taken over: delete them")
               : SR_OK;
}

/* Runs before each upload and deletion. Otherwise a superseded cluster could store subject keys
 * that its successor has erased. The check and the write are not atomic, so an upload in flight can
 * still arrive after a takeover. The successor's survey looks for such keys, and deletes them. */
static int guard_write(const struct sr_target_guard *guard, struct sr_err *err)
{
    struct sr_fence_result result;
    return sr_fence_check(guard->arg, guard->source_arg, guard->source, &result, err);
}

int sr_backup_open_target(const struct sr_backup_context *context,
                          const struct sr_config_target *config, struct sr_target **ret,
                          struct sr_target **ret_keys, struct sr_err *err)
{
    SR_TRY_PREFIX(sr_target_open(&config->settings, ret, err), err, "backup target %s",
                  config->name);
    SR_TRY_PREFIX(sr_config_open_subject_keys(config, ret_keys, err), err, "backup target %s",
                  config->name);
    /* Announcements are stored only with the backups, so a separate location of the subject keys is
     * guarded by those too. */
    struct sr_target_guard guard = {
        .check = guard_write, .source = *ret, .arg = context, .source_arg = config};
    sr_target_set_guard(*ret, guard);
    if (*ret_keys != NULL) {
        sr_target_set_guard(*ret_keys, guard);
    }
    return SR_OK;
}
