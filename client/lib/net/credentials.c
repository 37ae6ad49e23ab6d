/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the TLS context from PEM files. Certificates are renewed while an application runs, so the
 * files are read again before each connection:
 *
 * 1. The thread of a lookup reads them (pem_files_read), without the mutex and without OpenSSL.
 * 2. The loop compares them with those of the current context, and rebuilds it if they differ.
 *
 * If they are inconsistent, as during a replacement, the previous context stays in use. Open
 * connections keep the context with which they began.
 *
 * OpenSSL's error queue belongs to the thread, which may be the application's. So errors are
 * removed from it once they are read.
 */
#include "client/lib/net/credentials.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <unistd.h>

#define PEM_BYTES_MAX  ((size_t)4 << 20)
#define PEM_READ_BYTES ((size_t)16 << 10) /* fits a key, so no realloc leaves a copy */

static const char *const fields[PEM_COUNT] = {"ca", "certificate", "private_key"};

static int read_pem(const char *field, const char *path, struct sr_buf *out, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int status = SR_OK;
    for (ssize_t got = 1; got > 0 && status == SR_OK;) {
        if (out->size == out->capacity && !sr_buf_try_reserve(out, PEM_READ_BYTES)) {
            status = sr_err_set(err, SR_LIMIT, "out of memory");
            break;
        }
        /* A file that could not be opened takes the path of a failed read. */
        got = fd < 0 ? -1 : read(fd, out->data + out->size, out->capacity - out->size);
        out->size += got > 0 ? (size_t)got : 0;
        if (got < 0) {
            status = sr_err_set(err, SR_INVALID, "%s: %s: %m", field, path);
        } else if (out->size > PEM_BYTES_MAX) {
            status = sr_err_set(err, SR_INVALID, "%s: %s: larger than 4 MiB", field, path);
        }
    }
    if (fd >= 0) {
        close(fd);
    }
    return status;
}

int pem_files_read(const struct pem_paths *paths, struct pem_files *ret, struct sr_err *err)
{
    for (size_t i = 0; i < PEM_COUNT; i++) {
        if (strstr(paths->of[i], "-----BEGIN") != NULL) { /* keep it out of error messages */
            return sr_err_set(err, SR_INVALID, "%s: expected a file path, not PEM content",
                              fields[i]);
        }
        if (paths->of[i][0] != 0) {
            SR_TRY(read_pem(fields[i], paths->of[i], &ret->of[i], err));
        }
    }
    return SR_OK;
}

void pem_files_close(struct pem_files *files)
{
    for (size_t i = 0; i < PEM_COUNT; i++) {
        sr_buf_wipe(&files->of[i]);
    }
}

const char *tls_reason(const char *fallback)
{
    const char *reason = ERR_peek_error() == 0 ? NULL : ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != NULL ? reason : fallback;
}

static bool use_pem(SSL_CTX *context, size_t which, BIO *pem)
{
    char passphrase[] = ""; /* otherwise OpenSSL would prompt on the terminal */
    if (which == PEM_KEY) {
        EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, NULL, passphrase);
        bool is_used = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1 &&
                       SSL_CTX_check_private_key(context) == 1;
        EVP_PKEY_free(key);
        return is_used;
    }
    for (size_t count = 0;; count++) {
        X509 *certificate = PEM_read_bio_X509(pem, NULL, NULL, passphrase);
        if (certificate == NULL) {
            /* OpenSSL reports the end of the file as this error. Any other means a corrupt
             * certificate, which must not silently shorten the chain or the CAs. */
            return count > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
        }
        long used = which == PEM_CA
                        ? X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate)
                    : count == 0 ? SSL_CTX_use_certificate(context, certificate)
                                 : SSL_CTX_add1_chain_cert(context, certificate);
        X509_free(certificate);
        if (used != 1) {
            return false;
        }
    }
}

/* Adds the intermediates among the CAs to a lone certificate. OpenSSL would do that in every
 * handshake, and include the root, which the node must then parse. */
