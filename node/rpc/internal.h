/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the internals of node/rpc. A loop owns its connections, and a connection owns its calls.
 * Threads share only the mailboxes and the metrics.
 *
 *    acceptor ─fd─► control mailbox ─► connection (stream + nghttp2 session) ─► call ─► handler
 *
 * A connection with pending output goes on the loop's dirty list. The loop flushes that list once
 * per iteration, so that responses share TLS records and system calls.
 */
#ifndef SR_NODE_RPC_INTERNAL_H
#define SR_NODE_RPC_INTERNAL_H

#include <nghttp2/nghttp2.h>
#include <pthread.h>

#include "base/json/reader.h"
#include "base/text/ip_network.h"
#include "node/net/handshakes.h"
#include "node/net/stream.h"
#include "node/net/wake.h"
#include "node/rpc/call_internal.h"
#include "node/rpc/console.h"
#include "node/rpc/grpc.h"
#include "node/rpc/rpc.h"
#include "proto/gateway.h"
#include "proto/identity.h"
#include "proto/limits.h"
#include "proto/to_json.h"

struct rpc_loop;
struct rpc_http1; /* http1.h */

/* ---- request.c: from headers and data to on_call ---- */

int rpc_request_begin(nghttp2_session *session, const nghttp2_frame *frame, void *user_data);
/* request_headers.c */
int rpc_request_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                       size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                       void *user_data);
/* Validates the headers. Returns true if the call was rejected or has already been served. */
bool rpc_request_reject_headers(struct rpc_call *call);
int rpc_request_data(nghttp2_session *session, uint8_t flags, int32_t stream_id,
                     const uint8_t *data, size_t size, void *user_data);
/* Handles a complete HEADERS or DATA frame. */
void rpc_request_frame(struct rpc_connection *connection, const nghttp2_frame *frame);
/* Replenishes the connection window for the bytes received. */
void rpc_request_refill(struct rpc_connection *connection);
/* Dispatches READY calls, oldest first, as far as the budgets allow. */
void rpc_request_dispatch_ready(struct rpc_connection *connection);
/* Implements sr_call_resume. */
void rpc_stream_resume(struct sr_call *public_call);
/* Whether the client has taken too long to complete a message. */
bool rpc_stream_is_timed_out(const struct rpc_call *call, uint64_t now_ns);

/* ---- budget.c: memory accounting across all connections ---- */

/* The transfer rate that clients must currently reach. */
struct rpc_pressure {
    uint64_t rate; /* bytes per second; 0 without memory pressure */
    uint64_t since_ns;
};

/* Opens the window for a message whose size is now known, immediately or once there is capacity. */
void rpc_budget_expect(struct rpc_call *call);
/* Opens the windows of waiting messages that now fit, oldest first. */
void rpc_budget_admit(struct rpc_connection *connection);
/* Accounts for @size more received bytes. */
void rpc_budget_arrived(struct rpc_call *call, size_t size);
/* Whether @size more bytes exceed the hard limit, so that the call must be rejected. */
bool rpc_budget_overflows(const struct rpc_call *call, size_t size);
/* Whether the complete message may be dispatched now. */
bool rpc_budget_can_dispatch(const struct rpc_call *call);
/* Accounts for a message that was decoded to @size bytes. */
void rpc_budget_inflated(struct rpc_call *call, size_t size);
/* Accounts for the dispatch of the message. */
void rpc_budget_dispatch(struct rpc_call *call);
/* Sets the size of a stream's buffered, undelivered messages. */
void rpc_budget_set_buffered(struct rpc_call *call, size_t size);
/* Releases everything accounted for the request. */
void rpc_budget_release(struct rpc_call *call);
/* Sets the size of the response. */
void rpc_budget_set_response(struct rpc_call *call, size_t size);
bool rpc_budget_responses_full(const struct rpc_loop *loop);
/* Called on each tick. The first updates the required rates; the second aborts the calls of
 * @connection that are too slow. */
void rpc_budget_update_pressure(struct rpc_loop *loop, uint64_t now_ns);
void rpc_budget_check(struct rpc_connection *connection, uint64_t now_ns);

/* Implement sr_call_read and sr_call_reserve. */
bool rpc_call_read(struct sr_call *public_call);
bool rpc_call_reserve(struct sr_call *public_call, size_t size);

/* Accounts for a call whose headers are complete. Returns false if it was rejected. */
bool rpc_budget_open_call(struct rpc_call *call, bool is_stream);
/* Releases what rpc_budget_open_call accounted for. */
void rpc_budget_close_call(struct rpc_call *call);
/* Recounts the queued frames of @connection that its calls do not pay for. A NULL session has none.
 */
