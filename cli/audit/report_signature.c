/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the bytes of a compliance report.
 *
 * A report ends with a trailer that has two values in base64: the cluster's audit checkpoint, and a
 * detached CMS signature (RFC 5652) of all bytes before that signature. Only a fixed suffix may
 * follow it, because appended HTML could hide or restyle what was signed.
 */
#include <limits.h>
#include <openssl/cms.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "cli/audit/report_signature.h"
#include "proto/certificate/crl.h"

/* The list of a large CA has some tens of megabytes. */
#define LISTS_BYTES_MAX ((size_t)256 * 1024 * 1024)

SR_DEFINE_AUTO_PTR(BIO_free_all, BIO *);
SR_DEFINE_AUTO_PTR(CMS_ContentInfo_free, CMS_ContentInfo *);
SR_DEFINE_AUTO_PTR(X509_CRL_free, X509_CRL *);
SR_DEFINE_AUTO_PTR(X509_STORE_free, X509_STORE *);

struct trailer {
    const char *replaces; /* the end of the unsigned report */
    const char *before_checkpoint;
    const char *before_signature;
    const char *suffix;
    const char *header_end; /* what follows it can have the text of users */
    const char *rehearsal;  /* the mark of one in the header */
};

/* The first byte selects the trailer, so that choice is signed too. */
static const struct trailer *trailer_of(struct sr_bytes report)
{
    static const struct trailer json = {.replaces = "}\n",
                                        .before_checkpoint = ",\"checkpoint\":\"",
                                        .before_signature = "\",\"signature\":\"",
                                        .suffix = "\"}\n",
                                        .header_end = "\"sections\":[",
                                        .rehearsal = ",\"rehearsal\":\""};
    static const struct trailer html = {.replaces = "",
                                        .before_checkpoint = "<!--\ncheckpoint: ",
                                        .before_signature = "\nsignature: ",
                                        .suffix = "\n-->\n",
                                        .header_end = "</dl>",
                                        .rehearsal = "<dd>this cluster is not production"};
    static const struct trailer text = {.replaces = "",
                                        .before_checkpoint = "\ncheckpoint: ",
                                        .before_signature = "\nsignature: ",
                                        .suffix = "\n",
                                        .header_end = "\n\n",
                                        .rehearsal = "\nrehearsal: "};
    uint8_t first = report.size > 0 ? report.data[0] : 0;
    return first == '{' ? &json : first == '<' ? &html : &text;
}

static int fail_openssl(struct sr_err *err, int status, const char *what)
{
    const char *detail = "";
    const char *reason = ERR_reason_error_string(ERR_peek_last_error_data(&detail, NULL));
    (void)sr_err_set(err, status, "%s: %s", what,
                     *detail != 0     ? detail
                     : reason != NULL ? reason
                                      : "it is malformed");
    ERR_clear_error();
    return status;
}

