/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a data directory is initialized once, belongs to one member, and is never silently
 * reinitialized.
 */
#include "node/datadir/needs_check.h"
#include "node/datadir/seal_marker.h"
#include "tests/unit/cmocka.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/crc32.h"
#include "base/file.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "tests/unit/environment.h"
#include "tests/wrap.h"

struct fixture {
    char dir[64];
    char data_dir[96];
    char master_key_file[96];
    struct sr_config_member member;
    struct sr_config config;
};

static void write_file(const char *path, const char *text, mode_t mode)
{
    unlink(path);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
}

static void write_in(const struct fixture *fixture, const char *name, const char *text)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/%s", fixture->data_dir, name);
    write_file(path, text, 0600);
}

static void read_in(const struct fixture *fixture, const char *name, char *out, size_t size)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/%s", fixture->data_dir, name);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t got = fread(out, 1, size - 1, file);
    out[got] = '\0';
    fclose(file);
}

static void complete_bootstrap(const struct fixture *fixture)
{
    struct sr_bootstrap_state done = {.incarnation = 5, .initial = {1, {5}}};
    done.cluster_id = sr_bootstrap_cluster_id(fixture->config.cluster.id, &done.initial);
    assert_int_equal(sr_bootstrap_file_write(fixture->data_dir, &done, NULL), SR_OK);
}

static int set_up(void **state)
{
    struct fixture *fixture = sr_zalloc(sizeof(*fixture));
    test_directory_create(fixture->dir);
    snprintf(fixture->data_dir, sizeof(fixture->data_dir), "%s/data", fixture->dir);
    snprintf(fixture->master_key_file, sizeof(fixture->master_key_file), "%s/key", fixture->dir);
    write_file(fixture->master_key_file,
               "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n", 0400);
    fixture->member = (struct sr_config_member){.name = (char *)"n1", .id = 11};
    fixture->config = (struct sr_config){.name = (char *)"n1",
                                         .data_dir = fixture->data_dir,
                                         .master_key_file = fixture->master_key_file};
    fixture->config.cluster.id = 77;
    fixture->config.cluster.members = &fixture->member;
    fixture->config.cluster.members_count = 1;
    *state = fixture;
    assert_int_equal(mkdir(fixture->data_dir, 0700), 0);
    complete_bootstrap(fixture);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    test_directory_remove(fixture->dir);
    sr_free(fixture);
    return 0;
}

static void open_and_close(struct fixture *fixture, bool mark)
{
    struct sr_datadir dir;
    struct sr_err err = {0};
    if (sr_datadir_open(&fixture->config, &dir, &err) != SR_OK) {
        fail_msg("%s", err.text);
    }
    if (mark) {
        assert_int_equal(sr_datadir_mark_started(&dir, &err), SR_OK);
        write_in(fixture, "log/vote", "x");
        write_in(fixture, "state/data.mdb", "x");
    }
    sr_datadir_close(&dir);
}

static void rejected(struct fixture *fixture, int status, const char *words)
{
    struct sr_datadir dir;
    struct sr_err err = {0};
    assert_int_equal(sr_datadir_open(&fixture->config, &dir, &err), status);
    if (strstr(err.text, words) == NULL) {
        fail_msg("'%s' is not in: %s", words, err.text);
    }
}

static void a_removed_members_directory_does_not_open(void **state)
{
    struct fixture *fixture = *state;
    struct sr_datadir dir;
    struct sr_err err = {0};
    open_and_close(fixture, true);
    assert_int_equal(sr_datadir_open(&fixture->config, &dir, &err), SR_OK);
    assert_int_equal(sr_datadir_mark_removed(&dir, &err), SR_OK);
    sr_datadir_close(&dir);
    rejected(fixture, SR_REMOVED, "was removed from the cluster");
    rejected(fixture, SR_REMOVED, "empty data_dir");
}

/* A link to itself makes the lookup fail, also for root. */
static void break_lookup(const struct fixture *fixture, const char *name)
{
    const char *path = SR_PATH(fixture->data_dir, name);
    unlink(path);
    assert_int_equal(symlink(path, path), 0);
}

static void a_failed_lookup_is_neither_data_loss_nor_a_new_directory(void **state)
{
    struct fixture *fixture = *state;
    open_and_close(fixture, true);
    break_lookup(fixture, "state/data.mdb");
    rejected(fixture, SR_IO, "state/data.mdb");
    break_lookup(fixture, "log/vote");
    rejected(fixture, SR_IO, "log/vote");
    assert_int_equal(unlink(SR_PATH(fixture->data_dir, "format")), 0);
    complete_bootstrap(fixture);
    rejected(fixture, SR_IO, "log/vote");
}

