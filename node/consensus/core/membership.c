/* SPDX-License-Identifier: Apache-2.0
 *
 * Reconciles libraft's configuration with the membership, one change at a time, on the leader. The
 * *membership* is the replicated list of desired members, and the *configuration* determines whose
 * votes count. libraft has no joint consensus, so only a change of one server guarantees that the
 * old and new quorums intersect (Raft thesis, section 4.1). The next change depends only on those
 * two lists, so a new leader simply continues.
 *
 *    absent ──add─► spare ─assign─► stand-by ─caught up, assign─► voter
 *       ▲                               │ ▲                          │
 *       └───────────── remove ──────────┘ └─────── assign ───────────┘
 *
 * "Spare" and "stand-by" are libraft's terms; elsewhere both are learners. A member that has left
 * the membership is removed in one step from any role. A desired voter is promoted only when it has
 * caught up, so that commits do not wait while it copies the log.
 *
 * Rules:
 *
 *   1. Before a change, an entry of this term is committed. Otherwise two successive leaders could
 *      each change the configuration of their predecessor, and their quorums might not intersect.
 *      libraft checks only that its own log has no uncommitted change.
 *   2. Before a change, this node has applied everything from before its election. Otherwise its
 *      desired members may be stale, and a removed member would be added again.
 *   3. After a change of voters, a quorum of them must be able to acknowledge entries now.
 *      Otherwise the change could not be committed, and the cluster would be unavailable.
 *   4. A leader never demotes or removes itself. It transfers leadership, and its successor does.
 *   5. Before a change that leaves one or two voters, the leader has the membership on disk.
 *      Otherwise it might need the other voter after a crash, and be unable to identify it.
 *   6. Before a third voter is added, all entries are committed. Otherwise the leader and the new
 *      voter could commit them without the other voter, the only one that the leader's rollback
 *      check would query. (With that check, a starting member finds out whether its disk has lost
 *      entries.) Proposals pause until then.
 *   7. A member that remains in the membership loses its vote only after the desired voters have
 *      theirs. Otherwise a switchover to lagging standbys would leave the leader as the only voter.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* Delay after libraft rejects a change. Without it, each iteration would retry and log a
 * warning. */
#define RETRY_MS 250
/* Interval between checks for a needed change. A check examines every member, and a busy loop
 * iterates far more often. */
#define POLL_INTERVAL_MS 20
/* A member that lags by no more than this has caught up. Under load, no member has the very last
 * entry for long, so requiring that would prevent promotions (Raft thesis, section 4.2.1). */
#define CAUGHT_UP_ENTRIES 256
#define CAUGHT_UP_BYTES   ((uint64_t)4 * 1024 * 1024)

enum kind { NOTHING, ADD, ASSIGN, REMOVE, TRANSFER };
struct step {
    enum kind kind;
    uint64_t member;
    int role;
};

/* ---- member status ---- */

/* An open link is not enough, because the process behind it may hang. The member must have
 * responded to this leader within an election timeout. */
bool sr_core_is_responsive(struct sr_core *core, uint64_t member)
{
    if (member == core->options.self) {
        return true;
    }
    const struct sr_core_peer *peer = sr_core_peer(core, member);
    return peer != NULL && peer->up && peer->responded_ms != 0 &&
           core->now_ms - peer->responded_ms < core->options.election_timeout_ms;
}

/* An impaired member responds, but a quorum must not depend on it: it is about to stop, cannot
 * write, or cannot campaign. Followers report this in each AppendEntries response. A leader has no
 * need to campaign, so the last condition does not apply to it. The report of a silent member is
 * outdated, and is ignored. */
bool sr_core_is_impaired(struct sr_core *core, uint64_t member)
{
    if (member == core->options.self) {
        return core->yielding || core->stepping_down || core->log_full || core->state_full ||
               sr_core_log_is_stalled(core) ||
               (!sr_core_rollback_can_campaign(core) && !sr_core_is_leader(core));
    }
    return sr_core_is_responsive(core, member) && sr_core_peer(core, member)->impaired;
}

bool sr_core_caught_up(struct sr_core *core, uint64_t member)
{
    raft_index match = 0;
    const struct sr_core_peer *peer = sr_core_peer(core, member);
    if (peer != NULL && (peer->rollback.is_rolled_back || peer->lost != 0)) {
        return false; /* libraft still counts entries that the member has lost */
    }
    /* A match index of 0 means that the member has accepted nothing in this term. In a short log,
     * it would pass the test below. */
    if (!sr_core_is_responsive(core, member) ||
        raft_match_index(&core->raft, member, &match) != 0 || match == 0) {
        return false;
    }
    /* The samples cover only the retained log. A member whose last entry is no longer in memory may
     * lag by any amount, and may need a snapshot. */
    if (sr_core_is_impaired(core, member) || sr_core_term_of(core, match) == 0) {
        return false;
    }
    if (raft_last_index(&core->raft) - match <= CAUGHT_UP_ENTRIES &&
        sr_log_samples_bytes_after(&core->samples, match) <= CAUGHT_UP_BYTES) {
        return true;
    }
    /* Under load, more than that is in transit to another region. Only the entries of this term
     * have exact commit times. They are those after floor, the last index at this node's election.
     * A lag of 0 means that the missing entries are not committed yet, and so shows nothing about
     * the member's speed. */
    uint64_t lag_ms = sr_commit_times_age(&core->progress.commit_times, match + 1, core->now_ms);
    return match >= core->floor && lag_ms > 0 && lag_ms <= sr_core_lag_ms_max(core);
}

