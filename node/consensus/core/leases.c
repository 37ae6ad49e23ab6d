/* SPDX-License-Identifier: Apache-2.0
 *
 * Expires and renews leases on the leader. As in etcd, a lease deletes its keys unless a client
 * renews it within its TTL. Clients build locks on that, so a lease must never expire before the
 * time that a renewal has promised. Only the leader's timers count, and an expiry is a command in
 * the log, so that all members delete the keys at the same point.
 *
 * A renewal needs no log entry. It is attached to a read round, which also proves that this node
 * was the leader when the round started (reads.c). Any later leader was therefore elected after the
 * client's request, and a new leader restarts the TTL of every lease. Either way, the lease lasts
 * for its full TTL from the time of the request.
 *
 * Once the leader has proposed to expire a lease, it no longer renews that lease in this term. In
 * any other term the proposal has no effect (storage/state/lease/lease.c), and if it is already in
 * the log, the later leader's read index covers it. So a lease that is about to expire is never
 * reported as alive.
 *
 * A deposed leader can also have an expiry in its own log only, and commit it when it is elected
 * again. An entry that is committed in the current term rules that out. Until there is one, the
 * leader delays lease queries briefly, and then promises no time, so that renewals are retried.
 */
#include <string.h>

#include "base/clock.h"
#include "node/consensus/core/internal.h"
#include "proto/command.h"

/* After this time, the proposal has been applied or has timed out. A lease that still exists then
 * is proposed again. */
#define EXPIRE_RETRY_MS (SR_REQUEST_TIMEOUT_MS + 1000)

void sr_core_proposal_done(struct sr_core *core, struct sr_proposal *proposal)
{
    /* Origin 0 marks the expiries of this file. The environment has not counted them among its
     * pending proposals, and must not subtract them. */
    if (proposal->origin != 0) {
        core->env.proposal_done(core->env.arg, proposal);
        return;
    }
    core->leases_expiring--;
    sr_proposal_free(proposal);
}

/* Proposes the expiry of @lease. The result is ignored, because a lease that survives is found
 * again after EXPIRE_RETRY_MS. */
static void expire_lease(struct sr_core *core, const struct sr_lease *lease)
{
    Strongroom__LeaseExpiry expiry = STRONGROOM__LEASE_EXPIRY__INIT;
    expiry.id = lease->id;
    /* A client can reuse the ID. The number keeps a late expiry from removing the new lease. */
    expiry.number = lease->number;
    /* The proposal may be retried under a later leader, which may have renewed the lease. The term
     * makes it void there. */
    expiry.term = core->observed_term;
    Strongroom__LeaseChange change = SR_LEASE_CHANGE(EXPIRE, expire, &expiry);
    Strongroom__Command command = SR_COMMAND(LEASE, lease, &change);
    /* A forwarded command whose reply was lost is recognized in the log by its contents, so each
     * attempt must differ. */
    command.sequence = ++core->leases_expired;
    /* Apply must not read a clock, so each command carries its time. */
    command.wall_ms = core->env.wall_ms(core->env.arg);
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    sr_check(sr_command_pack(&command, &proposal->command) == SR_API_NONE);
    /* Count first, because a rejection calls sr_core_proposal_done before the call returns. */
    core->leases_expiring++;
    sr_core_propose(core, proposal);
}

void sr_core_leases_tick(struct sr_core *core)
{
    /* The size only bounds the stack: the loop below repeats while the array comes back full. */
    struct sr_lease found[64];
    struct sr_store *store = core->options.store;
    /* libraft may have won an election that the core has not processed yet. The TTLs are then not
     * restarted, and renewed leases would appear expired. Conversely, core->state can still show a
     * leader that libraft has deposed, so both are checked. */
    if (store == NULL || core->state != RAFT_LEADER || !sr_core_is_leader(core)) {
        return;
    }
    size_t count = 0;
    do {
        /* Expiries bypass the limit on clients' proposals. This limit keeps a mass expiry from
         * filling the queue; the rest follow in later ticks. */
        size_t capacity = core->leases_expiring < SR_LEASES_EXPIRED_MAX
                              ? SR_LEASES_EXPIRED_MAX - core->leases_expiring
                              : 0;
        capacity = capacity < 64 ? capacity : 64;
        count = sr_leases_find_expired(store, core->now_ms, EXPIRE_RETRY_MS, found, capacity);
        for (size_t i = 0; i < count; i++) {
            expire_lease(core, &found[i]);
        }
    } while (count == 64);
}

void sr_core_leases_promote(struct sr_core *core)
{
    if (core->options.store != NULL && sr_core_guard_enabled(core, SR_GUARD_LEASES)) {
        /* The previous leader's renewals are unknown here. So each lease gets its full TTL again,
         * plus one election timeout, as in etcd. */
        sr_leases_promote(core->options.store, core->now_ms + core->options.election_timeout_ms);
    }
}

static bool has_committed_in_term(const struct sr_core *core)
{
    return sr_core_term_of(core, core->raft.commit_index) == core->observed_term;
}

