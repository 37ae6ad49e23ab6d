/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the descriptors on which a client's threads sleep. There are two epoll sets, because two
 * kinds of threads wait for different things:
 *
 *     outer ─┬─ ready       the dispatcher: the library's thread, or the application's event loop
 *            └─ inner ─┬─ timer, wake              a thread that is blocked in a call
 *                      └─ sockets and lookups
 *
 * The owner must serialize all functions except the two that wait.
 */
#ifndef SR_CLIENT_LIB_NET_POLLER_H
#define SR_CLIENT_LIB_NET_POLLER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>

struct poller {
    int inner;
    int outer; /* the descriptor of strongroom_fd */
    int timer;
    int wake;  /* eventfd: there is work */
    int ready; /* eventfd: there are completions */
    uint32_t tick_ms;
    bool is_woken; /* `wake` is readable */
    bool is_ready; /* `ready` is readable */
};

#define POLLER_CLOSED                                                                              \
    ((struct poller){.inner = -1, .outer = -1, .timer = -1, .wake = -1, .ready = -1})

/* Creates the descriptors. Returns false and sets errno on failure. Close @poller either way. */
bool poller_open(struct poller *poller);
void poller_close(struct poller *poller);
/* Adds, changes, or removes @fd in the inner set, as epoll_ctl does. Sets errno on failure. */
bool poller_control(struct poller *poller, int operation, int fd, uint32_t events);
/* Sets the period of the timer, which must be below a second. Does nothing if @poller is closed. */
void poller_set_tick(struct poller *poller, uint32_t tick_ms);
/* Sets whether the events of the inner set make the outer one readable. */
void poller_forward_inner(struct poller *poller, bool forwards);
/* Make `wake` and `ready` readable. */
void poller_raise_wake(struct poller *poller);
void poller_raise_ready(struct poller *poller);
/* Makes @fd, which is `timer`, `wake`, or `ready`, unreadable again. */
void poller_clear(struct poller *poller, int fd);
/* Waits for the inner set, as epoll_wait does. Each event has its descriptor in data.u64. */
int poller_wait_inner(const struct poller *poller, struct epoll_event *events, int capacity,
                      int timeout_ms);
/* Waits until the outer set is readable, or a signal arrives. */
void poller_wait_outer(const struct poller *poller);

#endif
