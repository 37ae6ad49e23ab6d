/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the internals of TLS contexts, and the peer checks that streams and blocking connections
 * share. Only node/net includes this.
 */
#ifndef SR_NODE_NET_TLS_INTERNAL_H
#define SR_NODE_NET_TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>

#include "node/net/tls_bundle.h"
#include "proto/identity.h"
#include "proto/limits.h"

#define TLS_FILE_COUNT 4

/* A file's attributes when it was read. */
struct tls_stamp {
    dev_t device;
    ino_t inode;
    off_t size;
    struct timespec changed;
};

struct sr_tls_bundle {
    atomic_uint references;
    char *paths[TLS_FILE_COUNT];
    struct sr_tls_files files; /* points into paths, member, client_urls, and rules */
    char *member;
    char **client_urls;
    char **rules;
    struct tls_stamp stamps[TLS_FILE_COUNT];
    SSL_CTX *ctx; /* for both roles; has its own ticket keys */
    STACK_OF(X509) * chain;
    STACK_OF(X509) * cas;
    STACK_OF(X509_CRL) * crls;
    STACK_OF(X509) * crl_issuers; /* one for each list; borrowed from cas and chain */
    uint64_t *listed;             /* the revocation IDs of the permanent entries of the lists */
    size_t listed_count;
};

#define TLS_DUE_CLIENTS_MAX 32

/* See tls_clients.c. */
struct tls_due_client {
    char name[SR_ACTOR_BYTES_MAX + 1];
    struct sr_tls_validity validity;
    int64_t used_s;    /* since 1970; 0: the entry is free */
    bool has_replicas; /* a certificate of this name that expires later was used before this one */
};

struct sr_tls_port {
    pthread_mutex_t mutex;
    struct sr_tls_bundle *bundle; /* these four are under the mutex */
    uint64_t *revoked;            /* the cluster's revocation IDs, sorted */
    size_t revoked_count;
    struct sr_identity_rules identities; /* empty, except on the client port */
    atomic_bool is_certificate_optional;
    atomic_uint changes;                            /* counts changes of the fields above */
    struct tls_due_client due[TLS_DUE_CLIENTS_MAX]; /* under the mutex */
};

/* A connection's cached result of the last revalidation of the peer's certificate. */
struct tls_validation {
    unsigned changes;
    enum sr_tls_status status;
    int64_t expires_s;               /* as of sr_tls_peer_expiry; 0: not computed yet */
    struct sr_tls_validity validity; /* as of sr_tls_peer_validity, at the handshake */
    bool was_due;                    /* at the handshake */
    bool is_revoked_administrator;
};

struct sr_tls {
    struct sr_tls_port *port;
    struct sr_tls_port *certificate_port; /* has the certificate to present; NULL: port has it */
    bool owns_port;
    bool is_server;
    bool resumption;
    bool accepts_own; /* only sr_tls_admin_new sets this */
    bool accepts_anonymous;
    atomic_uint references;  /* the owner's, and one for each stream */
    unsigned char alpn[256]; /* as on the wire: length, name, length, name, ... */
    unsigned alpn_size;
};

struct sr_tls *sr_tls_reference(struct sr_tls *tls);
/* Creates the SSL object for a new connection, with the current certificate. */
SSL *sr_tls_session(struct sr_tls *tls);

/* Sets the versions, cipher suites, and callbacks that all connections use. */
void sr_tls_set_rules(SSL_CTX *ctx);

/* Verifies @chain, leaf first, as a handshake would with the CAs of @bundle, for an X509_PURPOSE_*
 * or 0, and with further X509_V_FLAG_* @flags. Returns X509_V_OK or the reason. Ignores revocation
 * lists. If the chain is valid and
 * @ret_path is not NULL, it gets the path to the anchor: free it with sk_X509_pop_free. */
int sr_tls_verify(const struct sr_tls_bundle *bundle, STACK_OF(X509) * chain, int purpose,
                  unsigned long flags, STACK_OF(X509) * *ret_path);

/* tls_revocation.c */
/* Reads the lists of @bundle, whose certificates must already be loaded. */
int sr_tls_load_crls(struct sr_tls_bundle *bundle, struct sr_err *err);
/* Returns X509_V_OK, or why the port's lists or the cluster's revocations reject a new connection
 * with @chain. */
int sr_tls_check_revocation(struct sr_tls_port *port, STACK_OF(X509) * chain);
/* Whether the peer of a connection may present no certificate. */
bool sr_tls_accepts_anonymous(const struct sr_tls *tls);
/* As sr_tls_check_revocation, for the peer of @ssl. Also checks that its CA and its name are still
 * accepted. */
int sr_tls_verify_peer(const SSL *ssl);
/* Whether @certificate is the admin port's own, and is not revoked. */
bool sr_tls_accepts_as_own(const struct sr_tls *tls, const X509 *certificate);
/* As sr_stream_tls_status. Initialize @validation to zero. */
enum sr_tls_status sr_tls_revalidate(const SSL *ssl, struct tls_validation *validation);

