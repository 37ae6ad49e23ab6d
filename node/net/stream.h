/* SPDX-License-Identifier: Apache-2.0
 *
 * A TLS 1.3 byte stream on a libuv loop. One read callback may bring several records. Writes are
 * gathered until sr_stream_flush, so that the many small messages of a loop turn become few records
 * and one system call.
 *
 *   accept/connect ─► handshaking ─► open ─► closing ─► (on_close, then the memory is gone)
 *
 * Everything runs on the loop's thread. Callbacks may call any function here, close included.
 * on_close comes exactly once, always from the loop, never from inside a call.
 */
#ifndef SR_NODE_NET_STREAM_H
#define SR_NODE_NET_STREAM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/buf.h"
#include "base/err.h"
#include "node/net/tls.h"

struct sr_stream;

/* on_drain comes when no more than this waits. The kernel's own buffer keeps the line busy until
 * the owner has produced more. */
#define SR_STREAM_LOW_BYTES ((size_t)64 * 1024)

struct sr_stream_events {
    /* The handshake is done and the other side's certificate is verified. */
    void (*on_open)(void *arg, struct sr_stream *stream);
    void (*on_data)(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size);
    /* May be NULL. The socket did not take all of a flush, but by now only SR_STREAM_LOW_BYTES or
     * less wait: it is time to produce more. */
    void (*on_drain)(void *arg, struct sr_stream *stream);
    /* @reason->status: SR_OK for a clean end by either side, SR_NETWORK, SR_REJECTED (TLS: the
     * text says which check failed), SR_TIMEOUT (handshake). The stream is freed on return. */
    void (*on_close)(void *arg, struct sr_stream *stream, const struct sr_err *reason);
};

/* Take over the connected socket @fd and do the TLS handshake as the server. A client that says
 * nothing gets only SR_FIRST_BYTE_TIMEOUT_MS, not the whole time for the handshake. NULL with @err
 * when libuv does not take the socket; @fd is closed then, too. */
struct sr_stream *sr_stream_accept(uv_loop_t *loop, uv_os_sock_t fd, struct sr_tls *tls,
                                   uint64_t handshake_timeout_ms,
                                   const struct sr_stream_events *events, void *arg,
                                   struct sr_err *err);

struct sr_stream_target {
    const struct sockaddr *address;
    const char *server_name; /* DNS name that the server's certificate must carry in its SAN */
};

/* Connect to @target (copied) and do the TLS handshake as the client. The CA must have issued the
 * server's certificate, and the certificate must carry the name. NULL with @err when the name is
 * not a DNS name or libuv has no stream for us. When connecting fails later, on_close says so. */
struct sr_stream *sr_stream_connect(uv_loop_t *loop, const struct sr_stream_target *target,
                                    struct sr_tls *tls, uint64_t handshake_timeout_ms,
                                    const struct sr_stream_events *events, void *arg,
                                    struct sr_err *err);

/* Queue @size bytes (copied). Nothing is sent before sr_stream_flush. Dropped while closing. */
void sr_stream_write(struct sr_stream *stream, const void *data, size_t size);
/* The queue itself: appending to it saves the copy of sr_stream_write. NULL while closing. Valid
 * until the next call on this stream. */
struct sr_buf *sr_stream_write_buffer(struct sr_stream *stream);
/* Seal and send what is queued. Safe to call when there is nothing. */
void sr_stream_flush(struct sr_stream *stream);
/* How many bytes wait: queued here, or not taken by the socket yet. */
size_t sr_stream_pending(const struct sr_stream *stream);
/* How many bytes the socket took so far, TLS included. It grows on a slow line, but not on a dead
 * one. */
uint64_t sr_stream_sent(const struct sr_stream *stream);
/* Stop and resume reading the socket (back-pressure). */
void sr_stream_pause(struct sr_stream *stream);
void sr_stream_resume(struct sr_stream *stream);

/* Send what is queued, then close_notify, then close. With @abort, close at once. A second call
 * does no harm. */
void sr_stream_close(struct sr_stream *stream, bool abort);

struct sr_blocking;
/* Take the connection off the loop, so that a thread may use it (see node/net/blocking.h, also for
 * @stop). Call it from within on_data; on_close follows for the stream. NULL, and nothing changes,
 * when the stream is not open, still has something to send, or has received more than on_data got.
 */
struct sr_blocking *sr_stream_detach(struct sr_stream *stream, const atomic_bool *stop);

/* The identity in the other side's certificate, once the stream is open: its common name, which can
 * have any characters, or else its SPIFFE ID (decision 0076). At most SR_ACTOR_BYTES_MAX
 * bytes. "" if it has none, or an ambiguous one. */
const char *sr_stream_peer_name(const struct sr_stream *stream);
/* Whether the other side of an open stream presented no certificate. Then its name and serial
 * number are empty. */
bool sr_stream_is_anonymous(const struct sr_stream *stream);
/* Whether both sides have agreed on @protocol, by ALPN (RFC 7301). */
bool sr_stream_has_alpn(const struct sr_stream *stream, const char *protocol);
/* Whether the SAN of that certificate has the DNS name @name. Wildcards do not count; upper and
 * lower case are the same. */
bool sr_stream_peer_has_dns_name(const struct sr_stream *stream, const char *name);
/* SHA-256 of the public key in that certificate. False: there is none. */
bool sr_stream_peer_key(const struct sr_stream *stream, uint8_t ret_key[32]);
/* The serial number of its certificate, big-endian. It lives as long as the stream. */
struct sr_bytes sr_stream_peer_serial(const struct sr_stream *stream);
/* Address of the other side for logs, "127.0.0.1:4711". */
const char *sr_stream_peer_address(const struct sr_stream *stream);

/* From now on call @events, with the same argument. Also from within a callback. */
void sr_stream_redirect(struct sr_stream *stream, const struct sr_stream_events *events);

/* What the CAs and revocation lists that the port has now say of the other side. It is cheap: ask
 * at each tick. A stream whose certificate is revoked ends here, or before it reads again. */
enum sr_tls_status sr_stream_tls_status(struct sr_stream *stream);

#endif
