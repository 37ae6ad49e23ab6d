/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens, starts, drains, and stops the loops of a server. Commands reach the loops as messages, so
 * nothing here waits for a lock that a loop holds.
 *
 * The order is sr_rpc_open, sr_rpc_set_handler for each loop, sr_rpc_start, optionally
 * sr_rpc_drain, sr_rpc_stop, and sr_rpc_free. One thread makes these calls. The ports are bound at
 * the first step, so an address that is in use is reported before any thread runs.
 */

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "node/net/tls_console.h"
#include "node/rpc/internal.h"
#include "proto/budgets.h"

static struct sr_rpc *rpc_new(const struct sr_rpc_options *options)
{
    struct sr_rpc *rpc = sr_zalloc(sizeof(*rpc));
    sr_check(pthread_mutex_init(&rpc->drain_mutex, NULL) == 0);
    sr_cond_init(&rpc->drain_cond);
    atomic_store(&rpc->metrics.methods[0].path, "other");
    sr_rpc_set_connections_max(rpc, options->connections_max == 0 ? SR_CONNECTIONS_MAX
                                                                  : options->connections_max);
    sr_rpc_set_request_bytes_max(rpc, options->request_bytes_max == 0 ? SR_REQUEST_BYTES_MAX
                                                                      : options->request_bytes_max);
    pthread_mutex_init(&rpc->proxies.mutex, NULL);
    rpc->acceptor.fd = -1;
    rpc->acceptor.reserve_fd = -1;
    return rpc;
}

static int open_components(struct sr_rpc *rpc, const struct sr_rpc_options *options,
                           struct sr_err *err)
{
    SR_TRY(rpc_acceptor_open(&rpc->acceptor, rpc, options->listen, err));
    while (rpc->loop_count < options->loop_count) {
        struct rpc_loop *loop = &rpc->loops[rpc->loop_count];
        SR_TRY(rpc_loop_init(loop, rpc, err));
        loop->handshakes.slots = SR_PENDING_HANDSHAKES_MAX / options->loop_count;
        /* This counts only initialized loops, which are those that sr_rpc_free closes after a
         * failure. */
        rpc->loop_count++;
    }
    return rpc_acceptor_attach(&rpc->acceptor, &rpc->loops[0].uv, err);
}

int sr_rpc_open(const struct sr_rpc_options *options, struct sr_rpc **ret, struct sr_err *err)
{
    sr_check(options->loop_count >= 1 && options->loop_count <= SR_CLIENT_LOOPS_MAX);
    SR_AUTO_PTR(sr_rpc_free) struct sr_rpc *rpc = rpc_new(options);
    SR_TRY(sr_tls_server_new(options->tls, "h2,http/1.1,http/1.0", true, &rpc->tls, err));
    SR_TRY(open_components(rpc, options, err));
    *ret = SR_TAKE(rpc);
    return SR_OK;
}

int sr_rpc_open_console(struct sr_rpc *rpc, const struct sr_rpc_console_options *options,
                        struct sr_err *err)
{
    sr_check(!rpc->running && !rpc->is_admin && rpc->console.tls == NULL);
    SR_TRY(rpc_acceptor_open(&rpc->console.acceptor, rpc, options->listen, err));
    rpc->console.tls = sr_tls_console_new(rpc->tls, options->certificate_port);
    rpc->console.options = *options;
    /* With separate slots, anonymous browsers cannot evict the handshakes of applications. The
     * total stays the same, because file descriptors are reserved for it. */
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        struct rpc_loop *loop = &rpc->loops[i];
        loop->console_handshakes.slots = loop->handshakes.slots / 4;
        loop->handshakes.slots -= loop->console_handshakes.slots;
    }
    return rpc_acceptor_attach(&rpc->console.acceptor, &rpc->loops[0].uv, err);
}

