/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies the announcements that are higher than this cluster's generation, highest first. This
 * file checks the backup signing key of a promotion, and the node the operator's signature.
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
 * the download, which may have taken long. */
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
    size_t count = sr_backup_successor_keys(catalog, membership, keys);
    bool descends = false;
    for (size_t i = 0; i < count && !descends; i++) {
        descends = sr_announcement_descends_from(announcement, keys[i]);
    }
    return descends;
}

/* SR_EXISTS: the announcement of @generation is valid. */
static int check_candidate(const struct sr_backup_context *context, struct sr_target *target,
                           const Strongroom__Generation *generation, struct sr_err *err)
{
    const struct sr_backup_env *env = &context->env;
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    struct sr_err cause = {0};
    char text[SR_GENERATION_TEXT_BYTES];
    int status = sr_announcement_read(target, generation, &announcement, &cause);
    if (status == SR_CORRUPT) {
        env->ignore_successor(env->arg, generation, cause.text);
        return SR_OK;
    }
    if (status != SR_OK) {
        *err = cause;
        return status;
    }
    Strongroom__Lineage lineage = *announcement.body->lineage;
    if (lineage.n_promotions > 0 && !shows_access(context, &announcement)) {
        /* The restore that the promoted cluster descends from may be higher too. */
        lineage.n_promotions = 0;
    }
    if (env->supersede(env->arg, &lineage)) {
        return sr_err_set(err, SR_EXISTS, "%s has taken over",
                          sr_generation_text(generation, text));
    }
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
        ret->is_announced |= sr_generation_equals(generation, &own);
        if (sr_generation_is_higher(generation, &own)) {
            SR_TRY(check_candidate(context, target, generation, err));
            ret->ignored = i == announced.count - 1 ? *generation : ret->ignored;
        }
    }
    /* Forged names could hide a valid one, even from a writer who can delete nothing. The cluster
     * keeps serving then, but it stores nothing here, and so nothing counts as witnessed. */
    return sr_announced_may_omit_higher(&announced, &own)
               ? sr_err_set(err, SR_LIMIT,
                            SR_ANNOUNCEMENT_PREFIX
                            " has too many invalid announcements to show "
                            "whether another cluster has taken over: delete them")
               : SR_OK;
}

static int guard_write(const struct sr_target_guard *guard, struct sr_err *err)
{
    struct sr_fence_result result;
    return sr_fence_check(guard->arg, guard->source_arg, guard->source, &result, err);
}

int sr_backup_open_target(const struct sr_backup_context *context,
                          const struct sr_config_target *config, struct sr_target **ret,
                          struct sr_target **ret_keys, struct sr_err *err)
{
    struct sr_target_config target = sr_config_target_of(context->config, config);
    SR_TRY_PREFIX(sr_target_open(&target, ret, err), err, "backup target %s", config->name);
    SR_TRY_PREFIX(sr_config_open_subject_keys(context->config, config, ret_keys, err), err,
                  "backup target %s", config->name);
    struct sr_target_guard guard = {
        .check = guard_write, .source = *ret, .arg = context, .source_arg = config};
    sr_target_set_guard(*ret, guard);
    if (*ret_keys != NULL) {
        sr_target_set_guard(*ret_keys, guard);
    }
    return SR_OK;
}
