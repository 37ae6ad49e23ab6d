/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines an endpoint: a node's address, the connection to it, and the node's last known state.
 *
 *    IDLE ──► RESOLVING ──► CONNECTING ──► HANDSHAKING ──► CONNECTED (usable after a probe)
 *     ▲───────────────── any failure, then a backoff ──────────┘
 */
#ifndef SR_CLIENT_LIB_ENDPOINT_H
#define SR_CLIENT_LIB_ENDPOINT_H

#include "client/lib/client.h"
#include "client/lib/net/lookup.h"
#include "client/lib/net/pool.h"
#include "client/lib/net/transport.h"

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
    uint64_t quiet_since_ms;   /* last byte received, or last PING sent if later */
    uint64_t round_trip_ms;    /* the shortest */
    uint64_t waiting_since_ms; /* it has had pending calls but no response since then */
    uint64_t unhealthy_since_ms;
    uint64_t avoid_until_ms; /* others are preferred */
};

struct connection {
    nghttp2_session *session;
    struct pool pool;
    struct sr_buf output;
    struct sr_list calls; /* in flight */
    size_t open_streams;  /* including canceled streams whose reset is not yet sent */
    bool has_unread;      /* TLS has buffered bytes left from the last iteration */
    bool out_of_memory;   /* a frame could not be queued: the connection must close */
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
    struct node node;
    struct call *probe;
};

/* Finds or adds the endpoint for @address. Returns NULL if the table is full or out of memory. */
struct endpoint *endpoint_add(struct strongroom *client, const struct address *address);
/* Closes and frees the endpoint at @index. The last endpoint moves into its slot. */
void endpoint_remove(struct strongroom *client, size_t index);
/* Reconnects after the backoff, and enforces the connect and handshake timeouts. */
void endpoint_tick(struct endpoint *endpoint);
/* Advances the endpoint that polls @fd. Stale events are harmless. */
void endpoint_on_event(struct strongroom *client, int fd);
/* Write what is queued. */
void endpoint_flush(struct endpoint *endpoint);
/* Closes the connection and schedules a reconnect. Must not be called from an nghttp2 callback. */
void endpoint_fail(struct endpoint *endpoint, const char *reason);

/* ---- gRPC over HTTP/2 (RFC 9113; PROTOCOL-HTTP2.md of gRPC). Errors are as in transport.h. ----
 */

int connection_open(struct endpoint *endpoint, struct sr_err *err);
/* Closes the session and fails its in-flight attempts with @reason. */
void connection_close(struct endpoint *endpoint, const char *reason);
/* Reads available data. Failed attempts are passed to retry.h. */
int connection_read(struct endpoint *endpoint, struct sr_err *err);
int connection_write(struct endpoint *endpoint, struct sr_err *err);
/* Return whether the connection accepts new calls at all, and whether it has a free stream now. */
bool connection_accepts_calls(const struct endpoint *endpoint);
bool connection_has_capacity(const struct endpoint *endpoint);
/* Begin an attempt of the queued @call. Without memory, the call fails. */
void connection_send(struct endpoint *endpoint, struct call *call);
/* Reset the stream of the sent @call, unless it has ended. */
void connection_cancel(struct call *call);
/* Let the server send @size more bytes for the sent @call. */
void connection_consume(struct call *call, size_t size);
void connection_ping(struct endpoint *endpoint);

#endif
