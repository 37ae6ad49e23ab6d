/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines the index that must be applied before a linearizable read is served (ReadIndex; Raft
 * thesis, section 6.4). Such a read must see every write that was acknowledged before it began. The
 * local state is not enough even on the leader, which may have been deposed without knowing it. A
 * leader lease would not be safe either, because an election can start before the election timeout
 * (decision 0099). A read can also carry queries and renewals of clients' leases, which need the
 * same proof of leadership (leases.c).
 *
 *   waiting ─► in flight: one round at a time ─► ready: until the index is applied here ─► done
 *
 * On the leader, a round takes the larger of floor and the commit index, and then has the voters
 * confirm that its term is still current. A voter that confirms had not durably voted in a later
 * term when the round started. If a quorum confirms, no other leader can have been elected, or have
 * acknowledged a write, before the round started. The floor (leadership.c) covers writes
 * acknowledged by earlier leaders that the commit index does not include yet. Until the next tick,
 * further rounds probe only the same quorum; if one of its members fails, reads wait for that tick.
 *
 * On a follower, a round is one ReadIndex request to the leader. Reads that arrive during a round
 * wait for the next one, because an index determined before a read started is not valid for it.
 *
 * The request carries the follower's term, which counts as a confirmation for the follower's own
 * reads, since they started before it was sent. If the leader and that follower form a quorum, the
 * leader needs no round for them.
 *
 * An index is valid for one term only. The floor may cover entries that no quorum has. A later
 * leader may replace them, and the log then does not reach that index until the next write. All
 * reads are therefore restarted when the term or leader changes.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* Delay after the presumed leader rejects a request. An immediate retry would only be rejected by
 * the same member. */
#define RETRY_MS 20

static struct sr_read *read_of(struct sr_msg *msg)
{
    return sr_container(msg, struct sr_read, msg);
}

static void complete_read(struct sr_core *core, struct sr_read *read, enum sr_api_error error)
{
    core->env.read_done(core->env.arg, read, error);
}

void sr_core_read(struct sr_core *core, struct sr_read *read)
{
    /* The node is about to stop. Failing the read now lets its client try another node. */
    if (core->failed || core->stepping_down) {
        complete_read(core, read, SR_API_STOPPED);
        return;
    }
    read->deadline_ms = core->env.now_ns(core->env.arg) / 1000000u + SR_REQUEST_TIMEOUT_MS;
    sr_core_list_push(&core->reads.waiting, &read->msg);
}

void sr_core_reads_applied(struct sr_core *core)
{
    struct sr_core_list *ready = &core->reads.ready;
    if (ready->head == NULL) {
        return;
    }
    const struct sr_wait_reading now = sr_wait_clocks_now(core->options.wait_clocks);
    while (ready->head != NULL && read_of(ready->head)->index <= core->applies.applied) {
        read_of(ready->head)->finished = now;
        complete_read(core, read_of(sr_core_list_pop(ready)), SR_API_NONE);
    }
}

/* Assigns @index to all reads of the round. @reply is the leader's, or NULL on the leader. */
static void set_index(struct sr_core *core, uint64_t index, const Strongroom__ReadIndexReply *reply)
{
    sr_check(core->reads.is_in_flight);
    struct sr_core_reads *reads = &core->reads;
    /* Never use a lower index than an earlier round of this term, so that ready stays sorted. A
     * higher index is always safe, because the read then only sees newer data. */
    reads->ready_index = index > reads->ready_index ? index : reads->ready_index;
    const struct sr_wait_reading now = sr_wait_clocks_now(core->options.wait_clocks);
    for (struct sr_msg *msg = sr_core_list_pop(&reads->in_flight); msg != NULL;
         msg = sr_core_list_pop(&reads->in_flight)) {
        read_of(msg)->index = reads->ready_index;
        /* Most reads complete below, and have waited only for the round. */
        if (reads->ready_index > core->applies.applied) {
            sr_wait_mark_set(read_of(msg)->mark, read_of(msg)->sequence, now);
        }
        if (reply == NULL) {
            sr_core_leases_resolve(core, read_of(msg));
        } else {
            sr_core_leases_copy_reply(read_of(msg), reply);
        }
        sr_core_list_push(&reads->ready, msg);
    }
    reads->is_in_flight = false;
    /* The index may be applied already, and on an idle cluster no further entry would complete the
     * reads. */
    sr_core_reads_applied(core);
}

