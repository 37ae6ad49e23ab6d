/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the client's TLS context and reloads it when its PEM files change. Reading the files
 * may block, so it is separate from applying them.
 */
#ifndef SR_CLIENT_LIB_NET_CREDENTIALS_H
#define SR_CLIENT_LIB_NET_CREDENTIALS_H

#include <limits.h>
#include <openssl/ssl.h>

#include "base/buf.h"
#include "base/err.h"

enum { PEM_CA, PEM_CERTIFICATE, PEM_KEY, PEM_COUNT };

struct pem_paths {
    char of[PEM_COUNT][PATH_MAX]; /* "": none */
};

struct pem_files {
    struct sr_buf of[PEM_COUNT];
};

/* Read the files. It blocks, and needs no mutex. SR_INVALID; SR_LIMIT: no memory. Close @ret either
 * way. */
int pem_files_read(const struct pem_paths *paths, struct pem_files *ret, struct sr_err *err);
/* Wipe and free them. */
void pem_files_close(struct pem_files *files);

struct credentials {
    struct pem_paths paths;
    struct pem_files files; /* what `context` is made of */
    SSL_CTX *context;
    uint16_t subject_hash; /* of our certificate; 0 without one */
};

/* Make the first context from `paths`. It blocks. Errors are as above. */
int credentials_open(struct credentials *credentials, struct sr_err *err);
/* Rebuilds the context if @files have changed; the caller closes them. On SR_INVALID, the previous
 * context is kept. */
int credentials_update(struct credentials *credentials, struct pem_files *files,
                       struct sr_err *err);
void credentials_close(struct credentials *credentials);
/* Returns this thread's OpenSSL error, or @fallback, and clears the error queue. */
const char *tls_reason(const char *fallback);

#endif
