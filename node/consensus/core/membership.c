/* SPDX-License-Identifier: Apache-2.0
 *
 * The leader changes libraft's configuration, one change at a time, until it is what the cluster
 * record wants. Nothing is remembered between two changes: the two lists alone say what comes next.
 * So a new leader simply goes on.
 *
 *   not there ─add─► spare ─assign─► stand-by ─caught up, assign─► voter
 *       ▲                               │ ▲                          │
 *       └───────────── remove ──────────┘ └─────── assign ───────────┘
 *
 * "Spare" and "stand-by" are libraft's words. To everybody else, both are learners. A learner whom
 * the record wants as a voter becomes one when it has caught up. So a new member never makes a
 * majority harder to reach.
 *
 * Rules:
 *
 *   1. Before a change, an entry of this term is committed. Otherwise two leaders in a row could
 *      each change the configuration of the leader before them, and their majorities might not
 *      meet. libraft checks only that its own log has no unfinished change.
 *   2. Before a change, this node has applied everything from before its election. Otherwise its
 *      list of desired members may be old, and a member that was removed would be added again.
 *   3. After a change of voters, a majority of them must be able to acknowledge entries now.
 *      Otherwise the change could not be committed, and the cluster would stand still.
 *   4. A leader never takes its own vote. It transfers leadership, and the next leader does it.
 *   5. Before a change that leaves one or two voters, the leader has the cluster record on disk.
 *      Otherwise it might need the other voter after a crash, and not know who that is.
 *   6. Before a third voter is added, all entries are committed. Otherwise the leader and the new
 *      voter could commit them without the other voter, the only one that the leader's rollback
 *      check would ask. Proposals pause until then.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* How long to wait after libraft has refused a change. */
#define RETRY_MS 250
/* How often to look whether there is something to do. */
#define POLL_INTERVAL_MS 20
/* A member that lacks no more than this of our log has caught up. */
#define CAUGHT_UP_ENTRIES 256
#define CAUGHT_UP_BYTES   ((uint64_t)4 * 1024 * 1024)

enum kind { NOTHING, ADD, ASSIGN, REMOVE, TRANSFER };
struct step {
    enum kind kind;
    uint64_t member;
    int role;
};

/* ---- what we know of a member ---- */

bool sr_core_is_responsive(struct sr_core *core, uint64_t member)
{
    if (member == core->options.self) {
        return true;
    }
    const struct sr_core_peer *peer = sr_core_peer(core, member);
    return peer != NULL && peer->up && peer->responded_ms != 0 &&
           core->now_ms - peer->responded_ms < core->options.election_timeout_ms;
}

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
        return false; /* libraft still counts entries that it has lost */
    }
    if (!sr_core_is_responsive(core, member) ||
        raft_match_index(&core->raft, member, &match) != 0 || match == 0) {
        return false;
    }
    /* The marks cover only the log that we still have. A member whose last entry is no longer in
     * memory may lack any amount, and may need a snapshot. */
    return !sr_core_is_impaired(core, member) && sr_core_term_of(core, match) != 0 &&
           raft_last_index(&core->raft) - match <= CAUGHT_UP_ENTRIES &&
           sr_log_samples_bytes_after(&core->samples, match) <= CAUGHT_UP_BYTES;
}

/* Whether @member could acknowledge a new entry soon. A mere lag is no obstacle. */
static bool can_acknowledge(struct sr_core *core, uint64_t member)
{
    return member == core->options.self ||
           (sr_core_is_responsive(core, member) && !sr_core_is_impaired(core, member) &&
            sr_core_peer(core, member)->catch_up.state != SR_CATCH_UP_SNAPSHOT);
}

/* Rule 3, as if @member had a vote (@votes) or had none. */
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

/* ---- what comes next ---- */

static bool should_vote(const struct sr_core_member *desired)
{
    return desired != NULL && desired->voter;
}

