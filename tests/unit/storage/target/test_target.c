/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests opening backup targets, and all operations on a directory target. tests/backup covers S3
 * with a real server.
 */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "storage/target/target.h"
#include "tests/unit/cmocka.h"
#include "tests/unit/environment.h"
#include "tests/wrap.h"

static char dir[TEST_PATH_BYTES];
static char url[64];
static struct sr_err err;
static struct sr_target *target;

static int setup(void **state)
{
    (void)state;
    test_directory_create(dir);
    snprintf(url, sizeof(url), "file://%s/", dir);
    const struct sr_target_config config = {.url = url, .region = "here"};
    return sr_target_open(&config, &target, &err);
}

static int teardown(void **state)
{
    (void)state;
    sr_target_close(target);
    test_directory_remove(dir);
    return 0;
}

static int put(const char *name, const char *content, bool replace)
{
    const struct sr_target_put_options options = {.replace = replace};
    return sr_target_put_bytes(target, name, content, strlen(content), &options, &err);
}

static void assert_content(const char *name, const char *content)
{
    uint8_t *data = NULL;
    size_t size = 0;
    assert_int_equal(sr_target_get_bytes(target, name, 1000000, &data, &size, &err), SR_OK);
    assert_string_equal((char *)data, content);
    assert_int_equal(size, strlen(content));
    sr_free(data);
}

/* How many entries the directory itself has. */
static unsigned count_entries(void)
{
    unsigned count = 0;
    DIR *listing = opendir(dir);
    assert_non_null(listing);
    for (struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        count += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
    }
    closedir(listing);
    return count;
}

static void test_put_and_get(void **state)
{
    struct sr_target_put *upload = NULL;
    struct sr_target_object object;
    (void)state;
    assert_string_equal(sr_target_region(target), "here");
    assert_int_equal(sr_target_put_begin(target, "a/b/c.sra", NULL, &upload, &err), SR_OK);
    assert_int_equal(sr_target_put_write(upload, "12345", 5, &err), SR_OK);
    assert_int_equal(sr_target_put_write(upload, "", 0, &err), SR_OK);
    assert_int_equal(sr_target_put_write(upload, "6789", 4, &err), SR_OK);
    /* The object is not visible until it is complete. */
    assert_int_equal(access(dir, F_OK), 0);
    assert_int_equal(sr_target_head(target, "a/b/c.sra", &object, &err), SR_NOT_FOUND);
    assert_int_equal(sr_target_put_finish(upload, &object, &err), SR_OK);
    assert_string_equal(object.name, "a/b/c.sra");
    assert_int_equal(object.size, 9);
    assert_true(object.modified_ms > 0);
    assert_content("a/b/c.sra", "123456789");
    assert_int_equal(count_entries(), 1);
    assert_int_equal(put("empty", "", false), SR_OK);
    assert_content("empty", "");
}

static void test_existing_objects(void **state)
{
    struct sr_target_put *upload = NULL;
    (void)state;
    assert_int_equal(put("a", "one", false), SR_OK);
    assert_int_equal(put("a", "two", false), SR_EXISTS);
    assert_content("a", "one");
    assert_int_equal(put("a", "two", true), SR_OK);
    assert_content("a", "two");
    /* Another writer creates the object first. */
    assert_int_equal(sr_target_put_begin(target, "b", NULL, &upload, &err), SR_OK);
    char path[64];
    snprintf(path, sizeof(path), "%s/b", dir);
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(sr_target_put_finish(upload, NULL, &err), SR_EXISTS);
    assert_content("b", "");
    assert_int_equal(count_entries(), 2);
}