static void a_failed_lookup_counts_as_a_marker(void **state)
{
    struct fixture *fixture = *state;
    char note[SR_SEAL_NOTE_BYTES];
    char work[PATH_MAX];
    open_and_close(fixture, true);
    break_lookup(fixture, "sealed");
    assert_true(sr_seal_marker_read(fixture->data_dir, note));
    break_lookup(fixture, "state/needs-check");
    assert_true(sr_needs_check_is_set(fixture->data_dir));
    assert_false(sr_destination_find_work(fixture->data_dir, work));
    break_lookup(fixture, ".restoring");
    assert_true(sr_destination_find_work(fixture->data_dir, work));
}

static void it_is_created_and_opens_again(void **state)
{
    struct fixture *fixture = *state;
    open_and_close(fixture, false);
    open_and_close(fixture, true);
    struct sr_datadir dir;
    struct sr_err err = {0};
    assert_int_equal(sr_datadir_open(&fixture->config, &dir, &err), SR_OK);
    assert_true(dir.started);
    assert_int_equal(dir.incarnation, 5);
    struct stat info;
    assert_int_equal(stat(dir.log_path, &info), 0);
    assert_int_equal(info.st_mode & 0777, 0700);
    sr_datadir_close(&dir);
}

static void it_is_used_by_one_node_at_a_time(void **state)
{
    struct fixture *fixture = *state;
    struct sr_datadir dir;
    struct sr_err err = {0};
    assert_int_equal(sr_datadir_open(&fixture->config, &dir, &err), SR_OK);
    rejected(fixture, SR_REJECTED, "in use by another strongroomd");
    sr_datadir_close(&dir);
    open_and_close(fixture, false);
}

static void it_belongs_to_one_cluster_and_member(void **state)
{
    struct fixture *fixture = *state;
    open_and_close(fixture, false);
    fixture->config.cluster.id = 78;
    rejected(fixture, SR_REJECTED, "belongs to another cluster");
    fixture->config.cluster.id = 77;
    fixture->member.id = 12;
    rejected(fixture, SR_REJECTED, "belongs to another member");
}

/* @lines with their checksum. */
static void write_format(const struct fixture *fixture, const char *lines)
{
    char text[512];
    snprintf(text, sizeof(text), "%scrc32=%08x\n", lines, sr_crc32(lines, strlen(lines)));
    write_in(fixture, "format", text);
}

static void a_newer_format_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    open_and_close(fixture, false);
    write_in(fixture, "format", "strongroom data directory\nformat=5\nnew things\n");
    rejected(fixture, SR_FORMAT, "written by a newer version");
    write_format(fixture, "strongroom data directory\nformat=4\ncompatible=9\nincompatible=4\n"
                          "cluster=4d\nmember=b\nincarnation=7\nremoved=0\nstarted=1\n");
    rejected(fixture, SR_FORMAT, "features 0x4");
    write_in(fixture, "format", "something else\n");
    rejected(fixture, SR_FORMAT, "is not a Strongroom format file");
    write_in(fixture, "format", "");
    rejected(fixture, SR_CORRUPT, "format is empty");
}

/* Compatible feature bits from a newer version are ignored, but preserved across a downgrade. */
static void compatible_features_are_kept(void **state)
{
    struct fixture *fixture = *state;
    char text[512];
    open_and_close(fixture, false);
    read_in(fixture, "format", text, sizeof(text));
    *strstr(text, "crc32=") = '\0';
    strstr(text, "\ncompatible=0")[strlen("\ncompatible=")] = 'a';
    write_format(fixture, text);
    open_and_close(fixture, true);
    read_in(fixture, "format", text, sizeof(text));
    assert_non_null(strstr(text, "\ncompatible=a\n"));
    assert_non_null(strstr(text, "\nstarted=1\n"));
}

/* Any flipped bit is an error, and is never mistaken for a new directory. */
static void a_flipped_format_file_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    char text[512];
    open_and_close(fixture, true);
    read_in(fixture, "format", text, sizeof(text));
    for (size_t at = 0; text[at] != '\0'; at++) {
        for (int bit = 0; bit < 7; bit++) {
            struct sr_datadir dir;
            struct sr_err err = {0};
            text[at] ^= (char)(1 << bit);
            write_in(fixture, "format", text);
            int status = sr_datadir_open(&fixture->config, &dir, &err);
            assert_true(status == SR_FORMAT || status == SR_CORRUPT);
            text[at] ^= (char)(1 << bit);
        }
    }
    write_in(fixture, "format", text);
    open_and_close(fixture, true);
}

