/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and stops consensus, and implements the functions that other threads may call. env.c
 * connects the core to the node.
 *
 * Shutdown order: the loop, so that the core receives no more input; the log writer threads; the
 * core, which fails all pending requests; and the storage threads, which apply what is queued.
 *
 * The writer stops before the core because it reads libraft's entries. The *core* is libraft and
 * the code around it. It has no locks, so the functions for other threads never call it: they leave
 * a request and wake the loop, or read a copy that the loop has published.
 */
#include "node/consensus/consensus.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/consensus/core/log_start.h"
#include "node/consensus/loop.h"
#include "node/net/loop_heartbeat.h"
#include "proto/budgets.h"
#include "proto/limits.h"
#include "proto/lineage.h"

/* ---- events from other threads and from peer links ---- */

/* Runs on the log writer thread, so it only leaves a flag. The loop then stops or resumes
 * proposing. */
static void on_full(void *arg, bool full)
{
    struct sr_consensus *consensus = arg;
    atomic_store(&consensus->log_full, full);
    sr_consensus_wake(consensus);
}

/* Addresses, state hashes, and successor clusters are unknown to the core, so their messages are
 * handled here. */
static void on_frame(void *arg, uint64_t member, const struct sr_frame *frame)
{
    struct sr_consensus *consensus = arg;
    if (frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_MEMBERS) {
        sr_consensus_membership_received(consensus, member, frame->envelope->members->membership);
    } else if (frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_HASH_REPORT) {
        sr_consensus_hashes_received(consensus, member, frame->envelope->hash_report);
    } else if (frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_SUPERSEDED) {
        sr_consensus_successor_received(consensus, member, frame->envelope->superseded);
    } else {
        sr_core_receive(consensus->core, member, frame);
    }
}

static void on_link(void *arg, uint64_t member, bool up)
{
    struct sr_consensus *consensus = arg;
    sr_core_link(consensus->core, member, up);
    if (up) {
        /* A member that accepts the link no longer claims that this node was removed. */
        sr_consensus_membership_denied(consensus, member, false);
        /* The peer may have been away, and may not know the member that now leads. */
        sr_consensus_membership_send(consensus, member);
    }
}

/* A closed port suggests that the member's process has exited. If it was the leader, an election
 * need not wait for the timeout. */
static void on_port_closed(void *arg, uint64_t member)
{
    struct sr_consensus *consensus = arg;
    sr_core_port_closed(consensus->core, member);
}

/* A bulk connection carries a transfer outside the Raft messages, such as a snapshot. This runs on
 * that connection's thread. If the owner has no handler, none is registered, and the peer port
 * rejects such connections. */
static void on_bulk(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member)
{
    struct sr_consensus *consensus = arg;
    consensus->options.on_bulk(consensus->options.arg, bulk, purpose, member);
}

/* @member claims that this node was removed. A removed node gets no more entries, so it may never
 * learn that from its log. */
static void on_removed(void *arg, uint64_t member)
{
    sr_consensus_membership_denied(arg, member, true);
}

/* ---- start and stop ---- */

static int start_core(struct sr_consensus *consensus, const struct sr_consensus_options *options,
                      struct sr_err *err)
{
    uint64_t ids[SR_MEMBERS_MAX];
    bool standbys[SR_MEMBERS_MAX];
    for (size_t i = 0; i < options->member_count; i++) {
        ids[i] = options->members[i].id;
        standbys[i] = options->members[i].standby;
    }
    struct sr_core_options core = {
        .self = options->self,
        .members = ids,
        .standbys = standbys,
        .member_count = options->member_count,
        .joins = options->joins,
        .has_early_first_election = true,
        .wait_clocks = options->wait_clocks,
        .promotion = sr_log_promotion(options->lineage),
        .is_detached = options->is_detached,
        .rollback_timeout_ms = options->rollback_timeout_ms,
        .election_timeout_ms = options->election_timeout_ms,
        .commit_delay_ms = options->commit_delay_ms,
        .log_state = options->log_state,
        .log_bytes = sr_raftlog_disk_bytes(options->log),
        .log_retention_bytes = options->log_retention_bytes,
        .log_retention_entries = options->log_retention_entries,
        .metrics = &consensus->metrics,
        .store = options->store,
        .env = sr_consensus_env(consensus),
    };
    return sr_core_start(&core, &consensus->core, err);
}

