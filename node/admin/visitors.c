/* SPDX-License-Identifier: Apache-2.0
 *
 * One loop polls three descriptors: the listener, libmicrohttpd's epoll, and an event that ends it.
 * A connection is closed by shutting down its socket: libmicrohttpd finds that out, and frees it.
 */
#include "node/admin/visitors.h"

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
#include "node/net/guests.h"
#include "node/net/listener.h"

/* So few that a probe which sends its request at once is answered before it loses its place. */
#define ACCEPTS_PER_TURN 8
/* The deadline for a request, together with the answer to the one before. */
#define REQUEST_MS 10000
/* How often deadlines are checked. After accept has failed, it is tried again at the next tick. */
#define TICK_MS 250

struct visitor {
    struct sr_guest guest; /* has a place until the connection ends */
    uint64_t deadline_ms;
};

struct sr_visitors {
    struct MHD_Daemon *daemon;
    void (*tick)(void *arg, uint64_t now_ms);
    void *arg;
    int listener;
    int wake; /* written to at the stop */
    pthread_t thread;
    atomic_bool is_stopped;
    bool is_serving;
    bool is_resting; /* accept has failed: do not try before the next tick */
    struct sr_guests guests;
    struct visitor *arriving; /* during MHD_add_connection */
};

static uint64_t now_ms(void)
{
    return sr_clock_monotonic_ns() / 1000000;
}

/* Take the visitor's place, and end its connection. libmicrohttpd closes the socket. */
static void show_out(struct sr_visitors *visitors, struct visitor *visitor)
{
    sr_guests_leave(&visitors->guests, &visitor->guest);
    (void)shutdown(visitor->guest.fd, SHUT_RDWR);
}

void sr_visitors_notify(struct sr_visitors *visitors, void **state,
                        enum MHD_ConnectionNotificationCode what)
{
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *state = visitors->arriving;
        visitors->arriving = NULL;
    } else if (*state != NULL) {
        struct visitor *visitor = *state;
        sr_guests_leave(&visitors->guests, &visitor->guest);
        sr_free(visitor);
        *state = NULL;
    }
}

void sr_visitors_answer(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    struct visitor *visitor = info == NULL ? NULL : info->socket_context;
    if (visitor != NULL) {
        visitor->deadline_ms = now_ms() + REQUEST_MS;
    }
}

static void let_in(struct sr_visitors *visitors, int fd, const struct sockaddr_storage *address)
{
    struct visitor *visitor = sr_zalloc(sizeof(*visitor));
    visitor->guest.fd = fd;
    visitor->guest.host = sr_host_slot((const struct sockaddr *)address);
    visitor->deadline_ms = now_ms() + REQUEST_MS;
    struct sr_guest *leaving = sr_guests_enter(&visitors->guests, &visitor->guest);
    if (leaving != NULL) {
        show_out(visitors, sr_container(leaving, struct visitor, guest));
    }
    visitors->arriving = visitor;
    /* This closes the socket if it fails. Only if it called sr_visitors_notify before, that has
     * taken the visitor. */
    (void)MHD_add_connection(visitors->daemon, fd, (const struct sockaddr *)address,
                             sr_address_size(address));
    if (visitors->arriving != NULL) {
        visitors->arriving = NULL;
        sr_guests_leave(&visitors->guests, &visitor->guest);
        sr_free(visitor);
    }
}

static void accept_some(struct sr_visitors *visitors)
{
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        struct sockaddr_storage address = {0};
        socklen_t size = sizeof(address);
        int fd = accept4(visitors->listener, (struct sockaddr *)&address, &size,
                         SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd >= 0) {
            let_in(visitors, fd, &address);
        } else if (errno != EINTR && errno != ECONNABORTED) {
            visitors->is_resting = errno != EAGAIN;
            return;
        }
    }
}

