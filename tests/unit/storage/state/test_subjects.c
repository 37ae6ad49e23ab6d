/* SPDX-License-Identifier: Apache-2.0
 *
 * Subjects' keys where a cluster cannot be steered: writes that are overtaken, crashes between the
 * file and LMDB, snapshots in several pieces, and members that lie.
 */
#include <fcntl.h>
#include <sys/stat.h>

#include "base/tree.h"
#include "proto/command.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/feed.h"
#include "storage/state/lease_read.h"
#include "storage/state/subject_command.h"
#include "tests/unit/storage/commands.h"

static Strongroom__Command *erasure(Strongroom__ErasureChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
    command->erasure = commands_alloc(sizeof(*command->erasure));
    strongroom__erasure_change__init(command->erasure);
    command->erasure->change_case = kind;
    return command;
}

static Strongroom__Command *configure(const char *pattern)
{
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE);
    Strongroom__ErasureConfigure *wanted = commands_alloc(sizeof(*wanted));
    strongroom__erasure_configure__init(wanted);
    wanted->patterns = list_add(NULL, &wanted->n_patterns, data_of(pattern).data);
    wanted->random = data_of((const char *)fixture_kek);
    command->erasure->configure = wanted;
    return command;
}

static Strongroom__Command *erase(const char *subject)
{
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE);
    Strongroom__ErasureErase *wanted = commands_alloc(sizeof(*wanted));
    strongroom__erasure_erase__init(wanted);
    wanted->subject = data_of(subject);
    wanted->reason = command->actor;
    wanted->random = data_of((const char *)fixture_kek);
    command->erasure->erase = wanted;
    return command;
}

/* A step of an erasure with a grace period of 100 ms, at the time @now_ms. */
static Strongroom__Command *step(Strongroom__ErasureChange__ChangeCase kind, const char *subject,
                                 uint64_t now_ms)
{
    Strongroom__Command *command = erase(subject);
    command->erasure->change_case = kind;
    command->erasure->erase->grace_period_ms = 100;
    command->erasure->erase->checked_ms = now_ms;
    return command;
}

#define hide(subject)            step(STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE, subject, 0)
#define cancel(subject)          step(STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL, subject, 0)
#define destroy(subject, now_ms) step(STRONGROOM__ERASURE_CHANGE__CHANGE_DESTROY, subject, now_ms)

/* @command as a node would propose it now. */
static const Strongroom__Command *sealed(struct fixture *fixture, Strongroom__Command *command)
{
    struct sr_subject_sealer *sealer = sr_subject_sealer_new(fixture->store);
    struct sr_buf packed = {0};
    struct sr_err err = {0};
    assert_int_equal(sr_subject_command_seal(sealer, command, NULL, 0), SR_API_NONE);
    assert_int_equal(sr_command_pack(command, &packed), SR_API_NONE);
    uint8_t *kept = memcpy(commands_alloc(packed.size), packed.data, packed.size);
    const Strongroom__Command *copy =
        sr_command_unpack(&commands_arena, (struct sr_bytes){kept, packed.size}, &err);
    sr_buf_close(&packed);
    sr_subject_sealer_free(sealer);
    return copy;
}

static Strongroom__Command *swap(const char *key, const char *expected, const char *other)
{
    return txn(then(when(txn_request(), compare_value(key, 0, expected)),
                    op_put(put_request(other, "swapped"))));
}

/* One revision with the subjects from @first on. */
static void put_subjects(struct fixture *fixture, unsigned first, unsigned count)
{
    Etcdserverpb__TxnRequest *request = txn_request();
    for (unsigned i = first; i < first + count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "p/%u/", i);
        then(request, op_put(put_request(key, "v")));
    }
    applied(fixture, sealed(fixture, txn(request)));
}

static int setup(void **state)
{
    commands_setup(state);
    applied(*state, configure("p/*/"));
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    sr_store_close(fixture->store);
    sr_keyring_close(fixture->keyring);
    commands_reset();
    return sr_copy_remove(fixture->dir, NULL);
}

