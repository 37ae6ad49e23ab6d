/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects a stream to an nghttp2 session. For HTTP/1.1 clients, http1.c translates in between.
 *
 * Memory stays bounded when a client does not consume its responses:
 * - If it does not read its socket, no more frames are fetched from nghttp2, and eventually its
 *   input is no longer read.
 * - If it keeps its HTTP/2 windows closed, reading must continue, because window updates arrive
 *   that way. Its new calls wait in READY instead (request.c), and each stream pauses.
 * - If it reads, but sends faster than the node responds, its input waits for those responses.
 *
 * A connection is freed only in on_close, which runs later than any call that closes it. So a
 * function can close a connection and still use it, but must check `closing` before it goes on.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/rpc/http1.h"
#include "node/rpc/internal.h"

/* Frames are fetched while fewer bytes than this are queued in the stream. */
#define PRODUCE_BYTES ((size_t)256 * 1024)
/* How much a client may send while it reads nothing. */
#define UNREAD_BYTES_MAX ((size_t)256 * 1024)
/* Reading pauses when this many frames wait in nghttp2, so that one client's rejected calls do not
 * exceed the budget of the backlogs (budget.c). */
#define QUEUED_FRAMES_MAX 4096
/* A connection with more open calls than this is not closed gracefully, except at a stop. */
#define LINGERING_STREAMS_MAX 128
/* A client that is silent for this long is pinged, and after twice this long disconnected. */
#define KEEPALIVE_NS (60ULL * 1000000000ULL)
/* How long to wait for the acknowledgment of the ping that follows a shutdown notice. */
#define DRAIN_NOTICE_NS (1000ULL * 1000000ULL)
/* On the admin port: the time to read a response and to send the next request. */
#define ADMIN_REQUEST_NS (10ULL * 1000000000ULL)
/* On the console port, a connection is drained after this long without a request. A forgotten tab
 * would otherwise keep its slot, and a browser reconnects by itself. */
#define CONSOLE_IDLE_NS (60ULL * 1000000000ULL)

static void link_connection(struct rpc_connection *connection)
{
    struct rpc_loop *loop = connection->loop;
    connection->next = loop->connections;
    if (loop->connections != NULL) {
        loop->connections->previous = connection;
    }
    loop->connections = connection;
    loop->connection_count++;
}

static void unlink_connection(struct rpc_connection *connection)
{
    struct rpc_loop *loop = connection->loop;
    if (connection->previous != NULL) {
        connection->previous->next = connection->next;
    } else {
        loop->connections = connection->next;
    }
    if (connection->next != NULL) {
        connection->next->previous = connection->previous;
    }
    loop->connection_count--;
    /* The next flush would otherwise use the freed connection. */
    for (struct rpc_connection **at = &loop->dirty; connection->dirty && *at != NULL;
         at = &(*at)->next_dirty) {
        if (*at == connection) {
            *at = connection->next_dirty;
            break;
        }
    }
}

void rpc_connection_mark_dirty(struct rpc_connection *connection)
{
    if (!connection->dirty) {
        connection->dirty = true;
        connection->next_dirty = connection->loop->dirty;
        connection->loop->dirty = connection;
    }
}

static void cancel_calls(struct rpc_connection *connection)
{
    while (connection->first_call != NULL) {
        struct rpc_call *call = connection->first_call;
        /* The session outlives the calls, and must not pass a freed one to a callback. */
        nghttp2_session_set_stream_user_data(connection->session, call->stream_id, NULL);
        rpc_call_free(call);
    }
}

void rpc_connection_close(struct rpc_connection *connection, bool abort)
{
    /* The calls return their budget now, but nghttp2 keeps their streams until on_close. A client
     * could delay that for seconds, and meanwhile fill the budget again on other connections. */
    abort =
        abort || (connection->call_count > LINGERING_STREAMS_MAX && !connection->loop->stopping);
    if (!connection->closing) {
        connection->closing = true;
        cancel_calls(connection);
    }
    sr_stream_close(connection->stream, abort);
}

