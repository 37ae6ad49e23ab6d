/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests atomic file replacement.
 */
#include "base/file.h"
#include "tests/unit/environment.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/cmocka.h"

static char dir[TEST_PATH_BYTES];

static void expect(const char *path, const char *content)
{
    char text[64] = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(sr_file_pread(fd, text, sizeof(text) - 1, 0), strlen(content));
    assert_string_equal(text, content);
    close(fd);
}

static void a_file_is_replaced_atomically(void **state)
{
    char path[64];
    char fresh[72];
    struct stat stat;
    struct sr_err err = {0};
    (void)state;
    snprintf(path, sizeof(path), "%s/file", dir);
    snprintf(fresh, sizeof(fresh), "%s.new", path);
    assert_int_equal(sr_file_replace(path, "first", 5, &err), SR_OK);
    expect(path, "first");
    /* A temporary file left by a crash does not interfere. */
    assert_int_equal(sr_file_write(fresh, "a longer text that was cut", 26, &err), SR_OK);
    assert_int_equal(sr_file_replace(path, "2nd", 3, &err), SR_OK);
    expect(path, "2nd");
    assert_int_equal(access(fresh, F_OK), -1);
    assert_int_equal(lstat(path, &stat), 0);
    assert_int_equal(stat.st_mode & 0777, 0600);
    unlink(path);
}

static void a_write_error_names_the_path(void **state)
{
    char path[64];
    struct sr_err err = {0};
    (void)state;
    snprintf(path, sizeof(path), "%s/none/file", dir);
    assert_int_equal(sr_file_replace(path, "x", 1, &err), SR_IO);
    assert_non_null(strstr(err.text, "none/file"));
    assert_int_equal(sr_file_sync_dir(path, &err), SR_IO);
}

static void a_long_path_is_not_truncated(void **state)
{
    char slashes[PATH_MAX] = "";
    (void)state;
    memset(slashes, '/', PATH_MAX - sizeof("/dev"));
    assert_int_equal(strlen(SR_PATH(slashes, "dev")), PATH_MAX - 1);
    assert_true(sr_file_exists(slashes, "dev"));
    assert_false(sr_file_exists(slashes, "devx"));
    assert_int_equal(errno, ENOTDIR);
}

static void a_file_is_read_up_to_a_limit(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    const char *path = SR_PATH(dir, "file");
    char content[8193] = "";
    (void)state;
    memset(content, 'x', 8192);
    assert_int_equal(sr_file_read(path, 8192, &text, NULL), SR_NOT_FOUND);
    assert_int_equal(sr_file_read(dir, 8192, &text, NULL), SR_IO);
    assert_int_equal(sr_file_write(path, content, 8192, NULL), SR_OK);
    assert_int_equal(sr_file_read(path, 8192, &text, NULL), SR_OK);
    assert_string_equal((char *)text.data, content);
    sr_buf_clear(&text);
    assert_int_equal(sr_file_read(path, 8191, &text, NULL), SR_LIMIT);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_file_is_replaced_atomically),
                                       cmocka_unit_test(a_write_error_names_the_path),
                                       cmocka_unit_test(a_long_path_is_not_truncated),
                                       cmocka_unit_test(a_file_is_read_up_to_a_limit)};
    test_directory_create(dir);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