/* Any truncation is an error, and is never mistaken for a new directory. */
static void a_truncated_format_file_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    char text[512];
    open_and_close(fixture, true);
    read_in(fixture, "format", text, sizeof(text));
    size_t whole = strlen(text);
    for (size_t size = 0; size < whole; size++) {
        char cut[512];
        memcpy(cut, text, size);
        cut[size] = '\0';
        write_in(fixture, "format", cut);
        struct sr_datadir dir;
        struct sr_err err = {0};
        int status = sr_datadir_open(&fixture->config, &dir, &err);
        assert_true(status == SR_FORMAT || status == SR_CORRUPT || status == SR_REJECTED);
    }
}

static void a_missing_component_is_reported_as_data_loss(void **state)
{
    static const char *const parts[] = {"keyring", "log/vote", "state/data.mdb", "format"};
    struct fixture *fixture = *state;
    open_and_close(fixture, true);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        char path[256];
        char aside[256];
        snprintf(path, sizeof(path), "%s/%s", fixture->data_dir, parts[i]);
        snprintf(aside, sizeof(aside), "%s/aside", fixture->dir);
        assert_int_equal(rename(path, aside), 0);
        rejected(fixture, SR_CORRUPT, i < 3 ? parts[i] : "no format file");
        assert_int_equal(rename(aside, path), 0);
    }
    open_and_close(fixture, true);
}

static void an_interrupted_creation_is_restarted(void **state)
{
    struct fixture *fixture = *state;
    char path[256];
    open_and_close(fixture, false);
    snprintf(path, sizeof(path), "%s/format", fixture->data_dir);
    assert_int_equal(unlink(path), 0);
    complete_bootstrap(fixture); /* its file is removed only after the format file is written */
    open_and_close(fixture, false);
}

/* As for a restart within the process, after the files were deleted. */
static void an_emptied_directory_is_not_initialized_again(void **state)
{
    struct fixture *fixture = *state;
    char path[256];
    open_and_close(fixture, false);
    snprintf(path, sizeof(path), "%s/format", fixture->data_dir);
    assert_int_equal(unlink(path), 0);
    rejected(fixture, SR_CORRUPT, "its data was removed");
    fixture->config.cluster.joined = true;
    rejected(fixture, SR_CORRUPT, "its data was removed");
}

static void a_bootstrap_keeps_its_incarnation_and_detects_corruption(void **state)
{
    struct fixture *fixture = *state;
    struct sr_bootstrap_state first;
    struct sr_bootstrap_state again;
    struct stat info;
    char path[256];
    int lock_fd = -1;
    snprintf(fixture->data_dir, sizeof(fixture->data_dir), "%s/new", fixture->dir);
    assert_int_equal(sr_datadir_begin_bootstrap(&fixture->config, &lock_fd, &first, NULL), SR_OK);
    close(lock_fd);
    assert_int_equal(sr_datadir_begin_bootstrap(&fixture->config, &lock_fd, &again, NULL), SR_OK);
    close(lock_fd);
    assert_true(first.incarnation != 0 && again.incarnation == first.incarnation);
    assert_int_equal(stat(fixture->data_dir, &info), 0);
    assert_int_equal(info.st_mode & 0777, 0700);

    complete_bootstrap(fixture);
    snprintf(path, sizeof(path), "%s/bootstrap", fixture->data_dir);
    assert_int_equal(stat(path, &info), 0);
    for (off_t size = info.st_size - 1; size >= 0; size--) {
        assert_int_equal(truncate(path, size), 0);
        assert_int_equal(sr_bootstrap_file_read(fixture->data_dir, &again, NULL), SR_CORRUPT);
    }
}

static void the_master_key_must_be_valid_and_private(void **state)
{
    struct fixture *fixture = *state;
    open_and_close(fixture, true);
    assert_int_equal(chmod(fixture->master_key_file, 0444), 0);
    rejected(fixture, SR_KEY, "encryption.master_key.file");
    write_file(fixture->master_key_file,
               "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n", 0400);
    rejected(fixture, SR_KEY, "wrong master key");
    unlink(fixture->master_key_file);
    rejected(fixture, SR_NOT_FOUND, "encryption.master_key.file");
}

/* ---- Mount points ---- */

static const struct fixture *moving; /* its entries are being moved; NULL: none */
static unsigned moved_count;

