/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the files of node/peer share:
 *
 *   peers.c         opens and closes all links, and runs the tick
 *   members.c       the list of other members
 *   outgoing.c      the connection to a member, used for sending
 *   migration.c     moves that link to a new connection
 *   incoming.c      the connection from a member, used for receiving
 *   link.c          frames and hellos, for both directions
 *   duplicate.c     detects two nodes that run as one member
 *   bulk_server.c   connections that leave the loop after their hello
 *
 * There is one outgoing link for each other member:
 *
 *   WAITING ──► RESOLVING ──► CONNECTING ──► HELLO_SENT ──► UP
 *      ▲ backoff    │              │              │          │
 *      └────────────┴──────────────┴─── CLOSING ◄─┴──────────┘
 *
 * An incoming link lives as long as its connection; member is set once its hello is accepted.
 */
#ifndef SR_NODE_PEER_PEERS_INTERNAL_H
#define SR_NODE_PEER_PEERS_INTERNAL_H

#include <pthread.h>
#include <stdbool.h>
#include <uv.h>

#include "base/log.h"
#include "node/net/handshakes.h"
#include "node/net/listener.h"
#include "node/net/stream.h"
#include "node/peer/bulk.h"
#include "node/peer/peers.h"
#include "proto/limits.h"

#define PING_INTERVAL_MS 1000
/* A link is dead after this many pings without a pong, unless its backlog is still being sent. */
#define PINGS_OUTSTANDING_MAX 5
/* The peer pings every second, so a connection that is idle for this long is dead. */
#define LINK_IDLE_TIMEOUT_NS ((uint64_t)10 * 1000 * 1000 * 1000)
/* Timeouts for connecting and the TLS handshake, and then for the hello exchange. */
#define CONNECT_TIMEOUT_MS 3000
#define HELLO_TIMEOUT_MS   3000
#define BACKOFF_MIN_MS     50
#define BACKOFF_MAX_MS     2000
/* The first backoff after a link that was up for STABLE_LINK_NS closes. The attempt shows whether
 * the member's process has exited (decision 0099). */
#define BACKOFF_STABLE_MS 2
#define STABLE_LINK_NS    ((uint64_t)250 * 1000 * 1000)
/* The largest frame before the hello is accepted. */
#define HELLO_FRAME_BYTES_MAX 65536 /* a lineage has certificates */
/* Limits on incoming connections that have not completed their hello. Members' hosts have separate
 * slots, which unknown hosts cannot exhaust. */
#define UNKNOWN_HOST_HANDSHAKES_MAX 128
#define MEMBER_HOST_HANDSHAKES_MAX  32
/* How long a closing link may take to send what is queued. */
#define LINK_CLOSE_TIMEOUT_MS 500
#define REASON_MAX            256

/* Splits a byte stream into frames. Complete frames are not copied; only a frame that spans several
 * reads is assembled in partial. */
struct link_input {
    struct sr_buf partial;
    struct sr_arena arena;
    size_t frame_bytes_max;
    bool has_more; /* during on_frame: more bytes follow the frame */
};

/* Returns false to stop reading because the link is closing. */
typedef bool link_frame_cb(void *arg, const struct sr_frame *frame);

enum outgoing_state {
    OUTGOING_WAITING,
    OUTGOING_RESOLVING,
    OUTGOING_CONNECTING,
    OUTGOING_HELLO_SENT,
    OUTGOING_UP,
    OUTGOING_CLOSING
};

/* Moves an UP link to a new connection: see migration.c. */
struct migration {
    enum { MIGRATION_NONE, MIGRATION_CONNECTING, MIGRATION_DRAINING, MIGRATION_HELLO_SENT } state;
    struct sr_stream *stream;
    struct link_input input;
    struct sr_buf held;     /* frames held from DRAINING on */
    unsigned ticks;         /* since frames were first held */
    unsigned backoff_ticks; /* after a failure */
};

/* Ticks that a link may stay open after its CA is no longer trusted, to allow a migration. */
#define DROPPED_CA_TICKS_MAX 3

struct outgoing {
    struct sr_peers *peers;
    struct member *member;
    enum outgoing_state state;
    bool is_moved;    /* RESOLVING an old address of the member */
    uv_timer_t timer; /* WAITING: the next attempt; HELLO_SENT: the timeout check */
    uint64_t hello_sent_ns;
    uv_getaddrinfo_t lookup;
    struct sr_stream *stream; /* from CONNECTING to on_close */
    struct link_input input;
    uint64_t session;
    uint64_t backoff_ms;
    unsigned attempts;
    struct sr_err problem;     /* reason for CLOSING, if not from the stream */
    bool is_member_waiting;    /* according to the response to this attempt */
    char reported[REASON_MAX]; /* the last logged reason; "" once the link works */
    uint64_t up_since_ns;
    uint64_t ping_ns; /* when the latest ping was sent */
    unsigned pings_outstanding;
    uint64_t sent_bytes_at_ping;
    bool has_backlog_at_ping;
    struct migration migration;
    unsigned dropped_ca_ticks;
};

