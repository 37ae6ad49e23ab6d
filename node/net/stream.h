/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides a TLS 1.3 byte stream on a libuv loop. One read callback may deliver several records.
 * Writes are buffered until sr_stream_flush, so that the small messages of one loop iteration
 * become a few records and one system call.
 *
 *   accept/connect ─► handshaking ─► open ─► closing ─► (on_close, then freed)
 *
 * Everything runs on the loop's thread. Callbacks may call any function here, including close.
 * on_close is called exactly once, always from the loop and never from within a call.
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

/* Low-water mark for on_drain. The kernel's buffer keeps the connection busy until the owner has
 * written more. */
#define SR_STREAM_LOW_BYTES ((size_t)64 * 1024)

struct sr_stream_events {
    /* The handshake has completed, and the peer's certificate is verified. */
    void (*on_open)(void *arg, struct sr_stream *stream);
    void (*on_data)(void *arg, struct sr_stream *stream, const uint8_t *data, size_t size);
    /* Called after any flush that has left data pending, once that has dropped to
     * SR_STREAM_LOW_BYTES, so that the owner can write more. May be NULL. */
    void (*on_drain)(void *arg, struct sr_stream *stream);
    /* @reason->status: SR_OK for a clean close by either side, SR_NETWORK, SR_REJECTED (TLS; the
     * text names the failed check), SR_TIMEOUT (handshake). The stream is freed on return. */
    void (*on_close)(void *arg, struct sr_stream *stream, const struct sr_err *reason);
    /* Only with SR_PROXY_REQUIRED, before the handshake: the load balancer has named its @client,
     * which is now the peer's address. */
    void (*on_proxied)(void *arg, const struct sockaddr *client);
};

/* Takes ownership of the connected socket @fd, and performs the server's TLS handshake. A client
 * that sends nothing times out earlier, after SR_FIRST_BYTE_TIMEOUT_MS. Returns NULL with @err, and
 * closes @fd, if libuv rejects the socket. */
struct sr_stream *sr_stream_accept(uv_loop_t *loop, uv_os_sock_t fd, struct sr_tls *tls,
                                   uint64_t handshake_timeout_ms,
                                   const struct sr_stream_events *events, void *arg,
                                   struct sr_err *err);
/* Like sr_stream_accept, but without TLS; only for the admin port. The stream opens when the first
 * byte arrives. It is anonymous, and the other functions about certificates must not be called. */
struct sr_stream *sr_stream_accept_plaintext(uv_loop_t *loop, uv_os_sock_t fd,
                                             const struct sr_stream_events *events, void *arg,
                                             struct sr_err *err);

/* What an accepted stream does about a PROXY header (proxy/proxy_header.h). */
enum sr_proxy_rule {
    SR_PROXY_UNEXPECTED, /* the default: a header fails the handshake, like any other garbage */
    SR_PROXY_REJECTED,   /* it closes the stream, with a reason that names the missing setting */
    SR_PROXY_SKIPPED,    /* it is optional, and its addresses are ignored */
    SR_PROXY_REQUIRED,   /* the peer is a trusted load balancer */
};
/* Call this directly after accepting @stream, before the loop runs again. */
void sr_stream_set_proxy_rule(struct sr_stream *stream, enum sr_proxy_rule rule);

struct sr_stream_target {
    const struct sockaddr *address;
    const char *server_name; /* the member that the server's certificate must identify */
};

/* Connects to @target (copied), and performs the client's TLS handshake. The server's certificate
 * must be issued by the CA and valid for the name. Returns NULL with @err if the name is not a DNS
 * name or libuv cannot create the stream. on_close reports later failures. */
struct sr_stream *sr_stream_connect(uv_loop_t *loop, const struct sr_stream_target *target,
                                    struct sr_tls *tls, uint64_t handshake_timeout_ms,
                                    const struct sr_stream_events *events, void *arg,
                                    struct sr_err *err);

/* Queues a copy of @size bytes, to be sent by sr_stream_flush. They are dropped while closing. */
void sr_stream_write(struct sr_stream *stream, const void *data, size_t size);
/* Returns the write queue; appending to it avoids the copy of sr_stream_write. NULL while closing.
 * Valid until the next call on this stream. */
