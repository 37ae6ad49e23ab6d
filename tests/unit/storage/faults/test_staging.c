/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the staging of a Raft snapshot and of a restore with each disk access failing in turn. No
 * failure may result in a state that is reported as complete and differs from its source.
 */
#include "storage/state/subject/erasure.h"
#include "tests/unit/storage/archive_fixture.h"
#include "tests/unit/storage/faults/script.h"

/* ---- Snapshots ---- */

#define CHUNKS_MAX 16

static struct sr_snapshot_chunk chunks[CHUNKS_MAX];
static size_t chunk_count;

static void read_chunks(void)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_reader_open(script.reference.store, &reader, &err), &err);
    for (chunk_count = 0; chunk_count == 0 || !chunks[chunk_count - 1].last; chunk_count++) {
        struct sr_snapshot_chunk *chunk = &chunks[chunk_count];
        assert_true(chunk_count < CHUNKS_MAX);
        fixture_ok(sr_snapshot_reader_next(reader, chunk, &err), &err);
        chunk->data.data =
            memcpy(commands_alloc(chunk->data.size), chunk->data.data, chunk->data.size);
    }
    sr_snapshot_reader_close(reader);
}

/* Stages the chunks in the directory of @target, or resumes doing so. Like a node, repeats a call
 * that found no space. */
static int stage_snapshot(struct fixture *target, struct sr_err *err)
{
    struct sr_snapshot_writer_options options = {.dir = target->dir,
                                                 .keyring = target->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER,
                                                 .map_bytes = script.reference.options.map_bytes,
                                                 .staged_entries_max = 4,
                                                 .staged_bytes_max = 1};
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_position position = {0};
    int status = sr_snapshot_writer_open(&options, &writer, err);
    status = status == SR_NO_SPACE ? sr_snapshot_writer_open(&options, &writer, err) : status;
    if (status != SR_OK) {
        return status;
    }
    sr_snapshot_writer_position(writer, &position);
    for (size_t i = position.chunk; status == SR_OK && i < chunk_count; i++) {
        status = sr_snapshot_writer_put(writer, &chunks[i], err);
        status = status == SR_NO_SPACE ? sr_snapshot_writer_put(writer, &chunks[i], err) : status;
    }
    if (status == SR_OK) {
        status = sr_snapshot_writer_finish(writer, err);
        status = status == SR_NO_SPACE ? sr_snapshot_writer_finish(writer, err) : status;
    }
    sr_snapshot_writer_close(writer);
    return status;
}

/* A writer may fail only with @expected, and another one must then complete the state. */
static void stage_snapshot_with_faults(enum fault fault, int expected)
{
    unsigned nth = 1;
    bool has_fired = true;
    read_chunks();
    for (; has_fired; nth = fault_after(nth)) {
        struct fixture target;
        struct sr_err err = {0};
        fixture_init(&target);
        fault_arm(fault, nth);
        int status = stage_snapshot(&target, &err);
        has_fired = fault_disarm();
        if (status != SR_OK) {
            assert_despite_fault(has_fired && status == expected, &err);
            assert_despite_fault(stage_snapshot(&target, &err) == SR_OK, &err);
        }
        assert_same_state(&target, &script.reference);
        store_remove(&target);
    }
    assert_true(nth > script.count);
}

static void a_snapshot_continues_after_a_full_disk(void **state)
{
    (void)state;
    stage_snapshot_with_faults(FAULT_FULL, SR_CLOSED); /* if the read-back cannot start */
}

static void a_snapshot_resumes_after_a_failure(void **state)
{
    (void)state;
    stage_snapshot_with_faults(FAULT_WRITE, SR_IO);
}

/* ---- Restores ---- */

struct backups {
    struct sr_buf full;
    struct sr_buf incremental;
    struct sr_buf subject_keys;
    struct sr_buf records; /* that a restore must have */
};

