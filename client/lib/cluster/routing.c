/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends queued calls. For the first call of client.sendable, routing_send does one of four things:
 *
 * - It fails the call, if waiting cannot help, or if sending it could apply a write twice.
 * - It delays the call, if that needs a node, a token, or a decision about the cluster first. The
 *   next tick requeues it, or whatever ends the wait does so earlier.
 * - It sends the call to the best node.
 * - It stops, if that node has no free stream. The remaining calls keep their order, and the
 *   response that frees a stream causes the next iteration.
 *
 * Every attempt of every call but a probe passes through here. So this is where the conditions for
 * a retry are checked last: they may have changed while the call was delayed.
 *
 * It runs in the loop, with the mutex, and only queues frames.
 */
#include "client/lib/cluster/routing.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/core/request_id.h"
#include "client/lib/rpc/attempt.h"
#include "client/lib/rpc/auth.h"
#include "client/lib/rpc/health.h"
#include "client/lib/rpc/retry.h"

#define START_WAIT_MS 500

static bool has_no_choice(const struct strongroom *client)
{
    return client->only_endpoints && client->endpoint_count == 1;
}

/* A raw call to the only node needs just a response to PING. A node without a leader takes seconds
 * to reject a probe, such as that of a failover operator who is not a user. */
static bool is_addressed(const struct endpoint *endpoint, const struct call *call)
{
    return call_has(call, CALL_RAW) && has_no_choice(endpoint->client) &&
           endpoint->node.round_trip_ms != 0 && connection_accepts_streams(&endpoint->connection);
}

/* A standby is far away, and rejects most calls while it lags. */
static bool may_use_standby(const struct endpoint *endpoint, const struct call *call)
{
    /* The application has chosen exactly this node. */
    if (has_no_choice(call->client)) {
        return true;
    }
    if (call_has(call, CALL_STALE)) {
        return endpoint->node.is_in_region;
    }
    if (call_has(call, CALL_RAW)) {
        return call->client->only_endpoints;
    }
    return call_has(call, CALL_LOGIN) || !call_has(call, CALL_NEEDS_LEADER);
}

/* Ranks an endpoint; higher is better. Each criterion takes precedence over all later ones. */
static unsigned rank(const struct endpoint *endpoint, const struct call *call)
{
    const struct node *node = &endpoint->node;
    const bool reasons[] = {
        /* A successor reveals itself only after a login. Other calls need a verified node. */
        node->id != 0 || (endpoint->was_member && call->client->replacement.follows_takeovers),
        !health_is_partitioned(endpoint),
        !node->is_learner || (node->is_standby && call_has(call, CALL_STALE)),
        !health_is_avoided(endpoint),
        node->id != 0, /* verified to belong to our cluster */
        !endpoint->is_unlisted,
        node->is_in_region && call_has(call, CALL_STALE),
        node->is_leader && call_has(call, CALL_TO_LEADER),
        node->is_in_zone,
        /* A follower would have to contact the leader. Streams and stale reads are spread out. */
        node->is_leader && call_has(call, CALL_NEEDS_LEADER) && !call_has(call, CALL_STREAM),
    };
    /* Each criterion is one bit, with the first as the highest. */
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        sum = sum << 1 | reasons[i];
    }
    return sum << 8 | endpoint->tiebreaker;
}

struct endpoint *routing_choose(const struct call *call)
{
    struct endpoint *best = NULL;
    for (size_t i = 0; i < call->client->endpoint_count; i++) {
        struct endpoint *endpoint = call->client->endpoints[i];
        /* A node that has not shown its cluster ID could belong to another cluster. It may get a
         * login, because it may not show the ID without one. */
        bool is_unverified =
            endpoint->node.id == 0 && call->client->cluster_id != 0 && !call_has(call, CALL_LOGIN);
        if ((health_is_usable(endpoint) || is_addressed(endpoint, call)) && !is_unverified &&
            (!endpoint->node.is_standby || may_use_standby(endpoint, call)) &&
            (best == NULL || rank(endpoint, call) > rank(best, call))) {
            best = endpoint;
        }
    }
    return best;
}

void routing_fail(struct call *call, enum strongroom_code code, const char *what)
{
    const struct strongroom *client = call->client;
    /* "deadline exceeded" alone would not distinguish a wrong certificate from an election. */
    char problems[CALL_MESSAGE_BYTES] = "";
    size_t used = 0;
    for (size_t i = 0; i < client->endpoint_count && used < sizeof(problems); i++) {
        const char *problem = health_describe_problem(client->endpoints[i]);
        if (problem != NULL) {
            used += (size_t)snprintf(problems + used, sizeof(problems) - used, "; %s: %s",
                                     client->endpoints[i]->address.url, problem);
        }
    }
    call_fail(call, code, "%s%s%s%s%s%s%s", what,
              auth_awaits_renewal(call) ? " while waiting for an identity token" : "",
              client->login.is_awaited ? " while waiting for the login" : "",
              call->message[0] != 0 ? "; the last attempt: " : "", call->message, problems,
              client->renewal.probe_rejection);
}

/* ---- Sending ---- */

static bool have_all_failed(const struct strongroom *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (client->endpoints[i]->failures == 0) {
            return false;
        }
    }
    return true;
}

/* The result keeps its request ID. Without one, Python would take a repeat for a new write. */
static void fail_for_other_cluster(struct call *call)
{
    call_fail(call, STRONGROOM_OUTCOME_UNKNOWN,
              "the write was sent to another cluster, and this one may have its effect without its "
              "request ID; check the state before you make the call again");
}