struct sr_buf *sr_stream_write_buffer(struct sr_stream *stream);
/* Encrypts and sends what is queued, if anything. */
void sr_stream_flush(struct sr_stream *stream);
/* Returns the number of bytes that are queued or not yet accepted by the socket. */
size_t sr_stream_pending(const struct sr_stream *stream);
/* Whether any byte is pending, or waits in the kernel's send buffer. No event shows when that
 * becomes false. It costs a system call. */
bool sr_stream_has_unsent(const struct sr_stream *stream);
/* Returns the number of bytes that the socket has accepted, including TLS overhead. It grows on a
 * slow connection, but not on a dead one. */
uint64_t sr_stream_sent(const struct sr_stream *stream);
/* These stop and resume reading the socket, for backpressure. */
void sr_stream_pause(struct sr_stream *stream);
void sr_stream_resume(struct sr_stream *stream);

/* Sends what is queued and close_notify, and then closes. That has only five seconds, so an owner
 * whose data must reach a slow reader first waits until sr_stream_has_unsent is false. With @abort,
 * closes immediately. May be called again. */
void sr_stream_close(struct sr_stream *stream, bool abort);

struct sr_blocking;
/* Detaches the connection from the loop for use by a thread (see node/net/blocking.h, also for
 * @stop). Call from on_data; on_close follows for the stream. Returns NULL, changing nothing, if
 * the stream is not open, has unsent data, or has received more than on_data was given. */
struct sr_blocking *sr_stream_detach(struct sr_stream *stream, const atomic_bool *stop);

/* Returns the identity in the peer's certificate, once the stream is open: its common name, which
 * can contain any characters, or else its SPIFFE ID (decision 0076). At most SR_ACTOR_BYTES_MAX
 * bytes. "" if it is missing or ambiguous. */
const char *sr_stream_peer_name(const struct sr_stream *stream);
/* Whether the peer of an open stream presented no certificate. Its name and serial number are then
 * empty. */
bool sr_stream_is_anonymous(const struct sr_stream *stream);
/* Whether @protocol was negotiated by ALPN (RFC 7301). */
bool sr_stream_has_alpn(const struct sr_stream *stream, const char *protocol);
/* Whether the peer's certificate is due for renewal (proto/certificate/renewal.h), and since when.
 */
enum sr_renewal { SR_RENEWAL_NOT_DUE, SR_RENEWAL_BECAME_DUE, SR_RENEWAL_DUE_AT_HANDSHAKE };
enum sr_renewal sr_stream_peer_renewal(const struct sr_stream *stream);
/* Records the use of the peer's certificate, if it has one, for sr_tls_port_due_clients. */
void sr_stream_note_client(const struct sr_stream *stream);
/* Whether the peer's certificate identifies the member @name (proto/certificate/name.h). */
bool sr_stream_peer_is_member(const struct sr_stream *stream, const char *name);
/* Gets the key fingerprint (proto/identity.h) of the peer's certificate. False: there is none. */
bool sr_stream_peer_key(const struct sr_stream *stream, uint8_t ret_key[32]);
/* Returns the serial number of the peer's certificate, big-endian. Valid for the life of the
 * stream. */
struct sr_bytes sr_stream_peer_serial(const struct sr_stream *stream);
/* Returns the revocation ID (tls_revoked.h) of the peer's certificate; 0: there is none. */
uint64_t sr_stream_peer_revocation_id(const struct sr_stream *stream);
/* Returns the peer's address for logs and audit entries, such as "127.0.0.1:4711". Behind a trusted
 * load balancer, it is that of the client. */
const char *sr_stream_peer_address(const struct sr_stream *stream);
/* The host name in the TLS handshake (SNI), or NULL. Valid as long as @stream. */
const char *sr_stream_server_name(const struct sr_stream *stream);

/* Whether connecting failed with ECONNREFUSED. Also valid in on_close. */
bool sr_stream_found_port_closed(const struct sr_stream *stream);

/* Replaces the callbacks with @events, keeping their argument. May be called from a callback. */
void sr_stream_redirect(struct sr_stream *stream, const struct sr_stream_events *events);

/* Revalidates the peer against the port's current CAs and revocation lists. Cheap enough to call on
 * every tick. A stream with a revoked or expired certificate is closed here, or before its next
 * read. */
enum sr_tls_status sr_stream_tls_status(struct sr_stream *stream);

#endif
