/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and signs certificates with OpenSSL. The key is written before its certificate.
 */
#include "cli/encryption/certificate.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "base/check.h"
#include "base/file.h"
#include "base/secret.h"
#include "cli/encryption/public_key.h"
#include "cli/util/newfile.h"
#include "proto/certificate/name.h"

#define SERIAL_BYTES          16 /* RFC 5280: a positive number of at most 20 bytes */
#define COMMON_NAME_BYTES_MAX 64
#define BACKDATED_SECS        3600 /* tolerates clock skew */

static int crypto_failed(struct sr_err *err, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return sr_err_set(err, SR_CRYPTO, "%s: %s", what, reason == NULL ? "failed" : reason);
}

/* ---- The CA's files ---- */

void issuer_close(struct issuer *issuer)
{
    X509_free(issuer->certificate);
    EVP_PKEY_free(issuer->key);
}

static BIO *open_pem(const char *path, struct sr_err *err)
{
    BIO *bio = BIO_new_file(path, "r");
    if (bio == NULL) {
        sr_err_set(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO,
                   "%s: %s; create it with `strongroom cert create-ca`", path, strerror(errno));
    }
    return bio;
}

int issuer_open(const struct sr_certificate_request *request, struct issuer *issuer,
                struct sr_err *err)
{
    BIO *bio = open_pem(request->ca_certificate, err);
    if (bio == NULL) {
        return err->status;
    }
    issuer->certificate = PEM_read_bio_X509(bio, NULL, NULL, NULL);
    BIO_free(bio);
    struct stat status;
    if (stat(request->ca_key, &status) == 0 && sr_secret_file_is_exposed(&status)) {
        return sr_err_set(err, SR_KEY, "%s: readable by other users (chmod 600)", request->ca_key);
    }
    bio = open_pem(request->ca_key, err);
    if (bio == NULL) {
        return err->status;
    }
    issuer->key = PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL);
    BIO_free(bio);
    if (issuer->certificate == NULL || issuer->key == NULL ||
        X509_check_private_key(issuer->certificate, issuer->key) != 1) {
        return sr_err_set(err, SR_KEY, "%s and %s are not a certificate and its key",
                          request->ca_certificate, request->ca_key);
    }
    return SR_OK;
}

/* Ed25519 and Ed448 keys sign without a separate digest. */
const EVP_MD *issuer_digest(const EVP_PKEY *key)
{
    return EVP_PKEY_is_a(key, "ED25519") || EVP_PKEY_is_a(key, "ED448") ? NULL : EVP_sha256();
}

/* ---- Extensions ---- */

static bool add_text(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool added = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return added;
}

/* Appends a name. Takes ownership of @value, even on failure. */
static bool push_name(GENERAL_NAMES *names, int type, ASN1_STRING *value)
{
    GENERAL_NAME *name = GENERAL_NAME_new();
    if (name == NULL || value == NULL) {
        ASN1_STRING_free(value);
        GENERAL_NAME_free(name);
        return false;
    }
    GENERAL_NAME_set0_value(name, type, value);
    if (sk_GENERAL_NAME_push(names, name) == 0) {
        GENERAL_NAME_free(name);
        return false;
    }
    return true;
}

/* Avoids OpenSSL's configuration syntax, in which a comma in a name would start another name. */
static int add_names(X509 *certificate, const struct sr_certificate_request *request,
                     struct sr_err *err)
{
    if (request->dns_count + request->address_count == 0) {
        return SR_OK;
    }
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    bool done = names != NULL;
    for (size_t i = 0; done && i < request->dns_count; i++) {
        ASN1_IA5STRING *text = ASN1_IA5STRING_new();
        done = text != NULL && ASN1_STRING_set(text, request->dns_names[i], -1) == 1;
        done =
            push_name(names, sr_certificate_name_is_uri(request->dns_names[i]) ? GEN_URI : GEN_DNS,
                      text) &&
            done;
    }
    for (size_t i = 0; done && i < request->address_count; i++) {
        ASN1_OCTET_STRING *address = a2i_IPADDRESS(request->addresses[i]);
        if (address == NULL) {
            GENERAL_NAMES_free(names);
            return sr_err_set(err, SR_INVALID, "%s: not an IP address", request->addresses[i]);
        }
        done = push_name(names, GEN_IPADD, address);
    }
    done = done && X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, 0) == 1;
    GENERAL_NAMES_free(names);
    return done ? SR_OK : crypto_failed(err, "subject alternative names");
}