/* tls_revoked.c */
/* Sets bundle->listed from its lists. */
void sr_tls_load_revocation_ids(struct sr_tls_bundle *bundle);
/* Returns the revocation ID of @certificate, whose issuer is in the verified @chain, which may be
 * NULL, or among the CAs of @port. 0: it is in neither. */
uint64_t sr_tls_revocation_id_of(struct sr_tls_port *port, STACK_OF(X509) * chain,
                                 X509 *certificate);
/* As sr_stream_peer_revocation_id, for a peer with a certificate. */
uint64_t sr_tls_peer_revocation_id(const SSL *ssl);
/* Whether the cluster has revoked a certificate of @path. Issuers are in @path or @bundle. */
bool sr_tls_port_has_revoked(struct sr_tls_port *port, const struct sr_tls_bundle *bundle,
                             STACK_OF(X509) * path);

/* tls_clients.c */
/* Whether a certificate with @validity is due for renewal now. */
bool sr_tls_is_due(struct sr_tls_validity validity);
/* Records that the client @name is using a certificate with @validity, which need not be due. */
void sr_tls_port_note_client(struct sr_tls_port *port, const char *name,
                             struct sr_tls_validity validity);

/* tls_expiry.c */
/* Returns when the peer's certificate or one of its issuers expires, in seconds since 1970, or
 * INT64_MAX if the handshake did not depend on that. */
int64_t sr_tls_peer_expiry(const SSL *ssl);
/* Returns the validity of that certificate, unless it is not due and another one of them is. */
struct sr_tls_validity sr_tls_peer_validity(const SSL *ssl);
/* The same for a resumed session, which has only the certificate @peer. */
struct sr_tls_validity sr_tls_resumed_validity(const struct sr_tls_bundle *bundle, X509 *peer);
/* Returns seconds since 1970, or 0 for NULL or an invalid time. */
int64_t sr_tls_seconds(const ASN1_TIME *time);

/* tls_peer.c */
/* Whether the rules of @bundle accept @certificate, which may be NULL, for @member or, if that is
 * NULL, for any member name. */
bool sr_tls_is_member(const struct sr_tls_bundle *bundle, const X509 *certificate,
                      const char *member);
/* As sr_stream_peer_is_member. */
bool sr_tls_peer_is_member(const SSL *ssl, const char *name);
/* On a client, before the handshake: requires the certificate of the member @name, which must
 * outlive @ssl. */
void sr_tls_expect_member(SSL *ssl, char *name);
/* Returns X509_V_OK, or why the peer's @certificate is not that of the expected member, or matches
 * none of the port's rules. */
int sr_tls_check_member(const SSL *ssl, const X509 *certificate);
/* On a client, before the handshake: requires the DNS name @name in the server's certificate. */
void sr_tls_expect(SSL *ssl, const char *name);
/* Returns why the last SSL call failed: SR_REJECTED or SR_NETWORK. Clears OpenSSL's error queue. */
int sr_tls_describe_error(SSL *ssl, const char *server_name, struct sr_err *err);
/* Verifies the peer's identity after the handshake. SR_OK or SR_REJECTED. */
int sr_tls_check_peer(const SSL *ssl, const struct sr_tls *tls, const char *server_name,
                      struct sr_err *err);
/* As sr_stream_has_alpn. */
bool sr_tls_has_alpn(const SSL *ssl, const char *protocol);
/* As sr_stream_peer_key. */
bool sr_tls_peer_key(const SSL *ssl, uint8_t ret_key[32]);
/* As sr_tls_key_fingerprint, for the key in @certificate, which may be NULL. */
bool sr_tls_certificate_key(const X509 *certificate, uint8_t ret[SR_KEY_FINGERPRINT_BYTES]);
/* As sr_tls_check_revocation, but a leaf that the identity rules reject counts as revoked too. A
 * revoked administrator may still connect (decision 0222). */
int sr_tls_check_peer_chain(struct sr_tls_port *port, STACK_OF(X509) * chain);
bool sr_tls_peer_is_revoked_administrator(const SSL *ssl);

/* stream_tls.c */
/* Reads the common name or, without one, the SPIFFE ID (decision 0076). "" if it is ambiguous. */
void sr_tls_read_identity(const X509 *certificate, char out[SR_ACTOR_BYTES_MAX + 1]);

/* Returns the text of the oldest error in OpenSSL's queue, never NULL, and clears the queue. */
const char *sr_tls_pop_error(void);

/* ---- tls_files.c ---- */

/* Keeps OpenSSL from prompting for a passphrase. Call once, before any file is read. */
void sr_tls_forbid_terminal(void);
/* Loads @files into @ctx. @err names the invalid file. */
int sr_tls_load_files(SSL_CTX *ctx, const struct sr_tls_files *files, struct sr_err *err);

#endif
