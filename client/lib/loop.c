/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the event loop. An iteration reads all sockets, then checks timeouts, then sends queued
 * requests with one write per node. Reading first ensures that no node appears unresponsive after
 * this process was paused.
 *
 * Timeouts use a periodic tick instead of a timer heap, so a call that completes in time needs no
 * timer.
 */
#include "client/lib/loop.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/thread.h"
#include "client/lib/replacement.h"
#include "client/lib/routing.h"

#define TICK_BUSY_MS 10
#define TICK_IDLE_MS 100
#define EVENTS_MAX   (CLIENT_ENDPOINTS_MAX + 2)

struct waiter {
    struct sr_list link;
    pthread_cond_t cond;
};

static bool poll_in(int poller, int operation, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.u64 = (uint64_t)fd};
    return epoll_ctl(poller, operation, fd, &event) == 0;
}

bool loop_poll(struct strongroom *client, int operation, int fd, uint32_t events)
{
    return poll_in(client->poller, operation, fd, events);
}

static void raise_flag(int fd, bool *is_raised)
{
    if (!*is_raised) {
        *is_raised = eventfd_write(fd, 1) == 0;
    }
}

static void drain(int fd)
{
    eventfd_t count = 0;
    (void)eventfd_read(fd, &count);
}

/* ---- Time ---- */

static void set_tick(struct strongroom *client, uint32_t tick_ms)
{
    if (client->tick_ms != tick_ms && !client->is_closed) {
        struct timespec period = {.tv_nsec = (long)tick_ms * 1000000};
        sr_check(timerfd_settime(client->timer, 0, &(struct itimerspec){period, period}, NULL) ==
                 0);
        client->tick_ms = tick_ms;
    }
}

void loop_use_fast_tick(struct strongroom *client)
{
    set_tick(client, TICK_BUSY_MS);
}

static void tick(struct strongroom *client)
{
    uint64_t soon_ms = client->now_ms + 2 * TICK_IDLE_MS;
    bool is_busy = client->now_ms < client->alert_until_ms;
    sr_list_each (at, &client->active) {
        struct call *call = sr_container(at, struct call, active);
        bool is_parked = call->state == CALL_PARKED;
        is_busy |= call->deadline_ms < soon_ms ||
                   (!call->is_background && (!is_parked || call->wake_ms < soon_ms));
        if (client->now_ms >= call->deadline_ms) {
            routing_fail(call, STRONGROOM_TIMEOUT, "deadline exceeded");
        } else if (is_parked && client->now_ms >= call->wake_ms) {
            call_finish(call);
        }
    }
    set_tick(client, is_busy ? TICK_BUSY_MS : TICK_IDLE_MS);
    replacement_tick(client);
    routing_tick(client);
}

/* ---- Iterations ---- */

void loop_run_background(struct strongroom *client)
{
    while (!sr_list_is_empty(&client->background_calls)) {
        struct call *call = call_of(client->background_calls.next);
        if (call_advance(call)) {
            call_drop(call);
        }
    }
}

