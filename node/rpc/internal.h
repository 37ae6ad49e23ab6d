/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of node/rpc share. A loop owns its connections, and a connection owns its calls.
 * Two threads share only the mailboxes and the metrics.
 *
 *   acceptor ─fd─► control mailbox ─► connection (stream + nghttp2 session) ─► call ─► handler
 *
 * A connection with something to send goes on the loop's dirty list. The loop flushes that list
 * once a turn, so that the answers of a turn share TLS records and system calls.
 */
#ifndef SR_NODE_RPC_INTERNAL_H
#define SR_NODE_RPC_INTERNAL_H

#include <nghttp2/nghttp2.h>
#include <pthread.h>

#include "base/json_reader.h"
#include "node/net/handshakes.h"
#include "node/net/stream.h"
#include "node/net/wake.h"
#include "node/rpc/call_internal.h"
#include "node/rpc/grpc.h"
#include "node/rpc/rpc.h"
#include "proto/gateway.h"
#include "proto/limits.h"
#include "proto/to_json.h"

#define RPC_LOOPS_MAX 8

struct rpc_loop;
struct rpc_http1; /* http1.h */

/* ---- request.c: from headers and data to on_call ---- */

int rpc_request_begin(nghttp2_session *session, const nghttp2_frame *frame, void *user_data);
/* request_headers.c */
int rpc_request_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                       size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                       void *user_data);
/* Refuse a call if its headers are wrong. False: they are fine. */
bool rpc_request_reject_headers(struct rpc_call *call);
int rpc_request_data(nghttp2_session *session, uint8_t flags, int32_t stream_id,
                     const uint8_t *data, size_t size, void *user_data);
/* A whole HEADERS or DATA frame has come. */
void rpc_request_frame(struct rpc_connection *connection, const nghttp2_frame *frame);
/* Give the client back the connection's window for the bytes that have come. */
void rpc_request_refill(struct rpc_connection *connection);
/* Hand over calls that are READY, the oldest first, as far as there is room. */
void rpc_request_dispatch_ready(struct rpc_connection *connection);
/* Check call->prefix, the five bytes in front of a message, which may have @size_max bytes. False:
 * the call was refused. */
bool rpc_request_check_prefix(struct rpc_call *call, uint32_t size_max);

/* ---- stream_request.c: requests of several messages ---- */

/* More of the messages has come. */
void rpc_stream_receive(struct rpc_call *call, const uint8_t *data, size_t size);
/* The client has ended its half. */
void rpc_stream_half_close(struct rpc_call *call);
/* As sr_call_resume. */
void rpc_stream_resume(struct sr_call *public_call);
/* Whether the client takes too long for the message that it has begun. */
bool rpc_stream_is_timed_out(const struct rpc_call *call, uint64_t now_ns);

/* ---- budget.c: the memory of requests and answers, counted by gauges over all connections ---- */

/* How fast a client has to be for now; see budget.c. */
struct rpc_pressure {
    uint64_t rate; /* bytes a second; 0: there is enough memory */
    uint64_t since_ns;
};

/* The size of the call's message is known: let the client send it, now or when there is room. */
void rpc_budget_expect(struct rpc_call *call);
/* Let clients send the messages that have room by now, the oldest first. */
void rpc_budget_admit(struct rpc_connection *connection);
/* @size more bytes of the message have come. */
void rpc_budget_arrived(struct rpc_call *call, size_t size);
/* Whether @size more bytes of the request are too many, so that the call must be rejected. */
bool rpc_budget_overflows(const struct rpc_call *call, size_t size);
/* Whether the service may have the complete message now. */
bool rpc_budget_can_dispatch(const struct rpc_call *call);
/* The message was compressed, and has @size bytes now. */
void rpc_budget_inflated(struct rpc_call *call, size_t size);
/* The service gets the message. */
void rpc_budget_dispatch(struct rpc_call *call);
/* The messages of a stream that have come and are not served yet take @size bytes now. */
void rpc_budget_set_buffered(struct rpc_call *call, size_t size);
/* Nobody needs the message any more. */
void rpc_budget_release(struct rpc_call *call);
/* The answer holds @size bytes now. */
void rpc_budget_set_response(struct rpc_call *call, size_t size);
bool rpc_budget_responses_full(const struct rpc_loop *loop);
/* Call these two about 10 times a second. The first sets how fast clients have to be, the second
 * ends the calls of @connection that are too slow. */