static void send_to(struct endpoint *endpoint, struct call *call)
{
    /* Until an attempt may have taken effect, each gets a new ID, which has the whole time for
     * deduplication ahead of it. From then on, the ID and the cluster are fixed. */
    if (!call->outcome_unknown) {
        call->cluster_mark = (uint32_t)call->client->cluster_id;
    }
    if (endpoint->node.is_etcd) {
        request_id_clear(call);
    } else if (call_has(call, CALL_HAS_ID) && !call->outcome_unknown) {
        request_id_make(call);
    }
    /* routing_send has checked this too, but before the ID was cleared for etcd. */
    if (call->outcome_unknown && !retry_is_safe(call)) {
        call_fail(call, STRONGROOM_OUTCOME_UNKNOWN, "etcd does not support request IDs");
    } else {
        attempt_send(endpoint, call);
    }
}

/* Whether @call is a write that an earlier, canceled one could still overwrite (cancel.c). */
static bool follows_cancellation(struct call *call)
{
    struct strongroom *client = call->client;
    if (!call_has(call, CALL_CHANGES) || call_has(call, CALL_CANCELS)) {
        return false;
    }
    /* A write waits only for cancellations that are older than its first routing. Otherwise a
     * steady series of them could hold it back forever. */
    call->order = call->order != 0 ? call->order : ++client->last_order;
    return !sr_list_is_empty(&client->cancellations) &&
           sr_container(client->cancellations.next, struct call, cancel_link)->order < call->order;
}

/* Whether @call is a write of a new client, one of whose endpoints may be about to report a
 * successor of the first cluster. It does not wait if that would use up its time, or each short
 * command would fail while an endpoint is silent. */
static bool awaits_first_probes(const struct call *call)
{
    const struct strongroom *client = call->client;
    uint64_t end_ms = client->bound_ms + START_WAIT_MS;
    if (!call_has(call, CALL_CHANGES | CALL_TO_LEADER) || client->cluster_id == 0 ||
        client->now_ms >= end_ms || call->deadline_ms < end_ms + START_WAIT_MS) {
        return false;
    }
    bool awaits = client->replacement.successor_id != 0;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        const struct endpoint *endpoint = client->endpoints[i];
        awaits |= endpoint->is_configured && !endpoint->node.is_probed && endpoint->failures == 0;
    }
    return awaits;
}

void routing_send(struct strongroom *client)
{
    while (!sr_list_is_empty(&client->sendable)) {
        struct call *call = call_of(client->sendable.next);
        sr_check(call->state == CALL_QUEUED && !call_has(call, CALL_PROBE));
        struct endpoint *endpoint = routing_choose(call);
        bool needs_token = client->login.is_awaited && !call_has(call, CALL_URGENT);
        /* While a replacement is suspected, only a login is sent, which may reveal a successor. */
        bool may_be_replaced = client->replacement.suspected_ms != 0 && !call_has(call, CALL_LOGIN);
        /* After a promotion, a fence can pass although another client holds the lock
         * (api/lock.c). */
        bool may_be_fenced = call->fence != NULL && client->replacement.lock_checks > 0;
        /* A new client does not know yet whether a repeat is for its cluster. */
        bool needs_cluster =
            client->cluster_id == 0 && call->outcome_unknown && call_has(call, CALL_ONE_CLUSTER);
        if (client->replacement.is_replaced && !call_has(call, CALL_LOGIN)) {
            call_fail(call, STRONGROOM_REPLACED, "%s", client->replacement.message);
        } else if (client->now_ms >= call->deadline_ms) {
            /* The tick may not have seen it yet. Sending a write now would turn a clean timeout
             * into an unknown outcome. */
            routing_fail(call, STRONGROOM_TIMEOUT, "deadline exceeded");
        } else if (call->outcome_unknown && !retry_is_safe(call)) {
            call_fail(call, STRONGROOM_OUTCOME_UNKNOWN,
                      "the request ID may have expired, or belongs to another certificate");
        } else if (request_id_is_for_other_cluster(call)) {
            fail_for_other_cluster(call);
        } else if ((call->flags & STRONGROOM_FAIL_FAST) != 0 && have_all_failed(client)) {
            /* A node that is still being connected for the first time does not count as failed. */
            routing_fail(call, STRONGROOM_UNAVAILABLE, "no node can be reached");
        } else if (auth_lacks_token(client) && !auth_awaits_renewal(call)) {
            call_fail(call, STRONGROOM_UNAUTHENTICATED, "failed to get an identity token: %s",
                      client->renewal.failure.text);
        } else if (needs_token && client->login.rejection[0] != 0 &&
                   !call_has(call, CALL_CANCELS)) {
            /* A cancellation waits instead, or writes with a corrected password could overtake the
             * canceled one. */
            call->error = client->login.error;
            call_fail(call, STRONGROOM_UNAUTHENTICATED, "%s", client->login.rejection);
        } else if (endpoint == NULL || needs_token || auth_awaits_renewal(call) ||
                   may_be_replaced || may_be_fenced || follows_cancellation(call) ||
                   needs_cluster || awaits_first_probes(call)) {
            call_delay(call, 1);
        } else if (connection_has_capacity(&endpoint->connection)) {
            send_to(endpoint, call);
        } else {
            return;
        }
    }
}