/* Requeues the reads of a failed round. They go to the front, because they are older than the
 * waiting ones, and a follower may not fit all reads into one round. */
static void abort_round(struct sr_core *core)
{
    struct sr_core_reads *reads = &core->reads;
    if (reads->is_in_flight) {
        sr_count(&core->metrics->read_rounds_failed, 1);
    }
    reads->is_in_flight = false;
    sr_core_list_prepend(&reads->waiting, &reads->in_flight);
}

/* ---- rounds on the leader ---- */

static void send_reply(struct sr_core *core, struct sr_core_peer *peer,
                       Strongroom__ReadIndexReply *reply)
{
    Strongroom__Envelope envelope = SR_ENVELOPE(READ_INDEX_REPLY, read_index_reply, reply);
    sr_core_send(core, peer, &envelope, NULL, 0);
}

static void reject_request(struct sr_core *core, struct sr_core_peer *peer, uint64_t round)
{
    Strongroom__ReadIndexReply reply = STRONGROOM__READ_INDEX_REPLY__INIT;
    reply.round = round;
    reply.rejected = true;
    send_reply(core, peer, &reply);
}

/* floor is the last index at this node's election. It takes the place of the thesis's wait for the
 * first commit of the term. */
static uint64_t read_index(struct sr_core *core)
{
    /* sr_core_leadership_update must have set floor for this term. */
    sr_check(core->state == RAFT_LEADER && core->observed_term == raft_current_term(&core->raft));
    /* A follower's commit index may be stale. */
    sr_check(sr_core_is_leader(core));
    uint64_t commit = raft_commit_index(&core->raft);
    uint64_t floor = sr_core_guard_enabled(core, SR_GUARD_READ_FLOOR) ? core->floor : 0;
    return floor > commit ? floor : commit;
}

static void send_index(struct sr_core *core, struct sr_core_peer *peer, uint64_t index)
{
    sr_check(peer->read_in_flight);
    Strongroom__ReadIndexReply reply = STRONGROOM__READ_INDEX_REPLY__INIT;
    reply.round = peer->read_round;
    /* Buffer 0 has the leases to query, and buffer 1 those to renew. Resolving them replaces each
     * ID with the time that is left, so the same buffers form the reply. */
    struct sr_buf *left = peer->leases_in_flight.ids;
    sr_core_lease_queries_resolve(core, &peer->leases_in_flight);
    if (left[0].size + left[1].size > 0) {
        /* The leases were just looked up, so the index must cover everything applied by now.
         * Otherwise the follower could mistake a lease that was just removed for one just
         * granted. */
        index = read_index(core);
    }
    reply.index = index;
    reply.queried = (uint64_t *)(void *)left[0].data;
    reply.n_queried = left[0].size / sizeof(uint64_t);
    reply.renewed = (uint64_t *)(void *)left[1].data;
    reply.n_renewed = left[1].size / sizeof(uint64_t);
    /* The follower cannot apply the index until it learns of its commit, which should not wait for
     * a heartbeat. */
    sr_core_commits_await(peer, index);
    send_reply(core, peer, &reply);
    peer->read_in_flight = false;
}

/* Probes the voters that have not confirmed the term in this round, unless they are skipped. */
static void probe_voters(struct sr_core *core)
{
    sr_check(core->reads.is_in_flight && core->reads.round_leader == 0);
    Strongroom__TermProbe message = STRONGROOM__TERM_PROBE__INIT;
    message.round = core->reads.round;
    message.term = core->reads.term;
    Strongroom__Envelope envelope = SR_ENVELOPE(TERM_PROBE, term_probe, &message);
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (!peer->term_confirmed && !peer->skip_probe && sr_core_is_voter(core, peer->id)) {
            sr_core_send(core, peer, &envelope, NULL, 0);
        }
    }
}

