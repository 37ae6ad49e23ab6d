/* SPDX-License-Identifier: Apache-2.0
 *
 * A TCP connection, with TLS or without, that never blocks and raises no SIGPIPE. Functions return
 * SR_OK, SR_AGAIN, or SR_IO with @err set; after that, close it.
 */
#ifndef SR_CLIENT_LIB_NET_TRANSPORT_H
#define SR_CLIENT_LIB_NET_TRANSPORT_H

#include <netdb.h>

#include "client/lib/net/credentials.h"

struct transport {
    int fd; /* -1: closed */
    SSL *ssl;
    BIO_METHOD *method;
    int error;       /* the errno that ended it */
    bool is_blocked; /* poll for EPOLLOUT */
};

/* Begin to connect to @address. @transport must not move until it is closed. */
int transport_connect(struct transport *transport, const struct addrinfo *address,
                      struct sr_err *err);
/* SR_OK: TCP is up. */
int transport_is_connected(struct transport *transport, struct sr_err *err);
/* Starts or continues the TLS handshake. SR_OK: the server is authenticated as @host. */
int transport_handshake(struct transport *transport, SSL_CTX *context, const char *host,
                        struct sr_err *err);
/* Transfer between 1 and *@size bytes, and set *@size to the count. */
int transport_read(struct transport *transport, void *data, size_t *size, struct sr_err *err);
int transport_write(struct transport *transport, const void *data, size_t *size,
                    struct sr_err *err);
/* Returns whether TLS has buffered data, for which the socket will not become readable. */
bool transport_has_buffered(const struct transport *transport);
/* Closes the connection and discards unsent data, so that an abandoned request cannot arrive
 * late. */
void transport_close(struct transport *transport);

#endif
