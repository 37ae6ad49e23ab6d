/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and stops the core, dispatches its inputs, and orders the work of each iteration.
 *
 * The core wraps libraft, and runs on one thread. Its inputs are ticks, frames from peers,
 * requests, and completed disk work. Some reach libraft at once, but new entries, read rounds, and
 * membership changes wait for sr_core_step. Requests that arrive together thus share an entry or a
 * read round, and libraft, which is not reentrant, is never stepped from one of its own callbacks.
 *
 * After a fatal error, memory may differ from the disk: for example, a vote may not be stored. So
 * once core->failed is set, nothing is sent, and ticks, frames, and steps are ignored. Completed
 * disk work is still accepted, so that its memory is freed.
 */
#include "node/consensus/core/core.h"

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"

/* libraft keeps all entries since its last snapshot in memory, so a snapshot is due after this much
 * log. */
#define SNAPSHOT_BYTES ((size_t)16 * 1024 * 1024)
/* When libraft wants to send a snapshot, the core starts a catch-up from the on-disk log instead.
 * libraft then sends that follower only heartbeats, and tries again after this time at the latest.
 * A retry is cheap, because no snapshot is sent. */
#define INSTALL_SNAPSHOT_TIMEOUT_MS 2000
/* This much log stays in memory behind a snapshot, for followers that lag slightly. */
#define TRAILING_BYTES ((size_t)4 * 1024 * 1024)

/* The time is cached, so that the core and libraft agree on it during a tick. The core could
 * otherwise not predict whether libraft's election timer expires. */
static void update_time(struct sr_core *core)
{
    core->now_ms = core->env.now_ns(core->env.arg) / 1000000u;
}

void sr_core_fail(struct sr_core *core, const struct sr_err *err)
{
    if (!core->failed) {
        core->failed = true;
        core->env.fail(core->env.arg, err);
    }
}

bool sr_core_send(struct sr_core *core, struct sr_core_peer *peer,
                  const Strongroom__Envelope *envelope, const struct sr_bytes *payload,
                  size_t payload_count)
{
    if (core->failed || !peer->up) {
        return false;
    }
    return core->env.send(core->env.arg, peer->id, envelope, payload, payload_count);
}

void sr_core_broadcast(struct sr_core *core, const Strongroom__Envelope *envelope)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        sr_core_send(core, &core->peers[i], envelope, NULL, 0);
    }
}

/* Reimplements a function that libraft does not export. Each trail record holds the last index of a
 * term. The records form a ring, oldest first, and cover the entries after trail->offset. */
uint64_t sr_core_term_of(const struct sr_core *core, uint64_t index)
{
    const struct raft_trail *trail = &core->raft.trail;
    uint64_t term = 0;
    if (index > trail->offset) {
        for (unsigned i = trail->front; i != trail->back && term == 0; i = (i + 1) % trail->size) {
            if (index <= trail->records[i].index) {
                term = trail->records[i].term;
            }
        }
    }
    /* The term of the snapshot's last entry is known even if the entry is not in memory. */
    return term == 0 && index == trail->snapshot.index ? trail->snapshot.term : term;
}

struct raft *sr_core_raft(struct sr_core *core)
{
    return &core->raft;
}