static void test_abort_and_clean(void **state)
{
    struct sr_target_put *upload = NULL;
    uint64_t count = 0;
    char path[64];
    (void)state;
    assert_int_equal(sr_target_put_begin(target, "a", NULL, &upload, &err), SR_OK);
    assert_int_equal(count_entries(), 1);
    sr_target_put_abort(upload);
    assert_int_equal(count_entries(), 0);
    /* A temporary file left by a killed process. */
    snprintf(path, sizeof(path), "%s/.incoming-0123", dir);
    int fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    const struct timespec hour_ago[2] = {{.tv_sec = time(NULL) - 3600},
                                         {.tv_sec = time(NULL) - 3600}};
    assert_int_equal(futimens(fd, hour_ago), 0);
    close(fd);
    assert_int_equal(sr_target_clean(target, "a/", 7200 * 1000, &count, &err), SR_OK);
    assert_int_equal(count, 0);
    assert_int_equal(sr_target_clean(target, "a/", 1800 * 1000, &count, &err), SR_OK);
    assert_int_equal(count, 1);
    assert_int_equal(count_entries(), 0);

    /* An age of 0 does not depend on the file server's clock. */
    fd = open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    const struct timespec ahead[2] = {{.tv_sec = time(NULL) + 3600}, {.tv_sec = time(NULL) + 3600}};
    assert_int_equal(futimens(fd, ahead), 0);
    close(fd);
    assert_int_equal(sr_target_clean(target, "a/", 0, &count, &err), SR_OK);
    assert_int_equal(count_entries(), 0);
    /* An entry that cannot be removed is an error. */
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_not_equal(sr_target_clean(target, "a/", 0, &count, &err), SR_OK);
    assert_int_equal(rmdir(path), 0);
}

static int take(void *arg, const void *data, size_t size, struct sr_err *error)
{
    (void)error;
    strncat(arg, data, size);
    return SR_OK;
}

static void test_ranges(void **state)
{
    char got[32] = "";
    (void)state;
    assert_int_equal(put("a", "0123456789", false), SR_OK);
    assert_int_equal(sr_target_get(target, "a", 4, 3, take, got, &err), SR_OK);
    assert_string_equal(got, "456");
    assert_int_equal(sr_target_get(target, "a", 8, 0, take, got, &err), SR_OK);
    assert_string_equal(got, "45689");
    assert_int_equal(sr_target_get(target, "a", 10, 0, take, got, &err), SR_OK);
    assert_int_equal(sr_target_get(target, "a", 11, 0, take, got, &err), SR_INVALID);
    assert_int_equal(sr_target_get(target, "a", 9, 2, take, got, &err), SR_INVALID);
    assert_int_equal(sr_target_get(target, "a", UINT64_MAX, 2, take, got, &err), SR_INVALID);
    assert_string_equal(got, "45689");
    uint8_t *data = NULL;
    size_t size = 0;
    assert_int_equal(sr_target_get_bytes(target, "a", 9, &data, &size, &err), SR_LIMIT);
}

static int collect(void *arg, const struct sr_target_object *object, struct sr_err *error)
{
    (void)error;
    strcat(strcat(arg, object->name), " ");
    return strcmp(object->name, "stop") == 0 ? SR_LIMIT : SR_OK;
}

static unsigned stat_calls;

WRAP(int, fstatat, (int fd, const char *name, struct stat *info, int flags))
{
    stat_calls++;
    return __real_fstatat(fd, name, info, flags);
}

static void test_a_list_does_not_examine_other_files(void **state)
{
    (void)state;
    char listed[256] = "";
    for (char name[] = "d/a"; name[2] <= 'j'; name[2]++) {
        assert_int_equal(put(name, name, false), SR_OK);
    }
    stat_calls = 0;
    assert_int_equal(sr_target_list(target, "d/c", collect, listed, &err), SR_OK);
    assert_string_equal(listed, "d/c ");
    assert_in_range(stat_calls, 1, 3);
}

static void test_list(void **state)
{
    static const char *const names[] = {"b/2", "b/1/x", "b-", "a", "b/10", "c/d/e/f"};
    char listed[256] = "";
    char path[64];
    (void)state;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        assert_int_equal(put(names[i], "x", false), SR_OK);
    }
    snprintf(path, sizeof(path), "%s/b/white space", dir);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(path, sizeof(path), "%s/link", dir);
    assert_int_equal(symlink("/etc/passwd", path), 0);
    assert_int_equal(sr_target_list(target, "", collect, listed, &err), SR_OK);
    assert_string_equal(listed, "a b- b/1/x b/10 b/2 c/d/e/f ");
    listed[0] = 0;
    assert_int_equal(sr_target_list(target, "b/1", collect, listed, &err), SR_OK);
    assert_string_equal(listed, "b/1/x b/10 ");
    listed[0] = 0;
    assert_int_equal(sr_target_list(target, "c/d/", collect, listed, &err), SR_OK);
    assert_string_equal(listed, "c/d/e/f ");
    assert_int_equal(put("stop", "x", false), SR_OK);
    assert_int_equal(put("stop-not", "x", false), SR_OK);
    listed[0] = 0;
    assert_int_equal(sr_target_list(target, "s", collect, listed, &err), SR_LIMIT);
    assert_string_equal(listed, "stop ");
}

