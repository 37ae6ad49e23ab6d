/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the superseded clusters that the takeover did not know, as when it could not read this
 * target (decision 0506). Their disks have subject keys, even if they never stored a backup, so
 * they must become former key holders.
 *
 * Any writer of the target can store an announcement, and each former key holder blocks erasures.
 * So a cluster counts only if a takeover key of this cluster's policy has signed its generation.
 */
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/remainder/survey.h"
#include "node/backup/takeover/empty_target.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/state/erasure/former_clusters.h"
#include "storage/state/policy/policy_state.h"

static int check_signature(const struct sr_survey_task *task, const struct sr_policy *policy,
                           const Strongroom__Generation *generation, bool *ret_is_signed,
                           struct sr_err *err)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    struct sr_err cause = {0};
    int status = sr_announcement_read(task->target, generation, &announcement, &cause);
    *ret_is_signed = false;
    /* Failing here would let any writer of the target block the survey with one invalid object. */
    if (status == SR_CORRUPT || status == SR_NOT_FOUND) {
        return SR_OK;
    }
    if (status != SR_OK) {
        *err = cause;
        return status;
    }
    const Strongroom__SignedGeneration *restored = announcement.body->lineage->restored;
    *ret_is_signed = restored != NULL && sr_generation_equals(restored->generation, generation) &&
                     sr_generation_verify(policy, restored, &cause) == SR_OK;
    return SR_OK;
}

int sr_survey_find_unlisted(const struct sr_survey_task *task, uint64_t ret[SR_ANNOUNCED_MAX],
                            size_t *ret_count, struct sr_err *err)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(task->context->store);
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    struct sr_announced announced;
    *ret_count = 0;
    /* A member of 0.9.0 would fail on the field. */
    if (state->epoch == 0 || !sr_keys_are_protected(task->context)) {
        return SR_OK;
    }
    sr_policy_cache_refresh(&cache, task->context->store);
    SR_TRY(sr_backup_list_announced(task->context, task->config, task->target, &announced, err));
    for (size_t i = 0; i < announced.count; i++) {
        uint64_t cluster_id = announced.list[i].cluster_id;
        bool is_signed = false;
        if (cluster_id != task->context->cluster_id &&
            sr_former_cluster_is_unlisted(state, cluster_id)) {
            SR_TRY(check_signature(task, &cache.policy, &announced.list[i], &is_signed, err));
        }
        if (is_signed) {
            ret[(*ret_count)++] = cluster_id;
        }
    }
    return SR_OK;
}
