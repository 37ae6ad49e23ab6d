/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the core's environment for a real node: clock, log, peer links, state machine, and
 * delivery of results to clients.
 *
 * The core (libraft and the code around it) reaches the outside only through this table, so that
 * the simulator can run the same code with its own. The functions run on the consensus loop, or on
 * the thread that starts or stops it. Blocking there delays heartbeats, so log writes, tasks, and
 * committed entries are queued for other threads.
 */
#include <errno.h>
#include <string.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "node/consensus/loop.h"
#include "proto/budgets.h"
#include "proto/command.h"

void sr_consensus_fail(void *arg, const struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    /* Several threads can fail, often as a result of each other. Only the first cause is
     * reported. */
    if (!atomic_exchange(&consensus->failed, true)) {
        consensus->options.on_failure(consensus->options.arg, err);
    }
}

/* This clock excludes pauses of the process, so that a resumed machine does not see all timeouts
 * expire at once (decision 0034). */
static uint64_t env_now_ns(void *arg)
{
    (void)arg;
    return sr_clock_monotonic_ns();
}

/* Only for times that are written to the log, never for timeouts. */
static uint64_t env_wall_ms(void *arg)
{
    (void)arg;
    return sr_clock_wall_ms();
}

/* The values must differ between starts, because they distinguish this process from earlier
 * ones. */
static uint32_t env_random(void *arg)
{
    (void)arg;
    uint32_t value = 0;
    sr_check(getrandom(&value, sizeof(value), 0) == (ssize_t)sizeof(value));
    return value;
}

/* The core uses this blocking read to load the log at startup. Later reads for followers are
 * tasks. */
static int env_log_read(void *arg, uint64_t index, struct sr_buf *scratch,
                        struct sr_raftlog_entry *ret_entry, struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    return sr_raftlog_read(consensus->options.log, index, scratch, ret_entry, err);
}

/* Writes the first entry of a new log. It can bypass the writer thread, which has no work before
 * the core has started. */
static int env_log_append_now(void *arg, const struct sr_raftlog_entry *entry, struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    sr_raftlog_append(consensus->options.log, entry, 1);
    return sr_raftlog_sync(consensus->options.log, err);
}

static int env_get_metadata(void *arg, struct sr_buf *ret_data, struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    return sr_raftlog_get_metadata(consensus->options.log, ret_data, err);
}

/* This blocks on purpose: a vote must be durable before it is sent (Raft thesis, section 3.8). */
static int env_set_vote(void *arg, uint64_t term, uint64_t voted_for, struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    return sr_raftlog_set_vote(consensus->options.log, term, voted_for, err);
}

/* Durably records that this node's disk was rolled back, so that a restart does not forget it and
 * vote without restriction. A finding with the member 0 clears the record. */
static int env_set_finding(void *arg, const struct sr_rollback_finding *finding, struct sr_err *err)
{
    struct sr_consensus *consensus = arg;
    return sr_raftlog_set_finding(consensus->options.log, finding, err);
}

static void env_log_submit(void *arg, struct sr_core_op *op)
{
    struct sr_consensus *consensus = arg;
    sr_writer_op(consensus->writer, op);
}

static void env_task_submit(void *arg, struct sr_core_task *task)
{
    struct sr_consensus *consensus = arg;
    sr_writer_task(consensus->writer, task);
}

static bool env_send(void *arg, uint64_t member, const Strongroom__Envelope *envelope,
                     const struct sr_bytes *payload, size_t payload_count)
{
    struct sr_consensus *consensus = arg;
    /* The links are opened after the core has started, and closed before it stops. */
    return consensus->peers != NULL &&
           sr_peers_send(consensus->peers, member, envelope, payload, payload_count);
}

/* Storage does not include raft.h, and has its own enum, to which env_apply casts. */
_Static_assert((int)SR_ENTRY_COMMAND == RAFT_COMMAND && (int)SR_ENTRY_BARRIER == RAFT_BARRIER &&
                   (int)SR_ENTRY_CONFIGURATION == RAFT_CHANGE,
               "entry types must match libraft's");

static bool env_is_up(void *arg, uint64_t member)
{
    struct sr_consensus *consensus = arg;
    return consensus->peers != NULL && sr_peers_is_up(consensus->peers, member);
}