/* Checks what a node would find after a crash between two renames. */
WRAP(int, rename, (const char *from, const char *to))
{
    if (moving != NULL && moved_count++ > 0) {
        struct sr_datadir dir;
        struct sr_err err = {0};
        const struct fixture *fixture = SR_TAKE(moving); /* a failure must not affect later tests */
        assert_int_equal(sr_datadir_check(&fixture->config, &dir, &err), SR_CORRUPT);
        moving = fixture;
    }
    return __real_rename(from, to);
}

/* Creates a data directory, and returns it as a mount point. */
static struct sr_destination create_mount(struct fixture *fixture)
{
    struct sr_destination dest;
    open_and_close(fixture, true);
    write_in(fixture, "clock", "x");
    assert_int_equal(
        sr_destination_resolve(fixture->data_dir, NULL, SR_DESTINATION_RESTORING, &dest, NULL),
        SR_OK);
    dest.is_mount = true;
    moved_count = 0;
    return dest;
}

static void no_node_starts_on_a_partly_filled_mount_point(void **state)
{
    struct sr_destination dest = create_mount(*state);
    assert_int_equal(rename(dest.path, dest.work), 0);
    assert_int_equal(mkdir(dest.path, 0700), 0);
    moving = *state;
    assert_int_equal(sr_destination_install(&dest, dest.work, NULL), SR_OK);
    moving = NULL;
    assert_true(moved_count > 3);
    assert_true(sr_file_exists(dest.path, "clock"));
    open_and_close(*state, false);
}

static void no_node_starts_on_a_partly_emptied_mount_point(void **state)
{
    struct sr_destination dest = create_mount(*state);
    char aside[PATH_MAX];
    moving = *state;
    assert_int_equal(sr_destination_move_aside(&dest, aside, NULL), SR_OK);
    moving = NULL;
    assert_true(moved_count > 3);
    assert_int_equal(sr_destination_check(&dest, NULL), SR_OK);
}

static void data_can_be_moved_aside_several_times_in_a_second(void **state)
{
    struct sr_destination dest = create_mount(*state);
    char aside[PATH_MAX];
    for (int i = 0; i < 3; i++) {
        write_in(*state, "clock", "x");
        assert_int_equal(sr_destination_move_aside(&dest, aside, NULL), SR_OK);
        assert_true(sr_file_exists(aside, "clock"));
    }
}

/* A rebuild can be interrupted right after the move, and is then repeated. */
static void check_that_the_seal_stays(struct fixture *fixture, bool is_mount)
{
    struct sr_destination dest = create_mount(fixture);
    char aside[PATH_MAX];
    dest.is_mount = is_mount;
    write_in(fixture, "sealed", "incident");
    write_in(fixture, "audit-spool", "event");
    moving = fixture;
    assert_int_equal(sr_destination_move_aside(&dest, aside, NULL), SR_OK);
    moving = NULL;
    assert_true(sr_file_exists(aside, "format"));
    assert_int_equal(sr_destination_move_aside(&dest, aside, NULL), SR_OK);
    assert_string_equal(aside, "");
    assert_true(sr_file_exists(dest.path, "sealed"));
    assert_true(sr_file_exists(dest.path, "audit-spool"));
}

static void the_seal_and_the_audit_spool_stay_in_a_directory(void **state)
{
    check_that_the_seal_stays(*state, false);
}

static void the_seal_and_the_audit_spool_stay_in_a_mount_point(void **state)
{
    check_that_the_seal_stays(*state, true);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(it_is_created_and_opens_again),
        TEST(it_is_used_by_one_node_at_a_time),
        TEST(it_belongs_to_one_cluster_and_member),
        TEST(a_removed_members_directory_does_not_open),
        TEST(a_newer_format_is_rejected),
        TEST(compatible_features_are_kept),
        TEST(a_flipped_format_file_is_rejected),
        TEST(a_truncated_format_file_is_rejected),
        TEST(a_missing_component_is_reported_as_data_loss),
        TEST(a_failed_lookup_is_neither_data_loss_nor_a_new_directory),
        TEST(a_failed_lookup_counts_as_a_marker),
        TEST(an_interrupted_creation_is_restarted),
        TEST(an_emptied_directory_is_not_initialized_again),
        TEST(a_bootstrap_keeps_its_incarnation_and_detects_corruption),
        TEST(the_master_key_must_be_valid_and_private),
        TEST(no_node_starts_on_a_partly_filled_mount_point),
        TEST(no_node_starts_on_a_partly_emptied_mount_point),
        TEST(data_can_be_moved_aside_several_times_in_a_second),
        TEST(the_seal_and_the_audit_spool_stay_in_a_directory),
        TEST(the_seal_and_the_audit_spool_stay_in_a_mount_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
