/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the membership, and caches what other threads often need from it: the alarms
 * and the feature level.
 */
#include "storage/state/cluster/membership.h"

#include <limits.h>
#include <string.h>

#include "base/check.h"
#include "proto/command.h"
#include "storage/state/cluster/cluster_command.h"

/* ---- Validation ---- */

/* Whether more than half of the voters have free disk space. */
static bool quorum_has_space(const Strongroom__Membership *membership)
{
    size_t voters = 0;
    size_t full = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        voters += membership->members[i]->voter;
        for (size_t k = 0; membership->members[i]->voter && k < membership->n_alarms; k++) {
            full += membership->alarms[k]->member_id == membership->members[i]->id &&
                    membership->alarms[k]->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE;
        }
    }
    return voters == 0 || voters - full > voters / 2;
}

static unsigned alarms_of(const Strongroom__Membership *membership, uint64_t own_id)
{
    unsigned alarms = 0;
    for (size_t i = 0; i < membership->n_alarms; i++) {
        const Strongroom__AlarmInfo *alarm = membership->alarms[i];
        bool is_standby = sr_cluster_is_standby(membership, alarm->member_id);
        if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE) {
            alarms |= SR_ALARM_NO_SPACE | (alarm->member_id == 0 ? SR_ALARM_NO_PUTS : 0u);
        } else if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT) {
            alarms |= (is_standby ? 0u : SR_ALARM_CORRUPT) |
                      (alarm->member_id == own_id ? SR_ALARM_CORRUPT_HERE : 0u);
        }
    }
    return quorum_has_space(membership) ? alarms : alarms | SR_ALARM_NO_PUTS;
}

int sr_membership_check(const struct sr_store *store, struct sr_system_record *system_record,
                        struct sr_err *err)
{
    const Strongroom__Membership *membership =
        sr_system_record_unpack(system_record, &strongroom__membership__descriptor);
    if (membership == NULL || !sr_membership_is_valid(membership)) {
        return sr_err_set(err, SR_CORRUPT, "membership: malformed");
    }
    system_record->epoch = membership->epoch;
    system_record->cached[SR_CLUSTER_ALARMS] = alarms_of(membership, store->options.member_id);
    system_record->cached[SR_CLUSTER_FEATURE_LEVEL] = sr_cluster_feature_level(membership);
    return SR_OK;
}

void sr_membership_published(struct sr_store *store, const struct sr_system_record *system_record)
{
    atomic_store(&store->alarms, system_record->cached[SR_CLUSTER_ALARMS]);
}

/* ---- Apply ---- */

/* The state hash covers how the system records changed. Also hash the ones that are in use now. */
static int run_consistency_check(struct sr_store *store, struct sr_statehash *hash,
                                 struct sr_err *err)
{
    struct sr_store_check check = {.index = store->apply.applied_index + 1,
                                   .revision = store->apply.revision};
    sr_statehash_begin(hash, store->apply.hash, store->apply.revision);
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record *system_record = store->system_records[id];
        if (system_record != NULL) {
            sr_statehash_system_record(
                hash, store->record_types[id].event,
                (struct sr_bytes){system_record->packed, system_record->size});
        }
    }
    SR_TRY(sr_statehash_end(hash, check.hash, err));
    pthread_mutex_lock(&store->mutex);
    store->check = check;
    pthread_mutex_unlock(&store->mutex);
    return SR_OK;
}

int sr_membership_install(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_err *err)
{
    struct sr_system_record *next = sr_system_record_new(packed, NULL);
    int status = sr_membership_check(store, next, err);
    if (status != SR_OK) {
        sr_system_record_unref(next);
        return status;
    }
    return sr_system_record_install(store, hash, SR_SYSTEM_MEMBERSHIP, next, err);
}

static bool is_valid(struct sr_bytes packed)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_shared_unpack(&strongroom__membership__descriptor, packed);
    return membership != NULL && sr_membership_is_valid(membership);
}