/* ---- Admission ---- */

static struct sr_handshakes *handshakes_of(const struct rpc_connection *connection)
{
    struct rpc_loop *loop = connection->loop;
    return connection->is_console ? &loop->console_handshakes : &loop->handshakes;
}

void rpc_connection_reject(struct rpc_connection *connection, const char *reason)
{
    rpc_loop_log_client(connection->loop, "connection rejected",
                        sr_stream_peer_address(connection->stream), reason);
    rpc_connection_close(connection, true);
}

/* Whether the client's certificate names an administrator or a user. */
static bool is_known_client(const struct rpc_connection *connection)
{
    const struct sr_rpc_handler *handler = &connection->loop->handler;
    return handler->is_known_client == NULL ||
           handler->is_known_client(handler->arg, sr_stream_peer_name(connection->stream));
}

/* Admits a client that has presented a certificate or logged in. Returns false if over a limit. */
static bool admit_connection(struct rpc_connection *connection)
{
    sr_check(!connection->admitted);
    struct sr_rpc *rpc = connection->loop->rpc;
    const char *rejection = rpc_acceptor_check_limits(rpc, connection->handshake.host);
    /* A provider can invent accounts, and a company's CA certifies unrelated hosts. Each has a
     * share of its own, so together they must leave space for the administrator who stops them. */
    bool is_outsider = connection->tokens.holder[0] != 0 ||
                       (!connection->is_anonymous && !is_known_client(connection));
    size_t slots = rpc->connections_max;
    if (rejection == NULL && is_outsider &&
        (size_t)sr_gauge_read(&rpc->admitted) >= slots - (slots + 7) / 8) {
        rejection = "the remaining connections are reserved for clients with other credentials";
    }
    sr_handshakes_remove(handshakes_of(connection), &connection->handshake);
    if (rejection != NULL) {
        sr_count(&rpc->metrics.rejected, 1);
        rpc_connection_reject(connection, rejection);
        return false;
    }
    connection->admitted = true;
    sr_gauge_add(&rpc->admitted, 1);
    sr_gauge_add(&rpc->admitted_by_host[connection->handshake.host], 1);
    return true;
}

static void release_slot(struct rpc_connection *connection)
{
    struct sr_rpc *rpc = connection->loop->rpc;
    sr_handshakes_remove(handshakes_of(connection), &connection->handshake);
    rpc_budget_close_connection(connection);
    if (connection->admitted) {
        sr_gauge_add(&rpc->admitted, -1);
        sr_gauge_add(&rpc->admitted_by_host[connection->handshake.host], -1);
    }
}

static void add_pending_handshake(struct rpc_connection *connection, uv_os_sock_t fd, uint16_t host)
{
    struct sr_handshakes *handshakes = handshakes_of(connection);
    connection->handshake.fd = fd;
    connection->handshake.host = host;
    struct sr_handshake *evicted = sr_handshakes_add(handshakes, &connection->handshake);
    if (evicted != NULL) {
        rpc_connection_reject(sr_container(evicted, struct rpc_connection, handshake),
                              "too many unauthenticated connections");
    }
}

/* ---- HTTP/2 or HTTP/1.1 ---- */

static int open_session(struct rpc_connection *connection, bool is_http2, struct sr_err *err)
{
    SR_TRY(rpc_session_new(connection, &connection->session, err));
    if (!is_http2) {
        SR_TRY(rpc_http1_new(connection, &connection->http1, err));
    }
    return SR_OK;
}

static bool start_session(struct rpc_connection *connection, bool is_http2)
{
    struct sr_err err;
    int status = open_session(connection, is_http2, &err);
    if (status != SR_OK) {
        rpc_connection_reject(connection, err.text);
        return false;
    }
    connection->active_ns = sr_clock_monotonic_ns();
    rpc_connection_mark_dirty(connection);
    /* The drain has skipped this connection, because it had no session then. */
    if (connection->loop->draining) {
        rpc_connection_drain(connection);
    }
    return true;
}