/* Find a voter that should not be one: the record has it as a learner, or not at all. */
static struct step demote(struct sr_core *core, bool responding)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        const struct sr_core_member *desired = sr_core_desired(core, server->id);
        if (server->role == RAFT_VOTER && !should_vote(desired) &&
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

/* Find a change that does not touch the voters. */
static struct step next_learner_step(const struct sr_core *core)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        const struct sr_core_member *desired = sr_core_desired(core, server->id);
        if (server->role != RAFT_VOTER && desired == NULL) {
            return (struct step){.kind = REMOVE, .member = server->id};
        }
        if (server->role == RAFT_SPARE) {
            return (struct step){.kind = ASSIGN, .member = server->id, .role = RAFT_STANDBY};
        }
    }
    for (size_t i = 0; i < core->members.desired_count && conf->n < SR_MEMBERS_MAX; i++) {
        if (sr_core_server(core, core->members.desired[i].id) == NULL) {
            return (struct step){.kind = ADD, .member = core->members.desired[i].id};
        }
    }
    return (struct step){0};
}

/* Voters that are down first: without them, a majority takes fewer. Voters that answer go
 * last, after those who replace them have come. */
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
    if (step.kind == NOTHING && !should_vote(sr_core_desired(core, core->options.self))) {
        step.kind = TRANSFER;
    }
    return step;
}

/* ---- doing it ---- */

static void do_step(struct sr_core *core, const struct step *step)
{
    struct raft *raft = &core->raft;
    struct raft_change *request = &core->members.request;
    const char *what = "removes a member";
    char address[sizeof(((struct sr_core_peer *)0)->address)];
    int failed = 0;
    switch (step->kind) {
    case ADD:
        what = "adds a member";
        sr_core_address(step->member, address);
        failed = raft_add(raft, request, step->member, address, NULL);
        break;
    case ASSIGN:
        what = step->role == RAFT_VOTER ? "gives a member its vote" : "makes a member a learner";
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
    sr_log(SR_LOG_WARN, "consensus", "a change of members is put off",
           "member=%016" PRIx64 " reason=\"%s\"", step->member, raft_strerror(failed));
}

/* Whether a change or a leadership transfer is under way. */
static bool busy(const struct sr_core *core)
{
    const struct raft *raft = &core->raft;
    return raft->configuration_uncommitted_index != 0 || raft->legacy.change != NULL ||
           raft->leader_state.promotee_id != 0 || raft_transferee(raft) != 0 ||
           raft->transfer != NULL;
}

/* Rule 5. */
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

/* Rule 6. libraft would also delay the change until the new voter has all entries. */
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

/* Rules 1 and 2. Each leader begins with an entry of its own (batch.c), so this becomes true by
 * itself. */
static bool has_committed_in_term(const struct sr_core *core)
{
    uint64_t committed_term = sr_core_term_of(core, raft_commit_index(&core->raft));
    return core->applies.applied >= core->floor &&
           (committed_term == raft_current_term(&core->raft) ||
            !sr_core_guard_enabled(core, SR_GUARD_CHANGE_TERM));
}

void sr_core_membership_step(struct sr_core *core)
{
    core->members.is_paused = false;
    if (!sr_core_is_leader(core)) {
        core->retiring = false;
        return;
    }
    if (core->state != RAFT_LEADER || !core->members.has_membership || core->stepping_down ||
        core->now_ms < core->members.retry_ms || busy(core) || !has_committed_in_term(core)) {
        return;
    }
    struct step step = next_step(core);
    core->retiring = step.kind == TRANSFER;
    core->members.is_paused = must_pause(core, &step);
    if (core->transfer_wait.is_waiting || core->members.is_paused) {
        return;
    }
    if (step.kind != NOTHING && !core->retiring && is_membership_durable(core, &step)) {
        do_step(core, &step);
    } else {
        core->members.retry_ms = core->now_ms + POLL_INTERVAL_MS;
    }
}
