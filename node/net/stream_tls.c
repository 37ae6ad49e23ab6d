/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages a stream's SSL object: its I/O, its errors, and the peer's identity. OpenSSL never
 * accesses the socket; its BIO reads from stream->source and writes to stream->cipher.
 *
 * The name that this file reads from a certificate becomes the client's identity, for permissions
 * and in the audit log. So a name that is ambiguous in any way is not guessed at, but left empty.
 */
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/net/stream_internal.h"
#include "node/net/tls_internal.h"

#define COMMON_NAME_BYTES_MAX 64 /* ub-common-name of X.520 */

static int bio_read(BIO *bio, char *out, size_t size, size_t *ret_size)
{
    struct sr_stream *stream = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (stream->source_left == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    size_t taken = size < stream->source_left ? size : stream->source_left;
    memcpy(out, stream->source, taken);
    stream->source += taken;
    stream->source_left -= taken;
    *ret_size = taken;
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *ret_size)
{
    struct sr_stream *stream = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    /* This never blocks, so no write of OpenSSL must ever be repeated. Owners limit what they
     * queue. */
    sr_buf_append(&stream->cipher, data, size);
    *ret_size = size;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

static BIO_METHOD *bio_method;

static void make_bio_method(void)
{
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
    sr_check(bio_method != NULL);
    BIO_meth_set_read_ex(bio_method, bio_read);
    BIO_meth_set_write_ex(bio_method, bio_write);
    BIO_meth_set_ctrl(bio_method, bio_control);
}

SSL *stream_ssl_new(struct sr_stream *stream)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, make_bio_method) == 0);
    ERR_clear_error();
    SSL *ssl = sr_tls_session(stream->tls);
    BIO *bio = BIO_new(bio_method);
    sr_check(ssl != NULL && bio != NULL); /* can fail only for lack of memory */
    BIO_set_data(bio, stream);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    if (stream->is_server) {
        SSL_set_accept_state(ssl);
        return ssl;
    }
    SSL_set_connect_state(ssl);
    sr_tls_expect_member(ssl, stream->server_name);
    return ssl;
}

int stream_tls_failure(struct sr_stream *stream, int ssl_error, struct sr_err *err)
{
    if (ssl_error == SSL_ERROR_WANT_READ || ssl_error == SSL_ERROR_WANT_WRITE) {
        return SR_OK;
    }
    stream->is_tls_failed = true;
    return sr_tls_describe_error(stream->ssl, stream->server_name, err);
}

/* Copies a name of up to @size_max bytes, unless an embedded NUL makes it ambiguous. */
static void copy_name(const unsigned char *text, int length, size_t size_max, char *out)
{
    if (length > 0 && (size_t)length <= size_max && memchr(text, 0, (size_t)length) == NULL) {
        memcpy(out, text, (size_t)length);
        out[length] = '\0';
    }
}

static bool is_spiffe_id(const char *name)
{
    return strncmp(name, SR_SPIFFE_PREFIX, strlen(SR_SPIFFE_PREFIX)) == 0;
}

/* An X.509-SVID has exactly one URI. Other URIs are ignored: "root" could pass for one. */
static void read_spiffe_id(const X509 *certificate, char out[SR_ACTOR_BYTES_MAX + 1])
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    int count = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_URI && count++ == 0) {
            const ASN1_STRING *uri = name->d.uniformResourceIdentifier;
            copy_name(ASN1_STRING_get0_data(uri), ASN1_STRING_length(uri), SR_ACTOR_BYTES_MAX, out);
        }
    }
    GENERAL_NAMES_free(names);
    bool is_valid = count == 1 && is_spiffe_id(out);
    for (const char *at = out; is_valid && *at != '\0'; at++) {
        is_valid = *at > ' ' && *at <= '~';
    }
    if (!is_valid) {
        out[0] = '\0';
    }
}