void rpc_budget_update_pressure(struct rpc_loop *loop, uint64_t now_ns);
void rpc_budget_check(struct rpc_connection *connection, uint64_t now_ns);

/* As sr_call_read and sr_call_reserve. */
bool rpc_call_read(struct sr_call *public_call);
bool rpc_call_reserve(struct sr_call *public_call, size_t size);

/* ---- budget_calls.c: the memory of open calls ---- */

/* Count a call whose headers are complete. False: it exceeds the budget, and was rejected. */
bool rpc_budget_open_call(struct rpc_call *call, bool is_stream);
/* The call is being freed. */
void rpc_budget_close_call(struct rpc_call *call);

/* ---- stream_response.c: answers of several messages ---- */

bool rpc_stream_send(struct sr_call *public_call, struct sr_buf *message);
/* As sr_call_has_space. */
bool rpc_stream_has_space(struct sr_call *public_call);
/* End the stream that answers @call. @text may be "". */
void rpc_stream_end(struct rpc_call *call, enum sr_grpc_code code, const char *text);

/* ---- response.c ---- */

extern const struct sr_call_operations rpc_operations;
/* The reply of @call is complete, and nghttp2 is to fetch @size bytes for it. */
void rpc_response_queued(struct rpc_call *call, size_t size);
/* It has fetched @size of them. */
void rpc_response_consumed(struct rpc_call *call, size_t size);
/* nghttp2 copies @value; @name lives as long as the program. */
nghttp2_nv rpc_copied_header(const char *name, struct sr_bytes value);
/* As sr_call_end and sr_call_fail. */
void rpc_end_stream(struct sr_call *public_call);
void rpc_fail_call(struct sr_call *public_call, enum sr_grpc_code code, const char *text);
/* Send the headers of an answer without an error. nghttp2 gets the data from @read. */
void rpc_response_begin(struct rpc_call *call, nghttp2_data_source_read_callback read);
/* Make the trailers grpc-status and grpc-message; returns how many. @ret_trailers borrows @text. */
size_t rpc_response_trailers(enum sr_grpc_code code, struct sr_bytes text,
                             nghttp2_nv ret_trailers[2]);
/* An answer was given to nghttp2, which returned @result. When that is not 0, nghttp2 has no memory
 * left, and the connection is ended. */
void rpc_response_submitted(struct rpc_call *call, int result);

/* Answer with an error, in one frame, under @http_status, which must be a string literal. A stream
 * that has begun ends with the error. @known as in rpc_metrics_record. */
void rpc_respond_status(struct rpc_call *call, const char *http_status, enum sr_grpc_code code,
                        const char *text, bool known);
/* Do not answer, but reset the stream with @error_code. The metrics count @code. */
void rpc_response_reset(struct rpc_call *call, uint32_t error_code, enum sr_grpc_code code);
/* @frame was sent. If it ends an answer while the client still sends, ask the client to stop. */
void rpc_response_sent(struct rpc_connection *connection, const nghttp2_frame *frame);

/* ---- A connection ---- */

enum rpc_drain {
    RPC_DRAIN_NONE,
    RPC_DRAIN_NOTIFIED, /* the client was warned; it has not answered the ping behind the notice */
    RPC_DRAIN_FINAL /* GOAWAY named the last call; the connection ends when the calls are done */
};

