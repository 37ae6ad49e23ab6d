/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the membership, the replicated list of members and alarms, to the store.
 * cluster_command.c computes the next membership, and this file validates and installs it. It also
 * decides which other commands an alarm blocks, and computes the hash for consistency checks.
 *
 * The alarms are needed for each command, so their bits are derived once for each version of the
 * membership. Apply reads them from its current version, so that all members reject the same
 * commands. Other threads read the published version, which can be older.
 */
#include "storage/state/cluster/membership.h"

#include <string.h>

#include "base/check.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/cluster/expected_members.h"

/* ---- Validation ---- */

/* Whether the alarms of @type concern the entire cluster: one has the member ID 0, or they leave no
 * majority of the voters. Other members do not count, because no commit waits for them. */
static bool affects_quorum(const Strongroom__Membership *membership, uint32_t type)
{
    size_t voters = 0;
    size_t affected = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        voters += member->voter;
        affected += member->voter && sr_cluster_has_alarm(membership, member->id, type);
    }
    return sr_cluster_has_alarm(membership, 0, type) || voters - affected <= voters / 2;
}

/* Whether a majority of the voters has space for audited reads. Without one, the reads at a member
 * with a larger disk would use up the reserve of the others, and then nothing could be deleted. An
 * alarm for the entire cluster does not count, because it comes from a person and not a disk. */
static bool quorum_has_space_for_reads(const Strongroom__Membership *membership)
{
    size_t voters = 0;
    size_t full = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const Strongroom__AlarmInfo *alarm =
            sr_cluster_alarm(membership, member->id, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
        voters += member->voter;
        full += member->voter && alarm != NULL && !alarm->has_space_for_reads;
    }
    return full == 0 || voters - full > voters / 2;
}

/* Returns the SR_ALARM_* bits for the member @own_id.
 *
 * Unlike in etcd, one full disk or one diverged member does not stop the writes of the others,
 * because that would turn a local problem into an outage (decisions 0015 and 0367).
 * SR_ALARM_CORRUPT_HERE differs between members, so apply must not depend on it. */
static unsigned alarms_of(const Strongroom__Membership *membership, uint64_t own_id)
{
    /* 0.9.0 rejects writes unless the diverged member is a standby. While it may run, all members
     * must do the same, or their states would diverge too. */
    bool is_strict = sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS;
    unsigned alarms = 0;
    for (size_t i = 0; i < membership->n_alarms; i++) {
        const Strongroom__AlarmInfo *alarm = membership->alarms[i];
        if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE) {
            alarms |= SR_ALARM_NO_SPACE;
        } else {
            bool blocks = is_strict && !sr_cluster_is_standby(membership, alarm->member_id);
            alarms |= (blocks ? SR_ALARM_CORRUPT : 0u) |
                      (alarm->member_id == own_id ? SR_ALARM_CORRUPT_HERE : 0u);
        }
    }
    alarms |= affects_quorum(membership, ETCDSERVERPB__ALARM_TYPE__NOSPACE) ? SR_ALARM_NO_PUTS : 0u;
    alarms |= quorum_has_space_for_reads(membership) ? 0u : SR_ALARM_NO_AUDITED_READS;
    alarms |= affects_quorum(membership, ETCDSERVERPB__ALARM_TYPE__CORRUPT) ? SR_ALARM_CORRUPT : 0u;
    return alarms;
}

/* This runs for a membership from a disk or a snapshot as well as for a new one, so each version
 * gets its cached fields here. */
int sr_membership_check(const struct sr_store *store, struct sr_system_record *system_record,
                        struct sr_err *err)
{
    const Strongroom__Membership *membership =
        sr_system_record_unpack(system_record, &strongroom__membership__descriptor);
    if (membership == NULL || !sr_membership_is_valid(membership)) {
        return sr_err_set(err, SR_CORRUPT, "membership: malformed");
    }
    system_record->epoch = membership->epoch;
    system_record->cached.alarms = alarms_of(membership, store->options.member_id);
    system_record->cached.feature_level = sr_cluster_feature_level(membership);
    return SR_OK;
}

/* The API checks the alarms when it admits a call. With this copy, that takes one atomic read, and
 * no reference to the membership. */
void sr_membership_published(struct sr_store *store, const struct sr_system_record *system_record)
{
    atomic_store(&store->alarms, system_record->cached.alarms);
}

/* ---- Apply ---- */

/* Computes the hash that the members compare to detect that one has diverged. They all do so at the
 * same point of the log. The running state hash covers only how the system records have changed, so
 * the records that are in use now are hashed too. The result does not replace the running hash. */
