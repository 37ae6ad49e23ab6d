/* SPDX-License-Identifier: Apache-2.0
 *
 * The listening socket. Loop 0 polls it, accepts what waits, and hands the sockets round-robin to
 * all loops.
 *
 * When there are too many connections, or no file descriptors left, a new connection is accepted
 * and closed at once. So the client learns quickly that it should try another node. One descriptor
 * is kept in reserve for that.
 */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/net/address.h"
#include "node/rpc/internal.h"

#define BACKLOG         4096
#define ACCEPT_BATCH    64
#define LOG_INTERVAL_NS (1000ULL * 1000000ULL)

static int open_reserve(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void log_rejection(struct rpc_acceptor *acceptor, const char *reason)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (acceptor->logged_ns != 0 && now_ns - acceptor->logged_ns < LOG_INTERVAL_NS) {
        return;
    }
    acceptor->logged_ns = now_ns;
    sr_log(SR_LOG_WARN, "rpc", "connections refused", "reason=\"%s\" refused_total=%llu", reason,
           (unsigned long long)sr_counter_read(&acceptor->rpc->metrics.rejected));
}

static void pause_polling(struct rpc_acceptor *acceptor)
{
    if (acceptor->polling) {
        acceptor->polling = false;
        uv_poll_stop(&acceptor->poll);
    }
}

/* No file descriptors are left. Give up the reserve, accept one connection with it and close that.
 * False when there is no reserve either. */
static bool reject_with_reserve(struct rpc_acceptor *acceptor)
{
    if (acceptor->reserve_fd < 0) {
        acceptor->reserve_fd = open_reserve();
        return false;
    }
    close(acceptor->reserve_fd);
    int fd = accept4(acceptor->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        close(fd);
        sr_count(&acceptor->rpc->metrics.rejected, 1);
    }
    acceptor->reserve_fd = open_reserve();
    log_rejection(acceptor, "out of file descriptors");
    return fd >= 0;
}

const char *rpc_acceptor_check_limits(const struct sr_rpc *rpc, uint16_t host)
{
    sr_check(host < SR_HOST_SLOTS);
    int64_t slots = (int64_t)rpc->connections_max;
    if (sr_gauge_read(&rpc->admitted) >= slots) {
        return "too many connections";
    }
    return sr_gauge_read(&rpc->admitted_by_host[host]) >= slots - slots / 4
               ? "too many connections of one host"
               : NULL;
}

static void assign_connection(struct rpc_acceptor *acceptor, int fd)
{
    struct sr_rpc *rpc = acceptor->rpc;
    uint16_t host = sr_host_slot_of(fd);
    const char *rejection = rpc_acceptor_check_limits(rpc, host);
    if (rejection != NULL) {
        close(fd);
        sr_count(&rpc->metrics.rejected, 1);
        log_rejection(acceptor, rejection);
        return;
    }
    sr_gauge_add(&rpc->metrics.connections, 1);
    sr_count(&rpc->metrics.accepted, 1);
    struct rpc_control *message = sr_zalloc(sizeof(*message));
    message->kind = RPC_CONTROL_ACCEPT;
    message->fd = fd;
    message->host = host;
    rpc_loop_post(&rpc->loops[acceptor->next_loop], message);
    acceptor->next_loop = (acceptor->next_loop + 1) % rpc->loop_count;
}

/* False when there is nothing more to accept for now. */
static bool accept_one(struct rpc_acceptor *acceptor)
{
    int fd = accept4(acceptor->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        assign_connection(acceptor, fd);
        return true;
    }
    switch (errno) {
    case EINTR:
    case ECONNABORTED:
        return true;
    case EAGAIN:
        return false;
    case EMFILE:
    case ENFILE:
        if (reject_with_reserve(acceptor)) {
            return true;
        }
        break;
    default:
        log_rejection(acceptor, "accept failed");
        break;
    }
    pause_polling(acceptor); /* until the next tick; otherwise the loop would spin */
    return false;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct rpc_acceptor *acceptor = poll->data;
    (void)status;
    (void)events;
    for (unsigned i = 0; i < ACCEPT_BATCH && accept_one(acceptor); i++) {
    }
}

static unsigned port_of(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET6) {
        return ntohs(((const struct sockaddr_in6 *)(const void *)address)->sin6_port);
    }
    return ntohs(((const struct sockaddr_in *)(const void *)address)->sin_port);
}

int rpc_acceptor_open(struct rpc_acceptor *acceptor, struct sr_rpc *rpc, const char *listen_at,
                      struct sr_err *err)
{
    acceptor->rpc = rpc;
    struct sockaddr_storage address;
    int status = sr_address_resolve(listen_at, &address, err);
    if (status != SR_OK) {
        return status;
    }
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return sr_err_errno(err, SR_NETWORK, errno, "open a socket");
    }
    int on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    socklen_t size = sizeof(address);
    if (bind(fd, (const struct sockaddr *)&address, sr_address_size(&address)) != 0 ||
        listen(fd, BACKLOG) != 0 || getsockname(fd, (struct sockaddr *)&address, &size) != 0) {
        status = sr_err_errno(err, SR_NETWORK, errno, "listen on %s", listen_at);
        close(fd);
        return status;
    }
    acceptor->fd = fd;
    acceptor->port = port_of(&address);
    acceptor->reserve_fd = open_reserve();
    return SR_OK;
}

int rpc_acceptor_attach(struct rpc_acceptor *acceptor, uv_loop_t *loop, struct sr_err *err)
{
    sr_check(acceptor->fd >= 0 && !acceptor->polling);
    int failure = uv_poll_init_socket(loop, &acceptor->poll, acceptor->fd);
    if (failure != 0) {
        return sr_err_set(err, SR_NETWORK, "poll the listening socket: %s", uv_strerror(failure));
    }
    acceptor->poll.data = acceptor;
    rpc_acceptor_resume(acceptor);
    return SR_OK;
}

void rpc_acceptor_resume(struct rpc_acceptor *acceptor)
{
    if (acceptor->fd >= 0 && !acceptor->polling) {
        acceptor->polling = true;
        sr_check(uv_poll_start(&acceptor->poll, UV_READABLE, on_readable) == 0);
    }
}

void rpc_acceptor_close(struct rpc_acceptor *acceptor)
{
    pause_polling(acceptor);
    if (acceptor->fd >= 0) {
        close(acceptor->fd);
        acceptor->fd = -1;
    }
    if (acceptor->reserve_fd >= 0) {
        close(acceptor->reserve_fd);
        acceptor->reserve_fd = -1;
    }
}