int sr_rpc_open_admin(const struct sr_rpc_admin_options *options, struct sr_rpc **ret,
                      struct sr_err *err)
{
    const struct sr_rpc_options common = {.listen = options->listen, .loop_count = 1};
    SR_AUTO_PTR(sr_rpc_free) struct sr_rpc *rpc = rpc_new(&common);
    rpc->is_admin = true;
    rpc->page_policy = options->policy;
    if (options->tls != NULL) {
        SR_TRY(sr_tls_admin_new(options->tls, options->accepts_anonymous, &rpc->tls, err));
    }
    SR_TRY(open_components(rpc, &common, err));
    rpc->loops[0].handshakes.slots = options->connections_max;
    rpc->loops[0].handler = options->handler;
    *ret = SR_TAKE(rpc);
    return SR_OK;
}

struct sr_mailbox *sr_rpc_mailbox(struct sr_rpc *rpc, unsigned i)
{
    sr_check(i < rpc->loop_count);
    return &rpc->loops[i].mailbox;
}

unsigned sr_rpc_port(const struct sr_rpc *rpc)
{
    return rpc->acceptor.port;
}

void sr_rpc_set_handler(struct sr_rpc *rpc, unsigned i, const struct sr_rpc_handler *handler)
{
    sr_check(i < rpc->loop_count && !rpc->running);
    sr_check(handler->on_call != NULL && handler->on_cancel != NULL && handler->on_msg != NULL &&
             handler->on_tick != NULL);
    rpc->loops[i].handler = *handler;
}

static void *run_loop(void *arg)
{
    rpc_loop_run(arg);
    return NULL;
}

void sr_rpc_start(struct sr_rpc *rpc)
{
    sr_check(!rpc->running);
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        struct rpc_loop *loop = &rpc->loops[i];
        sr_check(loop->handler.on_tick != NULL);
        sr_check(sr_thread_start(&loop->thread, "sr-client-loop", run_loop, loop) == 0);
    }
    rpc->running = true;
}

void sr_rpc_drain(struct sr_rpc *rpc, unsigned timeout_ms)
{
    if (!rpc->running || rpc->drained) {
        return;
    }
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_ms * UINT64_C(1000000);
    rpc->drained = true;
    rpc->undrained = rpc->loop_count;
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        rpc_loop_post(&rpc->loops[i], &rpc->loops[i].drain_message);
    }
    pthread_mutex_lock(&rpc->drain_mutex);
    while (rpc->undrained > 0 && sr_clock_wait(&rpc->drain_cond, &rpc->drain_mutex, deadline_ns)) {
    }
    pthread_mutex_unlock(&rpc->drain_mutex);
}

void sr_rpc_stop(struct sr_rpc *rpc)
{
    if (!rpc->running) {
        return;
    }
    /* All loops get the command before the first is joined, so that their grace periods overlap. */
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        rpc_loop_post(&rpc->loops[i], &rpc->loops[i].stop_message);
    }
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        sr_check(pthread_join(rpc->loops[i].thread, NULL) == 0);
    }
    rpc->running = false;
}

void sr_rpc_set_connections_max(struct sr_rpc *rpc, size_t connections_max)
{
    atomic_store(&rpc->connections_max, sr_budget_cap(SR_BUDGET_CONNECTIONS, connections_max));
}

void sr_rpc_set_request_bytes_max(struct sr_rpc *rpc, size_t bytes)
{
    rpc->message_bytes_max = (uint32_t)bytes + (SR_MESSAGE_BYTES_MAX - SR_REQUEST_BYTES_MAX);
}

void sr_rpc_free(struct sr_rpc *rpc)
{
    if (rpc == NULL) {
        return;
    }
    sr_check(!rpc->running);
    rpc_close_acceptors(rpc);
    for (unsigned i = 0; i < rpc->loop_count; i++) {
        rpc_loop_close(&rpc->loops[i]);
    }
    sr_tls_free(rpc->console.tls);
    sr_tls_free(rpc->tls);
    rpc_metrics_close(&rpc->metrics);
    pthread_cond_destroy(&rpc->drain_cond);
    pthread_mutex_destroy(&rpc->drain_mutex);
    pthread_mutex_destroy(&rpc->proxies.mutex);
    sr_free(rpc);
}

const struct sr_rpc_metrics *sr_rpc_metrics(const struct sr_rpc *rpc)
{
    return &rpc->metrics;
}
