/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests error messages: prefixes, truncation, and the mapping of errno values.
 */
#include "tests/unit/cmocka.h"

#include <errno.h>
#include <string.h>

#include "base/err.h"

static void prefixes_add_context_to_an_error(void **state)
{
    (void)state;
    struct sr_err err = {0};
    assert_int_equal(sr_err_set(&err, SR_CORRUPT, "frame %d: bad tag", 7), SR_CORRUPT);
    assert_int_equal(sr_err_prefix(&err, "segment %d", 12), SR_CORRUPT);
    assert_int_equal(sr_err_prefix(&err, "open log"), SR_CORRUPT);
    assert_string_equal(err.text, "open log: segment 12: frame 7: bad tag");
}

static void a_long_message_is_truncated_and_terminated(void **state)
{
    (void)state;
    struct sr_err err = {0};
    sr_err_set(&err, SR_INVALID, "innermost");
    for (int i = 0; i < 100; i++) {
        sr_err_prefix(&err, "layer number %d of many", i);
    }
    assert_int_equal(strlen(err.text), SR_ERR_TEXT_MAX - 1);
    assert_memory_equal(err.text, "layer number 99", 15);
}

static void resource_exhaustion_is_not_an_io_error(void **state)
{
    (void)state;
    static const int shortages[] = {ENOSPC, EDQUOT, EMFILE, ENFILE, ENOMEM, ENOBUFS, EAGAIN};
    struct sr_err err = {0};
    for (size_t i = 0; i < sizeof(shortages) / sizeof(shortages[0]); i++) {
        assert_int_equal(sr_err_errno(&err, SR_IO, shortages[i], "open"), SR_NO_SPACE);
    }
    assert_int_equal(sr_err_errno(&err, SR_IO, ENOSPC, "write"), SR_NO_SPACE);
    assert_string_equal(err.text, "write: No space left on device");
    assert_int_equal(sr_err_errno(&err, SR_IO, EIO, "sync"), SR_IO);
    assert_int_equal(sr_err_errno(NULL, SR_IO, EIO, "no error struct"), SR_IO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prefixes_add_context_to_an_error),
        cmocka_unit_test(a_long_message_is_truncated_and_terminated),
        cmocka_unit_test(resource_exhaustion_is_not_an_io_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
