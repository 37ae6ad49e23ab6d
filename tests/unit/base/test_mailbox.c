/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests mailboxes: message order, capacity, and immediate and deferred wakeups.
 */
#include "tests/unit/cmocka.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/mailbox.h"
#include "tests/unit/clock.h"

#define PRODUCERS    4
#define PER_PRODUCER 50000

struct item {
    struct sr_msg msg;
    unsigned producer;
    unsigned number;
};

static void count_wakes(void *arg)
{
    ++*(unsigned *)arg;
}

static void messages_arrive_in_order_with_one_wakeup(void **state)
{
    (void)state;
    unsigned wakes = 0;
    struct sr_mailbox box;
    struct item items[3] = {{.number = 0}, {.number = 1}, {.number = 2}};
    sr_mailbox_init(&box, count_wakes, &wakes);
    sr_mailbox_post(&box, &items[0].msg);
    sr_mailbox_post(&box, &items[1].msg);
    sr_mailbox_post(&box, &items[2].msg);
    assert_int_equal(wakes, 1);
    assert_int_equal(sr_mailbox_count(&box), 3);
    unsigned number = 0;
    for (struct sr_msg *msg = sr_mailbox_take(&box); msg != NULL; msg = msg->next) {
        assert_int_equal(sr_container(msg, struct item, msg)->number, number++);
    }
    assert_int_equal(number, 3);
    assert_int_equal(sr_mailbox_count(&box), 0);
    assert_null(sr_mailbox_take(&box));
    sr_mailbox_close(&box);
}

static void deferred_posts_wake_at_flush_and_do_not_delay_others(void **state)
{
    (void)state;
    unsigned wakes = 0;
    struct sr_mailbox box;
    struct sr_msg msg[2];
    sr_mailbox_init(&box, count_wakes, &wakes);
    sr_mailbox_defer_wakeups(true);
    sr_mailbox_post_deferred(&box, &msg[0]);
    sr_mailbox_post_deferred(&box, &msg[1]);
    assert_int_equal(wakes, 0);
    sr_mailbox_flush_wakeups();
    assert_int_equal(wakes, 1);
    assert_ptr_equal(sr_mailbox_take(&box)->next, &msg[1]);

    sr_mailbox_post_deferred(&box, &msg[0]);
    sr_mailbox_post(&box, &msg[1]);
    assert_int_equal(wakes, 2);
    assert_non_null(sr_mailbox_take(&box));
    sr_mailbox_defer_wakeups(false);
    assert_int_equal(wakes, 2); /* no wakeup is pending */

    sr_mailbox_post_deferred(&box, &msg[0]);
    assert_int_equal(wakes, 3);
    assert_non_null(sr_mailbox_take(&box));
    sr_mailbox_close(&box);
}

static void a_wake_threshold_delays_the_wakeup(void **state)
{
    (void)state;
    unsigned wakes = 0;
    struct sr_mailbox box;
    struct sr_msg msg[2];
    sr_mailbox_init(&box, count_wakes, &wakes);
    sr_mailbox_defer_wakeups(true);
    sr_mailbox_set_wake_threshold(&box, 2);
    for (unsigned i = 0; i < 2; i++) {
        sr_mailbox_post_deferred(&box, &msg[i]);
        sr_mailbox_flush_wakeups();
        assert_int_equal(wakes, i);
    }
    assert_non_null(sr_mailbox_take(&box));
    sr_mailbox_post_deferred(&box, &msg[0]);
    sr_mailbox_defer_wakeups(false);
    assert_int_equal(wakes, 1);
    sr_mailbox_set_wake_threshold(&box, 0);
    assert_int_equal(wakes, 2);
    assert_non_null(sr_mailbox_take(&box));
    sr_mailbox_close(&box);
}

static void a_posted_list_is_appended_in_order(void **state)
{
    (void)state;
    unsigned wakes = 0;
    struct sr_mailbox box;
    struct item items[4] = {{.number = 0}, {.number = 1}, {.number = 2}, {.number = 3}};
    sr_mailbox_init(&box, count_wakes, &wakes);
    sr_mailbox_post(&box, &items[0].msg);
    items[1].msg.next = &items[2].msg;
    items[2].msg.next = &items[3].msg;
    items[3].msg.next = NULL;
    sr_mailbox_post_list(&box, &items[1].msg);
    sr_mailbox_post_list(&box, NULL);
    unsigned number = 0;
    for (struct sr_msg *msg = sr_mailbox_take(&box); msg != NULL; msg = msg->next) {
        assert_int_equal(sr_container(msg, struct item, msg)->number, number++);
    }
    assert_int_equal(number, 4);
    sr_mailbox_close(&box);
}

struct producer {
    struct sr_mailbox *box;
    unsigned id;
};

static void *produce(void *arg)
{
    struct producer *producer = arg;
    for (unsigned i = 0; i < PER_PRODUCER; i++) {
        struct item *item = sr_alloc(sizeof(*item));
        item->producer = producer->id;
        item->number = i;
        sr_mailbox_post(producer->box, &item->msg);
    }
    return NULL;
}

static void many_threads_lose_nothing_and_keep_their_order(void **state)
{
    (void)state;
    struct sr_mailbox box;
    pthread_t threads[PRODUCERS];
    struct producer producers[PRODUCERS];
    unsigned next[PRODUCERS] = {0};
    sr_mailbox_init(&box, NULL, NULL);
    for (unsigned i = 0; i < PRODUCERS; i++) {
        producers[i] = (struct producer){&box, i};
        assert_int_equal(pthread_create(&threads[i], NULL, produce, &producers[i]), 0);
    }
    unsigned total = 0;
    while (total < PRODUCERS * PER_PRODUCER) {
        sr_mailbox_wait(&box, -1);
        struct sr_msg *msg = sr_mailbox_take(&box);
        while (msg != NULL) {
            struct item *item = sr_container(msg, struct item, msg);
            msg = msg->next;
            assert_int_equal(item->number, next[item->producer]++);
            total++;
            sr_free(item);
        }
    }
    for (unsigned i = 0; i < PRODUCERS; i++) {
        pthread_join(threads[i], NULL);
    }
    sr_mailbox_close(&box);
}

static void a_wakeup_interrupts_a_wait_without_a_message(void **state)
{
    (void)state;
    struct sr_mailbox box;
    sr_mailbox_init(&box, NULL, NULL);
    sr_mailbox_wake(&box);
    sr_mailbox_wait(&box, -1); /* would hang without the wakeup */
    uint64_t began_ms = test_clock_ms();
    test_clock_run();
    sr_mailbox_wait(&box, 1); /* the wakeup is consumed, so this times out */
    test_clock_stop();
    assert_true(test_clock_ms() > began_ms);
    assert_null(sr_mailbox_take(&box));
    sr_mailbox_close(&box);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_arrive_in_order_with_one_wakeup),
        cmocka_unit_test(deferred_posts_wake_at_flush_and_do_not_delay_others),
        cmocka_unit_test(a_wake_threshold_delays_the_wakeup),
        cmocka_unit_test(a_posted_list_is_appended_in_order),
        cmocka_unit_test(many_threads_lose_nothing_and_keep_their_order),
        cmocka_unit_test(a_wakeup_interrupts_a_wait_without_a_message),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
