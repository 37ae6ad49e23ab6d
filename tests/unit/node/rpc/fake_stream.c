/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements an in-memory replacement for the streams of node/net.
 */
#include "fake_stream.h"

struct sr_stream fake_stream;

struct sr_stream *sr_stream_accept(uv_loop_t *loop, uv_os_sock_t fd, struct sr_tls *tls,
                                   uint64_t handshake_timeout_ms,
                                   const struct sr_stream_events *events, void *arg,
                                   struct sr_err *err)
{
    (void)loop;
    (void)fd;
    (void)tls;
    (void)handshake_timeout_ms;
    (void)err;
    fake_stream.events = events;
    fake_stream.arg = arg;
    fake_stream.closed = false;
    fake_stream.paused = false;
    fake_stream.sent = 0;
    sr_buf_clear(&fake_stream.out);
    return &fake_stream;
}

struct sr_stream *sr_stream_accept_plaintext(uv_loop_t *loop, uv_os_sock_t fd,
                                             const struct sr_stream_events *events, void *arg,
                                             struct sr_err *err)
{
    return sr_stream_accept(loop, fd, NULL, 0, events, arg, err);
}

void sr_stream_write(struct sr_stream *self, const void *data, size_t size)
{
    sr_buf_append(&self->out, data, size);
}

struct sr_buf *sr_stream_write_buffer(struct sr_stream *self)
{
    return self->closed ? NULL : &self->out;
}

void sr_stream_flush(struct sr_stream *self)
{
    if (!self->stuck) {
        self->sent += self->out.size;
        sr_buf_clear(&self->out);
    }
}

uint64_t sr_stream_sent(const struct sr_stream *self)
{
    return self->sent;
}

size_t sr_stream_pending(const struct sr_stream *self)
{
    return self->out.size;
}

bool sr_stream_has_unsent(const struct sr_stream *self)
{
    return self->out.size > 0;
}

void sr_stream_set_proxy_rule(struct sr_stream *self, enum sr_proxy_rule rule)
{
    (void)self;
    (void)rule;
}

void sr_stream_pause(struct sr_stream *self)
{
    self->paused = true;
}

void sr_stream_resume(struct sr_stream *self)
{
    self->paused = false;
}

void sr_stream_close(struct sr_stream *self, bool abort)
{
    (void)abort;
    self->closed = true;
}

const char *sr_stream_peer_name(const struct sr_stream *self)
{
    (void)self;
    return "fuzzer";
}

bool sr_stream_is_anonymous(const struct sr_stream *self)
{
    (void)self;
    return false;
}

struct sr_bytes sr_stream_peer_serial(const struct sr_stream *self)
{
    (void)self;
    return sr_bytes_of("1");
}

uint64_t sr_stream_peer_revocation_id(const struct sr_stream *self)
{
    (void)self;
    return 0;
}

bool sr_stream_peer_key(const struct sr_stream *self, uint8_t ret_key[32])
{
    (void)self;
    memset(ret_key, 0, 32);
    return true;
}

const char *sr_stream_peer_address(const struct sr_stream *self)
{
    (void)self;
    return "nowhere:0";
}

bool sr_stream_has_alpn(const struct sr_stream *self, const char *protocol)
{
    (void)protocol;
    return !self->is_undecided;
}

enum sr_renewal sr_stream_peer_renewal(const struct sr_stream *stream)
{
    (void)stream;
    return SR_RENEWAL_NOT_DUE;
}

void sr_stream_note_client(const struct sr_stream *stream)
{
    (void)stream;
}

enum sr_tls_status sr_stream_tls_status(struct sr_stream *stream)
{
    (void)stream;
    return SR_TLS_GOOD;
}

const char *sr_stream_server_name(const struct sr_stream *stream)
{
    (void)stream;
    return NULL;
}