/* Whether @member could acknowledge a new entry soon. Lagging alone does not disqualify it. A
 * member that needs a snapshot responds to heartbeats, but accepts no entries until it has
 * installed that. */
static bool can_acknowledge(struct sr_core *core, uint64_t member)
{
    return member == core->options.self ||
           (sr_core_is_responsive(core, member) && !sr_core_is_impaired(core, member) &&
            sr_core_peer(core, member)->catch_up.state != SR_CATCH_UP_SNAPSHOT);
}

/* Checks rule 3, assuming that @member is a voter (@votes) or is not. A change takes effect when it
 * is appended, so the new voters must commit it. */
static bool would_have_quorum(struct sr_core *core, uint64_t member, bool votes)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    unsigned voters = 0;
    unsigned responsive = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        if (server->id == member ? votes : server->role == RAFT_VOTER) {
            voters++;
            responsive += can_acknowledge(core, server->id);
        }
    }
    return responsive > voters / 2;
}

/* ---- choosing the next change ---- */

static bool should_vote(const struct sr_core_member *desired)
{
    return desired != NULL && desired->voter;
}

/* Rule 7: whether a majority of the desired voters vote, and none of the others can acknowledge
 * entries. A desired voter that is down must not block the change forever. */
static bool has_successors(struct sr_core *core)
{
    unsigned desired = 0;
    unsigned voting = 0;
    for (size_t i = 0; i < core->members.desired_count; i++) {
        const struct sr_core_member *member = &core->members.desired[i];
        bool votes = sr_core_is_voter(core, member->id);
        if (member->voter && !votes && can_acknowledge(core, member->id)) {
            return false;
        }
        desired += member->voter;
        voting += member->voter && votes;
    }
    return voting > desired / 2;
}

/* Whether the vote of @member is no longer wanted, and no longer needed. A member that was removed
 * from the membership does not wait for successors. */
static bool can_retire(struct sr_core *core, uint64_t member)
{
    const struct sr_core_member *desired = sr_core_desired(core, member);
    return desired == NULL || (!desired->voter && has_successors(core));
}

/* Finds a voter that the membership lists as a learner, or not at all. @responding selects either
 * the responsive or the unresponsive voters, which next_step demotes at different stages. */
static struct step demote(struct sr_core *core, bool responding)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        const struct sr_core_member *desired = sr_core_desired(core, server->id);
        if (server->role == RAFT_VOTER && can_retire(core, server->id) &&
            server->id != core->options.self &&
            sr_core_is_responsive(core, server->id) == responding &&
            would_have_quorum(core, server->id, false)) {
            return (struct step){.kind = desired == NULL ? REMOVE : ASSIGN,
                                 .member = server->id,
                                 .role = RAFT_STANDBY};
        }
    }
    return (struct step){0};
}

static struct step promote(struct sr_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        if (server->role == RAFT_STANDBY && should_vote(sr_core_desired(core, server->id)) &&
            sr_core_caught_up(core, server->id) && would_have_quorum(core, server->id, true)) {
            return (struct step){.kind = ASSIGN, .member = server->id, .role = RAFT_VOTER};
        }
    }
    return (struct step){0};
}

/* Finds a change that does not affect the voters, and so needs no check of rule 3. */
static struct step next_learner_step(const struct sr_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        const struct sr_core_member *desired = sr_core_desired(core, server->id);
        if (server->role != RAFT_VOTER && desired == NULL) {
            return (struct step){.kind = REMOVE, .member = server->id};
        }
        /* raft_add always creates a spare, to which libraft sends no entries. */
        if (server->role == RAFT_SPARE) {
            return (struct step){.kind = ASSIGN, .member = server->id, .role = RAFT_STANDBY};
        }
    }
    /* Followers reject a larger configuration, so an addition to a full one waits for a removal. */
    for (size_t i = 0; i < core->members.desired_count && conf->n < SR_MEMBERS_MAX; i++) {
        if (sr_core_server(core, core->members.desired[i].id) == NULL) {
            return (struct step){.kind = ADD, .member = core->members.desired[i].id};
        }
    }
    return (struct step){0};
}

/* Unresponsive voters are demoted first, which shrinks the quorum. Responsive ones are demoted
 * last, after their replacements have been promoted. */
static struct step next_step(struct sr_core *core)
{
    struct step step = demote(core, false);
    if (step.kind == NOTHING) {
        step = next_learner_step(core);
    }
    if (step.kind == NOTHING) {
        step = promote(core);
    }
    if (step.kind == NOTHING) {
        step = demote(core, true);
    }
    /* Rule 4. leadership.c performs the transfer. */
    if (step.kind == NOTHING && can_retire(core, core->options.self)) {
        step.kind = TRANSFER;
    }
    return step;
}

