/* SPDX-License-Identifier: Apache-2.0
 *
 * One loop polls three descriptors: the listener, libmicrohttpd's epoll, and an event that ends it.
 * A connection is closed by shutting down its socket: libmicrohttpd finds that out, and frees it.
 */
#include "node/admin/listener.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/mailbox.h"
#include "base/thread.h"
#include "node/net/address.h"
#include "node/net/handshakes.h"
#include "node/net/listener.h"

/* So few that a probe which sends its request at once is answered before it loses its place. */
#define ACCEPT_BATCH 8
/* The deadline for a request, together with the answer to the one before. */
#define REQUEST_MS 10000
/* How often deadlines are checked. After accept has failed, it is tried again at the next tick. */
#define TICK_MS 250

struct client {
    struct sr_handshake handshake; /* has a place until the connection ends */
    uint64_t deadline_ms;
};

struct sr_admin_listener {
    struct MHD_Daemon *daemon;
    void (*tick)(void *arg, uint64_t now_ms);
    void *arg;
    int listen_fd;
    int wake; /* written to at the stop */
    pthread_t thread;
    atomic_bool is_stopped;
    bool is_serving;
    bool accept_paused; /* accept has failed: do not try before the next tick */
    struct sr_handshakes handshakes;
    struct client *arriving; /* during MHD_add_connection */
};

static uint64_t now_ms(void)
{
    return sr_clock_monotonic_ns() / 1000000;
}

/* Take the visitor's place, and end its connection. libmicrohttpd closes the socket. */
static void close_client(struct sr_admin_listener *listener, struct client *client)
{
    sr_handshakes_remove(&listener->handshakes, &client->handshake);
    (void)shutdown(client->handshake.fd, SHUT_RDWR);
}

void sr_admin_listener_notify(struct sr_admin_listener *listener, void **state,
                              enum MHD_ConnectionNotificationCode what)
{
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *state = listener->arriving;
        listener->arriving = NULL;
    } else if (*state != NULL) {
        struct client *client = *state;
        sr_handshakes_remove(&listener->handshakes, &client->handshake);
        sr_free(client);
        *state = NULL;
    }
}

void sr_admin_listener_reset_deadline(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    struct client *client = info == NULL ? NULL : info->socket_context;
    if (client != NULL) {
        client->deadline_ms = now_ms() + REQUEST_MS;
    }
}

static void add_client(struct sr_admin_listener *listener, int fd,
                       const struct sockaddr_storage *address)
{
    struct client *client = sr_zalloc(sizeof(*client));
    client->handshake.fd = fd;
    client->handshake.host = sr_host_slot((const struct sockaddr *)address);
    client->deadline_ms = now_ms() + REQUEST_MS;
    struct sr_handshake *evicted = sr_handshakes_add(&listener->handshakes, &client->handshake);
    if (evicted != NULL) {
        close_client(listener, sr_container(evicted, struct client, handshake));
    }
    listener->arriving = client;
    /* This closes the socket if it fails. Only if it called sr_admin_listener_notify before, that
     * has taken the visitor. */
    (void)MHD_add_connection(listener->daemon, fd, (const struct sockaddr *)address,
                             sr_address_size(address));
    if (listener->arriving != NULL) {
        listener->arriving = NULL;
        sr_handshakes_remove(&listener->handshakes, &client->handshake);
        sr_free(client);
    }
}

static void accept_batch(struct sr_admin_listener *listener)
{
    for (int i = 0; i < ACCEPT_BATCH; i++) {
        struct sockaddr_storage address = {0};
        socklen_t size = sizeof(address);
        int fd = accept4(listener->listen_fd, (struct sockaddr *)&address, &size,
                         SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd >= 0) {
            add_client(listener, fd, &address);
        } else if (errno != EINTR && errno != ECONNABORTED) {
            listener->accept_paused = errno != EAGAIN;
            return;
        }
    }
}