static void test_only_writes_whose_keys_have_changed_are_refused(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 2);
    const Strongroom__Command *stays = sealed(fixture, put_text("p/2/", "w"));
    const Strongroom__Command *late[] = {sealed(fixture, put_text("p/1/", "erased")),
                                         sealed(fixture, with_id(put_text("p/3/", "new"), 1)),
                                         sealed(fixture, swap("p/1/", "v", "x")),
                                         sealed(fixture, swap("p/2/", "v", "q/1/")),
                                         put_text("p/2/", "not sealed")};
    applied(fixture, erase("p/1/"));
    applied(fixture, configure("q/*/"));
    put_subjects(fixture, 1, 1);
    for (size_t i = 0; i < sizeof(late) / sizeof(late[0]); i++) {
        apply_fails(fixture, late[i], SR_API_SUBJECT_KEY_CHANGED);
    }
    applied(fixture, stays);
    applied(fixture, sealed(fixture, with_id(put_text("p/3/", "new"), 1)));
    assert_string_equal(pair_of(fixture, "p/2/"), "p/2/=w 2/5/2");
    assert_string_equal(pair_of(fixture, "p/3/"), "p/3/=new 6/6/1");
    apply_fails(fixture, configure("*/1/"), SR_API_SUBJECT_PATTERN);
}

static void test_a_crash_before_the_commit_replays_with_the_old_keys(void **state)
{
    struct fixture *fixture = *state;
    struct sr_subject_file file;
    struct sr_err err = {0};
    MDB_txn *aborted = NULL;
    put_subjects(fixture, 1, 2);
    const Strongroom__Command *log[] = {sealed(fixture, swap("p/1/", "v", "p/3/")), erase("p/1/")};
    assert_true(sr_store_freeze(fixture->store, true));
    applied(fixture, log[0]);
    applied(fixture, log[1]);
    fixture_ok(sr_store_flush(fixture->store, &err), &err); /* of the point before both */
    assert_int_equal(mdb_txn_begin(fixture->store->lmdb.env, NULL, 0, &aborted), 0);
    struct sr_state before = fixture->store->apply;
    fixture_ok(sr_subject_file_write(fixture->store, aborted, before.subjects, &file, &err), &err);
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

static void test_the_file_stays_small_and_its_damage_is_found(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store *store = NULL;
    struct sr_err err = {0};
    char path[128];
    for (unsigned i = 0; i < 160; i++) {
        put_subjects(fixture, i, 1);
        fixture_flush(fixture);
    }
    fixture_reopen(fixture);
    assert_int_equal(read_range(fixture, range_request("p", "q"))->n_kvs, 160);
    off_t size = (off_t)fixture->store->subject_file.bytes;
    assert_true(size < 16384);
    sr_store_close(fixture->store);
    fixture->store = NULL;
    fixture_path(fixture, "subjects.2", path);
    assert_int_equal(truncate(path, size - 450), 0);
    assert_int_equal(sr_store_open(&fixture->options, &store, &err), SR_CORRUPT);
    assert_int_equal(truncate(path, size), 0);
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
    for (unsigned i = 0; i <= SR_SUBJECT_PIECE_ROWS; i += 128) {
        put_subjects(fixture, i, 128);
    }
    applied(fixture, erase("p/1/"));
    fixture_flush(fixture);
    applied(fixture, erase("p/16400/"));
    fixture_path(fixture, "staged", dir);
    assert_int_equal(mkdir(dir, 0700), 0);
    struct sr_snapshot_writer_options options = {.dir = dir,
                                                 .keyring = fixture->keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    while (!chunk.last) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
    }
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);

    fixture_flush(fixture); /* destroys a key of that point */
    fixture_ok(sr_snapshot_reader_seek(reader, &(struct sr_snapshot_position){0}, &err), &err);
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    assert_int_equal(sr_snapshot_reader_next(reader, &chunk, &err), SR_REFUSED);
    sr_snapshot_reader_close(reader);
    fixture->options.dir = dir;
    fixture_reopen(fixture);
    assert_int_equal(read_range(fixture, range_request("p", "q"))->n_kvs,
                     SR_SUBJECT_PIECE_ROWS + 127);
}

static void test_a_value_that_does_not_open_stops_no_node(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__RangeRequest *request = range_request("p/1/", "");
    enum sr_api_error error = SR_API_NONE;
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    const Strongroom__Command *lie = sealed(fixture, put_text("p/1/", "v"));
    lie->put->value.data[0] ^= 1;
    applied(fixture, lie);
    applied(fixture, sealed(fixture, swap("p/1/", "w", "x")));
    assert_false(txn_answer()->succeeded);
    struct sr_range *range = sr_range_new(request);
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    assert_int_equal(sr_range_step(range, view, 10, &error, &err), SR_KEY);
    sr_view_close(view);
    sr_range_free(range);
    lie->put->value.len = 3;
    apply_fails(fixture, lie, SR_API_ERASURE_INVALID);
}

