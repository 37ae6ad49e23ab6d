/* SPDX-License-Identifier: Apache-2.0
 *
 * Ranks nodes and fails calls over. A node can fail without closing its connection in three ways:
 *
 *    unresponsive  no reply to PING: its process, machine, or network hangs
 *    partitioned   it responds, but has no leader, an old term, or a revision that does not advance
 *    stalled       it reports that it is healthy, but completes no call: its disk hangs
 *
 * Failover is cheap, because the connection stays open and request IDs make retries safe. So the
 * client fails over early and tolerates false positives.
 */
#include "client/lib/routing.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/loop.h"
#include "client/lib/probe.h"
#include "client/lib/request_id.h"
#include "client/lib/retry.h"

#define SLOW_MS          100 /* a node that completes no call for this long is probed */
#define ALERT_MS         600
#define DRAIN_TIMEOUT_MS 30000
#define RECONNECT_MS     5000 /* longer than an election */
#define START_WAIT_MS    500
#define AVOID_MS         2000
/* Keeps a stream on a node that has briefly not yet learned of a new leader. */
#define STREAM_GRACE_MS 150

static bool has_lasted(const struct endpoint *endpoint, uint64_t since_ms, uint64_t ms)
{
    return since_ms != 0 &&
           endpoint->client->now_ms - since_ms >= ms + 2 * endpoint->node.round_trip_ms;
}

static bool is_unresponsive(const struct endpoint *endpoint)
{
    return endpoint->probe != NULL &&
           has_lasted(endpoint, endpoint->node.quiet_since_ms, endpoint->client->silence_ms);
}

static bool is_partitioned(const struct endpoint *endpoint)
{
    const struct node *node = &endpoint->node;
    return node->is_leaderless || node->is_stuck ||
           (node->term != 0 && node->term < endpoint->client->term);
}

static bool is_usable(const struct endpoint *endpoint)
{
    return endpoint->node.is_probed && !is_unresponsive(endpoint) &&
           connection_accepts_calls(endpoint);
}

static bool has_no_choice(const struct strongroom *client)
{
    return client->only_endpoints && client->endpoint_count == 1;
}

/* A raw call to the only node needs just a response to PING. A node without a leader takes seconds
 * to reject a probe, such as that of a failover operator who is not a user. */
static bool is_addressed(const struct endpoint *endpoint, const struct call *call)
{
    return call_has(call, CALL_RAW) && has_no_choice(endpoint->client) &&
           endpoint->node.round_trip_ms != 0 && connection_accepts_calls(endpoint);
}

static bool is_avoided(const struct endpoint *endpoint)
{
    return endpoint->client->now_ms < endpoint->node.avoid_until_ms;
}

bool routing_is_healthy(const struct endpoint *endpoint)
{
    return is_usable(endpoint) && !is_partitioned(endpoint);
}

/* A standby is far away, and rejects most calls while it lags. */
static bool may_use_standby(const struct endpoint *endpoint, const struct call *call)
{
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
        !is_partitioned(endpoint),
        !node->is_learner || (node->is_standby && call_has(call, CALL_STALE)),
        !is_avoided(endpoint),
        node->id != 0, /* verified to belong to our cluster */
        !endpoint->is_unlisted,
        node->is_in_region && call_has(call, CALL_STALE),
        node->is_leader && call_has(call, CALL_TO_LEADER),
        node->is_in_zone,
        /* A follower would have to contact the leader. Streams and stale reads are spread out. */
        node->is_leader && call_has(call, CALL_NEEDS_LEADER) && !call_has(call, CALL_STREAM),
    };
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        sum = sum << 1 | reasons[i];
    }
    return sum << 8 | endpoint->tiebreaker;
}

static struct endpoint *choose(const struct call *call)
{
    struct endpoint *best = NULL;
    for (size_t i = 0; i < call->client->endpoint_count; i++) {
        struct endpoint *endpoint = call->client->endpoints[i];
        bool is_unverified =
            endpoint->node.id == 0 && call->client->cluster_id != 0 && !call_has(call, CALL_LOGIN);
        if ((is_usable(endpoint) || is_addressed(endpoint, call)) && !is_unverified &&
            (!endpoint->node.is_standby || may_use_standby(endpoint, call)) &&
            (best == NULL || rank(endpoint, call) > rank(best, call))) {
            best = endpoint;
        }
    }
    return best;
}

static const char *describe_problem(const struct endpoint *endpoint)
{
    return endpoint->failures > 0                                   ? endpoint->failure
           : endpoint->state == ENDPOINT_RESOLVING                  ? "resolving the host name"
           : token_is_missing(endpoint->client)                     ? NULL
           : !endpoint->node.is_probed || is_unresponsive(endpoint) ? "not responding"
           : !connection_accepts_calls(endpoint)                    ? "shutting down"
           : endpoint->node.is_stuck                                ? "lagging"
           : is_partitioned(endpoint)                               ? "no leader"
           : !connection_has_capacity(endpoint)                     ? "too many concurrent calls"
           : endpoint->node.is_standby ? "a standby, for stale reads from its region only"
                                       : NULL;
}