static void close_expired(struct sr_admin_listener *listener)
{
    uint64_t now = now_ms();
    struct sr_handshake *next = NULL;
    for (struct sr_handshake *at = listener->handshakes.oldest; at != NULL; at = next) {
        struct client *client = sr_container(at, struct client, handshake);
        next = at->next;
        if (client->deadline_ms <= now) {
            close_client(listener, client);
        }
    }
}

static int timeout_of(struct MHD_Daemon *daemon)
{
    MHD_UNSIGNED_LONG_LONG wanted_ms = 0;
    return MHD_get_timeout(daemon, &wanted_ms) == MHD_YES && wanted_ms < TICK_MS ? (int)wanted_ms
                                                                                 : TICK_MS;
}

static void *listener_main(void *arg)
{
    struct sr_admin_listener *listener = arg;
    const union MHD_DaemonInfo *info =
        MHD_get_daemon_info(listener->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    sr_check(info != NULL);
    struct pollfd watched[] = {{.fd = listener->wake, .events = POLLIN},
                               {.fd = info->epoll_fd, .events = POLLIN},
                               {.fd = listener->listen_fd, .events = POLLIN}};
    uint64_t ticked_ms = now_ms();
    while (!atomic_load(&listener->is_stopped)) {
        watched[2].revents = 0;
        (void)poll(watched, listener->accept_paused ? 2 : 3, timeout_of(listener->daemon));
        if (watched[2].revents != 0) {
            accept_batch(listener);
        }
        if (now_ms() - ticked_ms >= TICK_MS) {
            ticked_ms = now_ms();
            listener->accept_paused = false;
            close_expired(listener);
            listener->tick(listener->arg, ticked_ms);
        }
        (void)MHD_run(listener->daemon);
    }
    return NULL;
}

/* ---- Up and down ---- */

int sr_admin_listener_open(const char *address, size_t connections, struct sr_admin_listener **ret,
                           struct sr_err *err)
{
    int fd = -1;
    int status = sr_listen(address, false, &fd, err);
    if (status != SR_OK) {
        return status;
    }
    struct sr_admin_listener *listener = sr_zalloc(sizeof(*listener));
    listener->listen_fd = fd;
    listener->handshakes.slots = connections;
    listener->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (listener->wake < 0) {
        status = sr_err_errno(err, SR_NETWORK, errno, "create an event descriptor");
        sr_admin_listener_free(listener);
        return status;
    }
    *ret = listener;
    return SR_OK;
}

unsigned sr_admin_listener_port(const struct sr_admin_listener *listener)
{
    return sr_listen_port(listener->listen_fd);
}

void sr_admin_listener_serve(struct sr_admin_listener *listener, struct MHD_Daemon *daemon,
                             void (*tick)(void *arg, uint64_t now_ms), void *arg)
{
    sr_check(!listener->is_serving && daemon != NULL);
    listener->daemon = daemon;
    listener->tick = tick;
    listener->arg = arg;
    listener->is_serving = true;
    atomic_store(&listener->is_stopped, false);
    sr_check(sr_thread_start(&listener->thread, listener_main, listener) == 0);
    pthread_setname_np(listener->thread, "sr-admin");
}

void sr_admin_listener_stop(struct sr_admin_listener *listener)
{
    if (listener == NULL || !listener->is_serving) {
        return;
    }
    atomic_store(&listener->is_stopped, true);
    sr_check(eventfd_write(listener->wake, 1) == 0);
    sr_check(pthread_join(listener->thread, NULL) == 0);
    sr_check(eventfd_read(listener->wake, &(eventfd_t){0}) == 0);
    listener->is_serving = false;
}

void sr_admin_listener_free(struct sr_admin_listener *listener)
{
    if (listener == NULL) {
        return;
    }
    sr_check(!listener->is_serving);
    close(listener->listen_fd);
    if (listener->wake >= 0) {
        close(listener->wake);
    }
    sr_free(listener);
}
