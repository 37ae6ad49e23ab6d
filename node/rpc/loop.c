/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one event loop of the server, and accepts connections. Each iteration does:
 *
 *    timers (ticks, deadlines) ─► flush ─► poll: sockets and mailboxes ─► flush
 *
 * A flush sends the pending output of all connections. The first one is needed because timers may
 * produce responses, and the loop may then sleep in poll.
 *
 * Only the loop's thread touches its connections and calls. Other threads reach it through two
 * mailboxes: one for the service, and one for new connections and for the commands to drain and
 * stop.
 */
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/net/listener.h"
#include "node/net/loop_heartbeat.h"
#include "node/rpc/internal.h"
#include <errno.h>
#include <fcntl.h>

#define TICK_MS 100
/* At shutdown, clients get this long to read their queued output. */
#define STOP_GRACE_NS       (1000ULL * 1000000ULL)
#define DROPPED_CA_GRACE_NS (3000ULL * 1000000ULL)
#define LOG_INTERVAL_NS     (1000ULL * 1000000ULL)

static void wake_loop(void *arg)
{
    uv_async_send(arg);
}

static void on_msg(void *arg)
{
    struct rpc_loop *loop = arg;
    struct sr_msg *list = sr_mailbox_take(&loop->mailbox);
    if (list != NULL) {
        loop->handler.on_msg(loop->handler.arg, list);
    }
    if (loop->handler.on_wake != NULL) {
        loop->handler.on_wake(loop->handler.arg);
    }
}

/* ---- The listening socket ----
 *
 * Loop 0 accepts connections and assigns them to all loops round-robin. Over the connection limit,
 * or when out of file descriptors, it accepts and immediately closes, so that the client quickly
 * tries another node. One descriptor is reserved for that. */

#define BACKLOG      4096
#define ACCEPT_BATCH 64
/* Small enough that a probe gets its response before newer connections evict it. */
#define ADMIN_ACCEPT_BATCH 4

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
    sr_log(SR_LOG_WARN, "rpc", "connections rejected", "reason=\"%s\" rejected_total=%llu", reason,
           (unsigned long long)sr_counter_read(&acceptor->rpc->metrics.rejected));
}

static void pause_polling(struct rpc_acceptor *acceptor)
{
    if (acceptor->polling) {
        acceptor->polling = false;
        uv_poll_stop(&acceptor->poll);
    }
}

/* Uses the reserved descriptor to accept and close one connection. Returns false if that fails. */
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
    /* One host can have only three quarters of the slots, so it cannot lock out all others. */
    return sr_gauge_read(&rpc->admitted_by_host[host]) >= slots - slots / 4
               ? "too many connections from one host"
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
    struct rpc_control *message = sr_zalloc(sizeof(*message));
    message->kind = RPC_CONTROL_ACCEPT;
    message->fd = fd;
    message->host = host;
    message->is_console = acceptor == &rpc->console.acceptor;
    rpc_loop_post(&rpc->loops[acceptor->next_loop], message);
    acceptor->next_loop = (acceptor->next_loop + 1) % rpc->loop_count;
}

/* Returns false if there is nothing more to accept for now. */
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
    unsigned batch = acceptor->rpc->is_admin ? ADMIN_ACCEPT_BATCH : ACCEPT_BATCH;
    for (unsigned i = 0; i < batch && accept_one(acceptor); i++) {
    }
}

int rpc_acceptor_open(struct rpc_acceptor *acceptor, struct sr_rpc *rpc, const char *listen_at,
                      struct sr_err *err)
{
    acceptor->rpc = rpc;
    SR_TRY(sr_listen(listen_at, &acceptor->fd, err));
    (void)listen(acceptor->fd, BACKLOG); /* raises the backlog of sr_listen */
    acceptor->port = sr_listen_port(acceptor->fd);
    acceptor->reserve_fd = open_reserve();
    return SR_OK;
}

