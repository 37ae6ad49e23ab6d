/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates the forged Raft messages of a Byzantine member.
 */
#include "byzantine.h"

#include "inject.h"

/* Returns a term just above that of @to, far above it, or near the maximum. */
static uint64_t some_term(struct sim *sim, size_t to)
{
    uint64_t term = raft_current_term(sr_core_raft(sim->nodes[to].core));
    switch (sim_random(sim, 3)) {
    case 0:
        return term + 1;
    case 1:
        return term + ((uint64_t)1 << 40);
    default:
        return UINT64_MAX - sim_random(sim, 3);
    }
}

static void forge_vote_request(struct sim *sim, size_t from, size_t to)
{
    Strongroom__RequestVote vote = STRONGROOM__REQUEST_VOTE__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    vote.term = some_term(sim, to);
    vote.candidate_id = from + 1;
    vote.disrupt_leader = true;
    vote.pre_vote = sim_random(sim, 2) == 0;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE;
    envelope.request_vote = &vote;
    inject(sim, from, to, &envelope, NULL, 0);
}

static void forge_vote_rejection(struct sim *sim, size_t from, size_t to)
{
    Strongroom__RequestVoteResult result = STRONGROOM__REQUEST_VOTE_RESULT__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    result.term = some_term(sim, to);
    result.pre_vote = sim_random(sim, 2) == 0;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE_RESULT;
    envelope.request_vote_result = &result;
    inject(sim, from, to, &envelope, NULL, 0);
}

static void forge_append_rejection(struct sim *sim, size_t from, size_t to)
{
    Strongroom__AppendEntriesResult result = STRONGROOM__APPEND_ENTRIES_RESULT__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    result.term = some_term(sim, to);
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT;
    envelope.append_entries_result = &result;
    inject(sim, from, to, &envelope, NULL, 0);
}

static void forge_timeout_now(struct sim *sim, size_t from, size_t to)
{
    Strongroom__TimeoutNow now = STRONGROOM__TIMEOUT_NOW__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    now.term = some_term(sim, to);
    now.last_log_index = raft_last_index(sr_core_raft(sim->nodes[to].core));
    now.last_log_term = 1;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_TIMEOUT_NOW;
    envelope.timeout_now = &now;
    inject(sim, from, to, &envelope, NULL, 0);
}

/* Poses as a leader that was never elected, or whose log conflicts with committed entries. */
static void forge_append(struct sim *sim, size_t from, size_t to)
{
    uint64_t last = sim->nodes[to].applied;
    struct inject_entry entry = {.term = 1, .type = RAFT_COMMAND};
    struct inject_append append = {.term = some_term(sim, to), .prev_index = last, .prev_term = 1};
    if (last > 1 && sim_random(sim, 2) == 0) {
        append.prev_index = 1 + sim_random(sim, last - 1);
        append.entries = &entry;
        append.count = 1;
    }
    if (last > 0) {
        inject_append(sim, from, to, &append);
    }
}

void sim_forge_message(struct sim *sim, size_t from)
{
    static void (*const is_byzantine[])(struct sim *, size_t, size_t) = {
        forge_vote_request, forge_vote_rejection, forge_append_rejection,
        forge_timeout_now,  forge_append,         forge_append,
        forge_append};
    size_t to = sim_random(sim, sim->count);
    if (to != from && sim->nodes[to].alive && !sim->nodes[to].paused && sim->links[from][to].up) {
        is_byzantine[sim_random(sim, sizeof(is_byzantine) / sizeof(*is_byzantine))](sim, from, to);
    }
}
