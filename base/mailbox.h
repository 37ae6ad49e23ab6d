/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes messages between threads through a bounded multi-producer, single-consumer queue.
 *
 * Messages embed a struct sr_msg; posting neither copies nor allocates. The mailbox owns a message
 * from a successful post until the consumer takes it. Each producer's messages arrive in order.
 *
 * The consumer is woken through @wake, at most once after each take. An event loop supplies its own
 * callback; a plain thread sleeps in sr_mailbox_wait.
 */
#ifndef SR_BASE_MAILBOX_H
#define SR_BASE_MAILBOX_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sr_msg {
    struct sr_msg *next;
};

struct sr_mailbox {
    _Atomic(struct sr_msg *) head; /* newest first */
    atomic_size_t count;
    size_t count_max;
    void (*wake)(void *arg);
    void *wake_arg;
    atomic_size_t wake_threshold;
    atomic_bool is_woken; /* since the last take */
    atomic_int waiter;    /* for sr_mailbox_wait only: a futex */
};

/* Initializes @box. @count_max bounds the queue. If @wake is NULL, the consumer uses
 * sr_mailbox_wait. */
void sr_mailbox_init(struct sr_mailbox *box, size_t count_max, void (*wake)(void *arg),
                     void *wake_arg);
void sr_mailbox_close(struct sr_mailbox *box); /* must be empty */

/* Posts @msg from any thread. Returns false if the queue is full; the caller then keeps @msg. */
bool sr_mailbox_post(struct sr_mailbox *box, struct sr_msg *msg);
/* Posts without checking the bound. Use it for responses and shutdown, which must not fail;
 * responses are bounded by the number of requests. */
void sr_mailbox_post_always(struct sr_mailbox *box, struct sr_msg *msg);
/* Posts a NULL-terminated list, oldest first, with one wakeup and without checking the bound. */
void sr_mailbox_post_list(struct sr_mailbox *box, struct sr_msg *oldest);

/* Like sr_mailbox_post_always, but if this thread defers wakeups, the consumer is woken at the end
 * of the iteration. It then receives the entire batch and does not preempt the producer. The
 * mailbox must stay valid until then. */
void sr_mailbox_post_deferred(struct sr_mailbox *box, struct sr_msg *msg);
/* Enables or disables deferred wakeups for the calling thread, and flushes pending ones. */
void sr_mailbox_defer_wakeups(bool enabled);
/* Sends this thread's deferred wakeups. The thread must call this before it sleeps. */
void sr_mailbox_flush_wakeups(void);

/* Consumer only: takes all queued messages, oldest first, linked by next. NULL if there are
 * none. */
struct sr_msg *sr_mailbox_take(struct sr_mailbox *box);
/* Consumer only: suppresses deferred wakeups until @count messages are queued. The consumer must
 * poll for fewer. */
void sr_mailbox_set_wake_threshold(struct sr_mailbox *box, size_t count);
/* Consumer only, with wake == NULL: blocks until a message is queued, sr_mailbox_wake is called, or
 * @timeout_ms (negative: no limit) has elapsed. */
void sr_mailbox_wait(struct sr_mailbox *box, int64_t timeout_ms);
/* Any thread: wake the consumer without a message. */
void sr_mailbox_wake(struct sr_mailbox *box);
/* Any thread: returns the approximate number of queued messages. */
size_t sr_mailbox_count(const struct sr_mailbox *box);

/* The struct of @type that embeds @msg as @member. */
#define sr_container(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#endif
