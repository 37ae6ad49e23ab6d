/* SPDX-License-Identifier: Apache-2.0
 *
 * Wakes an event loop from another thread, as uv_async does. Before libuv 1.45, a loop that is
 * woken by uv_async spins until the sender has returned from its system call. It has often just
 * taken the processor from that very sender.
 */
#ifndef SR_NODE_NET_WAKE_H
#define SR_NODE_NET_WAKE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

struct sr_wake {
    uv_poll_t poll;
    int fd;
    atomic_bool is_sent;
    void (*on_wake)(void *arg);
    void *arg;
};

/* @loop will call @on_wake. False: there are too few file descriptors. */
bool sr_wake_open(struct sr_wake *wake, uv_loop_t *loop, void (*on_wake)(void *arg), void *arg);
/* Any thread; @wake is a struct sr_wake. The callback begins at least once after this, and sees
 * what the sender wrote before. */
void sr_wake_send(void *wake);
/* On the loop, when nobody sends any more. The loop must run once more before @wake is freed. */
void sr_wake_close(struct sr_wake *wake);

#endif
