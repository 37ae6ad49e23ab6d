/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Backup (proto/backup_service.proto).
 */
#include "node/api/backup/backup.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "node/api/auth/auth.h"
#include "node/api/policy/policy.h"
#include "node/backup/scheduler.h"
#include "node/backup/witnesses.h"
#include "node/status/backups.h"
#include "proto/backup_service.pb-c.h"
#include "proto/command.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/used_targets.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/pending/validate.h"

/* Fails @call if the cluster is a rehearsal. */
static bool is_rehearsal(struct sr_api *api, struct sr_call *call)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(api->env->store);
    bool is_one = membership->rehearsal != NULL;
    if (is_one) {
        sr_call_fail_api(call, SR_API_CLUSTER_IS_REHEARSAL);
    }
    return is_one;
}

static void get_view(const struct sr_api *api, struct sr_backup_scheduler_view *view)
{
    const struct sr_api_env *env = api->env;
    *view = (struct sr_backup_scheduler_view){0};
    if (env->backup_status != NULL) {
        env->backup_status(env->arg, view);
    }
}

static void handle_backup_status(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    (void)message;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(api->env->store);
    struct sr_backup_scheduler_view view;
    get_view(api, &view);
    struct sr_backup_status status;
    sr_backup_status_build(api->env->cluster_id, catalog, &view, &status);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(api->env->store);
    status.response.rehearsal = membership->rehearsal;
    Strongroom__Generation generation =
        sr_generation_of(membership, api->env->lineage, api->env->cluster_id);
    status.response.generation = &generation;
    api_reply(api, call, 0, &status.response.base);
}

static void handle_backup_create(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    (void)message;
    const struct sr_api_env *env = api->env;
    struct sr_backup_scheduler_view view;
    get_view(api, &view);
    if (is_rehearsal(api, call)) {
        return;
    }
    if (view.count == 0) {
        sr_call_fail_api(call, SR_API_BACKUP_NOT_CONFIGURED);
        return;
    }
    if (sr_store_catalog_epoch(env->store) == 0) {
        sr_call_fail_api(call, SR_API_BACKUP_NO_CATALOG);
        return;
    }
    /* A standby makes no backups, so the caller would wait forever. */
    if (api->is_standby) {
        sr_call_fail_api(call, SR_API_NOT_FROM_STANDBY);
        return;
    }
    Strongroom__V1__BackupCreateResponse response = STRONGROOM__V1__BACKUP_CREATE_RESPONSE__INIT;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(api->env->store);
    response.catalog = sr_unconst(catalog);
    char *names[SR_BACKUP_TARGETS_MAX];
    for (unsigned i = 0; i < view.count; i++) {
        names[i] = sr_unconst(view.targets[i].name);
    }
    response.targets = names;
    response.n_targets = view.count;
    sr_log(SR_LOG_INFO, "audit", "full backup requested", "actor=\"%s\"", api_actor(call));
    int64_t revision = sr_store_revision(env->store);
    env->start_backup(env->arg);
    api_reply(api, call, revision, &response.base);
}

/* Fails @call if @target is in the policy, which would add it to the catalog again. */
static bool is_in_use(const struct sr_api *api, struct sr_call *call, const char *target)
{
    struct sr_backup_scheduler_view view;
    get_view(api, &view);
    for (unsigned i = 0; i < view.count; i++) {
        if (strcmp(view.targets[i].name, target) == 0) {
            char text[SR_BACKUP_NAME_BYTES_MAX + 128];
            snprintf(text, sizeof(text),
                     "strongroom: target: %s is still in the policy: remove it there first",
                     view.targets[i].name);
            sr_call_fail(call, SR_API_TARGET_IN_USE, text);
            return true;
        }
    }
    return false;
}

static void handle_backup_remove_target(struct sr_api *api, struct sr_call *call,
                                        ProtobufCMessage *message)
{
    const Strongroom__V1__BackupRemoveTargetRequest *request =
        (const Strongroom__V1__BackupRemoveTargetRequest *)message;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(api->env->store);
    bool known = sr_backup_chain(catalog, request->target, SR_ARCHIVE_FULL) != NULL ||
                 sr_backup_chain(catalog, request->target, SR_ARCHIVE_INCREMENTAL) != NULL;
    if (!known) {
        sr_call_fail_api(call, SR_API_TARGET_NOT_FOUND);
        return;
    }
    if (is_in_use(api, call, request->target)) {
        return;
    }
    Strongroom__BackupRemoveTarget removal = STRONGROOM__BACKUP_REMOVE_TARGET__INIT;
    removal.target = request->target;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(REMOVE_TARGET, remove_target, &removal);
    Strongroom__Command command = SR_COMMAND(BACKUP, backup, &change);
    sr_log(SR_LOG_INFO, "audit", "backup target removal requested", "actor=\"%s\" target=%s",
           api_actor(call), request->target);
    api_propose(api, call, &command);
}

