/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests subject keys in situations that a cluster test cannot produce reliably: writes that race
 * with an erasure, crashes between the key file and LMDB, snapshots of several chunks, and
 * malicious members.
 */
#include <fcntl.h>
#include <sys/stat.h>

#include "storage/snapshot/snapshot.h"
#include "storage/state/range/range.h"
#include "storage/state/state.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

static void test_only_writes_whose_keys_have_changed_are_rejected(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 2);
    const Strongroom__Command *stays = encrypted(fixture, put_text("p/2/", "w"));
    const Strongroom__Command *late[] = {encrypted(fixture, put_text("p/1/", "erased")),
                                         encrypted(fixture, with_id(put_text("p/3/", "new"), 1)),
                                         encrypted(fixture, swap("p/1/", "v", "x")),
                                         encrypted(fixture, swap("p/2/", "v", "q/1/")),
                                         put_text("p/2/", "unencrypted")};
    applied(fixture, erase("p/1/"));
    applied(fixture, configure("q/*/"));
    put_subjects(fixture, 1, 1);
    for (size_t i = 0; i < sizeof(late) / sizeof(late[0]); i++) {
        apply_fails(fixture, late[i], SR_API_SUBJECT_KEY_CHANGED);
    }
    applied(fixture, stays);
    applied(fixture, encrypted(fixture, with_id(put_text("p/3/", "new"), 1)));
    assert_string_equal(pair_of(fixture, "p/2/"), "p/2/=w 2/5/2");
    assert_string_equal(pair_of(fixture, "p/3/"), "p/3/=new 6/6/1");
    apply_fails(fixture, configure("*/1/"), SR_API_SUBJECT_PATTERN);
}

/* Otherwise no new subject could be written during a long series of erasures. */
static void test_a_first_write_survives_the_erasure_of_older_subjects(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 3);
    applied(fixture, erase("p/1/"));
    const Strongroom__Command *first = encrypted(fixture, put_text("p/4/", "new"));
    applied(fixture, hide("p/2/"));
    applied(fixture, erase("p/3/"));
    applied(fixture, first);
}

static void test_a_crash_before_the_commit_replays_with_the_old_keys(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(sr_subject_files_close) struct sr_subject_files files = {0};
    struct sr_err err = {0};
    MDB_txn *aborted = NULL;
    put_subjects(fixture, 1, 2);
    const Strongroom__Command *log[] = {encrypted(fixture, swap("p/1/", "v", "p/3/")),
                                        erase("p/1/")};
    assert_true(sr_store_freeze(fixture->store, true));
    applied(fixture, log[0]);
    applied(fixture, log[1]);
    fixture_ok(sr_store_flush(fixture->store, &err),
               &err); /* flushes the state before both commands */
    assert_int_equal(mdb_txn_begin(fixture->store->lmdb.env, NULL, 0, &aborted), 0);
    struct sr_state before = fixture->store->apply;
    fixture_ok(sr_subject_files_write(fixture->store, aborted, before.subjects, &files, &err),
               &err);
    mdb_txn_abort(aborted);
    assert_false(sr_subjects_are_destroyed(fixture->store->subjects, 2));

    fixture_reopen(fixture);
    applied(fixture, log[0]);
    applied(fixture, log[1]);
    assert_memory_equal(fixture->store->apply.hash, before.hash, sizeof(before.hash));
    fixture_flush(fixture);
    assert_true(sr_subjects_are_destroyed(fixture->store->subjects, 2));
    fixture_reopen(fixture);
    assert_string_equal(pair_of(fixture, "p/3/"), "p/3/=swapped 3/3/1");
}

static void test_corruption_is_detected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store *store = NULL;
    struct sr_err err = {0};
    char path[128];
    struct stat info;
    put_subjects(fixture, 0, 100);
    fixture_flush(fixture);
    sr_store_close(fixture->store);
    fixture->store = NULL;
    fixture_path(fixture, "subjects.2", path);
    assert_int_equal(stat(path, &info), 0);
    assert_int_equal(truncate(path, info.st_size - 450), 0);
    assert_int_equal(sr_store_open(&fixture->options, &store, &err), SR_CORRUPT);
    assert_int_equal(truncate(path, info.st_size), 0);
    assert_int_equal(sr_store_open(&fixture->options, &store, &err), SR_CORRUPT);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(sr_store_open(&fixture->options, &store, &err), SR_CORRUPT);
}