static void describe_author(const X509 *certificate, char out[REPORT_AUTHOR_CHARS])
{
    SR_AUTO_PTR(BIO_free_all) BIO *text = BIO_new(BIO_s_mem());
    (void)X509_NAME_print_ex(text, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
    (void)BIO_puts(text, ", serial ");
    (void)i2a_ASN1_INTEGER(text, X509_get0_serialNumber(certificate));
    int size = BIO_read(text, out, REPORT_AUTHOR_CHARS - 1);
    out[size > 0 ? size : 0] = 0;
}

/* ---- Signing ---- */

int report_signer_open(struct report_signer *signer, const char *certificate_path,
                       const char *key_path, struct sr_err *err)
{
    char passphrase[] = ""; /* otherwise OpenSSL would prompt on the terminal */
    SR_AUTO_PTR(BIO_free_all) BIO *chain = BIO_new_file(certificate_path, "re");
    SR_AUTO_PTR(BIO_free_all) BIO *key = BIO_new_file(key_path, "re");
    if (chain != NULL && key != NULL) {
        signer->certificate = PEM_read_bio_X509(chain, NULL, NULL, passphrase);
        signer->key = PEM_read_bio_PrivateKey(key, NULL, NULL, passphrase);
    }
    if (signer->certificate == NULL || signer->key == NULL) {
        return fail_openssl(err, SR_KEY, "failed to load the client certificate and its key");
    }
    signer->intermediates = sk_X509_new_null();
    X509 *next = NULL;
    while ((next = PEM_read_bio_X509(chain, NULL, NULL, passphrase)) != NULL) {
        (void)sk_X509_push(signer->intermediates, next);
    }
    ERR_clear_error(); /* the end of the file */
    describe_author(signer->certificate, signer->author);
    return SR_OK;
}

void report_signer_close(struct report_signer *signer)
{
    X509_free(signer->certificate);
    sk_X509_pop_free(signer->intermediates, X509_free);
    EVP_PKEY_free(signer->key);
}

/* Returns NULL if @content is too large. */
static BIO *open_content(struct sr_bytes content)
{
    return content.size <= INT_MAX ? BIO_new_mem_buf(content.data, (int)content.size) : NULL;
}

int report_sign(const struct report_signer *signer, struct sr_bytes checkpoint,
                struct sr_buf *report, struct sr_err *err)
{
    const struct trailer *trailer = trailer_of(sr_buf_bytes(report));
    report->size -= strlen(trailer->replaces);
    sr_buf_append_text(report, trailer->before_checkpoint);
    sr_base64_encode(checkpoint, report);
    sr_buf_append_text(report, trailer->before_signature);

    SR_AUTO_PTR(BIO_free_all) BIO *content = open_content(sr_buf_bytes(report));
    SR_AUTO_PTR(CMS_ContentInfo_free)
    CMS_ContentInfo *signature =
        content == NULL ? NULL
                        : CMS_sign(signer->certificate, signer->key, signer->intermediates, content,
                                   CMS_BINARY | CMS_DETACHED | CMS_NOSMIMECAP);
    uint8_t *der = NULL;
    int size = signature == NULL ? 0 : i2d_CMS_ContentInfo(signature, &der);
    if (size <= 0) {
        return fail_openssl(err, SR_CRYPTO, "failed to sign the report");
    }
    sr_base64_encode((struct sr_bytes){der, (size_t)size}, report);
    OPENSSL_free(der);
    sr_buf_append_text(report, trailer->suffix);
    return SR_OK;
}

/* ---- Verifying ---- */

static bool ends_with(struct sr_bytes bytes, const char *suffix)
{
    size_t size = strlen(suffix);
    return bytes.size >= size && memcmp(bytes.data + bytes.size - size, suffix, size) == 0;
}

/* Decodes the last value of @rest, between @before and @after, into @out. @rest then ends with
 * @before. */
static bool take_last_value(struct sr_bytes *rest, const char *before, const char *after,
                            struct sr_buf *out)
{
    if (!ends_with(*rest, after)) {
        return false;
    }
    size_t end = rest->size - strlen(after);
    rest->size = end;
    while (rest->size > 0 && !ends_with(*rest, before)) {
        rest->size--;
    }
    return rest->size > 0 &&
           sr_base64_decode((struct sr_bytes){rest->data + rest->size, end - rest->size}, out);
}

static bool has_rehearsal_mark(struct sr_bytes body, const struct trailer *trailer)
{
    const uint8_t *end =
        memmem(body.data, body.size, trailer->header_end, strlen(trailer->header_end));
    return end != NULL && memmem(body.data, (size_t)(end - body.data), trailer->rehearsal,
                                 strlen(trailer->rehearsal)) != NULL;
}

/* Whether @store has lists of the issuer of @author, but only from after that has expired. */
static bool has_only_later_lists(X509_STORE *store, const X509 *author)
{
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    bool has_later = false;
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        if (list == NULL ||
            X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_issuer_name(author)) != 0) {
            continue;
        }
        if (ASN1_TIME_compare(X509_CRL_get0_lastUpdate(list), X509_get0_notAfter(author)) <= 0) {
            return false;
        }
        has_later = true;
    }
    return has_later;
}