static ssize_t feed_session(struct rpc_connection *connection, const uint8_t *data, size_t size)
{
    if (connection->http1 != NULL) {
        rpc_http1_receive(connection->http1, data, size);
        return 0;
    }
    ssize_t taken = nghttp2_session_mem_recv(connection->session, data, size);
    return taken < 0 ? taken : 0;
}

/* Without ALPN, the first bytes identify the protocol (RFC 9113, 3.4). Returns how many bytes of
 * @data it consumed. Once the protocol is known, starts the session and passes them on. */
static size_t detect_protocol(struct rpc_connection *connection, const uint8_t *data, size_t size)
{
    static const char preface[] = "PRI "; /* not an HTTP/1.1 method */
    size_t used = 0;
    bool is_http2 = true;
    while (is_http2 && connection->first_size < strlen(preface) && used < size) {
        is_http2 = data[used] == (uint8_t)preface[connection->first_size];
        connection->first_bytes[connection->first_size++] = data[used++];
    }
    if ((!is_http2 || connection->first_size == strlen(preface)) &&
        start_session(connection, is_http2)) {
        (void)feed_session(connection, connection->first_bytes, connection->first_size);
    }
    return used;
}

static bool is_finished(const struct rpc_connection *connection)
{
    return (connection->http1 != NULL && connection->http1->is_done) ||
           (!nghttp2_session_want_read(connection->session) &&
            !nghttp2_session_want_write(connection->session));
}

/* Whether a finished connection must stay open, because its client has not received the last
 * response yet. A close allows only seconds for that, after which the queued bytes are dropped, and
 * any input makes the kernel drop its own. Meanwhile the connection has the limits of an idle one,
 * and a revocation still closes it. If a call is open, the connection has finished with an error.
 * It does not wait then, because that call could keep adding data. */
static bool is_delivering(const struct rpc_connection *connection)
{
    return connection->call_count == 0 && sr_stream_has_unsent(connection->stream);
}

/* ---- Backpressure ---- */

/* Whether the client has sent more than the node can respond to for now. The queue of frames never
 * has DATA, so it empties without further input, and a pause cannot block it. */
static bool should_pause(const struct rpc_connection *connection)
{
    if (connection->http1 != NULL) {
        return rpc_http1_is_full(connection->http1);
    }
    return connection->unread_bytes > UNREAD_BYTES_MAX ||
           nghttp2_session_get_outbound_queue_size(connection->session) > QUEUED_FRAMES_MAX;
}

/* Pauses reading from such a client, and resumes once its responses are sent. */
static void apply_backpressure(struct rpc_connection *connection)
{
    if (sr_stream_pending(connection->stream) < PRODUCE_BYTES) {
        connection->unread_bytes = 0;
    }
    bool pause = should_pause(connection);
    if (pause && !connection->paused) {
        sr_stream_pause(connection->stream);
    } else if (!pause && connection->paused) {
        sr_stream_resume(connection->stream);
    }
    connection->paused = pause;
}

/* ---- Stream events ---- */

/* A company's CA also certifies unrelated hosts, which must not be able to raise an alert. */
static void note_client(const struct rpc_connection *connection, const struct sr_stream *stream)
{
    if (!connection->is_anonymous && is_known_client(connection)) {
        sr_stream_note_client(stream);
    }
}

/* A connection keeps its certificate after the client has renewed it. So one from before the
 * certificate was due proves nothing, and the client must connect again. */
static void check_renewal(struct rpc_connection *connection)
{
    enum sr_renewal renewal = sr_stream_peer_renewal(connection->stream);
    if (connection->drain == RPC_DRAIN_NONE && renewal == SR_RENEWAL_DUE_AT_HANDSHAKE) {
        note_client(connection, connection->stream);
    } else if (connection->drain == RPC_DRAIN_NONE && renewal == SR_RENEWAL_BECAME_DUE) {
        rpc_connection_drain(connection);
    }
}