static void test_a_snapshot_has_the_keys_of_its_point(void **state)
{
    struct fixture *fixture = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    static char dir[128];
    for (unsigned i = 0; i <= SR_SUBJECT_PAGE_ROWS; i += 128) {
        put_subjects(fixture, i, 128);
    }
    applied(fixture, erase("p/1/"));
    applied(fixture, hide("p/2/"));
    fixture_flush(fixture);
    applied(fixture, erase("p/4100/"));
    applied(fixture, cancel("p/2/"));
    fixture_path(fixture, "staged", dir);
    assert_int_equal(mkdir(dir, 0700), 0);
    struct sr_snapshot_writer_options options = {.dir = dir,
                                                 .keyring = fixture->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    fixture_flush(fixture);
    uint32_t epoch = fixture->store->apply.subjects.epoch;
    assert_false(sr_subjects_are_destroyed(fixture->store->subjects, epoch));
    while (!chunk.last) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
    }
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);

    assert_true(sr_subjects_are_destroyed(fixture->store->subjects, epoch));
    fixture_ok(sr_snapshot_reader_seek(reader, &(struct sr_snapshot_position){0}, &err), &err);
    for (int i = 0; i < 2; i++) { /* the header and the control rows precede the keys */
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    }
    assert_int_equal(sr_snapshot_reader_next(reader, &chunk, &err), SR_REJECTED);
    sr_snapshot_reader_close(reader);
    fixture->options.dir = dir;
    fixture_reopen(fixture);
    assert_int_equal(read_range(fixture, range_request("p", "q"))->n_kvs,
                     SR_SUBJECT_PAGE_ROWS + 126);
}

static void test_an_undecryptable_value_does_not_fail_the_store(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__RangeRequest *request = range_request("p/1/", "");
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    const Strongroom__Command *forged = encrypted(fixture, put_text("p/1/", "v"));
    forged->put->value.data[0] ^= 1;
    applied(fixture, forged);
    applied(fixture, encrypted(fixture, swap("p/1/", "w", "x")));
    assert_false(txn_response()->succeeded);
    struct sr_range *range = sr_range_new(request);
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    assert_int_equal(sr_range_step(range, view, 10, &err), SR_KEY);
    sr_view_close(view);
    sr_range_free(range);
    forged->put->value.len = 3;
    apply_fails(fixture, forged, SR_API_ERASURE_INVALID);
}

static void test_a_read_sees_all_of_a_subject_or_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct sr_range *ranges[2];
    struct sr_view *views[2];
    struct sr_err err = {0};
    put_subjects(fixture, 1, 2);
    applied(fixture, encrypted(fixture, put_text("p/1/b", "v")));
    fixture_ok(sr_view_open(fixture->store, &views[0], &err), &err);
    for (size_t i = 0; i < 2; i++) {
        ranges[i] = sr_range_new(range_request("p", "q"));
        assert_int_equal(sr_range_step(ranges[i], views[0], 1, &err), SR_AGAIN);
    }
    applied(fixture, erase("p/1/"));
    fixture_ok(sr_view_open(fixture->store, &views[1], &err), &err);
    for (size_t i = 0; i < 2; i++) {
        struct sr_buf body = {0};
        while (sr_range_step(ranges[i], views[i], 10, &err) == SR_AGAIN) {
        }
        sr_range_pack(ranges[i], &body);
        Etcdserverpb__RangeResponse *got =
            unpack_response(&body, &etcdserverpb__range_response__descriptor);
        assert_int_equal(got->n_kvs, i == 0 ? 3 : 1);
        assert_int_equal(got->count, got->n_kvs);
        sr_buf_close(&body);
        sr_range_free(ranges[i]);
        sr_view_close(views[i]);
    }
}

static void test_a_lost_file_is_rewritten(void **state)
{
    struct fixture *fixture = *state;
    char path[128];
    put_subjects(fixture, 1, 1);
    fixture_flush(fixture);
    fixture_path(fixture, "subjects.1", path);
    assert_int_equal(unlink(path), 0);
    put_subjects(fixture, 1, 1);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_string_equal(pair_of(fixture, "p/1/"), "p/1/=v 2/3/2");
}

/* A member that needs a snapshot keeps erasures incomplete, so the list would never shrink. */
static void test_erasures_of_long_subjects_fit_in_a_snapshot(void **state)
{
    struct fixture *fixture = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    char *subject = commands_alloc(SR_KEY_BYTES_MAX + 1);
    for (int i = 0; i < SR_ERASURES_LISTED_MAX; i++) {
        (void)snprintf(subject, SR_KEY_BYTES_MAX + 1, "p/%0*d/", SR_KEY_BYTES_MAX - 3, i);
        applied(fixture, erase(subject));
    }
    fixture_flush(fixture);
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    sr_snapshot_reader_close(reader);
    assert_in_range(chunk.data.size, 1, SR_SNAPSHOT_CHUNK_BYTES_MAX / 8);

    Strongroom__Command *forged = hide("p/1/");
    forged->erasure->erase->requester = subject;
    apply_fails(fixture, forged, SR_API_ERASURE_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_only_writes_whose_keys_have_changed_are_rejected),
        subjects_test(test_a_first_write_survives_the_erasure_of_older_subjects),
        subjects_test(test_a_crash_before_the_commit_replays_with_the_old_keys),
        subjects_test(test_corruption_is_detected),
        subjects_test(test_a_snapshot_has_the_keys_of_its_point),
        subjects_test(test_a_read_sees_all_of_a_subject_or_nothing),
        subjects_test(test_a_lost_file_is_rewritten),
        subjects_test(test_an_undecryptable_value_does_not_fail_the_store),
        subjects_test(test_erasures_of_long_subjects_fit_in_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
