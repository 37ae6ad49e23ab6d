/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles a leader that contradicts a locally committed entry, which means that one of the two logs
 * is corrupt or a member is faulty. This node cannot determine which, so it polls the others.
 *
 * Raft rules such a conflict out (Raft thesis, section 3.6), and has no remedy for it. If a node
 * exited at once, one faulty member could stop all others (decision 0027). A *run* is the random
 * number of a leader's process, which distinguishes two leaders of one term.
 *
 *   conflict ─► this node ignores that leader, and queries all other members
 *      ├─ a majority agrees with this log ─► the leader is wrong: ignored until its link closes
 *      ├─ a majority has another term     ─► the node exits: this log is corrupt, or the others
 *      │                                     lost acknowledged writes and this is the last copy
 *      └─ too few responses               ─► retried on every tick; this node has no leader
 *
 * An entry from a second leader of a term in this log is a conflict too (term_runs.h).
 *
 * A member can report terms only for entries in memory. Those are the most recent ones, where a new
 * leader's messages start.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* Stands for an unspecified different term; no real term is this high. */
#define ANOTHER_TERM UINT64_MAX

/* Applied entries are always committed. libraft does not know that after a restart, and its commit
 * index can also regress later. applies.applied covers what the database had at the start, and
 * applies.seen what libraft has delivered since, even if it is not applied yet. */
bool sr_core_is_committed(const struct sr_core *core, uint64_t index)
{
    return index <= core->raft.commit_index || index <= core->applies.applied ||
           index <= core->applies.seen;
}

/* Returns 0 if the term is unknown, and also for an uncommitted entry, which a correct leader may
 * replace, and which is therefore no evidence. */
uint64_t sr_core_committed_term(const struct sr_core *core, uint64_t index)
{
    return index == 0 || !sr_core_is_committed(core, index) ? 0 : sr_core_term_of(core, index);
}

/* Ends the poll. has_conflict stays set, so the conflicting member remains ignored as a leader and
 * candidate. That ends when its link closes, because it may return with a rebuilt log. */
static void clear_conflict(struct sr_core *core)
{
    core->conflict = (struct sr_core_conflict){0};
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].reported_term = 0;
    }
}

static void resolve_conflict(struct sr_core *core)
{
    const struct sr_core_conflict *conflict = &core->conflict;
    unsigned voters = sr_core_voters(&core->raft.configuration);
    /* Only voters count, including this node, because their quorum defines what is committed. */
    unsigned same = sr_core_is_voter(core, core->options.self);
    unsigned other = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        if (peer->reported_term != 0 && sr_core_is_voter(core, peer->id)) {
            same += peer->reported_term == conflict->term;
            other += peer->reported_term != conflict->term;
        }
    }
    /* The node exits instead of adopting the majority's log: it may have applied its entry, which
     * cannot be undone, and may have the last copy of acknowledged writes. */
    if (other > voters / 2) {
        struct sr_err err;
        sr_err_set(
            &err, SR_DIVERGED,
            "entry %" PRIu64 " is committed here in term %" PRIu64
            ", but a majority has a different entry: either this node's Raft log is corrupt or the "
            "others lost that entry; keep this data directory until the cause is known",
            conflict->index, conflict->term);
        sr_core_fail(core, &err);
    } else if (same > voters / 2) {
        sr_log(SR_LOG_ERROR, "consensus",
               "log conflict resolved: a majority agrees with this node; ignoring the conflicting "
               "member",
               "index=%" PRIu64 " term=%" PRIu64, conflict->index, conflict->term);
        clear_conflict(core);
    }
}

