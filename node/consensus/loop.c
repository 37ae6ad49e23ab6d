/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the consensus loop. Each iteration feeds frames, mailbox messages, and ticks into the core.
 * Before the loop blocks again (uv_prepare), the core processes them together, and the links send
 * their queued frames.
 *
 * The *core* is libraft and the code around it, and only this thread calls it while the loop runs.
 * Processing inputs together lets commands share a log entry, and frames share a system call. For
 * the same reason, the wakeups of other threads are deferred to the end of the iteration.
 */
#include "node/consensus/loop.h"
#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "base/worker.h"
#include "node/net/loop_heartbeat.h"
#include "storage/mvcc/system_record.h"
#include "storage/state/cluster/cluster.h"

static void take_proposals(struct sr_consensus *consensus)
{
    struct sr_msg *list = sr_mailbox_take(&consensus->proposals);
    while (list != NULL) {
        struct sr_msg *msg = list;
        /* Read the link first, here and below, because the core reuses it or frees the message. */
        list = msg->next;
        sr_core_propose(consensus->core, sr_container(msg, struct sr_proposal, msg));
    }
}

static void take_reads(struct sr_consensus *consensus)
{
    struct sr_msg *list = sr_mailbox_take(&consensus->reads);
    while (list != NULL) {
        struct sr_msg *msg = list;
        list = msg->next;
        sr_core_read(consensus->core, sr_container(msg, struct sr_read, msg));
    }
}

/* Returns finished disk work to the core. *Ops* are appends and truncations of the log, and are
 * passed on oldest first, because each stands for the entire log up to it. *Tasks* are slower jobs,
 * such as reading old entries, and come from another thread. */
static void take_done(struct sr_consensus *consensus)
{
    struct sr_msg *list = sr_mailbox_take(&consensus->ops_done);
    while (list != NULL) {
        struct sr_msg *msg = list;
        list = msg->next;
        sr_core_op_done(consensus->core, sr_container(msg, struct sr_core_op, msg));
    }
    list = sr_mailbox_take(&consensus->tasks_done);
    while (list != NULL) {
        struct sr_msg *msg = list;
        list = msg->next;
        sr_core_task_done(consensus->core, sr_container(msg, struct sr_core_task, msg));
    }
}

/* Passes the applied index and the membership (the replicated list of members) to the core. */
static void take_applied(struct sr_consensus *consensus)
{
    uint64_t applied = 0;
    uint64_t epoch = 0;
    /* The storage thread keeps applying, so repeat until the membership is unchanged after the
     * index was read. With too low an index, the core would consider a new membership durable too
     * early. A leader could then reduce the voters to two, crash, and be unable to identify the
     * other voter, which it needs (core/membership.c, rule 5). */
    do {
        epoch = consensus->membership.epoch;
        applied = sr_store_applied_index(consensus->options.store);
        sr_consensus_membership_sync(consensus);
    } while (consensus->membership.epoch != epoch);
    sr_core_applied(consensus->core, applied);
}

/* Wakeups are merged, and do not identify their cause, so each one checks all of these inputs. */
static void on_wake(void *arg)
{
    struct sr_consensus *consensus = arg;
    if (atomic_load(&consensus->failed)) {
        return; /* the node is about to stop, which fails all pending requests */
    }
    /* These two come first, because they restrict what the core does with further input. A
     * successor (a cluster that has taken over) stops it, and a standby that is detached for a
     * promotion must keep its log unchanged. */
    sr_consensus_successor_take(consensus);
    sr_core_detach(consensus->core, atomic_load(&consensus->is_detached));
    take_done(consensus);
    sr_core_log_full(consensus->core, atomic_load(&consensus->log_full));
    /* Both transfer leadership. A shutdown first yields, and keeps serving meanwhile. Stepping down
     * also rejects requests. Neither can be undone, so the flags are never cleared. */
    if (atomic_load(&consensus->stepping_down)) {
        sr_core_step_down(consensus->core);
    }
    if (atomic_load(&consensus->yielding)) {
        sr_core_yield(consensus->core);
    }
    sr_consensus_hashes_send(consensus);
    /* This request is consumed, or every later wakeup would repeat the transfer. */
    uint64_t member = atomic_exchange(&consensus->move_leader_to, 0);
    if (member != 0) {
        sr_core_move_leader(consensus->core, member);
    }
    take_reads(consensus);
}

/* Snapshots are sent on other threads, which cannot call the core. Their progress is not urgent,
 * so it can wait for a tick. */
static void take_snapshot_progress(struct sr_consensus *consensus)
{
    pthread_mutex_lock(consensus->info_mutex);
    for (size_t i = 0; i < consensus->snapshot_count; i++) {
        const struct sr_consensus_snapshot *snapshot = &consensus->snapshots[i];
        sr_core_snapshot_progress(consensus->core, snapshot->member, snapshot->bytes,
                                  snapshot->total);
    }
    consensus->snapshot_count = 0;
    pthread_mutex_unlock(consensus->info_mutex);
}

