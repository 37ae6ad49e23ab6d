/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which permissions are accepted for files that hold secrets.
 */
#include "tests/unit/cmocka.h"

#include "base/secret.h"

static bool is_exposed(uid_t owner, mode_t mode)
{
    return sr_secret_file_is_exposed(&(struct stat){.st_uid = owner, .st_mode = S_IFREG | mode});
}

/* Kubernetes mounts secrets as owned by root and readable by fsGroup. */
static void root_owned_files_may_be_group_readable(void **state)
{
    (void)state;
    assert_false(is_exposed(0, 0440));
    assert_false(is_exposed(0, 0640));
    assert_false(is_exposed(0, 0400));
    assert_true(is_exposed(0, 0444));
    assert_true(is_exposed(0, 0460));
    assert_true(is_exposed(0, 0450));
}

static void other_files_must_be_owner_only(void **state)
{
    (void)state;
    assert_false(is_exposed(1000, 0600));
    assert_false(is_exposed(1000, 0400));
    assert_true(is_exposed(1000, 0440));
    assert_true(is_exposed(1000, 0604));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(root_owned_files_may_be_group_readable),
        cmocka_unit_test(other_files_must_be_owner_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