static void run_pending(struct strongroom *client)
{
    while (client->has_work) {
        client_read_clock(client);
        loop_run_background(client);
        routing_send(client);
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
    for (int i = 0; i < count; i++) {
        int fd = (int)events[i].data.u64;
        if (fd == client->timer || fd == client->wake) {
            drain(fd);
            is_tick |= fd == client->timer;
            client->is_woken &= fd != client->wake;
        } else {
            endpoint_on_event(client, fd);
        }
    }
    if (is_tick) {
        loop_run_background(client);
        tick(client);
    }
    client->has_work = true;
    run_pending(client);
}

void loop_deliver(struct call *call)
{
    struct strongroom *client = call->client;
    if (call->is_background) {
        sr_list_append(&client->background_calls, &call->link);
        client->has_work = true;
    } else if (call->done != NULL) {
        sr_list_append(&client->completions, &call->link);
    } else if (call->waiter != NULL) {
        client->has_work |= call->waiter == client->driver;
        pthread_cond_signal(&call->waiter->cond);
    }
}

void loop_notify(struct strongroom *client)
{
    if (client->is_closed) {
        return;
    }
    if (client->has_work && (client->driver != NULL || !client->is_dispatching)) {
        raise_flag(client->wake, &client->is_woken);
    }
    if (!client->is_dispatching && !sr_list_is_empty(&client->completions)) {
        raise_flag(client->ready, &client->is_ready);
    }
}

/* ---- Threads that wait ---- */

static void drive(struct call *call)
{
    struct strongroom *client = call->client;
    run_pending(client);
    if (call->state == CALL_READY) {
        return;
    }
    struct epoll_event events[EVENTS_MAX];
    client->driver = call->waiter;
    client_unlock(client);
    int count = epoll_wait(client->poller, events, EVENTS_MAX, -1);
    client_lock(client);
    client->driver = NULL;
    run_iteration(client, events, count);
}

void loop_wait(struct call *call)
{
    struct strongroom *client = call->client;
    if (call->state == CALL_READY) {
        return;
    }
    struct waiter waiter = {.cond = PTHREAD_COND_INITIALIZER};
    if (sr_list_is_empty(&client->waiters)) { /* do not wake the poller of strongroom_fd */
        sr_check(poll_in(client->outer, EPOLL_CTL_MOD, client->poller, 0));
    }
    sr_list_init(&waiter.link);
    sr_list_append(&client->waiters, &waiter.link);
    call->waiter = &waiter;
    while (call->state != CALL_READY) {
        if (client->driver == NULL) {
            drive(call);
        } else {
            loop_notify(client);
            pthread_cond_wait(&waiter.cond, &client->mutex);
        }
    }
    call->waiter = NULL;
    sr_list_remove(&waiter.link);
    pthread_cond_destroy(&waiter.cond);
    if (sr_list_is_empty(&client->waiters)) {
        sr_check(poll_in(client->outer, EPOLL_CTL_MOD, client->poller, EPOLLIN));
    } else if (client->driver == NULL) {
        pthread_cond_signal(&sr_container(client->waiters.previous, struct waiter, link)->cond);
    }
}

/* ---- Completions ---- */

/* Runs only completions that are already ready, so that a chain of them cannot starve the loop. */
static void run_completions(struct strongroom *client)
{
    struct sr_list end;
    sr_list_init(&end);
    sr_list_append(&client->completions, &end);
    while (client->completions.next != &end) {
        struct call *call = call_of(client->completions.next);
        if (call_advance(call)) {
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
    if (client->is_dispatching) {
        return;
    }
    client->is_dispatching = true;
    client->dispatcher = pthread_self();
    if (client->is_ready) {
        drain(client->ready);
        client->is_ready = false;
    }
    if (client->driver == NULL) {
        struct epoll_event events[EVENTS_MAX];
        run_iteration(client, events, epoll_wait(client->poller, events, EVENTS_MAX, 0));
    }
    run_completions(client);
    if (client->driver == NULL) {
        run_pending(client);
    }
    client->is_dispatching = false;
}

void strongroom_dispatch(struct strongroom *client)
{
    client_lock(client);
    dispatch(client);
    client_unlock(client);
}

int strongroom_fd(const struct strongroom *client)
{
    return client->outer;
}

/* ---- Startup and shutdown ---- */

static void *run_thread(void *arg)
{
    struct strongroom *client = arg;
    client_lock(client);
    while (client->has_thread) {
        client_unlock(client);
        (void)epoll_wait(client->outer, &(struct epoll_event){0}, 1, -1);
        client_lock(client);
        dispatch(client);
    }
    client_unlock(client);
    return NULL;
}

bool loop_open(struct strongroom *client, bool has_thread)
{
    client->poller = epoll_create1(EPOLL_CLOEXEC);
    client->outer = epoll_create1(EPOLL_CLOEXEC);
    client->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    client->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    client->ready = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (client->ready < 0 || !poll_in(client->poller, EPOLL_CTL_ADD, client->timer, EPOLLIN) ||
        !poll_in(client->poller, EPOLL_CTL_ADD, client->wake, EPOLLIN) ||
        !poll_in(client->outer, EPOLL_CTL_ADD, client->poller, EPOLLIN) ||
        !poll_in(client->outer, EPOLL_CTL_ADD, client->ready, EPOLLIN)) {
        return false;
    }
    loop_use_fast_tick(client);
    errno = has_thread ? sr_thread_start(&client->thread, "strongroom", run_thread, client) : 0;
    client->has_thread = has_thread && errno == 0;
    return errno == 0;
}

void loop_stop_thread(struct strongroom *client)
{
    if (client->has_thread) {
        sr_check(!pthread_equal(client->thread, pthread_self())); /* closed from a completion */
        client->has_thread = false;
        raise_flag(client->ready, &client->is_ready);
        client_unlock(client);
        pthread_join(client->thread, NULL);
        client_lock(client);
    }
}

void loop_close(struct strongroom *client)
{
    const int fds[] = {client->outer, client->poller, client->timer, client->wake, client->ready};
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
}