void rpc_budget_update_backlog(struct rpc_connection *connection);
/* The same, after input and on each tick. Returns false if it has aborted the connection, and so
 * freed its calls. */
bool rpc_budget_check_backlog(struct rpc_connection *connection);
/* Charges @connection to the account of its certificate, or sets exceeds_share. */
void rpc_budget_open_connection(struct rpc_connection *connection);
void rpc_budget_close_connection(struct rpc_connection *connection);

/* ---- response.c ---- */

bool rpc_stream_send(struct sr_call *public_call, struct sr_buf *message);
/* Implements sr_call_has_space. */
bool rpc_stream_has_space(struct sr_call *public_call);
/* Completes the response stream of @call. @failure may have the code OK. */
void rpc_stream_end(struct rpc_call *call, const struct sr_failure *failure);

extern const struct sr_call_operations rpc_operations;
/* Accounts for a complete response, of which nghttp2 will fetch @size bytes. */
void rpc_response_queued(struct rpc_call *call, size_t size);
/* Accounts for @size bytes that nghttp2 has fetched. */
void rpc_response_consumed(struct rpc_call *call, size_t size);
/* Makes a header. nghttp2 copies @value; @name must be static. */
nghttp2_nv rpc_copied_header(const char *name, struct sr_bytes value);
/* Implement sr_call_end and sr_call_fail. */
void rpc_end_stream(struct sr_call *public_call);
void rpc_fail_call(struct sr_call *public_call, const struct sr_failure *failure);
/* Submits the headers of a successful response. nghttp2 fetches the data with @read. */
void rpc_response_begin(struct rpc_call *call, nghttp2_data_source_read_callback read);
/* Handles the @result of submitting a response. Nonzero means that nghttp2 is out of memory, and
 * closes the connection. */
void rpc_response_submitted(struct rpc_call *call, int result);

/* Responds with a status in one frame, or completes a started stream with it. @http_status must be
 * a string literal. For @known, see rpc_metrics_record. */
void rpc_respond_status(struct rpc_call *call, const char *http_status,
                        const struct sr_failure *failure, bool known);
/* Resets the stream with @error_code instead of responding. The metrics count @code. */
void rpc_response_reset(struct rpc_call *call, uint32_t error_code, enum sr_grpc_code code);
/* Called for each sent frame. If it completes a response while the client is still sending, resets
 * the stream, or lets the client finish a JSON request. */
void rpc_response_sent(struct rpc_connection *connection, const nghttp2_frame *frame);

/* ---- A connection ---- */

enum rpc_drain {
    RPC_DRAIN_NONE,
    RPC_DRAIN_NOTIFIED, /* shutdown notice sent; the ping after it is not yet acknowledged */
    RPC_DRAIN_FINAL     /* final GOAWAY queued; the connection closes when its calls finish */
};

struct rpc_connection {
    struct rpc_loop *loop;
    struct rpc_connection *previous;
    struct rpc_connection *next;
    struct rpc_connection *next_dirty;
    struct sr_stream *stream;
    nghttp2_session *session; /* NULL until the protocol is known */
    struct rpc_http1 *http1;  /* NULL for HTTP/2 */
    uint8_t first_bytes[4];   /* buffered until the protocol is known */
    size_t first_size;
    struct sr_handshake handshake; /* pending until admitted; its host stays valid */
    bool dirty;                    /* it is in its loop's list for the next flush */
    bool admitted;     /* has a certificate or a login; counts against connections_max */
    bool is_console;   /* it came to the console port */
    bool is_anonymous; /* these two as in struct sr_call */
    bool has_logged_in;
    struct sr_connection_tokens tokens;
    bool has_preface; /* the client's preface and SETTINGS have arrived */
    bool closing;     /* sr_stream_close was called: no more input or output */
    bool paused;      /* reading is paused for backpressure */
    bool pinged;      /* a keepalive ping is outstanding */
    enum rpc_drain drain;
    uint64_t drain_ns;       /* when the drain started */
    int32_t last_stream_id;  /* with RPC_DRAIN_FINAL: the one that the GOAWAY names */
    uint64_t resets_paid_ns; /* when the client's stream resets no longer count toward the limit */
    uint64_t accepted_ns;    /* monotonic */
    uint64_t page_ns;        /* of its last page or console request, or else accepted_ns */
    uint64_t active_ns;      /* time of the last traffic */
    uint64_t sent_seen;      /* the last value of sr_stream_sent */

