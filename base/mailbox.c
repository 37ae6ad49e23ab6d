/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the mailbox as a lock-free stack. Producers push with one atomic exchange; the
 * consumer takes the entire list and reverses it:
 *
 *    post ─► head ─► newest ─► ... ─► oldest        take ─► oldest ─► ... ─► newest
 */
#include "base/mailbox.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"

/* Wakeups that one iteration can defer. Further consumers are woken immediately. */
#define DEFERRED_BOXES_MAX 16

enum { WAITER_RUNNING, WAITER_SLEEPING, WAITER_SIGNALLED };

static _Thread_local struct {
    bool enabled;
    size_t count;
    struct sr_mailbox *boxes[DEFERRED_BOXES_MAX];
} deferred;

/* Uses a futex, because a waiter on a condition variable would wake only to block on its mutex. */
static void wake_waiter(void *arg)
{
    struct sr_mailbox *box = arg;
    if (atomic_exchange(&box->waiter, WAITER_SIGNALLED) == WAITER_SLEEPING) {
        (void)syscall(SYS_futex, &box->waiter, FUTEX_WAKE_PRIVATE, 1);
    }
}

static void wake_once(struct sr_mailbox *box)
{
    if (!atomic_exchange(&box->is_woken, true)) {
        box->wake(box->wake_arg);
    }
}

void sr_mailbox_init(struct sr_mailbox *box, void (*wake)(void *arg), void *wake_arg)
{
    atomic_init(&box->head, NULL);
    atomic_init(&box->count, 0);
    box->wake = wake == NULL ? wake_waiter : wake;
    box->wake_arg = wake == NULL ? box : wake_arg;
    atomic_init(&box->wake_threshold, 0);
    atomic_init(&box->is_woken, false);
    atomic_init(&box->waiter, WAITER_RUNNING);
}

void sr_mailbox_close(struct sr_mailbox *box)
{
    sr_check(atomic_load(&box->head) == NULL);
}

/* Push a chain whose @newest links down to @oldest. */
static void push_chain(struct sr_mailbox *box, struct sr_msg *newest, struct sr_msg *oldest,
                       size_t count)
{
    sr_check(newest != NULL && oldest != NULL);
    atomic_fetch_add_explicit(&box->count, count, memory_order_relaxed);
    struct sr_msg *head = atomic_load_explicit(&box->head, memory_order_relaxed);
    do {
        oldest->next = head;
    } while (!atomic_compare_exchange_weak(&box->head, &head, newest));
}

void sr_mailbox_post(struct sr_mailbox *box, struct sr_msg *msg)
{
    push_chain(box, msg, msg, 1);
    wake_once(box);
}

void sr_mailbox_post_deferred(struct sr_mailbox *box, struct sr_msg *msg)
{
    size_t at = 0;
    push_chain(box, msg, msg, 1);
    while (at < deferred.count && deferred.boxes[at] != box) {
        at++;
    }
    if (!deferred.enabled || at == DEFERRED_BOXES_MAX) {
        wake_once(box);
    } else if (at == deferred.count) {
        deferred.boxes[deferred.count++] = box;
    }
}

static void wake_if_enough(struct sr_mailbox *box)
{
    if (atomic_load(&box->head) != NULL &&
        atomic_load(&box->count) >= atomic_load(&box->wake_threshold)) {
        wake_once(box);
    }
}

void sr_mailbox_set_wake_threshold(struct sr_mailbox *box, size_t count)
{
    if (atomic_exchange(&box->wake_threshold, count) > count) {
        wake_if_enough(box); /* a producer may have flushed since the last take */
    }
}

void sr_mailbox_flush_wakeups(void)
{
    for (size_t i = 0; i < deferred.count; i++) {
        wake_if_enough(deferred.boxes[i]);
    }
    deferred.count = 0;
}

void sr_mailbox_defer_wakeups(bool enabled)
{
    sr_mailbox_flush_wakeups();
    deferred.enabled = enabled;
}

static struct sr_msg *reverse(struct sr_msg *list, size_t *ret_count)
{
    struct sr_msg *reversed = NULL;
    size_t count = 0;
    while (list != NULL) {
        struct sr_msg *next = list->next;
        list->next = reversed;
        reversed = list;
        list = next;
        count++;
    }
    *ret_count = count;
    return reversed;
}

void sr_mailbox_post_list(struct sr_mailbox *box, struct sr_msg *oldest)
{
    if (oldest == NULL) {
        return;
    }
    size_t count = 0;
    struct sr_msg *newest = reverse(oldest, &count);
    push_chain(box, newest, oldest, count);
    wake_once(box);
}

struct sr_msg *sr_mailbox_take(struct sr_mailbox *box)
{
    size_t count = 0;
    atomic_store(&box->is_woken, false); /* first, so that a later message wakes again */
    struct sr_msg *oldest = reverse(atomic_exchange(&box->head, NULL), &count);
    atomic_fetch_sub_explicit(&box->count, count, memory_order_relaxed);
    return oldest;
}

void sr_mailbox_wait(struct sr_mailbox *box, int64_t timeout_ms)
{
    sr_check(box->wake == wake_waiter); /* otherwise nothing would signal */
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t until_ns = timeout_ms < 0 ? UINT64_MAX : now_ns + (uint64_t)timeout_ms * 1000000u;
    /* A late producer may have signaled for a message that was already taken. Discard that
     * wakeup. */
    atomic_store(&box->is_woken, false);
    while (atomic_exchange(&box->waiter, WAITER_SLEEPING) != WAITER_SIGNALLED &&
           atomic_load(&box->head) == NULL && now_ns < until_ns) {
        struct timespec left = {.tv_sec = (time_t)((until_ns - now_ns) / 1000000000u),
                                .tv_nsec = (long)((until_ns - now_ns) % 1000000000u)};
        (void)syscall(SYS_futex, &box->waiter, FUTEX_WAIT_PRIVATE, WAITER_SLEEPING,
                      timeout_ms < 0 ? NULL : &left);
        now_ns = sr_clock_monotonic_ns();
    }
    (void)atomic_exchange(&box->waiter, WAITER_RUNNING);
}

void sr_mailbox_wake(struct sr_mailbox *box)
{
    box->wake(box->wake_arg);
}

size_t sr_mailbox_count(const struct sr_mailbox *box)
{
    return atomic_load_explicit(&box->count, memory_order_relaxed);
}
