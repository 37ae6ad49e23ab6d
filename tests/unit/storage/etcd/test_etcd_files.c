/* SPDX-License-Identifier: Apache-2.0
 *
 * A state that leaves as a snapshot of etcd, and comes back from one: it answers as before at every
 * revision. tests/cluster/maintenance/test_etcd_files.py does the same with a real etcd.
 */
#include "tests/unit/storage/archive_fixture.h"

#include <sys/mman.h>

#include "storage/etcd/export.h"
#include "storage/etcd/import.h"
#include "storage/mvcc/lease/leases.h"

struct file {
    int fd;
    uint64_t promised;
    uint64_t bytes;
};

static int begin_file(void *arg, uint64_t bytes, struct sr_err *err)
{
    struct file *file = arg;
    (void)err;
    assert_int_equal(file->promised, 0);
    file->promised = bytes;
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
    assert_int_equal(file.bytes, file.promised);
    assert_int_equal(file.bytes % 512, 32); /* how etcdctl sees that there is a digest */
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

static void check_same_leases(struct fixture *here, struct fixture *there)
{
    for (int64_t id = 1; id <= RANDOM_LEASES; id++) {
        struct sr_lease in_here = {0};
        struct sr_lease in_there = {0};
        assert_int_equal(sr_lease_find(here->store, id, &in_here),
                         sr_lease_find(there->store, id, &in_there));
        assert_int_equal(in_here.ttl, in_there.ttl);
        if (in_here.id != 0) {
            (void)applied(here, revoke_lease(id));
            (void)applied(there, revoke_lease(id));
        }
    }
    archive_check_same(here, there, sr_store_revision(here->store),
                       sr_store_revision(here->store) + 1);
    commands_reset();
}

static void check_way_through_etcd(uint64_t seed, int entries, bool settled)
{
    struct fixture here;
    struct fixture there;
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    fixture_init(&here);
    fixture_open(&here);
    archive_fill(&here, seed, entries);
    if (settled) {
        fixture_finish_compaction(&here);
    }
    struct file file = export_store(&here);
    fixture_init(&there);
    fixture_ok(import_file(&file, &there, &result, &err), &err);
    open_imported(&there);
    assert_int_equal(sr_store_revision(there.store), sr_store_revision(here.store));
    assert_int_equal(sr_store_compact_revision(there.store), sr_store_compact_revision(here.store));
    archive_check_same(&here, &there, 1, sr_store_revision(here.store) + 1);
    fixture_finish_compaction(&there); /* compacted on the disk, too */
    archive_check_same(&here, &there, 1, sr_store_revision(here.store) + 1);
    check_same_leases(&here, &there);
    close(file.fd);
    fixture_close(&here);
    fixture_close(&there);
}

static void a_state_goes_through_etcd_and_back(void **state)
{
    (void)state;
    check_way_through_etcd(1, 0, false);
    check_way_through_etcd(2, 30, false);
    check_way_through_etcd(3, 300, true);
    check_way_through_etcd(4, 300, false);
}

/* Each byte of the file counts, and nothing of a damaged one is taken. */
static void a_damaged_file_is_refused(void **state)
{
    struct fixture here;
    (void)state;
    fixture_init(&here);
    fixture_open(&here);
    archive_fill(&here, 5, 60);
    struct file file = export_store(&here);
    for (uint64_t at = 0; at < file.bytes; at += file.bytes / 40) {
        struct fixture there;
        struct sr_staged_result result = {0};
        struct sr_err err = {0};
        uint8_t byte;
        assert_int_equal(pread(file.fd, &byte, 1, (off_t)at), 1);
        byte ^= 1;
        assert_int_equal(pwrite(file.fd, &byte, 1, (off_t)at), 1);
        fixture_init(&there);
        assert_int_equal(import_file(&file, &there, &result, &err), SR_CORRUPT);
        assert_string_equal(err.text, "SHA-256 mismatch: the file is corrupt");
        fixture_close(&there);
        byte ^= 1;
        assert_int_equal(pwrite(file.fd, &byte, 1, (off_t)at), 1);
    }
    close(file.fd);
    fixture_close(&here);
}

static void a_file_without_digest_has_to_be_wanted(void **state)
{
    struct fixture here;
    struct fixture there;
    struct sr_staged_result result = {0};
    struct sr_err err = {0};
    (void)state;
    fixture_init(&here);
    fixture_open(&here);
    archive_fill(&here, 6, 60);
    struct file file = export_store(&here);
    assert_int_equal(ftruncate(file.fd, (off_t)file.bytes - 32), 0);
    fixture_init(&there);
    assert_int_equal(import_file(&file, &there, &result, &err), SR_REJECTED);
    struct sr_import import = {
        .fd = file.fd, .without_digest = true, .staged = archive_staged_options(&there)};
    fixture_ok(sr_import_run(&import, &result, &err), &err);
    open_imported(&there);
    archive_check_same_at(&here, &there, 0);
    close(file.fd);
    fixture_close(&here);
    fixture_close(&there);
}

int main(void)
{
    random_leases = true;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_state_goes_through_etcd_and_back),
        cmocka_unit_test(a_damaged_file_is_refused),
        cmocka_unit_test(a_file_without_digest_has_to_be_wanted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