struct rpc_connection {
    struct rpc_loop *loop;
    struct rpc_connection *previous;
    struct rpc_connection *next;
    struct rpc_connection *next_dirty;
    bool dirty;
    struct sr_stream *stream;
    nghttp2_session *session; /* NULL until we know that it is for HTTP/2 or HTTP/1.1 */
    struct rpc_http1 *http1;  /* between a client of HTTP/1.1 and the session; NULL: HTTP/2 */
    uint8_t first_bytes[4];   /* until there is a session */
    size_t first_size;
    struct sr_handshake handshake; /* until it is admitted; guest.host stays valid */
    bool admitted;     /* has a certificate or a login; counts against connections_max */
    bool is_anonymous; /* these two as in struct sr_call */
    bool has_logged_in;
    bool has_preface; /* the client's preface and SETTINGS have come */
    bool closing;     /* sr_stream_close was called: nothing is read or sent any more */
    bool paused;      /* not reading: see connection.c */
    bool pinged;      /* we asked whether the client is still there */
    enum rpc_drain drain;
    uint64_t drain_ns;    /* since when */
    uint64_t accepted_ns; /* monotonic */
    uint64_t page_ns;     /* when it last requested a page, or was accepted */
    uint64_t active_ns;   /* when bytes last moved */
    uint64_t sent_seen;   /* what sr_stream_sent said last */

    size_t unread_bytes; /* received while the client read nothing */

    struct rpc_call *first_call;
    struct rpc_call *last_call;
    struct rpc_call *receiving; /* whose header block is arriving */
    size_t call_count;
    size_t call_bytes;       /* sum over the calls */
    size_t ready_count;      /* calls in READY */
    size_t large_bytes;      /* sum over the calls; at most SR_BUDGET_CONNECTION_BODIES, or one */
    size_t unadmitted_count; /* calls whose window waits for room */
    uint64_t received_bytes; /* of all bodies so far */
    size_t response_bytes;   /* of answers that nghttp2 has not fetched yet */
    size_t responses_queued; /* the number of these answers */
    char actor[SR_ACTOR_BYTES_MAX + 1];
    uint8_t client[SR_CLIENT_BYTES_MAX]; /* as in struct sr_call */
    size_t client_size;
};

/* Whether the client has presented neither a certificate, nor a valid password or token. */
static inline bool rpc_is_unauthenticated(const struct rpc_connection *connection)
{
    return connection->is_anonymous && !connection->has_logged_in;
}

/* Take over @fd, which comes from @host and is counted in the metrics already. */
void rpc_connection_open(struct rpc_loop *loop, uv_os_sock_t fd, uint16_t host);
/* Send what there is to send, and hand over calls that have waited. */
void rpc_connection_flush(struct rpc_connection *connection);
void rpc_connection_mark_dirty(struct rpc_connection *connection);
/* Cancel its calls, send what is queued (unless @abort), close. */
void rpc_connection_close(struct rpc_connection *connection, bool abort);
/* Close it at once, and log @reason. */
void rpc_connection_reject(struct rpc_connection *connection, const char *reason);
/* Go to the next state of enum rpc_drain. */
void rpc_connection_drain(struct rpc_connection *connection);
/* About 10 times a second. */
void rpc_connection_tick(struct rpc_connection *connection, uint64_t now_ns);

/* session.c: set up nghttp2 for gRPC. SR_LIMIT when memory is short. */
int rpc_session_new(struct rpc_connection *connection, nghttp2_session **ret, struct sr_err *err);
/* The data of the ping behind the notice of a drain. */
extern const uint8_t rpc_drain_ping[8];

