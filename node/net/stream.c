/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the lifecycle of a stream: opening, timeouts, and closing. stream_internal.h has the
 * state diagram.
 *
 * The owner is often inside a callback when a stream closes. So closing only changes the state and
 * closes the handles. on_close and the freeing follow from the loop, once libuv has released both.
 * The first reason for a close is the one that is reported.
 *
 * A stream has one timer, whose meaning follows from its state: a timeout while it connects, shakes
 * hands, or closes, and a deferred resume or on_drain while it is open.
 */
#include "node/net/stream.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "node/net/blocking.h"
#include "node/net/stream_internal.h"
#include "node/net/tls_internal.h"
#include "proto/limits.h"

/* Idle time after which the kernel sends TCP keepalive probes. */
#define KEEPALIVE_S 30
#define MS_NS       UINT64_C(1000000)

static void free_stream(struct sr_stream *stream)
{
    SSL_free(stream->ssl);
    sr_tls_free(stream->tls);
    sr_buf_close(&stream->plain);
    sr_buf_close(&stream->cipher);
    sr_buf_close(&stream->in_flight);
    sr_buf_close(&stream->held);
    sr_free(stream->proxy_header);
    sr_free(stream);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct sr_stream *stream = handle->data;
    sr_check(stream->state == STREAM_CLOSED && stream->handles > 0);
    if (--stream->handles > 0) {
        return;
    }
    if (!stream->is_silent) {
        stream->events.on_close(stream->arg, stream, &stream->reason);
    }
    free_stream(stream);
}

void stream_close_handles(struct sr_stream *stream)
{
    if (stream->state == STREAM_CLOSED) {
        return;
    }
    stream->state = STREAM_CLOSED;
    uv_close((uv_handle_t *)&stream->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&stream->timer, on_handle_closed);
}

void stream_abort(struct sr_stream *stream, int status, const char *format, ...)
{
    char text[SR_ERR_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args); /* NOLINT: args is set */
    va_end(args);
    /* A failure while closing is only a consequence, and must not replace the reason. */
    if (stream->state < STREAM_CLOSING) {
        sr_err_set(&stream->reason, status, "%s", text);
    }
    stream_close_handles(stream);
}