static void init_options(struct sr_core *core, const struct sr_core_options *options)
{
    core->options = *options;
    /* The caller's arrays are valid only during sr_core_start. */
    core->options.members = NULL;
    core->options.standbys = NULL;
    core->metrics = options->metrics;
    core->env = options->env;
    core->batches.group_commit.delay_ns = options->commit_delay_ms * UINT64_C(1000000);
    if (core->options.snapshot_bytes == 0) {
        core->options.snapshot_bytes = SNAPSHOT_BYTES;
    }
    if (core->options.trailing_bytes == 0) {
        core->options.trailing_bytes = TRAILING_BYTES;
    }
    if (core->options.entries_in_flight == 0) {
        core->options.entries_in_flight = SR_CORE_ENTRIES_IN_FLIGHT;
    }
    /* All outgoing messages reuse these arrays. chunks holds either the commands of a forwarded
     * batch or the entries of an AppendEntries, so it has the larger of the two limits. */
    core->entries = sr_calloc(SR_INFLIGHT_ENTRIES_MAX, sizeof(*core->entries));
    core->entry_pointers = sr_calloc(SR_INFLIGHT_ENTRIES_MAX, sizeof(void *));
    core->chunks = sr_calloc(SR_BATCH_COMMANDS_MAX, sizeof(*core->chunks));
    core->lengths = sr_calloc(SR_BATCH_COMMANDS_MAX, sizeof(*core->lengths));
    sr_core_members_init(core, options);
}

/* Generates the initial ID for requests to peers. It is random, so that a response to a previous
 * run of this node is not mistaken for a response to this one. It has 63 bits, so counting up from
 * it never wraps. Only tests disable the guard, to show that mistake. */
static uint64_t random_id(struct sr_core *core)
{
    uint64_t high = core->env.random(core->env.arg);
    if (!sr_core_guard_enabled(core, SR_GUARD_RANDOM_IDS)) {
        return 0;
    }
    return high << 31 | core->env.random(core->env.arg);
}

static void free_core(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        sr_core_lease_queries_close(&core->peers[i].leases_in_flight);
        sr_core_lease_queries_close(&core->peers[i].leases_waiting);
    }
    sr_core_lease_queries_close(&core->reads.lease_queries);
    sr_core_boot_close(core);
    sr_core_applies_close(core);
    sr_core_changes_close(core);
    sr_log_samples_close(&core->samples);
    sr_free(core->entries);
    sr_free(core->entry_pointers);
    sr_free(core->chunks);
    sr_free(core->lengths);
    sr_free(core);
}

static void set_up_raft(struct sr_core *core)
{
    char address[24];
    struct raft *raft = &core->raft;
    sr_core_address(core->options.self, address);
    sr_check(raft_init(raft, &core->io, &core->fsm, core->options.self, address) == 0);
    raft->tracer = NULL; /* the default tracer formats every message, but prints none */
    /* Send heartbeats on every tick. A follower in the PROBE state receives new entries only once
     * per heartbeat timeout, so a longer one would delay an isolated write. */
    raft_set_heartbeat_timeout(raft, 1);
    raft_set_election_timeout(raft, core->options.election_timeout_ms);
    /* Pre-vote keeps a member that rejoins from deposing a healthy leader (Raft thesis, section
     * 9.6). */
    raft_set_pre_vote(raft, true);
    /* libraft's default of 32 unacknowledged entries for each follower limits the throughput. */
    raft_set_max_inflight_entries(raft, SR_INFLIGHT_ENTRIES_MAX);
    /* Disable libraft's check of free space, which would make raft_apply fail. The core handles a
     * full disk itself (space.c). */
    raft_set_capacity_threshold(raft, 0);
    /* libraft counts entries, whose sizes vary widely. snapshots.c counts bytes, and overrides
     * these two settings when a snapshot is due. */
    raft_set_snapshot_threshold(raft, UINT_MAX);
    raft_set_snapshot_trailing(raft, 1);
    raft_set_install_snapshot_timeout(raft, INSTALL_SNAPSHOT_TIMEOUT_MS);
}

/* Nothing remains to do, because our raft_io closes before raft_close returns. */
static void raft_closed(struct raft *raft)
{
    (void)raft;
}

