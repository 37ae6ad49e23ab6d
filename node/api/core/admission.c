/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether this node's state allows it to serve a call, whichever client has sent it.
 *
 * A node whose data may be wrong or far behind must not return records. But operators need its
 * status, and the methods that repair it, in exactly those states. So each state below rejects a
 * call, unless the method has the flag that permits it. A method without flags is therefore safe by
 * default. A rejected call has had no effect, and the client can try another node.
 */
#include "base/log.h"
#include "node/api/core/internal.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/shared.h"
#include "storage/state/cluster/cluster.h"

bool api_store_failed(struct sr_api *api)
{
    struct sr_err err = {0};
    if (sr_store_failure(api->env->store, &err) == SR_OK) {
        return false;
    }
    /* The failure is permanent, and calls and ticks keep checking it, so logging it each time would
     * flood the log. */
    if (!api->failure_logged) {
        api->failure_logged = true;
        sr_log(SR_LOG_ERROR, "api", "store failed; rejecting calls", "reason=\"%s\"", err.text);
    }
    return true;
}

/* A consistency check has found that this node's state differs from that of the other members. Only
 * the alarm for this node counts, so that the members with a correct state keep serving. */
bool api_is_quarantined(const struct sr_api *api)
{
    return sr_store_is_quarantined(api->env->store);
}

/* A put is written to both the Raft log and the database, so either can be what is full. */
bool api_has_space(const struct sr_api_env *env)
{
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    return sr_store_has_space(env->store) && !info.log_full;
}

/* Puts would use up the reserve of such a voter, after which not even a delete or an audited read
 * could be committed. Apply cannot decide this, because who is up is not a part of the replicated
 * state. */
bool api_quorum_needs_full_voter(const struct sr_api_env *env, uint64_t stopping)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = UINT64_MAX;
    size_t count = env->progress != NULL ? env->progress(env->arg, progress, &age_ms) : 0;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(env->store);
    size_t voters = 0;
    size_t up = 0;
    size_t full = 0;
    size_t usable = 0;
    for (size_t i = 0; i < count && age_ms <= SR_PROGRESS_AGE_MS_MAX; i++) {
        const struct sr_member_progress *one = &progress[i];
        voters += one->role == SR_ROLE_VOTER;
        if (one->role != SR_ROLE_VOTER || !one->up || one->id == stopping) {
            continue;
        }
        bool is_full = sr_cluster_has_alarm(membership, one->id, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
        up++;
        full += is_full;
        /* A voter that has a stalled disk, or fetches a snapshot, responds but stores no entry. */
        usable += !is_full && !sr_member_is_far_behind(one);
    }
    /* Without any quorum, the cause is not a lack of space, and the client should retry. */
    return up > voters / 2 && full > 0 && usable <= voters / 2;
}

bool api_accepts_puts(const struct sr_api *api)
{
    /* Local space is not enough, because a put needs a quorum. The alarms show whether too few
     * voters have space. */
    unsigned alarms = sr_store_alarms(api->env->store);
    return api_has_space(api->env) && (alarms & SR_ALARM_NO_PUTS) == 0 &&
           ((alarms & SR_ALARM_NO_SPACE) == 0 || !api_quorum_needs_full_voter(api->env, 0));
}

bool api_accepts_audited_reads(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return sr_store_has_space_for_reads(api->env->store) && !info.log_full &&
           (sr_store_alarms(api->env->store) & SR_ALARM_NO_AUDITED_READS) == 0;
}

bool api_has_leader(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.leader != 0;
}

/* Whether this node has entered a cluster that was promoted from standbys, but has not applied its
 * first entry. Until then the state is the predecessor's, and a watch would continue across the
 * lost writes. last_index is the last entry that was taken from the predecessor, so applying it is
 * not enough. */
static bool is_promotion_pending(const struct sr_api_env *env)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(env->lineage);
    return promotion != NULL && sr_store_applied_index(env->store) <= promotion->last_index;
}

enum sr_api_error api_admit(struct sr_api *api, const struct sr_call *call, unsigned flags)
{
    /* The request to seal the node has this flag, because the emergency stop must work in every
     * state. */
    if ((flags & ALWAYS) != 0) {
        return SR_API_NONE;
    }
    /* A seal is the emergency stop. It denies access at once, before the keys have been wiped. */
    if (api->env->sealing != NULL && atomic_load(api->env->sealing)) {
        return SR_API_STOPPED;
    }
    /* With etcd's metadata "hasleader", a client prefers an error to waiting at a node that is cut
     * off. */
    if (call->has_leader && !api_has_leader(api)) {
        return SR_API_NO_LEADER;
    }
    /* A node that is shutting down has closed its streams, and a new one would delay that. */
    if ((flags & STREAM) != 0 && api->is_draining) {
        return SR_API_STOPPED;
    }
    if ((flags & ON_FAILED_STORE) == 0 && api_store_failed(api)) {
        return SR_API_STORE_FAILED;
    }
    if ((flags & ON_QUARANTINED) == 0 && api_is_quarantined(api)) {
        return SR_API_QUARANTINED;
    }
    if ((flags & BEFORE_PROMOTION) == 0 && is_promotion_pending(api->env)) {
        return SR_API_PROMOTION_PENDING;
    }
    /* A learner does not vote, and may be far behind. A standby, which is a learner in another
     * region, serves everything once it has caught up (api->forwards), because etcd's clients do
     * not retry a rejected write (decision 0118). That is safe, because its writes and linearizable
     * reads go through the leader, as those of a follower do. */
    if (!api->is_learner || (flags & ON_LEARNER) != 0 || api->forwards) {
        return SR_API_NONE;
    }
    /* Even a lagging standby serves a few methods. For example, a client that knows only standbys
     * must be able to log in and list the voters. */
    return (flags & ON_STANDBY) != 0 && api->is_standby ? SR_API_NONE : SR_API_NOT_FOR_LEARNER;
}