void stream_start_shutdown(struct sr_stream *stream, uint64_t timeout_ms)
{
    if (stream->state >= STREAM_CLOSING) {
        return;
    }
    stream->state = STREAM_CLOSING;
    stream->source_left = 0;
    sr_buf_clear(&stream->held); /* not freed: a caller may be reading it right now */
    stream_start_timer(stream, timeout_ms);
    /* Input is read and dropped until the peer closes. Closing a socket with unread input sends a
     * reset, which can overtake the last data, such as a TLS alert. */
    if (!stream->is_peer_done) {
        stream_start_reading(stream);
    }
    if (stream->state == STREAM_CLOSING) {
        stream_finish_sending(stream);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct sr_stream *stream = timer->data;
    uint64_t now_ns = sr_clock_monotonic_ns() + MS_NS; /* libuv rounds to milliseconds */
    if (now_ns < stream->timer_ns) {
        stream_start_timer(stream, (stream->timer_ns - now_ns) / MS_NS + 1);
        return;
    }
    if (stream->is_broken || stream->state == STREAM_CLOSING) {
        stream_close_handles(stream);
        return;
    }
    if (stream->state == STREAM_CONNECTING) {
        stream_abort(stream, SR_TIMEOUT, "timed out connecting to %s", stream->peer_address);
        return;
    }
    uint64_t now_ms = uv_now(timer->loop);
    /* This was the shorter timeout for the first byte, which the client has met. */
    if (stream->state == STREAM_HANDSHAKING && stream->has_sent_data &&
        now_ms < stream->handshake_deadline_ms) {
        stream_start_timer(stream, stream->handshake_deadline_ms - now_ms);
        return;
    }
    if (stream->state == STREAM_HANDSHAKING) {
        stream_abort(stream, SR_TIMEOUT, "TLS handshake timed out");
        return;
    }
    if (stream->is_resume_due) {
        stream->is_resume_due = false;
        stream_resume_now(stream);
    }
    stream_notify_drained(stream);
}

void stream_start_timer(struct sr_stream *stream, uint64_t timeout_ms)
{
    /* uv_timer_start counts from the loop's time, which is stale after a long callback. */
    uv_update_time(stream->timer.loop);
    stream->timer_ns = sr_clock_monotonic_ns() + timeout_ms * MS_NS;
    sr_check(uv_timer_start(&stream->timer, on_timer, timeout_ms, 0) == 0);
}

static struct sr_stream *stream_new(uv_loop_t *loop, struct sr_tls *tls,
                                    const struct sr_stream_events *events, void *arg,
                                    struct sr_err *err)
{
    sr_check(events->on_open != NULL && events->on_data != NULL && events->on_close != NULL);
    struct sr_stream *stream = sr_zalloc(sizeof(*stream));
    int failure = uv_tcp_init(loop, &stream->tcp);
    if (failure != 0) {
        sr_free(stream);
        sr_err_set(err, SR_NETWORK, "open a stream: %s", uv_strerror(failure));
        return NULL;
    }
    sr_check(uv_timer_init(loop, &stream->timer) == 0);
    stream->handles = 2;
    stream->tcp.data = stream;
    stream->timer.data = stream;
    stream->connect.data = stream;
    stream->write.data = stream;
    stream->shutdown.data = stream;
    stream->tls = tls == NULL ? NULL : sr_tls_reference(tls);
    stream->events = *events;
    stream->arg = arg;
    return stream;
}

static struct sr_stream *accept_stream(uv_loop_t *loop, uv_os_sock_t fd, struct sr_tls *tls,
                                       uint64_t handshake_timeout_ms,
                                       const struct sr_stream_events *events, void *arg,
                                       struct sr_err *err)
{
    struct sr_stream *stream = stream_new(loop, tls, events, arg, err);
    if (stream == NULL) {
        close(fd);
        return NULL;
    }
    int failure = uv_tcp_open(&stream->tcp, fd);
    if (failure != 0) {
        close(fd);
        /* The caller gets no stream, so it must not get on_close either. */
        stream->is_silent = true;
        stream_close_handles(stream);
        sr_err_set(err, SR_NETWORK, "register a socket: %s", uv_strerror(failure));
        return NULL;
    }
    struct sockaddr_storage peer = {0};
    int size = sizeof(peer);
    uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&peer, &size);
    sr_address_format((struct sockaddr *)&peer, stream->peer_address);
    /* These fail only if the connection is already gone, which the next read detects. */
    uv_tcp_nodelay(&stream->tcp, 1);
    uv_tcp_keepalive(&stream->tcp, 1, KEEPALIVE_S);

    stream->is_server = true;
    stream->state = STREAM_HANDSHAKING;
    stream->is_plaintext = tls == NULL;
    stream->ssl = stream->is_plaintext ? NULL : stream_ssl_new(stream);
    stream_start_timer(stream, handshake_timeout_ms < SR_FIRST_BYTE_TIMEOUT_MS
                                   ? handshake_timeout_ms
                                   : SR_FIRST_BYTE_TIMEOUT_MS);
    stream->handshake_deadline_ms = uv_now(loop) + handshake_timeout_ms;
    stream_start_reading(stream);
    return stream;
}

struct sr_stream *sr_stream_accept(uv_loop_t *loop, uv_os_sock_t fd, struct sr_tls *tls,
                                   uint64_t handshake_timeout_ms,
                                   const struct sr_stream_events *events, void *arg,
                                   struct sr_err *err)
{
    sr_check(tls != NULL);
    return accept_stream(loop, fd, tls, handshake_timeout_ms, events, arg, err);
}

struct sr_stream *sr_stream_accept_plaintext(uv_loop_t *loop, uv_os_sock_t fd,
                                             const struct sr_stream_events *events, void *arg,
                                             struct sr_err *err)
{
    return accept_stream(loop, fd, NULL, SR_FIRST_BYTE_TIMEOUT_MS, events, arg, err);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct sr_stream *stream = request->data;
    /* libuv also calls this for a stream that was closed meanwhile. */
    if (stream->state != STREAM_CONNECTING) {
        return;
    }
    if (status != 0) {
        stream->is_port_closed = status == UV_ECONNREFUSED;
        stream_abort(stream, SR_NETWORK, "connect to %s: %s", stream->peer_address,
                     uv_strerror(status));
        return;
    }
    uv_tcp_nodelay(&stream->tcp, 1);
    uv_tcp_keepalive(&stream->tcp, 1, KEEPALIVE_S);
    stream->state = STREAM_HANDSHAKING;
    stream_start_reading(stream);
    stream_process(stream);
}

