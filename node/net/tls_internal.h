/* SPDX-License-Identifier: Apache-2.0
 *
 * What a TLS context is made of, and the questions about the other side that streams and blocking
 * connections share. Only node/net includes this.
 */
#ifndef SR_NODE_NET_TLS_INTERNAL_H
#define SR_NODE_NET_TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>

#include "node/net/tls.h"

struct sr_tls {
    pthread_mutex_t mutex;
    SSL_CTX *ctx; /* under the mutex */
    bool is_server;
    bool resumption;
    char *certificate; /* this and the next two are paths of files */
    char *private_key;
    char *ca;
    atomic_uint references;  /* the owner's, and one for each stream */
    unsigned char alpn[256]; /* as on the wire: length, name, length, name, ... */
    unsigned alpn_size;
};

struct sr_tls *sr_tls_reference(struct sr_tls *tls);
/* The SSL object for a new connection, with the newest certificate. */
SSL *sr_tls_session(struct sr_tls *tls);

/* tls_peer.c */
/* For a client, before its handshake: the server's certificate must have the DNS name @name. */
void sr_tls_expect(SSL *ssl, const char *name);
/* Why the last SSL call failed: SR_REFUSED or SR_NETWORK. Empties OpenSSL's queue of errors. */
int sr_tls_explain(SSL *ssl, const char *server_name, struct sr_err *err);
/* After the handshake: check that the other side is who it must be. SR_OK or SR_REFUSED. */
int sr_tls_check_peer(const SSL *ssl, const struct sr_tls *tls, const char *server_name,
                      struct sr_err *err);
/* As sr_stream_speaks. */
bool sr_tls_speaks(const SSL *ssl, const char *protocol);
/* As sr_stream_peer_has_dns_name and sr_stream_peer_key. */
bool sr_tls_peer_has_dns_name(const SSL *ssl, const char *name);
bool sr_tls_peer_key(const SSL *ssl, uint8_t ret_key[32]);

/* The text of the oldest error in OpenSSL's queue. Empties the queue. Never NULL. */
const char *sr_tls_take_reason(void);

/* ---- tls_files.c ---- */

/* Keep OpenSSL from asking for a pass phrase. Call it once, before any file is read. */
void sr_tls_forbid_terminal(void);
/* Read @files into @ctx. @err names the file that is wrong. */
int sr_tls_load_files(SSL_CTX *ctx, const struct sr_tls_files *files, struct sr_err *err);

#endif