static void show_out_late_ones(struct sr_visitors *visitors)
{
    uint64_t now = now_ms();
    struct sr_guest *next = NULL;
    for (struct sr_guest *at = visitors->guests.oldest; at != NULL; at = next) {
        struct visitor *visitor = sr_container(at, struct visitor, guest);
        next = at->next;
        if (visitor->deadline_ms <= now) {
            show_out(visitors, visitor);
        }
    }
}

static int timeout_of(struct MHD_Daemon *daemon)
{
    MHD_UNSIGNED_LONG_LONG wanted_ms = 0;
    return MHD_get_timeout(daemon, &wanted_ms) == MHD_YES && wanted_ms < TICK_MS ? (int)wanted_ms
                                                                                 : TICK_MS;
}

static void *serve_visitors(void *arg)
{
    struct sr_visitors *visitors = arg;
    const union MHD_DaemonInfo *info =
        MHD_get_daemon_info(visitors->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    sr_check(info != NULL);
    struct pollfd watched[] = {{.fd = visitors->wake, .events = POLLIN},
                               {.fd = info->epoll_fd, .events = POLLIN},
                               {.fd = visitors->listener, .events = POLLIN}};
    uint64_t ticked_ms = now_ms();
    while (!atomic_load(&visitors->is_stopped)) {
        watched[2].revents = 0;
        (void)poll(watched, visitors->is_resting ? 2 : 3, timeout_of(visitors->daemon));
        if (watched[2].revents != 0) {
            accept_some(visitors);
        }
        if (now_ms() - ticked_ms >= TICK_MS) {
            ticked_ms = now_ms();
            visitors->is_resting = false;
            show_out_late_ones(visitors);
            visitors->tick(visitors->arg, ticked_ms);
        }
        (void)MHD_run(visitors->daemon);
    }
    return NULL;
}

/* ---- Up and down ---- */

int sr_visitors_listen(const char *address, size_t connections, struct sr_visitors **ret,
                       struct sr_err *err)
{
    int fd = -1;
    int status = sr_listen(address, false, &fd, err);
    if (status != SR_OK) {
        return status;
    }
    struct sr_visitors *visitors = sr_zalloc(sizeof(*visitors));
    visitors->listener = fd;
    visitors->guests.slots = connections;
    visitors->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (visitors->wake < 0) {
        status = sr_err_errno(err, SR_NETWORK, errno, "create an event descriptor");
        sr_visitors_free(visitors);
        return status;
    }
    *ret = visitors;
    return SR_OK;
}

unsigned sr_visitors_port(const struct sr_visitors *visitors)
{
    return sr_listen_port(visitors->listener);
}

void sr_visitors_serve(struct sr_visitors *visitors, struct MHD_Daemon *daemon,
                       void (*tick)(void *arg, uint64_t now_ms), void *arg)
{
    sr_check(!visitors->is_serving && daemon != NULL);
    visitors->daemon = daemon;
    visitors->tick = tick;
    visitors->arg = arg;
    visitors->is_serving = true;
    atomic_store(&visitors->is_stopped, false);
    sr_check(sr_thread_start(&visitors->thread, serve_visitors, visitors) == 0);
    pthread_setname_np(visitors->thread, "sr-admin");
}

void sr_visitors_stop(struct sr_visitors *visitors)
{
    if (visitors == NULL || !visitors->is_serving) {
        return;
    }
    atomic_store(&visitors->is_stopped, true);
    sr_check(eventfd_write(visitors->wake, 1) == 0);
    sr_check(pthread_join(visitors->thread, NULL) == 0);
    sr_check(eventfd_read(visitors->wake, &(eventfd_t){0}) == 0);
    visitors->is_serving = false;
}

void sr_visitors_free(struct sr_visitors *visitors)
{
    if (visitors == NULL) {
        return;
    }
    sr_check(!visitors->is_serving);
    close(visitors->listener);
    if (visitors->wake >= 0) {
        close(visitors->wake);
    }
    sr_free(visitors);
}