/* The tick also makes an idle loop iterate, which bounds the delay of every input that sends no
 * wakeup. It continues after a failure, when sr_core_tick does nothing. */
static void on_tick(uv_timer_t *tick)
{
    struct sr_consensus *consensus = tick->data;
    /* Show the node's watchdog that this loop is not stuck. */
    sr_loop_heartbeat();
    /* The flush thread sends no wakeup when it finds the disk full, so that is polled. */
    sr_core_state_full(consensus->core, sr_applier_is_disk_full(consensus->applier));
    sr_core_space_low(consensus->core, !sr_store_has_space(consensus->options.store));
    take_snapshot_progress(consensus);
    sr_consensus_truncate_tick(consensus);
    sr_core_tick(consensus->core);
}

/* The caller holds info_mutex, which keeps the observer from being freed. */
static void wake_observer(const struct sr_consensus *consensus)
{
    if (consensus->observer != NULL) {
        sr_worker_wake(consensus->observer);
    }
}

/* Copies the core's status for other threads. The time lets them notice a loop that is blocked on
 * the disk, and whose status is therefore out of date. */
static void publish_info(struct sr_consensus *consensus)
{
    struct sr_consensus_info info;
    sr_core_info(consensus->core, &info);
    pthread_mutex_lock(consensus->info_mutex);
    bool changed =
        info.is_leader != consensus->info.is_leader || info.leader != consensus->info.leader;
    consensus->info = info;
    atomic_store(&consensus->info_at_ms, sr_clock_monotonic_ms());
    consensus->progress_count =
        sr_core_progress(consensus->core, consensus->progress, &consensus->progress_at_ms);
    if (changed) {
        /* Only a shutdown waits on this, for the transfer of leadership. */
        pthread_cond_broadcast(&consensus->info_changed);
        wake_observer(consensus);
    }
    /* Each flush measures the disk, and then wakes this loop. */
    bool has_space = sr_store_has_space(consensus->options.store);
    if (consensus->had_space && !has_space) {
        wake_observer(consensus);
    }
    consensus->had_space = has_space;
    pthread_mutex_unlock(consensus->info_mutex);
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle)) {
        uv_close(handle, NULL);
    }
}

/* uv_run would not return by itself, because the wakeup handle stays open. */
static void stop_loop(void *arg)
{
    struct sr_consensus *consensus = arg;
    uv_stop(&consensus->loop);
}

/* Closes all handles except the wakeup handle, which other threads use until they exit. */
static void close_handles(struct sr_consensus *consensus)
{
    struct sr_peers *peers = consensus->peers;
    close_handle((uv_handle_t *)&consensus->tick);
    close_handle((uv_handle_t *)&consensus->group_commit);
    close_handle((uv_handle_t *)&consensus->batch);
    close_handle((uv_handle_t *)&consensus->prepare);
    /* Clear the pointer first, so that no callback sends on links that are closing. It is already
     * NULL if the start failed before the links were opened. */
    consensus->peers = NULL;
    if (peers == NULL) {
        stop_loop(consensus);
    } else {
        sr_peers_close(peers, stop_loop, consensus);
    }
}

/* The timer only ends the loop's sleep. on_prepare does the work. */
static void on_wakeup(uv_timer_t *timer)
{
    (void)timer;
}

/* During a group commit, lets the loop sleep until all expected commands arrive or time runs out. A
 * group commit delays commands so that they share an entry. A wakeup for each one would cost
 * processor time, and achieve nothing. */
static void await_proposals(struct sr_consensus *consensus)
{
    size_t missing = sr_core_group_missing(consensus->core);
    sr_mailbox_set_wake_threshold(&consensus->proposals, missing);
    if (missing == 0) {
        (void)uv_timer_stop(&consensus->group_commit);
    } else {
        unsigned ms = sr_core_group_wait_ms(consensus->core);
        sr_check(uv_timer_start(&consensus->group_commit, on_wakeup, ms, 0) == 0);
    }
}

/* No write waits for a standby (a learner in another region), so its messages are batched. Sending
 * each at once raises the latency of the voters' writes. The timer is not stopped when no batch
 * remains, since it causes at most one needless iteration. */
