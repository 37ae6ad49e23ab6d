/* SPDX-License-Identifier: Apache-2.0
 *
 * Encrypts the owner's data, and writes it to the socket:
 *
 *   sr_stream_write ─► plain ─flush─► cipher ─► socket
 *                                        └────► in_flight ─uv_write─► socket
 *
 * A flush encrypts all of plain and offers it to the socket in one call. What the socket does not
 * accept moves to in_flight. While that is being sent, further flushes are deferred, so they also
 * combine into few records.
 *
 * Every flush that leaves data pending, because it was deferred or sent in part, is followed by
 * on_drain. An owner that has stopped at its limit has no other signal to continue.
 */
#include <limits.h>
#include <linux/sockios.h>
#include <openssl/err.h>
#include <sys/ioctl.h>

#include "base/check.h"
#include "node/net/stream_internal.h"

/* TLS 1.3: header 5, content type 1, tag 16. */
#define RECORD_OVERHEAD ((size_t)22)

static void empty_buf(struct sr_buf *buf)
{
    if (buf->capacity > STREAM_KEEP_BYTES) {
        sr_buf_close(buf);
    } else {
        sr_buf_clear(buf);
    }
}

/* Handles a failed write. If the stream is reading, waits briefly for the cause. */
static void writing_failed(struct sr_stream *stream, int failure)
{
    /* A peer that has rejected us has usually sent an alert before it closed. That explains more
     * than the failed write, but only a stream that is reading can still get it. */
    if (stream->state == STREAM_CLOSING || stream->is_paused) {
        stream_abort(stream, SR_NETWORK, "write: %s", uv_strerror(failure));
        return;
    }
    sr_err_set(&stream->reason, SR_NETWORK, "write: %s", uv_strerror(failure));
    stream->is_broken = true;
    sr_buf_close(&stream->plain);
    sr_buf_close(&stream->cipher);
    stream_start_timer(stream, STREAM_BROKEN_TIMEOUT_MS);
}

/* Encrypts all of plain. Returns false if the stream can no longer write; it is then closing. */
static bool encrypt_plain(struct sr_stream *stream)
{
    if (stream->is_tls_failed) {
        sr_buf_clear(&stream->plain); /* the code that saw TLS fail will close the stream */
        return false;
    }
    if (stream->is_plaintext) {
        sr_buf_append(&stream->cipher, stream->plain.data, stream->plain.size);
        empty_buf(&stream->plain);
    }
    if (stream->plain.size == 0) {
        return true;
    }
    size_t records = stream->plain.size / SSL3_RT_MAX_PLAIN_LENGTH + 1;
    sr_buf_reserve(&stream->cipher, stream->plain.size + records * RECORD_OVERHEAD);
    size_t encrypted = 0;
    ERR_clear_error();
    int done = SSL_write_ex(stream->ssl, stream->plain.data, stream->plain.size, &encrypted);
    if (done == 1) {
        sr_check(encrypted == stream->plain.size);
        empty_buf(&stream->plain);
        return true;
    }
    struct sr_err err = {0};
    int status = stream_tls_failure(stream, SSL_get_error(stream->ssl, done), &err);
    if (status == SR_OK) {
        /* The BIO accepts everything and renegotiation is off, so waiting would not help. */
        stream->is_tls_failed = true;
        sr_err_set(&err, SR_NETWORK, "TLS: write would block");
    }
    stream_reject(stream, &err);
    return false;
}

void stream_notify_drained(struct sr_stream *stream)
{
    if (stream->state == STREAM_OPEN && stream->is_drain_pending && !stream->is_broken &&
        sr_stream_pending(stream) <= SR_STREAM_LOW_BYTES) {
        stream->is_drain_pending = false;
        if (stream->events.on_drain != NULL) {
            stream->events.on_drain(stream->arg, stream);
        }
    }
}

static void on_written(uv_write_t *request, int status)
{
    struct sr_stream *stream = request->data;
    sr_check(stream->is_writing);
    stream->is_writing = false;
    if (stream->state == STREAM_CLOSED) {
        return;
    }
    empty_buf(&stream->in_flight);
    if (status != 0) {
        writing_failed(stream, status);
        return;
    }
    if (stream->state == STREAM_CLOSING) {
        stream_finish_sending(stream);
        return;
    }
    if (stream->is_flush_due) {
        stream->is_flush_due = false;
        sr_stream_flush(stream);
    } else {
        stream_send(stream); /* records that OpenSSL generated in the meantime */
    }
    stream_notify_drained(stream);
}