void routing_fail(struct call *call, enum strongroom_code code, const char *what)
{
    const struct strongroom *client = call->client;
    char problems[CALL_MESSAGE_BYTES] = "";
    size_t used = 0;
    for (size_t i = 0; i < client->endpoint_count && used < sizeof(problems); i++) {
        const char *problem = describe_problem(client->endpoints[i]);
        if (problem != NULL) {
            used += (size_t)snprintf(problems + used, sizeof(problems) - used, "; %s: %s",
                                     client->endpoints[i]->address.url, problem);
        }
    }
    call_fail(call, code, "%s%s%s%s%s%s%s", what,
              token_is_awaited(call) ? " while waiting for an identity token" : "",
              client->login.is_awaited ? " while waiting for the login" : "",
              call->message[0] != 0 ? "; the last attempt: " : "", call->message, problems,
              client->renewal.probe_rejection);
}

/* ---- Sending ---- */

void routing_delay(struct call *call, uint64_t ms)
{
    struct strongroom *client = call->client;
    sr_check(call->state == CALL_QUEUED);
    call->wake_ms = client->now_ms + ms;
    sr_list_remove(&call->link);
    if (ms == 0) {
        call_make_sendable(call);
    } else {
        sr_list_append(&client->delayed, &call->link);
    }
}

void routing_wake_delayed(struct strongroom *client)
{
    sr_list_each (at, &client->delayed) {
        routing_delay(call_of(at), 0);
    }
}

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
    if (!call->outcome_unknown) {
        call->cluster_mark = (uint32_t)call->client->cluster_id;
    }
    if (endpoint->node.is_etcd) {
        request_id_clear(call);
    } else if (call_has(call, CALL_HAS_ID) && !call->outcome_unknown) {
        request_id_make(call);
    }
    if (call->outcome_unknown && !retry_is_safe(call)) {
        call_fail(call, STRONGROOM_OUTCOME_UNKNOWN, "etcd does not support request IDs");
    } else {
        connection_send(endpoint, call);
    }
}

/* Whether @call is a write that an earlier, canceled one could still overwrite (cancel.c). */
static bool follows_cancellation(struct call *call)
{
    struct strongroom *client = call->client;
    if (!call_has(call, CALL_CHANGES) || call_has(call, CALL_CANCELS)) {
        return false;
    }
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
    login_begin(client);
    token_renew_if_due(client);
    while (!sr_list_is_empty(&client->sendable)) {
        struct call *call = call_of(client->sendable.next);
        struct endpoint *endpoint = choose(call);
        bool needs_token = client->login.is_awaited && !call_has(call, CALL_URGENT);
        bool may_be_replaced = client->replacement.suspected_ms != 0 && !call_has(call, CALL_LOGIN);
        bool may_be_fenced = call->fence != NULL && client->replacement.lock_checks > 0;
        /* A new client does not know yet whether a repeat is for its cluster. */
        bool needs_cluster =
            client->cluster_id == 0 && call->outcome_unknown && call_has(call, CALL_ONE_CLUSTER);
        if (client->replacement.is_replaced && !call_has(call, CALL_LOGIN)) {
            call_fail(call, STRONGROOM_REPLACED, "%s", client->replacement.message);
        } else if (client->now_ms >= call->deadline_ms) {
            routing_fail(call, STRONGROOM_TIMEOUT, "deadline exceeded");
        } else if (call->outcome_unknown && !retry_is_safe(call)) {
            call_fail(call, STRONGROOM_OUTCOME_UNKNOWN,
                      "the request ID may have expired, or belongs to another certificate");
        } else if (request_id_is_for_other_cluster(call)) {
            fail_for_other_cluster(call);
        } else if ((call->flags & STRONGROOM_FAIL_FAST) != 0 && have_all_failed(client)) {
            routing_fail(call, STRONGROOM_UNAVAILABLE, "no node can be reached");
        } else if (token_is_missing(client) && !token_is_awaited(call)) {
            call_fail(call, STRONGROOM_UNAUTHENTICATED, "failed to get an identity token: %s",
                      client->renewal.failure.text);
        } else if (needs_token && client->login.rejection[0] != 0 &&
                   !call_has(call, CALL_CANCELS)) {
            /* A cancellation waits instead, or writes with a corrected password could overtake the
             * canceled one. */
            call->error = client->login.error;
            call_fail(call, STRONGROOM_UNAUTHENTICATED, "%s", client->login.rejection);
        } else if (endpoint == NULL || needs_token || token_is_awaited(call) || may_be_replaced ||
                   may_be_fenced || follows_cancellation(call) || needs_cluster ||
                   awaits_first_probes(call)) {
            routing_delay(call, 1);
        } else if (connection_has_capacity(endpoint)) {
            send_to(endpoint, call);
        } else {
            return;
        }
    }
}

/* ---- Failover ---- */