bool sr_core_leases_delay_reads(struct sr_core *core)
{
    bool has_queries = false;
    /* The delay also holds up ordinary reads, which share the round, so it is bounded, and applies
     * only if a lease query is waiting. Ending it early is safe, because query_lease then promises
     * no time. */
    if (core->now_ms - core->progress.elected_ms >= core->options.election_timeout_ms ||
        has_committed_in_term(core)) {
        return false;
    }
    for (struct sr_msg *msg = core->reads.waiting.head; msg != NULL && !has_queries;
         msg = msg->next) {
        has_queries = sr_container(msg, struct sr_read, msg)->lease_count > 0;
    }
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_buf *ids = core->peers[i].leases_waiting.ids;
        has_queries |= core->peers[i].read_waiting && ids[0].size + ids[1].size > 0;
    }
    return has_queries;
}

/* Returns the milliseconds for which the lease is guaranteed to last, or SR_LEASE_UNKNOWN if this
 * node does not have it, possibly because its grant is not applied yet. */
static uint64_t query_lease(struct sr_core *core, int64_t id, bool renews)
{
    struct sr_store *store = core->options.store;
    if (!has_committed_in_term(core)) {
        /* An expiry in a deposed leader's log could still be committed. */
        return 0;
    }
    /* Only tests run the core without a store. */
    if (store == NULL) {
        return SR_LEASE_UNKNOWN;
    }
    return renews ? sr_lease_renew(store, id, core->now_ms)
                  : sr_lease_remaining_ms(store, id, core->now_ms);
}

/* ---- queries from local clients ---- */

void sr_core_leases_resolve(struct sr_core *core, struct sr_read *read)
{
    for (size_t i = 0; i < read->lease_count; i++) {
        read->leases[i].left_ms = query_lease(core, read->leases[i].id, read->renews);
    }
}

bool sr_core_leases_add_query(struct sr_core *core, struct sr_read *read)
{
    struct sr_core_lease_queries *lease_queries = &core->reads.lease_queries;
    /* ids[0] holds the leases to query, and ids[1] those to renew. */
    struct sr_buf *ids = &lease_queries->ids[read->renews];
    size_t count = (lease_queries->ids[0].size + lease_queries->ids[1].size) / sizeof(int64_t);
    /* A round's queries must fit in one message. A read that exceeds the limit waits for the next
     * round. */
    if (read->lease_count > 0 && count + read->lease_count > SR_LEASE_QUERIES_MAX) {
        return false;
    }
    /* The reply has no IDs, only results in the order of the request. */
    read->position = ids->size / sizeof(int64_t);
    for (size_t i = 0; i < read->lease_count; i++) {
        sr_buf_append(ids, &read->leases[i].id, sizeof(int64_t));
    }
    return true;
}

/* sr_core_leases_copy_reply indexes the reply's arrays, so a short reply must not reach it. */
bool sr_core_leases_reply_is_complete(const struct sr_core *core,
                                      const Strongroom__ReadIndexReply *reply)
{
    const struct sr_core_lease_queries *lease_queries = &core->reads.lease_queries;
    return reply->n_queried * sizeof(int64_t) == lease_queries->ids[0].size &&
           reply->n_renewed * sizeof(int64_t) == lease_queries->ids[1].size;
}

void sr_core_leases_copy_reply(struct sr_read *read, const Strongroom__ReadIndexReply *reply)
{
    for (size_t i = 0; i < read->lease_count; i++) {
        const uint64_t *left_ms = read->renews ? reply->renewed : reply->queried;
        read->leases[i].left_ms = left_ms[read->position + i];
    }
}

/* ---- queries from other members ---- */

void sr_core_lease_queries_set(struct sr_core_lease_queries *lease_queries,
                               const Strongroom__ReadIndex *message)
{
    /* A follower has one round at a time, so its new request replaces any earlier one. */
    sr_buf_clear(&lease_queries->ids[0]);
    sr_buf_clear(&lease_queries->ids[1]);
    /* Only a faulty peer exceeds the limit. It gets a reply without results. */
    if (message->n_query + message->n_renew <= SR_LEASE_QUERIES_MAX) {
        sr_buf_append(&lease_queries->ids[0], message->query, message->n_query * sizeof(int64_t));
        sr_buf_append(&lease_queries->ids[1], message->renew, message->n_renew * sizeof(int64_t));
    }
}

/* Replaces each ID with its result, which has the same size. So call this only once for a
 * request. */
void sr_core_lease_queries_resolve(struct sr_core *core,
                                   struct sr_core_lease_queries *lease_queries)
{
    for (int renews = 0; renews < 2; renews++) {
        struct sr_buf *ids = &lease_queries->ids[renews];
        for (size_t at = 0; at < ids->size; at += sizeof(int64_t)) {
            int64_t id = 0;
            memcpy(&id, ids->data + at, sizeof(id));
            uint64_t left_ms = query_lease(core, id, renews != 0);
            memcpy(ids->data + at, &left_ms, sizeof(left_ms));
        }
    }
}

void sr_core_lease_queries_close(struct sr_core_lease_queries *lease_queries)
{
    sr_buf_close(&lease_queries->ids[0]);
    sr_buf_close(&lease_queries->ids[1]);
}