static int verify_signature(struct sr_bytes signed_bytes, struct sr_bytes der, X509_STORE *store,
                            struct report_origin *origin, struct sr_err *err)
{
    const uint8_t *at = der.data;
    SR_AUTO_PTR(CMS_ContentInfo_free)
    CMS_ContentInfo *signature = d2i_CMS_ContentInfo(NULL, &at, (long)der.size);
    SR_AUTO_PTR(BIO_free_all) BIO *content = open_content(signed_bytes);
    /* Anyone can add revocation lists to a signature, because it does not cover them. So only those
     * of the verifier count (CMS_NOCRL). */
    if (signature == NULL || content == NULL || at != der.data + der.size ||
        CMS_is_detached(signature) != 1 ||
        sk_CMS_SignerInfo_num(CMS_get0_SignerInfos(signature)) != 1 ||
        CMS_verify(signature, NULL, store, content, NULL, CMS_BINARY | CMS_NOCRL) != 1) {
        return fail_openssl(err, SR_CORRUPT, "the signature of the report is not valid");
    }
    X509 *author = NULL;
    CMS_SignerInfo_get0_algs(sk_CMS_SignerInfo_value(CMS_get0_SignerInfos(signature), 0), NULL,
                             &author, NULL, NULL);
    describe_author(author, origin->author);
    origin->has_only_later_lists = has_only_later_lists(store, author);
    return SR_OK;
}

static int load_ca(X509_STORE *store, const char *ca_path, struct sr_err *err)
{
    if (store == NULL || X509_STORE_load_file(store, ca_path) != 1) {
        return fail_openssl(err, SR_KEY, "failed to load the CA");
    }
    (void)X509_STORE_set_purpose(store, X509_PURPOSE_SSL_CLIENT);
    /* The CA may be an intermediate. */
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    return SR_OK;
}

/* Such a list cannot show a revocation that has preceded the report. */
static bool has_list_expired_before(X509_STORE *store, time_t time)
{
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        const ASN1_TIME *expiry = list != NULL ? X509_CRL_get0_nextUpdate(list) : NULL;
        if (expiry != NULL && X509_cmp_time(expiry, &time) < 0) {
            return true;
        }
    }
    return false;
}

/* OpenSSL consults only one list of each issuer, and none of an issuer that it does not know. */
static bool is_on_any_list(X509_STORE *store, X509 *certificate)
{
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(objects); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
        if (list != NULL && X509_CRL_get0_by_cert(list, NULL, certificate) == 1) {
            return true;
        }
    }
    return false;
}

/* Runs for each certificate of the chain. */
static int reject_listed(int is_valid, X509_STORE_CTX *context)
{
    X509 *certificate = X509_STORE_CTX_get_current_cert(context);
    if (certificate != NULL && is_on_any_list(X509_STORE_CTX_get0_store(context), certificate)) {
        X509_STORE_CTX_set_error(context, X509_V_ERR_CERT_REVOKED);
        return 0;
    }
    return is_valid;
}

/* The author's issuer must have a list, and those above it need none. Since this ignores their
 * errors, it does not show that the chain is trusted. */
static int check_chain_member(int is_valid, X509_STORE_CTX *context)
{
    return reject_listed(is_valid || X509_STORE_CTX_get_error_depth(context) > 0, context);
}

/* Adds the complete lists in the file at @path to @store. OpenSSL's own loader would silently
 * ignore everything after the first list in DER, in which a company's CA usually publishes. */
static int load_lists(X509_STORE *store, const char *path, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf bytes = {0};
    SR_TRY(sr_file_read(path, LISTS_BYTES_MAX, &bytes, err));
    /* A signature in DER always starts with a zero, which PEM never has. */
    bool is_der = bytes.size > 0 && memchr(bytes.data, 0, bytes.size) != NULL;
    SR_AUTO_PTR(BIO_free_all) BIO *file = open_content(sr_buf_bytes(&bytes));
    size_t count = 0;
    for (; file != NULL && !BIO_eof(file); count++) {
        ERR_clear_error();
        SR_AUTO_PTR(X509_CRL_free)
        X509_CRL *list =
            is_der ? d2i_X509_CRL_bio(file, NULL) : PEM_read_bio_X509_CRL(file, NULL, NULL, NULL);
        if (list == NULL) {
            /* In PEM, text may follow the last list. */
            bool is_end = !is_der && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
            count = is_end ? count : 0;
            break;
        }
        const char *fault = sr_crl_check_complete(list);
        if (fault != NULL) {
            return sr_err_set(err, SR_REJECTED, "a list in %s is not usable: %s", path, fault);
        }
        sr_check(X509_STORE_add_crl(store, list) == 1);
    }
    ERR_clear_error();
    return count > 0 ? SR_OK
                     : sr_err_set(err, SR_REJECTED,
                                  "%s must have revocation lists, all in PEM or all in DER", path);
}

