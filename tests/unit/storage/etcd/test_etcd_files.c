/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests exporting a store as an etcd snapshot and importing it again: reads return the same results
 * at every revision. tests/cluster/maintenance/test_etcd_files.py does the same with a real etcd.
 */
#include "tests/unit/storage/archive_fixture.h"

#include <sys/mman.h>

#include "storage/etcd/export.h"
#include "storage/etcd/import.h"
#include "storage/mvcc/lease/leases.h"

struct file {
    int fd;
    uint64_t announced;
    uint64_t bytes;
};

static int begin_file(void *arg, uint64_t bytes, struct sr_err *err)
{
    struct file *file = arg;
    (void)err;
    assert_int_equal(file->announced, 0);
    file->announced = bytes;
    return SR_OK;
}

static int put_file(void *arg, struct sr_bytes data, struct sr_err *err)
{
    struct file *file = arg;
    (void)err;
    assert_int_equal(write(file->fd, data.data, data.size), data.size);
    file->bytes += data.size;
    return SR_OK;
}

static struct file export_store(struct fixture *fixture)
{
    struct file file = {.fd = memfd_create("etcd", MFD_CLOEXEC)};
    struct sr_export_sink sink = {.begin = begin_file, .put = put_file, .arg = &file};
    struct sr_err err = {0};
    fixture_ok(sr_export(fixture->store, &sink, NULL, &err), &err);
    assert_int_equal(file.bytes, file.announced);
    assert_int_equal(file.bytes % 512, 32); /* how etcdctl detects the digest */
    return file;
}

static int import_file(const struct file *file, const struct fixture *target,
                       struct sr_staged_result *ret, struct sr_err *err)
{
    struct sr_import import = {.fd = file->fd, .staged = archive_staged_options(target)};
    return sr_import_run(&import, ret, err);
}

static void open_imported(struct fixture *target)
{
    target->options.cluster_id = ARCHIVE_NEW_CLUSTER;
    target->options.member_id = ARCHIVE_NEW_MEMBER;
    fixture_open(target);
}

static void check_same_leases(struct fixture *source, struct fixture *target)
{
    for (int64_t id = 1; id <= RANDOM_LEASES; id++) {
        struct sr_lease in_here = {0};
        struct sr_lease in_there = {0};
        assert_int_equal(sr_lease_find(source->store, id, &in_here),
                         sr_lease_find(target->store, id, &in_there));
        assert_int_equal(in_here.ttl, in_there.ttl);
        if (in_here.id != 0) {
            (void)applied(source, revoke_lease(id));
            (void)applied(target, revoke_lease(id));
        }
    }
    archive_check_same(source, target, sr_store_revision(source->store),
                       sr_store_revision(source->store) + 1);
    commands_reset();
}

static void check_round_trip(uint64_t seed, int entries, bool compacted)
{
    struct fixture source;
    struct fixture target;
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    fixture_init(&source);
    fixture_open(&source);
    archive_fill(&source, seed, entries);
    if (compacted) {
        fixture_finish_compaction(&source);
    }
    struct file file = export_store(&source);
    fixture_init(&target);
    fixture_ok(import_file(&file, &target, &result, &err), &err);
    open_imported(&target);
    assert_int_equal(sr_store_revision(target.store), sr_store_revision(source.store));
    assert_int_equal(sr_store_compact_revision(target.store),
                     sr_store_compact_revision(source.store));
    archive_check_same(&source, &target, 1, sr_store_revision(source.store) + 1);
    fixture_finish_compaction(&target); /* also after compaction has removed the versions */
    archive_check_same(&source, &target, 1, sr_store_revision(source.store) + 1);
    check_same_leases(&source, &target);
    close(file.fd);
    fixture_close(&source);
    fixture_close(&target);
}

static void a_store_round_trips_through_an_etcd_snapshot(void **state)
{
    (void)state;
    check_round_trip(1, 0, false);
    check_round_trip(2, 30, false);
    check_round_trip(3, 300, true);
    check_round_trip(4, 300, false);
}

