/* SPDX-License-Identifier: Apache-2.0
 *
 * A round of reads on the leader. It notes an index and asks the voters whether its term is still
 * the newest. When a majority says yes, its own reads and those of the followers get that index.
 * reads.c says why that is safe.
 *
 * Until the next tick, further rounds ask only that majority. If one of it fails, the reads wait
 * for that tick.
 */
#include "node/consensus/core/internal.h"
#include "node/consensus/core/reads_internal.h"

static void send_reply(struct sr_core *core, struct sr_core_peer *peer,
                       Strongroom__ReadIndexReply *reply)
{
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_READ_INDEX_REPLY;
    envelope.read_index_reply = reply;
    sr_core_send(core, peer, &envelope, NULL, 0);
}

void sr_core_reads_reject(struct sr_core *core, struct sr_core_peer *peer, uint64_t round)
{
    Strongroom__ReadIndexReply reply = STRONGROOM__READ_INDEX_REPLY__INIT;
    reply.round = round;
    reply.rejected = true;
    send_reply(core, peer, &reply);
}

static uint64_t read_index(struct sr_core *core)
{
    uint64_t commit = raft_commit_index(&core->raft);
    uint64_t floor = sr_core_guard_enabled(core, SR_GUARD_READ_FLOOR) ? core->floor : 0;
    return floor > commit ? floor : commit;
}

static void send_index(struct sr_core *core, struct sr_core_peer *peer, uint64_t index)
{
    sr_check(peer->read_in_flight);
    Strongroom__ReadIndexReply reply = STRONGROOM__READ_INDEX_REPLY__INIT;
    reply.round = peer->read_round;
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
    sr_core_commits_await(peer, index);
    send_reply(core, peer, &reply);
    peer->read_in_flight = false;
}

void sr_core_reads_probe(struct sr_core *core)
{
    sr_check(core->reads.is_in_flight && core->reads.round_leader == 0);
    Strongroom__TermProbe message = STRONGROOM__TERM_PROBE__INIT;
    message.round = core->reads.round;
    message.term = core->reads.term;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_TERM_PROBE;
    envelope.term_probe = &message;
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (!peer->term_confirmed && !peer->skip_probe && sr_core_is_voter(core, peer->id)) {
            sr_core_send(core, peer, &envelope, NULL, 0);
        }
    }
    core->reads.sent_ms = core->now_ms;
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
    reads->started_ms = core->now_ms;
    reads->in_flight = reads->waiting;
    reads->waiting = (struct sr_core_list){0};
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].term_confirmed = false;
        take_request(&core->peers[i]);
    }
    sr_count(&core->metrics->read_rounds, 1);
    sr_core_reads_probe(core);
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
        confirmed += peer == NULL        ? conf->servers[i].id == core->options.self
                     : requester != NULL ? peer == requester
                                         : peer->term_confirmed;
    }
    return confirmed > voters / 2 || !sr_core_guard_enabled(core, SR_GUARD_READ_ROUND);
}

void sr_core_reads_reject_peers(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->read_in_flight) {
            sr_core_reads_reject(core, peer, peer->read_round);
        }
        if (peer->read_waiting) {
            sr_core_reads_reject(core, peer, peer->read_round_waiting);
        }
        peer->read_in_flight = false;
        peer->read_waiting = false;
    }
}

static void finish_round(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->read_in_flight) {
            send_index(core, peer, core->reads.index);
        }
        peer->skip_probe = !peer->term_confirmed;
    }
    sr_core_reads_set_index(core, core->reads.index, NULL);
}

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

void sr_core_reads_leader_step(struct sr_core *core)
{
    sr_check(sr_core_is_leader(core));
    struct sr_core_reads *reads = &core->reads;
    /* sr_core_leadership_update ran earlier in this iteration, so floor is of this term. */
    if (reads->is_in_flight && reads->term != raft_current_term(&core->raft)) {
        sr_core_reads_abort_round(core);
        sr_core_reads_reject_peers(core);
    }
    respond_without_round(core);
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
