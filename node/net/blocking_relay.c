/* SPDX-License-Identifier: Apache-2.0
 *
 * Relays bytes between a TLS connection and a plain socket. The directions are independent: a side
 * that does not read stops only the bytes that go to it.
 */
#include <errno.h>
#include <openssl/err.h>
#include <poll.h>

#include "base/secret.h"
#include "node/net/blocking_internal.h"

/* The buffer for one direction. */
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
        return blocking_wait_or_fail(relay->blocking, done, 0, err);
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
    int status = SR_OK;
    while (status == SR_OK && !relay.has_ended) {
        relay.has_moved = false;
        relay.plain_events = relay.tls_events = 0;
        status = blocking_check(blocking, err);
        status = status == SR_OK ? move_down(&relay, err) : status;
        status = status == SR_OK ? move_up(&relay, err) : status;
        if (status == SR_OK && !relay.has_moved && !relay.has_ended) {
            wait_for_sockets(&relay);
        }
    }
    sr_secret_wipe(&relay, sizeof(relay)); /* the buffers held records and passwords */
    return status;
}