    size_t unread_bytes; /* received while the client read nothing */

    struct sr_rpc_account *account; /* of its certificate, or its first other user; may be NULL */
    bool has_user_account;
    bool exceeds_share; /* it is closed by the next flush */

    struct rpc_call *first_call;
    struct rpc_call *last_call;
    struct rpc_call *receiving; /* the call whose headers are arriving */
    size_t call_count;
    size_t call_bytes;       /* sum over the calls */
    size_t backlog_bytes;    /* of queued frames that those do not pay for */
    size_t ready_count;      /* calls in READY */
    size_t large_bytes;      /* sum over the calls; at most SR_BUDGET_CONNECTION_BODIES, or one */
    size_t unadmitted_count; /* calls waiting for their window */
    uint64_t received_bytes; /* of all bodies so far */
    size_t response_bytes;   /* of unary responses, not yet fetched by nghttp2 */
    size_t responses_queued; /* responses with such bytes */
    char actor[SR_ACTOR_BYTES_MAX + 1];
    uint8_t client[SR_CLIENT_BYTES_MAX]; /* as in struct sr_call */
    size_t client_size;
    uint64_t revocation_id;
    bool has_key;
    uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES];
};

/* Whether the client has presented neither a certificate, nor a valid password or token. */
static inline bool rpc_is_unauthenticated(const struct rpc_connection *connection)
{
    return connection->is_anonymous && !connection->has_logged_in;
}

/* Opens a client connection. Takes ownership of @fd, which comes from @host and is already counted
 * in the metrics. */
void rpc_connection_open(struct rpc_loop *loop, uv_os_sock_t fd, uint16_t host, bool is_console);
/* Sends pending output and dispatches waiting calls. */
void rpc_connection_flush(struct rpc_connection *connection);
void rpc_connection_mark_dirty(struct rpc_connection *connection);
/* Cancels the calls, sends queued output unless @abort, and closes the connection. */
void rpc_connection_close(struct rpc_connection *connection, bool abort);
/* Closes the connection immediately, and logs @reason. */
void rpc_connection_reject(struct rpc_connection *connection, const char *reason);
/* Advances to the next state of enum rpc_drain. */
void rpc_connection_drain(struct rpc_connection *connection);
/* Checks timeouts. Called about 10 times per second. */
void rpc_connection_tick(struct rpc_connection *connection, uint64_t now_ns);

/* Creates the nghttp2 server session. Returns SR_LIMIT if out of memory. */
int rpc_session_new(struct rpc_connection *connection, nghttp2_session **ret, struct sr_err *err);
/* The payload of the ping that follows a shutdown notice. */
extern const uint8_t rpc_drain_ping[8];

/* ---- Deadlines: a min-heap ---- */

struct rpc_deadlines {
    struct rpc_call **calls;
    size_t count;
    size_t capacity;
};

void rpc_deadlines_add(struct rpc_deadlines *deadlines, struct rpc_call *call);
void rpc_deadlines_remove(struct rpc_deadlines *deadlines, struct rpc_call *call);
struct rpc_call *rpc_deadlines_first(const struct rpc_deadlines *deadlines);
void rpc_deadlines_close(struct rpc_deadlines *deadlines);

/* ---- A loop ---- */

enum rpc_control_kind { RPC_CONTROL_ACCEPT, RPC_CONTROL_DRAIN, RPC_CONTROL_STOP };

struct rpc_control {
    struct sr_msg msg;
    enum rpc_control_kind kind;
    uv_os_sock_t fd; /* ACCEPT only; that kind is allocated, the others are part of the loop */
    uint16_t host;   /* ACCEPT only; see sr_host_slot */
    bool is_console; /* ACCEPT only */
};

struct rpc_loop {
    struct sr_rpc *rpc;
    struct sr_rpc_handler handler;
    pthread_t thread;
    uv_loop_t uv;
    struct sr_wake mailbox_wake;
    uv_async_t control_async;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_timer_t tick;
    uv_timer_t deadline_timer;
    uint64_t deadline_armed_ns; /* UINT64_MAX: not armed */
    struct sr_mailbox mailbox;
    struct sr_mailbox control;
    struct rpc_control drain_message;
    struct rpc_control stop_message;

