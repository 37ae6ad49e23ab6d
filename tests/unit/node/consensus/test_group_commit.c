/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests when group commit delays an entry to wait for more commands.
 */
#include "tests/unit/cmocka.h"

#include "node/consensus/core/group_commit.h"

#define DELAY_NS 1000

/* @count clients have written together, and have their responses. */
static struct sr_group_commit after_a_group_of(size_t count)
{
    struct sr_group_commit gather = {.delay_ns = DELAY_NS};
    sr_group_commit_add(&gather, count, count, 0);
    assert_int_equal(sr_group_commit_missing(&gather, 0), 0);
    sr_group_commit_submitted(&gather);
    sr_group_commit_committed(&gather, count, 0);
    return gather;
}

static void few_clients_never_wait(void **state)
{
    (void)state;
    for (size_t count = 1; count < 8; count++) {
        struct sr_group_commit gather = after_a_group_of(count);
        sr_group_commit_add(&gather, 1, 1, 0);
        assert_int_equal(sr_group_commit_missing(&gather, 0), 0);
    }
}

static void the_first_waits_until_all_are_back(void **state)
{
    (void)state;
    struct sr_group_commit gather = after_a_group_of(20);
    for (size_t back = 1; back <= 20; back++) {
        sr_group_commit_add(&gather, 1, 1, back);
        assert_int_equal(sr_group_commit_missing(&gather, back), 20 - back);
    }
}

static void absent_clients_are_awaited_only_once(void **state)
{
    (void)state;
    struct sr_group_commit gather = after_a_group_of(20);
    sr_group_commit_add(&gather, 1, 1, 0);
    sr_group_commit_add(&gather, 1, 1, DELAY_NS - 1); /* that does not prolong it */
    assert_int_equal(sr_group_commit_missing(&gather, DELAY_NS - 1), 18);
    assert_int_equal(sr_group_commit_missing(&gather, DELAY_NS), 0);
    sr_group_commit_submitted(&gather);
    sr_group_commit_add(&gather, 1, 1, DELAY_NS);
    assert_int_equal(sr_group_commit_missing(&gather, DELAY_NS), 0);
}

static void an_old_group_is_not_awaited(void **state)
{
    (void)state;
    struct sr_group_commit gather = after_a_group_of(20);
    sr_group_commit_add(&gather, 1, 1, 1000000000);
    assert_int_equal(sr_group_commit_missing(&gather, 1000000000), 0);
}

static void a_large_entry_does_not_wait(void **state)
{
    (void)state;
    struct sr_group_commit many = after_a_group_of(1000);
    struct sr_group_commit heavy = many;
    sr_group_commit_add(&many, 256, 256, 0);
    sr_group_commit_add(&heavy, 1, 1 << 20, 0);
    assert_int_equal(sr_group_commit_missing(&many, 0) + sr_group_commit_missing(&heavy, 0), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_clients_never_wait),
        cmocka_unit_test(the_first_waits_until_all_are_back),
        cmocka_unit_test(absent_clients_are_awaited_only_once),
        cmocka_unit_test(an_old_group_is_not_awaited),
        cmocka_unit_test(a_large_entry_does_not_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