static void test_remove(void **state)
{
    struct sr_target_object object;
    (void)state;
    assert_int_equal(put("a/b", "x", false), SR_OK);
    assert_int_equal(sr_target_remove(target, "a/b", &err), SR_OK);
    assert_int_equal(sr_target_head(target, "a/b", &object, &err), SR_NOT_FOUND);
    assert_int_equal(sr_target_head(target, "a", &object, &err), SR_NOT_FOUND);
    assert_int_equal(sr_target_remove(target, "a/b", &err), SR_NOT_FOUND);
    char expected[128];
    snprintf(expected, sizeof(expected), "file://%s: remove a/b: ", dir);
    assert_memory_equal(err.text, expected, strlen(expected));
}

/* Otherwise an attacker who controls the backup directory could redirect the node to its own
 * files. */
static void test_symbolic_links_are_not_followed(void **state)
{
    char elsewhere[64];
    char link[64];
    char file[96];
    uint8_t *data = NULL;
    size_t size = 0;
    (void)state;
    snprintf(elsewhere, sizeof(elsewhere), "%s.elsewhere", dir);
    snprintf(link, sizeof(link), "%s/a", dir);
    snprintf(file, sizeof(file), "%s/kept", elsewhere);
    assert_int_equal(mkdir(elsewhere, 0700), 0);
    assert_int_equal(mkdir(file, 0700), 0); /* rmdir below fails if anything was written */
    assert_int_equal(symlink(elsewhere, link), 0);
    assert_int_equal(put("a/b", "x", false), SR_REJECTED);
    assert_non_null(strstr(err.text, "a is a symbolic link"));
    assert_int_equal(sr_target_remove(target, "a/b", &err), SR_REJECTED);
    assert_int_equal(sr_target_get_bytes(target, "a/b", 10, &data, &size, &err), SR_REJECTED);
    assert_int_equal(rmdir(file), 0);
    assert_int_equal(rmdir(elsewhere), 0);
}

static void test_probe(void **state)
{
    char away[64];
    (void)state;
    assert_int_equal(sr_target_probe(target, true, &err), SR_OK);
    assert_int_equal(count_entries(), 0);
    /* If the mount disappears, the directory is not recreated. */
    snprintf(away, sizeof(away), "%s.away", dir);
    assert_int_equal(rename(dir, away), 0);
    assert_int_equal(sr_target_probe(target, false, &err), SR_NOT_FOUND);
    assert_int_equal(put("a", "x", true), SR_NOT_FOUND);
    /* Its objects do not count as deleted. */
    assert_int_equal(sr_target_head(target, "a", &(struct sr_target_object){0}, &err), SR_REJECTED);
    assert_int_equal(sr_target_remove(target, "a", &err), SR_REJECTED);
    assert_int_equal(access(dir, F_OK), -1);
    assert_int_equal(rename(away, dir), 0);
    assert_int_equal(put("a", "x", false), SR_OK);
}

/* If the file system rejects a write, the partial file is removed. */
static void test_too_large(void **state)
{
    struct rlimit before, small;
    char content[8192];
    (void)state;
    memset(content, 'x', sizeof(content));
    content[sizeof(content) - 1] = 0;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small = (struct rlimit){.rlim_cur = 4096, .rlim_max = before.rlim_max};
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    int status = put("a", content, false);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(status, SR_LIMIT);
    assert_int_equal(count_entries(), 0);
}

static void test_cancel(void **state)
{
    struct sr_target_put *upload = NULL;
    char listed[64] = "";
    (void)state;
    assert_int_equal(put("a", "x", false), SR_OK);
    assert_int_equal(sr_target_put_begin(target, "b", NULL, &upload, &err), SR_OK);
    sr_target_cancel(target);
    assert_int_equal(sr_target_put_write(upload, "x", 1, &err), SR_CLOSED);
    sr_target_put_abort(upload);
    assert_int_equal(sr_target_list(target, "", collect, listed, &err), SR_CLOSED);
    assert_int_equal(sr_target_get(target, "a", 0, 0, take, listed, &err), SR_CLOSED);
    assert_int_equal(count_entries(), 1);
}