    struct rpc_connection *connections;
    size_t connection_count;
    struct sr_handshakes handshakes;         /* connections without a certificate or a login yet */
    struct sr_handshakes console_handshakes; /* the same for the console port */
    struct rpc_connection *dirty;
    size_t open_calls;
    struct rpc_call *free_calls;
    size_t free_call_count;
    struct rpc_deadlines deadlines;
    size_t inflated_bytes; /* decoded in this iteration */
    struct rpc_pressure bodies;
    struct rpc_pressure responses;
    bool draining;
    bool drain_reported;
    bool stopping;
    uint64_t stopping_ns;
    uint64_t logged_ns; /* time of the last log line about a client */
    unsigned suppressed_logs;
};

int rpc_loop_init(struct rpc_loop *loop, struct sr_rpc *rpc, struct sr_err *err);
void rpc_loop_run(struct rpc_loop *loop); /* the thread's body */
void rpc_loop_close(struct rpc_loop *loop);
void rpc_loop_post(struct rpc_loop *loop, struct rpc_control *message);
/* Flushes the connections on the dirty list. */
void rpc_loop_flush(struct rpc_loop *loop);
/* Arms the deadline timer for the earliest deadline. */
void rpc_loop_arm(struct rpc_loop *loop);
/* Accounts for an accepted connection that has closed or was never opened. */
void rpc_loop_connection_closed(struct rpc_loop *loop);
/* Logs an event about a client, at most once per second. */
void rpc_loop_log_client(struct rpc_loop *loop, const char *message, const char *address,
                         const char *reason);

/* ---- The listening socket, on loop 0 ---- */

struct rpc_acceptor {
    struct sr_rpc *rpc;
    uv_os_sock_t fd; /* -1 once closed */
    int reserve_fd;  /* closed briefly to reject a connection when out of descriptors */
    bool polling;
    uv_poll_t poll;
    unsigned next_loop;
    unsigned port;
    uint64_t logged_ns;
};

/* Returns why another connection from @host must be rejected, or NULL. Any thread. */
const char *rpc_acceptor_check_limits(const struct sr_rpc *rpc, uint16_t host);
int rpc_acceptor_open(struct rpc_acceptor *acceptor, struct sr_rpc *rpc, const char *listen,
                      struct sr_err *err);
int rpc_acceptor_attach(struct rpc_acceptor *acceptor, uv_loop_t *loop, struct sr_err *err);
/* Starts accepting, or resumes after a shortage of file descriptors. */
void rpc_acceptor_resume(struct rpc_acceptor *acceptor);
void rpc_close_acceptors(struct sr_rpc *rpc); /* on loop 0, or while it is stopped */

/* ---- metrics.c ---- */

/* Counts the start of a call to the known streaming method @path. */
void rpc_metrics_start_stream(struct sr_rpc_metrics *metrics, const char *path);
/* Counts a completed call, and passes it to on_finish. Only methods that are @known to the service
 * get their own series. */
void rpc_metrics_record(struct rpc_call *call, enum sr_grpc_code code, bool known);
void rpc_metrics_close(struct sr_rpc_metrics *metrics);

/* ---- The server ---- */

struct sr_rpc {
    struct sr_rpc_metrics metrics;
    struct sr_tls *tls; /* NULL only if is_admin */
    bool is_admin;      /* opened by sr_rpc_open_admin */
    const char *page_policy;
    atomic_size_t connections_max;
    _Atomic uint32_t message_bytes_max;              /* of a unary call */
    struct sr_gauge admitted;                        /* authenticated connections */
    struct sr_gauge admitted_by_host[SR_HOST_SLOTS]; /* the same for each host */
    struct sr_gauge backlog_bytes;                   /* sum over the connections */
    struct sr_gauge backlogs;                        /* connections that have one */
    struct rpc_acceptor acceptor;
    struct {
        struct sr_tls *tls; /* NULL: there is no console port, and the other fields are not valid */
        struct rpc_acceptor acceptor;
        struct sr_rpc_console_options options;
    } console;
    struct {
        pthread_mutex_t mutex;
        struct sr_ip_network networks[SR_TRUSTED_PROXIES_MAX];
        size_t count;
    } proxies;
    bool running;
    bool drained; /* sr_rpc_drain was called */
    pthread_mutex_t drain_mutex;
    pthread_cond_t drain_cond;
    unsigned undrained; /* loops that may still have calls */
    unsigned loop_count;
    struct rpc_loop loops[SR_CLIENT_LOOPS_MAX];
};

/* Returns what the peer of the accepted socket @fd must do about a PROXY header. Any thread. */
enum sr_proxy_rule rpc_proxy_rule(struct sr_rpc *rpc, uv_os_sock_t fd);

/* Stores the client's identity in @connection, for its calls. */
void rpc_set_client_identity(struct rpc_connection *connection, const struct sr_stream *stream);

#endif
