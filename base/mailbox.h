/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes messages between threads through a multi-producer, single-consumer queue. It has no limit:
 * each producer bounds its messages, for example to one for each open call.
 *
 * Messages embed a struct sr_msg; posting neither copies nor allocates. The mailbox owns a message
 * from a post until the consumer takes it. Each producer's messages arrive in order.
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
    void (*wake)(void *arg);
    void *wake_arg;
    atomic_size_t wake_threshold;
    atomic_bool is_woken; /* since the last take */
    atomic_int waiter;    /* for sr_mailbox_wait only: a futex */
};

/* Initializes @box. If @wake is NULL, the consumer uses
 * sr_mailbox_wait. */
void sr_mailbox_init(struct sr_mailbox *box, void (*wake)(void *arg), void *wake_arg);
void sr_mailbox_close(struct sr_mailbox *box); /* must be empty */

/* Posts @msg from any thread. */
void sr_mailbox_post(struct sr_mailbox *box, struct sr_msg *msg);
/* Posts a NULL-terminated list, oldest first, with one wakeup. */
void sr_mailbox_post_list(struct sr_mailbox *box, struct sr_msg *oldest);

/* Like sr_mailbox_post, but if this thread defers wakeups, the consumer is woken at the end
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