/* etcd takes its revision from the last key or compaction, and has no gaps. */
static void an_export_keeps_the_revision_of_a_restore(void **state)
{
    struct fixture stores[3]; /* the original, the restored one, and its import */
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    (void)state;
    for (int i = 0; i < 3; i++) {
        fixture_init(&stores[i]);
    }
    fixture_open(&stores[0]);
    archive_fill(&stores[0], 5, 30);
    int64_t restored = 1000;
    for (int i = 1; i < 3; i++) {
        struct file file = export_store(&stores[i - 1]);
        struct sr_import import = {.fd = file.fd, .staged = archive_staged_options(&stores[i])};
        import.staged.skips_revisions = i == 1;
        import.staged.origin.time_ms = 1;
        fixture_ok(sr_import_run(&import, &result, &err), &err);
        open_imported(&stores[i]);
        assert_int_equal(sr_store_revision(stores[i].store), restored);
        close(file.fd);
    }
    assert_true(sr_store_compact_revision(stores[1].store) < restored);
    assert_int_equal(sr_store_compact_revision(stores[2].store), restored);
    for (int i = 0; i < 3; i++) {
        fixture_close(&stores[i]);
    }
}

static void a_lease_with_too_many_keys_is_rejected(void **state)
{
    static uint8_t key[SR_KEY_BYTES_MAX];
    struct fixture source;
    struct fixture target;
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    (void)state;
    fixture_init(&source);
    fixture_init(&target);
    fixture_open(&source);
    sr_lease_add(source.store, &(struct sr_lease){.id = 7, .ttl = 60, .revision = 1});
    for (uint32_t i = 0;
         i <= SR_LEASE_WEIGHT_MAX / sr_key_weight((struct sr_bytes){key, sizeof(key)}); i++) {
        sr_put_u32(key, i);
        sr_writer_add(
            source.store, (struct sr_bytes){key, sizeof(key)}, (struct sr_bytes){key, 0},
            (struct sr_bytes){0},
            &(struct sr_version){
                .create_revision = 2, .mod_revision = 2, .version = 1, .sub = i, .lease = 7});
    }
    fixture_publish(&source);
    fixture_flush(&source);
    struct file file = export_store(&source);
    assert_int_equal(import_file(&file, &target, &result, &err), SR_LIMIT);
    assert_non_null(strstr(err.text, "lease 7 has too many keys"));
    close(file.fd);
    fixture_close(&source);
    fixture_close(&target);
}

/* The digest covers the entire file, so a corrupt file is never imported. */
static void a_corrupt_file_is_rejected(void **state)
{
    struct fixture source;
    (void)state;
    fixture_init(&source);
    fixture_open(&source);
    archive_fill(&source, 5, 60);
    struct file file = export_store(&source);
    for (uint64_t at = 0; at < file.bytes; at += file.bytes / 40) {
        struct fixture target;
        struct sr_staged_result result = {0};
        struct sr_err err = {0};
        uint8_t byte;
        assert_int_equal(pread(file.fd, &byte, 1, (off_t)at), 1);
        byte ^= 1;
        assert_int_equal(pwrite(file.fd, &byte, 1, (off_t)at), 1);
        fixture_init(&target);
        assert_int_equal(import_file(&file, &target, &result, &err), SR_CORRUPT);
        assert_string_equal(err.text, "SHA-256 mismatch: the file is corrupt");
        fixture_close(&target);
        byte ^= 1;
        assert_int_equal(pwrite(file.fd, &byte, 1, (off_t)at), 1);
    }
    close(file.fd);
    fixture_close(&source);
}

static void a_file_without_a_digest_needs_an_option(void **state)
{
    struct fixture source;
    struct fixture target;
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    (void)state;
    fixture_init(&source);
    fixture_open(&source);
    archive_fill(&source, 6, 60);
    struct file file = export_store(&source);
    assert_int_equal(ftruncate(file.fd, (off_t)file.bytes - 32), 0);
    fixture_init(&target);
    assert_int_equal(import_file(&file, &target, &result, &err), SR_REJECTED);
    struct sr_import import = {
        .fd = file.fd, .without_digest = true, .staged = archive_staged_options(&target)};
    fixture_ok(sr_import_run(&import, &result, &err), &err);
    open_imported(&target);
    archive_check_same_at(&source, &target, 0);
    close(file.fd);
    fixture_close(&source);
    fixture_close(&target);
}

int main(void)
{
    random_leases = true;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_store_round_trips_through_an_etcd_snapshot),
        cmocka_unit_test(an_export_keeps_the_revision_of_a_restore),
        cmocka_unit_test(a_corrupt_file_is_rejected),
        cmocka_unit_test(a_lease_with_too_many_keys_is_rejected),
        cmocka_unit_test(a_file_without_a_digest_needs_an_option),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
