/* SPDX-License-Identifier: Apache-2.0
 *
 * One address of a node, the one connection to it, and what we know of the node.
 *
 *   IDLE ──► LOOKING_UP ──► CONNECTING ──► SHAKING_HANDS ──► CONNECTED, and in use after a probe
 *    ▲───────────────── any failure, and then a pause ───────────┘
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

/* It is forgotten with the connection. A time of 0 means "not so". */
struct node {
    bool is_probed;
    bool is_etcd;
    bool is_learner;
    bool is_leader;
    bool is_leaderless;
    bool is_in_zone;
    uint64_t id;
    uint64_t term; /* 0: it does not tell us */
    int64_t revision;
    uint64_t lagging_since_ms; /* probes have found it at this revision, and others further */
    bool is_stuck;             /* for too long */
    uint64_t probed_ms;
    uint64_t listed_ms;        /* when we asked for MemberList */
    uint64_t quiet_since_ms;   /* its last byte, or our last PING if that is later */
    uint64_t round_trip_ms;    /* the shortest */
    uint64_t waiting_since_ms; /* it has answered no call since, though it had some */
    uint64_t unhealthy_since_ms;
    uint64_t avoid_until_ms; /* others are preferred */
};

struct connection {
    nghttp2_session *session;
    struct pool pool;
    struct sr_buf output;
    struct sr_list calls; /* that are sent */
    size_t open_streams;  /* theirs, and those whose reset is not sent yet */
    bool has_unread;      /* TLS holds bytes that the last turn has left */
    bool out_of_memory;   /* a frame could not be queued: the connection must end */
};

struct endpoint {
    struct strongroom *client;
    struct address address;
    bool is_configured;  /* by the config: it is never removed */
    bool is_unlisted;    /* no member advertises it any more */
    unsigned tiebreaker; /* decides between equals, so that clients spread */
    enum endpoint_state state;
    uint64_t due_ms;           /* the end of the pause, or of our patience with this state */
    unsigned failures;         /* in a row */
    char failure[256];         /* the last one */
    uint64_t other_cluster_id; /* not 0: that failure was a response of this cluster */
    struct lookup *lookup;
    const struct addrinfo *untried;
    int polled_fd; /* -1: none */
    uint32_t polled_events;
    struct transport transport;
    struct connection connection;
    struct node node;
    struct call *probe;
};

/* Find or add the endpoint of @address. NULL: there is no room or no memory. */
struct endpoint *endpoint_add(struct strongroom *client, const struct address *address);
/* Close and free the one at @index. The last one takes its place. */
void endpoint_remove(struct strongroom *client, size_t index);
/* Connect when it is time, and give up what takes too long. */
void endpoint_tick(struct endpoint *endpoint);
/* Go on with the endpoint that polls @fd. An event that is out of date does no harm. */
void endpoint_on_event(struct strongroom *client, int fd);
/* Write what is queued. */
void endpoint_flush(struct endpoint *endpoint);
/* Close its connection, and try again later. Not from a callback of nghttp2. */
void endpoint_fail(struct endpoint *endpoint, const char *reason);

/* ---- gRPC over HTTP/2 (RFC 9113; PROTOCOL-HTTP2.md of gRPC). Errors are as in transport.h. ----
 */

int connection_open(struct endpoint *endpoint, struct sr_err *err);
/* The attempts of its calls end for @reason. */
void connection_close(struct endpoint *endpoint, const char *reason);
/* Read what has come. Attempts that end go to retry.h. */
int connection_read(struct endpoint *endpoint, struct sr_err *err);
int connection_write(struct endpoint *endpoint, struct sr_err *err);
/* Whether it will ever take another call, and whether it does so now. */
bool connection_accepts_calls(const struct endpoint *endpoint);
bool connection_has_capacity(const struct endpoint *endpoint);
/* Begin an attempt of the queued @call. Without memory, the call fails. */
void connection_send(struct endpoint *endpoint, struct call *call);
/* Reset the stream of the sent @call, unless it has ended. */
void connection_cancel(struct call *call);
/* Let the server send @size more bytes for the sent @call. */
void connection_consume(struct call *call, size_t size);
void connection_ping(struct endpoint *endpoint);
/* Make @callbacks receive answers. For connection_open. */
void connection_set_callbacks(nghttp2_session_callbacks *callbacks);

#endif
