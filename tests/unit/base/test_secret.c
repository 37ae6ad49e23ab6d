/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/secret.h"

static bool is_open(uid_t owner, mode_t mode)
{
    return sr_secret_file_is_exposed(&(struct stat){.st_uid = owner, .st_mode = S_IFREG | mode});
}

/* Kubernetes makes them root's and lets the group of fsGroup read them. */
static void keys_that_root_gives_to_a_group_are_fine(void **state)
{
    (void)state;
    assert_false(is_open(0, 0440));
    assert_false(is_open(0, 0640));
    assert_false(is_open(0, 0400));
    assert_true(is_open(0, 0444));
    assert_true(is_open(0, 0460));
    assert_true(is_open(0, 0450));
}

static void keys_of_our_own_are_ours_alone(void **state)
{
    (void)state;
    assert_false(is_open(1000, 0600));
    assert_false(is_open(1000, 0400));
    assert_true(is_open(1000, 0440));
    assert_true(is_open(1000, 0604));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_that_root_gives_to_a_group_are_fine),
        cmocka_unit_test(keys_of_our_own_are_ours_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
