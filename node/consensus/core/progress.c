/* SPDX-License-Identifier: Apache-2.0
 *
 * Distributes the replication progress of each member, which only the leader knows. It broadcasts a
 * report every second, and when a member goes up or down or changes its role, so that an operator
 * can query any node.
 *
 * A member's lag is the age of the oldest committed entry that it lacks. Every node records commit
 * times and the reported lags, so that a new leader can continue the lag of a member that is down.
 *
 * Nodes also use the report to decide whether a member can stop without costing the quorum. Raft
 * itself does not depend on it, and a lost report is replaced by the next.
 */
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* Readers treat a report as stale after SR_PROGRESS_AGE_MS_MAX, so it is repeated even if nothing
 * has changed. */
#define PERIOD_MS 1000
/* The least time between two reports, which bounds the traffic if a member's status keeps
 * changing. */
#define PAUSE_MS_MIN 50

/* Updates and returns the lag of @peer, whose log matches up to @match; 0: it has not responded. */
static uint64_t update_lag(struct sr_core *core, struct sr_core_peer *peer, uint64_t match)
{
    struct sr_core_lag *lag = &peer->lag;
    /* libraft's match index is too high for a member that has lost entries, so its last response
     * counts instead. For a member that has not responded to this leader, the last report
     * counts. */
    uint64_t index = peer->lost != 0 ? peer->hint : match != 0 ? match : lag->index;
    uint64_t lag_ms = sr_commit_times_age(&core->progress.commit_times, index + 1, core->now_ms);
    uint64_t continued_ms = lag->lag_ms + (core->now_ms - lag->at_ms);
    /* This node may have learned of the commits of earlier terms long after they happened. Its own
     * times would then make the lag drop although the member has received nothing. floor is the
     * last index at this node's election. So the reported lag keeps growing while the index stands
     * still, and below floor the larger value counts. A lag of 0 is never continued, because the
     * member then lacks no committed entry. */
    if (lag_ms > 0 && lag->lag_ms > 0 &&
        (index == lag->index || (index < core->floor && continued_ms > lag_ms))) {
        lag_ms = continued_ms;
    }
    *lag = (struct sr_core_lag){.index = index, .lag_ms = lag_ms, .at_ms = core->now_ms};
    return lag_ms;
}

/* After the transfer, a member takes about as long again to verify and index the snapshot. Those
 * who wait for it must not take it for stuck, so the snapshot is reported until it is installed. */
static void set_snapshot_progress(const struct sr_core_peer *peer, struct sr_member_progress *one)
{
    bool is_installing =
        peer->retention.is_sent && one->up && peer->catch_up.state == SR_CATCH_UP_SNAPSHOT;
    one->snapshot_bytes = is_installing ? peer->retention.sent_bytes : peer->snapshot_bytes;
    one->snapshot_total = is_installing ? peer->retention.sent_bytes : peer->snapshot_total;
}

static void add_member(struct sr_core *core, uint64_t member)
{
    struct sr_core_progress *progress = &core->progress;
    /* Most members are both in the configuration and among the desired members. */
    for (size_t i = 0; i < progress->count; i++) {
        if (progress->members[i].id == member) {
            return;
        }
    }
    if (progress->count == SR_MEMBERS_MAX) {
        /* The two lists can exceed the array while a member of a full cluster is replaced. The new
         * member is then omitted until the old one has left the configuration. */
        return;
    }
    struct sr_member_progress *one = &progress->members[progress->count++];
    struct sr_core_peer *peer = sr_core_peer(core, member);
    raft_index match = 0;
    *one = (struct sr_member_progress){.id = member, .role = sr_core_role(core, member)};
    one->up = sr_core_is_responsive(core, member);
    one->caught_up = sr_core_caught_up(core, member);
    /* The leader has no peer for itself. A finding is its own record of lost entries. */
    one->rolled_back = peer == NULL ? core->rollback.finding.member != 0
                                    : peer->rollback.is_rolled_back || peer->lost != 0;
    one->match_index = raft_match_index(&core->raft, member, &match) == 0 ? match : 0;
    if (peer != NULL) {
        one->lag_ms = update_lag(core, peer, one->match_index);
        set_snapshot_progress(peer, one);
        peer->has_lost_hold &= !one->caught_up;
        one->needs_this_leader = peer->retention.index != 0 && !peer->has_lost_hold;
    }
}

static void collect_members(struct sr_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    core->progress.count = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        add_member(core, conf->servers[i].id);
    }
    /* A member that was just added is not in libraft's configuration yet, but is listed too. */
    for (size_t i = 0; i < core->members.desired_count; i++) {
        add_member(core, core->members.desired[i].id);
    }
    core->progress.at_ms = core->now_ms;
    core->progress.known = true;
}

static void broadcast(struct sr_core *core)
{
    Strongroom__MemberProgress members[SR_MEMBERS_MAX];
    Strongroom__MemberProgress *pointers[SR_MEMBERS_MAX];
    Strongroom__Progress message = STRONGROOM__PROGRESS__INIT;
    for (size_t i = 0; i < core->progress.count; i++) {
        const struct sr_member_progress *one = &core->progress.members[i];
        strongroom__member_progress__init(&members[i]);
        members[i].id = one->id;
        members[i].role = (uint32_t)one->role;
        members[i].up = one->up;
        members[i].caught_up = one->caught_up;
        members[i].match_index = one->match_index;
        members[i].lag_ms = one->lag_ms;
        members[i].snapshot_bytes = one->snapshot_bytes;
        members[i].snapshot_total = one->snapshot_total;
        members[i].rolled_back = one->rolled_back;
        pointers[i] = &members[i];
    }
    message.term = raft_current_term(&core->raft);
    /* A leader serves once it has checked that no other cluster has taken over. Followers remember
     * that, so that one of them can usually serve without a check of its own when it becomes the
     * leader. */
    message.is_serving = !core->is_suspended;
    message.n_members = core->progress.count;
    message.members = pointers;
    Strongroom__Envelope envelope = SR_ENVELOPE(PROGRESS, progress, &message);
    sr_core_broadcast(core, &envelope);
}

