/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads certificates from their files, which are the only record of what was issued.
 */
#include "cli/encryption/issued.h"

#include <arpa/inet.h>
#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/file.h"
#include "cli/util/newfile.h"
#include "proto/certificate/name.h"
#include "proto/certificate/renewal.h"
#include "proto/member.h"

#define ISSUED_MAX        4096
#define CA_FILE_BYTES_MAX (1 << 20)
#define PATH_BYTES        (PATH_MAX + 32)
#define DIR_BYTES_MAX     (PATH_MAX / 4)

/* ---- Reading ---- */

static X509 *read_certificate(const char *path, struct sr_err *err)
{
    X509 *certificate = sr_certificate_read(path);
    if (certificate == NULL) {
        sr_err_set(err, SR_INVALID, "%s: missing, unreadable, or not a certificate", path);
    }
    return certificate;
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm parts = {0};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

/* Returns false if a renewal could not reproduce @name. */
static bool add_name(struct issued *one, const GENERAL_NAME *name)
{
    int type = 0;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_DNS && type != GEN_URI && type != GEN_IPADD) {
        return false;
    }
    const unsigned char *data = ASN1_STRING_get0_data(value);
    int size = ASN1_STRING_length(value);
    if (type != GEN_IPADD) {
        return one->dns_count < SR_SAN_MAX &&
               snprintf(one->dns_names[one->dns_count++], ISSUED_NAME_BYTES, "%.*s", size, data) ==
                   size &&
               size < ISSUED_NAME_BYTES &&
               sr_certificate_name_is_uri(one->dns_names[one->dns_count - 1]) == (type == GEN_URI);
    }
    return one->address_count < SR_SAN_MAX && (size == 4 || size == 16) &&
           inet_ntop(size == 4 ? AF_INET : AF_INET6, data, one->addresses[one->address_count++],
                     ISSUED_NAME_BYTES) != NULL;
}

static void read_names(X509 *certificate, struct issued *one)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    unsigned char *text = NULL;
    int size = at < 0 ? -1
                      : ASN1_STRING_to_UTF8(
                            &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    one->has_other_names =
        size > 0 && snprintf(one->name, sizeof(one->name), "%.64s", text) != size;
    one->has_other_subject = size <= 0 || X509_NAME_entry_count(subject) != 1;
    OPENSSL_free(text);
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        one->has_other_names |= !add_name(one, sk_GENERAL_NAME_value(names, i));
    }
    GENERAL_NAMES_free(names);
}

int issued_read_names(const char *path, struct issued *ret, struct sr_err *err)
{
    X509 *certificate = read_certificate(path, err);
    if (certificate == NULL) {
        return SR_INVALID;
    }
    memset(ret, 0, sizeof(*ret));
    read_names(certificate, ret);
    X509_free(certificate);
    return SR_OK;
}

void issued_copy_hosts(const struct issued *one, struct sr_certificate_request *request)
{
    for (; request->dns_count < one->dns_count; request->dns_count++) {
        request->dns_names[request->dns_count] = one->dns_names[request->dns_count];
    }
    for (; request->address_count < one->address_count; request->address_count++) {
        request->addresses[request->address_count] = one->addresses[request->address_count];
    }
}

/* One that is unreadable, or from another CA, may still work too. */
static bool has_valid_predecessor(const struct issued *one, X509_CRL *list)
{
    SR_AUTO(globfree) glob_t found = {0};
    bool is_valid = false;
    issued_glob(one->path, ISSUED_EARLIER, &found);
    for (size_t i = 0; !is_valid && i < found.gl_pathc; i++) {
        X509 *earlier = sr_certificate_read(found.gl_pathv[i]);
        is_valid = earlier == NULL || (X509_CRL_get0_by_cert(list, NULL, earlier) == 0 &&
                                       X509_cmp_current_time(X509_get0_notAfter(earlier)) > 0);
        X509_free(earlier);
    }
    return is_valid;
}