/* Without an @issuer, the extensions are for a signing request, which has no key identifiers. */
static int add_extensions(X509 *certificate, X509 *issuer,
                          const struct sr_certificate_request *request, struct sr_err *err)
{
    bool is_ca = request->kind == SR_CERTIFICATE_CA;
    const char *purposes =
        request->kind == SR_CERTIFICATE_NODE ? "serverAuth,clientAuth" : "clientAuth";
    bool done =
        add_text(certificate, issuer, NID_basic_constraints,
                 is_ca ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
        add_text(certificate, issuer, NID_key_usage,
                 is_ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
        (is_ca || add_text(certificate, issuer, NID_ext_key_usage, purposes)) &&
        (issuer == NULL || add_text(certificate, issuer, NID_subject_key_identifier, "hash")) &&
        (is_ca || issuer == NULL ||
         add_text(certificate, issuer, NID_authority_key_identifier, "keyid:always"));
    return done ? add_names(certificate, request, err) : crypto_failed(err, "extensions");
}

/* ---- The certificate ---- */

static bool set_serial(X509 *certificate)
{
    unsigned char bytes[SERIAL_BYTES];
    if (RAND_bytes(bytes, sizeof(bytes)) != 1) {
        return false;
    }
    bytes[0] = (unsigned char)((bytes[0] & 0x7f) | 0x40); /* positive, without leading zeros */
    BIGNUM *number = BN_bin2bn(bytes, sizeof(bytes), NULL);
    bool done =
        number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;
    BN_free(number);
    return done;
}

static bool set_subject(X509 *certificate, const char *common_name)
{
    X509_NAME *subject = X509_NAME_new();
    bool done = subject != NULL &&
                (common_name[0] == '\0' ||
                 X509_NAME_add_entry_by_NID(subject, NID_commonName, MBSTRING_UTF8,
                                            (const unsigned char *)common_name, -1, -1, 0) == 1) &&
                X509_set_subject_name(certificate, subject) == 1;
    X509_NAME_free(subject);
    return done;
}

static bool set_basics(X509 *certificate, EVP_PKEY *key, const X509 *issuer,
                       const struct sr_certificate_request *request)
{
    return X509_set_version(certificate, X509_VERSION_3) == 1 && set_serial(certificate) &&
           set_subject(certificate, request->common_name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
           X509_gmtime_adj(X509_getm_notBefore(certificate), -BACKDATED_SECS) != NULL &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), (int)request->days, 0, NULL) != NULL &&
           X509_set_pubkey(certificate, key) == 1;
}

static int write_pem(BIO *bio, const char *path, mode_t mode, struct sr_err *err)
{
    char *data = NULL;
    long size = BIO_get_mem_data(bio, &data);
    return sr_newfile_write(path, mode, data, (size_t)size, err);
}

static int write_certificate(X509 *certificate, const char *path, struct sr_err *err)
{
    BIO *pem = BIO_new(BIO_s_mem());
    int status = pem != NULL && PEM_write_bio_X509(pem, certificate) == 1
                     ? write_pem(pem, path, 0644, err)
                     : crypto_failed(err, "PEM");
    BIO_free(pem);
    return status;
}

/* Writes the key and then the certificate. Removes the key if the second step fails. */
static int write_pair(BIO *certificate_pem, BIO *key_pem, const char *certificate_path,
                      const char *key_path, struct sr_err *err)
{
    SR_TRY(write_pem(key_pem, key_path, 0600, err));
    int status = write_pem(certificate_pem, certificate_path, 0644, err);
    if (status != SR_OK) {
        unlink(key_path);
    }
    return status;
}

/* If @certificate is NULL, its file gets the public key instead. */
static int write_both(X509 *certificate, EVP_PKEY *key, const char *certificate_path,
                      const char *key_path, struct sr_err *err)
{
    BIO *certificate_pem = BIO_new(BIO_s_mem());
    BIO *key_pem = BIO_new(BIO_s_secmem());
    bool done = certificate_pem != NULL && key_pem != NULL &&
                (certificate != NULL ? PEM_write_bio_X509(certificate_pem, certificate)
                                     : PEM_write_bio_PUBKEY(certificate_pem, key)) == 1 &&
                PEM_write_bio_PKCS8PrivateKey(key_pem, key, NULL, NULL, 0, NULL, NULL) == 1;
    int status = done ? write_pair(certificate_pem, key_pem, certificate_path, key_path, err)
                      : crypto_failed(err, "PEM");
    BIO_free(certificate_pem);
    BIO_free(key_pem);
    return status;
}

static int sign_certificate(const struct sr_certificate_request *request,
                            const struct issuer *issuer, X509 *certificate, EVP_PKEY *key,
                            struct sr_err *err)
{
    bool is_ca = request->kind == SR_CERTIFICATE_CA;
    X509 *signer = is_ca ? certificate : issuer->certificate;
    if (!set_basics(certificate, key, signer, request)) {
        return crypto_failed(err, "certificate");
    }
    SR_TRY(add_extensions(certificate, signer, request, err));
    EVP_PKEY *signing_key = is_ca ? key : issuer->key;
    return X509_sign(certificate, signing_key, issuer_digest(signing_key)) > 0
               ? SR_OK
               : crypto_failed(err, "signature");
}

SR_DEFINE_AUTO_PTR(X509_free, X509 *);

static int sign_and_write(const struct sr_certificate_request *request, const struct issuer *issuer,
                          const char *certificate_path, const char *key_path, struct sr_err *err)
{
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    if (request->public_key != NULL) {
        SR_TRY(public_key_read(request->public_key, &key, err));
    } else {
        key = EVP_EC_gen("P-256");
    }
    SR_AUTO_PTR(X509_free) X509 *certificate = X509_new();
    if (key == NULL || certificate == NULL) {
        return crypto_failed(err, "certificate");
    }
    SR_TRY(sign_certificate(request, issuer, certificate, key, err));
    return request->public_key != NULL
               ? write_certificate(certificate, certificate_path, err)
               : write_both(certificate, key, certificate_path, key_path, err);
}

int sr_certificate_make_key(const char *public_path, const char *key_path, struct sr_err *err)
{
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = EVP_EC_gen("P-256");
    return key != NULL ? write_both(NULL, key, public_path, key_path, err)
                       : crypto_failed(err, "key");
}

X509 *sr_certificate_read(const char *path)
{
    BIO *file = BIO_new_file(path, "r");
    X509 *certificate = file == NULL ? NULL : PEM_read_bio_X509(file, NULL, NULL, NULL);
    BIO_free(file);
    return certificate;
}

int sr_certificate_make(const struct sr_certificate_request *request, const char *certificate_path,
                        const char *key_path, struct sr_err *err)
{
    sr_check(request->dns_count <= SR_SAN_MAX && request->address_count <= SR_SAN_MAX);
    if (access(certificate_path, F_OK) == 0) {
        return sr_err_set(err, SR_EXISTS, "%s: already exists, and is not overwritten",
                          certificate_path);
    }
    SR_AUTO(issuer_close) struct issuer issuer = {0};
    if (request->kind != SR_CERTIFICATE_CA) {
        SR_TRY(issuer_open(request, &issuer, err));
    }
    return sign_and_write(request, &issuer, certificate_path, key_path, err);
}

const char *sr_certificate_common_name(const char *member, const char *name)
{
    return sr_certificate_name_is_uri(name) || strlen(name) > COMMON_NAME_BYTES_MAX ? member : name;
}

int sr_certificate_copy_ca(const struct sr_certificate_request *request, const char *path,
                           struct sr_err *err)
{
    SR_AUTO(issuer_close) struct issuer issuer = {0};
    if (request->ca_key != NULL) {
        SR_TRY(issuer_open(request, &issuer, err));
    } else {
        issuer.certificate = sr_certificate_read(request->ca_certificate);
    }
    if (issuer.certificate == NULL || X509_check_ca(issuer.certificate) == 0) {
        return sr_err_set(err, SR_INVALID, "%s: not a CA certificate", request->ca_certificate);
    }
    if (X509_cmp_current_time(X509_get0_notBefore(issuer.certificate)) >= 0 ||
        X509_cmp_current_time(X509_get0_notAfter(issuer.certificate)) <= 0) {
        return sr_err_set(err, SR_INVALID, "%s: expired, or not valid yet",
                          request->ca_certificate);
    }
    return write_certificate(issuer.certificate, path, err);
}

/* ---- Signing requests ---- */

SR_DEFINE_AUTO_PTR(X509_REQ_free, X509_REQ *);
SR_DEFINE_AUTO_PTR(BIO_free_all, BIO *);

static int read_key(BIO *file, const char *path, EVP_PKEY **ret, struct sr_err *err)
{
    *ret = PEM_read_bio_PrivateKey(file, NULL, NULL, (char[]){""}); /* never prompts */
    return *ret != NULL ? SR_OK : sr_err_set(err, SR_KEY, "%s: not an unencrypted key", path);
}

/* An existing key is kept, because the policy may bind it, or a certificate may be on its way. */
static int read_or_create_key(const char *path, EVP_PKEY **ret, struct sr_err *err)
{
    SR_AUTO_PTR(BIO_free_all) BIO *bio = BIO_new_file(path, "r");
    if (bio == NULL && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    if (bio != NULL) {
        return read_key(bio, path, ret, err);
    }
    *ret = EVP_EC_gen("P-256");
    bio = BIO_new(BIO_s_secmem());
    return *ret != NULL && bio != NULL &&
                   PEM_write_bio_PKCS8PrivateKey(bio, *ret, NULL, NULL, 0, NULL, NULL) == 1
               ? write_pem(bio, path, 0600, err)
               : crypto_failed(err, "key");
}

int sr_certificate_check_key(const char *certificate_path, const char *key_path, struct sr_err *err)
{
    SR_AUTO_PTR(BIO_free_all) BIO *bio = BIO_new_file(key_path, "r");
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    if (bio == NULL) {
        return sr_err_errno(err, SR_IO, errno, "%s", key_path);
    }
    SR_TRY(read_key(bio, key_path, &key, err));
    SR_AUTO_PTR(X509_free) X509 *certificate = sr_certificate_read(certificate_path);
    return certificate != NULL && X509_check_private_key(certificate, key) == 1
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "%s: not a certificate for the key %s",
                            certificate_path, key_path);
}

/* Signs a request for the subject and the extensions of @model. */
static bool sign_request(const X509 *model, EVP_PKEY *key, BIO *out)
{
    SR_AUTO_PTR(X509_REQ_free) X509_REQ *request = X509_REQ_new();
    return request != NULL &&
           X509_REQ_set_subject_name(request, X509_get_subject_name(model)) == 1 &&
           X509_REQ_set_pubkey(request, key) == 1 &&
           X509_REQ_add_extensions(request, X509_get0_extensions(model)) == 1 &&
           X509_REQ_sign(request, key, issuer_digest(key)) > 0 &&
           PEM_write_bio_X509_REQ(out, request) == 1;
}

int sr_certificate_write_request(const struct sr_certificate_request *request,
                                 const char *request_path, const char *key_path, struct sr_err *err)
{
    sr_check(request->dns_count <= SR_SAN_MAX && request->address_count <= SR_SAN_MAX);
    SR_AUTO_PTR(X509_free) X509 *model = X509_new();
    SR_AUTO_PTR(BIO_free_all) BIO *pem = BIO_new(BIO_s_mem());
    SR_AUTO_PTR(EVP_PKEY_free) EVP_PKEY *key = NULL;
    if (model == NULL || pem == NULL || !set_subject(model, request->common_name)) {
        return crypto_failed(err, "signing request");
    }
    SR_TRY(add_extensions(model, NULL, request, err)); /* first, so that bad names create no key */
    SR_TRY(read_or_create_key(key_path, &key, err));
    if (!sign_request(model, key, pem)) {
        return crypto_failed(err, "signing request");
    }
    char *data = NULL;
    long size = BIO_get_mem_data(pem, &data);
    return sr_file_replace(request_path, data, (size_t)size, err);
}