/* A new leader delays its report, or it would list members as down that are about to respond. The
 * delay is bounded, because a member that really lags must be reported too. */
static bool awaits_responses(struct sr_core *core)
{
    if (core->now_ms - core->progress.elected_ms >= core->options.election_timeout_ms) {
        return false;
    }
    for (size_t i = 0; i < core->peer_count; i++) {
        /* An impaired member, such as one with a full disk, has responded but never counts as
         * caught up, so waiting for it would only delay the report. */
        if (core->peers[i].up && !sr_core_caught_up(core, core->peers[i].id) &&
            !sr_core_is_impaired(core, core->peers[i].id)) {
            return true;
        }
    }
    return false;
}

/* Whether a report is due early. That includes a member that has caught up, because commands such
 * as `member wait` wait for that. It also includes one that has become impaired, as by a shutdown
 * or a full disk. Until that is reported, another node counts the member toward the quorum, and
 * could begin a planned stop that loses it. A member that merely falls behind waits for the
 * periodic report. */
static bool has_changed(struct sr_core *core)
{
    for (size_t i = 0; i < core->progress.count; i++) {
        const struct sr_member_progress *reported = &core->progress.members[i];
        if (reported->up != sr_core_is_responsive(core, reported->id) ||
            reported->role != sr_core_role(core, reported->id) ||
            (reported->caught_up ? sr_core_is_impaired(core, reported->id)
                                 : sr_core_caught_up(core, reported->id))) {
            return true;
        }
    }
    return false;
}

void sr_core_progress_step(struct sr_core *core)
{
    uint64_t age_ms = core->now_ms - core->progress.reported_ms;
    /* applies.seen is the highest commit index so far. libraft's own can decrease on a follower. */
    sr_commit_times_add(&core->progress.commit_times, core->applies.seen, core->now_ms);
    /* core->state shows that the election has been processed, which resets the peers' status. */
    if (core->state == RAFT_LEADER && sr_core_is_leader(core) && age_ms >= PAUSE_MS_MIN &&
        (age_ms >= PERIOD_MS || has_changed(core)) && !awaits_responses(core)) {
        core->progress.reported_ms = core->now_ms;
        collect_members(core);
        broadcast(core);
    }
}

void sr_core_progress_received(struct sr_core *core, const struct sr_core_peer *peer,
                               const Strongroom__Progress *message)
{
    struct sr_core_progress *progress = &core->progress;
    /* A deposed leader's report must not replace the current one. The count is a peer's input, and
     * must fit the array. */
    if (message->term != raft_current_term(&core->raft) || core->leader != peer->id ||
        sr_core_is_leader(core) || message->n_members > SR_MEMBERS_MAX) {
        return;
    }
    for (size_t i = 0; i < message->n_members; i++) {
        const Strongroom__MemberProgress *one = message->members[i];
        progress->members[i] = (struct sr_member_progress){
            .id = one->id,
            /* The value is a peer's input, and may be outside the enum. */
            .role = one->role <= SR_ROLE_VOTER ? (enum sr_role)one->role : SR_ROLE_NONE,
            .up = one->up,
            .caught_up = one->caught_up,
            .match_index = one->match_index,
            .lag_ms = one->lag_ms,
            .snapshot_bytes = one->snapshot_bytes,
            .snapshot_total = one->snapshot_total,
            .rolled_back = one->rolled_back,
        };
        struct sr_core_peer *other = sr_core_peer(core, one->id);
        if (other != NULL) {
            /* A match index of 0 only means that the member has not responded to this leader. */
            uint64_t index = one->match_index != 0 ? one->match_index : other->lag.index;
            other->lag = (struct sr_core_lag){index, one->lag_ms, core->now_ms};
        }
    }
    core->has_seen_service |= message->is_serving != 0;
    progress->count = message->n_members;
    progress->at_ms = core->now_ms;
    progress->known = true;
}

/* Snapshots are sent outside the core, and the match index stands still meanwhile, so only these
 * numbers show an operator that the member advances. The member may have been removed during the
 * transfer. */
void sr_core_snapshot_progress(struct sr_core *core, uint64_t member, uint64_t bytes,
                               uint64_t total)
{
    struct sr_core_peer *peer = sr_core_peer(core, member);
    if (peer != NULL) {
        bool is_complete = total > 0 && bytes == total;
        peer->snapshot_bytes = is_complete ? 0 : bytes;
        peer->snapshot_total = is_complete ? 0 : total;
        sr_core_retention_sent(core, peer, bytes, is_complete);
    }
}

size_t sr_core_progress(const struct sr_core *core, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_at_ms)
{
    const struct sr_core_progress *progress = &core->progress;
    for (size_t i = 0; i < progress->count; i++) {
        out[i] = progress->members[i];
        /* The leader reports a promotion before this node has stored it. Until then the node
         * rejects calls, so `member wait` must not see a voter here. */
        if (out[i].id == core->options.self && out[i].role == SR_ROLE_VOTER) {
            out[i].role = sr_core_role(core, core->options.self);
        }
    }
    /* The last report remains after the leader is lost, so the caller needs its time to recognize a
     * stale one. */
    *ret_at_ms = progress->known ? progress->at_ms : 0;
    return progress->count;
}