static int open_peers(struct sr_consensus *consensus, const struct sr_consensus_options *options,
                      struct sr_err *err)
{
    struct sr_peer_member members[SR_MEMBERS_MAX];
    sr_consensus_membership_init(consensus, options->members, options->member_count);
    for (size_t i = 0; i < options->member_count; i++) {
        members[i] = (struct sr_peer_member){.id = options->members[i].id,
                                             .name = options->members[i].name,
                                             .address = options->members[i].peer_address};
    }
    struct sr_peers_options peers = {
        .loop = &consensus->loop,
        .cluster_id = options->cluster_id,
        .lineage = options->lineage,
        .self = options->self,
        .members = members,
        .member_count = options->member_count,
        .listen = options->peer_listen,
        .tls = options->peer_tls,
        .feature_level = options->feature_level,
        .incarnation = options->incarnation,
        .initial_incarnations = options->initial_incarnations,
        .initial_incarnation_count = options->initial_incarnation_count,
        .events = {.on_frame = on_frame,
                   .on_link = on_link,
                   .on_port_closed = on_port_closed,
                   .on_removed = on_removed,
                   .on_lineage = sr_consensus_successor_received,
                   .on_bulk = options->on_bulk == NULL ? NULL : on_bulk},
        .arg = consensus,
    };
    SR_TRY(sr_peers_open(&peers, &consensus->peers, err));
    sr_consensus_membership_sync(consensus); /* the stored membership may be newer */
    /* The log may name still newer members, whose votes an election needs. */
    sr_consensus_membership_complete(consensus);
    return SR_OK;
}

static void init_sync(struct sr_consensus *consensus)
{
    /* The mutex is allocated separately, so that the getters can lock it through a const struct. */
    consensus->info_mutex = sr_alloc(sizeof(*consensus->info_mutex));
    sr_check(pthread_mutex_init(consensus->info_mutex, NULL) == 0);
    sr_cond_init(&consensus->info_changed);
    /* These are unbounded: consensus counts pending requests itself, also after dequeuing them. */
    sr_mailbox_init(&consensus->proposals, sr_consensus_wake, consensus);
    sr_mailbox_init(&consensus->reads, sr_consensus_wake, consensus);
    sr_mailbox_init(&consensus->ops_done, sr_consensus_wake, consensus);
    sr_mailbox_init(&consensus->tasks_done, sr_consensus_wake, consensus);
}

static void start_threads(struct sr_consensus *consensus)
{
    struct sr_applier_options applier = {
        .store = consensus->options.store,
        .origins = consensus->options.origins,
        .wait_clocks = consensus->options.wait_clocks,
        .on_applied = sr_consensus_applied,
        .on_durable = sr_consensus_wake,
        .load = sr_loop_load,
        .on_failure = sr_consensus_fail,
        .arg = consensus,
    };
    consensus->applier = sr_applier_start(&applier);
    struct sr_writer_options writer = {
        .log = consensus->options.log,
        .ops_done = &consensus->ops_done,
        .tasks_done = &consensus->tasks_done,
        .on_full = on_full,
        .on_failure = sr_consensus_fail,
        .arg = consensus,
    };
    consensus->writer = sr_writer_start(&writer);
}

/* Fails the requests that were posted after the loop last emptied its mailboxes. The core never saw
 * them, so STOPPED ("not applied") is accurate. The writer's finished tasks are only freed, because
 * the core that would use their results has stopped. */
