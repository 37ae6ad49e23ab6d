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
/* Begin or go on with TLS. SR_OK: the server has proved to be @host. */
int transport_handshake(struct transport *transport, SSL_CTX *context, const char *host,
                        struct sr_err *err);
/* Move at least one of *@size bytes, and set it to their number. */
int transport_read(struct transport *transport, void *data, size_t *size, struct sr_err *err);
int transport_write(struct transport *transport, const void *data, size_t *size,
                    struct sr_err *err);
/* Whether there is more to read that the socket no longer tells of. */
bool transport_has_buffered(const struct transport *transport);
/* What the kernel has not sent yet is dropped: a request must not arrive long after we gave it up.
 */
void transport_close(struct transport *transport);

#endif
