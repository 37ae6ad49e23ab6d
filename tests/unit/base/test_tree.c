/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that copying or cleaning a directory covers everything or fails, and removing a directory
 * tree gradually.
 */
#include "tests/unit/cmocka.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/tree.h"
#include "node/datadir/copy.h"
#include "node/datadir/install.h"
#include "storage/target/target.h"
#include "tests/unit/environment.h"

static char dir[64];
static unsigned calls_left; /* readdir calls until one fails; 0: none fails */

static bool fails_now(void)
{
    if (calls_left == 0 || --calls_left > 0) {
        return false;
    }
    errno = EIO;
    return true;
}

struct dirent *__real_readdir(DIR *stream);
struct dirent *__wrap_readdir(DIR *stream);
struct dirent64 *__real_readdir64(DIR *stream);
struct dirent64 *__wrap_readdir64(DIR *stream);

struct dirent *__wrap_readdir(DIR *stream)
{
    return fails_now() ? NULL : __real_readdir(stream);
}

struct dirent64 *__wrap_readdir64(DIR *stream)
{
    return fails_now() ? NULL : __real_readdir64(stream);
}

static const char *in_dir(const char *name)
{
    static char path[256];
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    return path;
}

static void write_file(const char *name)
{
    int fd = open(in_dir(name), O_WRONLY | O_CREAT | O_EXCL, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, name, strlen(name)), strlen(name));
    close(fd);
}

static int setup(void **state)
{
    (void)state;
    test_directory_create(dir);
    assert_int_equal(mkdir(in_dir("from"), 0700), 0);
    assert_int_equal(mkdir(in_dir("from/log"), 0700), 0);
    assert_int_equal(mkdir(in_dir("from/state"), 0700), 0);
    write_file("from/keyring");
    write_file("from/log/1.seg");
    write_file("from/log/2.seg");
    write_file("from/state/data.mdb");
    calls_left = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    calls_left = 0;
    return sr_tree_remove(dir, NULL);
}

static int copy(struct sr_err *err)
{
    char from[256];
    uint64_t changed_ms = 0;
    snprintf(from, sizeof(from), "%s", in_dir("from"));
    return sr_copy_datadir(from, in_dir("to"), &changed_ms, err);
}

static void everything_is_copied(void **state)
{
    (void)state;
    struct sr_err err = {0};
    assert_int_equal(copy(&err), SR_OK);
    static const char *const files[] = {"to/keyring", "to/log/1.seg", "to/log/2.seg",
                                        "to/state/data.mdb"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        assert_int_equal(access(in_dir(files[i]), R_OK), 0);
    }
}

/* A failing disk may list part of a directory and then return an error. That must not be mistaken
 * for the end of the directory. */
static void a_directory_that_cannot_be_read_is_an_error(void **state)
{
    (void)state;
    unsigned failures = 0;
    for (unsigned nth = 1; nth < 20; nth++) {
        struct sr_err err = {0};
        calls_left = nth;
        int status = copy(&err);
        if (calls_left > 0) { /* there were fewer than nth calls */
            break;
        }
        assert_int_equal(status, SR_IO);
        assert_non_null(strstr(err.text, "read "));
        failures++;
        assert_int_equal(sr_tree_remove(in_dir("to"), NULL), SR_OK);
    }
    assert_true(failures >= 7); /* four names in log, three in state, and the end of each */
}

/* Both may leave subject keys behind. */
static void cleaning_fails_if_the_directory_cannot_be_read(void **state)
{
    (void)state;
    struct sr_err err = {0};
    struct sr_target *target = NULL;
    uint64_t count = 0;
    char url[128];
    snprintf(url, sizeof(url), "file://%s", dir);
    assert_int_equal(sr_target_open(&(struct sr_target_config){.url = url}, &target, &err), SR_OK);
    calls_left = 2;
    assert_int_equal(sr_target_clean(target, SR_TARGET_KEYS_PREFIX, 0, &count, &err), SR_IO);
    sr_target_close(target);
    calls_left = 2;
    assert_int_equal(sr_shred_subject_keys(in_dir("from/state"), &err), SR_IO);
    assert_int_equal(sr_shred_subject_keys(in_dir("missing"), &err), SR_OK);
}

#define LARGE ((off_t)100 * 1024 * 1024)

/* Allocates a part of the file, because one that has only holes is removed at once. */
static void enlarge(const char *name)
{
    int fd = open(in_dir(name), O_WRONLY | O_CLOEXEC);
    assert_int_equal(posix_fallocate(fd, 0, LARGE / 25), 0);
    assert_int_equal(ftruncate(fd, LARGE), 0);
    close(fd);
}

/* Creates a tree with a large file and a symbolic link to a file outside the tree. The hard link
 * "shown" lets the test observe the large file after its removal. */
static void make_tree(void)
{
    char link_path[256];
    write_file("outside");
    enlarge("outside");
    snprintf(link_path, sizeof(link_path), "%s", in_dir("outside"));
    assert_int_equal(symlink(link_path, in_dir("from/log/link")), 0);
    enlarge("from/state/data.mdb");
    snprintf(link_path, sizeof(link_path), "%s", in_dir("from/state/data.mdb"));
    assert_int_equal(link(link_path, in_dir("shown")), 0);
}

static off_t size_of(const char *name)
{
    struct stat info;
    assert_int_equal(stat(in_dir(name), &info), 0);
    return info.st_size;
}

static void slow_removal_truncates_large_files_gradually(void **state)
{
    struct sr_err err = {0};
    (void)state;
    make_tree();
    assert_int_equal(sr_tree_remove_slowly(in_dir("from"), NULL, &err), SR_OK);
    assert_int_equal(access(in_dir("from"), F_OK), -1);
    assert_in_range(size_of("shown"), 1, LARGE / 4);
    assert_int_equal(size_of("outside"), LARGE);
    assert_int_equal(sr_tree_remove_slowly(in_dir("from"), NULL, &err),
                     SR_OK); /* already removed */
}

static void slow_removal_skips_truncation_when_stopped(void **state)
{
    struct sr_err err = {0};
    atomic_bool stop = true;
    (void)state;
    make_tree();
    assert_int_equal(sr_tree_remove_slowly(in_dir("from"), &stop, &err), SR_OK);
    assert_int_equal(access(in_dir("from"), F_OK), -1);
    assert_int_equal(size_of("shown"), LARGE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(everything_is_copied),
        TEST(a_directory_that_cannot_be_read_is_an_error),
        TEST(cleaning_fails_if_the_directory_cannot_be_read),
        TEST(slow_removal_truncates_large_files_gradually),
        TEST(slow_removal_skips_truncation_when_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