/* An unreadable list is an error, because a renewal would otherwise revive a revoked identity. */
static int read_revocation(X509 *certificate, struct issued *one, struct sr_err *err)
{
    const char *path = SR_PATH(one->ca_dir, "ca.crl");
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        return SR_OK;
    }
    BIO *file = BIO_new_file(path, "r");
    X509_CRL *list = file == NULL ? NULL : PEM_read_bio_X509_CRL(file, NULL, NULL, NULL);
    BIO_free(file);
    if (list == NULL) {
        return sr_err_set(err, SR_INVALID, "%s: unreadable, or not a revocation list", path);
    }
    one->is_revoked = X509_CRL_get0_by_cert(list, NULL, certificate) != 0;
    one->has_valid_predecessor = one->is_revoked && has_valid_predecessor(one, list);
    X509_CRL_free(list);
    return SR_OK;
}

static int describe(struct issued *one, struct sr_err *err)
{
    const char *path = SR_PATH(one->ca_dir, "ca.crt");
    X509 *certificate = read_certificate(one->path, err);
    X509 *ca = certificate == NULL ? NULL : read_certificate(path, err);
    int status = ca == NULL ? SR_INVALID : read_revocation(certificate, one, err);
    if (status == SR_OK) {
        one->kind = X509_check_ca(certificate) != 0 ? SR_CERTIFICATE_CA
                    : (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
                            (X509_get_extended_key_usage(certificate) & XKU_SSL_SERVER) != 0
                        ? SR_CERTIFICATE_NODE
                        : SR_CERTIFICATE_CLIENT;
        one->is_foreign =
            one->kind != SR_CERTIFICATE_CA && X509_verify(certificate, X509_get0_pubkey(ca)) != 1;
        one->expires_s = seconds_of(X509_get0_notAfter(certificate));
        int64_t left_s = one->expires_s - (int64_t)(sr_clock_wall_ms() / 1000);
        int64_t lifetime_s = one->expires_s - seconds_of(X509_get0_notBefore(certificate));
        one->is_due = left_s < sr_certificate_notice_s(lifetime_s);
        read_names(certificate, one);
    }
    X509_free(ca);
    X509_free(certificate);
    return status;
}

static const struct place {
    const char *pattern, *ca_dir; /* below the directory */
    bool is_on_node, is_for_monitoring;
} places[] = {
    {"/*.crt", "", false, false},
    {"/operator/*.crt", "/operator", false, false},
    {"/operator/monitoring/*.crt", "/operator/monitoring", false, true},
    {"/*/tls/node.crt", "/operator", true, false},
};

void issued_glob(const char *prefix, const char *pattern, glob_t *ret)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    for (const char *at = prefix; *at != 0; at++) {
        if (strchr("*?[\\", *at) != NULL) {
            sr_buf_append_u8(&text, '\\');
        }
        sr_buf_append_u8(&text, (uint8_t)*at);
    }
    sr_buf_append(&text, pattern, strlen(pattern) + 1);
    (void)glob((const char *)text.data, 0, NULL, ret);
}

static const char *first_component(const char *dir, const char *path)
{
    return path + strlen(dir) + strspn(path + strlen(dir), "/");
}

/* The directory of a removed or unfinished node has a dot in its name, unlike a member. */
static bool is_of_member(const char *dir, const char *path)
{
    const char *name = first_component(dir, path);
    return name[strcspn(name, "./")] == '/';
}

static void set_member(const char *dir, struct issued *one)
{
    const char *name = one->is_on_node ? first_component(dir, one->path) : "";
    snprintf(one->member, sizeof(one->member), "%.*s", (int)strcspn(name, "/"), name);
}