/* Has libuv send the rest of cipher, after the socket accepted only @sent bytes. */
static void send_later(struct sr_stream *stream, size_t sent)
{
    sr_check(!stream->is_writing && stream->in_flight.size == 0);
    /* libuv keeps a pointer to these bytes, so OpenSSL must append to another buffer meanwhile. */
    struct sr_buf spare = stream->in_flight;
    stream->in_flight = stream->cipher;
    stream->cipher = spare;
    uv_buf_t rest = uv_buf_init((char *)stream->in_flight.data + sent,
                                (unsigned)(stream->in_flight.size - sent));
    int failure = uv_write(&stream->write, (uv_stream_t *)&stream->tcp, &rest, 1, on_written);
    if (failure != 0) {
        writing_failed(stream, failure);
        return;
    }
    stream->is_writing = true;
    stream->is_drain_pending = true;
}

void stream_send(struct sr_stream *stream)
{
    if (stream->is_writing || stream->is_broken || stream->cipher.size == 0 ||
        stream->state == STREAM_CLOSED) {
        return;
    }
    sr_check(stream->cipher.size <= INT_MAX); /* owners limit pending data */
    uv_buf_t all = uv_buf_init((char *)stream->cipher.data, (unsigned)stream->cipher.size);
    int sent = uv_try_write((uv_stream_t *)&stream->tcp, &all, 1);
    if (sent < 0 && sent != UV_EAGAIN) {
        writing_failed(stream, sent);
        return;
    }
    stream->submitted_bytes += stream->cipher.size;
    if (sent >= 0 && (size_t)sent == stream->cipher.size) {
        empty_buf(&stream->cipher);
        return;
    }
    send_later(stream, sent > 0 ? (size_t)sent : 0);
}

void sr_stream_flush(struct sr_stream *stream)
{
    if (stream->state != STREAM_OPEN || stream->is_broken || stream->plain.size == 0) {
        return;
    }
    if (stream->is_writing) {
        stream->is_flush_due = true;
        /* on_drain may already have been called for the write in progress, if little of it was
         * left. If the socket then accepts all of this flush, nothing else would set the flag, and
         * an owner with more to send would wait forever. */
        stream->is_drain_pending = true;
        return;
    }
    if (!encrypt_plain(stream)) {
        return;
    }
    stream_send(stream);
    if (stream->is_drain_pending && !stream->is_writing && stream->state == STREAM_OPEN &&
        !stream->is_broken) {
        stream_start_timer(stream, 0); /* on_drain must come from the loop, not from this call */
    }
}

static void on_shut(uv_shutdown_t *request, int status)
{
    struct sr_stream *stream = request->data;
    stream->is_shut_done = true;
    /* Otherwise the stream waits for the peer's end, or for its timer. */
    if (stream->state == STREAM_CLOSING && (status != 0 || stream->is_peer_done)) {
        stream_close_handles(stream);
    }
}

void stream_finish_sending(struct sr_stream *stream)
{
    sr_check(stream->state == STREAM_CLOSING);
    /* on_written calls this again when the write completes. */
    if (stream->is_writing || stream->is_shut) {
        return;
    }
    if (encrypt_plain(stream) && !stream->is_plaintext) {
        ERR_clear_error();
        SSL_shutdown(stream->ssl);
    }
    stream_send(stream);
    if (stream->state == STREAM_CLOSED) {
        return;
    }
    stream->is_shut = true;
    int failure = uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->tcp, on_shut);
    if (failure != 0) {
        stream_close_handles(stream);
    }
}

void sr_stream_write(struct sr_stream *stream, const void *data, size_t size)
{
    struct sr_buf *plain = sr_stream_write_buffer(stream);
    if (plain != NULL) {
        sr_buf_append(plain, data, size);
    }
}

struct sr_buf *sr_stream_write_buffer(struct sr_stream *stream)
{
    bool is_closing = stream->state >= STREAM_CLOSING || stream->is_broken;
    return is_closing ? NULL : &stream->plain;
}

size_t sr_stream_pending(const struct sr_stream *stream)
{
    return stream->plain.size + stream->cipher.size +
           uv_stream_get_write_queue_size((const uv_stream_t *)&stream->tcp);
}

bool sr_stream_has_unsent(const struct sr_stream *stream)
{
    uv_os_fd_t fd = -1;
    int size = 0;
    /* SIOCOUTQNSD omits the bytes that were sent, but are not acknowledged yet. With
     * those, even a short response would count as unsent for a round trip. */
    return sr_stream_pending(stream) > 0 ||
           (uv_fileno((const uv_handle_t *)&stream->tcp, &fd) == 0 &&
            ioctl(fd, SIOCOUTQNSD, &size) == 0 && size > 0);
}

uint64_t sr_stream_sent(const struct sr_stream *stream)
{
    return stream->submitted_bytes -
           uv_stream_get_write_queue_size((const uv_stream_t *)&stream->tcp);
}