static int run_consistency_check(struct sr_store *store, struct sr_statehash *hash,
                                 struct sr_err *err)
{
    /* applied_index advances only after the entry, so the current entry has the next index. */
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
    /* Other threads must read the index and the hash of the same check. */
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

/* Appends the members that a manifest would list, and nothing at a level at which it lists none.
 * Apply has no clock, so reserved slots count even after they have expired. */
static void pack_manifest_members(const Strongroom__Membership *membership, struct sr_buf *out)
{
    struct sr_expected_members members;
    if (sr_cluster_feature_level(membership) >= SR_LEVEL_MANIFEST_MEMBERS) {
        Strongroom__Membership list = STRONGROOM__MEMBERSHIP__INIT;
        sr_expected_members(membership, 0, &members);
        list.members = members.list;
        list.n_members = members.count;
        sr_message_append(out, &list.base);
    }
}

/* A restore expects the members in the newest manifest, so a change of them makes a backup due
 * (decision 0515). Other changes of the membership, such as alarms and restart locks, do not. */
static void note_changed_members(struct sr_store *store, const Strongroom__Membership *before)
{
    SR_SHARED const Strongroom__Membership *after =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_AUTO(sr_buf_close) struct sr_buf old_list = {0};
    SR_AUTO(sr_buf_close) struct sr_buf new_list = {0};
    pack_manifest_members(before, &old_list);
    pack_manifest_members(after, &new_list);
    if (!sr_bytes_equal(sr_buf_bytes(&old_list), sr_buf_bytes(&new_list))) {
        sr_control_note_change(store);
    }
}

static int update_membership(struct sr_store *store, struct sr_statehash *hash,
                             const Strongroom__ClusterChange *command, struct sr_reply *reply,
                             struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_SHARED const Strongroom__Membership *before =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_TRY(sr_reject(err,
                     sr_cluster_execute(before, command, store->apply.applied_index + 1, &packed)));
    if (packed.size > 0 && !is_valid(sr_buf_bytes(&packed))) {
        /* sr_membership_install would fail with SR_CORRUPT. That would stop every node, and again
         * at each restart, because the command stays in the log. */
        return sr_reject(err, SR_API_MEMBER_INVALID);
    }
    /* An empty result means that the command has changed nothing, as when it is repeated. */
    if (packed.size > 0) {
        SR_TRY(sr_membership_install(store, hash, sr_buf_bytes(&packed), err));
        note_changed_members(store, before);
    }
    /* The response is built only if a caller on this node waits for it, or it is stored for a
     * retry. */
    if (sr_reply_is_open(reply)) {
        SR_SHARED const Strongroom__Membership *after =
            sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
        sr_cluster_pack_response(before, after, command, &reply->buf);
    }
    return SR_OK;
}

int sr_cluster_apply(struct sr_store *store, struct sr_statehash *hash,
                     const Strongroom__ClusterChange *command, struct sr_reply *reply,
                     struct sr_err *err)
{
    bool is_check = command->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK;
    if (is_check) {
        SR_TRY(run_consistency_check(store, hash, err));
    }
    /* A consistency check passes through here too, but leaves the membership as it is. */
    return update_membership(store, hash, command, reply, err);
}

/* Whether a lack of space forbids @command. As in etcd, the grant of a lease counts as a put. */
static bool has_put(const Strongroom__Command *command)
{
    return (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
            command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) ||
           sr_command_puts(command);
}

/* Whether @change is part of the response to a stolen certificate. The thief may be able to raise
 * an alarm, and could otherwise use it to prevent the revocation, or to keep emergency access open.
 * Reinstating is included because the thief may have revoked the real administrators. */
static bool locks_out_thief(const Strongroom__V1__PolicyChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE_IDENTITY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REINSTATE_IDENTITY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_CLOSE_EMERGENCY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_EXPIRE_EMERGENCY:
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_SET_ISSUER_KEYS: /* it can withdraw a stolen key */
    case STRONGROOM__V1__POLICY_CHANGE__CHANGE_REQUEST_ISSUER_KEYS:
        return true;
    default:
        return false;
    }
}

enum sr_api_error sr_cluster_check_alarms(const struct sr_store *store,
                                          const Strongroom__Command *command)
{
    const struct sr_system_record *system_record = store->system_records[SR_SYSTEM_MEMBERSHIP];
    unsigned alarms = system_record == NULL ? 0 : system_record->cached.alarms;
    /* An operator must still be able to log in, clear the alarm, and replace a member, and backups
     * and the audit log must continue. A ControlInstall is part of a promotion, and cannot be
     * repeated. */
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_BACKUP ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH) {
        return SR_API_NONE;
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_ERASURE &&
        command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_LOCATION) {
        /* A target's location is recorded before subject keys are stored there, so a backup may
         * need this command. */
        return SR_API_NONE;
    }
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY &&
        locks_out_thief(command->policy)) {
        return SR_API_NONE;
    }
    /* The members' states may differ, so even a delete could have different results on them. */
    if ((alarms & SR_ALARM_CORRUPT) != 0) {
        return SR_API_CORRUPT;
    }
    /* Deletes and compactions stay possible, because they free space. */
    return (alarms & SR_ALARM_NO_PUTS) != 0 && has_put(command) ? SR_API_NO_SPACE : SR_API_NONE;
}

/* ---- Any thread ---- */

unsigned sr_store_feature_level(struct sr_store *store)
{
    struct sr_system_record *membership = sr_system_record_published(store, SR_SYSTEM_MEMBERSHIP);
    unsigned level = membership == NULL ? 0 : membership->cached.feature_level;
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

bool sr_store_has_applied_join(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    uint64_t id = store->options.member_id;
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, id);
    /* The reply to a join can be much later than its entry, as when a repair has waited for its
     * confirmation. A later membership needs no policy, which a promotion may have lost. */
    uint64_t joined_epoch = store->options.joined_membership_epoch;
    if (membership->epoch < joined_epoch ||
        (membership->epoch == joined_epoch && atomic_load(&store->record_epochs[SR_SYSTEM_POLICY]) <
                                                  store->options.joined_policy_epoch)) {
        return false;
    }
    return self != NULL ? self->feature_level > 0 : sr_cluster_has_removed(membership, id);
}

bool sr_store_is_quarantined(const struct sr_store *store)
{
    return (sr_store_alarms(store) & SR_ALARM_CORRUPT_HERE) != 0;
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