static void test_a_read_sees_all_of_a_subject_or_nothing(void **state)
{
    struct fixture *fixture = *state;
    struct sr_range *ranges[2];
    struct sr_view *views[2];
    enum sr_api_error error = SR_API_NONE;
    struct sr_err err = {0};
    put_subjects(fixture, 1, 2);
    applied(fixture, sealed(fixture, put_text("p/1/b", "v")));
    fixture_ok(sr_view_open(fixture->store, &views[0], &err), &err);
    for (size_t i = 0; i < 2; i++) {
        ranges[i] = sr_range_new(range_request("p", "q"));
        assert_int_equal(sr_range_step(ranges[i], views[0], 1, &error, &err), SR_AGAIN);
    }
    applied(fixture, erase("p/1/"));
    fixture_ok(sr_view_open(fixture->store, &views[1], &err), &err);
    for (size_t i = 0; i < 2; i++) {
        struct sr_buf body = {0};
        while (sr_range_step(ranges[i], views[i], 10, &error, &err) == SR_AGAIN) {
        }
        sr_range_pack(ranges[i], &body);
        Etcdserverpb__RangeResponse *got = answer(&body, &etcdserverpb__range_response__descriptor);
        assert_int_equal(got->n_kvs, i == 0 ? 3 : 1);
        assert_int_equal(got->count, got->n_kvs);
        sr_buf_close(&body);
        sr_range_free(ranges[i]);
        sr_view_close(views[i]);
    }
}

static void test_a_lost_file_is_written_anew(void **state)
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

static size_t count_at(struct fixture *fixture, int64_t revision)
{
    Etcdserverpb__RangeRequest *request = range_request("p", "q");
    request->revision = revision;
    request->count_only = true;
    return (size_t)read_range(fixture, request)->count;
}

/* The events from revision 1 on, as "+key@revision" for a put and "-key@revision" for a delete. */
static const char *events(struct fixture *fixture)
{
    static char text[256];
    struct sr_view *view = NULL;
    struct sr_feed_event event;
    struct sr_err err = {0};
    size_t work = SIZE_MAX;
    size_t size = 0;
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    struct sr_feed *feed = sr_feed_open(view, (struct sr_feed_place){1, 0}, NULL);
    while (sr_feed_next(feed, &work, &event, &err) == SR_OK) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%c%.*s@%d ",
                                 event.is_delete ? '-' : '+', (int)event.key.size, event.key.data,
                                 (int)event.revision);
    }
    sr_feed_close(feed);
    sr_view_close(view);
    return text;
}

static void test_a_hidden_subject_is_absent_until_it_is_canceled(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 3);
    applied(fixture, sealed(fixture, put_text("p/10/", "v")));
    assert_int_equal(applied(fixture, hide("p/3/")), 4);
    assert_int_equal(applied(fixture, hide("p/1/")), 5);
    assert_int_equal(applied(fixture, hide("p/1/")), 5);
    for (int flushed = 0; flushed < 2; flushed++) {
        assert_int_equal(count_at(fixture, 0), 2);
        assert_int_equal(count_at(fixture, 2), 1);
        assert_string_equal(events(fixture), "+p/2/@2 +p/10/@3 -p/3/@4 -p/1/@5 ");
        applied(fixture, sealed(fixture, swap("p/1/", "v", "x")));
        assert_false(txn_answer()->succeeded);
        apply_fails(fixture, sealed(fixture, put_text("p/1/new", "v")), SR_API_SUBJECT_HIDDEN);
        fixture_flush(fixture);
        fixture_reopen(fixture);
    }
    Etcdserverpb__DeleteRangeRequest *all = delete_request("p", "q");
    all->prev_kv = true;
    applied(fixture, del(all));
    assert_int_equal(delete_answer()->n_prev_kvs, 2);
    applied(fixture, cancel("p/1/"));
    assert_string_equal(events(fixture),
                        "+p/1/@2 +p/2/@2 +p/10/@3 -p/3/@4 +p/1/@5 -p/10/@6 -p/2/@6 +p/1/@7 ");
    applied(fixture, compact(7));
    fixture_flush(fixture);
    applied(fixture, cancel("p/3/"));
    assert_string_equal(pair_of(fixture, "p/3/"), "p/3/=v 2/8/3");
}

static size_t lease_answer_size(struct fixture *fixture, int64_t id)
{
    struct sr_lease_read *read = sr_lease_read_new(id, true, 0);
    struct sr_view *view = NULL;
    struct sr_buf body = {0};
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    fixture_ok(sr_lease_read_step(read, view, SIZE_MAX, &err), &err);
    sr_lease_read_pack(read, &body);
    size_t size = body.size;
    sr_buf_close(&body);
    sr_view_close(view);
    sr_lease_read_free(read);
    return size;
}