int issued_find(const char *dir, struct issued **ret, size_t *ret_count, struct sr_err *err)
{
    *ret = NULL;
    *ret_count = 0;
    if (*dir == 0 || strlen(dir) > DIR_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "--dir: empty, or too long");
    }
    int status = SR_OK;
    for (size_t k = 0; status == SR_OK && k < sizeof(places) / sizeof(places[0]); k++) {
        glob_t found = {0};
        issued_glob(dir, places[k].pattern, &found);
        if (*ret_count + found.gl_pathc > ISSUED_MAX) {
            status = sr_err_set(err, SR_INVALID, "%s: more than %d certificates", dir, ISSUED_MAX);
        } else {
            *ret = sr_realloc(*ret, (*ret_count + found.gl_pathc + 1) * sizeof(**ret));
        }
        for (size_t i = 0; status == SR_OK && i < found.gl_pathc; i++) {
            if (!places[k].is_on_node || is_of_member(dir, found.gl_pathv[i])) {
                struct issued *one = memset(&(*ret)[(*ret_count)++], 0, sizeof(*one));
                one->is_on_node = places[k].is_on_node;
                one->is_for_monitoring = places[k].is_for_monitoring;
                snprintf(one->path, sizeof(one->path), "%s", found.gl_pathv[i]);
                snprintf(one->ca_dir, sizeof(one->ca_dir), "%s%s", dir, places[k].ca_dir);
                set_member(dir, one);
                status = describe(one, err);
            }
        }
        globfree(&found);
    }
    SR_TRY(status);
    return *ret_count == 0 ? sr_err_set(err, SR_NOT_FOUND, "%s: no certificates", dir) : SR_OK;
}

json_t *issued_read_release(const char *dir, const char **ret_name, const char **ret_namespace)
{
    json_t *options = json_load_file(SR_PATH(dir, ISSUED_OPTIONS_FILE), 0, NULL);
    if (json_unpack(options, "{ss ss}", "name", ret_name, "namespace", ret_namespace) != 0 ||
        !sr_is_name(*ret_name) || !sr_is_name(*ret_namespace)) {
        json_decref(options);
        return NULL;
    }
    return options;
}

/* ---- Renewing ---- */

struct renewal {
    struct sr_certificate_request request;
    char ca_certificate[PATH_BYTES], ca_key[PATH_BYTES];
};

static void prepare(const struct issued *one, const char *ca_key, struct renewal *ret)
{
    struct sr_certificate_request *request = &ret->request;
    sr_path_join(ret->ca_certificate, one->ca_dir, "ca.crt");
    sr_path_join(ret->ca_key, one->ca_dir, "ca.key");
    *request = (struct sr_certificate_request){.kind = one->kind,
                                               .common_name = one->name,
                                               .ca_certificate = ret->ca_certificate,
                                               .ca_key = ca_key != NULL ? ca_key : ret->ca_key};
    /* The policy may bind a client's key, and only its holder should ever have it. */
    request->public_key = one->kind == SR_CERTIFICATE_CLIENT ? one->path : NULL;
    issued_copy_hosts(one, request);
}

int issued_check(const struct issued *one, const char *ca_key, struct sr_err *err)
{
    struct renewal renewal;
    SR_AUTO(issuer_close) struct issuer issuer = {0};
    prepare(one, ca_key, &renewal);
    if (one->kind == SR_CERTIFICATE_CA || one->has_other_names || one->has_other_subject) {
        return sr_err_set(err, SR_INVALID, "%s: %s", one->path,
                          one->kind == SR_CERTIFICATE_CA
                              ? "a CA is replaced instead; see docs/operations/change-ca.md"
                              : "has names that this command cannot issue");
    }
    if (one->is_revoked && renewal.request.public_key != NULL) {
        return sr_err_set(
            err, SR_INVALID,
            "%s: revoked, and a renewal would keep its key; see docs/operations/revoke.md",
            one->path);
    }
    if (access(renewal.request.ca_key, R_OK) != 0) {
        return sr_err_errno(err, SR_INVALID, errno, "without --csr, it needs the CA's key %s",
                            renewal.request.ca_key);
    }
    SR_TRY(issuer_open(&renewal.request, &issuer, err));
    if (seconds_of(X509_get0_notAfter(issuer.certificate)) <=
        (int64_t)(sr_clock_wall_ms() / 1000)) {
        return sr_err_set(err, SR_INVALID, "%s has expired; see docs/operations/change-ca.md",
                          renewal.ca_certificate);
    }
    return SR_OK;
}

static int keep_old(const char *path, struct sr_err *err)
{
    for (unsigned number = 1;; number++) {
        char old[PATH_BYTES];
        snprintf(old, sizeof(old), "%s.%u", path, number);
        if (link(path, old) == 0) {
            return SR_OK;
        }
        if (errno != EEXIST) {
            return sr_err_errno(err, SR_IO, errno, "%s", old);
        }
    }
}