static void flush_links(struct sr_consensus *consensus)
{
    unsigned ms = sr_peers_flush_due(consensus->peers, uv_now(&consensus->loop));
    if (ms > 0) {
        sr_check(uv_timer_start(&consensus->batch, on_wakeup, ms, 0) == 0);
    }
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct sr_consensus *consensus = prepare->data;
    if (atomic_load(&consensus->stopping)) {
        /* This delivers the deferred wakeups, for which there will be no further iteration. */
        sr_mailbox_defer_wakeups(false);
        close_handles(consensus);
        return;
    }
    if (atomic_load(&consensus->failed)) {
        /* Send nothing more, but let other threads receive what was already posted. */
        sr_mailbox_flush_wakeups();
        return;
    }
    /* These two are polled here instead of in on_wake, because neither always wakes the loop. */
    take_applied(consensus);
    take_proposals(consensus);
    /* A leader must not serve until it has checked that no other cluster has taken over. That is
     * evaluated before each step, because a pause of the process calls for a new check. A node that
     * has followed a serving leader can usually rely on that leader's check. */
    if (consensus->options.may_serve != NULL) {
        bool has_seen_service = sr_core_has_seen_service(consensus->core);
        sr_core_suspend(consensus->core,
                        !consensus->options.may_serve(consensus->options.arg, has_seen_service));
    }
    sr_core_step(consensus->core);
    await_proposals(consensus);
    flush_links(consensus);
    publish_info(consensus);
    /* Wake the local log writer after the frames are sent, because the path to the followers' disks
     * is longer. */
    sr_mailbox_flush_wakeups();
}

void sr_consensus_wake(void *arg)
{
    struct sr_consensus *consensus = arg;
    sr_wake_send(&consensus->wake);
}

void sr_consensus_applied(void *arg)
{
    struct sr_consensus *consensus = arg;
    uint64_t epoch = sr_store_membership_epoch(consensus->options.store);
    /* Without a wakeup, the published status could show an index below that of an acknowledged
     * write. sr_consensus_info corrects it with this value. */
    atomic_store(&consensus->applied, sr_store_applied_index(consensus->options.store));
    /* Results of writes go directly to the client loops, so most entries need no wakeup. The
     * exceptions are reads that wait for an index, proposals that wait for the backlog to shrink,
     * and a new membership. */
    if (atomic_load(&consensus->reads_waiting) > 0 || atomic_load(&consensus->is_backed_up) ||
        epoch != consensus->applied_epoch) {
        sr_consensus_wake(consensus);
    }
    consensus->applied_epoch = epoch;

    uint64_t records_epoch = sr_system_records_epoch(consensus->options.store);
    if (records_epoch != consensus->observed_epoch) {
        consensus->observed_epoch = records_epoch;
        pthread_mutex_lock(consensus->info_mutex);
        wake_observer(consensus);
        pthread_mutex_unlock(consensus->info_mutex);
    }
}

int sr_consensus_loop_open(struct sr_consensus *consensus)
{
    if (uv_loop_init(&consensus->loop) != 0) {
        return SR_LIMIT; /* out of file descriptors */
    }
    if (!sr_wake_open(&consensus->wake, &consensus->loop, on_wake, consensus)) {
        sr_check(uv_loop_close(&consensus->loop) == 0);
        return SR_LIMIT;
    }
    sr_check(uv_timer_init(&consensus->loop, &consensus->tick) == 0);
    sr_check(uv_timer_init(&consensus->loop, &consensus->group_commit) == 0);
    sr_check(uv_timer_init(&consensus->loop, &consensus->batch) == 0);
    sr_check(uv_prepare_init(&consensus->loop, &consensus->prepare) == 0);
    consensus->tick.data = consensus;
    consensus->prepare.data = consensus;
    return SR_OK;
}

static void *run_loop(void *arg)
{
    struct sr_consensus *consensus = arg;
    sr_loop_heartbeat();
    sr_mailbox_defer_wakeups(true);
    uv_run(&consensus->loop, UV_RUN_DEFAULT);
    /* The watchdog must not mistake a loop that has exited for one that is stuck. */
    sr_loop_heartbeat_stop();
    return NULL;
}

void sr_consensus_loop_run(struct sr_consensus *consensus)
{
    unsigned tick_ms = consensus->options.tick_ms;
    publish_info(consensus); /* services read this node's role at startup */
    sr_check(uv_timer_start(&consensus->tick, on_tick, tick_ms, tick_ms) == 0);
    sr_check(uv_prepare_start(&consensus->prepare, on_prepare) == 0);
    sr_check(sr_thread_start(&consensus->thread, "sr-consensus", run_loop, consensus) == 0);
}

void sr_consensus_loop_stop(struct sr_consensus *consensus)
{
    atomic_store(&consensus->stopping, true);
    sr_consensus_wake(consensus);
    sr_check(pthread_join(consensus->thread, NULL) == 0);
}

void sr_consensus_loop_close(struct sr_consensus *consensus)
{
    if (!uv_is_closing((uv_handle_t *)&consensus->tick)) {
        close_handles(consensus); /* it never ran */
        uv_run(&consensus->loop, UV_RUN_DEFAULT);
    }
    sr_wake_close(&consensus->wake);
    /* libuv completes the closing of handles only while the loop runs. */
    uv_run(&consensus->loop, UV_RUN_DEFAULT);
    sr_check(uv_loop_close(&consensus->loop) == 0);
}