static void test_a_lease_does_not_list_hidden_records_but_deletes_them(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, grant(1, 60));
    size_t without_keys = lease_answer_size(fixture, 1);
    applied(fixture, sealed(fixture, under(put_text("p/1/leased", "v"), 1)));
    assert_true(lease_answer_size(fixture, 1) > without_keys);
    put_subjects(fixture, 1, 1);
    applied(fixture, hide("p/1/"));
    assert_int_equal(lease_answer_size(fixture, 1), without_keys);
    applied(fixture, revoke_lease(1));
    applied(fixture, cancel("p/1/"));
    assert_int_equal(count_at(fixture, 0), 1);
}

static void test_a_key_is_not_destroyed_before_it_is_due(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 1);
    apply_fails(fixture, destroy("p/1/", 100), SR_API_SUBJECT_NOT_HIDDEN);
    applied(fixture, hide("p/1/"));
    apply_fails(fixture, destroy("p/1/", 99), SR_API_ERASURE_INVALID);
    applied(fixture, destroy("p/1/", 100));
    apply_fails(fixture, cancel("p/1/"), SR_API_SUBJECT_NOT_HIDDEN);
    assert_int_equal(count_at(fixture, 0) + count_at(fixture, 2) + count_at(fixture, 3), 0);
}

static void test_a_sorted_read_survives_a_request_between_its_slices(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 2);
    for (int64_t revision = 0; revision <= 2; revision += 2) {
        Etcdserverpb__RangeRequest *request = range_request("p", "q");
        enum sr_api_error error = SR_API_NONE;
        struct sr_err err = {0};
        struct sr_buf body = {0};
        request->revision = revision;
        request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
        struct sr_range *range = sr_range_new(request);
        int status = SR_AGAIN;
        for (int slice = 0; status == SR_AGAIN; slice++) {
            struct sr_view *view = NULL;
            fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
            status = sr_range_step(range, view, 1, &error, &err);
            sr_view_close(view);
            if (slice == 0) {
                applied(fixture, hide("p/1/"));
            }
        }
        fixture_ok(status, &err);
        sr_range_pack(range, &body);
        Etcdserverpb__RangeResponse *got = answer(&body, &etcdserverpb__range_response__descriptor);
        assert_int_equal(got->n_kvs, 1);
        assert_true(revision > 0 || got->count == 1);
        sr_buf_close(&body);
        sr_range_free(range);
        applied(fixture, cancel("p/1/"));
    }
}

static void test_only_a_subject_with_legacy_values_compacts_the_history(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, put_text("q/deleted/", "v"));
    applied(fixture, del(delete_request("q/deleted/", "")));
    applied(fixture, put_text("q/live/", "v"));
    applied(fixture, configure("q/*/"));
    applied(fixture, sealed(fixture, put_text("q/new/", "v")));
    applied(fixture, erase("q/new/"));
    assert_int_equal(sr_store_compact_revision(fixture->store), -1);
    const char *subjects[] = {"q/deleted/", "q/live/"};
    for (size_t i = 0; i < 2; i++) {
        applied(fixture, hide(subjects[i]));
        int64_t revision = applied(fixture, destroy(subjects[i], 100));
        assert_int_equal(sr_store_compact_revision(fixture->store), revision);
        assert_false(sr_erasure_is_compacted(fixture->store, revision));
        do {
            fixture_flush(fixture);
        } while (sr_store_has_work(fixture->store));
        assert_true(sr_erasure_is_compacted(fixture->store, revision));
    }
}

#define subjects_test(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_only_writes_whose_keys_have_changed_are_refused),
        subjects_test(test_a_crash_before_the_commit_replays_with_the_old_keys),
        subjects_test(test_the_file_stays_small_and_its_damage_is_found),
        subjects_test(test_a_snapshot_has_the_keys_of_its_point),
        subjects_test(test_a_read_sees_all_of_a_subject_or_nothing),
        subjects_test(test_a_hidden_subject_is_absent_until_it_is_canceled),
        subjects_test(test_a_lease_does_not_list_hidden_records_but_deletes_them),
        subjects_test(test_a_key_is_not_destroyed_before_it_is_due),
        subjects_test(test_a_sorted_read_survives_a_request_between_its_slices),
        subjects_test(test_only_a_subject_with_legacy_values_compacts_the_history),
        subjects_test(test_a_lost_file_is_written_anew),
        subjects_test(test_a_value_that_does_not_open_stops_no_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