/* Keeps invalid commands out of the log. A standby (a learner in another region) is trusted less,
 * and may propose no administrative commands (decision 0140). @learner is 0 for a voter. */
static bool env_is_command(void *arg, struct sr_bytes packed, uint64_t learner)
{
    const struct sr_consensus *consensus = arg;
    for (size_t i = 0; learner != 0 && i < consensus->membership.link_count; i++) {
        const struct sr_consensus_link *link = &consensus->membership.links[i];
        /* A learned member is known only from a peer's report. A standby could invent one to escape
         * its restrictions, so they apply to both. */
        if (link->id == learner && (link->is_standby || link->is_learned)) {
            return sr_command_allows_standby(packed, learner);
        }
    }
    return sr_command_check(packed, NULL) == SR_OK;
}

static void env_apply(void *arg, uint64_t index, uint64_t term, uint32_t type, const uint8_t *data,
                      size_t size)
{
    struct sr_consensus *consensus = arg;
    sr_applier_post(consensus->applier, index, term, (enum sr_entry_type)type, data, size);
}

static void env_apply_backlog(void *arg, size_t *ret_entries, size_t *ret_bytes)
{
    struct sr_consensus *consensus = arg;
    sr_applier_backlog(consensus->applier, ret_entries, ret_bytes);
    /* The core stops proposing at the limits. Near them, the storage thread must wake the loop when
     * it makes progress, or proposals would wait for the next tick. */
    atomic_store(&consensus->is_backed_up, *ret_entries > SR_APPLY_ENTRIES_MAX / 2 ||
                                               *ret_bytes > sr_budget(SR_BUDGET_APPLY) / 2);
}

/* Applied changes are flushed later. The core compacts the log only up to this index, because a
 * restart must replay the rest. */
static uint64_t env_durable_index(void *arg)
{
    struct sr_consensus *consensus = arg;
    return sr_store_durable_index(consensus->options.store);
}

static void env_post_result(void *arg, uint64_t origin, uint64_t sequence, enum sr_api_error error,
                            uint64_t index)
{
    struct sr_consensus *consensus = arg;
    sr_origins_post_result(consensus->options.origins, origin, sequence, error, index);
}

/* Releases what sr_consensus_propose has reserved. Doing so only now makes the limits cover
 * commands in flight too. */
static void env_proposal_done(void *arg, struct sr_proposal *proposal)
{
    struct sr_consensus *consensus = arg;
    atomic_fetch_sub(&consensus->proposals_waiting, 1);
    atomic_fetch_sub(&consensus->proposal_bytes_waiting, proposal->command.size);
    sr_gauge_add(&consensus->metrics.proposals_waiting, -1);
    sr_proposal_free(proposal);
}

static void env_read_done(void *arg, struct sr_read *read, enum sr_api_error error)
{
    struct sr_consensus *consensus = arg;
    atomic_fetch_sub(&consensus->reads_waiting, 1);
    sr_origins_complete_read(consensus->options.origins, read, error);
}

static void env_snapshot_needed(void *arg, uint64_t member)
{
    struct sr_consensus *consensus = arg;
    /* The daemon always sets the callback, but unit tests run without snapshot transfers. */
    if (consensus->options.on_snapshot_needed != NULL) {
        consensus->options.on_snapshot_needed(consensus->options.arg, member);
    }
}

struct sr_core_env sr_consensus_env(struct sr_consensus *consensus)
{
    return (struct sr_core_env){
        .now_ns = env_now_ns,
        .wall_ms = env_wall_ms,
        .random = env_random,
        .log_read = env_log_read,
        .log_append_now = env_log_append_now,
        .get_metadata = env_get_metadata,
        .set_vote = env_set_vote,
        .set_finding = env_set_finding,
        .log_submit = env_log_submit,
        .task_submit = env_task_submit,
        .send = env_send,
        .is_up = env_is_up,
        .is_command = env_is_command,
        .apply = env_apply,
        .apply_backlog = env_apply_backlog,
        .durable_index = env_durable_index,
        .snapshot_needed = env_snapshot_needed,
        .post_result = env_post_result,
        .proposal_done = env_proposal_done,
        .read_done = env_read_done,
        .fail = sr_consensus_fail,
        .arg = consensus,
    };
}
