/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends entries from the on-disk log to a follower that lags behind libraft's in-memory log.
 * libraft knows only the few megabytes in memory, and would send such a follower a snapshot. That
 * means copying the entire database, although the disk usually still has the missing entries. A
 * peer's *hint* is the last index in its latest response.
 *
 *   libraft wants to install a snapshot ─► wanted ─► fetching (one batch, on another thread)
 *        ▲                                              │
 *        └── response, or timeout ◄─────────── sent ◄───┘
 *
 * The follower receives ordinary AppendEntries messages, and libraft processes
 * the responses as if it had sent the entries. Once the follower has reached libraft's snapshot
 * index, libraft continues from memory. A follower that has lost acknowledged entries catches up in
 * the same way.
 *
 * The first batch starts after the last index that the follower reported. If the terms differ
 * there, the follower rejects it and reports an earlier index, as usual. If the local log starts
 * after that index, the follower needs a snapshot first (retention.c). The follower also rejects
 * messages that libraft sends in the meantime. Such a rejection shows the length of its log, but
 * not how much of it matches.
 *
 * One batch per round trip is too slow for another region, so further batches follow without
 * waiting for the response. Their number grows while responses are prompt, and shrinks otherwise,
 * so that they do not queue up on a slow link. If one is lost, the follower rejects all later ones
 * because of the gap, so it suffices to act on the response to the last.
 *
 * A learner that lacks much of the in-memory log catches up in the same way. libraft limits only
 * the number of entries in flight, and would send many megabytes at once, which blocks the loop and
 * overflows the link's queue.
 */
#include <string.h>

#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "proto/budgets.h"

/* The least time between batches that do not wait for a response. With batches of about 2 MiB, this
 * limits them to about 100 MiB/s. */
#define PAUSE_MS 20

void sr_core_catch_up_stop(struct sr_core_peer *peer)
{
    peer->catch_up.state = SR_CATCH_UP_IDLE;
    /* A running fetch cannot be canceled. Without its ticket, the result is discarded. */
    peer->catch_up.ticket = 0;
}

bool sr_core_catch_up_is_far(const struct sr_core *core, const struct sr_core_peer *peer,
                             uint64_t index)
{
    /* The entry at @index itself must be on disk, because the next message needs its term. Index 0
     * has no term, so it qualifies if no entry has been released (deleted) yet. */
    bool is_on_disk = index > core->snapshots.released || core->snapshots.released == 0;
    /* The budget is the capacity of the link's queue, which libraft's burst must not overflow. */
    return !sr_core_is_voter(core, peer->id) && is_on_disk &&
           sr_log_samples_bytes_after(&core->samples, index) > sr_budget(SR_BUDGET_PEER_WRITES) / 2;
}

/* Starts a catch-up where libraft would send a snapshot. Called repeatedly while @peer lags. */
void sr_core_catch_up_wanted(struct sr_core *core, struct sr_core_peer *peer)
{
    (void)core;
    struct sr_core_catch_up *catch_up = &peer->catch_up;
    /* Without a hint, there is no index to start from. The response to a heartbeat provides one. */
    if (catch_up->state != SR_CATCH_UP_IDLE || !peer->hinted) {
        return;
    }
    catch_up->state = SR_CATCH_UP_WANTED;
    catch_up->next = peer->hint + 1;
    catch_up->taken = 0;
    catch_up->in_flight_count = 0;
    /* The window is the number of batches that may be in flight. The speed of the link is unknown,
     * and the follower may reject the first batch, so only one is sent at first. */
    catch_up->window = 1;
}

/* Removes the batches up to @index from those in flight. A late response suggests that batches are
 * queuing up on the link, so it narrows the window, and a prompt one widens it. */
static void acknowledge(const struct sr_core *core, struct sr_core_catch_up *catch_up,
                        uint64_t index)
{
    /* Unlike the hint, this comes only from an acceptance, so it shows that the follower has these
     * entries. sr_core_catch_up_task_done uses it to avoid a needless snapshot. */
    catch_up->taken = index;
    while (catch_up->in_flight_count > 0 && catch_up->in_flight[0].last <= index) {
        if (core->now_ms - catch_up->in_flight[0].sent_ms <= sr_core_lag_ms_max(core)) {
            catch_up->window += catch_up->window < SR_CORE_CATCH_UP_WINDOW;
        } else {
            catch_up->window -= catch_up->window > 1;
        }
        memmove(catch_up->in_flight, catch_up->in_flight + 1,
                --catch_up->in_flight_count * sizeof(catch_up->in_flight[0]));
    }
}