struct sr_stream *sr_stream_connect(uv_loop_t *loop, const struct sr_stream_target *target,
                                    struct sr_tls *tls, uint64_t handshake_timeout_ms,
                                    const struct sr_stream_events *events, void *arg,
                                    struct sr_err *err)
{
    const char *name = target->server_name;
    size_t name_size = strlen(name);
    if (name_size == 0 || name_size >= SR_HOST_TEXT_MAX || name[0] == '.') {
        sr_err_set(err, SR_INVALID, "\"%.300s\" is not a DNS name", name);
        return NULL;
    }
    struct sr_stream *stream = stream_new(loop, tls, events, arg, err);
    if (stream == NULL) {
        return NULL;
    }
    memcpy(stream->server_name, name, name_size + 1);
    sr_address_format(target->address, stream->peer_address);
    stream->state = STREAM_CONNECTING;
    stream->ssl = stream_ssl_new(stream);
    stream_start_timer(stream, handshake_timeout_ms);
    int failure = uv_tcp_connect(&stream->connect, &stream->tcp, target->address, on_connected);
    if (failure != 0) {
        stream_abort(stream, SR_NETWORK, "connect to %s: %s", stream->peer_address,
                     uv_strerror(failure));
    }
    return stream;
}

void sr_stream_redirect(struct sr_stream *stream, const struct sr_stream_events *events)
{
    stream->events = *events;
}

void sr_stream_pause(struct sr_stream *stream)
{
    stream->is_paused = true;
    stream->is_resume_due = false;
    /* A handshake continues, and stops reading when it completes. */
    if (stream->state == STREAM_OPEN) {
        uv_read_stop((uv_stream_t *)&stream->tcp);
    }
}

void sr_stream_resume(struct sr_stream *stream)
{
    if (!stream->is_paused) {
        return;
    }
    stream->is_paused = false;
    if (stream->state == STREAM_OPEN && !stream->is_broken) {
        /* Held input is delivered from the loop. The caller may itself be inside on_data. */
        stream->is_resume_due = true;
        stream_start_timer(stream, 0);
    }
}

void sr_stream_close(struct sr_stream *stream, bool abort)
{
    if (stream->state == STREAM_OPEN && !stream->is_broken && !abort) {
        stream->reason = (struct sr_err){.status = SR_OK};
        stream_start_shutdown(stream, STREAM_CLOSE_TIMEOUT_MS);
        return;
    }
    if (stream->state < STREAM_CLOSING && !stream->is_broken) {
        stream->reason = (struct sr_err){.status = SR_OK};
    }
    if (stream->state < STREAM_CLOSING || abort) {
        stream_close_handles(stream);
    }
}

struct sr_blocking *sr_stream_detach(struct sr_stream *stream, const atomic_bool *stop)
{
    sr_check(stop != NULL);
    /* Bytes in any of these buffers would be lost, because the thread gets only the socket and the
     * TLS state. */
    bool is_quiet = stream->state == STREAM_OPEN && !stream->is_broken && !stream->is_writing &&
                    !stream->is_tls_failed && stream->source_left == 0 && stream->held.size == 0 &&
                    stream->plain.size == 0 && stream->cipher.size == 0;
    uv_os_fd_t fd = -1;
    if (!is_quiet || uv_fileno((uv_handle_t *)&stream->tcp, &fd) != 0) {
        return NULL;
    }
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0); /* the libuv handle closes the original */
    if (copy < 0) {
        return NULL;
    }
    struct sr_blocking *blocking = blocking_take(copy, stream->ssl, stop);
    stream->ssl = NULL;
    stream->reason = (struct sr_err){.status = SR_OK};
    stream_close_handles(stream);
    return blocking;
}

bool sr_stream_found_port_closed(const struct sr_stream *stream)
{
    return stream->is_port_closed;
}

const char *sr_stream_server_name(const struct sr_stream *stream)
{
    return stream->ssl != NULL ? SSL_get_servername(stream->ssl, TLSEXT_NAMETYPE_host_name) : NULL;
}

const char *sr_stream_peer_address(const struct sr_stream *stream)
{
    return stream->peer_address;
}
