/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of the links share:
 *
 *   peers.c         opens and closes all links, and has the tick
 *   members.c       who the other members are
 *   outgoing.c      the connection to a member: we send on it
 *   lookup.c        finds the address for that connection
 *   incoming.c      the connection from a member: we receive on it
 *   link.c          what both have: frames and hellos
 *   duplicate.c         two nodes that run as one member
 *   bulk_server.c   connections that leave the loop after their hello
 *
 * An outgoing link, one for each other member, for as long as it is one:
 *
 *   WAITING ──► RESOLVING ──► CONNECTING ──► GREETING ──► UP
 *      ▲ back-off   │              │   hello sent │        │ answered
 *      └────────────┴──────────────┴──── ENDING ◄─┴────────┘
 *
 * An incoming link lives as long as its connection; member is set when its hello was accepted.
 */
#ifndef SR_NODE_PEER_PEERS_INTERNAL_H
#define SR_NODE_PEER_PEERS_INTERNAL_H

#include <pthread.h>
#include <stdbool.h>
#include <uv.h>

#include "base/log_rate.h"
#include "node/net/handshakes.h"
#include "node/net/listener.h"
#include "node/net/stream.h"
#include "node/peer/bulk.h"
#include "node/peer/peers.h"
#include "proto/limits.h"

#define PING_INTERVAL_MS 1000
/* A link is dead after this many pings without an answer, unless its backlog still shrinks. */
#define PINGS_OUTSTANDING_MAX 5
/* The other side pings each second. Its connection is dead after this time without a byte. */
#define LINK_IDLE_TIMEOUT_NS ((uint64_t)10 * 1000 * 1000 * 1000)
/* For connecting and TLS, and then for the hello and its answer. */
#define CONNECT_TIMEOUT_MS 3000
#define HELLO_TIMEOUT_MS   3000
#define BACKOFF_MIN_MS     50
#define BACKOFF_MAX_MS     2000
/* The largest frame before the hello is accepted. */
#define HELLO_FRAME_BYTES_MAX 4096
/* How many incoming connections may still owe their hello. Those from hosts of members (neighbours)
 * have places of their own, which strangers cannot take. */
#define UNKNOWN_HOST_HANDSHAKES_MAX 128
#define MEMBER_HOST_HANDSHAKES_MAX  32
/* How long links may take, at the end, to send what is queued. */
#define LINK_CLOSE_TIMEOUT_MS 500
#define REASON_MAX            256

/* Cuts a byte stream into frames. Whole frames are not copied. Only a frame that comes in several
 * reads is put together in partial. */
struct link_input {
    struct sr_buf partial;
    struct sr_arena arena;
    size_t frame_bytes_max;
    bool has_more; /* during on_frame: more bytes have come behind the frame */
};

/* False: take no more of this input, the link is ending. */
typedef bool link_frame_cb(void *arg, const struct sr_frame *frame);

enum outgoing_state {
    OUTGOING_WAITING,
    OUTGOING_RESOLVING,
    OUTGOING_CONNECTING,
    OUTGOING_HELLO_SENT,
    OUTGOING_UP,
    OUTGOING_CLOSING
};

/* A link that is UP moves to a new connection: see migration.c. */
struct migration {
    enum { MIGRATION_NONE, MIGRATION_CONNECTING, MIGRATION_DRAINING, MIGRATION_HELLO_SENT } state;
    struct sr_stream *stream;
    struct link_input input;
    struct sr_buf held;     /* frames that wait, from DRAINING on */
    unsigned ticks;         /* since they wait */
    unsigned backoff_ticks; /* after a failure */
};

/* For how many ticks a link may stay after its CA was dropped: the time for a handover. */
#define DROPPED_CA_TICKS_MAX 3

struct outgoing {
    struct sr_peers *peers;
    struct member *member;
    enum outgoing_state state;
    bool is_moved;    /* RESOLVING an old address of the member */
    uv_timer_t timer; /* WAITING: the next attempt; GREETING: checks whether it takes too long */
    uint64_t hello_sent_ns;
    uv_getaddrinfo_t lookup;
    struct sr_stream *stream; /* from CONNECTING to on_close */
    struct link_input input;
    uint64_t session;
    uint64_t backoff_ms;
    unsigned attempts;
    struct sr_err problem;     /* why it is ENDING, when the stream itself does not know */
    char reported[REASON_MAX]; /* the reason logged last; "" when the link has proved to work */
    uint64_t up_since_ns;
    uint64_t ping_ns; /* when the newest ping left */
    unsigned pings_outstanding;
    uint64_t sent_bytes_at_ping;
    bool has_backlog_at_ping;
    struct migration migration;
    unsigned dropped_ca_ticks;
};