static void fail_remaining(struct sr_consensus *consensus)
{
    const struct sr_core_env env = sr_consensus_env(consensus);
    struct sr_msg *list = sr_mailbox_take(&consensus->proposals);
    while (list != NULL) {
        struct sr_proposal *proposal = sr_container(list, struct sr_proposal, msg);
        list = list->next;
        env.post_result(consensus, proposal->origin, proposal->sequence, SR_API_STOPPED, 0);
        env.proposal_done(consensus, proposal);
    }
    list = sr_mailbox_take(&consensus->reads);
    while (list != NULL) {
        struct sr_read *read = sr_container(list, struct sr_read, msg);
        list = list->next;
        env.read_done(consensus, read, SR_API_STOPPED);
    }
    list = sr_mailbox_take(&consensus->tasks_done);
    while (list != NULL) {
        struct sr_core_task *task = sr_container(list, struct sr_core_task, msg);
        list = list->next;
        sr_core_task_free(task);
    }
}

/* Frees everything. The loop's thread must have exited, or never have started. */
static void tear_down(struct sr_consensus *consensus)
{
    atomic_store(&consensus->stopping, true);
    sr_writer_stop(consensus->writer);
    /* The core owns and frees all ops, including those completed after the last iteration. Empty
     * the mailbox first, because it links them, and would later read freed memory. */
    (void)sr_mailbox_take(&consensus->ops_done);
    /* There is no core if its start has failed. */
    if (consensus->core != NULL) {
        sr_core_stop(consensus->core);
    }
    sr_applier_stop(consensus->applier);
    /* The loop is closed only now, because the other threads wake it until they exit. */
    sr_consensus_loop_close(consensus);
    sr_consensus_membership_close(consensus);
    sr_lineage_free(consensus->successor);
    fail_remaining(consensus);
    sr_mailbox_close(&consensus->proposals);
    sr_mailbox_close(&consensus->reads);
    sr_mailbox_close(&consensus->ops_done);
    sr_mailbox_close(&consensus->tasks_done);
    pthread_cond_destroy(&consensus->info_changed);
    pthread_mutex_destroy(consensus->info_mutex);
    sr_free(consensus->info_mutex);
    sr_free(consensus);
}

static int start_core_and_peers(const struct sr_consensus_options *options,
                                struct sr_consensus *consensus, struct sr_err *err)
{
    /* The core comes first, because open_peers passes it the membership, and reads its
     * configuration. */
    SR_TRY(start_core(consensus, options, err));
    return open_peers(consensus, options, err);
}

int sr_consensus_start(const struct sr_consensus_options *options, struct sr_consensus **ret,
                       struct sr_err *err)
{
    sr_check(options->member_count >= 1 && options->member_count <= SR_MEMBERS_MAX);
    struct sr_consensus *consensus = sr_zalloc(sizeof(*consensus));
    consensus->options = *options;
    /* The members and the TLS files are valid only during this call, so the copy must not keep
     * pointers to them. */
    consensus->options.members = NULL;
    consensus->is_detached = options->is_detached;
    consensus->options.peer_tls = NULL;
    if (sr_consensus_loop_open(consensus) != SR_OK) {
        sr_free(consensus);
        return sr_err_set(err, SR_LIMIT, "failed to create event loop: out of file descriptors");
    }
    init_sync(consensus);
    /* The threads come first, because libraft can already apply entries while it starts. */
    start_threads(consensus);
    int status = start_core_and_peers(options, consensus, err);
    if (status != SR_OK) {
        tear_down(consensus);
        return status;
    }
    sr_consensus_loop_run(consensus);
    *ret = consensus;
    return SR_OK;
}

void sr_consensus_stop(struct sr_consensus *consensus)
{
    sr_consensus_loop_stop(consensus);
    tear_down(consensus);
}

/* ---- any thread ---- */

/* Waits until this node is not the leader. With @another, waits until another member is. Returns
 * false if that has not happened within @timeout_ms. */