static void test_names(void **state)
{
    static const char *const bad[] = {"",     "/",    "/a",  "a/",   "a//b", ".",   "..",      ".a",
                                      "a/.b", "a/..", "a b", "a\nb", "a\\b", "a:b", "\xc3\xa4"};
    struct sr_target_object object;
    char longest[SR_TARGET_NAME_MAX + 1];
    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(put(bad[i], "x", false), SR_INVALID);
        assert_int_equal(sr_target_head(target, bad[i], &object, &err), SR_INVALID);
        assert_int_equal(sr_target_remove(target, bad[i], &err), SR_INVALID);
    }
    memset(longest, 'a', sizeof(longest));
    longest[SR_TARGET_NAME_MAX] = 0;
    assert_int_equal(put(longest, "x", false), SR_INVALID);
    longest[SR_TARGET_NAME_MAX - 1] = 0;
    assert_int_equal(put(longest, "x", false), SR_OK);
    assert_int_equal(count_entries(), 1);
}

/* ---- Opening ---- */

static void assert_rejected(const struct sr_target_config *config, int status, const char *part)
{
    struct sr_target *none = NULL;
    memset(&err, 0, sizeof(err));
    assert_int_equal(sr_target_open(config, &none, &err), status);
    assert_null(none);
    assert_non_null(strstr(err.text, part));
}

#define REJECTED(status, part, ...)                                                                \
    assert_rejected(&(const struct sr_target_config){__VA_ARGS__}, status, part)

static void test_invalid_configurations_are_rejected(void **state)
{
    (void)state;
    REJECTED(SR_INVALID, "s3://BUCKET/PREFIX", .url = "ftp://x/y");
    REJECTED(SR_INVALID, "absolute", .url = "file://x/y");
    REJECTED(SR_INVALID, "only a bucket", .url = "file:///tmp",
             .object_lock_mode = SR_TARGET_LOCK_COMPLIANCE);
    REJECTED(SR_INVALID, "only a bucket", .url = "file:///tmp", .endpoint = "https://x");
    REJECTED(SR_INVALID, "bucket name", .url = "s3:///a");
    REJECTED(SR_INVALID, "bucket name", .url = "s3://../a");
    REJECTED(SR_INVALID, "bucket name", .url = "s3://bucket?acl/a");
    REJECTED(SR_INVALID, "prefix", .url = "s3://bucket/a//b");
    REJECTED(SR_INVALID, "prefix", .url = "s3://bucket/../b");
    REJECTED(SR_INVALID, "endpoint", .url = "s3://bucket", .endpoint = "ftp://x");
    REJECTED(SR_INVALID, "endpoint", .url = "s3://bucket", .endpoint = "https://");
    REJECTED(SR_INVALID, "endpoint", .url = "s3://bucket", .endpoint = "https://u:p@host");
    REJECTED(SR_INVALID, "endpoint", .url = "s3://bucket", .endpoint = "https://host/path");
    REJECTED(SR_REJECTED, "without TLS", .url = "s3://bucket", .endpoint = "http://10.0.0.1:80");
    REJECTED(SR_REJECTED, "without TLS", .url = "s3://bucket",
             .endpoint = "http://localhost.x.org");
    REJECTED(SR_REJECTED, "without TLS", .url = "s3://bucket",
             .endpoint = "http://127.0.0.1.backup.example");
    REJECTED(SR_REJECTED, "without TLS", .url = "s3://bucket", .endpoint = "http://127.example:80");
    REJECTED(SR_REJECTED, "without TLS", .url = "s3://bucket", .endpoint = "http://[::1].example");
    REJECTED(SR_REJECTED, "through a proxy", .url = "s3://bucket", .endpoint = "http://127.0.0.1",
             .proxy = "http://proxy.example:3128");
    REJECTED(SR_INVALID, "with a dot", .url = "s3://a.bucket", .virtual_host = true);
    REJECTED(SR_INVALID, "acl", .url = "s3://bucket", .acl = "public-read");
    REJECTED(SR_INVALID, "region", .url = "s3://bucket", .region = "eu west");
    REJECTED(SR_INVALID, "region", .url = "file:///tmp", .region = "here\nlevel=fatal");
    REJECTED(SR_INVALID, "region", .url = "file:///tmp", .region = "");
    REJECTED(SR_INVALID, "storage_class", .url = "s3://bucket", .storage_class = "a\r\nb: c");
    REJECTED(SR_INVALID, "sse_kms_key", .url = "s3://bucket", .sse_kms_key = "k");
    REJECTED(SR_INVALID, "from a file or from a command", .url = "s3://bucket",
             .credentials_file = "x", .credentials_command = "y");
    REJECTED(SR_INVALID, "no credentials", .url = "s3://bucket", .proxy = "http://u:p@h:1");
    REJECTED(SR_INVALID, "part_bytes", .url = "s3://bucket", .part_bytes = 1000);
    REJECTED(SR_INVALID, "upload_concurrency", .url = "s3://bucket", .upload_concurrency = 9);
    REJECTED(SR_INVALID, "attempts", .url = "s3://bucket", .max_attempts = 101);
}

