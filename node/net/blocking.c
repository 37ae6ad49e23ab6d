/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements blocking TLS on a nonblocking socket. When OpenSSL needs the socket to be ready, the
 * call waits in poll, with a short timeout so that it notices promptly when the node stops.
 *
 * Each call has one deadline, however many waits it needs. The peer's certificate is validated
 * again after each record and during each wait, because a transfer can last long enough for it to
 * be revoked. One thread uses a connection at a time.
 */
#include "node/net/blocking.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "node/net/address.h"
#include "node/net/stream_internal.h"
#include "node/net/tls_internal.h"

/* How long a shutdown waits for the peer to close its side. */
#define SHUTDOWN_TIMEOUT_MS 1000

#define BLOCKING_POLL_MS    100

struct sr_blocking {
    int fd;
    SSL *ssl;
    struct sr_tls *tls; /* set when the handshake is done */
    struct tls_validation validation;
    const atomic_bool *stop;
    bool is_broken;
    char server_name[SR_HOST_TEXT_MAX];
    char address[SR_ADDRESS_TEXT_MAX];
};

static uint64_t deadline_after(unsigned timeout_ms)
{
    return sr_clock_monotonic_ms() + timeout_ms;
}

/* Returns SR_OK, or the reason why the connection must be closed now. */
static int check_usable(struct sr_blocking *blocking, struct sr_err *err)
{
    if (atomic_load(blocking->stop)) {
        return sr_err_set(err, SR_CLOSED, "the node is stopping");
    }
    if (blocking->tls != NULL &&
        sr_tls_revalidate(blocking->ssl, &blocking->validation) >= SR_TLS_ENDING) {
        blocking->is_broken = true;
        return sr_err_set(err, SR_NETWORK, "the peer's certificate is no longer trusted");
    }
    return SR_OK;
}

/* Waits until the socket is ready for @events. */
static int wait_for(struct sr_blocking *blocking, short events, uint64_t deadline_ms,
                    struct sr_err *err)
{
    for (;;) {
        SR_TRY(check_usable(blocking, err));
        uint64_t now_ms = sr_clock_monotonic_ms();
        if (now_ms >= deadline_ms) {
            return sr_err_set(err, SR_TIMEOUT, "timed out waiting for the peer");
        }
        uint64_t left_ms = deadline_ms - now_ms;
        struct pollfd watched = {.fd = blocking->fd, .events = events};
        int ready = poll(&watched, 1, left_ms < BLOCKING_POLL_MS ? (int)left_ms : BLOCKING_POLL_MS);
        if (ready > 0) {
            return SR_OK;
        }
        if (ready < 0 && errno != EINTR) {
            return sr_err_errno(err, SR_NETWORK, errno, "wait for a socket");
        }
    }
}

/* Handles the unsuccessful result @done of an SSL call. SR_OK: the socket is ready, so retry.
 * Otherwise @err has the cause. */
static int wait_or_fail(struct sr_blocking *blocking, int done, uint64_t deadline_ms,
                        struct sr_err *err)
{
    int failed = errno;
    int what = SSL_get_error(blocking->ssl, done);
    if (what == SSL_ERROR_WANT_READ || what == SSL_ERROR_WANT_WRITE) {
        return wait_for(blocking, what == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline_ms, err);
    }
    /* OpenSSL forbids SSL_shutdown after a fatal error. */
    blocking->is_broken = what != SSL_ERROR_ZERO_RETURN;
    if (what == SSL_ERROR_ZERO_RETURN) {
        return sr_err_set(err, SR_NETWORK, "connection closed by the peer");
    }
    if (what == SSL_ERROR_SYSCALL) {
        ERR_clear_error();
        return failed == 0 ? sr_err_set(err, SR_NETWORK, "the peer disconnected")
                           : sr_err_errno(err, SR_NETWORK, failed, "connection");
    }
    return sr_tls_describe_error(blocking->ssl, blocking->server_name, err);
}

/* ---- Connecting ---- */

