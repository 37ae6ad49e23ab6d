/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects leadership changes and transfers leadership. In each iteration, libraft's state and term
 * are compared with their previous values.
 *
 * Invariant: on the leader, floor is at least the last log index at the time of election, so every
 * earlier acknowledged write is at or below floor. The commit index may still be lower, but reaches
 * floor because libraft appends a barrier at election if any entry is uncommitted.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

static uint64_t leader_of(struct sr_core *core)
{
    raft_id id = 0;
    const char *address = NULL;
    raft_leader(&core->raft, &id, &address);
    return id;
}

/* Asserts that libraft emptied its request queue when the leader stepped down. */
static void check_queue_empty(const struct sr_core *core)
{
    const void *queue = &core->raft.legacy.pending;
    sr_check(core->raft.legacy.pending[0] == queue);
}

static void become_leader(struct sr_core *core, uint64_t term)
{
    core->floor = raft_last_index(&core->raft);
    core->batches.noop_due = true;
    core->progress.elected_ms = core->now_ms;
    sr_core_leases_promote(core);
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].sent_last = 0;
        core->peers[i].hinted = false;
        core->peers[i].responded_ms = 0;
        core->peers[i].notified_commit = 0;
        core->peers[i].awaited = 0;
        core->peers[i].lost = 0;
    }
    sr_log(SR_LOG_INFO, "consensus", "became leader", "term=%" PRIu64 " last_index=%" PRIu64, term,
           core->floor);
}

static void become_follower(struct sr_core *core)
{
    check_queue_empty(core);
    core->silent_since_ms = core->now_ms;
    sr_core_batches_lost_leadership(core);
    for (size_t i = 0; i < core->peer_count; i++) {
        sr_core_catch_up_stop(&core->peers[i]);
    }
    sr_log(SR_LOG_INFO, "consensus", "lost leadership", "term=%" PRIu64, core->observed_term);
}

void sr_core_leadership_update(struct sr_core *core)
{
    enum raft_state state = raft_state(&core->raft);
    uint64_t term = raft_current_term(&core->raft);
    uint64_t leader = leader_of(core);
    if (state == core->state && term == core->observed_term && leader == core->leader) {
        return;
    }
    bool was_leader = core->state == RAFT_LEADER;
    bool is_leader = state == RAFT_LEADER;
    bool other_term = term != core->observed_term;
    if (was_leader && (!is_leader || other_term)) {
        become_follower(core);
    }
    if (is_leader && (!was_leader || other_term)) {
        become_leader(core, term);
    }
    if (leader != core->leader || other_term) {
        sr_core_reads_term_changed(core);
    }
    if (leader != core->leader || (is_leader && other_term)) {
        if (leader != 0) {
            sr_count(&core->metrics->leader_changes, 1);
            if (!is_leader) {
                sr_log(SR_LOG_INFO, "consensus", "following new leader",
                       "leader=%016" PRIx64 " term=%" PRIu64, leader, term);
            }
        } else {
            sr_log(SR_LOG_WARN, "consensus", "no leader", "term=%" PRIu64, term);
        }
    }
    core->state = state;
    core->observed_term = term;
    core->leader = leader;
}

/* Transfers leadership to @member. libraft sends TimeoutNow once, on the member's next response,
 * and a member that lacks entries ignores it. The transfer therefore starts only when the member
 * has the entire log. Once the member is close, proposals pause so that it can catch up. */
static void transfer_to(struct sr_core *core, uint64_t member, const char *log_text)
{
    struct sr_core_transfer_wait *wait = &core->transfer_wait;
    raft_index match = 0;
    if (raft_transferee(&core->raft) != 0 || core->raft.transfer != NULL ||
        core->now_ms < wait->not_before_ms || !sr_core_caught_up(core, member) ||
        raft_match_index(&core->raft, member, &match) != 0) {
        return;
    }
    if (match == raft_last_index(&core->raft)) {
        if (raft_transfer(&core->raft, &core->transfer, member, NULL) == 0) {
            sr_log(SR_LOG_INFO, "consensus", log_text, "member=%016" PRIx64, member);
        }
        return;
    }
    wait->since_ms = wait->since_ms == 0 ? core->now_ms : wait->since_ms;
    if (core->now_ms - wait->since_ms <= core->options.election_timeout_ms) {
        wait->is_waiting = true;
    } else {
        wait->not_before_ms = core->now_ms + core->options.election_timeout_ms;
    }
}

/* Whether @peer may become the next leader: a voter that remains a voter. With @as_learner, a voter
 * that is being demoted also qualifies, since a removed leader may have no other choice. */
static bool can_be_transferee(const struct sr_core *core, const struct sr_core_peer *peer,
                              bool as_learner)
{
    const struct sr_core_member *desired = sr_core_desired(core, peer->id);
    return peer->up && !peer->impaired && sr_core_is_voter(core, peer->id) && desired != NULL &&
           (desired->voter || as_learner);
}

/* Returns the voter with the longest log, if that reaches @min_index, or 0. */
static uint64_t best_transferee(struct sr_core *core, raft_index min_index, bool as_learner)
{
    uint64_t best = 0;
    raft_index best_match = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        raft_index match = 0;
        if (can_be_transferee(core, peer, as_learner) &&
            raft_match_index(&core->raft, peer->id, &match) == 0 && match >= min_index &&
            (best == 0 || match > best_match)) {
            best = peer->id;
            best_match = match;
        }
    }
    return best;
}

/* Transfers leadership to the voter with the longest log, if that reaches @min_index, because it
 * can take over soonest. libraft itself might choose a voter that is down. */
static void transfer_leadership(struct sr_core *core, raft_index min_index, const char *log_text)
{
    if (!sr_core_is_leader(core) || raft_transferee(&core->raft) != 0 ||
        core->raft.transfer != NULL) {
        return;
    }
    uint64_t best = best_transferee(core, min_index, false);
    if (best == 0 && sr_core_desired(core, core->options.self) == NULL) {
        best = best_transferee(core, min_index, true);
    }
    if (best != 0) {
        transfer_to(core, best, log_text);
    }
}

void sr_core_move_leader(struct sr_core *core, uint64_t member)
{
    core->move_to = member;
    core->move_deadline_ms = core->env.now_ns(core->env.arg) / 1000000u + SR_REQUEST_TIMEOUT_MS;
}

/* Performs a requested transfer, but not to a voter that is down: libraft would reject proposals
 * for an election timeout. */
static void transfer_if_requested(struct sr_core *core)
{
    if (core->move_to == 0) {
        return;
    }
    const struct sr_core_peer *peer = sr_core_peer(core, core->move_to);
    if (peer == NULL || !sr_core_is_leader(core) || core->now_ms >= core->move_deadline_ms) {
        core->move_to = 0;
        return;
    }
    if (peer->up && sr_core_is_voter(core, peer->id)) {
        transfer_to(core, peer->id, "transferring leadership on request");
    }
}

void sr_core_leadership_step(struct sr_core *core)
{
    core->transfer_wait.is_waiting = false;
    if (core->stepping_down || core->yielding || core->retiring) {
        transfer_leadership(core, 0, "transferring leadership");
    } else if (sr_core_log_is_stalled(core)) {
        /* A write is acknowledged only once it is in the local log, so a member with a working disk
         * should lead. If all disks stall, as with shared storage, no voter is ahead, and this node
         * remains the leader. */
        transfer_leadership(core, core->persisted + 1, "transferring leadership: disk stalled");
    } else {
        transfer_if_requested(core);
        sr_core_space_step(core);
    }
    if (!core->transfer_wait.is_waiting) {
        core->transfer_wait.since_ms = 0;
    }
}