static struct sr_buf records_of(struct fixture *fixture)
{
    enum sr_api_error error = SR_API_NONE;
    return archive_dump(fixture, 0, &error);
}

static void pack_subject_keys(struct sr_store *store, struct sr_buf *out)
{
    struct sr_subjects_point point;
    uint64_t index = 0;
    SR_SHARED const Strongroom__ErasureState *erasures = sr_store_erasure_at(store, &point, &index);
    size_t size = strongroom__erasure_state__get_packed_size(erasures);
    sr_buf_append_u32(out, (uint32_t)size);
    strongroom__erasure_state__pack(erasures, sr_buf_extend(out, size));
    for (uint32_t part = 0; part <= sr_subjects_pages(point); part++) {
        assert_int_equal(sr_subjects_pack(store->subjects, point, part, out, NULL), SR_OK);
    }
}

/* The keys are from after an erasure that the archives lack, so the restore deletes a record. */
static struct backups back_up(void)
{
    struct backups backups = {0};
    struct sr_archive_info info;
    struct fixture source;
    small_store_open(&source);
    script_replay(&source, script.early);
    fixture_flush(&source);
    backups.full = archive_full(&source, &info);
    int64_t since = sr_store_revision(source.store);
    script_replay(&source, script.late);
    fixture_flush(&source);
    backups.incremental = archive_incremental(&source, since, 0, &info);
    applied(&source, erase("p/2/"));
    pack_subject_keys(source.store, &backups.subject_keys);
    backups.records = records_of(&source);
    store_remove(&source);
    return backups;
}

static int restore(const struct backups *backups, struct fixture *target, struct sr_err *err)
{
    struct sr_staged_options options = archive_staged_options(target);
    struct sr_staged_result result = {0};
    struct sr_staged *staged = NULL;
    options.writer.map_bytes = script.reference.options.map_bytes;
    options.writer.staged_entries_max = 4;
    options.subject_keys = archive_of(&backups->subject_keys);
    int status = sr_staged_open(&options, &staged, err);
    status = status == SR_OK ? archive_stage(staged, &backups->full, err) : status;
    status = status == SR_OK ? archive_stage(staged, &backups->incremental, err) : status;
    status = status == SR_OK ? sr_staged_finish(staged, &result, err) : status;
    sr_staged_close(staged);
    assert_despite_fault(status != SR_OK || result.erased == 1, err);
    return status;
}

static void restore_with_faults(enum fault fault)
{
    struct backups backups = back_up();
    unsigned failures = 0;
    bool has_fired = true;
    for (unsigned nth = 1; has_fired; nth = fault_after(nth)) {
        struct fixture target;
        struct sr_err err = {0};
        fixture_init(&target);
        target.options.cluster_id = ARCHIVE_NEW_CLUSTER;
        target.options.member_id = ARCHIVE_NEW_MEMBER;
        fault_arm(fault, nth);
        int status = restore(&backups, &target, &err);
        has_fired = fault_disarm();
        if (status == SR_OK) {
            fixture_open(&target);
            fixture_ok(sr_scrub_all(target.store, &err), &err);
            assert_despite_fault(consume_equal(records_of(&target), &backups.records), &err);
        } else {
            assert_despite_fault(has_fired && (is_disk_failure(status) || status == SR_KEY), &err);
            failures++;
        }
        store_remove(&target);
    }
    assert_true(failures > 0);
    sr_buf_close(&backups.full);
    sr_buf_close(&backups.incremental);
    sr_buf_close(&backups.subject_keys);
    sr_buf_close(&backups.records);
}

static void a_restore_is_complete_or_fails(void **state)
{
    (void)state;
    restore_with_faults(FAULT_WRITE);
    restore_with_faults(FAULT_DISK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_continues_after_a_full_disk),
        cmocka_unit_test(a_snapshot_resumes_after_a_failure),
        cmocka_unit_test(a_restore_is_complete_or_fails),
    };
    return cmocka_run_group_tests(tests, script_setup, script_teardown);
}