void sr_tls_read_identity(const X509 *certificate, char out[SR_ACTOR_BYTES_MAX + 1])
{
    out[0] = '\0';
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int first = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    /* With two common names, the CA may have checked one while we would use the other. */
    if (first >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, first) < 0) {
        unsigned char *text = NULL;
        int length = ASN1_STRING_to_UTF8(
            &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, first)));
        copy_name(text, length, COMMON_NAME_BYTES_MAX, out);
        OPENSSL_free(text);
    }
    /* A CA may restrict URIs and not common names, so only the URI can give a SPIFFE ID. */
    if (first < 0 || is_spiffe_id(out)) {
        out[0] = '\0';
        read_spiffe_id(certificate, out);
    }
    ERR_clear_error();
}

int stream_tls_verify(struct sr_stream *stream, struct sr_err *err)
{
    SR_TRY(sr_tls_check_peer(stream->ssl, stream->tls, stream->server_name, err));
    if (!sr_stream_is_anonymous(stream)) {
        sr_tls_read_identity(SSL_get0_peer_certificate(stream->ssl), stream->peer_name);
        stream->validation.is_revoked_administrator =
            sr_tls_peer_is_revoked_administrator(stream->ssl);
        stream->validation.validity = sr_tls_peer_validity(stream->ssl);
        stream->validation.was_due = sr_tls_is_due(stream->validation.validity);
    }
    return SR_OK;
}

const char *sr_stream_peer_name(const struct sr_stream *stream)
{
    return stream->peer_name;
}

bool sr_stream_is_anonymous(const struct sr_stream *stream)
{
    return stream->is_plaintext || SSL_get0_peer_certificate(stream->ssl) == NULL;
}

struct sr_bytes sr_stream_peer_serial(const struct sr_stream *stream)
{
    if (sr_stream_is_anonymous(stream)) {
        return sr_bytes_of("");
    }
    const ASN1_INTEGER *serial = X509_get0_serialNumber(SSL_get0_peer_certificate(stream->ssl));
    return (struct sr_bytes){ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)};
}

uint64_t sr_stream_peer_revocation_id(const struct sr_stream *stream)
{
    return sr_stream_is_anonymous(stream) ? 0 : sr_tls_peer_revocation_id(stream->ssl);
}

bool sr_stream_has_alpn(const struct sr_stream *stream, const char *protocol)
{
    return sr_tls_has_alpn(stream->ssl, protocol);
}

enum sr_renewal sr_stream_peer_renewal(const struct sr_stream *stream)
{
    if (stream->peer_name[0] == '\0' || !sr_tls_is_due(stream->validation.validity)) {
        return SR_RENEWAL_NOT_DUE;
    }
    return stream->validation.was_due ? SR_RENEWAL_DUE_AT_HANDSHAKE : SR_RENEWAL_BECAME_DUE;
}

void sr_stream_note_client(const struct sr_stream *stream)
{
    if (stream->peer_name[0] != '\0') {
        sr_tls_port_note_client(stream->tls->port, stream->peer_name, stream->validation.validity);
    }
}

bool sr_stream_peer_is_member(const struct sr_stream *stream, const char *name)
{
    return sr_tls_peer_is_member(stream->ssl, name);
}

bool sr_stream_peer_key(const struct sr_stream *stream, uint8_t ret_key[32])
{
    return sr_tls_peer_key(stream->ssl, ret_key);
}

enum sr_tls_status sr_stream_tls_status(struct sr_stream *stream)
{
    if (stream->state == STREAM_OPEN && !stream->is_plaintext &&
        sr_tls_revalidate(stream->ssl, &stream->validation) >= SR_TLS_EXPIRED) {
        stream_abort(stream, SR_REJECTED,
                     stream->validation.status == SR_TLS_EXPIRED
                         ? "TLS: the peer's certificate has expired"
                         : "TLS: the peer's certificate was revoked");
    }
    return stream->validation.status;
}
