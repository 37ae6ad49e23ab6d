/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of a stream share: stream.c (how it begins and ends), stream_read.c (from the
 * socket through TLS to the owner), stream_write.c (the way back) and stream_tls.c (OpenSSL).
 *
 *   CONNECTING ──► SHAKING ──► OPEN ──► CLOSING ──► CLOSED ──► (on_close, then the memory is gone)
 *       │             │         │          ▲            ▲
 *       │             ├─────────┴──────────┘            │   refused by either side, close_notify,
 *       │             │                                 │   close: a farewell, see below
 *       └─────────────┴─────────────────────────────────┘   lost, too late, close at once
 *
 * CLOSING sends what is left, close_notify and FIN. Then it reads on, and discards, until the other
 * side ends too. Closing a socket with unread input would send a reset, and the reset can overtake
 * our last data.
 *
 * After a failed write (is_broken) the state stays as it is for a moment. Often the reason can
 * still be read: the alert of a side that refused us.
 */
#ifndef SR_NODE_NET_STREAM_INTERNAL_H
#define SR_NODE_NET_STREAM_INTERNAL_H

#include <openssl/ssl.h>

#include "node/net/address.h"
#include "node/net/stream.h"
#include "node/net/tls_internal.h"
#include "proto/limits.h"

/* How long CLOSING may take: with data to deliver, and with nothing but a refusal. */
#define STREAM_CLOSE_TIMEOUT_MS  5000
#define STREAM_REJECT_TIMEOUT_MS 1000
/* How long to listen for the reason of a failed write. */
#define STREAM_BROKEN_TIMEOUT_MS 1000
/* An empty buffer that is larger than this is freed. */
#define STREAM_KEEP_BYTES ((size_t)64 * 1024)

enum stream_state {
    STREAM_CONNECTING,
    STREAM_HANDSHAKING,
    STREAM_OPEN,
    STREAM_CLOSING,
    STREAM_CLOSED
};

struct sr_stream {
    uv_tcp_t tcp;
    uv_timer_t timer;  /* bounds the handshake and CLOSING; brings work for the next turn */
    uint64_t timer_ns; /* when it may fire: libuv's clock also runs while this process is stopped */
    uv_connect_t connect;
    uv_write_t write;
    uv_shutdown_t shutdown;
    SSL *ssl;
    struct sr_tls *tls;
    struct tls_validation validation;
    struct sr_stream_events events;
    void *arg;
    enum stream_state state;
    unsigned handles; /* not closed yet */
    bool is_server;
    bool has_sent_data;      /* the other side has sent something */
    bool is_silent;          /* failed before the owner had it: no on_close */
    bool is_paused;          /* by the owner */
    bool is_resume_due;      /* the timer will resume: callbacks never come from inside a call */
    bool is_writing;         /* a uv_write is sending what is in flying */
    bool is_flush_due;       /* flush was called while is_writing */
    bool is_drain_pending;   /* the socket did not take everything: on_drain will follow */
    bool is_broken;          /* writing failed */
    bool is_tls_failed;      /* no further records may be written */
    bool is_shut;            /* our FIN is queued */
    bool is_shut_done;       /* our FIN is sent */
    bool is_peer_done;       /* the other side ended its half */
    struct sr_buf plain;     /* gathered by the owner */
    struct sr_buf cipher;    /* sealed, not yet given to the socket */
    struct sr_buf in_flight; /* owned by the uv_write under way */
    struct sr_buf held;      /* received while paused */
    const uint8_t *source;   /* what OpenSSL reads next */
    size_t source_left;
    uint64_t submitted_bytes;       /* to libuv, sent or not */
    uint64_t handshake_deadline_ms; /* by the loop's clock: when the handshake of a server has to be
                                       done */
    struct sr_err reason;
    char server_name[SR_HOST_TEXT_MAX];
    char peer_name[SR_ACTOR_BYTES_MAX + 1];
    char peer_address[SR_ADDRESS_TEXT_MAX];
};

/* stream.c */
/* End at once with this reason. If the end has begun already, the first reason stays. */
void stream_abort(struct sr_stream *stream, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Go to CLOSING, for at most @timeout_ms. stream->reason must be set: on_close gets it. */
void stream_start_shutdown(struct sr_stream *stream, uint64_t timeout_ms);
/* Go to CLOSED at once. stream->reason must be set. */
void stream_close_handles(struct sr_stream *stream);
void stream_start_timer(struct sr_stream *stream, uint64_t timeout_ms);

/* stream_read.c */
void stream_start_reading(struct sr_stream *stream);
/* Go on with the handshake, then with data, until stream->source is used up. */
void stream_process(struct sr_stream *stream);
/* The work of sr_stream_resume: first read what was held, then the socket again. */
void stream_resume_now(struct sr_stream *stream);
/* End because TLS failed. The alert that OpenSSL wrote goes out first. */
void stream_reject(struct sr_stream *stream, const struct sr_err *reason);

/* stream_write.c */
/* Give the sealed records to the socket. */
void stream_send(struct sr_stream *stream);
/* Call on_drain if it is owed and little enough waits. */
void stream_notify_drained(struct sr_stream *stream);
/* In CLOSING: send what is queued, close_notify and FIN, unless a write is still under way. */
void stream_finish_sending(struct sr_stream *stream);

/* blocking.c */
/* Go on with the connection @fd, whose handshake is done. Takes over @fd and @ssl. */
struct sr_blocking *blocking_take(int fd, SSL *ssl, const atomic_bool *stop);

/* stream_tls.c */
SSL *stream_ssl_new(struct sr_stream *stream);
/* Why an SSL call failed: SR_OK when it only wants more bytes. */
int stream_tls_failure(struct sr_stream *stream, int ssl_error, struct sr_err *err);
/* After the handshake: check that the other side is who it must be. SR_OK or SR_REJECTED. */
int stream_tls_verify(struct sr_stream *stream, struct sr_err *err);

#endif
