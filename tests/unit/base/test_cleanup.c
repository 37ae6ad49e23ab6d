/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests early returns together with automatic cleanup.
 */
#include "tests/unit/cmocka.h"

#include <fcntl.h>
#include <string.h>

#include "base/err.h"
#include "base/file.h"
#include "base/secret.h"

static char trace[16]; /* a letter for each step and each release */

static void release(const char *name)
{
    trace[strlen(trace)] = *name;
}
SR_DEFINE_AUTO_PTR(release, const char *);

static int step(char name, char failing, struct sr_err *err)
{
    trace[strlen(trace)] = name;
    return name == failing ? sr_err_set(err, SR_IO, "failed") : SR_OK;
}

static int construct(char failing, const char **ret, struct sr_err *err)
{
    memset(trace, 0, sizeof(trace));
    SR_AUTO_PTR(release) const char *result = "r";
    SR_TRY(step('1', failing, err));
    SR_AUTO_PTR(release) const char *scratch = "s";
    SR_TRY_PREFIX(step('2', failing, err), err, "use %s", scratch);
    *ret = SR_TAKE(result);
    return step('3', failing, err);
}

static void a_failure_releases_what_was_acquired_in_reverse_order(void **state)
{
    (void)state;
    const char *result = NULL;
    struct sr_err err = {0};
    assert_int_equal(construct('1', &result, &err), SR_IO);
    assert_string_equal(trace, "1r");
    assert_int_equal(construct('2', &result, &err), SR_IO);
    assert_string_equal(trace, "12sr");
    assert_string_equal(err.text, "use s: failed");
    assert_int_equal(construct('2', &result, NULL), SR_IO);
    assert_null(result);
}

static void a_transferred_result_is_not_released(void **state)
{
    (void)state;
    const char *result = NULL;
    assert_int_equal(construct(0, &result, NULL), SR_OK);
    assert_string_equal(trace, "123s");
    assert_string_equal(result, "r");
}

static void secrets_are_wiped_and_descriptors_closed(void **state)
{
    (void)state;
    char key[32];
    int copy = -1;
    {
        SR_AUTO_WIPE(key);
        memset(key, 'k', sizeof(key));
        SR_AUTO(sr_fd_close) int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
        assert_true(fd >= 0);
        copy = fd;
    }
    assert_null(memchr(key, 'k', sizeof(key)));
    assert_int_equal(fcntl(copy, F_GETFD), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failure_releases_what_was_acquired_in_reverse_order),
        cmocka_unit_test(a_transferred_result_is_not_released),
        cmocka_unit_test(secrets_are_wiped_and_descriptors_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
