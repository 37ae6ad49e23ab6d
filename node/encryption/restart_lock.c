/* SPDX-License-Identifier: Apache-2.0
 *
 * Acquires the restart lock (node/cluster/restart_lock.h) for the restart that installs a new data
 * key, and releases it after any planned stop.
 */
#include "node/cluster/restart_lock.h"
#include "node/cluster/safety_rules.h"
#include "node/encryption/internal.h"
#include "proto/command.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

/* The lock is kept this long after a start, while clients reconnect. It is also kept this long
 * after it was acquired, so that a drain has time to begin. */
#define LOCK_HOLD_MS_MIN 2000
/* A member that has not returned by then is treated like any other that is down. This is longer
 * than any client.drain_timeout. */
#define LOCK_HOLD_MS_MAX ((uint64_t)15 * 60 * 1000)
/* The leader reports the members' progress every second. */
#define PROGRESS_AGE_MS_MAX 2000

static int propose(struct sr_rotation *rotation, uint64_t epoch, uint64_t member,
                   struct sr_err *err)
{
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(RESTARTING, restarting, member);
    change.expected_epoch = epoch;
    return sr_rotation_outcome(sr_proposer_propose(rotation->options.proposer,
                                                   SR_COMMAND(CLUSTER, cluster, &change),
                                                   rotation->config->name, SR_REQUEST_TIMEOUT_MS),
                               err);
}

/* Applies the rules of a drain. But if all members are healthy, waiting cannot help, so a cluster
 * of one or two members accepts a brief outage. */
static int check_safe_to_restart(struct sr_rotation *rotation,
                                 const Strongroom__Membership *membership, struct sr_err *err)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_zone_member members[SR_MEMBERS_MAX];
    char reason[SR_RULE_TEXT_MAX];
    uint64_t self = rotation->options.dir->member_id;
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    if (age_ms > PROGRESS_AGE_MS_MAX || sr_cluster_member(membership, self) == NULL) {
        return sr_err_set(err, SR_AGAIN, "no recent member status from a leader");
    }
    if (sr_removal_is_pending(membership, progress, count)) {
        return sr_rotation_outcome(SR_API_MEMBER_LEAVING, err);
    }
    const Strongroom__MemberInfo *receiver =
        sr_cluster_member(membership, sr_progress_needs_leader(progress, count));
    if (receiver != NULL) { /* a restart would end its transfer, and the hold on the log */
        return sr_err_set(err, SR_AGAIN, "%s is catching up from a snapshot of this node",
                          receiver->name);
    }
    sr_restart_lock_health(membership, progress, count, self, members);
    bool all_healthy = true;
    for (size_t i = 0; i < membership->n_members; i++) {
        if (members[i].id == self && !members[i].healthy) {
            return sr_err_set(err, SR_AGAIN, "this node has to catch up first");
        }
        all_healthy = all_healthy && (members[i].healthy || !members[i].voter);
    }
    if (!all_healthy &&
        sr_rules_validate(members, membership->n_members, SR_ACTION_DRAIN, self, "",
                          (int)rotation->config->policy.cluster.zone_failure_tolerance,
                          reason) != SR_RULE_NONE) {
        return sr_err_set(err, SR_AGAIN, "this node cannot safely restart: %s", reason);
    }
    return SR_OK;
}

/* Returns a reference to the membership, and records when its epoch was first seen. */
static const Strongroom__Membership *read_membership(struct sr_rotation *rotation)
{
    const Strongroom__Membership *membership = sr_store_membership(rotation->options.store);
    if (membership->epoch != rotation->lock_epoch) {
        rotation->lock_epoch = membership->epoch;
        rotation->lock_since_ms = sr_clock_monotonic_ms();
    }
    return membership;
}

/* SR_OK: this node may stop, according to the membership at rotation->lock_epoch. A standby needs
 * no lock, since no quorum depends on it. */
static int check_restart(struct sr_rotation *rotation, bool *ret_needs_lock, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = read_membership(rotation);
    struct sr_consensus_info info;
    sr_consensus_info(rotation->options.consensus, &info);
    uint64_t self = rotation->options.dir->member_id;
    *ret_needs_lock = !sr_cluster_is_standby(membership, self) || info.role == SR_ROLE_VOTER;
    const Strongroom__MemberInfo *holder =
        *ret_needs_lock ? sr_restart_lock_holder(membership, self) : NULL;
    if (atomic_load(rotation->options.stopping)) {
        return sr_rotation_outcome(SR_API_STOPPED, err);
    }
    if (holder != NULL && sr_clock_monotonic_ms() - rotation->lock_since_ms < LOCK_HOLD_MS_MAX) {
        return sr_err_set(err, SR_AGAIN, "%s holds the restart lock", holder->name);
    }
    if (sr_rotation_check_membership(rotation, err) != SR_OK) {
        return SR_AGAIN;
    }
    return check_safe_to_restart(rotation, membership, err);
}

int sr_rotation_request_restart(struct sr_rotation *rotation, bool acquire, struct sr_err *err)
{
    bool needs_lock = true;
    SR_TRY(check_restart(rotation, &needs_lock, err));
    if (!acquire || !needs_lock) {
        return SR_OK;
    }
    SR_TRY(propose(rotation, rotation->lock_epoch, rotation->options.dir->member_id, err));
    /* A member that received SIGTERM before it saw our lock does not wait for us. Check again when
     * the leader has had time to report it. */
    (void)sr_clock_sleep(rotation->config->raft.election_timeout_ms, &rotation->worker.is_stopping);
    return check_restart(rotation, &needs_lock, err);
}

static bool is_caught_up(const struct sr_rotation *rotation)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(rotation->options.consensus, progress, &age_ms);
    for (size_t i = 0; i < count; i++) {
        if (progress[i].id == rotation->options.dir->member_id) {
            return progress[i].caught_up && age_ms <= PROGRESS_AGE_MS_MAX;
        }
    }
    return false;
}

void sr_rotation_release_lock(struct sr_rotation *rotation)
{
    struct sr_err err;
    SR_SHARED const Strongroom__Membership *membership = read_membership(rotation);
    uint64_t now_ms = sr_clock_monotonic_ms();
    rotation->has_restart_lock = membership->restarting == rotation->options.dir->member_id;
    if (rotation->has_restart_lock && !atomic_load(rotation->options.stopping) &&
        is_caught_up(rotation) && rotation->serving_since_ms != 0 &&
        now_ms >= rotation->serving_since_ms + LOCK_HOLD_MS_MIN &&
        now_ms >= rotation->lock_since_ms + LOCK_HOLD_MS_MIN) {
        (void)propose(rotation, membership->epoch, 0, &err); /* retried in the next round */
    }
}