/* ---- making the change ---- */

static void do_step(struct sr_core *core, const struct step *step)
{
    /* With two uncommitted changes, the old and new quorums might not intersect. */
    sr_check(sr_core_is_leader(core) && core->raft.configuration_uncommitted_index == 0);
    struct raft *raft = &core->raft;
    /* libraft keeps a pointer to the request, so it cannot be on the stack. It needs no callback,
     * because the next step is derived from the configuration itself. */
    struct raft_change *request = &core->members.request;
    const char *what = "removing member";
    char address[sizeof(((struct sr_core_peer *)0)->address)];
    int failed = 0;
    switch (step->kind) {
    case ADD:
        what = "adding member";
        sr_core_address(step->member, address);
        failed = raft_add(raft, request, step->member, address, NULL);
        break;
    case ASSIGN:
        what = step->role == RAFT_VOTER ? "promoting member to voter" : "making member a learner";
        failed = raft_assign(raft, request, step->member, step->role, NULL);
        break;
    default:
        failed = raft_remove(raft, request, step->member, NULL);
        break;
    }
    if (failed == 0) {
        sr_count(&core->metrics->membership_changes, 1);
        sr_log(SR_LOG_INFO, "consensus", what, "member=%016" PRIx64 " after_index=%" PRIu64,
               step->member, (uint64_t)raft_last_index(raft));
        return;
    }
    core->members.retry_ms = core->now_ms + RETRY_MS;
    sr_log(SR_LOG_WARN, "consensus", "membership change failed; will retry",
           "member=%016" PRIx64 " reason=\"%s\"", step->member, raft_strerror(failed));
}

/* Whether a change or a leadership transfer is in progress. During a promotion, libraft may first
 * wait for the member to catch up, and has then not appended a configuration yet. libraft can also
 * hold the request of a change or a transfer after its other state is cleared, and has space for
 * only one of each. */
static bool busy(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    return raft->configuration_uncommitted_index != 0 || raft->legacy.change != NULL ||
           raft->leader_state.promotee_id != 0 || raft_transferee(raft) != 0 ||
           raft->transfer != NULL;
}

/* Checks rule 5 for the voters that remain after @step. While membership_pending is set,
 * membership_index is still that of the previous membership. */
static bool is_membership_durable(const struct sr_core *core, const struct step *step)
{
    const struct sr_core_members *members = &core->members;
    unsigned voters = sr_core_voters(&core->raft.configuration);
    if (step->kind == ASSIGN && step->role == RAFT_VOTER) {
        voters++;
    } else if (step->kind != ADD && sr_core_is_voter(core, step->member)) {
        voters--;
    }
    return voters > 2 || (!members->membership_pending &&
                          core->env.durable_index(core->env.arg) >= members->membership_index);
}

/* Checks rule 6. The new voter must also have all entries. Otherwise libraft would append the
 * change later by itself, when further entries may be uncommitted. */
static bool must_pause(const struct sr_core *core, const struct step *step)
{
    const struct raft *raft = &core->raft;
    raft_index match = 0;
    if (step->kind != ASSIGN || step->role != RAFT_VOTER ||
        sr_core_voters(&raft->configuration) != 2) {
        return false;
    }
    return raft->commit_index < core->log_last ||
           raft_match_index(raft, step->member, &match) != 0 || match < core->log_last;
}

/* Rules 1 and 2. A new leader always appends an entry (batch.c), so this eventually holds. */
static bool has_committed_in_term(const struct sr_core *core)
{
    uint64_t committed_term = sr_core_term_of(core, raft_commit_index(&core->raft));
    return core->applies.applied >= core->floor &&
           (committed_term == raft_current_term(&core->raft) ||
            !sr_core_guard_enabled(core, SR_GUARD_CHANGE_TERM));
}

void sr_core_membership_step(struct sr_core *core)
{
    /* The pause is renewed in each step, so that proposals resume as soon as its reason is gone. */
    core->members.is_paused = false;
    if (!sr_core_is_leader(core)) {
        core->retiring = false;
        return;
    }
    /* Until a membership is applied, the desired members come from the node's options, and could
     * undo later changes. core->state follows libraft's state only once the election has been
     * processed, and core->floor is stale before then. */
    if (core->state != RAFT_LEADER || !core->members.has_membership || core->stepping_down ||
        core->now_ms < core->members.retry_ms || busy(core) || !has_committed_in_term(core)) {
        return;
    }
    struct step step = next_step(core);
    core->retiring = step.kind == TRANSFER;
    core->members.is_paused = must_pause(core, &step);
    /* A pending transfer needs the log to stop growing, and a change is an entry too. No poll
     * interval is set here, because it would end the pause at the next step. */
    if (core->transfer_wait.is_waiting || core->members.is_paused) {
        return;
    }
    if (step.kind != NOTHING && !core->retiring && is_membership_durable(core, &step)) {
        do_step(core, &step);
    } else {
        core->members.retry_ms = core->now_ms + POLL_INTERVAL_MS;
    }
}
