/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the socket and TLS layer. It uses a custom BIO that calls send, because OpenSSL's
 * socket BIO calls write, which would raise SIGPIPE in the application.
 *
 * Any of the application's threads may run this code, one at a time, under the client's mutex. So
 * it never blocks, and cannot assume that OpenSSL's error queue for the thread is empty. Each
 * transport has its own BIO_METHOD, because the library has no global state.
 */
#include "client/lib/net/transport.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <unistd.h>

#include "base/check.h"

int transport_connect(struct transport *transport, const struct addrinfo *address,
                      struct sr_err *err)
{
    sr_check(transport->fd < 0 && transport->ssl == NULL);
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    *transport = (struct transport){.fd = fd, .is_blocked = true};
    /* Frames are already batched, so Nagle's algorithm would only delay them. With a linger time of
     * 0, close discards unsent data. Otherwise the kernel could deliver a request long after the
     * client has given up on it. */
    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                   sizeof(struct linger)) != 0 ||
        (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        return sr_err_set(err, SR_IO, "connect: %m");
    }
    return SR_OK;
}

int transport_is_connected(struct transport *transport, struct sr_err *err)
{
    sr_check(transport->fd >= 0);
    /* The event may be stale, and SO_ERROR is also 0 while the connection is still being made. */
    if (poll(&(struct pollfd){.fd = transport->fd, .events = POLLOUT}, 1, 0) != 1) {
        return SR_AGAIN;
    }
    int error = 0;
    (void)getsockopt(transport->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
    transport->is_blocked = false;
    errno = error;
    return error == 0 ? SR_OK : sr_err_set(err, SR_IO, "connect: %m");
}

/* @transferred is what send or recv has returned. */
static int socket_status(struct transport *transport, ssize_t transferred, size_t *ret_size)
{
    *ret_size = transferred > 0 ? (size_t)transferred : 0;
    if (transferred > 0 || (transferred < 0 && errno == EAGAIN)) {
        return transferred > 0 ? SR_OK : SR_AGAIN;
    }
    /* The end of the stream has no errno, and must not hide that of an earlier write. */
    transport->error = transferred < 0 ? errno : transport->error;
    return SR_IO;
}

static int socket_write(struct transport *transport, const void *data, size_t size,
                        size_t *ret_size)
{
    int status = socket_status(transport, send(transport->fd, data, size, MSG_NOSIGNAL), ret_size);
    transport->is_blocked = status == SR_AGAIN;
    return status;
}

static int bio_result(BIO *bio, int status, int direction)
{
    BIO_clear_retry_flags(bio);
    if (status == SR_AGAIN) {
        BIO_set_flags(bio, BIO_FLAGS_SHOULD_RETRY | direction);
    }
    return status == SR_OK;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *ret_size)
{
    return bio_result(bio, socket_write(BIO_get_data(bio), data, size, ret_size), BIO_FLAGS_WRITE);
}

static int bio_read(BIO *bio, char *data, size_t size, size_t *ret_size)
{
    struct transport *transport = BIO_get_data(bio);
    return bio_result(bio, socket_status(transport, recv(transport->fd, data, size, 0), ret_size),
                      BIO_FLAGS_READ);
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    /* OpenSSL flushes during the handshake, and fails if that does. Nothing is buffered here. */
    return command == BIO_CTRL_FLUSH;
}

static bool start_tls(struct transport *transport, SSL_CTX *context, const char *host)
{
    transport->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "strongroom");
    transport->ssl = SSL_new(context);
    SSL *ssl = transport->ssl;
    if (transport->method == NULL || ssl == NULL) {
        return false;
    }
    BIO_meth_set_write_ex(transport->method, bio_write);
    BIO_meth_set_read_ex(transport->method, bio_read);
    BIO_meth_set_ctrl(transport->method, bio_control);
    BIO *bio = BIO_new(transport->method);
    if (bio == NULL) {
        return false;
    }
    BIO_set_data(bio, transport);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    /* Ignore the subject, so a client certificate cannot impersonate a server with its common
     * name. */
    X509_VERIFY_PARAM *verify = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_hostflags(verify, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT |
                                                X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    /* The first call fails unless @host is an IP address, which SNI must not carry (RFC 6066). */
    return X509_VERIFY_PARAM_set1_ip_asc(verify, host) == 1 ||
           (X509_VERIFY_PARAM_set1_host(verify, host, 0) == 1 &&
            SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)host) == 1);
}

static int explain_socket(const struct transport *transport, int status, struct sr_err *err)
{
    if (status != SR_IO) {
        return status;
    }
    errno = transport->error;
    return sr_err_set(
        err, SR_IO, errno == 0 ? "the node closed the connection" : "the connection was lost: %m");
}

/* Clears errors that the application left on this thread, which would mislead SSL_get_error. */
static SSL *without_errors(const struct transport *transport)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
    return transport->ssl;
}

static int tls_status(const struct transport *transport, int returned, struct sr_err *err)
{
    if (returned == 1) {
        return SR_OK;
    }
    int error = SSL_get_error(transport->ssl, returned);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        return SR_AGAIN;
    }
    const char *reason = tls_reason("failed");
    /* OpenSSL's own reason is only "certificate verify failed", which does not name the cause. */
    long verify_result = SSL_get_verify_result(transport->ssl);
    if (verify_result != X509_V_OK) {
        return sr_err_set(err, SR_IO, "TLS: the node's certificate: %s",
                          X509_verify_cert_error_string(verify_result));
    }
    return error == SSL_ERROR_SSL ? sr_err_set(err, SR_IO, "TLS: %s", reason)
                                  : explain_socket(transport, SR_IO, err);
}

int transport_handshake(struct transport *transport, SSL_CTX *context, const char *host,
                        struct sr_err *err)
{
    sr_check(transport->fd >= 0);
    if (transport->ssl == NULL && !start_tls(transport, context, host)) {
        return sr_err_set(err, SR_IO, "TLS: %s", tls_reason("out of memory"));
    }
    return tls_status(transport, SSL_connect(without_errors(transport)), err);
}

int transport_read(struct transport *transport, void *data, size_t *size, struct sr_err *err)
{
    sr_check(transport->fd >= 0 && *size > 0);
    if (transport->ssl == NULL) {
        return explain_socket(
            transport, socket_status(transport, recv(transport->fd, data, *size, 0), size), err);
    }
    return tls_status(transport, SSL_read_ex(without_errors(transport), data, *size, size), err);
}

int transport_write(struct transport *transport, const void *data, size_t *size, struct sr_err *err)
{
    sr_check(transport->fd >= 0 && *size > 0);
    if (transport->ssl == NULL) {
        return explain_socket(transport, socket_write(transport, data, *size, size), err);
    }
    return tls_status(transport, SSL_write_ex(without_errors(transport), data, *size, size), err);
}

bool transport_has_buffered(const struct transport *transport)
{
    return transport->ssl != NULL && SSL_has_pending(transport->ssl);
}

void transport_close(struct transport *transport)
{
    SSL_free(transport->ssl);
    BIO_meth_free(transport->method);
    if (transport->fd >= 0) {
        close(transport->fd);
    }
    *transport = (struct transport){.fd = -1};
}