/* Without this, all clients of a load balancer would share the limits of one host. */
static void on_proxied(void *arg, const struct sockaddr *client)
{
    struct rpc_connection *connection = arg;
    sr_check(!connection->admitted);
    sr_handshakes_move(handshakes_of(connection), &connection->handshake, sr_host_slot(client));
}

static void on_open(void *arg, struct sr_stream *stream)
{
    struct rpc_connection *connection = arg;
    connection->is_anonymous = sr_stream_is_anonymous(stream);
    note_client(connection, stream);
    if (connection->loop->rpc->is_admin) { /* never admitted, so it can always be evicted */
        start_session(connection, false);
        return;
    }
    /* A client without a certificate remains a pending handshake until it has logged in. Otherwise
     * anyone could use up the slots. */
    if (!connection->is_anonymous && !admit_connection(connection)) {
        return;
    }
    rpc_set_client_identity(connection, stream);
    rpc_budget_open_connection(connection);
    if (connection->exceeds_share) {
        rpc_connection_reject(connection, "too many connections of one identity");
    } else if (sr_stream_has_alpn(stream, "h2")) {
        start_session(connection, true);
    }
}

static void on_data(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size)
{
    struct rpc_connection *connection = arg;
    if (connection->closing) {
        return;
    }
    if (connection->session == NULL) {
        size_t used = detect_protocol(connection, data, size);
        data += used;
        size -= used;
        if (connection->closing || size == 0) {
            return;
        }
    }
    connection->active_ns = sr_clock_monotonic_ns();
    connection->pinged = false;
    sr_count(&connection->loop->rpc->metrics.received_bytes, size);
    connection->unread_bytes += sr_stream_pending(stream) >= PRODUCE_BYTES ? size : 0;
    ssize_t failure = feed_session(connection, data, size);
    if (connection->closing || !rpc_budget_check_backlog(connection)) {
        return;
    }
    if (failure < 0) {
        rpc_loop_log_client(connection->loop, "connection closed", sr_stream_peer_address(stream),
                            nghttp2_strerror((int)failure));
        rpc_connection_flush(connection); /* sends GOAWAY */
        rpc_connection_close(connection, false);
        return;
    }
    /* This cannot wait for the flush, because libuv reads up to 2 MiB before that, which can be
     * 200,000 streams. */
    apply_backpressure(connection);
    rpc_connection_mark_dirty(connection);
}

static void on_drain(void *arg, struct sr_stream *stream)
{
    struct rpc_connection *connection = arg;
    (void)stream;
    connection->active_ns = sr_clock_monotonic_ns();
    rpc_connection_mark_dirty(connection);
}

static void on_close(void *arg, struct sr_stream *stream, const struct sr_err *reason)
{
    struct rpc_connection *connection = arg;
    struct rpc_loop *loop = connection->loop;
    if (!connection->has_preface && !loop->stopping) {
        sr_count(&loop->rpc->metrics.failed_handshakes, 1);
    }
    /* Disconnects are normal. Log one only if calls were open or the HTTP handshake was
     * incomplete. */
    bool should_log = !connection->has_preface || connection->call_count > 0;
    if (reason->status != SR_OK && !connection->closing && should_log) {
        rpc_loop_log_client(loop, "connection lost", sr_stream_peer_address(stream), reason->text);
    }
    connection->closing = true;
    cancel_calls(connection);
    sr_check(connection->call_count == 0 && connection->response_bytes == 0);
    rpc_http1_free(connection->http1);
    nghttp2_session_del(connection->session);
    connection->session = NULL;
    rpc_budget_update_backlog(connection);
    unlink_connection(connection);
    release_slot(connection);
    sr_free(connection);
    rpc_loop_connection_closed(loop);
}

