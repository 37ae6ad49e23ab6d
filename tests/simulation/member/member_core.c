/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts the consensus core of a member, gives it its environment, and passes it its inputs.
 */
#include "base/alloc.h"
#include "node/consensus/core/log_start.h"
#include "node/consensus/core/state.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

#define EPOCH_MS UINT64_C(1800000000000)

/* ---- Core environment ---- */

uint64_t member_clock_ns(const struct member *member)
{
    uint64_t now_ns = member->world->now_ns;
    int64_t drift = (int64_t)(now_ns / 1000000) * member->clock_drift_ppm;
    return now_ns + member->clock_offset_ns + (uint64_t)drift;
}

/* Wall clocks are up to two seconds apart. */
uint64_t member_wall_ms(const struct member *member)
{
    return EPOCH_MS + member->world->now_ns / WORLD_MS + member->clock_offset_ns % 2000;
}

static uint64_t env_now(void *arg)
{
    return member_clock_ns(arg);
}

static uint64_t env_wall_ms(void *arg)
{
    return member_wall_ms(arg);
}

static uint32_t env_random(void *arg)
{
    const struct member *member = arg;
    return (uint32_t)world_random(member->world, (uint64_t)1 << 32);
}

WRAP(bool, sr_core_guard_enabled, (const struct sr_core *core, enum sr_core_guard guard))
{
    const struct member *member = core->options.env.arg;
    return (member->world->options.guards_off & (uint32_t)guard) == 0;
}

void member_fail(void *arg, const struct sr_err *err)
{
    struct member *member = arg;
    if (!member->failed) {
        member->failed = true;
        member->failure = *err;
    }
}

static void env_result(void *arg, uint64_t origin, uint64_t sequence, enum sr_api_error error,
                       uint64_t index)
{
    struct member *member = arg;
    sr_origins_post_result(&member->api.origins, origin, sequence, error, index);
}

static void env_proposal_done(void *arg, struct sr_proposal *proposal)
{
    (void)arg;
    sr_buf_close(&proposal->command);
    sr_free(proposal);
}

static void env_read_done(void *arg, struct sr_read *read, enum sr_api_error error)
{
    struct member *member = arg;
    if (error == SR_API_NONE && sr_store_applied_index(member->store) < read->index) {
        world_violate(member->world, "member %zu allows a read at %llu, but has applied %llu",
                      member->at + 1, (unsigned long long)read->index,
                      (unsigned long long)sr_store_applied_index(member->store));
    }
    sr_origins_complete_read(&member->api.origins, read, error);
}

bool member_core_start(struct member *member, const struct sr_raftlog_state *state,
                       struct sr_err *err)
{
    struct world *world = member->world;
    uint64_t ids[WORLD_MEMBERS_MAX];
    struct sr_core_options options = {
        .self = member->id,
        .members = ids,
        .member_count = membership_known(world, member->at, ids),
        .joins = member->id > world->membership.initial_members,
        .has_early_first_election = world->options.has_early_first_election,
        .rollback_timeout_ms = world->config.raft.rollback_timeout_ms,
        .election_timeout_ms = world->config.raft.election_timeout_ms,
        .commit_delay_ms = world->config.unstable.commit_delay_ms,
        .log_state = *state,
        .promotion = sr_log_promotion(member->place.lineage->lineage),
        .is_detached = member->place.lineage->detached,
        .log_bytes = sr_raftlog_disk_bytes(member->log),
        .log_retention_bytes = member->sizes.keep_bytes,
        .log_retention_entries = member->sizes.keep_entries,
        .snapshot_bytes = member->sizes.snapshot_bytes,
        .trailing_bytes = member->sizes.trailing_bytes,
        .metrics = &member->metrics,
        .store = member->store,
        .env = {.now_ns = env_now,
                .wall_ms = env_wall_ms,
                .random = env_random,
                .send = network_send,
                .is_up = network_is_up,
                .post_result = env_result,
                .proposal_done = env_proposal_done,
                .read_done = env_read_done,
                .fail = member_fail,
                .arg = member},
    };
    member_log_env(&options.env);
    member_state_env(&options.env);
    member_snapshot_env(&options.env);
    return sr_core_start(&options, &member->core, err) == SR_OK;
}

/* ---- Inputs ---- */

void member_receive(struct member *member, uint64_t from, const struct sr_frame *frame)
{
    sr_core_receive(member->core, from, frame);
    sr_core_step(member->core);
}

void member_link(struct member *member, uint64_t to, bool up)
{
    sr_core_link(member->core, to, up);
    sr_core_step(member->core);
}

void member_port_closed(struct member *member, uint64_t to)
{
    sr_core_port_closed(member->core, to);
    sr_core_step(member->core);
}

void member_propose(struct member *member, struct sr_proposal *proposal)
{
    sr_core_propose(member->core, proposal);
    sr_core_step(member->core);
}

void member_propose_own(struct member *member, Strongroom__Command *command)
{
    char actor[] = "operator";
    struct history *history = &member->world->history;
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command->origin = MEMBER_OWN_ORIGIN;
    proposal->sequence = command->sequence = history_attempt(history, 0);
    command->actor = actor;
    command->wall_ms = member_wall_ms(member);
    history_proposed(history, command->sequence, command->origin, command->sequence);
    strongroom__command__pack(
        command, sr_buf_extend(&proposal->command, strongroom__command__get_packed_size(command)));
    command->actor = NULL;
    member_propose(member, proposal);
}

void member_move_leader(struct member *member, uint64_t to)
{
    sr_core_move_leader(member->core, to);
    sr_core_step(member->core);
}

bool member_info(const struct member *member, struct sr_consensus_info *ret)
{
    if (member->alive) {
        sr_core_info(member->core, ret);
    }
    return member->alive;
}
