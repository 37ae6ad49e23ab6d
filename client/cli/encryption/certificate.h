/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes X.509 certificates (RFC 5280) with ECDSA P-256 keys: for a CA, and for what it signs.
 */
#ifndef SR_CLIENT_CLI_ENCRYPTION_CERTIFICATE_H
#define SR_CLIENT_CLI_ENCRYPTION_CERTIFICATE_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

enum sr_certificate_kind {
    SR_CERTIFICATE_CA,
    SR_CERTIFICATE_NODE,   /* for its client, peer and admin ports, and for its links to peers */
    SR_CERTIFICATE_CLIENT, /* for a client */
};

#define CA_DAYS    3650
#define LEAF_DAYS  825
#define SR_SAN_MAX 32

struct sr_certificate_request {
    enum sr_certificate_kind kind;
    const char *common_name; /* 1 to 64 bytes */
    unsigned days;
    const char *dns_names[SR_SAN_MAX];
    size_t dns_count;
    const char *addresses[SR_SAN_MAX]; /* numeric IPv4 or IPv6 */
    size_t address_count;
    const char *ca_certificate; /* these two are files, and not used for a CA */
    const char *ca_key;
};

/* Make a key and its certificate, and write both as PEM to new files with modes 0600 and 0644. On
 * failure neither file is left. SR_EXISTS, SR_INVALID: an address. SR_NOT_FOUND, SR_KEY: the CA's
 * files. SR_CRYPTO, SR_IO. */
int sr_certificate_make(const struct sr_certificate_request *request, const char *certificate_path,
                        const char *key_path, struct sr_err *err);

struct issuer {
    X509 *certificate;
    EVP_PKEY *key;
};

/* Read the CA that @request names. Errors as above. Close @issuer in any case. */
int issuer_open(const struct sr_certificate_request *request, struct issuer *issuer,
                struct sr_err *err);
void issuer_close(struct issuer *issuer);
/* The digest with which @key signs; NULL if its algorithm takes none. */
const EVP_MD *issuer_digest(const EVP_PKEY *key);

/* Check that the CA of @request can issue certificates now, and write its certificate to the new
 * file @path. Nothing else in its file is copied, such as a key or a root. SR_INVALID: it cannot;
 * and errors as above. */
int sr_certificate_copy_ca(const struct sr_certificate_request *request, const char *path,
                           struct sr_err *err);

#define CRL_DAYS 365

/* Write the revocation list @path anew, by the CA and for the days of @request. It keeps its
 * entries, and gains the certificate in the file @revoked, unless that is NULL. @ret_count: how
 * many it has then. SR_INVALID: list or certificate are not of this CA; and errors as above. */
int sr_revocation_write(const struct sr_certificate_request *request, const char *path,
                        const char *revoked, int *ret_count, struct sr_err *err);

#endif
