/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects leadership changes and transfers leadership. In each iteration, libraft's state and term
 * are compared with their previous values. The reaction thus runs outside libraft, which is not
 * reentrant.
 *
 * Invariant: on the leader, floor is at least the last log index at the time of election, so every
 * earlier acknowledged write is at or below floor. The commit index may still be lower, but reaches
 * floor because libraft appends a barrier at election if any entry is uncommitted. (A sole voter
 * commits its entries at once instead.)
 *
 * Reads wait for floor, so that a new leader does not serve stale data (Raft thesis, section 6.4).
 *
 * A transfer (Raft thesis, section 3.10) avoids the election timeout that the loss of a leader
 * costs. It is made when this node stops (stepping_down, yielding), is to lose its vote (retiring),
 * has a stalled or full disk, or gets a request. Each step derives the need again, so a failed
 * transfer is retried.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* libraft also reports 0 on a leader that is transferring its leadership. */
static uint64_t leader_of(struct sr_core *core)
{
    raft_id id = 0;
    const char *address = NULL;
    raft_leader(&core->raft, &id, &address);
    return id;
}

/* Asserts that libraft emptied its request queue when the leader stepped down. The queue points
 * into batches that may be freed from now on. It is circular, so an empty one points to itself. */
static void check_queue_empty(const struct sr_core *core)
{
    const void *queue = &core->raft.legacy.pending;
    sr_check(core->raft.legacy.pending[0] == queue);
}

static void become_leader(struct sr_core *core, uint64_t term)
{
    core->floor = raft_last_index(&core->raft);
    /* libraft appends no barrier if all entries are committed. But lost batches, lease renewals,
     * and membership changes wait for a commit in this term, so the core always appends an
     * entry. */
    core->batches.noop_due = true;
    /* Waits that follow an election, such as that of lease queries for the first commit, are
     * limited from this time. */
    core->progress.elected_ms = core->now_ms;
    /* Renewals are not in the log, so every lease gets its full TTL again. */
    sr_core_leases_promote(core);
    /* What this node learned in an earlier term is void, because other leaders may have changed the
     * peers' logs since. */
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
    /* A leader hears from no other leader, so its own time in office must not be reported as time
     * without one. */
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
    /* A node can lose and regain leadership between two steps. Only the term shows that, and both
     * transitions must then run. */
    if (was_leader && (!is_leader || other_term)) {
        become_follower(core);
    }
    if (is_leader && (!was_leader || other_term)) {
        become_leader(core, term);
    }
    if (leader != core->leader || other_term) {
        /* A read index of the previous leader may name an entry that is never committed. */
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

/* Transfers leadership to @member. libraft sends TimeoutNow, which makes the member campaign, only
 * once. If the member lags, libraft sends it at the next acknowledgment, and a member that then
 * still lacks entries ignores it. The transfer therefore starts only when the member has the entire
 * log. Once the member is close, proposals pause so that it can catch up. Pausing for a member that
 * is far behind would block writes to no purpose. */
static void transfer_to(struct sr_core *core, uint64_t member, const char *log_text)
{
    struct sr_core_transfer_wait *wait = &core->transfer_wait;
    raft_index match = 0;
    /* libraft tracks a transfer in two places, and can hold on to core->transfer after it has
     * cleared the transferee. */
    if (raft_transferee(&core->raft) != 0 || core->raft.transfer != NULL ||
        core->now_ms < wait->not_before_ms || !sr_core_caught_up(core, member) ||
        raft_match_index(&core->raft, member, &match) != 0) {
        return;
    }
    if (match == raft_last_index(&core->raft)) {
        /* No callback is needed: success shows as a change of leader, and a later step retries a
         * failure. */
        if (raft_transfer(&core->raft, &core->transfer, member, NULL) == 0) {
            sr_log(SR_LOG_INFO, "consensus", log_text, "member=%016" PRIx64, member);
        }
        return;
    }
    wait->since_ms = wait->since_ms == 0 ? core->now_ms : wait->since_ms;
    if (core->now_ms - wait->since_ms <= core->options.election_timeout_ms) {
        wait->is_waiting = true;
    } else {
        /* The member did not catch up during the pause. Let writes proceed for as long again, or a
         * slow member would block them indefinitely. */
        wait->not_before_ms = core->now_ms + core->options.election_timeout_ms;
    }
}

/* Whether @peer may become the next leader: a voter that remains a voter. With @as_learner, a voter
 * that is being demoted also qualifies, since a removed leader may have no other choice. An
 * impaired peer, which is stopping, has disk trouble, or cannot campaign, could not keep the
 * leadership. One that has lost entries only appears to have a long log. */
static bool can_be_transferee(const struct sr_core *core, const struct sr_core_peer *peer,
                              bool as_learner)
{
    const struct sr_core_member *desired = sr_core_desired(core, peer->id);
    return peer->up && !peer->impaired && peer->lost == 0 && sr_core_is_voter(core, peer->id) &&
           desired != NULL && (desired->voter || as_learner);
}

/* Returns the voter with the longest log, which can take over soonest, or 0 if that log does not
 * reach @min_index. */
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

/* Transfers leadership to the best voter. The core chooses it, because libraft might choose a voter
 * that is down. */
static void transfer_leadership(struct sr_core *core, raft_index min_index, const char *log_text)
{
    if (!sr_core_is_leader(core) || raft_transferee(&core->raft) != 0 ||
        core->raft.transfer != NULL) {
        return;
    }
    uint64_t best = best_transferee(core, min_index, false);
    /* A leader never removes itself from the configuration, so one that has left the membership
     * needs a successor to do that, even a temporary one. */
    if (best == 0 && sr_core_desired(core, core->options.self) == NULL) {
        best = best_transferee(core, min_index, true);
    }
    if (best != 0) {
        transfer_to(core, best, log_text);
    }
}

/* The request is kept, because @member may have to catch up first. It expires, or leadership could
 * move long after the caller has given up. */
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
    /* transfer_to renews the pause in each step, so proposals resume as soon as its reason is
     * gone. */
    core->transfer_wait.is_waiting = false;
    if (core->stepping_down || core->yielding || core->retiring) {
        transfer_leadership(core, 0, "transferring leadership");
    } else if (sr_core_log_is_stalled(core)) {
        /* A node responds to a write only once it is in that node's log, so a member with a working
         * disk should lead. If all disks stall, as with shared storage, no voter is ahead, and this
         * node remains the leader. */
        transfer_leadership(core, core->persisted + 1, "transferring leadership: disk stalled");
    } else {
        transfer_if_requested(core);
        sr_core_space_step(core);
    }
    /* The next pause gets a full election timeout of its own. */
    if (!core->transfer_wait.is_waiting) {
        core->transfer_wait.since_ms = 0;
    }
}
