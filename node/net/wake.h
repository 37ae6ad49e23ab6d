/* SPDX-License-Identifier: Apache-2.0
 *
 * Wakes an event loop from another thread, like uv_async. Before libuv 1.45, a loop woken by
 * uv_async spins until the sender returns from its system call, often after having preempted that
 * sender.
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

/* Registers @on_wake with @loop. Returns false if the process is out of file descriptors. */
bool sr_wake_open(struct sr_wake *wake, uv_loop_t *loop, void (*on_wake)(void *arg), void *arg);
/* Wakes the loop; @wake is a struct sr_wake. The callback starts at least once after this call, and
 * sees the sender's earlier writes. Any thread. */
void sr_wake_send(void *wake);
/* Closes @wake. Call on the loop, after all senders have stopped. The loop must run once more
 * before @wake is freed. */
void sr_wake_close(struct sr_wake *wake);

#endif