int sr_core_start(const struct sr_core_options *options, struct sr_core **ret, struct sr_err *err)
{
    /* This must precede libraft's first allocation, because libraft and the core free each other's
     * memory. */
    sr_core_heap_init();
    struct sr_core *core = sr_zalloc(sizeof(*core));
    init_options(core, options);
    update_time(core);
    core->silent_since_ms = core->now_ms;
    core->reads.round = random_id(core);
    core->batches.next_id = random_id(core);
    sr_core_io_init(core);
    sr_core_fsm_init(core);
    /* Everything that can fail happens here, so that libraft is never left partly started. */
    int status = sr_core_boot_load(core, options, err);
    if (status != SR_OK) {
        free_core(core);
        return status;
    }
    set_up_raft(core);
    sr_check(raft_start(&core->raft) == 0);
    /* libraft has now loaded its configuration, which may name members that the options do not.
     * They need peers too. */
    sr_core_members_update(core);
    /* A sole voter can already lead at this point. Recording a follower makes the first step see a
     * change, and set up the leader's state. */
    core->state = RAFT_FOLLOWER;
    sr_core_rollback_start(core, &options->log_state, random_id(core));
    *ret = core;
    return SR_OK;
}

void sr_core_stop(struct sr_core *core)
{
    sr_core_reads_close(core);
    sr_core_batches_close(core);
    /* libraft's queue points into the batches until it is closed, so they are freed afterward. */
    raft_close(&core->raft, raft_closed);
    sr_core_batches_reap(core);
    free_core(core);
}

void sr_core_raft_tick(struct sr_core *core)
{
    /* libraft sees this time during the tick, so it must not be older than its last reading. */
    update_time(core);
    /* This precedes the tick, because it prepares for the expiry of libraft's election timer. */
    sr_core_election_tick(core);
    /* commits.c suppresses empty AppendEntries messages, except for the heartbeats of a tick. */
    core->ticking = true;
    core->tick_cb(&core->io);
    core->ticking = false;
}

void sr_core_tick(struct sr_core *core)
{
    if (core->failed) {
        return;
    }
    sr_core_raft_tick(core);
    sr_core_conflict_tick(core);
    sr_core_batches_expire(core);
    sr_core_reads_tick(core);
    sr_core_leases_tick(core);
}

static void receive(struct sr_core *core, struct sr_core_peer *peer, const struct sr_frame *frame)
{
    const Strongroom__Envelope *envelope = frame->envelope;
    switch (envelope->message_case) {
    case STRONGROOM__ENVELOPE__MESSAGE_FORWARD:
        sr_core_forward_received(core, peer, frame);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_FORWARD_REPLY:
        sr_core_forward_replied(core, peer, envelope->forward_reply);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_READ_INDEX:
        sr_core_reads_handle_request(core, peer, envelope->read_index);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_READ_INDEX_REPLY:
        sr_core_reads_handle_reply(core, peer, envelope->read_index_reply);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_TERM_PROBE:
        sr_core_reads_handle_probe(core, peer, envelope->term_probe);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_TERM_PROBE_REPLY:
        sr_core_reads_handle_probe_reply(core, peer, envelope->term_probe_reply);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_PROGRESS:
        sr_core_progress_received(core, peer, envelope->progress);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_ROLLBACK_CHECK:
        sr_core_rollback_received(core, peer, envelope->rollback_check);
        break;
    case STRONGROOM__ENVELOPE__MESSAGE_SNAPSHOT_NEEDED:
        sr_core_snapshot_needed(core, peer, envelope->snapshot_needed);
        break;
    default:
        sr_core_decode(core, peer, frame);
        break;
    }
}

