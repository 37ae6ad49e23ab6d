/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the usable size leaves space for one copy of the state, and how tasks share that.
 */
#include <sys/statvfs.h>

#include "storage/mvcc/copy_space.h"
#include "storage/mvcc/usable_size.h"
#include "tests/unit/storage/store_fixture.h"

#define RESERVE_BYTES 1000

static uint64_t free_bytes = UINT64_C(1) << 30;

/* This overrides libc's function for the entire program. */
int statvfs(const char *path, struct statvfs *ret)
{
    (void)path;
    *ret = (struct statvfs){.f_frsize = 1, .f_blocks = UINT64_C(1) << 30, .f_bavail = free_bytes};
    return 0;
}

static int acquire(struct fixture *fixture, enum sr_copy_task task)
{
    struct sr_copy_request request = {task, fixture->options.dir, RESERVE_BYTES};
    struct sr_copy_grant grant;
    return sr_copy_space_acquire(fixture->store, &request, &grant, &(struct sr_err){0});
}

static void a_copy_of_the_usable_size_just_fits(void **state)
{
    (void)state;
    const uint64_t capacity = 1000000;
    for (uint64_t file = 0; file <= capacity; file += 997) {
        uint64_t usable = sr_usable_bytes(capacity, file);
        uint64_t total = (file > usable ? file : usable) + sr_copy_bytes(usable);
        assert_in_range(total, capacity - 1000, capacity);
    }
    assert_int_equal(sr_usable_bytes(capacity, capacity + 1), 0);
}

static void tasks_take_turns_unless_both_copies_fit(void **state)
{
    (void)state;
    struct fixture fixture;
    fixture_init(&fixture);
    fixture_open(&fixture);
    uint64_t copy_bytes =
        sr_copy_bytes((uint64_t)sr_gauge_read(&sr_store_metrics(fixture.store)->in_use_bytes));

    free_bytes = RESERVE_BYTES + copy_bytes - 1;
    assert_int_equal(acquire(&fixture, SR_COPY_RESTORE_TEST), SR_NO_SPACE);
    assert_false(sr_copy_space_is_awaited(fixture.store));
    free_bytes++;
    assert_int_equal(acquire(&fixture, SR_COPY_RESTORE_TEST), SR_OK);
    assert_int_equal(acquire(&fixture, SR_COPY_REENCRYPT), SR_AGAIN);
    assert_true(sr_copy_space_is_awaited(fixture.store));

    /* The test of the next target does not overtake the waiting rotation. */
    sr_copy_space_release(fixture.store, SR_COPY_RESTORE_TEST);
    assert_int_equal(acquire(&fixture, SR_COPY_RESTORE_TEST), SR_AGAIN);
    assert_int_equal(acquire(&fixture, SR_COPY_REENCRYPT), SR_OK);
    assert_int_equal(acquire(&fixture, SR_COPY_RESTORE_TEST), SR_AGAIN);

    free_bytes += copy_bytes;
    assert_int_equal(acquire(&fixture, SR_COPY_RESTORE_TEST), SR_OK);
    assert_false(sr_copy_space_is_awaited(fixture.store));
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_of_the_usable_size_just_fits),
        cmocka_unit_test(tasks_take_turns_unless_both_copies_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
