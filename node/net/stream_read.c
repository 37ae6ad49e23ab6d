/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads from the socket, and delivers the plaintext to the owner:
 *
 *   socket ─libuv─► shared_cipher ─OpenSSL─► shared_plain ─► on_data
 *
 * All streams of a thread share the two buffers. Between reads, a stream holds only a partial
 * record, inside OpenSSL.
 *
 * stream->source points into a shared buffer only during a read callback. If the owner pauses
 * before all of it is consumed, the rest is copied to stream->held, and is delivered before the
 * socket is read again. Any callback can close the stream, so its state is checked after each.
 */
#include <openssl/err.h>

#include "base/check.h"
#include "node/net/stream_internal.h"

#define SHARED_BYTES ((size_t)64 * 1024)

/* One pair per thread suffices, because they are used only during a read callback. */
static _Thread_local uint8_t shared_cipher[SHARED_BYTES];
static _Thread_local uint8_t shared_plain[SHARED_BYTES];

void stream_reject(struct sr_stream *stream, const struct sr_err *reason)
{
    sr_check(reason->status != SR_OK); /* SR_OK would look like a clean close */
    if (stream->state >= STREAM_CLOSING) {
        return;
    }
    stream->reason = *reason;
    /* A rejected peer gets the TLS alert, but none of the queued data. */
    sr_buf_clear(&stream->plain);
    stream_start_shutdown(stream, STREAM_REJECT_TIMEOUT_MS);
}

/* Advances the handshake. Returns true if the stream is now open and may read data. */
static bool handshake_step(struct sr_stream *stream)
{
    struct sr_err err = {0};
    ERR_clear_error();
    int done = SSL_do_handshake(stream->ssl);
    if (done != 1) {
        int status = stream_tls_failure(stream, SSL_get_error(stream->ssl, done), &err);
        if (status == SR_OK) {
            stream_send(stream); /* this side's handshake messages */
        } else {
            stream_reject(stream, &err);
        }
        return false;
    }
    if (stream_tls_verify(stream, &err) != SR_OK) {
        stream_reject(stream, &err);
        return false;
    }
    stream->state = STREAM_OPEN;
    uv_timer_stop(&stream->timer);
    stream_send(stream);
    if (stream->state != STREAM_OPEN) {
        return false;
    }
    if (stream->is_paused) {
        uv_read_stop((uv_stream_t *)&stream->tcp);
    }
    stream->events.on_open(stream->arg, stream);
    return true;
}

/* Sends what is queued and closes, after the peer has closed its side. */
static void close_cleanly(struct sr_stream *stream)
{
    stream->is_peer_done = true;
    stream->reason = (struct sr_err){.status = SR_OK};
    stream_start_shutdown(stream, STREAM_CLOSE_TIMEOUT_MS);
}

/* Decrypts as many records as fit in shared_plain, and delivers them in one call. Returns false
 * when the input is consumed or the stream is closing. */
static bool read_step(struct sr_stream *stream)
{
    size_t filled = 0;
    int failure = SSL_ERROR_NONE;
    ERR_clear_error();
    while (filled < sizeof(shared_plain)) {
        size_t got = 0;
        int done =
            SSL_read_ex(stream->ssl, shared_plain + filled, sizeof(shared_plain) - filled, &got);
        if (done != 1) {
            failure = SSL_get_error(stream->ssl, done);
            break;
        }
        filled += got;
        /* Another call could only report that it needs more input. */
        if (stream->source_left == 0 && SSL_pending(stream->ssl) == 0) {
            failure = SSL_ERROR_WANT_READ;
            break;
        }
    }
    /* Read the error now: the callback may use OpenSSL's error queue for another stream. */
    struct sr_err err = {0};
    bool is_end = failure == SSL_ERROR_ZERO_RETURN;
    int status =
        failure == SSL_ERROR_NONE || is_end ? SR_OK : stream_tls_failure(stream, failure, &err);
    /* The records before an error or the end are valid, and are delivered first. */
    if (filled > 0) {
        stream->events.on_data(stream->arg, stream, shared_plain, filled);
    }
    if (stream->state != STREAM_OPEN) {
        return false;
    }
    if (status != SR_OK) {
        stream_reject(stream, &err);
    } else if (is_end) {
        close_cleanly(stream);
    }
    return failure == SSL_ERROR_NONE;
}

