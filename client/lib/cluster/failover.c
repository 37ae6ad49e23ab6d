/* SPDX-License-Identifier: Apache-2.0
 *
 * Acts on the health of the nodes (rpc/health.c), once per tick and with the mutex. For each
 * connected endpoint, it:
 *
 * 1. detects a stall, from how long the node has had calls without completing one;
 * 2. moves its calls to a better node, if they may be sent twice;
 * 3. starts a probe if one is due;
 * 4. closes the connection if it is drained, or if a new one might reach a better node.
 *
 * Failover is cheap, because the connection stays open and request IDs make retries safe. So the
 * client fails over early and tolerates false positives.
 */
#include "client/lib/cluster/failover.h"

#include "client/lib/cluster/probe.h"
#include "client/lib/cluster/routing.h"
#include "client/lib/rpc/endpoint.h"
#include "client/lib/rpc/health.h"
#include "client/lib/rpc/retry.h"

#define SLOW_MS          100 /* a node that completes no call for this long is probed */
#define DRAIN_TIMEOUT_MS 30000
#define RECONNECT_MS     5000 /* longer than an election */
/* Keeps a stream on a node that has briefly not yet learned of a new leader. */
#define STREAM_GRACE_MS 150

static bool can_fail_over(const struct endpoint *from, const struct call *call)
{
    /* Each failover doubles the timeout, so that a legitimately slow call eventually completes. */
    uint64_t timeout_ms =
        call->failovers == 0 ? 0 : (uint64_t)from->client->silence_ms << call->failovers;
    /* A write without a usable request ID stays, because only this node can still report its
     * outcome. */
    if (call_has(call, CALL_PROBE) || !retry_is_safe(call) ||
        !health_has_lasted(from, call->attempt.sent_ms, timeout_ms)) {
        return false;
    }
    /* A long call is slow by nature, so a stall is no reason to move it. A raw stream that has
     * delivered data cannot be resumed, and moving it would only fail it. */
    if (call_has(call, CALL_LONG)) {
        bool is_lost = call_has(call, CALL_RAW) && call->attempt.has_data;
        return !is_lost &&
               (health_is_unresponsive(from) ||
                (call_has(call, CALL_NEEDS_LEADER) &&
                 health_has_lasted(from, from->node.unhealthy_since_ms, STREAM_GRACE_MS)));
    }
    /* A response that has begun to arrive will complete, unless the node goes silent. */
    return health_is_unresponsive(from) ||
           (!call->attempt.has_data && (health_is_partitioned(from) || health_is_avoided(from)));
}

static void fail_over_calls(struct endpoint *from)
{
    const char *problem = health_describe_problem(from);
    sr_list_each (at, &from->calls) {
        struct call *call = call_of(at);
        const struct endpoint *to = can_fail_over(from, call) ? routing_choose(call) : NULL;
        /* A call moves only to a better node. If all are slow, as under overload, moving calls
         * around would add to the load. */
        if (to != NULL && to != from && !health_is_partitioned(to) &&
            !(health_is_avoided(to) && health_is_good(from))) {
            call->failovers++;
            /* The other node is ready, so there is no reason for a backoff. */
            call->tries = 0;
            retry_broken(call, problem != NULL ? problem : "the attempt timed out");
        }
    }
}

/* A configured address may be a load balancer, which routes a new connection to a ready node. */
static bool should_reconnect(const struct endpoint *endpoint)
{
    const struct strongroom *client = endpoint->client;
    bool should = endpoint->is_configured && health_is_partitioned(endpoint) &&
                  health_has_lasted(endpoint, endpoint->node.unhealthy_since_ms, RECONNECT_MS);
    for (size_t i = 0; should && i < client->endpoint_count; i++) {
        /* As long as one node is healthy, calls have somewhere to go. */
        should = !health_is_good(client->endpoints[i]);
    }
    return should;
}

static void check_endpoint(struct endpoint *endpoint)
{
    sr_check(endpoint->state == ENDPOINT_CONNECTED);
    struct strongroom *client = endpoint->client;
    struct node *node = &endpoint->node;
    /* The node is stalled. The clock restarts, so that it is avoided again if that continues. */
    if (health_has_lasted(endpoint, node->waiting_since_ms, (uint64_t)2 * client->silence_ms)) {
        health_avoid(endpoint);
        node->waiting_since_ms = 0;
    } else if (health_has_lasted(endpoint, node->waiting_since_ms, SLOW_MS)) {
        health_alert(client);
    } else if (node->waiting_since_ms == 0 && endpoint_has_calls_except(endpoint, CALL_LONG)) {
        /* A response has stopped the clock, but other calls are still waiting. */
        node->waiting_since_ms = client->now_ms;
    }
    if (health_is_good(endpoint) || !node->is_probed) {
        node->unhealthy_since_ms = 0;
    } else if (node->unhealthy_since_ms == 0) {
        node->unhealthy_since_ms = client->now_ms;
        health_alert(client);
    }
    if (node->unhealthy_since_ms != 0 || health_is_avoided(endpoint)) {
        fail_over_calls(endpoint);
    }
    probe_tick(endpoint);
    /* After GOAWAY there are no probes, and a stream would keep the connection open forever. */
    if (!connection_accepts_streams(&endpoint->connection) &&
        (!endpoint_has_calls_except(endpoint, CALL_STREAM | CALL_PROBE) ||
         health_has_lasted(endpoint, endpoint->connection.quiet_since_ms, DRAIN_TIMEOUT_MS))) {
        endpoint_fail(endpoint, "the node closed the HTTP/2 session");
    } else if (should_reconnect(endpoint)) {
        endpoint_fail(endpoint, health_describe_problem(endpoint));
    }
}

void failover_tick(struct strongroom *client)
{
    /* This goes backward, because a removal moves the last endpoint into the free slot. */
    for (size_t i = client->endpoint_count; i-- > 0;) {
        struct endpoint *endpoint = client->endpoints[i];
        /* A member that has left may still complete the calls that it has. */
        if (endpoint->is_unlisted && sr_list_is_empty(&endpoint->calls)) {
            endpoint_remove(client, i);
        } else if (endpoint->state == ENDPOINT_CONNECTED) {
            check_endpoint(endpoint);
        } else {
            endpoint_tick(endpoint);
        }
    }
    sr_list_each (at, &client->delayed) {
        if (client->now_ms >= call_of(at)->wake_ms) {
            call_delay(call_of(at), 0);
        }
    }
}
