/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader contradicts an entry that is committed here. One of the two logs is damaged, or somebody
 * lies. One member alone cannot tell who is wrong, so it asks the others.
 *
 *   contradicted ─► doubt: this node ignores that leader, and asks all others
 *      ├─ most voters have what we have   ─► the leader is wrong: ignored until its link breaks
 *      ├─ most voters have something else ─► the node ends: this log is damaged, or they have lost
 *      │                                     what was acknowledged, and this is the last copy
 *      └─ too few of them answer          ─► asked again with each tick; there is no leader here
 *
 * A member can tell only the terms of entries that it has in memory. That is the newest part of the
 * log, where the messages of a new leader begin.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* Stands for some other term: no real one is that high. */
#define ANOTHER_TERM UINT64_MAX

/* Everything that the state has is committed. After a start libraft does not know that, and its
 * commit index may also step back later. */
bool sr_core_is_committed(const struct sr_core *core, uint64_t index)
{
    return index <= core->raft.commit_index || index <= core->applies.applied ||
           index <= core->applies.seen;
}

uint64_t sr_core_committed_term(const struct sr_core *core, uint64_t index)
{
    return index == 0 || !sr_core_is_committed(core, index) ? 0 : sr_core_term_of(core, index);
}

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
    unsigned same = sr_core_is_voter(core, core->options.self);
    unsigned other = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        if (peer->reported_term != 0 && sr_core_is_voter(core, peer->id)) {
            same += peer->reported_term == conflict->term;
            other += peer->reported_term != conflict->term;
        }
    }
    if (other > voters / 2) {
        struct sr_err err;
        sr_err_set(&err, SR_DIVERGED,
                   "entry %" PRIu64 " is committed here in term %" PRIu64
                   ", but most members have another: this node's log is damaged, or they have lost"
                   " that entry: keep this directory until it is known which",
                   conflict->index, conflict->term);
        sr_core_fail(core, &err);
    } else if (same > voters / 2) {
        sr_log(SR_LOG_ERROR, "consensus",
               "most members have this entry as it is here: who said otherwise is not heard",
               "index=%" PRIu64 " term=%" PRIu64, conflict->index, conflict->term);
        clear_conflict(core);
    }
}

void sr_core_conflict_start(struct sr_core *core, struct sr_core_peer *peer, uint64_t index,
                            uint64_t term)
{
    sr_check(sr_core_is_committed(core, index)); /* any other may well be replaced */
    sr_count(&core->metrics->log_conflicts, 1);
    sr_log(SR_LOG_ERROR, "consensus",
           "a leader contradicts a committed entry: its log is damaged, or this one",
           "member=%016" PRIx64 " index=%" PRIu64 " term=%" PRIu64 " there=%" PRIu64, peer->id,
           index, sr_core_term_of(core, index), term);
    if (core->conflict.index == 0) {
        core->conflict = (struct sr_core_conflict){index, sr_core_term_of(core, index)};
    }
    peer->has_conflict = true;
    peer->reported_term = index == core->conflict.index ? term : ANOTHER_TERM;
    if (core->raft.state == RAFT_FOLLOWER &&
        core->raft.follower_state.current_leader.id == peer->id) {
        sr_core_election_clear_leader(core);
    }
    resolve_conflict(core);
}

void sr_core_conflict_tick(struct sr_core *core)
{
    Strongroom__TermProbe probe = STRONGROOM__TERM_PROBE__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    probe.entry = core->conflict.index;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_TERM_PROBE;
    envelope.term_probe = &probe;
    for (size_t i = 0; i < core->peer_count && core->conflict.index != 0; i++) {
        if (core->peers[i].reported_term == 0) {
            sr_core_send(core, &core->peers[i], &envelope, NULL, 0);
        }
    }
}

void sr_core_conflict_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                   const Strongroom__TermProbeReply *reply)
{
    if (reply->entry == core->conflict.index && reply->entry_term != 0 &&
        peer->reported_term == 0) {
        peer->reported_term = reply->entry_term;
        resolve_conflict(core);
    }
}