void sr_core_receive(struct sr_core *core, uint64_t member, const struct sr_frame *frame)
{
    struct sr_core_peer *peer = sr_core_peer(core, member);
    /* The links and the core's peers are updated separately, so a frame can come from an unknown
     * member. Dropping it is safe, because Raft tolerates loss. */
    if (core->failed || peer == NULL) {
        return;
    }
    update_time(core);
    /* A standby, which is a learner in another region, may not act as a voter until other members
     * report that it is one. A node that is detached for a promotion processes no such reports, but
     * must still notice every leader, so it skips this filter. */
    if (!core->options.is_detached && sr_core_is_standby(core, member) &&
        !sr_core_standby_admits(core, peer, frame->envelope)) {
        return;
    }
    /* Only a leader sends these. Even a detached node records them, because they show the promotion
     * that the old cluster is still running. */
    if (frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES ||
        frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_PROGRESS) {
        core->heard_leader = member;
        core->heard_leader_ms = core->now_ms;
    }
    /* A detached node's log must not change, because the promotion chooses its source by that
     * log. */
    if (!core->options.is_detached) {
        receive(core, peer, frame);
    }
}

void sr_core_detach(struct sr_core *core, bool is_detached)
{
    core->options.is_detached = is_detached;
}

void sr_core_port_closed(struct sr_core *core, uint64_t member)
{
    if (!core->failed) {
        update_time(core);
        sr_core_failover_start(core, member);
    }
}

void sr_core_task_done(struct sr_core *core, struct sr_core_task *task)
{
    update_time(core);
    if (task->kind == SR_CORE_FETCH) {
        sr_core_catch_up_task_done(core, task);
    } else {
        sr_core_snapshots_task_done(core, task);
    }
}

/* A leader whose oldest write is old considers its disk stalled, and transfers leadership. The age
 * restarts when space returns, or that would happen just as the disk works again. */
void sr_core_log_full(struct sr_core *core, bool full)
{
    if (core->log_full && !full && core->ops != NULL) {
        core->ops->queued_ms = core->now_ms; /* waiting for space is not a stall */
    }
    core->log_full = full;
}

void sr_core_suspend(struct sr_core *core, bool is_suspended)
{
    core->is_suspended = is_suspended;
}

bool sr_core_has_seen_service(const struct sr_core *core)
{
    return core->has_seen_service;
}

void sr_core_state_full(struct sr_core *core, bool full)
{
    core->state_full = full;
}

void sr_core_space_low(struct sr_core *core, bool is_low)
{
    core->is_space_low = is_low;
}

void sr_core_applied(struct sr_core *core, uint64_t index)
{
    /* applies.applied starts at the index that the state has on disk. It must not fall below that
     * while the log is replayed, because it shows which entries are known to be committed. */
    if (index > core->applies.applied) {
        core->applies.applied = index;
        if (core->members.membership_pending) {
            /* The new membership is on disk once this index is. Some changes of the configuration
             * wait for that (membership.c, rule 5). */
            core->members.membership_index = index;
            core->members.membership_pending = false;
        }
        sr_core_reads_applied(core);
    }
}

/* Both this and sr_core_yield give up leadership. A shutdown yields first, and still serves its
 * clients. Stepping down follows, and also rejects their requests. */
void sr_core_step_down(struct sr_core *core)
{
    core->stepping_down = true;
}

void sr_core_yield(struct sr_core *core)
{
    core->yielding = true;
}

/* A pending write holds up requests only once all durable entries are committed. Until then, they
 * wait for other members, however busy this node's disk is. */
static void time_sync(struct sr_core *core)
{
    if (core->options.wait_clocks != NULL) {
        bool waits = core->log_last > core->persisted && core->applies.seen >= core->persisted;
        sr_stopwatch_set(&core->options.wait_clocks->sync, waits, core->step_ns);
    }
}