/* Returns what @entry contradicts in this log, or zeros. Uncommitted entries may be replaced. */
static struct sr_core_conflict find_conflict(const struct sr_core *core, struct sr_term_run entry)
{
    const struct raft_trail *trail = &core->raft.trail;
    struct sr_term_run ours = sr_term_runs_find(&core->term_runs, entry.term);
    uint64_t term = sr_core_committed_term(core, entry.index);
    if (term != 0 && term != entry.term) {
        return (struct sr_core_conflict){.index = entry.index, .term = term};
    }
    /* The entry may no longer be in memory. But terms never decrease along a log, so an entry
     * before the snapshot cannot have a higher term than the snapshot. */
    if (entry.index < trail->snapshot.index && entry.term > trail->snapshot.term) {
        return (struct sr_core_conflict){
            .index = entry.index, .term = trail->snapshot.term, .is_compacted = true};
    }
    /* This applies to uncommitted entries too: libraft would take equal terms for equal entries,
     * and keep the wrong ones. A run of 0 is unknown, and proves nothing. */
    if (ours.run != 0 && entry.run != 0 && ours.run != entry.run &&
        sr_core_guard_enabled(core, SR_GUARD_TERM_RUNS)) {
        return (struct sr_core_conflict){.index = ours.index, .term = ours.term, .run = ours.run};
    }
    return (struct sr_core_conflict){0};
}

bool sr_core_conflict_detect(struct sr_core *core, struct sr_core_peer *peer,
                             struct sr_term_run entry)
{
    struct sr_core_conflict conflict = find_conflict(core, entry);
    if (conflict.index == 0) {
        return false;
    }
    sr_count(&core->metrics->log_conflicts, 1);
    sr_log(SR_LOG_ERROR, "consensus",
           conflict.run != 0 ? "log conflict: a term has had two leaders; voters were rolled back"
                             : "log conflict: the leader contradicts a committed entry; one of the "
                               "two logs is corrupt",
           "member=%016" PRIx64 " index=%" PRIu64 " term=%" PRIu64 " leader_entry_term=%" PRIu64,
           peer->id, conflict.index, conflict.term, entry.term);
    /* Only one conflict is polled at a time, because the responses so far refer to its index. */
    if (core->conflict.index == 0) {
        core->conflict = conflict;
    }
    peer->has_conflict = true;
    /* The sender has already shown that it disagrees, so it counts without being queried. */
    peer->reported_term = ANOTHER_TERM;
    /* While libraft has a leader, it votes for no other member, and requests are forwarded to
     * it. */
    if (core->raft.state == RAFT_FOLLOWER &&
        core->raft.follower_state.current_leader.id == peer->id) {
        sr_core_election_clear_leader(core);
    }
    /* If the sender is the only voter, it is already a majority. */
    resolve_conflict(core);
    return true;
}

/* Repeats the query until a member gives a usable response, because frames can be lost, and the
 * member may commit the entry later. One probe requests both the entry's term and the run of this
 * node's term for it, and so serves both kinds of conflict. */
void sr_core_conflict_tick(struct sr_core *core)
{
    Strongroom__TermProbe probe = STRONGROOM__TERM_PROBE__INIT;
    probe.entry = core->conflict.index;
    probe.run_of_term = core->conflict.term;
    Strongroom__Envelope envelope = SR_ENVELOPE(TERM_PROBE, term_probe, &probe);
    for (size_t i = 0; i < core->peer_count && core->conflict.index != 0; i++) {
        if (core->peers[i].reported_term == 0) {
            sr_core_send(core, &core->peers[i], &envelope, NULL, 0);
        }
    }
}

void sr_core_conflict_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                   const Strongroom__TermProbeReply *reply)
{
    const struct sr_core_conflict *conflict = &core->conflict;
    /* If a term has had two leaders, both sides report the same term, and only the run sets them
     * apart. */
    uint64_t theirs = conflict->run != 0 ? reply->run : reply->entry_term;
    uint64_t ours = conflict->run != 0 ? conflict->run : conflict->term;
    /* A member that does not know reports 0, and is queried again at the next tick. A reply for
     * another index belongs to an earlier poll. */
    if (reply->entry == conflict->index && theirs != 0 && peer->reported_term == 0) {
        /* For a compacted entry, this node knows only an upper bound of the term. */
        bool agrees = conflict->is_compacted ? theirs <= ours : theirs == ours;
        peer->reported_term = agrees ? conflict->term : ANOTHER_TERM;
        resolve_conflict(core);
    }
}