/* The processes that came as the same member: see duplicate.c. Each is known by the first half of
 * its sessions; 0: none. */
struct duplicate {
    uint32_t process;  /* the last one that was accepted */
    uint32_t previous; /* the one before it */
    uint32_t rejected; /* the one that came second while the first still ran */
};

/* Another member. When it is leaving, nobody finds it any more; it only waits for its handles. */
struct member {
    struct member *next; /* in peers->members */
    uint64_t id;
    char *name;
    char *address;
    /* The number of its data directory. It is from the cluster's record, or from the member's last
     * hello when the record does not say it. 0: not known. */
    _Atomic uint64_t incarnation;
    /* Where it was reached last, and where it came from: see sr_host_slot; SR_HOST_SLOTS: never. */
    uint16_t host_reached;
    uint16_t host_seen;
    bool is_leaving;
    size_t references;         /* the timer, the stream and the look-up of its outgoing link */
    char rejected[REASON_MAX]; /* why its connection was refused last, as logged */
    struct sr_log_rate rejections;
    struct outgoing outgoing;
    struct incoming *current; /* whose frames are delivered */
    struct duplicate duplicate;
    struct sr_peer_metrics metrics;
};

struct incoming {
    struct sr_peers *peers;
    struct incoming *next; /* in peers->incoming */
    struct sr_stream *stream;
    struct link_input input;
    struct member
        *member;       /* NULL before the hello, and when the other side is no member any more */
    uint64_t sequence; /* counts accepts: the larger, the newer */
    uint64_t accepted_ns;
    uint64_t last_receive_ns;
    struct sr_handshake handshake; /* until its hello was accepted */
    bool is_member_host;           /* from the host of a member */
    bool is_closing;
    unsigned dropped_ca_ticks;
};

struct sr_peers {
    uv_loop_t *loop;
    uint64_t cluster_id;
    uint64_t self;
    uint32_t feature_level;
    uint64_t incarnation;
    uint64_t *initial_incarnations;
    size_t initial_incarnation_count;
    uint32_t process; /* drawn at the start: the first half of our sessions */
    struct sr_peer_events events;
    void *arg;
    struct member *members; /* the others, also those that are leaving */
    uint64_t *removed;
    size_t removed_count;
    pthread_mutex_t *metrics_mutex; /* apart, so that readers of a const struct can lock it */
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
    size_t references; /* how many there still are of: the listener, members, incoming links */
    bool is_closing;
    char unauthenticated_logged[REASON_MAX]; /* the last refusal of a stranger that was logged */
    uint64_t unauthenticated_logged_ns;
    void (*done)(void *arg);
    void *done_arg;
};

/* peers.c */
void peers_unreference(struct sr_peers *peers);

/* members.c */
/* The other member with this id, or NULL. */
struct member *members_find(const struct sr_peers *peers, uint64_t id);
/* Whether some other member is at @host (see sr_host_slot), as far as we know. */
bool members_has_host(const struct sr_peers *peers, uint16_t host);
bool members_is_removed(const struct sr_peers *peers, uint64_t id);
void members_unreference(struct member *member);

/* link.c */
void link_input_init(struct link_input *input);
void link_input_close(struct link_input *input);
/* Free the buffer if it is large and empty. */
void link_input_trim(struct link_input *input);
/* Call @on_frame for each whole frame. SR_INVALID or SR_LIMIT: a frame is malformed, close the
 * connection. */
int link_input_feed(struct link_input *input, struct sr_bytes data, link_frame_cb *on_frame,
                    void *arg, struct sr_err *err);
/* Why a connection is not wanted; NONE and "" when it is. */
struct rejection {
    Strongroom__Hello__Rejection code;
    char text[REASON_MAX]; /* may be told to the other side */
};
void link_reject(struct rejection *rejection, Strongroom__Hello__Rejection code, const char *format,
                 ...) __attribute__((format(printf, 3, 4)));
