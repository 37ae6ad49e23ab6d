/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the revocation list of a CA (RFC 5280). The list is the only record of revocations.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "cli/encryption/certificate.h"
#include "cli/encryption/issued.h"
#include "cli/util/output.h"

/* Copies the entries and the number of the list at @path, if it exists. */
static int copy_entries(X509_CRL *list, const struct issuer *issuer, const char *path,
                        long *ret_number, struct sr_err *err)
{
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        return SR_OK;
    }
    BIO *file = BIO_new_file(path, "r");
    X509_CRL *old = file == NULL ? NULL : PEM_read_bio_X509_CRL(file, NULL, NULL, NULL);
    X509_CRL *more = old == NULL ? NULL : PEM_read_bio_X509_CRL(file, NULL, NULL, NULL);
    bool is_ours = old != NULL && more == NULL && X509_CRL_verify(old, issuer->key) == 1;
    if (is_ours) {
        STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(old);
        for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
            X509_REVOKED *entry = X509_REVOKED_dup(sk_X509_REVOKED_value(entries, i));
            sr_check(entry != NULL && X509_CRL_add0_revoked(list, entry) == 1);
        }
        ASN1_INTEGER *number = X509_CRL_get_ext_d2i(old, NID_crl_number, NULL, NULL);
        *ret_number = ASN1_INTEGER_get(number);
        ASN1_INTEGER_free(number);
    }
    X509_CRL_free(more);
    X509_CRL_free(old);
    BIO_free(file);
    return is_ours ? SR_OK
                   : sr_err_set(err, SR_INVALID, "%s: must contain exactly one list from this CA",
                                path);
}

static bool is_issued_by(const struct issuer *issuer, X509 *certificate)
{
    return certificate != NULL && X509_verify(certificate, issuer->key) == 1 &&
           X509_cmp(certificate, issuer->certificate) != 0;
}

/* Returns whether @list lacked @certificate. */
static bool add_entry(X509_CRL *list, X509 *certificate)
{
    if (X509_CRL_get0_by_cert(list, NULL, certificate) != 0) {
        return false;
    }
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    sr_check(entry != NULL && X509_REVOKED_set_revocationDate(entry, now) == 1);
    sr_check(X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate)) == 1);
    sr_check(X509_CRL_add0_revoked(list, entry) == 1);
    ASN1_TIME_free(now);
    return true;
}

/* Adds the certificates that issued_glob finds, if they have @key or that is NULL. */
static void add_related(X509_CRL *list, const struct issuer *issuer, const char *prefix,
                        const char *pattern, const EVP_PKEY *key)
{
    SR_AUTO(globfree) glob_t found = {0};
    issued_glob(prefix, pattern, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        X509 *other = sr_certificate_read(found.gl_pathv[i]);
        if (is_issued_by(issuer, other) &&
            (key == NULL || EVP_PKEY_eq(key, X509_get0_pubkey(other)) == 1) &&
            add_entry(list, other)) {
            output_warning("also revoking %s, which %s", found.gl_pathv[i],
                           key == NULL ? "is from before a renewal" : "has the same key");
        }
        X509_free(other);
    }
}

/* A lost machine can have any earlier certificate, and its key works with later ones too. */
static int add_entries(X509_CRL *list, const struct issuer *issuer, const char *list_path,
                       const char *path, struct sr_err *err)
{
    if (access(path, R_OK) != 0) {
        return sr_err_errno(err, SR_NOT_FOUND, errno, "%s", path);
    }
    X509 *certificate = sr_certificate_read(path);
    bool is_ours = is_issued_by(issuer, certificate);
    if (is_ours) {
        SR_AUTO_PTR(sr_free) char *directory = sr_strdup(list_path);
        (void)add_entry(list, certificate);
        add_related(list, issuer, path, ISSUED_EARLIER, NULL);
        add_related(list, issuer, dirname(directory), "/*.crt*", X509_get0_pubkey(certificate));
    }
    X509_free(certificate);
    return is_ours
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "%s: not a certificate that this CA has issued", path);
}

static bool sign_list(X509_CRL *list, const struct issuer *issuer, long number, unsigned days)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer->certificate, NULL, NULL, list, 0);
    X509_EXTENSION *key_id =
        X509V3_EXT_conf_nid(NULL, &context, NID_authority_key_identifier, "keyid,issuer");
    ASN1_INTEGER *serial = ASN1_INTEGER_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    ASN1_TIME *end = X509_time_adj_ex(NULL, (int)days, 0, NULL);
    bool done = key_id != NULL && serial != NULL && ASN1_INTEGER_set(serial, number) == 1 &&
                X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
                X509_CRL_set1_lastUpdate(list, now) == 1 &&
                X509_CRL_set1_nextUpdate(list, end) == 1 &&
                X509_CRL_add_ext(list, key_id, -1) == 1 &&
                X509_CRL_add1_ext_i2d(list, NID_crl_number, serial, 0, 0) == 1 &&
                X509_CRL_sign(list, issuer->key, issuer_digest(issuer->key)) > 0;
    X509_EXTENSION_free(key_id);
    ASN1_INTEGER_free(serial);
    ASN1_TIME_free(now);
    ASN1_TIME_free(end);
    return done;
}

static int write_list(const X509_CRL *list, const char *path, struct sr_err *err)
{
    BIO *pem = BIO_new(BIO_s_mem());
    char *text = NULL;
    sr_check(pem != NULL && PEM_write_bio_X509_CRL(pem, list) == 1);
    long size = BIO_get_mem_data(pem, &text);
    int status = sr_file_replace(path, text, (size_t)size, err);
    BIO_free(pem);
    SR_TRY(status);
    return chmod(path, 0644) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "%s", path);
}

SR_DEFINE_AUTO_PTR(X509_CRL_free, X509_CRL *);

int sr_revocation_write(const struct sr_certificate_request *request, const char *path,
                        const char *revoked, int *ret_count, struct sr_err *err)
{
    SR_AUTO(issuer_close) struct issuer issuer = {0};
    SR_AUTO_PTR(X509_CRL_free) X509_CRL *list = X509_CRL_new();
    long number = 0;
    SR_AUTO(sr_fd_close)
    int lock = open(request->ca_key, O_RDONLY | O_CLOEXEC); /* serializes concurrent updates */
    (void)flock(lock, LOCK_EX);
    SR_TRY(issuer_open(request, &issuer, err));
    sr_check(X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer.certificate)) == 1);
    SR_TRY(copy_entries(list, &issuer, path, &number, err));
    if (revoked != NULL) {
        SR_TRY(add_entries(list, &issuer, path, revoked, err));
    }
    int count = sk_X509_REVOKED_num(X509_CRL_get_REVOKED(list));
    *ret_count = count < 0 ? 0 : count;
    return sign_list(list, &issuer, number + 1, request->days)
               ? write_list(list, path, err)
               : sr_err_set(err, SR_CRYPTO, "failed to sign the list");
}
