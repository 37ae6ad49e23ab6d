/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines an endpoint: a node's address, the connection to it, and the node's last known state.
 * endpoint.c changes `state`:
 *
 *     IDLE ──► RESOLVING ──► CONNECTING ──► HANDSHAKING ──► CONNECTED (usable after a probe)
 *      ▲───────────────── any failure, then a backoff ──────────┘
 */
#ifndef SR_CLIENT_LIB_RPC_ENDPOINT_STATE_H
#define SR_CLIENT_LIB_RPC_ENDPOINT_STATE_H

#include "client/lib/core/call.h"
#include "client/lib/net/lookup.h"

enum endpoint_state {
    ENDPOINT_IDLE,
    ENDPOINT_RESOLVING,
    ENDPOINT_CONNECTING,
    ENDPOINT_HANDSHAKING,
    ENDPOINT_CONNECTED
};

/* The node's state, reset with the connection. A time of 0 means that the condition is false. */
struct node {
    bool is_probed;
    bool is_etcd;
    bool is_learner;
    bool is_standby;
    bool is_leader;
    bool is_leaderless;
    bool is_in_zone;
    bool is_in_region;
    uint64_t id;
    uint64_t term; /* 0: not reported */
    int64_t revision;
    uint64_t lagging_since_ms; /* it has stayed at this revision while other nodes are ahead */
    bool is_stuck;             /* for too long */
    uint64_t probed_ms;
    uint64_t listed_ms;        /* time of the last MemberList request */
    uint64_t round_trip_ms;    /* the shortest */
    uint64_t waiting_since_ms; /* it has had pending calls but no response since then */
    uint64_t unhealthy_since_ms;
    uint64_t avoid_until_ms; /* others are preferred */
};

struct endpoint {
    struct strongroom *client;
    struct address address;
    bool is_configured; /* by the config: it is never removed */
    bool is_unlisted;   /* no member advertises it any more */
    bool was_member; /* of the client's cluster, and is not known to belong to an unrelated one */
    unsigned tiebreaker; /* random, so that clients spread over equally ranked nodes */
    enum endpoint_state state;
    uint64_t due_ms;           /* when the backoff ends or this state times out */
    unsigned failures;         /* in a row */
    char failure[256];         /* the last one */
    uint64_t other_cluster_id; /* not 0: the last response came from this other cluster */
    struct lookup *lookup;
    const struct addrinfo *untried;
    int polled_fd; /* -1: none */
    uint32_t polled_events;
    struct transport transport;
    struct connection connection;
    struct sr_list calls; /* those that are sent on the connection */
    struct node node;
    struct call *probe;
};

/* Whether the connection of @endpoint has a call with none of @traits. */
static inline bool endpoint_has_calls_except(struct endpoint *endpoint, unsigned traits)
{
    sr_list_each (at, &endpoint->calls) {
        if (!call_has(call_of(at), traits)) {
            return true;
        }
    }
    return false;
}

#endif
