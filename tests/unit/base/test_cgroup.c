/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests reading the cgroup memory limit, using copies of the kernel's files.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/unit/cmocka.h"

#include "base/cgroup.h"
#include "tests/unit/environment.h"

static char root[TEST_PATH_BYTES];

static void write_file(const char *name, const char *text)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/%s", root, name);
    for (char *at = strchr(path + strlen(root), '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = 0;
        (void)mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static void the_lowest_limit_applies(void **state)
{
    (void)state;
    test_directory_create(root);
    assert_int_equal(sr_cgroup_memory_limit(root), UINT64_MAX);

    write_file("proc/self/cgroup", "0::/slice/unit\n");
    write_file("sys/fs/cgroup/slice/unit/memory.max", "max\n");
    assert_int_equal(sr_cgroup_memory_limit(root), UINT64_MAX);
    write_file("sys/fs/cgroup/slice/unit/memory.max", "9000\n");
    assert_int_equal(sr_cgroup_memory_limit(root), 9000);
    write_file("sys/fs/cgroup/slice/memory.high", "8000\n");
    assert_int_equal(sr_cgroup_memory_limit(root), 8000);

    /* Version 1, in a container that sees its own cgroup as the root. */
    write_file("proc/self/cgroup", "garbage\n5:cpu:/slice\n4:memory:/docker/a\n0::/\n");
    write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "20000\n");
    assert_int_equal(sr_cgroup_memory_limit(root), 20000);
    write_file("sys/fs/cgroup/memory/docker/a/memory.limit_in_bytes", "10000\n");
    assert_int_equal(sr_cgroup_memory_limit(root), 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_lowest_limit_applies)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
