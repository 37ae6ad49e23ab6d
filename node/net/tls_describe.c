/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the certificates and revocation lists of a bundle, for status reports and the audit
 * log.
 */
#include <openssl/x509v3.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "node/net/tls_internal.h"
#include "node/net/tls_revoked.h"

struct writer {
    struct sr_arena *arena;
    BIO *text;
};

static void *allocate(struct writer *writer, int count, size_t size)
{
    void *memory = sr_arena_alloc(writer->arena, (size_t)count * size + 1);
    sr_check(memory != NULL);
    return memset(memory, 0, (size_t)count * size + 1);
}

/* Returns the text printed since the last call. */
static char *take_text(struct writer *writer)
{
    int size = BIO_pending(writer->text);
    char *text = allocate(writer, size, 1);
    (void)BIO_read(writer->text, text, size);
    return text;
}

static char *name_text(struct writer *writer, const X509_NAME *name)
{
    (void)X509_NAME_print_ex(writer->text, name, 0, XN_FLAG_RFC2253);
    return take_text(writer);
}

static char *number_text(struct writer *writer, const ASN1_INTEGER *number)
{
    (void)i2a_ASN1_INTEGER(writer->text, number);
    return take_text(writer);
}

static char *digest_text(struct writer *writer, const uint8_t digest[SHA256_DIGEST_LENGTH])
{
    char text[2 * SHA256_DIGEST_LENGTH + 1];
    (void)BIO_puts(writer->text, sr_hex(digest, SHA256_DIGEST_LENGTH, text));
    return take_text(writer);
}

static Strongroom__V1__TlsCertificate **
describe_certificates(struct writer *writer, STACK_OF(X509) * all, size_t *ret_count)
{
    Strongroom__V1__TlsCertificate **list = allocate(writer, sk_X509_num(all), sizeof(void *));
    for (int i = 0; i < sk_X509_num(all); i++) {
        const X509 *from = sk_X509_value(all, i);
        Strongroom__V1__TlsCertificate *to = list[i] = allocate(writer, 1, sizeof(*to));
        uint8_t digest[SHA256_DIGEST_LENGTH];
        sr_check(X509_digest(from, EVP_sha256(), digest, NULL) == 1);
        strongroom__v1__tls_certificate__init(to);
        to->subject = name_text(writer, X509_get_subject_name(from));
        to->issuer = name_text(writer, X509_get_issuer_name(from));
        to->serial = number_text(writer, X509_get0_serialNumber(from));
        to->sha256 = digest_text(writer, digest);
        to->not_before = sr_tls_seconds(X509_get0_notBefore(from));
        to->not_after = sr_tls_seconds(X509_get0_notAfter(from));
    }
    *ret_count = (size_t)sk_X509_num(all);
    return list;
}

static Strongroom__V1__TlsRevocationList *describe_crl(struct writer *writer, X509_CRL *from)
{
    Strongroom__V1__TlsRevocationList *to = allocate(writer, 1, sizeof(*to));
    ASN1_INTEGER *number = X509_CRL_get_ext_d2i(from, NID_crl_number, NULL, NULL);
    int count = sk_X509_REVOKED_num(X509_CRL_get_REVOKED(from));
    uint8_t digest[SHA256_DIGEST_LENGTH];
    sr_check(X509_CRL_digest(from, EVP_sha256(), digest, NULL) == 1);
    strongroom__v1__tls_revocation_list__init(to);
    to->issuer = name_text(writer, X509_CRL_get_issuer(from));
    to->number = number_text(writer, number);
    to->sha256 = digest_text(writer, digest);
    to->this_update = sr_tls_seconds(X509_CRL_get0_lastUpdate(from));
    to->next_update = sr_tls_seconds(X509_CRL_get0_nextUpdate(from));
    to->revoked = count < 0 ? 0 : (uint64_t)count;
    ASN1_INTEGER_free(number);
    return to;
}

static void describe_rules(struct writer *writer, SSL_CTX *ctx, Strongroom__V1__TlsPort *to)
{
    int first = (int)SSL_CTX_get_min_proto_version(ctx);
    int last = (int)SSL_CTX_get_max_proto_version(ctx);
    to->versions = allocate(writer, last - first + 1, sizeof(char *));
    for (int version = first; version <= last; version++) {
        (void)BIO_printf(writer->text, "TLSv1.%d", version - TLS1_VERSION);
        to->versions[to->n_versions++] = take_text(writer);
    }
    SSL *ssl = SSL_new(ctx);
    STACK_OF(SSL_CIPHER) *suites = ssl == NULL ? NULL : SSL_get1_supported_ciphers(ssl);
    sr_check(suites != NULL);
    to->suites = allocate(writer, sk_SSL_CIPHER_num(suites), sizeof(char *));
    for (int i = 0; i < sk_SSL_CIPHER_num(suites); i++) {
        (void)BIO_puts(writer->text, SSL_CIPHER_standard_name(sk_SSL_CIPHER_value(suites, i)));
        to->suites[to->n_suites++] = take_text(writer);
    }
    sk_SSL_CIPHER_free(suites);
    SSL_free(ssl);
}

void sr_tls_bundle_describe(const struct sr_tls_bundle *bundle, struct sr_arena *arena,
                            Strongroom__V1__TlsPort *ret)
{
    struct writer writer = {.arena = arena, .text = BIO_new(BIO_s_mem())};
    sr_check(writer.text != NULL);
    describe_rules(&writer, bundle->ctx, ret);
    ret->chain = describe_certificates(&writer, bundle->chain, &ret->n_chain);
    ret->cas = describe_certificates(&writer, bundle->cas, &ret->n_cas);
    ret->revocation_lists = allocate(&writer, sk_X509_CRL_num(bundle->crls), sizeof(void *));
    for (int i = 0; i < sk_X509_CRL_num(bundle->crls); i++) {
        ret->revocation_lists[ret->n_revocation_lists++] =
            describe_crl(&writer, sk_X509_CRL_value(bundle->crls, i));
    }
    ret->reject_expired_crl = !bundle->files.crl_warns;
    BIO_free(writer.text);
}

void sr_tls_port_describe(struct sr_tls_port *port, struct sr_arena *arena,
                          Strongroom__V1__TlsPort *ret)
{
    struct sr_tls_bundle *bundle = sr_tls_port_get(port);
    sr_tls_bundle_describe(bundle, arena, ret);
    sr_tls_bundle_free(bundle);
    ret->client_certificate_optional = atomic_load(&port->is_certificate_optional);
    ret->unreplicated = sr_tls_port_unreplicated(port, NULL, 0);
}
