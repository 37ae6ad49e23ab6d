/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates X.509 certificates (RFC 5280) with ECDSA P-256 keys, signing requests (RFC 2986), and
 * revocation lists.
 */
#ifndef SR_CLI_ENCRYPTION_CERTIFICATE_H
#define SR_CLI_ENCRYPTION_CERTIFICATE_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

enum sr_certificate_kind {
    SR_CERTIFICATE_CA,
    SR_CERTIFICATE_NODE, /* for its client, peer and admin ports, and for its links to peers */
    SR_CERTIFICATE_CLIENT,
};

#define CA_DAYS    3650
#define LEAF_DAYS  825
#define SR_SAN_MAX 32

struct sr_certificate_request {
    enum sr_certificate_kind kind;
    const char *common_name; /* 1 to 64 bytes; empty only for a signing request */
    unsigned days;
    const char *dns_names[SR_SAN_MAX]; /* or URIs, which contain "://" */
    size_t dns_count;
    const char *addresses[SR_SAN_MAX]; /* numeric IPv4 or IPv6 */
    size_t address_count;
    const char *ca_certificate; /* paths; unused when creating a CA */
    const char *ca_key;
    /* The path of a public key or a certificate, whose key is certified. NULL: create a key. */
    const char *public_key;
};

/* Creates a key and its certificate as new PEM files with modes 0600 and 0644. On failure, neither
 * file remains. SR_EXISTS. SR_INVALID: an invalid address. SR_NOT_FOUND, SR_KEY: the CA's files.
 * SR_CRYPTO, SR_IO. If @request has a public key, only the certificate is written. */
int sr_certificate_make(const struct sr_certificate_request *request, const char *certificate_path,
                        const char *key_path, struct sr_err *err);
/* Writes a signing request for the names and the kind of @request to @request_path, which it
 * replaces. It is for the key at @key_path, which is created if it is missing. SR_KEY: that file
 * has no unencrypted key. SR_INVALID, SR_CRYPTO, SR_IO. */
int sr_certificate_write_request(const struct sr_certificate_request *request,
                                 const char *request_path, const char *key_path,
                                 struct sr_err *err);
/* Returns the common name for the certificate of @member whose first name is @name. A CA that is
 * limited to a domain checks it like a DNS name. */
const char *sr_certificate_common_name(const char *member, const char *name);
/* Creates a key and its public part in the same way. */
int sr_certificate_make_key(const char *public_path, const char *key_path, struct sr_err *err);
/* Returns the first certificate in the PEM file @path, or NULL. The caller frees it. */
X509 *sr_certificate_read(const char *path);

struct issuer {
    X509 *certificate;
    EVP_PKEY *key;
};

/* Loads the CA that @request names. Errors as above. Close @issuer even after a failure. */
int issuer_open(const struct sr_certificate_request *request, struct issuer *issuer,
                struct sr_err *err);
void issuer_close(struct issuer *issuer);
/* Returns the digest with which @key signs, or NULL if its algorithm uses none. */
const EVP_MD *issuer_digest(const EVP_PKEY *key);

/* Checks that the CA of @request can issue certificates now, and writes its certificate to the new
 * file @path. Other contents of its file, such as a key or a root, are not copied. SR_INVALID: it
 * cannot issue. Its key is checked too, unless that is NULL. Other errors as above. */
int sr_certificate_copy_ca(const struct sr_certificate_request *request, const char *path,
                           struct sr_err *err);

#define CRL_DAYS 365

/* Rewrites the revocation list @path with the CA and validity of @request. Keeps its entries, and
 * adds the certificate in the file @revoked unless that is NULL, with the earlier ones that `cert
 * renew` has kept beside it, and those beside the list that have its key. @ret_count receives the
 * number of entries. SR_INVALID: the list or certificate is from another CA. Other errors as above.
 */
int sr_revocation_write(const struct sr_certificate_request *request, const char *path,
                        const char *revoked, int *ret_count, struct sr_err *err);
/* Checks that the first certificate at @certificate_path is for the private key at @key_path.
 * SR_INVALID if it is not, or is unreadable; SR_IO or SR_KEY if the key is unreadable. */
int sr_certificate_check_key(const char *certificate_path, const char *key_path,
                             struct sr_err *err);

#endif