void sr_core_catch_up_result(struct sr_core *core, struct sr_core_peer *peer, uint64_t rejected,
                             uint64_t last_index)
{
    struct sr_core_catch_up *catch_up = &peer->catch_up;
    /* The hint is recorded even without a catch-up, because a later one starts from it. */
    peer->hint = last_index;
    peer->hinted = true;
    if (rejected == 0) {
        acknowledge(core, catch_up, last_index);
    }
    if (catch_up->state == SR_CATCH_UP_SNAPSHOT && last_index > catch_up->snapshot_hint) {
        catch_up->state = SR_CATCH_UP_WANTED; /* it has installed a snapshot */
        catch_up->next = last_index + 1;
    } else if (catch_up->state != SR_CATCH_UP_SENT) {
        /* No catch-up is waiting for a response. */
        return;
    }
    /* libraft can take over only beyond peer->lost. It still counts those entries as acknowledged,
     * and would never send them again. */
    if (rejected == 0 && last_index >= core->raft.trail.snapshot.index &&
        last_index >= peer->lost && !sr_core_catch_up_is_far(core, peer, last_index)) {
        sr_core_catch_up_stop(peer); /* libraft has the remaining entries in memory */
    } else if (catch_up->state == SR_CATCH_UP_SENT &&
               ((rejected == 0 && last_index >= catch_up->last) ||
                (rejected != 0 && rejected == catch_up->prev))) {
        /* The follower has accepted or rejected the last batch. Other responses belong to earlier
         * batches or to libraft's heartbeats, and acting on them would send entries twice. */
        catch_up->state = SR_CATCH_UP_WANTED;
        catch_up->next = last_index + 1;
    }
}

/* Reads the next batch on the worker thread, because a disk read here would delay heartbeats. */
static void fetch_entries(struct sr_core *core, struct sr_core_peer *peer)
{
    struct sr_core_task *task = sr_zalloc(sizeof(*task));
    task->kind = SR_CORE_FETCH;
    task->index = peer->catch_up.next;
    task->bytes_max = SR_CORE_CATCH_UP_BYTES;
    task->member = peer->id;
    task->ticket = ++core->next_ticket;
    peer->catch_up.state = SR_CATCH_UP_FETCHING;
    peer->catch_up.ticket = task->ticket;
    core->env.task_submit(core->env.arg, task);
}

/* Whether to fetch another batch before the last is acknowledged. This stops where libraft can
 * continue from memory. It requires a batch in flight, or a failed read (retry_later) would be
 * repeated after every pause although nothing was sent. */
static bool can_send_ahead(const struct sr_core *core, const struct sr_core_peer *peer)
{
    const struct sr_core_catch_up *catch_up = &peer->catch_up;
    return catch_up->state == SR_CATCH_UP_SENT && catch_up->in_flight_count > 0 &&
           catch_up->in_flight_count < catch_up->window &&
           (catch_up->last < core->raft.trail.snapshot.index ||
            sr_core_catch_up_is_far(core, peer, catch_up->last)) &&
           core->now_ms - catch_up->sent_ms >= PAUSE_MS;
}

void sr_core_catch_up_step(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        struct sr_core_catch_up *catch_up = &peer->catch_up;
        if (catch_up->state == SR_CATCH_UP_IDLE) {
            continue;
        }
        /* Nothing could be sent, so reading the disk would be wasted. If the peer returns and still
         * lags, sr_core_catch_up_wanted is called again. */
        if (!sr_core_is_leader(core) || !peer->up) {
            sr_core_catch_up_stop(peer);
        } else if (catch_up->state == SR_CATCH_UP_WANTED) {
            /* Batches that are still in flight here were lost or rejected, so start again with one
             * at a time. */
            catch_up->window = catch_up->in_flight_count > 0 ? 1 : catch_up->window;
            catch_up->in_flight_count = 0;
            fetch_entries(core, peer);
        } else if (can_send_ahead(core, peer)) {
            catch_up->next = catch_up->last + 1;
            fetch_entries(core, peer);
        } else if (catch_up->state == SR_CATCH_UP_SENT &&
                   core->now_ms - catch_up->sent_ms > 2 * core->options.election_timeout_ms) {
            /* The batch or its response is presumed lost. If it was only slow, repeating it is
             * harmless, because a follower skips the entries that it has. */
            catch_up->state = SR_CATCH_UP_WANTED;
            catch_up->next = peer->hint + 1;
        }
    }
}

/* Waits for @peer to install a snapshot. It sends no notice of that, so its hint is saved: a later
 * response with a higher one resumes the catch-up. */
