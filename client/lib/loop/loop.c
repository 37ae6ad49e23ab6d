/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the event loop (decision 0054). An iteration:
 *
 * 1. reads all sockets that have events;
 * 2. if the timer has fired, checks deadlines, the cluster's identity, and the health of the nodes;
 * 3. runs the steps of background calls, and sends queued requests with one write per node.
 *
 * Reading first ensures that no node appears unresponsive after this process was paused. Timeouts
 * use a periodic tick instead of a timer heap, so a call that completes in time needs no timer.
 *
 * Threads take two roles, and each role has at most one thread at a time:
 *
 * - The driver is a thread that is blocked in a call. It sleeps on the poller, and runs iterations
 *   for everyone. Other blocked threads sleep on their own condition variables, and one of them
 *   takes over when the driver's call is ready.
 * - The dispatcher is the library's thread, or the application's in strongroom_dispatch. It runs
 *   the completions, and also iterations while there is no driver.
 *
 * Invariants:
 * 1. An iteration holds the mutex from start to end, and runs none of the application's code.
 * 2. While a driver sleeps, no other thread runs an iteration. That could consume the event that
 *    the driver is waiting for.
 * 3. A completion runs without the mutex, so it may make calls.
 */
#include "client/lib/loop/loop.h"

#include <errno.h>

#include "base/thread.h"
#include "client/lib/cluster/failover.h"
#include "client/lib/cluster/login.h"
#include "client/lib/cluster/probe.h"
#include "client/lib/cluster/renewal.h"
#include "client/lib/cluster/replacement.h"
#include "client/lib/cluster/routing.h"
#include "client/lib/core/result.h"
#include "client/lib/rpc/endpoint.h"

#define EVENTS_MAX (CLIENT_ENDPOINTS_MAX + 2) /* the timer and `wake` are the others */

/* ---- Time ---- */

static void tick(struct strongroom *client)
{
    /* Anything that is due within two slow ticks needs fast ones now, or it would be late. */
    uint64_t soon_ms = client->now_ms + 2 * CLIENT_TICK_IDLE_MS;
    bool is_busy = client->now_ms < client->alert_until_ms;
    sr_list_each (at, &client->active) {
        struct call *call = sr_container(at, struct call, active);
        sr_check(call->state != CALL_HELD && call->state != CALL_READY);
        bool is_parked = call->state == CALL_PARKED;
        is_busy |= call->deadline_ms < soon_ms ||
                   (!call->is_background && (!is_parked || call->wake_ms < soon_ms));
        if (client->now_ms >= call->deadline_ms) {
            routing_fail(call, STRONGROOM_TIMEOUT, "deadline exceeded");
        } else if (is_parked && client->now_ms >= call->wake_ms) {
            call_finish(call);
        }
    }
    poller_set_tick(&client->poller, is_busy ? CLIENT_TICK_BUSY_MS : CLIENT_TICK_IDLE_MS);
    replacement_tick(client);
    failover_tick(client);
}

/* ---- Iterations ---- */

void loop_run_background(struct strongroom *client)
{
    while (!sr_list_is_empty(&client->background_calls)) {
        struct call *call = call_of(client->background_calls.next);
        sr_check(call->is_background);
        if (call_advance(call)) {
            call_drop(call);
        }
    }
}

static void run_pending(struct strongroom *client)
{
    sr_check(client->driver == NULL);
    while (client->has_work) {
        client_read_clock(client);
        loop_run_background(client);
        login_begin(client);
        renewal_tick(client);
        routing_send(client);
        /* Routing may have failed background calls, and a flush can close a connection and requeue
         * its calls. Both need another round. Calls that wait for a free stream do not, or this
         * would spin. */
        client->has_work = !sr_list_is_empty(&client->background_calls);
        for (size_t i = 0; i < client->endpoint_count; i++) {
            endpoint_flush(client->endpoints[i]);
        }
    }
}

static void run_iteration(struct strongroom *client, const struct epoll_event *events, int count)
{
    bool is_tick = false;
    client_read_clock(client);
    /* @count is -1 if a signal has interrupted the wait. */
    for (int i = 0; i < count; i++) {
        int fd = (int)events[i].data.u64;
        if (fd == client->poller.timer || fd == client->poller.wake) {
            poller_clear(&client->poller, fd);
            is_tick |= fd == client->poller.timer;
        } else {
            struct endpoint *connected = endpoint_on_event(client, fd);
            if (connected != NULL) {
                probe_tick(connected);
            }
        }
    }
    if (is_tick) {
        /* The tick must assess the nodes by the probes that have just arrived. */
        loop_run_background(client);
        tick(client);
    }
    /* A response may have freed a stream for a queued call, and a read may have queued frames. */
    client->has_work = true;
    run_pending(client);
}

/* ---- Threads that wait ---- */