static void complete_chain(SSL_CTX *context)
{
    STACK_OF(X509) *intermediates = NULL;
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    if (SSL_CTX_get0_certificate(context) != NULL &&
        SSL_CTX_get0_chain_certs(context, &intermediates) == 1 && sk_X509_num(intermediates) <= 0) {
        (void)SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_NO_ROOT |
                                                    SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
    }
}

static int fill_context(const struct credentials *credentials, SSL_CTX *context,
                        const struct pem_files *files, struct sr_err *err)
{
    if (context == NULL || SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h2", 3) != 0) {
        return sr_err_set(err, SR_LIMIT, "TLS: %s", tls_reason("out of memory"));
    }
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION); /* for etcd 3.4; our nodes have 1.3 */
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    /* Every trusted certificate is an anchor, even if it is not self-signed. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1);
    /* The system's CAs are loaded only once, because that reads files, and later contexts are built
     * in the loop. */
    if (credentials->paths.of[PEM_CA][0] == 0 && credentials->context != NULL) {
        SSL_CTX_set1_cert_store(context, SSL_CTX_get_cert_store(credentials->context));
    } else if (credentials->paths.of[PEM_CA][0] == 0) {
        (void)SSL_CTX_set_default_verify_paths(context);
    }
    for (size_t i = 0; i < PEM_COUNT; i++) {
        ERR_clear_error();
        if (credentials->paths.of[i][0] == 0) {
            continue;
        }
        BIO *pem = BIO_new_mem_buf(files->of[i].data, (int)files->of[i].size);
        bool is_used = pem != NULL && use_pem(context, i, pem);
        BIO_free(pem);
        if (!is_used) {
            return sr_err_set(
                err, SR_INVALID, "%s: %s: not %s in PEM (%s)", fields[i], credentials->paths.of[i],
                i == PEM_KEY ? "the certificate's key" : "a certificate", tls_reason("empty"));
        }
    }
    complete_chain(context);
    ERR_clear_error();
    return SR_OK;
}

/* Changes with the identity: a SPIFFE certificate may have an empty subject, and differ in its URI.
 */
static uint16_t hash_identity(X509 *certificate)
{
    uint32_t hash = (uint32_t)X509_subject_name_hash(certificate);
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        const ASN1_STRING *uri = name->type == GEN_URI ? name->d.uniformResourceIdentifier : NULL;
        for (int k = 0; uri != NULL && k < ASN1_STRING_length(uri); k++) {
            hash = (hash ^ ASN1_STRING_get0_data(uri)[k]) * UINT32_C(16777619); /* FNV-1a */
        }
    }
    GENERAL_NAMES_free(names);
    return (uint16_t)hash;
}

int credentials_update(struct credentials *credentials, struct pem_files *files, struct sr_err *err)
{
    struct pem_files before = credentials->files;
    bool is_same = credentials->context != NULL;
    for (size_t i = 0; i < PEM_COUNT; i++) {
        is_same &= sr_bytes_equal((struct sr_bytes){before.of[i].data, before.of[i].size},
                                  (struct sr_bytes){files->of[i].data, files->of[i].size});
    }
    /* This is the usual case, and parsing the files would hold the mutex for nothing. */
    if (is_same) {
        return SR_OK;
    }
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    int status = fill_context(credentials, context, files, err);
    if (status != SR_OK) {
        SSL_CTX_free(context);
        return status;
    }
    SSL_CTX_free(credentials->context);
    X509 *ours = SSL_CTX_get0_certificate(context);
    credentials->subject_hash = ours == NULL ? 0 : hash_identity(ours);
    credentials->context = context;
    credentials->files = *files;
    /* The caller closes @files, and so wipes the previous key. */
    *files = before;
    return SR_OK;
}

int credentials_open(struct credentials *credentials, struct sr_err *err)
{
    SR_AUTO(pem_files_close) struct pem_files files = {0};
    SR_TRY(pem_files_read(&credentials->paths, &files, err));
    return credentials_update(credentials, &files, err);
}

void credentials_close(struct credentials *credentials)
{
    SSL_CTX_free(credentials->context);
    credentials->context = NULL;
    pem_files_close(&credentials->files);
}