void routing_alert(struct strongroom *client)
{
    if (client->now_ms >= client->alert_until_ms) {
        client->alert_since_ms = client->now_ms;
    }
    client->alert_until_ms = client->now_ms + ALERT_MS;
    loop_use_fast_tick(client);
}

void routing_avoid(struct endpoint *endpoint)
{
    endpoint->node.avoid_until_ms = endpoint->client->now_ms + AVOID_MS;
}

static bool can_fail_over(const struct endpoint *from, const struct call *call)
{
    /* Each failover doubles the timeout, so that a legitimately slow call eventually completes. */
    uint64_t timeout_ms =
        call->failovers == 0 ? 0 : (uint64_t)from->client->silence_ms << call->failovers;
    if (call_has(call, CALL_PROBE) || !retry_is_safe(call) ||
        !has_lasted(from, call->attempt.sent_ms, timeout_ms)) {
        return false;
    }
    if (call_has(call, CALL_LONG)) {
        bool is_lost = call_has(call, CALL_RAW) && call->attempt.has_data;
        return !is_lost && (is_unresponsive(from) ||
                            (call_has(call, CALL_NEEDS_LEADER) &&
                             has_lasted(from, from->node.unhealthy_since_ms, STREAM_GRACE_MS)));
    }
    return is_unresponsive(from) ||
           (!call->attempt.has_data && (is_partitioned(from) || is_avoided(from)));
}

static void fail_over_calls(struct endpoint *from)
{
    const char *problem = describe_problem(from);
    sr_list_each (at, &from->connection.calls) {
        struct call *call = call_of(at);
        const struct endpoint *to = can_fail_over(from, call) ? choose(call) : NULL;
        if (to != NULL && to != from && !is_partitioned(to) &&
            !(is_avoided(to) && routing_is_healthy(from))) {
            call->failovers++;
            call->tries = 0;
            retry_broken(call, problem != NULL ? problem : "the attempt timed out");
        }
    }
}

bool routing_has_calls_except(struct endpoint *endpoint, unsigned traits)
{
    sr_list_each (at, &endpoint->connection.calls) {
        if (!call_has(call_of(at), traits)) {
            return true;
        }
    }
    return false;
}

/* A configured address may be a load balancer, which routes a new connection to a ready node. */
static bool should_reconnect(const struct endpoint *endpoint)
{
    const struct strongroom *client = endpoint->client;
    bool should = endpoint->is_configured && is_partitioned(endpoint) &&
                  has_lasted(endpoint, endpoint->node.unhealthy_since_ms, RECONNECT_MS);
    for (size_t i = 0; should && i < client->endpoint_count; i++) {
        should = !routing_is_healthy(client->endpoints[i]);
    }
    return should;
}

static void check_endpoint(struct endpoint *endpoint)
{
    struct strongroom *client = endpoint->client;
    struct node *node = &endpoint->node;
    if (has_lasted(endpoint, node->waiting_since_ms, (uint64_t)2 * client->silence_ms)) {
        routing_avoid(endpoint);
        node->waiting_since_ms = 0;
    } else if (has_lasted(endpoint, node->waiting_since_ms, SLOW_MS)) {
        routing_alert(client);
    } else if (node->waiting_since_ms == 0 && routing_has_calls_except(endpoint, CALL_LONG)) {
        node->waiting_since_ms = client->now_ms;
    }
    if (routing_is_healthy(endpoint) || !node->is_probed) {
        node->unhealthy_since_ms = 0;
    } else if (node->unhealthy_since_ms == 0) {
        node->unhealthy_since_ms = client->now_ms;
        routing_alert(client);
    }
    if (node->unhealthy_since_ms != 0 || is_avoided(endpoint)) {
        fail_over_calls(endpoint);
    }
    probe_tick(endpoint);
    /* After GOAWAY there are no probes, and a stream would keep the connection open forever. */
    if (!connection_accepts_calls(endpoint) &&
        (!routing_has_calls_except(endpoint, CALL_STREAM | CALL_PROBE) ||
         has_lasted(endpoint, node->quiet_since_ms, DRAIN_TIMEOUT_MS))) {
        endpoint_fail(endpoint, "the node closed the HTTP/2 session");
    } else if (should_reconnect(endpoint)) {
        endpoint_fail(endpoint, describe_problem(endpoint));
    }
}

void routing_tick(struct strongroom *client)
{
    for (size_t i = client->endpoint_count; i-- > 0;) {
        struct endpoint *endpoint = client->endpoints[i];
        if (endpoint->is_unlisted && sr_list_is_empty(&endpoint->connection.calls)) {
            endpoint_remove(client, i);
        } else if (endpoint->state == ENDPOINT_CONNECTED) {
            check_endpoint(endpoint);
        } else {
            endpoint_tick(endpoint);
        }
    }
    sr_list_each (at, &client->delayed) {
        if (client->now_ms >= call_of(at)->wake_ms) {
            routing_delay(call_of(at), 0);
        }
    }
}