int rpc_acceptor_attach(struct rpc_acceptor *acceptor, uv_loop_t *loop, struct sr_err *err)
{
    sr_check(acceptor->fd >= 0 && !acceptor->polling);
    int failure = uv_poll_init_socket(loop, &acceptor->poll, acceptor->fd);
    if (failure != 0) {
        return sr_err_set(err, SR_NETWORK, "failed to poll the listening socket: %s",
                          uv_strerror(failure));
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

static void close_acceptor(struct rpc_acceptor *acceptor)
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

void rpc_close_acceptors(struct sr_rpc *rpc)
{
    close_acceptor(&rpc->acceptor);
    if (rpc->console.tls != NULL) {
        close_acceptor(&rpc->console.acceptor);
    }
}

/* ---- Commands from other threads ---- */

static void accept_connection(struct rpc_loop *loop, const struct rpc_control *message)
{
    /* The acceptor may have assigned this connection before it was closed. */
    if (loop->draining || loop->stopping) {
        close(message->fd);
        rpc_loop_connection_closed(loop);
        return;
    }
    rpc_connection_open(loop, message->fd, message->host, message->is_console);
}

static void drain_loop(struct rpc_loop *loop)
{
    loop->draining = true;
    if (loop == &loop->rpc->loops[0]) {
        rpc_close_acceptors(loop->rpc);
    }
    if (loop->handler.on_drain != NULL) {
        loop->handler.on_drain(loop->handler.arg);
    }
    for (struct rpc_connection *at = loop->connections; at != NULL; at = at->next) {
        rpc_connection_drain(at);
    }
}

static void stop_loop(struct rpc_loop *loop)
{
    drain_loop(loop);
    rpc_loop_flush(loop);
    loop->stopping = true;
    loop->stopping_ns = sr_clock_monotonic_ns();
    for (struct rpc_connection *at = loop->connections; at != NULL; at = at->next) {
        rpc_connection_close(at, at->session == NULL || loop->rpc->is_admin);
    }
    if (loop->connection_count == 0) {
        uv_stop(&loop->uv);
    }
}

static void on_control(uv_async_t *async)
{
    struct rpc_loop *loop = async->data;
    struct sr_msg *msg = sr_mailbox_take(&loop->control);
    while (msg != NULL) {
        struct rpc_control *message = sr_container(msg, struct rpc_control, msg);
        /* This comes first, because the message may be freed. */
        msg = msg->next;
        switch (message->kind) {
        case RPC_CONTROL_ACCEPT:
            accept_connection(loop, message);
            sr_free(message);
            break;
        case RPC_CONTROL_DRAIN:
            drain_loop(loop);
            break;
        case RPC_CONTROL_STOP:
            stop_loop(loop);
            break;
        }
    }
}

void rpc_loop_post(struct rpc_loop *loop, struct rpc_control *message)
{
    sr_mailbox_post(&loop->control, &message->msg);
}

void rpc_loop_connection_closed(struct rpc_loop *loop)
{
    sr_gauge_add(&loop->rpc->metrics.connections, -1);
    if (loop->stopping && loop->connection_count == 0) {
        uv_stop(&loop->uv);
    }
}

/* ---- Sending ---- */

void rpc_loop_flush(struct rpc_loop *loop)
{
    /* A connection that becomes dirty again goes on a new list. Otherwise one with much to send
     * could keep the loop from ever polling. */
    struct rpc_connection *list = loop->dirty;
    loop->dirty = NULL;
    loop->inflated_bytes = 0;
    while (list != NULL) {
        struct rpc_connection *connection = list;
        list = connection->next_dirty;
        connection->dirty = false;
        rpc_connection_flush(connection);
    }
    if (loop->dirty != NULL) {
        sr_wake_send(&loop->mailbox_wake); /* more to send: do not sleep in poll */
    }
}

static void report_drained(struct rpc_loop *loop)
{
    struct sr_rpc *rpc = loop->rpc;
    loop->drain_reported = true;
    pthread_mutex_lock(&rpc->drain_mutex);
    rpc->undrained--;
    pthread_cond_signal(&rpc->drain_cond);
    pthread_mutex_unlock(&rpc->drain_mutex);
}

/* Whether no call is open and none can arrive, because every client has received its final GOAWAY.
 * A client that has sent no preface has no calls. A call ends when its response is queued, so that
 * must also have been sent, or the stop would truncate it. That is not awaited for a client without
 * credentials, which could otherwise delay every stop. */
static bool is_drained(const struct rpc_loop *loop)
{
    if (!loop->draining || loop->open_calls > 0) {
        return false;
    }
    for (const struct rpc_connection *at = loop->connections; at != NULL; at = at->next) {
        if (at->has_preface && !at->closing && at->drain != RPC_DRAIN_FINAL) {
            return false;
        }
        if (at->admitted && !at->closing && sr_stream_has_unsent(at->stream)) {
            return false;
        }
    }
    return true;
}

static void end_iteration(struct rpc_loop *loop)
{
    rpc_loop_flush(loop);
    sr_mailbox_flush_wakeups();
    if (!loop->drain_reported && is_drained(loop)) {
        report_drained(loop);
    }
}

static void on_check(uv_check_t *check)
{
    end_iteration(check->data);
}

static void on_prepare(uv_prepare_t *prepare)
{
    end_iteration(prepare->data);
}

/* ---- Timers ---- */

static void on_deadline(uv_timer_t *timer)
{
    struct rpc_loop *loop = timer->data;
    uint64_t now_ns = sr_clock_monotonic_ns();
    loop->deadline_armed_ns = UINT64_MAX;
    struct rpc_call *call = NULL;
    while ((call = rpc_deadlines_first(&loop->deadlines)) != NULL &&
           call->call.deadline_ns <= now_ns) {
        /* This removes the call from the heap. */
        rpc_call_expire(call);
    }
    rpc_loop_arm(loop);
}

void rpc_loop_arm(struct rpc_loop *loop)
{
    struct rpc_call *first = rpc_deadlines_first(&loop->deadlines);
    if (first == NULL || first->call.deadline_ns >= loop->deadline_armed_ns) {
        return; /* an early timer finds nothing, and is rearmed */
    }
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t left_ns = first->call.deadline_ns > now_ns ? first->call.deadline_ns - now_ns : 0;
    loop->deadline_armed_ns = first->call.deadline_ns;
    /* libuv counts from the time at which the iteration began, in whole milliseconds. Without the
     * update and the rounding up, the timer would fire early. */
    uv_update_time(&loop->uv);
    uv_timer_start(&loop->deadline_timer, on_deadline, left_ns / 1000000 + 1, 0);
}

/* A client whose CA was removed, or whose certificate is about to expire, may already have a new
 * certificate, so its connection is drained with a short grace period. A revoked client gets none:
 * its stream closes itself. */
static void check_certificate(struct rpc_connection *connection, uint64_t now_ns)
{
    if (connection->closing || sr_stream_tls_status(connection->stream) != SR_TLS_ENDING) {
        return;
    }
    if (connection->has_preface && connection->drain == RPC_DRAIN_NONE) {
        rpc_connection_drain(connection);
    } else if (!connection->has_preface || now_ns > connection->drain_ns + DROPPED_CA_GRACE_NS) {
        rpc_connection_reject(
            connection, connection->is_anonymous
                            ? "client certificates are now required"
                            : "the client's certificate expires, or its CA is no longer trusted");
    }
}

/* The calls of a denied account fail already, but its connections would keep their slots. A proxy
 * can have other accounts on the same connection, so that is drained first. */
static void check_holder(struct rpc_connection *connection, uint64_t now_ns)
{
    const struct sr_rpc_handler *handler = &connection->loop->handler;
    if (connection->closing || connection->tokens.holder[0] == 0 ||
        !handler->is_account_denied(handler->arg, connection->tokens.holder)) {
        return;
    }
    if (connection->drain == RPC_DRAIN_NONE) {
        rpc_connection_drain(connection);
    } else if (now_ns > connection->drain_ns + DROPPED_CA_GRACE_NS) {
        rpc_connection_reject(connection,
                              "the client's account is revoked, or has lost its issuer");
    }
}

/* The watchdog ignores the admin port: an unresponsive page is no reason to restart the node. */
static void heartbeat(const struct rpc_loop *loop)
{
    if (!loop->rpc->is_admin) {
        sr_loop_heartbeat();
    }
}

static void on_tick(uv_timer_t *timer)
{
    struct rpc_loop *loop = timer->data;
    uint64_t now_ns = sr_clock_monotonic_ns();
    heartbeat(loop);
    rpc_budget_update_pressure(loop, now_ns);
    for (struct rpc_connection *at = loop->connections; at != NULL; at = at->next) {
        rpc_connection_tick(at, now_ns);
        check_certificate(at, now_ns);
        check_holder(at, now_ns);
        if (loop->stopping && now_ns - loop->stopping_ns > STOP_GRACE_NS) {
            rpc_connection_close(at, true);
        }
    }
    if (loop == &loop->rpc->loops[0]) {
        rpc_acceptor_resume(&loop->rpc->acceptor);
        if (loop->rpc->console.tls != NULL) {
            rpc_acceptor_resume(&loop->rpc->console.acceptor);
        }
    }
    loop->handler.on_tick(loop->handler.arg, now_ns);
}

void rpc_loop_log_client(struct rpc_loop *loop, const char *message, const char *address,
                         const char *reason)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    /* Anyone who can connect can cause these lines, and must not be able to flood the log. */
    if (loop->logged_ns != 0 && now_ns - loop->logged_ns < LOG_INTERVAL_NS) {
        loop->suppressed_logs++;
        return;
    }
    bool is_admin = loop->rpc->is_admin;
    sr_log(is_admin ? SR_LOG_DEBUG : SR_LOG_INFO, is_admin ? "admin" : "rpc", message,
           "client=%s reason=\"%s\" suppressed=%u", address, reason, loop->suppressed_logs);
    loop->logged_ns = now_ns;
    loop->suppressed_logs = 0;
}

/* ---- Lifecycle ---- */

int rpc_loop_init(struct rpc_loop *loop, struct sr_rpc *rpc, struct sr_err *err)
{
    loop->rpc = rpc;
    loop->deadline_armed_ns = UINT64_MAX;
    loop->drain_message.kind = RPC_CONTROL_DRAIN;
    loop->stop_message.kind = RPC_CONTROL_STOP;
    int failure = uv_loop_init(&loop->uv);
    if (failure != 0) {
        return sr_err_set(err, SR_NETWORK, "failed to create an event loop: %s",
                          uv_strerror(failure));
    }
    if (!sr_wake_open(&loop->mailbox_wake, &loop->uv, on_msg, loop)) {
        sr_check(uv_loop_close(&loop->uv) == 0);
        return sr_err_set(err, SR_NETWORK,
                          "failed to create an event loop: out of file descriptors");
    }
    sr_check(uv_async_init(&loop->uv, &loop->control_async, on_control) == 0);
    uv_prepare_init(&loop->uv, &loop->prepare);
    uv_check_init(&loop->uv, &loop->check);
    uv_timer_init(&loop->uv, &loop->tick);
    uv_timer_init(&loop->uv, &loop->deadline_timer);
    loop->control_async.data = loop;
    loop->prepare.data = loop;
    loop->check.data = loop;
    loop->tick.data = loop;
    loop->deadline_timer.data = loop;
    sr_mailbox_init(&loop->mailbox, sr_wake_send, &loop->mailbox_wake);
    sr_mailbox_init(&loop->control, wake_loop, &loop->control_async);
    return SR_OK;
}

void rpc_loop_run(struct rpc_loop *loop)
{
    uv_prepare_start(&loop->prepare, on_prepare);
    uv_check_start(&loop->check, on_check);
    uv_timer_start(&loop->tick, on_tick, TICK_MS, TICK_MS);
    heartbeat(loop);
    sr_mailbox_defer_wakeups(true);
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    sr_loop_heartbeat_stop();
    sr_mailbox_defer_wakeups(false);
    on_msg(loop);
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    if (!uv_is_closing(handle)) {
        uv_close(handle, NULL);
    }
}

void rpc_loop_close(struct rpc_loop *loop)
{
    sr_check(loop->connection_count == 0 && loop->open_calls == 0);
    struct sr_msg *msg = sr_mailbox_take(&loop->control);
    while (msg != NULL) {
        struct rpc_control *message = sr_container(msg, struct rpc_control, msg);
        msg = msg->next;
        if (message->kind == RPC_CONTROL_ACCEPT) {
            close(message->fd);
            sr_free(message);
        }
    }
    on_msg(loop); /* the calls are gone, but their messages must be freed */
    sr_wake_close(&loop->mailbox_wake);
    /* A handle is closed only once the loop has run again. */
    uv_walk(&loop->uv, close_handle, NULL);
    uv_run(&loop->uv, UV_RUN_DEFAULT);
    sr_check(uv_loop_close(&loop->uv) == 0);
    sr_mailbox_close(&loop->control);
    sr_mailbox_close(&loop->mailbox);
    while (loop->free_calls != NULL) {
        struct rpc_call *call = loop->free_calls;
        loop->free_calls = call->next;
        rpc_call_destroy(call);
    }
    rpc_deadlines_close(&loop->deadlines);
}
