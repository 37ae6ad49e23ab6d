/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the poller. Each eventfd has a flag that mirrors it, so that many calls between two
 * iterations cost one system call, and not one each.
 *
 * All descriptors are level-triggered. An event that a thread has fetched may be stale by the time
 * it has the mutex again, so handlers must tolerate a descriptor that has nothing to read.
 */
#include "client/lib/net/poller.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/check.h"

static bool poll_in(int poller, int operation, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.u64 = (uint64_t)fd};
    return epoll_ctl(poller, operation, fd, &event) == 0;
}

bool poller_open(struct poller *poller)
{
    sr_check(poller->inner < 0);
    poller->inner = epoll_create1(EPOLL_CLOEXEC);
    poller->outer = epoll_create1(EPOLL_CLOEXEC);
    poller->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    poller->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    poller->ready = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    /* epoll_ctl rejects any descriptor that is missing. Testing the last one first keeps EMFILE in
     * errno. */
    return poller->ready >= 0 && poll_in(poller->inner, EPOLL_CTL_ADD, poller->timer, EPOLLIN) &&
           poll_in(poller->inner, EPOLL_CTL_ADD, poller->wake, EPOLLIN) &&
           poll_in(poller->outer, EPOLL_CTL_ADD, poller->inner, EPOLLIN) &&
           poll_in(poller->outer, EPOLL_CTL_ADD, poller->ready, EPOLLIN);
}

void poller_close(struct poller *poller)
{
    const int fds[] = {poller->outer, poller->inner, poller->timer, poller->wake, poller->ready};
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
    /* Streams and results can outlive this, and the application may reuse the numbers. */
    *poller = POLLER_CLOSED;
}

bool poller_control(struct poller *poller, int operation, int fd, uint32_t events)
{
    return poll_in(poller->inner, operation, fd, events);
}

void poller_set_tick(struct poller *poller, uint32_t tick_ms)
{
    sr_check(tick_ms > 0 && tick_ms < 1000);
    /* Setting the same period again would restart it, so frequent calls would prevent all ticks. */
    if (poller->tick_ms != tick_ms && poller->timer >= 0) {
        struct timespec period = {.tv_nsec = (long)tick_ms * 1000000};
        sr_check(timerfd_settime(poller->timer, 0, &(struct itimerspec){period, period}, NULL) ==
                 0);
        poller->tick_ms = tick_ms;
    }
}

void poller_forward_inner(struct poller *poller, bool forwards)
{
    /* Unlike removing and adding it, a change allocates nothing, and so cannot fail. */
    sr_check(poll_in(poller->outer, EPOLL_CTL_MOD, poller->inner, forwards ? EPOLLIN : 0));
}

static void raise_flag(int fd, bool *is_raised)
{
    if (!*is_raised) {
        *is_raised = eventfd_write(fd, 1) == 0;
    }
}

void poller_raise_wake(struct poller *poller)
{
    raise_flag(poller->wake, &poller->is_woken);
}

void poller_raise_ready(struct poller *poller)
{
    raise_flag(poller->ready, &poller->is_ready);
}

void poller_clear(struct poller *poller, int fd)
{
    sr_check(fd == poller->timer || fd == poller->wake || fd == poller->ready);
    eventfd_t count = 0; /* a timerfd is read in the same way */
    (void)eventfd_read(fd, &count);
    poller->is_woken &= fd != poller->wake;
    poller->is_ready &= fd != poller->ready;
}

int poller_wait_inner(const struct poller *poller, struct epoll_event *events, int capacity,
                      int timeout_ms)
{
    return epoll_wait(poller->inner, events, capacity, timeout_ms);
}

void poller_wait_outer(const struct poller *poller)
{
    (void)epoll_wait(poller->outer, &(struct epoll_event){0}, 1, -1);
}