void rpc_connection_open(struct rpc_loop *loop, uv_os_sock_t fd, uint16_t host, bool is_console)
{
    static const struct sr_stream_events events = {.on_open = on_open,
                                                   .on_data = on_data,
                                                   .on_drain = on_drain,
                                                   .on_close = on_close,
                                                   .on_proxied = on_proxied};
    struct rpc_connection *connection = sr_zalloc(sizeof(*connection));
    connection->loop = loop;
    connection->is_console = is_console;
    connection->accepted_ns = connection->page_ns = sr_clock_monotonic_ns();
    struct sr_err err;
    struct sr_tls *tls = is_console ? loop->rpc->console.tls : loop->rpc->tls;
    connection->stream = loop->rpc->is_admin && tls == NULL
                             ? sr_stream_accept_plaintext(&loop->uv, fd, &events, connection, &err)
                             : sr_stream_accept(&loop->uv, fd, tls, SR_HANDSHAKE_TIMEOUT_MS,
                                                &events, connection, &err);
    if (connection->stream == NULL) {
        rpc_loop_log_client(loop, "connection rejected", "", err.text);
        sr_free(connection);
        rpc_loop_connection_closed(loop);
        return;
    }
    sr_stream_set_proxy_rule(connection->stream, rpc_proxy_rule(loop->rpc, fd));
    link_connection(connection);
    add_pending_handshake(connection, fd, host);
}

/* ---- Sending ---- */

/* Moves frames from nghttp2 to the stream until none are left or the stream is full. Returns 0 or
 * an nghttp2 error. Sets *ret_more if frames may remain. */
static ssize_t fetch_frames(struct rpc_connection *connection, bool *ret_more)
{
    size_t before = sr_stream_pending(connection->stream);
    size_t space = before < PRODUCE_BYTES ? PRODUCE_BYTES - before : 0;
    struct sr_buf *out = sr_stream_write_buffer(connection->stream);
    size_t sent = 0;
    ssize_t size = 0;
    while (out != NULL && sent < space) {
        const uint8_t *data = NULL;
        size = nghttp2_session_mem_send(connection->session, &data);
        if (size <= 0) {
            break;
        }
        sr_buf_append(out, data, (size_t)size);
        sent += (size_t)size;
    }
    if (sent > 0) {
        sr_count(&connection->loop->rpc->metrics.sent_bytes, sent);
        sr_stream_flush(connection->stream);
    }
    *ret_more = size > 0;
    return size < 0 ? size : 0;
}

/* Returns false if the connection had to be closed. */
static bool send_frames(struct rpc_connection *connection)
{
    bool more = false;
    ssize_t failure = connection->http1 == NULL
                          ? fetch_frames(connection, &more)
                          : rpc_http1_exchange(connection->http1, PRODUCE_BYTES, &more);
    if (failure < 0) {
        rpc_loop_log_client(connection->loop, "connection closed",
                            sr_stream_peer_address(connection->stream),
                            nghttp2_strerror((int)failure));
        rpc_connection_close(connection, true);
        return false;
    }
    if (more && sr_stream_pending(connection->stream) < PRODUCE_BYTES) {
        /* The socket accepted everything, so on_drain will not be called. Continue in the next
         * iteration, to be fair to other connections. */
        rpc_connection_mark_dirty(connection);
    }
    return true;
}

void rpc_connection_flush(struct rpc_connection *connection)
{
    if (connection->closing || connection->session == NULL) {
        return;
    }
    /* The service only sets the flag, so the connection gets its slot here. */
    if (connection->has_logged_in && !connection->admitted && !admit_connection(connection)) {
        return;
    }
    rpc_request_refill(connection);
    rpc_budget_admit(connection);
    if (!send_frames(connection)) {
        return;
    }
    /* This follows the sending, which may have freed memory for their responses. */
    if (connection->ready_count > 0) {
        rpc_request_dispatch_ready(connection);
        if (connection->ready_count > 0 &&
            connection->loop->inflated_bytes >= SR_MESSAGE_BYTES_MAX) {
            rpc_connection_mark_dirty(connection); /* continue in the next iteration */
        }
    }
    rpc_budget_update_backlog(connection);
    apply_backpressure(connection);
    if ((is_finished(connection) && !is_delivering(connection)) || connection->exceeds_share) {
        rpc_connection_close(connection, false);
    }
}

/* ---- Draining and timeouts ---- */

