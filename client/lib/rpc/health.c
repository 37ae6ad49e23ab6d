/* SPDX-License-Identifier: Apache-2.0
 *
 * Assesses the health of nodes. A node can fail without closing its connection in three ways:
 *
 *     unresponsive  no reply to PING: its process, machine, or network hangs
 *     partitioned   it responds, but has no leader, an old term, or a revision that does not
 * advance stalled       it reports that it is healthy, but completes no call: its disk hangs
 *
 * The first two are computed from struct node whenever they are needed, so they end as soon as the
 * evidence does. Nothing but a call can show that a stall is over, so a stalled node is avoided
 * for a fixed time, and then tried again.
 *
 * This file sends nothing and changes no call. It runs with the mutex.
 */
#include "client/lib/rpc/health.h"

#include "client/lib/rpc/auth.h"

#define ALERT_MS 600
#define AVOID_MS 2000

bool health_has_lasted(const struct endpoint *endpoint, uint64_t since_ms, uint64_t ms)
{
    /* The round trips keep a distant node from looking slow. */
    return since_ms != 0 &&
           endpoint->client->now_ms - since_ms >= ms + 2 * endpoint->node.round_trip_ms;
}

bool health_is_unresponsive(const struct endpoint *endpoint)
{
    /* Silence means something only while a PING, which goes with each probe, awaits its reply. */
    return endpoint->probe != NULL &&
           health_has_lasted(endpoint, endpoint->connection.quiet_since_ms,
                             endpoint->client->silence_ms);
}

bool health_is_partitioned(const struct endpoint *endpoint)
{
    /* A deposed leader that is cut off still reports itself as the leader. Only its term, which is
     * older than that of another node, reveals it. */
    const struct node *node = &endpoint->node;
    return node->is_leaderless || node->is_stuck ||
           (node->term != 0 && node->term < endpoint->client->term);
}

bool health_is_usable(const struct endpoint *endpoint)
{
    return endpoint->node.is_probed && !health_is_unresponsive(endpoint) &&
           connection_accepts_streams(&endpoint->connection);
}

bool health_is_good(const struct endpoint *endpoint)
{
    return health_is_usable(endpoint) && !health_is_partitioned(endpoint);
}

void health_avoid(struct endpoint *endpoint)
{
    endpoint->node.avoid_until_ms = endpoint->client->now_ms + AVOID_MS;
}

bool health_is_avoided(const struct endpoint *endpoint)
{
    return endpoint->client->now_ms < endpoint->node.avoid_until_ms;
}

void health_alert(struct strongroom *client)
{
    /* An alert that is extended keeps its start, so that probes slow down in a long outage. */
    if (client->now_ms >= client->alert_until_ms) {
        client->alert_since_ms = client->now_ms;
    }
    client->alert_until_ms = client->now_ms + ALERT_MS;
    client_use_fast_tick(client);
}

const char *health_describe_problem(const struct endpoint *endpoint)
{
    /* Without a token, no node is probed, so "not responding" would blame the wrong party. */
    return endpoint->failures > 0                  ? endpoint->failure
           : endpoint->state == ENDPOINT_RESOLVING ? "resolving the host name"
           : auth_lacks_token(endpoint->client)    ? NULL
           : !endpoint->node.is_probed || health_is_unresponsive(endpoint) ? "not responding"
           : !connection_accepts_streams(&endpoint->connection)            ? "shutting down"
           : endpoint->node.is_stuck                                       ? "lagging"
           : health_is_partitioned(endpoint)                               ? "no leader"
           : !connection_has_capacity(&endpoint->connection) ? "too many concurrent calls"
           : endpoint->node.is_standby ? "a standby, for stale reads from its region only"
                                       : NULL;
}