static bool has_waiters(const struct sr_core *core)
{
    bool waits = core->reads.waiting.head != NULL;
    for (size_t i = 0; i < core->peer_count; i++) {
        waits = waits || core->peers[i].read_waiting;
    }
    return waits;
}

/* Moves the peer's waiting request, if any, into the current round. */
static void take_request(struct sr_core_peer *peer)
{
    peer->read_in_flight = peer->read_waiting;
    peer->read_round = peer->read_round_waiting;
    if (peer->read_waiting) {
        /* Swap, so that each buffer keeps one owner, and is reused. */
        struct sr_core_lease_queries before = peer->leases_in_flight;
        peer->leases_in_flight = peer->leases_waiting;
        peer->leases_waiting = before;
    }
    peer->read_waiting = false;
}

static void start_round(struct sr_core *core)
{
    struct sr_core_reads *reads = &core->reads;
    sr_check(!reads->is_in_flight && reads->in_flight.head == NULL); /* one round at a time */
    reads->is_in_flight = true;
    reads->round_leader = 0;
    reads->round++;
    reads->term = raft_current_term(&core->raft);
    reads->index = read_index(core);
    reads->in_flight = reads->waiting;
    reads->waiting = (struct sr_core_list){0};
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].term_confirmed = false;
        take_request(&core->peers[i]);
    }
    sr_count(&core->metrics->read_rounds, 1);
    probe_voters(core);
}

/* Whether this node forms a quorum with @requester or, if that is NULL, with the voters that
 * confirmed this round. */
static bool has_quorum(struct sr_core *core, const struct sr_core_peer *requester)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    unsigned voters = 0;
    unsigned confirmed = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].role != RAFT_VOTER) {
            continue;
        }
        struct sr_core_peer *peer = sr_core_peer(core, conf->servers[i].id);
        voters++;
        /* This node has no peer for itself, and counts only if it is a voter. */
        confirmed += peer == NULL        ? conf->servers[i].id == core->options.self
                     : requester != NULL ? peer == requester
                                         : peer->term_confirmed;
    }
    return confirmed > voters / 2 || !sr_core_guard_enabled(core, SR_GUARD_READ_ROUND);
}

/* Rejects the pending requests of all peers. They then retry with the current leader, instead of
 * waiting for a round that will not finish. */
static void reject_peers(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->read_in_flight) {
            reject_request(core, peer, peer->read_round);
        }
        if (peer->read_waiting) {
            reject_request(core, peer, peer->read_round_waiting);
        }
        peer->read_in_flight = false;
        peer->read_waiting = false;
    }
}

static void finish_round(struct sr_core *core)
{
    /* The quorum has confirmed only the term in which the round began. */
    sr_check(core->reads.term == raft_current_term(&core->raft));
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->read_in_flight) {
            send_index(core, peer, core->reads.index);
        }
        /* The voters that have confirmed are a quorum, so the next round can save the other
         * messages. */
        peer->skip_probe = !peer->term_confirmed;
    }
    set_index(core, core->reads.index, NULL);
}

/* Serves each follower whose request, by naming the current term, completes a quorum with this
 * node. With three voters, that saves a round trip for a voter's reads. */
static void respond_without_round(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->read_waiting && peer->read_term_waiting == raft_current_term(&core->raft) &&
            has_quorum(core, peer)) {
            take_request(peer);
            send_index(core, peer, read_index(core));
        }
    }
}

/* On the leader: finishes a confirmed round, and starts one if reads are waiting. */
static void leader_step(struct sr_core *core)
{
    sr_check(sr_core_is_leader(core));
    struct sr_core_reads *reads = &core->reads;
    /* A round of another term proves nothing about this one. This is only a safeguard:
     * sr_core_reads_term_changed has normally aborted it earlier in this iteration. */
    if (reads->is_in_flight && reads->term != raft_current_term(&core->raft)) {
        abort_round(core);
        reject_peers(core);
    }
    /* A suspended leader has not yet ruled out that another cluster has taken over, so its data may
     * be stale. Lease queries wait briefly for the first commit of the term. Until then, a deposed
     * leader could return and commit the expiry of a lease that this one has renewed. */
    if (core->is_suspended || sr_core_leases_delay_reads(core)) {
        return;
    }
    respond_without_round(core);
    /* Reads that arrived during a round start the next at once. A sole voter is its own quorum, and
     * finishes that round here too, since no reply would trigger another step. */
    for (;;) {
        if (reads->is_in_flight && !has_quorum(core, NULL)) {
            return;
        }
        if (reads->is_in_flight) {
            finish_round(core);
        }
        if (!has_waiters(core)) {
            return;
        }
        start_round(core);
    }
}