/* Ceph, Swift, and others allow names that Amazon S3 does not. */
static void test_names_of_other_providers(void **state)
{
    static const struct sr_target_config configs[] = {
        {.url = "s3://my_bucket/x"},
        {.url = "s3://tenant:bucket"},
        {.url = "s3://Backups of 2026/Zürich + Basel/.db~1"},
        {.url = "s3://bucket", .region = "RegionOne"},
        {.url = "s3://bucket", .region = "eu_west.1", .storage_class = "cold-1"},
        {.url = "s3://bucket", .endpoint = "http://127.8.0.1:9000/"},
        {.url = "s3://bucket", .endpoint = "http://[::1]:9000"},
        {.url = "s3://bucket", .endpoint = "http://localhost"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(configs) / sizeof(configs[0]); i++) {
        struct sr_target *opened = NULL;
        assert_int_equal(sr_target_open(&configs[i], &opened, &err), SR_OK);
        sr_target_close(opened);
    }
}

/* A node must start and serve even if the file server is not available yet. */
static void test_a_missing_directory_is_reported_on_use(void **state)
{
    static const struct {
        const char *url;
        int status;
        const char *part;
    } cases[] = {{"file:///nowhere/at/all", SR_NOT_FOUND, "No such file"},
                 {"file:///etc/passwd", SR_INVALID, "not a directory"}};
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct sr_target_config config = {.url = cases[i].url};
        struct sr_target *missing = NULL;
        assert_int_equal(sr_target_open(&config, &missing, &err), SR_OK);
        assert_int_equal(sr_target_probe(missing, true, &err), cases[i].status);
        assert_non_null(strstr(err.text, cases[i].part));
        sr_target_close(missing);
    }
}

static void test_residency(void **state)
{
    static const char *const allowed[] = {"eu-west-1", "eu-central-1"};
    struct sr_target *good = NULL;
    (void)state;
    REJECTED(SR_REJECTED, "us-east-1", .url = "s3://bucket", .region = "us-east-1",
             .allowed_regions = allowed, .allowed_regions_count = 2);
    REJECTED(SR_REJECTED, "has no region", .url = "s3://bucket", .allowed_regions = allowed,
             .allowed_regions_count = 2);
    REJECTED(SR_REJECTED, "has no region", .url = "file:///tmp", .allowed_regions = allowed,
             .allowed_regions_count = 2);
    const struct sr_target_config config = {.url = "s3://bucket/a/b/",
                                            .region = "eu-central-1",
                                            .allowed_regions = allowed,
                                            .allowed_regions_count = 2};
    assert_int_equal(sr_target_open(&config, &good, &err), SR_OK);
    assert_string_equal(sr_target_title(good), "s3://bucket/a/b");
    assert_string_equal(sr_target_region(good), "eu-central-1");
    sr_target_close(good);
}

int main(void)
{
#define WITH_TARGET(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
    const struct CMUnitTest tests[] = {
        WITH_TARGET(test_put_and_get),
        WITH_TARGET(test_existing_objects),
        WITH_TARGET(test_abort_and_clean),
        WITH_TARGET(test_ranges),
        WITH_TARGET(test_list),
        WITH_TARGET(test_a_list_does_not_examine_other_files),
        WITH_TARGET(test_remove),
        WITH_TARGET(test_symbolic_links_are_not_followed),
        WITH_TARGET(test_probe),
        WITH_TARGET(test_too_large),
        WITH_TARGET(test_cancel),
        WITH_TARGET(test_names),
        cmocka_unit_test(test_invalid_configurations_are_rejected),
        cmocka_unit_test(test_names_of_other_providers),
        cmocka_unit_test(test_a_missing_directory_is_reported_on_use),
        cmocka_unit_test(test_residency),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