/* Send our hello to @target, or our answer to the hello @request. */
void link_send_hello(const struct sr_peers *peers, struct sr_stream *stream, uint64_t target,
                     uint64_t session);
void link_respond_hello(const struct sr_peers *peers, struct sr_stream *stream,
                        const Strongroom__Hello *request, const struct rejection *rejection);
/* Send the response that events.respond makes to @request. */
void link_delegate_hello(const struct sr_peers *peers, struct sr_stream *stream,
                         const Strongroom__Hello *request);
/* Set the fields that every answer to @request has. */
void link_fill_response(const struct sr_peers *peers, Strongroom__Hello *response,
                        const Strongroom__Hello *request);
/* Whether we understand the format of what will follow @hello. Clears or fills @rejection. */
bool link_check_format(const Strongroom__Hello *hello, struct rejection *rejection);
/* Remember what the accepted @hello says about @member. */
void link_record_hello(const struct sr_peers *peers, struct member *member,
                       const Strongroom__Hello *hello);
/* Check that @hello, which came on @stream, is from a member of this cluster and meant for us.
 * Returns the member, or NULL with @rejection. */
struct member *link_check_hello(const struct sr_peers *peers, const Strongroom__Hello *hello,
                                const struct sr_stream *stream, struct rejection *rejection);
/* Copy @text so that it is one line and can stand in double quotes. */
void link_copy_printable(char *out, size_t size, const char *text);

/* duplicate.c */
/* Whether to refuse @hello, which came from @address, because another node runs as @member, too. */
bool duplicate_reject(struct member *member, const Strongroom__Hello *hello, const char *address,
                      struct rejection *rejection);

/* bulk_server.c */
/* Whether enough connections for @purpose are served already, in all or for the certificate of
 * @stream. */
bool bulk_is_busy(struct sr_peers *peers, const struct sr_stream *stream,
                  Strongroom__Hello__Purpose purpose);
/* Take @stream, whose @hello was accepted, off the loop and serve it on a thread; its on_close
 * follows. False when more than the hello has come: then nothing changes. */
bool bulk_serve(struct sr_peers *peers, struct sr_stream *stream, const Strongroom__Hello *hello);
/* Join the threads that are done; wait for them when @all. */
void bulk_reap(struct sr_peers *peers, bool all);

/* migration.c */
/* Begin one if the certificates call for it, or end one that takes too long. */
void migration_tick(struct outgoing *outgoing);
/* The newest ping was answered. */
void migration_drained(struct outgoing *outgoing);
/* Stay with the old connection, which gets the frames that wait. Fine if there is no handover. */
void migration_cancel(struct outgoing *outgoing);
/* Call it once a tick. Whether @stream has to end for its certificate; @ticks counts for that. */
bool migration_is_overdue(struct sr_stream *stream, unsigned *ticks);

/* outgoing.c */
extern const struct sr_stream_events outgoing_events;
void outgoing_ping(struct outgoing *outgoing, uint64_t now_ns);
/* Whether @hello, which came on @stream, accepts ours. */
bool outgoing_check_response(const struct outgoing *outgoing, const struct sr_stream *stream,
                             const Strongroom__Hello *hello, struct sr_err *err);
void outgoing_init(struct outgoing *outgoing, struct sr_peers *peers, struct member *member);
void outgoing_start(struct outgoing *outgoing);
/* The member's address has changed. */
void outgoing_move(struct outgoing *outgoing);
/* The member has just shown that it runs: connect now, not after the back-off. */
void outgoing_connect_now(struct outgoing *outgoing);
void outgoing_tick(struct outgoing *outgoing, uint64_t now_ns);
void outgoing_close(struct outgoing *outgoing, bool abort);
/* Make the next attempt after a pause. */
void outgoing_wait(struct outgoing *outgoing);
/* The same, and log @reason if it is new. */
void outgoing_retry_later(struct outgoing *outgoing, const struct sr_err *reason);
/* Connect to @address, or retry later. */
void outgoing_connect(struct outgoing *outgoing, const struct sockaddr *address);

/* lookup.c */
/* Look up the member's host, and then connect or retry later. */
void outgoing_resolve(struct outgoing *outgoing);

/* incoming.c */
/* @arg: the peers. */
void incoming_accept(void *arg, uv_os_sock_t fd);
void incoming_tick(struct incoming *incoming, uint64_t now_ns);
void incoming_close(struct incoming *incoming, bool abort);

#endif
