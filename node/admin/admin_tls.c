/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the PEM files into memory, the key into protected memory, and has GnuTLS check them once.
 * So a wrong file gives an error that names it, where libmicrohttpd would only fail to start.
 */
#include "node/admin/admin_tls.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/x509.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

#define PEM_BYTES_MAX (256 * 1024L)

/* Read @size bytes, which fstat said there are. False: the file has become shorter, or cannot be
 * read. */
static bool read_exactly(int fd, char *out, size_t size)
{
    size_t used = 0;
    while (used < size) {
        ssize_t n = read(fd, out + used, size - used);
        if (n <= 0 && !(n < 0 && errno == EINTR)) {
            return false;
        }
        used += n > 0 ? (size_t)n : 0;
    }
    return true;
}

static int read_open(int fd, const char *path, bool secret, char **ret, size_t *ret_size,
                     struct sr_err *err)
{
    struct stat status;
    if (fstat(fd, &status) != 0) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    if (!S_ISREG(status.st_mode) || status.st_size > PEM_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "%s: not a PEM file", path);
    }
    if (secret && sr_secret_file_is_open(&status)) {
        return sr_err_set(err, SR_KEY, "%s: others than its owner may read it (chmod 600)", path);
    }
    size_t size = (size_t)status.st_size;
    char *text = secret ? sr_secret_alloc(size + 1) : sr_alloc(size + 1);
    text[size] = 0;
    *ret = text; /* the caller's to release, also on failure */
    *ret_size = size + 1;
    return read_exactly(fd, text, size) ? SR_OK : sr_err_set(err, SR_IO, "%s: cut short", path);
}

static int read_pem(const char *path, bool secret, char **ret, size_t *ret_size, struct sr_err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "%s", path);
    }
    int status = read_open(fd, path, secret, ret, ret_size, err);
    close(fd);
    return status;
}

int sr_admin_tls_read(const struct sr_tls_files *files, struct sr_admin_tls *ret,
                      struct sr_err *err)
{
    size_t size = 0;
    int status = read_pem(files->certificate, false, &ret->certificate, &size, err);
    if (status != SR_OK) {
        return status;
    }
    status = read_pem(files->ca, false, &ret->ca, &size, err);
    if (status != SR_OK) {
        return status;
    }
    return read_pem(files->private_key, true, &ret->private_key, &ret->private_key_size, err);
}

static gnutls_datum_t datum(const char *text)
{
    return (gnutls_datum_t){.data = (unsigned char *)(uintptr_t)text,
                            .size = (unsigned)strlen(text)};
}

/* Returns what GnuTLS returns: an error is negative. */
static int load_credentials(const struct sr_admin_tls *tls,
                            gnutls_certificate_credentials_t credentials)
{
    const gnutls_datum_t certificate = datum(tls->certificate);
    const gnutls_datum_t private_key = datum(tls->private_key);
    int result = gnutls_certificate_set_x509_key_mem(credentials, &certificate, &private_key,
                                                     GNUTLS_X509_FMT_PEM);
    if (result < 0) {
        return result;
    }
    const gnutls_datum_t ca = datum(tls->ca);
    int count = gnutls_certificate_set_x509_trust_mem(credentials, &ca, GNUTLS_X509_FMT_PEM);
    return count == 0 ? GNUTLS_E_NO_CERTIFICATE_FOUND : count;
}

int sr_admin_tls_check(const struct sr_admin_tls *tls, struct sr_err *err)
{
    sr_check(tls->certificate != NULL && tls->private_key != NULL && tls->ca != NULL);
    gnutls_certificate_credentials_t credentials;
    int result = gnutls_certificate_allocate_credentials(&credentials);
    if (result == GNUTLS_E_SUCCESS) {
        result = load_credentials(tls, credentials);
        gnutls_certificate_free_credentials(credentials);
    }
    if (result < 0) {
        return sr_err_set(err, SR_INVALID, "certificate, key and CA: %s", gnutls_strerror(result));
    }
    return SR_OK;
}

void sr_admin_tls_close(struct sr_admin_tls *tls)
{
    sr_free(tls->certificate);
    sr_free(tls->ca);
    sr_secret_free(tls->private_key, tls->private_key_size);
    *tls = (struct sr_admin_tls){0};
}

void sr_admin_tls_ask(gnutls_session_t session, bool is_optional)
{
    gnutls_certificate_server_set_request(session,
                                          is_optional ? GNUTLS_CERT_REQUEST : GNUTLS_CERT_REQUIRE);
}

bool sr_admin_tls_is_trusted(gnutls_session_t session)
{
    char purpose[] = GNUTLS_KP_TLS_WWW_CLIENT;
    gnutls_typed_vdata_st wanted = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                    .data = (unsigned char *)purpose};
    unsigned problems = ~0U;
    return gnutls_certificate_verify_peers(session, &wanted, 1, &problems) == GNUTLS_E_SUCCESS &&
           problems == 0;
}
