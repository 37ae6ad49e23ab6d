/* SPDX-License-Identifier: Apache-2.0
 *
 * The TLS context of a client, which follows its PEM files. Reading them may block, so that is
 * apart from using them.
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
/* Use @files from now on, if they are new; the caller closes them. SR_INVALID: nothing has changed.
 */
int credentials_update(struct credentials *credentials, struct pem_files *files,
                       struct sr_err *err);
void credentials_close(struct credentials *credentials);
/* Why OpenSSL has failed on this thread, or @fallback. It clears OpenSSL's errors. */
const char *tls_reason(const char *fallback);

#endif