static void need_snapshot(struct sr_core *core, struct sr_core_peer *peer, uint64_t index)
{
    peer->catch_up.state = SR_CATCH_UP_SNAPSHOT;
    peer->catch_up.snapshot_hint = peer->hint;
    sr_core_retention_start(core, peer, index);
}

static void send_batch(struct sr_core *core, struct sr_core_peer *peer, struct sr_core_task *task)
{
    SR_AUTO_PTR(sr_free) struct raft_entry *entries = sr_calloc(task->count, sizeof(*entries));
    struct sr_reader reader = sr_reader_of(task->data.data, task->data.size);
    for (size_t i = 0; i < task->count; i++) {
        struct sr_bytes data = sr_read_bytes(&reader, task->entries[i].size);
        entries[i].term = task->entries[i].term;
        entries[i].type = (enum raft_entry_type)task->entries[i].type;
        /* This is data.data, derived from the task's buffer because libraft's pointer is not
         * const. */
        entries[i].buf.base = task->data.data + (data.data - task->data.data);
        entries[i].buf.len = data.size;
    }
    struct raft_append_entries append = {
        .term = raft_current_term(&core->raft),
        .prev_log_index = task->index - 1,
        .prev_log_term = task->prev_term,
        .leader_commit = raft_commit_index(&core->raft),
        .entries = entries,
        .n_entries = (unsigned)task->count,
    };
    /* The message names the process that wrote the previous entry, so that the follower can detect
     * two leaders in one term. For an old term, only the disk may have that information. */
    sr_term_runs_add(&core->term_runs,
                     (struct sr_term_run){task->prev_term, task->prev_run, task->index - 1});
    /* As in libraft's messages, an uncommitted change of the follower's own vote may be withheld.
     * For example, a demoted voter that alone had the entry would neither campaign nor vote for a
     * shorter log. */
    append.n_entries = sr_core_sendable(core, peer, &append);
    peer->catch_up.prev = task->index - 1;
    peer->catch_up.last = task->index - 1 + append.n_entries;
    peer->catch_up.sent_ms = core->now_ms;
    peer->catch_up.state = SR_CATCH_UP_SENT;
    unsigned at = peer->catch_up.in_flight_count++;
    /* A fetch starts only while the window has space, and only one is awaited at a time. */
    sr_check(at < SR_CORE_CATCH_UP_WINDOW);
    peer->catch_up.in_flight[at].last = peer->catch_up.last;
    peer->catch_up.in_flight[at].sent_ms = core->now_ms;
    sr_core_encode_append(core, peer, &append);
}

/* Treats a failed read, for example for lack of file descriptors, as a batch lost in transit. The
 * timeout in sr_core_catch_up_step then repeats it. */
static void retry_later(const struct sr_core *core, struct sr_core_peer *peer, uint64_t index)
{
    peer->catch_up.prev = peer->catch_up.last = index - 1;
    peer->catch_up.sent_ms = core->now_ms;
    peer->catch_up.state = SR_CATCH_UP_SENT;
}

void sr_core_catch_up_task_done(struct sr_core *core, struct sr_core_task *task)
{
    struct sr_core_peer *peer = sr_core_peer(core, task->member);
    /* During the read, the peer may have been removed, or its catch-up stopped and started
     * again. */
    bool awaited = peer != NULL && peer->catch_up.state == SR_CATCH_UP_FETCHING &&
                   peer->catch_up.ticket == task->ticket;
    if (!awaited || !sr_core_is_leader(core) || core->failed) {
        sr_core_task_free(task);
        return;
    }
    /* A missing entry calls for a snapshot only if it was released and the follower still lacks it.
     * The follower ignores a request for a snapshot that names an entry it already has. */
    if (task->status == SR_NOT_FOUND && task->index > core->persisted) {
        sr_core_catch_up_stop(peer); /* the disk has nothing more to send */
    } else if (task->status == SR_NOT_FOUND && task->index <= peer->catch_up.taken) {
        peer->catch_up.state =
            SR_CATCH_UP_WANTED; /* the in-flight entries have arrived: fetch later ones */
        peer->catch_up.next = peer->catch_up.taken + 1;
    } else if (task->status == SR_NOT_FOUND) {
        need_snapshot(core, peer, task->index);
    } else if (task->status == SR_NO_SPACE || task->status == SR_LIMIT) {
        retry_later(core, peer, task->index);
    } else if (task->status != SR_OK) {
        /* A leader that cannot read its log could never bring the follower up to date. Stopping
         * lets another member lead. */
        sr_err_prefix(&task->err, "failed to read the Raft log for a follower");
        sr_core_fail(core, &task->err);
    } else {
        send_batch(core, peer, task);
    }
    sr_core_task_free(task);
}