void rpc_connection_drain(struct rpc_connection *connection)
{
    if (connection->closing || connection->session == NULL) {
        return;
    }
    /* Calls may be on their way, so the first GOAWAY names no last stream. The reply to the ping
     * shows that they have arrived, and only the second GOAWAY is final (RFC 9113, 6.8). */
    if (connection->drain == RPC_DRAIN_NONE) {
        connection->drain = RPC_DRAIN_NOTIFIED;
        connection->drain_ns = sr_clock_monotonic_ns();
        nghttp2_submit_shutdown_notice(connection->session);
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, rpc_drain_ping);
    } else if (connection->drain == RPC_DRAIN_NOTIFIED) {
        connection->drain = RPC_DRAIN_FINAL;
        connection->last_stream_id = nghttp2_session_get_last_proc_stream_id(connection->session);
        nghttp2_submit_goaway(connection->session, NGHTTP2_FLAG_NONE, connection->last_stream_id,
                              NGHTTP2_NO_ERROR, NULL, 0);
    }
    rpc_connection_mark_dirty(connection);
}

static void check_keepalive(struct rpc_connection *connection, uint64_t now_ns)
{
    if (now_ns - connection->active_ns <= KEEPALIVE_NS || connection->http1 != NULL) {
        return; /* HTTP/1.1 has no pings, and relies on TCP keepalive */
    }
    uint64_t sent = sr_stream_sent(connection->stream);
    if (sent != connection->sent_seen) { /* the client is still reading, however slowly */
        connection->sent_seen = sent;
        connection->active_ns = now_ns;
        return;
    }
    if (now_ns - connection->active_ns > 2 * KEEPALIVE_NS) {
        rpc_loop_log_client(connection->loop, "connection closed",
                            sr_stream_peer_address(connection->stream), "keepalive timed out");
        rpc_connection_close(connection, true);
        return;
    }
    if (!connection->pinged) {
        connection->pinged = true;
        nghttp2_submit_ping(connection->session, NGHTTP2_FLAG_NONE, NULL);
        rpc_connection_mark_dirty(connection);
    }
}

static bool is_idle_browser(const struct rpc_connection *connection, uint64_t now_ns)
{
    return connection->is_console && connection->call_count == 0 &&
           now_ns > connection->page_ns + CONSOLE_IDLE_NS;
}

void rpc_connection_tick(struct rpc_connection *connection, uint64_t now_ns)
{
    /* A connection that is closing gracefully still has its backlog. */
    if (!rpc_budget_check_backlog(connection) || connection->closing) {
        return;
    }
    if (connection->session != NULL && is_finished(connection)) {
        rpc_connection_mark_dirty(connection); /* the flush closes it, once everything is sent */
    }
    if (connection->loop->rpc->is_admin) {
        if (now_ns - connection->page_ns > ADMIN_REQUEST_NS ||
            sr_stream_tls_status(connection->stream) != SR_TLS_GOOD) {
            rpc_connection_close(connection, true);
        }
        return;
    }
    if (!connection->has_preface) {
        if (now_ns - connection->accepted_ns > SR_HANDSHAKE_TIMEOUT_MS * 1000000ULL) {
            rpc_loop_log_client(connection->loop, "connection closed",
                                sr_stream_peer_address(connection->stream),
                                "timed out waiting for the HTTP/2 preface");
            rpc_connection_close(connection, true);
        }
        return;
    }
    if (connection->drain == RPC_DRAIN_NOTIFIED &&
        now_ns - connection->drain_ns > DRAIN_NOTICE_NS) {
        rpc_connection_drain(connection);
    }
    check_renewal(connection);
    if (connection->drain == RPC_DRAIN_NONE && is_idle_browser(connection, now_ns)) {
        rpc_connection_drain(connection);
    }
    if (connection->ready_count + connection->unadmitted_count > 0) {
        rpc_connection_mark_dirty(connection); /* other connections may have freed memory */
    }
    check_keepalive(connection, now_ns);
    if (!connection->closing) {
        rpc_budget_check(connection, now_ns);
    }
}