static int connect_fd(struct sr_blocking *blocking, const struct addrinfo *to, uint64_t deadline_ms,
                      struct sr_err *err)
{
    sr_address_format(to->ai_addr, blocking->address);
    blocking->fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (blocking->fd < 0) {
        return sr_err_errno(err, SR_NETWORK, errno, "open a socket");
    }
    int on = 1;
    setsockopt(blocking->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    setsockopt(blocking->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    int failed = connect(blocking->fd, to->ai_addr, to->ai_addrlen) == 0 ? 0 : errno;
    if (failed == EINPROGRESS) {
        SR_TRY_PREFIX(wait_for(blocking, POLLOUT, deadline_ms, err), err, "connect to %s",
                      blocking->address);
        socklen_t size = sizeof(failed);
        sr_check(getsockopt(blocking->fd, SOL_SOCKET, SO_ERROR, &failed, &size) == 0);
    }
    return failed == 0 ? SR_OK
                       : sr_err_errno(err, SR_NETWORK, failed, "connect to %s", blocking->address);
}

/* Tries the addresses in order. Each gets a share of the time, so that an unresponsive one cannot
 * use all of it. */
static int connect_any(struct sr_blocking *blocking, const struct addrinfo *found,
                       uint64_t deadline_ms, struct sr_err *err)
{
    uint64_t left = 0;
    int status = SR_NETWORK;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        left++;
    }
    for (const struct addrinfo *at = found;
         at != NULL && (status == SR_NETWORK || status == SR_TIMEOUT); at = at->ai_next) {
        uint64_t now_ms = sr_clock_monotonic_ms();
        uint64_t share_ms = now_ms < deadline_ms ? (deadline_ms - now_ms) / left-- : 0;
        if (blocking->fd >= 0) {
            close(blocking->fd);
        }
        status = connect_fd(blocking, at, now_ms + share_ms, err);
    }
    return status;
}

static int connect_by_name(struct sr_blocking *blocking, const char *address, uint64_t deadline_ms,
                           struct sr_err *err)
{
    char host[SR_HOST_TEXT_MAX];
    char port[6];
    SR_TRY(sr_address_split(address, host, port, err));
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    hints.ai_flags = AI_NUMERICSERV;
    struct addrinfo *found = NULL;
    int failure = getaddrinfo(host, port, &hints, &found);
    if (failure != 0) {
        return sr_err_set(err, SR_NETWORK, "failed to resolve \"%.255s\": %s", host,
                          gai_strerror(failure));
    }
    int status = connect_any(blocking, found, deadline_ms, err);
    freeaddrinfo(found);
    return status;
}

/* Sets the member, host name, or IP address that the server's certificate must be valid for. */
static int expect_server_name(struct sr_blocking *blocking, const struct sr_blocking_target *target,
                              struct sr_err *err)
{
    char host[SR_HOST_TEXT_MAX];
    const char *name = target->server_name;
    if (name == NULL) {
        char port[6];
        sr_check(sr_address_split(target->address, host, port, NULL) == SR_OK);
        name = host;
    }
    /* OpenSSL would skip the check for an empty name, and accept any subdomain for a leading
     * dot. */
    if (name[0] == '\0' || name[0] == '.' || strlen(name) >= SR_HOST_TEXT_MAX) {
        return sr_err_set(err, SR_INVALID, "\"%.300s\" is not a DNS name", name);
    }
    memcpy(blocking->server_name, name, strlen(name) + 1);
    unsigned char number[sizeof(struct in6_addr)];
    if (target->server_name != NULL) {
        sr_tls_expect_member(blocking->ssl, blocking->server_name);
        return SR_OK;
    }
    if (inet_pton(AF_INET, name, number) == 1 || inet_pton(AF_INET6, name, number) == 1) {
        sr_check(X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(blocking->ssl), name) == 1);
        return SR_OK;
    }
    sr_tls_expect(blocking->ssl, blocking->server_name);
    return SR_OK;
}

static int do_handshake(struct sr_blocking *blocking, const struct sr_blocking_target *target,
                        struct sr_tls *tls, uint64_t deadline_ms, struct sr_err *err)
{
    blocking->ssl = sr_tls_session(tls);
    sr_check(blocking->ssl != NULL && SSL_set_fd(blocking->ssl, blocking->fd) == 1);
    SSL_set_connect_state(blocking->ssl);
    SR_TRY(expect_server_name(blocking, target, err));
    for (;;) {
        /* SSL_get_error looks at this thread's error queue, and wait_or_fail at errno. What an
         * earlier call has left in either would pass for the cause. */
        errno = 0;
        ERR_clear_error();
        int done = SSL_do_handshake(blocking->ssl);
        if (done == 1) {
            return sr_tls_check_peer(blocking->ssl, tls, blocking->server_name, err);
        }
        SR_TRY(wait_or_fail(blocking, done, deadline_ms, err));
    }
}

