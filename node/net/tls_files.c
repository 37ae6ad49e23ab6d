/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the certificate, key, and CA into an OpenSSL context. The private key is read into locked
 * memory, and its file must be readable only by its owner.
 */
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ui.h>
#include <openssl/x509.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/file.h"
#include "base/secret.h"
#include "node/net/tls.h"
#include "node/net/tls_heap.h"
#include "node/net/tls_internal.h"

/* An RSA key of 16384 bits in PEM is 13 KB. */
#define KEY_FILE_BYTES_MAX ((size_t)65536)

const char *sr_tls_pop_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason == NULL ? "unknown failure" : reason;
}

/* OpenSSL reports a missing file in three different ways, so check with open first. */
static int check_readable(const char *what, const char *path, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_INVALID, errno, "%s %s", what,
                            path);
    }
    close(fd);
    return SR_OK;
}

static int load_certificate(SSL_CTX *ctx, const char *path, struct sr_err *err)
{
    SR_TRY(check_readable("certificate", path, err));
    if (SSL_CTX_use_certificate_chain_file(ctx, path) != 1) {
        return sr_err_set(err, SR_INVALID, "certificate %s: %s", path, sr_tls_pop_error());
    }
    return SR_OK;
}

static int load_ca(SSL_CTX *ctx, const char *path, struct sr_err *err)
{
    SR_TRY(check_readable("CA certificate", path, err));
    STACK_OF(X509_NAME) *names = SSL_load_client_CA_file(path);
    if (names == NULL || SSL_CTX_load_verify_file(ctx, path) != 1) {
        sk_X509_NAME_pop_free(names, X509_NAME_free);
        return sr_err_set(err, SR_INVALID, "CA certificate %s: %s", path, sr_tls_pop_error());
    }
    SSL_CTX_set_client_CA_list(ctx, names); /* takes ownership */
    return SR_OK;
}

/* Keeps OpenSSL from prompting for a passphrase on the terminal. */
/* NOLINTNEXTLINE(readability-non-const-parameter): the type is OpenSSL's */
static int no_pass_phrase(char *out, int size, int writing, void *arg)
{
    (void)out;
    (void)size;
    (void)writing;
    (void)arg;
    return -1;
}

/* Certificates can also have a passphrase. For those, OpenSSL uses the process's default UI, which
 * must not prompt either. */
static int no_session(UI *ui)
{
    (void)ui;
    return 0;
}

void sr_tls_forbid_terminal(void)
{
    UI_METHOD *method = UI_create_method("none");
    sr_check(method != NULL && UI_method_set_opener(method, no_session) == 0);
    UI_set_default_method(method);
}

static int parse_key(SSL_CTX *ctx, const char *path, const uint8_t *pem, size_t size,
                     struct sr_err *err)
{
    BIO *bio = BIO_new_mem_buf(pem, (int)size);
    sr_check(bio != NULL);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, no_pass_phrase, NULL);
    BIO_free(bio);
    if (key == NULL) {
        return sr_err_set(err, SR_INVALID, "private key %s: not an unencrypted PEM key: %s", path,
                          sr_tls_pop_error());
    }
    /* This rejects a key that does not match the certificate, which is already loaded. */
    int used = SSL_CTX_use_PrivateKey(ctx, key);
    EVP_PKEY_free(key);
    if (used != 1 || SSL_CTX_check_private_key(ctx) != 1) {
        return sr_err_set(err, SR_INVALID, "private key %s: does not match the certificate: %s",
                          path, sr_tls_pop_error());
    }
    return SR_OK;
}

static int read_key(int fd, const char *path, uint8_t *pem, size_t *ret_size, struct sr_err *err)
{
    size_t size = 0;
    for (;;) {
        ssize_t got = read(fd, pem + size, KEY_FILE_BYTES_MAX - size);
        if (got < 0 && errno != EINTR) {
            return sr_err_errno(err, SR_INVALID, errno, "private key %s", path);
        }
        if (got == 0) {
            *ret_size = size;
            return SR_OK;
        }
        size += got > 0 ? (size_t)got : 0;
        if (size == KEY_FILE_BYTES_MAX) {
            return sr_err_set(err, SR_INVALID, "private key %s: file is too large", path);
        }
    }
}

static int check_mode(int fd, const char *path, struct sr_err *err)
{
    struct stat file;
    if (fstat(fd, &file) != 0) {
        return sr_err_errno(err, SR_INVALID, errno, "private key %s", path);
    }
    if (sr_secret_file_is_exposed(&file)) {
        return sr_err_set(
            err, SR_KEY,
            "private key %s: mode %04o allows access by other users; run: chmod 0600 %s", path,
            (unsigned)file.st_mode & 07777u, path);
    }
    return SR_OK;
}

static int load_key_of(SSL_CTX *ctx, int fd, const char *path, struct sr_err *err)
{
    uint8_t *pem = sr_secret_alloc(KEY_FILE_BYTES_MAX);
    SR_AUTO_SECRET_FREE(pem, KEY_FILE_BYTES_MAX);
    size_t size = 0;
    SR_TRY(read_key(fd, path, pem, &size, err));
    return parse_key(ctx, path, pem, size, err);
}

static int load_key(SSL_CTX *ctx, const struct sr_tls_files *files, struct sr_err *err)
{
    const char *path = files->private_key;
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_INVALID, errno,
                            "private key %s", path);
    }
    if (!files->key_may_be_exposed) {
        /* The open file is checked, because the path could be replaced in between. */
        SR_TRY(check_mode(fd, path, err));
    }
    return load_key_of(ctx, fd, path, err);
}

/* The certificate comes first, because the key is checked against it. */
int sr_tls_load_files(SSL_CTX *ctx, const struct sr_tls_files *files, struct sr_err *err)
{
    SR_TRY(load_certificate(ctx, files->certificate, err));
    /* OpenSSL's decoder frees its copies of the key without clearing them (tls_heap.c). */
    sr_tls_heap_wipe(true);
    int status = load_key(ctx, files, err);
    sr_tls_heap_wipe(false);
    SR_TRY(status);
    return load_ca(ctx, files->ca, err);
}