static int update_membership(struct sr_store *store, struct sr_statehash *hash,
                             const Strongroom__ClusterChange *command, struct sr_reply *reply,
                             enum sr_api_error *ret_error, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_SHARED const Strongroom__Membership *before =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    *ret_error = sr_cluster_execute(before, command, store->apply.applied_index + 1, &packed);
    if (packed.size > 0 && !is_valid(sr_buf_bytes(&packed))) {
        *ret_error = SR_API_MEMBER_INVALID; /* installing it would stop every node */
    } else if (packed.size > 0) {
        SR_TRY(sr_membership_install(store, hash, sr_buf_bytes(&packed), err));
    }
    if (*ret_error == SR_API_NONE && sr_reply_is_open(reply)) {
        SR_SHARED const Strongroom__Membership *after =
            sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
        sr_cluster_pack_response(before, after, command, &reply->buf);
    }
    return SR_OK;
}

int sr_cluster_apply(struct sr_store *store, struct sr_statehash *hash,
                     const Strongroom__ClusterChange *command, struct sr_reply *reply,
                     enum sr_api_error *ret_error, struct sr_err *err)
{
    bool is_check = command->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK;
    if (is_check) {
        SR_TRY(run_consistency_check(store, hash, err));
    }
    return update_membership(store, hash, command, reply, ret_error, err);
}

/* Whether @command adds to the state. As in etcd, a grant counts as a put. */
static bool has_put(const Strongroom__Command *command)
{
    return (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
            command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) ||
           sr_command_puts(command);
}

/* The holder of a stolen certificate can raise an alarm, so none may block the response to that. */
static bool locks_out_thief(const Strongroom__V1__PolicyChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE_IDENTITY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REINSTATE_IDENTITY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CLOSE_EMERGENCY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_EXPIRE_EMERGENCY:
        return true;
    default:
        return false;
    }
}

enum sr_api_error sr_cluster_check_alarms(const struct sr_store *store,
                                          const Strongroom__Command *command)
{
    const struct sr_system_record *system_record = store->system_records[SR_SYSTEM_MEMBERSHIP];
    unsigned alarms = system_record == NULL ? 0 : system_record->cached[SR_CLUSTER_ALARMS];
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH) {
        return SR_API_NONE;
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE &&
        command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_LOCATION) {
        return SR_API_NONE; /* a backup may need it */
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY &&
        locks_out_thief(command->policy)) {
        return SR_API_NONE;
    }
    if ((alarms & SR_ALARM_CORRUPT) != 0) {
        return SR_API_CORRUPT;
    }
    return (alarms & SR_ALARM_NO_PUTS) != 0 && has_put(command) ? SR_API_NO_SPACE : SR_API_NONE;
}

/* ---- Any thread ---- */

unsigned sr_store_feature_level(struct sr_store *store)
{
    struct sr_system_record *membership = sr_system_record_published(store, SR_SYSTEM_MEMBERSHIP);
    unsigned level = membership == NULL ? 0 : membership->cached[SR_CLUSTER_FEATURE_LEVEL];
    sr_system_record_unref(membership);
    return level;
}

uint64_t sr_store_membership_epoch(const struct sr_store *store)
{
    return atomic_load(&store->record_epochs[SR_SYSTEM_MEMBERSHIP]);
}

bool sr_cluster_has_removed(const Strongroom__Membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->n_removed; i++) {
        if (membership->removed[i] == id) {
            return true;
        }
    }
    return false;
}

unsigned sr_cluster_feature_level(const Strongroom__Membership *membership)
{
    unsigned level = UINT_MAX;
    for (size_t i = 0; i < membership->n_members; i++) {
        unsigned one = membership->members[i]->feature_level;
        level = one > 0 && one < level ? one : level;
    }
    return level == UINT_MAX ? 0 : level;
}

unsigned sr_store_alarms(const struct sr_store *store)
{
    return atomic_load(&store->alarms);
}

const Strongroom__Membership *sr_store_membership(struct sr_store *store)
{
    return sr_system_record_message(store, SR_SYSTEM_MEMBERSHIP);
}

void sr_store_last_check(struct sr_store *store, struct sr_store_check *ret)
{
    pthread_mutex_lock(&store->mutex);
    *ret = store->check;
    pthread_mutex_unlock(&store->mutex);
}