/* Verifies the signature against the lists in @store, once with the chain that is trusted at the
 * time of the checkpoint, and once without any time. OpenSSL's own checks need the second, because
 * a list that matters is later than the checkpoint, and may have expired too. But that alone would
 * let a forger add an expired certificate to the signature, which then replaces a revoked CA. */
static int verify_with_lists(struct sr_bytes signed_bytes, struct sr_bytes der, X509_STORE *store,
                             struct report_origin *origin, struct sr_err *err)
{
    X509_STORE_set_verify_cb(store, reject_listed);
    SR_TRY(verify_signature(signed_bytes, der, store, origin, err));
    /* Without PARTIAL_CHAIN, the chain continues to the root if the file of the CA has that. */
    X509_VERIFY_PARAM_clear_flags(X509_STORE_get0_param(store),
                                  X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_USE_CHECK_TIME);
    (void)X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL |
                                          X509_V_FLAG_NO_CHECK_TIME);
    X509_STORE_set_verify_cb(store, check_chain_member);
    return verify_signature(signed_bytes, der, store, origin, err);
}

/* @store has verified the signature already. The date of a revocation does not count, because a
 * thief of the key can reuse the checkpoint of an earlier report. */
static int check_revocation(struct sr_bytes signed_bytes, struct sr_bytes der, X509_STORE *store,
                            const char *crl_path, struct report_origin *origin, struct sr_err *err)
{
    SR_TRY(load_lists(store, crl_path, err));
    time_t signed_at = origin->checkpoint.message != NULL
                           ? (time_t)(origin->checkpoint.message->time_ms / 1000)
                           : time(NULL);
    if (has_list_expired_before(store, signed_at)) {
        return sr_err_set(err, SR_REJECTED, "a list in %s had expired before the report was made",
                          crl_path);
    }
    if (verify_with_lists(signed_bytes, der, store, origin, err) != SR_OK) {
        err->status = SR_REJECTED;
        return SR_REJECTED;
    }
    return SR_OK;
}

int report_verify(struct sr_bytes report, const char *ca_path, const char *crl_path,
                  struct report_origin *ret, struct sr_err *err)
{
    const struct trailer *trailer = trailer_of(report);
    SR_AUTO(sr_buf_close) struct sr_buf signature = {0};
    SR_AUTO(sr_buf_close) struct sr_buf checkpoint = {0};
    struct sr_bytes signed_bytes = report;
    bool has_signature =
        take_last_value(&signed_bytes, trailer->before_signature, trailer->suffix, &signature);
    struct sr_bytes body = signed_bytes;
    if (!has_signature || !take_last_value(&body, trailer->before_checkpoint,
                                           trailer->before_signature, &checkpoint)) {
        return sr_err_set(err, SR_CORRUPT, "the report does not end with a signature");
    }
    SR_AUTO_PTR(X509_STORE_free) X509_STORE *store = X509_STORE_new();
    SR_TRY(load_ca(store, ca_path, err));
    if (checkpoint.size > 0) {
        SR_TRY(sr_audit_checkpoint_open(sr_buf_bytes(&checkpoint), &ret->checkpoint, err));
        /* A report is kept for longer than its author's certificate is valid. */
        X509_VERIFY_PARAM_set_time(X509_STORE_get0_param(store),
                                   (time_t)(ret->checkpoint.message->time_ms / 1000));
    }
    SR_TRY(verify_signature(signed_bytes, sr_buf_bytes(&signature), store, ret, err));
    ret->is_rehearsal = has_rehearsal_mark(body, trailer) ||
                        (ret->checkpoint.message != NULL && ret->checkpoint.message->rehearsal);
    return crl_path == NULL ? SR_OK
                            : check_revocation(signed_bytes, sr_buf_bytes(&signature), store,
                                               crl_path, ret, err);
}

void report_origin_close(struct report_origin *origin)
{
    sr_audit_checkpoint_close(&origin->checkpoint);
}