int sr_blocking_connect(const struct sr_blocking_target *target, struct sr_tls *tls,
                        const atomic_bool *stop, unsigned timeout_ms, struct sr_blocking **ret,
                        struct sr_err *err)
{
    sr_check(target->address != NULL && tls != NULL && stop != NULL);
    uint64_t deadline_ms = deadline_after(timeout_ms);
    SR_AUTO_PTR(sr_blocking_close) struct sr_blocking *blocking = sr_zalloc(sizeof(*blocking));
    blocking->fd = -1;
    blocking->stop = stop;
    blocking->is_broken = true; /* no TLS shutdown before the handshake completes */
    SR_TRY(connect_by_name(blocking, target->address, deadline_ms, err));
    SR_TRY(do_handshake(blocking, target, tls, deadline_ms, err));
    blocking->is_broken = false;
    blocking->tls = sr_tls_reference(tls);
    *ret = SR_TAKE(blocking);
    return SR_OK;
}

struct sr_blocking *blocking_take(int fd, SSL *ssl, const atomic_bool *stop)
{
    sr_check(fd >= 0 && ssl != NULL && stop != NULL);
    struct sr_blocking *blocking = sr_zalloc(sizeof(*blocking));
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof(peer);
    getpeername(fd, (struct sockaddr *)&peer, &size); /* "?" if already disconnected */
    sr_address_format((struct sockaddr *)&peer, blocking->address);
    blocking->fd = fd;
    blocking->ssl = ssl;
    blocking->tls = sr_tls_reference(SSL_get_app_data(ssl));
    blocking->stop = stop;
    sr_check(SSL_set_fd(ssl, fd) == 1); /* frees the stream's BIO */
    return blocking;
}

/* ---- Reading and writing ---- */

int sr_blocking_read(struct sr_blocking *blocking, void *out, size_t size, unsigned timeout_ms,
                     struct sr_err *err)
{
    uint64_t deadline_ms = deadline_after(timeout_ms);
    size_t filled = 0;
    while (filled < size) {
        size_t got = 0;
        errno = 0;
        ERR_clear_error();
        int done = SSL_read_ex(blocking->ssl, (char *)out + filled, size - filled, &got);
        filled += got;
        SR_TRY(done == 1 ? check_usable(blocking, err)
                         : wait_or_fail(blocking, done, deadline_ms, err));
    }
    return SR_OK;
}

int sr_blocking_write(struct sr_blocking *blocking, const void *data, size_t size,
                      unsigned timeout_ms, struct sr_err *err)
{
    uint64_t deadline_ms = deadline_after(timeout_ms);
    size_t sent = 0;
    while (sent < size) {
        /* Write one record at a time: a retry must pass OpenSSL the same bytes. */
        size_t left = size - sent;
        size_t chunk = left < SSL3_RT_MAX_PLAIN_LENGTH ? left : SSL3_RT_MAX_PLAIN_LENGTH;
        size_t taken = 0;
        errno = 0;
        ERR_clear_error();
        int done = SSL_write_ex(blocking->ssl, (const char *)data + sent, chunk, &taken);
        sent += taken;
        SR_TRY(done == 1 ? check_usable(blocking, err)
                         : wait_or_fail(blocking, done, deadline_ms, err));
    }
    return SR_OK;
}

bool sr_blocking_peer_is_member(const struct sr_blocking *blocking, const char *name)
{
    return sr_tls_peer_is_member(blocking->ssl, name);
}

bool sr_blocking_peer_key(const struct sr_blocking *blocking, uint8_t ret_key[32])
{
    return sr_tls_peer_key(blocking->ssl, ret_key);
}

int sr_blocking_channel_binding(const struct sr_blocking *blocking,
                                uint8_t ret[SR_CHANNEL_BINDING_BYTES], struct sr_err *err)
{
    static const char label[] = "EXPORTER-Channel-Binding";
    return SSL_export_keying_material(blocking->ssl, ret, SR_CHANNEL_BINDING_BYTES, label,
                                      sizeof(label) - 1, NULL, 0, 0) == 1
               ? SR_OK
               : sr_err_set(err, SR_CRYPTO, "failed to export the channel binding");
}

const char *sr_blocking_address(const struct sr_blocking *blocking)
{
    return blocking->address;
}

/* Shuts down so that the last data sent arrives. Closing a socket with unread input sends a reset,
 * which can overtake that data, so input is discarded until the peer closes too. */
static void shut_down(struct sr_blocking *blocking)
{
    ERR_clear_error();
    if (SSL_shutdown(blocking->ssl) < 0 || shutdown(blocking->fd, SHUT_WR) != 0) {
        return;
    }
    char discarded[512];
    uint64_t deadline_ms = deadline_after(SHUTDOWN_TIMEOUT_MS);
    while (wait_for(blocking, POLLIN, deadline_ms, NULL) == SR_OK) {
        ssize_t got = recv(blocking->fd, discarded, sizeof(discarded), 0);
        if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
            return;
        }
    }
}