static bool await_other_leader(struct sr_consensus *consensus, bool another, unsigned timeout_ms)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_ms * UINT64_C(1000000);
    const struct sr_consensus_info *info = &consensus->info;
    pthread_mutex_lock(consensus->info_mutex);
    bool done = false;
    /* A sole voter cannot transfer leadership, so waiting would only delay its shutdown. */
    while (!(done = !info->is_leader && (!another || info->leader != 0)) && info->voters > 1 &&
           sr_clock_wait(&consensus->info_changed, consensus->info_mutex, deadline_ns)) {
    }
    pthread_mutex_unlock(consensus->info_mutex);
    return done;
}

/* A shutdown yields first, while it still serves clients. Their requests need a leader, so this
 * waits for the next one. It steps down after draining them, and then only needs to have stopped
 * leading. */
bool sr_consensus_yield(struct sr_consensus *consensus, unsigned timeout_ms)
{
    atomic_store(&consensus->yielding, true);
    sr_consensus_wake(consensus);
    return await_other_leader(consensus, true, timeout_ms);
}

bool sr_consensus_step_down(struct sr_consensus *consensus, unsigned timeout_ms)
{
    atomic_store(&consensus->stepping_down, true);
    sr_consensus_wake(consensus);
    return await_other_leader(consensus, false, timeout_ms);
}

void sr_consensus_detach(struct sr_consensus *consensus, bool is_detached)
{
    atomic_store(&consensus->is_detached, is_detached);
    sr_consensus_wake(consensus);
}

void sr_consensus_flush(struct sr_consensus *consensus, uint64_t index)
{
    /* The applier accepts this from any thread, so the loop is not involved. */
    sr_applier_flush(consensus->applier, index);
}

void sr_consensus_move_leader(struct sr_consensus *consensus, uint64_t member)
{
    atomic_store(&consensus->move_leader_to, member);
    sr_consensus_wake(consensus);
}

/* Whether the loop is blocked on the disk, as it can be while it persists a vote. It then cannot
 * track the leader. A loop that is merely busy is not stalled. */
static bool is_loop_stalled(const struct sr_consensus *consensus)
{
    /* A follower campaigns after at most twice the election timeout, at its next tick. So after
     * this time, the other members can have elected another leader. */
    uint64_t timeout_ms = 2 * consensus->options.election_timeout_ms + consensus->options.tick_ms;
    return sr_raftlog_stall_ms(consensus->options.log) >= SR_DISK_STALL_TIMEOUT_MS &&
           sr_clock_monotonic_ms() > atomic_load(&consensus->info_at_ms) + timeout_ms;
}

/* Whether a new write would only time out. A write is acknowledged only once it is in the local
 * log, so if earlier writes are stuck, the client should try another node immediately. The
 * threshold is the full request timeout, because a write can still succeed after a shorter
 * stall. */
static bool is_write_stalled(const struct sr_consensus *consensus)
{
    return is_loop_stalled(consensus) ||
           sr_raftlog_stall_ms(consensus->options.log) >= SR_REQUEST_TIMEOUT_MS;
}

bool sr_consensus_propose(struct sr_consensus *consensus, struct sr_proposal *proposal)
{
    if (is_write_stalled(consensus)) {
        /* NO_LEADER promises that nothing was proposed, so the client can safely retry elsewhere.
         * The proposal is consumed, hence the result true. */
        sr_origins_post_result(consensus->options.origins, proposal->origin, proposal->sequence,
                               SR_API_NO_LEADER, 0);
        sr_proposal_free(proposal);
        return true;
    }
    size_t bytes = proposal->command.size;
    /* Reserve first and undo on failure, so that concurrent callers cannot exceed the limits
     * together. env.c returns the reservation when the core is done with the proposal. */
    size_t count = atomic_fetch_add(&consensus->proposals_waiting, 1);
    size_t total = atomic_fetch_add(&consensus->proposal_bytes_waiting, bytes);
    if (count >= SR_PROPOSALS_WAITING_MAX || total + bytes > sr_budget(SR_BUDGET_PROPOSALS) ||
        atomic_load(&consensus->stopping)) {
        atomic_fetch_sub(&consensus->proposals_waiting, 1);
        atomic_fetch_sub(&consensus->proposal_bytes_waiting, bytes);
        return false;
    }
    sr_gauge_add(&consensus->metrics.proposals_waiting, 1);
    /* The wakeup waits for the end of the caller's iteration, so that its commands share an
     * entry. */
    sr_mailbox_post_deferred(&consensus->proposals, &proposal->msg);
    return true;
}