static void drive(struct call *call)
{
    sr_check(call->waiter != NULL);
    struct strongroom *client = call->client;
    run_pending(client);
    /* The call may have failed without being sent, and then no event would follow. */
    if (call->state == CALL_READY) {
        return;
    }
    struct epoll_event events[EVENTS_MAX];
    client->driver = call->waiter;
    client_unlock(client);
    int count = poller_wait_inner(&client->poller, events, EVENTS_MAX, -1);
    client_lock(client);
    sr_check(client->driver == call->waiter);
    client->driver = NULL;
    run_iteration(client, events, count);
}

/* Waits until @call is ready, releasing the mutex meanwhile. */
static void wait_until_ready(struct call *call)
{
    struct strongroom *client = call->client;
    sr_check(call->state != CALL_HELD && call->waiter == NULL);
    if (call->state == CALL_READY) {
        return;
    }
    struct waiter waiter = {.cond = PTHREAD_COND_INITIALIZER};
    if (sr_list_is_empty(&client->waiters)) { /* do not wake the poller of strongroom_fd */
        poller_forward_inner(&client->poller, false);
    }
    sr_list_init(&waiter.link);
    sr_list_append(&client->waiters, &waiter.link);
    call->waiter = &waiter;
    while (call->state != CALL_READY) {
        if (client->driver == NULL) {
            drive(call);
        } else {
            /* pthread_cond_wait releases the mutex without client_unlock, so the driver would not
             * learn that this call is queued. */
            client_notify(client);
            pthread_cond_wait(&waiter.cond, &client->mutex);
        }
    }
    call->waiter = NULL;
    sr_list_remove(&waiter.link);
    pthread_cond_destroy(&waiter.cond);
    if (sr_list_is_empty(&client->waiters)) {
        poller_forward_inner(&client->poller, true);
    } else if (client->driver == NULL) {
        /* Without a new driver, no thread would read the responses for the remaining threads. */
        pthread_cond_signal(&sr_container(client->waiters.previous, struct waiter, link)->cond);
    }
}

void loop_run_call(struct call *call)
{
    sr_check(!call->is_background && call->done == NULL);
    do {
        wait_until_ready(call);
    } while (!call_advance(call));
    result_explain(call);
}

/* ---- Completions ---- */

/* Runs only completions that are already ready, so that a chain of them cannot starve the loop. */
static void run_completions(struct strongroom *client)
{
    sr_check(client->is_dispatching);
    struct sr_list end;
    sr_list_init(&end);
    sr_list_append(&client->completions, &end);
    while (client->completions.next != &end) {
        struct call *call = call_of(client->completions.next);
        sr_check(call->done != NULL);
        if (call_advance(call)) {
            result_explain(call);
            client_unlock(client);
            call->done(call->arg, &call->result);
            client_lock(client);
            call_release(call);
        }
    }
    sr_list_remove(&end);
}

static void dispatch(struct strongroom *client)
{
    /* This is a second thread, or a completion that calls strongroom_dispatch. Completions run one
     * at a time. */
    if (client->is_dispatching) {
        return;
    }
    client->is_dispatching = true;
    client->dispatcher = pthread_self();
    if (client->poller.is_ready) {
        poller_clear(&client->poller, client->poller.ready);
    }
    if (client->driver == NULL) {
        struct epoll_event events[EVENTS_MAX];
        run_iteration(client, events, poller_wait_inner(&client->poller, events, EVENTS_MAX, 0));
    }
    run_completions(client);
    /* This sends the calls that the completions have made. A driver may have come or gone
     * meanwhile. */
    if (client->driver == NULL) {
        run_pending(client);
    }
    client->is_dispatching = false;
}

void strongroom_dispatch(struct strongroom *client)
{
    if (client == NULL) {
        return;
    }
    client_lock(client);
    dispatch(client);
    client_unlock(client);
}

int strongroom_fd(const struct strongroom *client)
{
    return client != NULL ? client->poller.outer : -1;
}

/* ---- Startup and shutdown ---- */

static void *run_thread(void *arg)
{
    struct strongroom *client = arg;
    client_lock(client);
    while (client->has_thread) {
        client_unlock(client);
        poller_wait_outer(&client->poller);
        client_lock(client);
        dispatch(client);
    }
    client_unlock(client);
    return NULL;
}

bool loop_open(struct strongroom *client, bool has_thread)
{
    if (!poller_open(&client->poller)) {
        return false;
    }
    client_use_fast_tick(client);
    /* The thread first waits for the mutex, and so sees has_thread set. */
    errno = has_thread ? sr_thread_start(&client->thread, "strongroom", run_thread, client) : 0;
    client->has_thread = has_thread && errno == 0;
    return errno == 0;
}

void loop_stop_thread(struct strongroom *client)
{
    if (client->has_thread) {
        sr_check(!pthread_equal(client->thread, pthread_self())); /* closed from a completion */
        client->has_thread = false;
        poller_raise_ready(&client->poller);
        client_unlock(client);
        pthread_join(client->thread, NULL);
        client_lock(client);
    }
}