/* ---- rounds on a follower ---- */

static bool send_read_index(struct sr_core *core, struct sr_core_peer *leader)
{
    Strongroom__ReadIndex message = STRONGROOM__READ_INDEX__INIT;
    message.round = core->reads.round;
    message.term = raft_current_term(&core->raft);
    struct sr_buf *ids = core->reads.lease_queries.ids;
    message.query = (int64_t *)(void *)ids[0].data;
    message.n_query = ids[0].size / sizeof(int64_t);
    message.renew = (int64_t *)(void *)ids[1].data;
    message.n_renew = ids[1].size / sizeof(int64_t);
    Strongroom__Envelope envelope = SR_ENVELOPE(READ_INDEX, read_index, &message);
    return sr_core_send(core, leader, &envelope, NULL, 0);
}

/* Moves as many reads into the round as fit. Their lease queries are limited, because they share
 * one message. */
static void collect_reads(struct sr_core *core)
{
    struct sr_core_reads *reads = &core->reads;
    sr_buf_clear(&reads->lease_queries.ids[0]);
    sr_buf_clear(&reads->lease_queries.ids[1]);
    while (reads->waiting.head != NULL &&
           sr_core_leases_add_query(core, read_of(reads->waiting.head))) {
        sr_core_list_push(&reads->in_flight, sr_core_list_pop(&reads->waiting));
    }
}

static void follower_step(struct sr_core *core)
{
    struct sr_core_reads *reads = &core->reads;
    struct sr_core_peer *leader = sr_core_peer(core, core->leader);
    if (reads->is_in_flight || reads->waiting.head == NULL || leader == NULL ||
        core->now_ms < reads->retry_after_ms) {
        return;
    }
    reads->round++;
    collect_reads(core);
    if (!send_read_index(core, leader)) {
        sr_core_list_prepend(&reads->waiting, &reads->in_flight);
        return;
    }
    reads->is_in_flight = true;
    reads->round_leader = leader->id;
    sr_count(&core->metrics->read_rounds, 1);
}

void sr_core_reads_step(struct sr_core *core)
{
    if (sr_core_is_leader(core)) {
        leader_step(core);
    } else {
        follower_step(core);
    }
}

/* ---- messages from peers ---- */

/* Queues a peer's ReadIndex request, replacing any earlier one that is still waiting. A follower
 * has one round at a time, so it has abandoned the earlier one. */
void sr_core_reads_handle_request(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__ReadIndex *message)
{
    uint64_t round = message->round;
    if (!sr_core_is_leader(core)) {
        reject_request(core, peer, round);
        return;
    }
    if (peer->read_in_flight && peer->read_round == round) {
        return; /* a retransmission; the current round will respond to it */
    }
    peer->read_waiting = true;
    peer->read_round_waiting = round;
    peer->read_term_waiting = message->term;
    sr_core_lease_queries_set(&peer->leases_waiting, message);
}

void sr_core_reads_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__ReadIndexReply *reply)
{
    struct sr_core_reads *reads = &core->reads;
    /* A reply to an earlier round has an index from before these reads began. */
    if (!reads->is_in_flight || reads->round_leader != peer->id || reads->round != reply->round) {
        return;
    }
    /* Lease results are copied by position, so a reply with too few of them cannot be used. */
    if (reply->rejected || !sr_core_leases_reply_is_complete(core, reply)) {
        abort_round(core);
        reads->retry_after_ms = core->now_ms + RETRY_MS;
        return;
    }
    set_index(core, reply->index, reply);
}

/* Responds immediately, in order with libraft's messages. The term is already durable. A probe that
 * names an entry is not for a read: its sender is polling the members about a log conflict
 * (log_conflict.c). */