bool sr_consensus_read(struct sr_consensus *consensus, struct sr_read *read)
{
    /* A read writes nothing to the log, so only a blocked loop is a reason to reject it. */
    if (is_loop_stalled(consensus)) {
        sr_origins_complete_read(consensus->options.origins, read, SR_API_NO_LEADER);
        return true;
    }
    size_t count = atomic_fetch_add(&consensus->reads_waiting, 1);
    if (count >= SR_READS_WAITING_MAX || atomic_load(&consensus->stopping)) {
        atomic_fetch_sub(&consensus->reads_waiting, 1);
        return false;
    }
    sr_mailbox_post_deferred(&consensus->reads, &read->msg);
    return true;
}

size_t sr_consensus_progress(const struct sr_consensus *consensus,
                             struct sr_member_progress out[SR_MEMBERS_MAX], uint64_t *ret_age_ms)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    pthread_mutex_lock(consensus->info_mutex);
    size_t count = consensus->progress_count;
    uint64_t at_ms = consensus->progress_at_ms;
    memcpy(out, consensus->progress, count * sizeof(*out));
    pthread_mutex_unlock(consensus->info_mutex);
    /* The loop may have published a report after the clock was read. */
    *ret_age_ms = at_ms == 0 ? UINT64_MAX : now_ms > at_ms ? now_ms - at_ms : 0;
    return count;
}

void sr_consensus_snapshot_progress(struct sr_consensus *consensus, uint64_t member, uint64_t bytes,
                                    uint64_t total)
{
    size_t at = 0;
    pthread_mutex_lock(consensus->info_mutex);
    while (at < consensus->snapshot_count && consensus->snapshots[at].member != member) {
        at++;
    }
    /* The next chunk brings newer numbers. So these can be dropped, and wait for the next tick
     * without a wakeup. */
    if (at < SR_MEMBERS_MAX) {
        consensus->snapshot_count += at == consensus->snapshot_count;
        consensus->snapshots[at] = (struct sr_consensus_snapshot){member, bytes, total};
    }
    pthread_mutex_unlock(consensus->info_mutex);
}

void sr_consensus_set_observer(struct sr_consensus *consensus, struct sr_worker *worker)
{
    pthread_mutex_lock(consensus->info_mutex);
    consensus->observer = worker;
    pthread_mutex_unlock(consensus->info_mutex);
}

void sr_consensus_info(const struct sr_consensus *consensus, struct sr_consensus_info *ret_info)
{
    pthread_mutex_lock(consensus->info_mutex);
    *ret_info = consensus->info;
    pthread_mutex_unlock(consensus->info_mutex);
    /* The storage thread does not always wake the loop, so the published index can be older than a
     * write that was already acknowledged. It must still not exceed the published commit index. */
    uint64_t applied = atomic_load(&consensus->applied);
    if (applied > ret_info->applied_index && applied <= ret_info->commit_index) {
        ret_info->applied_index = applied;
    }
    /* A blocked loop cannot withdraw what it has published, although the leader may have
     * changed. */
    if (is_loop_stalled(consensus)) {
        ret_info->leader = 0;
        ret_info->is_leader = false;
    }
    /* This is read from the log directly, because a loop that the disk blocks could not publish
     * it. */
    ret_info->disk_stall_ms = sr_raftlog_stall_ms(consensus->options.log);
}

const struct sr_consensus_metrics *sr_consensus_metrics(const struct sr_consensus *consensus)
{
    return &consensus->metrics;
}

const struct sr_peers *sr_consensus_peers(const struct sr_consensus *consensus)
{
    return consensus->peers;
}