/* ---- Deadlines: a heap, the earliest first ---- */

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
    uv_os_sock_t fd; /* only ACCEPT has it; that kind is allocated, the others are in the loop */
    uint16_t host;   /* the same: see sr_host_slot */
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
    struct sr_handshakes handshakes; /* connections without a certificate or a login yet */
    struct rpc_connection *dirty;
    size_t open_calls;
    struct rpc_call *free_calls;
    size_t free_call_count;
    struct rpc_deadlines deadlines;
    size_t inflated_bytes; /* unpacked in this turn */
    struct rpc_pressure bodies;
    struct rpc_pressure responses;
    bool draining;
    bool drain_reported;
    bool stopping;
    uint64_t stopping_ns;
    uint64_t logged_ns; /* last log line about a client's misbehaviour */
    unsigned suppressed_logs;
};

int rpc_loop_init(struct rpc_loop *loop, struct sr_rpc *rpc, struct sr_err *err);
void rpc_loop_run(struct rpc_loop *loop); /* the thread's body */
void rpc_loop_close(struct rpc_loop *loop);
void rpc_loop_post(struct rpc_loop *loop, struct rpc_control *message);
/* Flush the connections on the dirty list. */
void rpc_loop_flush(struct rpc_loop *loop);
/* Make sure that the deadline timer fires for the earliest deadline. */
void rpc_loop_arm(struct rpc_loop *loop);
/* A connection is gone, or was never opened after it had been accepted. */
void rpc_loop_connection_closed(struct rpc_loop *loop);
/* Log about a client, at most once a second. */
void rpc_loop_log_client(struct rpc_loop *loop, const char *message, const char *address,
                         const char *reason);

/* ---- The listening socket, on loop 0 ---- */

struct rpc_acceptor {
    struct sr_rpc *rpc;
    uv_os_sock_t fd; /* -1 once closed */
    int reserve_fd;  /* given up for a moment when no other is left: see acceptor.c */
    bool polling;
    uv_poll_t poll;
    unsigned next_loop;
    unsigned port;
    uint64_t logged_ns;
};

/* NULL when there is a place for one more connection of @host, or why there is none. Any thread. */
const char *rpc_acceptor_check_limits(const struct sr_rpc *rpc, uint16_t host);
int rpc_acceptor_open(struct rpc_acceptor *acceptor, struct sr_rpc *rpc, const char *listen,
                      struct sr_err *err);
int rpc_acceptor_attach(struct rpc_acceptor *acceptor, uv_loop_t *loop, struct sr_err *err);
/* Begin to accept, or go on after a shortage of file descriptors. */
void rpc_acceptor_resume(struct rpc_acceptor *acceptor);
void rpc_acceptor_close(struct rpc_acceptor *acceptor); /* on loop 0, or when it does not run */

/* ---- metrics.c ---- */

/* Count the start of a call to the known streaming method @path. */
void rpc_metrics_start_stream(struct sr_rpc_metrics *metrics, const char *path);
/* Count an answered call. @known: the service knows the method, so the method gets its own row. */
void rpc_metrics_record(struct sr_rpc_metrics *metrics, const struct sr_call *call,
                        enum sr_grpc_code code, bool known);
void rpc_metrics_close(struct sr_rpc_metrics *metrics);

/* ---- All of it ---- */

struct sr_rpc {
    struct sr_rpc_metrics metrics;
    struct sr_tls *tls; /* NULL only if is_admin */
    bool is_admin;      /* opened by sr_rpc_open_admin */
    const char *page_policy;
    atomic_size_t connections_max;
    uint32_t message_bytes_max;                      /* of a unary call */
    struct sr_gauge admitted;                        /* connections with a certificate */
    struct sr_gauge admitted_by_host[SR_HOST_SLOTS]; /* the same for each host */
    struct rpc_acceptor acceptor;
    bool running;
    bool drained; /* sr_rpc_drain was called */
    pthread_mutex_t drain_mutex;
    pthread_cond_t drain_cond;
    unsigned undrained; /* loops that may still have calls */
    unsigned loop_count;
    struct rpc_loop loops[RPC_LOOPS_MAX];
};

/* call.c: keep what the calls of @connection tell of its client. */
void rpc_set_client_identity(struct rpc_connection *connection, const struct sr_stream *stream);

#endif