void sr_core_reads_handle_probe(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__TermProbe *probe)
{
    if (probe->entry == 0 && core->rollback.is_waiting) {
        /* This node has not ruled out a rollback of its disk, which may have erased a later term.
         * It could then confirm a deposed leader. */
        return;
    }
    Strongroom__TermProbeReply reply = STRONGROOM__TERM_PROBE_REPLY__INIT;
    reply.round = probe->round;
    reply.term = raft_current_term(&core->raft);
    reply.entry = probe->entry;
    reply.entry_term = sr_core_committed_term(core, probe->entry);
    reply.run = sr_term_runs_find(&core->term_runs, probe->run_of_term).run;
    Strongroom__Envelope envelope = SR_ENVELOPE(TERM_PROBE_REPLY, term_probe_reply, &reply);
    sr_core_send(core, peer, &envelope, NULL, 0);
}

void sr_core_reads_handle_probe_reply(struct sr_core *core, struct sr_core_peer *peer,
                                      const Strongroom__TermProbeReply *reply)
{
    const struct sr_core_reads *reads = &core->reads;
    if (reply->entry != 0) {
        sr_core_conflict_handle_reply(core, peer, reply);
    } else if (reads->is_in_flight && reads->round_leader == 0 && reads->round == reply->round &&
               reads->term == reply->term) {
        /* Only a reply to this round counts. An older one may predate a vote for another leader. */
        peer->term_confirmed = true;
    }
}

void sr_core_reads_term_changed(struct sr_core *core)
{
    abort_round(core);
    sr_core_list_prepend(&core->reads.waiting, &core->reads.ready);
    core->reads.ready_index = 0;
    reject_peers(core);
    core->reads.retry_after_ms = 0;
}

/* The request or its reply may have been lost with the link. A read changes no data, so it can
 * simply be requeued. */
void sr_core_reads_link_lost(struct sr_core *core, uint64_t member)
{
    if (core->reads.is_in_flight && core->reads.round_leader == member) {
        abort_round(core);
    }
}

/* ---- timeouts ---- */

/* Fails the reads that have reached their deadline. The error shows the client whether this node
 * lacked a leader. A round continues even if all its local reads expire, and each remaining read
 * keeps its position among the lease results. */
static void expire(struct sr_core *core, struct sr_core_list *list)
{
    struct sr_core_list kept = {0};
    for (struct sr_msg *msg = sr_core_list_pop(list); msg != NULL; msg = sr_core_list_pop(list)) {
        struct sr_read *read = read_of(msg);
        if (read->deadline_ms > core->now_ms) {
            sr_core_list_push(&kept, msg);
        } else {
            complete_read(core, read, core->leader == 0 ? SR_API_NO_LEADER : SR_API_TIMED_OUT);
        }
    }
    *list = kept;
}

/* Retransmits on every tick, since messages can be lost; any response to this round counts. The
 * leader then probes all voters, and so finds out which currently respond fastest. */
void sr_core_reads_tick(struct sr_core *core)
{
    struct sr_core_reads *reads = &core->reads;
    struct sr_core_peer *leader = sr_core_peer(core, reads->round_leader);
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].skip_probe = false;
    }
    if (reads->is_in_flight && reads->round_leader == 0 && sr_core_is_leader(core)) {
        probe_voters(core);
    } else if (reads->is_in_flight && leader != NULL) {
        send_read_index(core, leader);
    }
    expire(core, &reads->waiting);
    expire(core, &reads->in_flight);
    expire(core, &reads->ready);
}

/* Completes every pending read, because the core owns them, and their callers would otherwise get
 * no result. */
void sr_core_reads_close(struct sr_core *core)
{
    struct sr_core_list *lists[] = {&core->reads.waiting, &core->reads.in_flight,
                                    &core->reads.ready};
    for (size_t i = 0; i < 3; i++) {
        for (struct sr_msg *msg = sr_core_list_pop(lists[i]); msg != NULL;
             msg = sr_core_list_pop(lists[i])) {
            complete_read(core, read_of(msg), SR_API_STOPPED);
        }
    }
}
