/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides a TLS 1.3 byte stream for a thread that may block, for bulk transfers that must not
 * share a loop with consensus. Certificates are verified as for streams (node/net/stream.h).
 *
 * Only one thread may use it at a time. A call returns at its timeout, or within 100 ms after *stop
 * becomes true (SR_CLOSED). After a failure, only sr_blocking_close may be called. The process must
 * ignore SIGPIPE.
 */
#ifndef SR_NODE_NET_BLOCKING_H
#define SR_NODE_NET_BLOCKING_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "node/net/tls.h"

struct sr_blocking;

struct sr_blocking_target {
    const char *address; /* host:port; each address of a name is tried */
    /* The member that the server's certificate must identify. NULL: the host of @address,
     * whether a name or an IP address. */
    const char *server_name;
};

/* Connects and completes the TLS handshake. SR_INVALID (bad address), SR_NETWORK, SR_TIMEOUT,
 * SR_REJECTED (a certificate), SR_CLOSED. @stop must outlive the connection. */
int sr_blocking_connect(const struct sr_blocking_target *target, struct sr_tls *tls,
                        const atomic_bool *stop, unsigned timeout_ms, struct sr_blocking **ret,
                        struct sr_err *err);
void sr_blocking_close(struct sr_blocking *blocking); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_blocking_close, struct sr_blocking *);

/* These transfer exactly @size bytes. SR_NETWORK: the connection failed or the peer closed it.
 * SR_REJECTED: the peer sent a TLS alert. SR_TIMEOUT: incomplete after @timeout_ms. SR_CLOSED. */
int sr_blocking_read(struct sr_blocking *blocking, void *out, size_t size, unsigned timeout_ms,
                     struct sr_err *err);
int sr_blocking_write(struct sr_blocking *blocking, const void *data, size_t size,
                      unsigned timeout_ms, struct sr_err *err);

/* Relays bytes in both directions between @blocking and the nonblocking socket @fd, with one TLS
 * record of buffer each way and no timeout. SR_OK: one side has closed. Other errors as above. Only
 * sr_blocking_close may follow. The caller closes @fd. */
int sr_blocking_relay(struct sr_blocking *blocking, int fd, struct sr_err *err);

/* As sr_stream_peer_is_member and sr_stream_peer_address. */
bool sr_blocking_peer_is_member(const struct sr_blocking *blocking, const char *name);
const char *sr_blocking_address(const struct sr_blocking *blocking);
/* Gets the SHA-256 of the public key in the peer's certificate, which identifies the peer
 * regardless of the certificate's names. False: it presented no certificate. */
bool sr_blocking_peer_key(const struct sr_blocking *blocking, uint8_t ret_key[32]);

#define SR_CHANNEL_BINDING_BYTES 32
/* Gets a value that only the two ends of this connection share (RFC 9266). SR_CRYPTO. */
int sr_blocking_channel_binding(const struct sr_blocking *blocking,
                                uint8_t ret[SR_CHANNEL_BINDING_BYTES], struct sr_err *err);

#endif