/* The processes that connected as one member: see duplicate.c. Each is identified by the first half
 * of its session IDs; 0: none. */
struct duplicate {
    uint32_t process;  /* the last one that was accepted */
    uint32_t previous; /* the one before it */
    uint32_t rejected; /* the one that connected while the first was still running */
};

/* Another member. Once it is leaving, lookups skip it, and it only waits for its handles to
 * close. */
struct member {
    struct member *next; /* in peers->members */
    uint64_t id;
    char *name;
    char *address;
    /* The incarnation of its data directory, from the membership or else from its last hello. 0:
     * unknown. */
    _Atomic uint64_t incarnation;
    /* The host last dialed, and last connected from: see sr_host_slot; SR_HOST_SLOTS: none. */
    uint16_t host_reached;
    uint16_t host_seen;
    bool is_leaving;
    bool is_batched;
    size_t references;         /* the timer, stream, and lookup of its outgoing link */
    char rejected[REASON_MAX]; /* the last logged reason for rejecting its connection */
    struct sr_log_rate rejections;
    struct outgoing outgoing;
    struct incoming *current; /* the connection whose frames are delivered */
    struct duplicate duplicate;
    struct sr_peer_metrics metrics;
};

struct incoming {
    struct sr_peers *peers;
    struct incoming *next; /* in peers->incoming */
    struct sr_stream *stream;
    struct link_input input;
    struct member *member; /* NULL before the hello, and after the member is removed */
    uint64_t sequence;     /* accept order: larger is newer */
    uint64_t accepted_ns;
    uint64_t last_receive_ns;
    struct sr_handshake handshake; /* until its hello is accepted */
    bool is_member_host;           /* from the host of a member */
    bool is_closing;
    unsigned dropped_ca_ticks;
};

struct sr_peers {
    uv_loop_t *loop;
    uint64_t cluster_id;
    const Strongroom__Lineage *lineage;
    Strongroom__SignedGeneration *restored; /* owned; may be NULL */
    uint64_t self;
    char own_name[SR_PEER_NAME_MAX]; /* these two are sent in each request for a link */
    char own_address[SR_PEER_ADDRESS_MAX];
    _Atomic uint64_t mismatch_ms; /* see sr_peers_mismatch_age_ms; monotonic; 0: never */
    uint32_t feature_level;
    uint64_t incarnation;
    uint64_t *initial_incarnations;
    size_t initial_incarnation_count;
    uint32_t process; /* random at startup: the first half of session IDs */
    struct sr_peer_events events;
    void *arg;
    struct member *members; /* the other members, including leaving ones */
    uint64_t *removed;
    size_t removed_count;
    pthread_mutex_t *metrics_mutex; /* a pointer, so that it can be locked through a const struct */
    struct incoming *incoming;
    struct sr_handshakes unknown_hosts;
    struct sr_handshakes member_hosts;
    uint64_t accepted;
    struct bulk_call *bulk_calls; /* threads that serve bulk connections */
    atomic_bool is_bulk_stopped;
    struct sr_tls *server_tls;
    struct sr_tls *client_tls;
    struct sr_listener *listener;
    uv_timer_t tick;
    uint64_t next_batch_ms; /* the earliest time to send to batched members */
    size_t references;      /* held by the listener, members, and incoming links */
    bool is_closing;
    char unauthenticated_logged[REASON_MAX]; /* the last logged rejection reason */
    uint64_t unauthenticated_logged_ns;
    void (*done)(void *arg);
    void *done_arg;
};

/* peers.c */
void peers_unreference(struct sr_peers *peers);

/* members.c */
/* Returns the other member with this ID, or NULL. */
struct member *members_find(const struct sr_peers *peers, uint64_t id);
/* Whether another member is known to be at @host (see sr_host_slot). */
bool members_has_host(const struct sr_peers *peers, uint16_t host);
bool members_is_removed(const struct sr_peers *peers, uint64_t id);
void members_unreference(struct member *member);

/* link.c */
void link_input_init(struct link_input *input);
void link_input_close(struct link_input *input);
/* Frees the buffer if it is large and empty. */
void link_input_trim(struct link_input *input);
/* Calls @on_frame for each complete frame. SR_INVALID or SR_LIMIT: a frame is malformed, and the
 * connection must be closed. */