/* Gives the directory of the node @one the file @ca_certificate. `cluster init` has linked the two,
 * but a copy of its directory loses that link. A machine that is reinstalled after a disaster would
 * then trust only the former CA, which may be compromised. */
static int copy_ca(const struct issued *one, const char *ca_certificate, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) char *copy = sr_strdup(one->path);
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    /* A new link would fail if the CA is kept on another file system, such as removable media. */
    SR_TRY(sr_file_read(ca_certificate, CA_FILE_BYTES_MAX, &content, err));
    const char *path = SR_PATH(dirname(copy), "ca.crt");
    SR_TRY(sr_file_replace(path, content.data, content.size, err));
    /* The new file is private, but users other than its owner need it to verify the node. */
    return chmod(path, 0644) == 0 ? SR_OK : sr_err_errno(err, SR_IO, errno, "chmod %s", path);
}

int issued_renew(struct issued *one, const char *ca_key, unsigned days, struct sr_err *err)
{
    struct renewal renewal;
    char key[PATH_BYTES];
    char new_key[PATH_BYTES];
    char new_certificate[PATH_BYTES];
    int stem = (int)(strlen(one->path) - strlen(".crt"));
    prepare(one, ca_key, &renewal);
    renewal.request.days = days;
    snprintf(key, sizeof(key), "%.*s.key", stem, one->path);
    snprintf(new_key, sizeof(new_key), "%.*s.key.new", stem, one->path);
    snprintf(new_certificate, sizeof(new_certificate), "%s.new", one->path);
    (void)unlink(new_key); /* of an interrupted run */
    (void)unlink(new_certificate);
    SR_TRY(sr_certificate_make(&renewal.request, new_certificate, new_key, err));
    /* This comes first, because only the old certificate shows a rerun that the CA has changed. */
    if (one->is_on_node && one->is_foreign) {
        SR_TRY(copy_ca(one, renewal.ca_certificate, err));
    }
    SR_TRY(keep_old(one->path, err));
    if ((renewal.request.public_key == NULL && rename(new_key, key) != 0) ||
        rename(new_certificate, one->path) != 0) {
        return sr_err_errno(err, SR_IO, errno, "replace %s", one->path);
    }
    one->expires_s = (int64_t)(sr_clock_wall_ms() / 1000) + (int64_t)days * 86400;
    return sr_file_sync_parent(one->path, err);
}

/* ---- Signing requests ---- */

int issued_check_request(const struct issued *one, struct sr_err *err)
{
    const char *reason = one->kind == SR_CERTIFICATE_CA ? "a CA is replaced instead"
                         : one->has_other_names ? "has names that this command cannot request"
                         : one->is_revoked      ? "revoked, and a request would keep its key"
                                                : NULL;
    return reason == NULL ? SR_OK : sr_err_set(err, SR_INVALID, "%s: %s", one->path, reason);
}

/* Unlike keep_old, this makes no link, because the new certificate may be written in place. */
static int copy_old(const char *path, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    SR_TRY(sr_file_read(path, CA_FILE_BYTES_MAX, &content, err));
    int status = SR_EXISTS;
    for (unsigned number = 1; status == SR_EXISTS; number++) {
        char old[PATH_BYTES];
        snprintf(old, sizeof(old), "%s.%u", path, number);
        status = sr_newfile_write(old, 0644, content.data, content.size, err);
    }
    return status;
}

int issued_request(const struct issued *one, char ret_path[PATH_MAX], struct sr_err *err)
{
    struct renewal renewal;
    char key[PATH_BYTES];
    int stem = (int)(strlen(one->path) - strlen(".crt"));
    prepare(one, NULL, &renewal);
    snprintf(key, sizeof(key), "%.*s.key", stem, one->path);
    snprintf(ret_path, PATH_MAX, "%.*s.csr", stem, one->path);
    if (!one->is_on_node && access(key, F_OK) != 0) {
        return sr_err_set(err, SR_NOT_FOUND, "%s: missing", key);
    }
    SR_TRY(sr_certificate_write_request(&renewal.request, ret_path, key, err));
    if (one->is_on_node && one->is_foreign) {
        SR_TRY(copy_ca(one, renewal.ca_certificate, err));
    }
    return copy_old(one->path, err);
}