static void process_plaintext(struct sr_stream *stream)
{
    if (stream->state == STREAM_HANDSHAKING) {
        stream->state = STREAM_OPEN;
        uv_timer_stop(&stream->timer);
        stream->events.on_open(stream->arg, stream);
    }
    size_t size = stream->source_left;
    if (stream->state == STREAM_OPEN && !stream->is_paused && size > 0) {
        stream->source_left = 0;
        stream->events.on_data(stream->arg, stream, stream->source, size);
    }
}

void stream_process(struct sr_stream *stream)
{
    if (stream->is_plaintext) {
        process_plaintext(stream);
        return;
    }
    if (stream->state == STREAM_HANDSHAKING && !handshake_step(stream)) {
        return;
    }
    /* This closes the stream if the certificate is revoked, before any more of its data is
     * delivered. */
    (void)sr_stream_tls_status(stream);
    while (stream->state == STREAM_OPEN && !stream->is_paused && read_step(stream)) {
    }
    /* OpenSSL responds to some messages itself, such as key updates. */
    if (stream->state == STREAM_OPEN && stream->cipher.size > 0) {
        stream_send(stream);
    }
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
    (void)handle;
    (void)suggested;
    *ret = uv_buf_init((char *)shared_cipher, sizeof(shared_cipher));
}

static void end_of_input(struct sr_stream *stream, int failure)
{
    if (stream->state == STREAM_CLOSING) {
        stream->is_peer_done = true;
        if (failure != UV_EOF || stream->is_shut_done) {
            stream_close_handles(stream);
        }
        return;
    }
    if (stream->is_broken) {
        stream_close_handles(stream); /* keep the write error as the reason */
        return;
    }
    bool is_open = stream->state == STREAM_OPEN;
    if (is_open && stream->is_plaintext && failure == UV_EOF) {
        close_cleanly(stream);
        return;
    }
    /* Anyone on the path can end a TCP connection. Only close_notify shows that nothing was cut
     * off. */
    const char *what = failure == UV_EOF ? "the peer disconnected" : uv_strerror(failure);
    stream_abort(stream, SR_NETWORK, "%s %s", what,
                 is_open ? "without a TLS close" : "during the TLS handshake");
}

static void on_read(uv_stream_t *tcp, ssize_t got, const uv_buf_t *buffer)
{
    struct sr_stream *stream = tcp->data;
    if (got < 0) {
        end_of_input(stream, (int)got);
        return;
    }
    /* libuv reports an empty read if the socket turns out to have nothing. A header does not count
     * as data either, or a load balancer would give an idle client the longer timeout. */
    struct sr_bytes input = {(const uint8_t *)buffer->base, (size_t)got};
    if (got == 0 || stream->state == STREAM_CLOSING || !stream_read_proxy_header(stream, &input)) {
        return;
    }
    stream->has_sent_data = true;
    stream->source = input.data;
    stream->source_left = input.size;
    stream_process(stream);
    if (stream->state == STREAM_OPEN && stream->source_left > 0) {
        sr_buf_append(&stream->held, stream->source, stream->source_left);
    }
    stream->source_left = 0;
}

void stream_resume_now(struct sr_stream *stream)
{
    sr_check(stream->state == STREAM_OPEN && stream->source_left == 0);
    stream->source = stream->held.data;
    stream->source_left = stream->held.size;
    stream_process(stream);
    size_t left = stream->source_left;
    stream->source_left = 0;
    if (stream->state != STREAM_OPEN) {
        return;
    }
    if (left > 0) {
        sr_buf_consume(&stream->held, stream->held.size - left);
        return; /* paused again */
    }
    sr_buf_close(&stream->held);
    if (!stream->is_paused) {
        stream_start_reading(stream);
    }
}

void stream_start_reading(struct sr_stream *stream)
{
    int failure = uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read);
    if (failure != 0 && failure != UV_EALREADY) {
        stream_abort(stream, SR_NETWORK, "read: %s", uv_strerror(failure));
    }
}