int link_input_feed(struct link_input *input, struct sr_bytes data, link_frame_cb *on_frame,
                    void *arg, struct sr_err *err);
/* Why a connection is rejected; NONE and "" if it is accepted. */
struct rejection {
    Strongroom__Hello__Rejection code;
    char text[REASON_MAX]; /* may be sent to the peer */
};
void link_reject(struct rejection *rejection, Strongroom__Hello__Rejection code, const char *format,
                 ...) __attribute__((format(printf, 3, 4)));
/* These send a hello to @target, and a response to the hello @request. */
void link_send_hello(const struct sr_peers *peers, struct sr_stream *stream, uint64_t target,
                     uint64_t session);
void link_respond_hello(const struct sr_peers *peers, struct sr_stream *stream,
                        const Strongroom__Hello *request, const struct rejection *rejection);
/* Sends the response that events.respond produces for @request. */
void link_delegate_hello(const struct sr_peers *peers, struct sr_stream *stream,
                         const Strongroom__Hello *request);
/* Sets the fields common to all responses to @request. */
void link_fill_response(const struct sr_peers *peers, Strongroom__Hello *response,
                        const Strongroom__Hello *request);
/* Whether the protocol format in @hello is supported. Clears or fills @rejection. */
bool link_check_format(const Strongroom__Hello *hello, struct rejection *rejection);
/* Passes on the lineage in @hello, if that is from another cluster and has a member's name. */
void link_report_lineage(const struct sr_peers *peers, const Strongroom__Hello *hello,
                         const struct sr_stream *stream);
/* Records the attributes of @member from its accepted @hello. */
void link_record_hello(const struct sr_peers *peers, struct member *member,
                       const Strongroom__Hello *hello);
/* Checks that @hello, received on @stream, is from a member of this cluster and is addressed to
 * this node. Returns the member, or NULL with @rejection. */
struct member *link_check_hello(const struct sr_peers *peers, const Strongroom__Hello *hello,
                                const struct sr_stream *stream, struct rejection *rejection);
/* Copies @text, sanitized so that it is one line that can be put in double quotes. */
void link_copy_printable(char *out, size_t size, const char *text);

/* duplicate.c */
/* Whether to reject @hello from @address because another node is also running as @member. */
bool duplicate_reject(struct member *member, const Strongroom__Hello *hello, const char *address,
                      struct rejection *rejection);

/* bulk_server.c */
/* Whether the limit on connections for @purpose is reached, in total or for the certificate of
 * @stream. */
bool bulk_is_busy(struct sr_peers *peers, const struct sr_stream *stream,
                  Strongroom__Hello__Purpose purpose);
/* Detaches @stream, whose @hello was accepted, from the loop and serves it on a thread; its
 * on_close follows. Returns false, changing nothing, if data followed the hello. */
bool bulk_serve(struct sr_peers *peers, struct sr_stream *stream, const Strongroom__Hello *hello);
/* Joins the finished threads or, with @all, waits for all of them. */
void bulk_reap(struct sr_peers *peers, bool all);

/* migration.c */
/* Starts a migration if the certificates require one, or aborts one that has timed out. */
void migration_tick(struct outgoing *outgoing);
/* Called when the pong for the latest ping arrives. */
void migration_drained(struct outgoing *outgoing);
/* Keeps the old connection, and sends the held frames on it. Does nothing without a migration. */
void migration_cancel(struct outgoing *outgoing);
/* Whether @stream must be closed because of its certificate. Call once per tick; @ticks is the
 * counter for this stream. */
bool migration_is_overdue(struct sr_stream *stream, unsigned *ticks);

/* outgoing.c */
extern const struct sr_stream_events outgoing_events;
void outgoing_ping(struct outgoing *outgoing, uint64_t now_ns);
/* Whether @hello, received on @stream, accepts this node's hello. */
bool outgoing_check_response(const struct outgoing *outgoing, const struct sr_stream *stream,
                             const Strongroom__Hello *hello, struct sr_err *err);
void outgoing_init(struct outgoing *outgoing, struct sr_peers *peers, struct member *member);
void outgoing_start(struct outgoing *outgoing);
/* Reconnects after the member's address has changed. */
void outgoing_move(struct outgoing *outgoing);
/* Connects without waiting for the backoff, because the member is known to be running. */
void outgoing_connect_now(struct outgoing *outgoing);
void outgoing_tick(struct outgoing *outgoing, uint64_t now_ns);
void outgoing_close(struct outgoing *outgoing, bool abort);

/* incoming.c */
/* @arg: the peers. */
void incoming_accept(void *arg, uv_os_sock_t fd);
void incoming_tick(struct incoming *incoming, uint64_t now_ns);
void incoming_close(struct incoming *incoming, bool abort);

#endif
