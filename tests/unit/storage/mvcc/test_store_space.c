/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the limits of a disk that fills, and short writes, caused by either a full disk or a
 * failing one.
 */
#include <dlfcn.h>
#include <sys/statvfs.h>
#include <sys/uio.h>

#include "tests/unit/storage/store_fixture.h"

static bool cuts_writes;
static bool is_full;
static uint64_t free_bytes; /* of a full disk */
static unsigned cut;

/* These override libc's functions for the entire program, including LMDB. */
int statvfs(const char *path, struct statvfs *ret)
{
    int (*real)(const char *, struct statvfs *) =
        (int (*)(const char *, struct statvfs *))dlsym(RTLD_NEXT, "statvfs");
    int rc = real(path, ret);

    if (is_full) {
        ret->f_frsize = 1;
        ret->f_bavail = free_bytes;
    }
    return rc;
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    ssize_t (*real)(int, const void *, size_t, off_t) =
        (ssize_t(*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite");

    if (!cuts_writes) {
        return real(fd, data, size, offset);
    }
    cut++;
    return real(fd, data, size / 2, offset);
}

ssize_t writev(int fd, const struct iovec *pieces, int count)
{
    ssize_t (*real)(int, const struct iovec *, int) =
        (ssize_t(*)(int, const struct iovec *, int))dlsym(RTLD_NEXT, "writev");

    if (!cuts_writes) {
        return real(fd, pieces, count);
    }
    cut++;
    return real(fd, pieces, count / 2);
}

static int try_flush(struct fixture *fixture, struct sr_err *err)
{
    (void)sr_store_freeze(fixture->store, true);
    cut = 0;
    cuts_writes = true;
    int rc = sr_store_flush(fixture->store, err);
    cuts_writes = false;
    assert_true(cut > 0);
    return rc;
}

static void a_short_write_on_a_full_disk_is_retried(void **state)
{
    (void)state;
    struct fixture fixture;
    struct sr_err err = {0};

    fixture_init(&fixture);
    fixture_open(&fixture);
    fixture_put(&fixture, "a", "1");
    fixture_flush(&fixture);
    fixture_put(&fixture, "b", "2");
    is_full = true;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(try_flush(&fixture, &err), SR_NO_SPACE);
        assert_int_equal(sr_store_failure(fixture.store, NULL), SR_OK);
        assert_false(sr_store_has_space(fixture.store));
        assert_false(sr_store_has_space_for_reads(fixture.store));
        assert_string_equal(fixture_get(&fixture, "b", INT64_MAX), "2");
    }
    is_full = false;
    fixture_flush(&fixture);
    fixture_reopen(&fixture);
    assert_string_equal(fixture_get(&fixture, "a", INT64_MAX), "1");
    assert_string_equal(fixture_get(&fixture, "b", INT64_MAX), "2");
    fixture_close(&fixture);
}

static void a_short_write_with_free_space_fails_the_store(void **state)
{
    (void)state;
    struct fixture fixture;
    struct sr_err err = {0};

    fixture_init(&fixture);
    fixture_open(&fixture);
    fixture_put(&fixture, "a", "1");
    assert_int_equal(try_flush(&fixture, &err), SR_IO);
    assert_int_equal(sr_store_failure(fixture.store, NULL), SR_IO);
    fixture_close(&fixture);
}

static void expect_space(struct fixture *fixture, uint64_t bytes, bool for_puts, bool for_reads)
{
    free_bytes = bytes;
    sr_store_refresh(fixture->store);
    assert_int_equal(sr_store_has_space(fixture->store), for_puts);
    assert_int_equal(sr_store_has_space_for_reads(fixture->store), for_reads);
}

static void puts_leave_space_for_audited_reads(void **state)
{
    (void)state;
    const uint64_t reserve = 1 << 20;
    struct fixture fixture;

    fixture_init(&fixture);
    fixture.options.disk_reserve_bytes = reserve;
    fixture_open(&fixture);
    fixture_put(&fixture, "a", "1");
    fixture_flush(&fixture);
    is_full = true;
    expect_space(&fixture, 2 * reserve, true, true);
    expect_space(&fixture, reserve + 100, false, true);
    expect_space(&fixture, reserve - 100, false, false);
    sr_store_set_quota(fixture.store, 1);
    expect_space(&fixture, 2 * reserve, false, true);
    is_full = false;
    free_bytes = 0;
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_short_write_on_a_full_disk_is_retried),
        cmocka_unit_test(a_short_write_with_free_space_fails_the_store),
        cmocka_unit_test(puts_leave_space_for_audited_reads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
