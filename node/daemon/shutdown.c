/* SPDX-License-Identifier: Apache-2.0
 *
 * Graceful shutdown transfers leadership and drains client connections first. Both have a timeout.
 */
#include "node/daemon/shutdown.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/cluster/restart_lock.h"
#include "node/cluster/safety_rules.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"

/* Longer than the 2 s within which a removal's response is sent (node/api/cluster). */
#define REMOVED_DRAIN_MS 3000
#define RESTART_DRAIN_MS 1000
/* With the default drain timeout, this fits in the time that systemd and Kubernetes give a stop. */
#define LOCK_WAIT_MS 30000
#define LOCK_POLL_MS 100

struct stop_check {
    enum sr_rule rule; /* that a stop of this node would break */
    char reason[SR_RULE_TEXT_MAX];
    bool should_wait; /* the cluster has a quorum, and another member holds the restart lock */
};

static struct stop_check check_stop(const struct sr_config *config, uint64_t self,
                                    struct sr_store *store, const struct sr_consensus *consensus)
{
    struct stop_check check = {.rule = SR_RULE_NONE};
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_zone_member members[SR_MEMBERS_MAX];
    struct sr_consensus_info info;
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(consensus, progress, &age_ms);
    if (count == 0) {
        return check; /* no data to validate the rules against */
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    sr_consensus_info(consensus, &info);
    sr_restart_lock_health(membership, progress, count, self, members);
    /* The only member has no better way to stop. */
    if (membership->n_members > 1 && sr_cluster_member(membership, self) != NULL) {
        check.rule =
            sr_rules_validate(members, membership->n_members, SR_ACTION_DRAIN, self, "",
                              (int)config->policy.cluster.zone_failure_tolerance, check.reason);
    }
    check.should_wait = check.rule == SR_RULE_QUORUM && info.leader != 0 &&
                        sr_restart_lock_holder(membership, self) != NULL;
    return check;
}

void sr_shutdown(const struct sr_config *config, uint64_t self, struct sr_store *store,
                 struct sr_consensus *consensus, struct sr_rpc *rpc, bool waits_for_lock)
{
    unsigned timeout_ms = 2 * config->raft.election_timeout_ms;
    struct stop_check check = check_stop(config, self, store, consensus);
    if (waits_for_lock && check.should_wait) {
        sr_log(SR_LOG_WARN, "node", "waiting for the restart lock before stopping",
               "timeout_ms=%d reason=\"%s\"", LOCK_WAIT_MS, check.reason);
        /* The leader reports this node as stopping, so no other planned stop starts meanwhile. */
        (void)sr_consensus_yield(consensus, 0);
        atomic_bool never = false;
        for (int ms = 0; ms < LOCK_WAIT_MS && check.should_wait; ms += LOCK_POLL_MS) {
            (void)sr_clock_sleep(LOCK_POLL_MS, &never);
            check = check_stop(config, self, store, consensus);
        }
    }
    if (check.rule != SR_RULE_NONE) {
        sr_log(SR_LOG_WARN, "audit", "rule overridden",
               "actor=\"stop\" action=%s member=%016" PRIx64 " rule=%s reason=\"%s\"",
               sr_rule_action_name(SR_ACTION_DRAIN), self, sr_rule_name(check.rule), check.reason);
    }
    sr_log(SR_LOG_INFO, "node", "draining", "timeout_ms=%u", config->client.drain_timeout_ms);
    bool transferred = sr_consensus_yield(consensus, timeout_ms);
    sr_rpc_drain(rpc, config->client.drain_timeout_ms);
    sr_consensus_step_down(consensus, transferred ? timeout_ms : 0);
}

void sr_shutdown_for_restart(struct sr_rpc *rpc)
{
    sr_rpc_drain(rpc, RESTART_DRAIN_MS);
}

void sr_shutdown_failed(struct sr_rpc *rpc, const struct sr_err *failure)
{
    if (failure->status == SR_REMOVED) {
        sr_rpc_drain(rpc, REMOVED_DRAIN_MS);
    }
}

static bool is_removed(struct sr_store *store, uint64_t self)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return sr_cluster_has_removed(membership, self);
}

void sr_shutdown_record_failure(struct sr_datadir *dir, struct sr_store *store,
                                const struct sr_err *failure)
{
    if (failure->status != SR_REMOVED || is_removed(store, dir->member_id)) {
        sr_datadir_record_failure(dir, failure);
    }
}