void sr_core_step(struct sr_core *core)
{
    if (core->failed) {
        return;
    }
    /* The group commit uses this time also after the step, so that the loop sets its timer for the
     * same commands that the step has held back. */
    core->step_ns = core->env.now_ns(core->env.arg);
    core->now_ms = core->step_ns / 1000000u;
    /* The first two steps can change libraft's role, and the third creates the peers. They precede
     * sr_core_leadership_update, on which the rest relies: a new leader that served reads before it
     * would use the read floor of an earlier term. */
    sr_core_election_step(core);
    sr_core_failover_step(core);
    sr_core_members_step(core);
    sr_core_leadership_update(core);
    sr_core_rollback_step(core);
    sr_core_applies_drain(core);
    sr_core_batches_propose(core);
    sr_core_forward(core);
    sr_core_reads_step(core);
    /* This follows the proposals, because an entry sent in this iteration carries the commit index,
     * and makes a separate message unnecessary. */
    sr_core_commits_step(core);
    sr_core_snapshots_step(core);
    sr_core_catch_up_step(core);
    sr_core_retention_step(core);
    sr_core_membership_step(core);
    sr_core_progress_step(core);
    /* This follows the membership step, which decides whether this leader must retire. */
    sr_core_leadership_step(core);
    sr_core_batches_reap(core);
    time_sync(core);
}

/* Returns the member that has recently acted as the leader, or 0. A leader without a quorum soon
 * steps down (Raft thesis, section 6.2), so recent messages indicate a working cluster. */
static uint64_t active_leader(const struct sr_core *core)
{
    if (core->state == RAFT_LEADER) {
        return core->options.self;
    }
    return core->now_ms - core->heard_leader_ms < 2 * (uint64_t)core->options.election_timeout_ms
               ? core->heard_leader
               : 0;
}

/* Only the entries that a member has stored count as its lag. Its reported index is a round trip
 * old, and stands still during a snapshot. By that index, a distant or a new member would hold up
 * the build of an index although it has nothing to apply. */
static uint64_t followers_applied_index(const struct sr_core *core)
{
    uint64_t lowest = UINT64_MAX;
    for (size_t i = 0; i < core->peer_count && core->state == RAFT_LEADER; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        uint64_t own = core->applies.applied;
        uint64_t index = own > peer->unapplied ? own - peer->unapplied : 0;
        if (index < lowest && !peer->impaired &&
            sr_core_is_responsive(sr_unconst(core), peer->id)) {
            lowest = index;
        }
    }
    return lowest;
}

void sr_core_info(const struct sr_core *core, struct sr_consensus_info *ret_info)
{
    /* A node hears no leader before it starts or while it leads, so those periods do not count as
     * silence. */
    uint64_t contact_ms = core->leader_contact_ms > core->silent_since_ms ? core->leader_contact_ms
                                                                          : core->silent_since_ms;
    /* The commit index is the highest that libraft has delivered, because libraft's own can
     * decrease. A node counts as detached only when nothing is left to write or apply, so that its
     * position is final. is_starting covers the same period as active_leader: until the node has
     * listened for that long, hearing no leader proves nothing. */
    *ret_info = (struct sr_consensus_info){
        .term = core->observed_term,
        .leader = core->leader,
        .is_leader = core->state == RAFT_LEADER,
        .role = sr_core_role(core, core->options.self),
        .voters = sr_core_voters(&core->raft.configuration),
        .last_index = core->log_last,
        .last_term = sr_core_term_of(core, core->log_last),
        .active_leader = active_leader(core),
        .is_starting =
            core->now_ms - core->silent_since_ms < 2 * (uint64_t)core->options.election_timeout_ms,
        .is_detached = core->options.is_detached && core->state != RAFT_LEADER &&
                       core->ops == NULL && core->applies.applied >= core->applies.seen,
        .commit_index = core->applies.seen,
        .applied_index = core->applies.applied,
        .followers_applied_index = followers_applied_index(core),
        .log_full = core->log_full,
        .leader_silence_ms = core->state == RAFT_LEADER ? 0 : core->now_ms - contact_ms,
        .is_unverified = !sr_core_rollback_can_campaign(core),
        .rolled_back = core->rollback.finding.member != 0,
    };
    _Static_assert(sizeof(ret_info->skipped_voters) == sizeof(core->rollback.skipped), "same list");
    memcpy(ret_info->skipped_voters, core->rollback.skipped, sizeof(ret_info->skipped_voters));
}
