/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the files of a stream share: stream.c (lifecycle), stream_read.c (from the socket
 * through TLS to the owner), stream_write.c (the reverse), and stream_tls.c (OpenSSL).
 *
 *   CONNECTING ──► HANDSHAKING ──► OPEN ──► CLOSING ──► CLOSED ──► (on_close, then freed)
 *       │               │           │          ▲            ▲
 *       │               ├───────────┴──────────┘            │   rejection by either side,
 *       │               │                                   │   close_notify, graceful close
 *       └───────────────┴───────────────────────────────────┘   connection lost, timeout, abort
 *
 * CLOSING sends the remaining data, close_notify, and FIN, and then discards input until the peer
 * closes too. Closing a socket with unread input would send a reset, which can overtake the last
 * data.
 *
 * After a failed write (is_broken), the state is kept briefly, because the cause can often still be
 * read: the alert of a peer that rejected the connection.
 */
#ifndef SR_NODE_NET_STREAM_INTERNAL_H
#define SR_NODE_NET_STREAM_INTERNAL_H

#include <openssl/ssl.h>

#include "node/net/address.h"
#include "node/net/stream.h"
#include "node/net/tls_internal.h"
#include "proto/limits.h"

/* Timeouts for CLOSING: with data to deliver, and with only a rejection. */
#define STREAM_CLOSE_TIMEOUT_MS  5000
#define STREAM_REJECT_TIMEOUT_MS 1000
/* How long to keep reading for the cause of a failed write. */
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
    uv_timer_t timer;  /* timeouts for the handshake and CLOSING, and deferred work */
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
    unsigned handles;    /* not closed yet */
    bool is_port_closed; /* connecting failed with ECONNREFUSED */
    bool is_server;
    bool is_plaintext;       /* ssl and tls are NULL */
    bool has_sent_data;      /* the peer has sent something */
    bool is_silent;          /* failed before the owner had it: no on_close */
    bool is_paused;          /* by the owner */
    bool is_resume_due;      /* the timer resumes, so that no callback runs within a call */
    bool is_writing;         /* a uv_write is sending in_flight */
    bool is_flush_due;       /* flush was called while is_writing */
    bool is_drain_pending;   /* a flush has left data pending: on_drain will follow */
    bool is_broken;          /* writing failed */
    bool is_tls_failed;      /* no further records may be written */
    bool is_shut;            /* our FIN is queued */
    bool is_shut_done;       /* our FIN is sent */
    bool is_peer_done;       /* the peer has closed its side */
    struct sr_buf plain;     /* buffered by the owner */
    struct sr_buf cipher;    /* encrypted, not yet passed to the socket */
    struct sr_buf in_flight; /* owned by the current uv_write */
    struct sr_buf held;      /* received while paused */
    const uint8_t *source;   /* what OpenSSL reads next */
    size_t source_left;
    uint64_t submitted_bytes;       /* to libuv, sent or not */
    uint64_t handshake_deadline_ms; /* of a server's handshake, by the loop's clock */
    enum sr_proxy_rule proxy_rule;  /* SR_PROXY_UNEXPECTED once the time for a header has passed */
    struct sr_proxy_header *proxy_header; /* while it is arriving */
    struct sr_err reason;
    char server_name[SR_HOST_TEXT_MAX];
    char peer_name[SR_ACTOR_BYTES_MAX + 1];
    char peer_address[SR_ADDRESS_TEXT_MAX];
};

/* stream.c */
/* Closes immediately with this reason. If the stream is already closing, the first reason is
 * kept. */
void stream_abort(struct sr_stream *stream, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Enters CLOSING for at most @timeout_ms. stream->reason must be set, for on_close. */
void stream_start_shutdown(struct sr_stream *stream, uint64_t timeout_ms);
/* Enters CLOSED immediately. stream->reason must be set. */
void stream_close_handles(struct sr_stream *stream);
void stream_start_timer(struct sr_stream *stream, uint64_t timeout_ms);

/* proxy/stream_proxy.c */
/* Consumes what @input has of a PROXY header. Returns whether to process the rest. */
bool stream_read_proxy_header(struct sr_stream *stream, struct sr_bytes *input);

/* stream_read.c */
void stream_start_reading(struct sr_stream *stream);
/* Processes stream->source until it is consumed: the handshake first, then data. */
void stream_process(struct sr_stream *stream);
/* Performs sr_stream_resume: processes the held input, and then reads the socket again. */
void stream_resume_now(struct sr_stream *stream);
/* Closes after a TLS failure, first sending the alert that OpenSSL wrote. */
void stream_reject(struct sr_stream *stream, const struct sr_err *reason);

/* stream_write.c */
/* Passes the encrypted records to the socket. */
void stream_send(struct sr_stream *stream);
/* Calls on_drain if it is pending and the low-water mark is reached. */
void stream_notify_drained(struct sr_stream *stream);
/* In CLOSING: sends what is queued, close_notify, and FIN, unless a write is in progress. */
void stream_finish_sending(struct sr_stream *stream);

/* blocking.c */
/* Wraps the connection @fd, whose handshake is complete. Takes ownership of @fd and @ssl. */
struct sr_blocking *blocking_take(int fd, SSL *ssl, const atomic_bool *stop);

/* stream_tls.c */
SSL *stream_ssl_new(struct sr_stream *stream);
/* Returns why an SSL call failed, or SR_OK if it only needs more bytes. */
int stream_tls_failure(struct sr_stream *stream, int ssl_error, struct sr_err *err);
/* Verifies the peer's identity after the handshake. SR_OK or SR_REJECTED. */
int stream_tls_verify(struct sr_stream *stream, struct sr_err *err);

#endif