void sr_blocking_close(struct sr_blocking *blocking)
{
    if (blocking == NULL) {
        return;
    }
    if (!blocking->is_broken) {
        shut_down(blocking);
    }
    ERR_clear_error();
    SSL_free(blocking->ssl);
    sr_tls_free(blocking->tls);
    if (blocking->fd >= 0) {
        close(blocking->fd);
    }
    sr_free(blocking);
}

/* ---- Relaying to a plain socket ---- */

/* The buffer for one direction. The directions are independent: a side that does not read blocks
 * only the bytes sent to it. */
struct direction {
    uint8_t data[SSL3_RT_MAX_PLAIN_LENGTH];
    size_t sent;
    size_t size;
};

struct relay {
    struct sr_blocking *blocking;
    int fd;
    struct direction up;   /* to the TLS side */
    struct direction down; /* from it */
    bool has_ended;
    /* Reset in each round. */
    bool has_moved;
    short plain_events;
    short tls_events;
};

/* Handles the result of an SSL call. */
static int handle_tls_result(struct relay *relay, int done, struct sr_err *err)
{
    int what = SSL_get_error(relay->blocking->ssl, done);
    if (what == SSL_ERROR_NONE) {
        relay->has_moved = true;
    } else if (what == SSL_ERROR_WANT_READ) {
        relay->tls_events |= POLLIN;
    } else if (what == SSL_ERROR_WANT_WRITE) {
        relay->tls_events |= POLLOUT;
    } else if (what == SSL_ERROR_ZERO_RETURN) {
        relay->has_ended = true;
    } else {
        return wait_or_fail(relay->blocking, done, 0, err);
    }
    return SR_OK;
}

/* Handles the result of recv or send. Returns the number of bytes transferred. */
static size_t handle_plain_result(struct relay *relay, ssize_t result, short event)
{
    if (result > 0) {
        relay->has_moved = true;
        return (size_t)result;
    }
    if (result < 0 && (errno == EAGAIN || errno == EINTR)) {
        relay->plain_events = (short)(relay->plain_events | event);
    } else {
        relay->has_ended = true;
    }
    return 0;
}

static int move_up(struct relay *relay, struct sr_err *err)
{
    struct direction *direction = &relay->up;
    if (direction->size == 0) {
        direction->size = handle_plain_result(
            relay, recv(relay->fd, direction->data, sizeof(direction->data), 0), POLLIN);
    }
    if (direction->size == 0) {
        return SR_OK;
    }
    errno = 0;
    ERR_clear_error();
    int done =
        SSL_write_ex(relay->blocking->ssl, direction->data, direction->size, &direction->sent);
    direction->size = done == 1 ? 0 : direction->size; /* OpenSSL takes all or nothing */
    return handle_tls_result(relay, done, err);
}

static int move_down(struct relay *relay, struct sr_err *err)
{
    struct direction *direction = &relay->down;
    if (direction->sent == direction->size) {
        direction->sent = direction->size = 0;
        errno = 0;
        ERR_clear_error();
        int done = SSL_read_ex(relay->blocking->ssl, direction->data, sizeof(direction->data),
                               &direction->size);
        return handle_tls_result(relay, done, err);
    }
    ssize_t sent = send(relay->fd, direction->data + direction->sent,
                        direction->size - direction->sent, MSG_NOSIGNAL);
    direction->sent += handle_plain_result(relay, sent, POLLOUT);
    return SR_OK;
}

static void wait_for_sockets(const struct relay *relay)
{
    /* poll reports a hangup even without events, so omit a socket that is not awaited. */
    struct pollfd sockets[] = {
        {.fd = relay->plain_events != 0 ? relay->fd : -1, .events = relay->plain_events},
        {.fd = relay->tls_events != 0 ? relay->blocking->fd : -1, .events = relay->tls_events}};
    (void)poll(sockets, 2, BLOCKING_POLL_MS);
}

int sr_blocking_relay(struct sr_blocking *blocking, int fd, struct sr_err *err)
{
    struct relay relay = {.blocking = blocking, .fd = fd};
    SR_AUTO_WIPE(relay); /* the buffers hold records and passwords */
    while (!relay.has_ended) {
        relay.has_moved = false;
        relay.plain_events = relay.tls_events = 0;
        SR_TRY(check_usable(blocking, err));
        SR_TRY(move_down(&relay, err));
        SR_TRY(move_up(&relay, err));
        if (!relay.has_moved && !relay.has_ended) {
            wait_for_sockets(&relay);
        }
    }
    return SR_OK;
}