void api_witnesses(const struct sr_api *api, struct sr_witnesses *ret)
{
    const struct sr_api_env *env = api->env;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = env->progress != NULL ? env->progress(env->arg, progress, &age_ms) : 0;
    /* The policy counts, even if this node cannot open its targets. */
    sr_witnesses_collect(env->store, api->policy.version > 0 ? api->policy.policy.backup : NULL,
                         progress, count, ret);
}

static void handle_witnesses(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    struct sr_witnesses witnesses;
    Strongroom__V1__Witness items[SR_WITNESSES_MAX];
    Strongroom__V1__Witness *list[SR_WITNESSES_MAX];
    api_witnesses(api, &witnesses);
    for (size_t i = 0; i < witnesses.count; i++) {
        strongroom__v1__witness__init(&items[i]);
        items[i].name = witnesses.list[i].name;
        items[i].is_region = witnesses.list[i].is_region;
        items[i].index = witnesses.list[i].index;
        items[i].is_failing = witnesses.list[i].is_failing;
        list[i] = &items[i];
    }
    Strongroom__V1__BackupWitnessesResponse response =
        STRONGROOM__V1__BACKUP_WITNESSES_RESPONSE__INIT;
    response.index = sr_store_control_index(api->env->store);
    response.witnesses = list;
    response.n_witnesses = witnesses.count;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(api->env->store);
    char *dropped[SR_USED_TARGETS_MAX];
    response.without_last_backup = dropped;
    for (size_t i = 0; i < catalog->n_used; i++) {
        if (catalog->used[i]->dropped_version == sr_store_policy_version(api->env->store) &&
            sr_used_target_lacks_last_backup(catalog->used[i])) {
            dropped[response.n_without_last_backup++] = catalog->used[i]->name;
        }
    }
    api_reply(api, call, 0, &response.base);
}

static void handle_record_merge(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__PendingMerge *merge =
        ((Strongroom__V1__BackupRecordMergeRequest *)message)->merge;
    if (merge == NULL || !sr_merge_action_is_valid(merge)) {
        sr_call_fail_api(call, SR_API_BACKUP_INVALID);
    } else if (merge->n_retired_ids > 0 &&
               sr_store_feature_level(api->env->store) < SR_LEVEL_FINAL_ERASURES) {
        api_reject_after_catch_up(api, call, SR_API_UPGRADE_INCOMPLETE);
    } else {
        api_policy_propose(api, call, SR_POLICY_CHANGE(MERGE, merge, merge));
    }
}

static void handle_discard(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__BackupDiscardRequest *request = (const void *)message;
    Strongroom__V1__DiscardRemainder discard = STRONGROOM__V1__DISCARD_REMAINDER__INIT;
    discard.cluster_id = request->cluster_id;
    discard.hold_digest = request->hold_digest;
    if (!is_rehearsal(api, call)) {
        api_policy_propose(api, call, SR_POLICY_CHANGE(DISCARD, discard, &discard));
    }
}

static const struct api_method methods[] = {
    {SR_METHOD_BACKUP_STATUS, handle_backup_status, .flags = ON_ANY | DIAGNOSTIC},
    {SR_METHOD_BACKUP_CREATE, handle_backup_create, .flags = ADMIN_ONLY},
    {SR_METHOD_BACKUP_REMOVE_TARGET, handle_backup_remove_target, .flags = ADMIN_ONLY},
    {SR_METHOD_BACKUP_WITNESSES, handle_witnesses, .flags = OPEN | LINEARIZABLE},
    {SR_METHOD_BACKUP_RECORD_MERGE, handle_record_merge, .flags = ADMIN_ONLY},
    {SR_METHOD_BACKUP_DISCARD, handle_discard, .flags = ADMIN_ONLY},
    {0},
};

const struct api_service api_backup_service = {.methods = methods};
