/* SPDX-License-Identifier: Apache-2.0
 *
 * The one way for threads to talk: a bounded queue with many producers and one consumer.
 *
 * Messages embed a struct sr_msg; posting neither copies nor allocates. A message belongs to the
 * mailbox from a successful post until the consumer takes it. Messages of one producer come out
 * in the order in which they went in.
 *
 * The consumer is woken through @wake, once after each take. An event loop brings its own; a plain
 * thread sleeps in sr_mailbox_wait.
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

/* @count_max bounds what waits; @wake NULL means that the consumer uses sr_mailbox_wait. */
void sr_mailbox_init(struct sr_mailbox *box, size_t count_max, void (*wake)(void *arg),
                     void *wake_arg);
void sr_mailbox_close(struct sr_mailbox *box); /* must be empty */

/* Any thread. False when the bound is reached: the message stays the caller's. */
bool sr_mailbox_post(struct sr_mailbox *box, struct sr_msg *msg);
/* The same without the bound: for answers and shutdown, which must not be refused. There are never
 * more answers than requests, and those are bounded. */
void sr_mailbox_post_always(struct sr_mailbox *box, struct sr_msg *msg);
/* Post a whole list (linked by next, oldest first, NULL at the end) with one wake, without the
 * bound. */
void sr_mailbox_post_list(struct sr_mailbox *box, struct sr_msg *oldest);

/* As sr_mailbox_post_always. But on a thread that works in turns, the consumer is woken when the
 * turn ends: it finds all the mail of that turn, and does not take the processor from the producer
 * halfway. The mailbox must be there until then. */
void sr_mailbox_post_deferred(struct sr_mailbox *box, struct sr_msg *msg);
/* The calling thread works in turns from now on, or no longer. That ends a turn. */
void sr_mailbox_defer_wakeups(bool enabled);
/* Wake the consumers of what this thread has posted. It must call this before it sleeps. */
void sr_mailbox_flush_wakeups(void);

/* Consumer only: everything that waits, oldest first, linked by next; NULL if none. */
struct sr_msg *sr_mailbox_take(struct sr_mailbox *box);
/* Consumer only: from now on the end of a turn wakes it only when @count messages wait. It must
 * look for fewer by itself. */
void sr_mailbox_set_wake_threshold(struct sr_mailbox *box, size_t count);
/* Consumer only, with wake == NULL: block until something waits, sr_mailbox_wake is called, or
 * @timeout_ms (negative: no limit) has passed. */
void sr_mailbox_wait(struct sr_mailbox *box, int64_t timeout_ms);
/* Any thread: wake the consumer without a message. */
void sr_mailbox_wake(struct sr_mailbox *box);
/* Any thread: how many wait, approximately. */
size_t sr_mailbox_count(const struct sr_mailbox *box);

/* The struct of @type that embeds @msg as @member. */
#define sr_container(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#endif
