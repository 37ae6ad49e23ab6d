/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a rebuild yields the entries that apply has made, with any amount of memory, on any
 * number of threads, and after any failure.
 */
#include "storage/mvcc/scrub.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/state/index/rebuild.h"
#include "tests/unit/storage/faults/inject.h"
#include "tests/unit/storage/state/index/entry_dump.h"

/* With this, a few dozen records need several runs, and further passes to merge them. */
#define TINY_MEMORY_BYTES 12000

static void rebuild(struct fixture *fixture, struct sr_indexes_rebuild_options options)
{
    struct sr_err err = {0};
    fixture_ok(sr_indexes_rebuild(fixture->store, &options, &err), &err);
}

static Strongroom__Command *random_command(uint64_t *seed)
{
    int person = (int)(fixture_random(seed) % 16);
    int item = (int)(fixture_random(seed) % 6);
    int number = (int)(fixture_random(seed) % 200);
    const char *subject = text("p/%d/", person);
    const char *key = text("%s%0*d", subject, item < 2 ? 600 : 1, item);
    switch (fixture_random(seed) % 50) {
    case 0:
        return item < 2 ? drop("shared") : create("shared", "p/*/*", "$.m[*]", false);
    case 1:
        return item < 1 ? drop("duplicates") : create("duplicates", "p/*/*", "$.m[*]", true);
    case 2:
        return item < 1 ? drop("times") : create("times", "p/*/*", "T$.t", false);
    case 3:
        return hide(subject);
    case 4:
        return destroy(subject);
    case 5:
        return policy_elapse(1000);
    case 6:
        return del(delete_request(key, text("p/%d0", person)));
    case 7:
        return put_text(key, "not JSON");
    case 8:
        return put(record(key, text("\"%d\",\"t\":\"no time\"", number)));
    case 9:
        return put(record(text("other/%d", item), "1"));
    case 10 ... 12:
        return cancel(subject);
    case 13 ... 17:
        return advance((uint32_t)item * 200);
    default:
        return put(record(key, text("%d,\"m\":[%d,\"%d\"],\"t\":\"2026\"", number, number, item)));
    }
}

enum { SEEN_LISTING = 1, SEEN_BUILDING = 2, SEEN_DROPPING = 4, SEEN_FAILED = 8, SEEN_ALL = 15 };

static unsigned states_of(struct fixture *fixture)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    unsigned seen = 0;
    for (size_t i = 0; i < policy->n_indexes; i++) {
        const Strongroom__V1__IndexStatus *index = policy->indexes[i];
        if (index->state == STATE(BUILDING) && index->position.len > 0) {
            seen |= sr_index_lists_conflicts(index) ? SEEN_LISTING : SEEN_BUILDING;
        }
        seen |= index->state == STATE(DROPPING) ? SEEN_DROPPING : 0;
        seen |= index->state == STATE(FAILED) ? SEEN_FAILED : 0;
    }
    return seen;
}

static void a_rebuild_equals_apply_after_random_changes(void **state)
{
    struct fixture *fixture = *state;
    uint64_t seed = 70;
    unsigned seen = 0;
    applied(fixture, create("unique", "p/", "$.n", true));
    fixture_flush(fixture);
    fixture->options.memtable_entries_max = 6; /* so that flushes defer deletions */
    fixture->options.memtable_bytes_max = 20000;
    for (size_t round = 0; round < 60; round++) {
        for (int i = 0; i < 50; i++) {
            (void)apply(fixture, encrypted(fixture, random_command(&seed)));
            if (i == 25) {
                (void)sr_store_freeze(fixture->store, true);
            }
        }
        seen |= states_of(fixture);
        uint64_t erased_ms = sr_entries_erased_ms(fixture->store);
        SR_AUTO(entry_dump_close) struct entry_dump expected = dump_entries(fixture->store);
        rebuild(fixture,
                (struct sr_indexes_rebuild_options){.uses_all_cores = round % 2 == 0,
                                                    .memory_bytes = round % 5 * TINY_MEMORY_BYTES});
        if (round % 3 == 0) {
            fixture_reopen(fixture);
        }
        assert_entries(fixture->store, &expected);
        assert_int_equal(sr_entries_erased_ms(fixture->store), erased_ms);
        commands_reset();
    }
    assert_int_equal(seen, SEEN_ALL);
    assert_true(fixture->store->apply.subjects.epoch > 1); /* subjects were erased */
    assert_int_equal(sr_scrub_all(fixture->store, &(struct sr_err){0}), SR_OK);
}

/* Makes all indexes cover all subjects, without a build, as a later policy in a restore can. */
static void impose_indexes(struct fixture *fixture)
{
    SR_SHARED const Strongroom__V1__PolicyState *old = sr_store_policy(fixture->store);
    Strongroom__V1__PolicyState next = *old;
    SR_AUTO_PTR(sr_index_editor_free)
    struct sr_index_editor *editor = sr_index_editor_new(fixture->store, &next);
    for (size_t i = 0; i < next.n_indexes; i++) {
        assert_int_equal(next.indexes[i]->state, STATE(READY));
        next.indexes[i]->keys = sr_unconst("p/*/");
    }
    assert_int_equal(sr_policy_state_install(fixture->store, next, NULL), SR_OK);
}

static void a_conflict_fails_only_its_index_and_only_in_a_restore(void **state)
{
    static const char *const conflicts[][2] = {
        {"$.equal", "\"equal\":\"x\""}, {"$.digits", "\"digits\":\"7\""}, {"T$.t", "\"t\":\"x\""}};
    for (size_t i = 0; i < sizeof(conflicts) / sizeof(conflicts[0]); i++) {
        assert_int_equal(teardown(state), 0);
        start(state);
        struct fixture *fixture = *state;
        applied(fixture, create("violated", "none/", conflicts[i][0], true));
        applied(fixture, create("valid", "p/*/", "$.n[*]", true));
        applied(fixture, create("violated-too", "none/", conflicts[i][0], true));
        assert_int_equal(set(fixture, "p/1/k", "[1,\"1\"],\"equal\":\"x\",\"digits\":7"),
                         SR_API_NONE);
        assert_int_equal(set(fixture, "p/2/k", text("[2],%s", conflicts[i][1])), SR_API_NONE);
        applied(fixture, hide("p/2/"));
        SR_AUTO(entry_dump_close) struct entry_dump expected = dump_entries(fixture->store);
        impose_indexes(fixture);

        struct sr_indexes_rebuild_options options = {.uses_all_cores = true, .memory_bytes = 500};
        assert_int_equal(sr_indexes_rebuild(fixture->store, &options, NULL), SR_CORRUPT);
        assert_int_equal(state_of(fixture, "violated"), STATE(READY));
        options.is_restore = true;
        rebuild(fixture, options);
        fixture_reopen(fixture);
        assert_entries(fixture->store, &expected);
        applied(fixture, advance(UINT32_MAX));
        applied(fixture, advance(UINT32_MAX));
        SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
        for (size_t k = 0; k < 3; k++) {
            assert_int_equal(policy->indexes[k]->state, k == 1 ? STATE(READY) : STATE(FAILED));
            assert_int_equal(policy->indexes[k]->conflict_count, k == 1 ? 0 : 1);
        }
    }
}

/* A restore can erase a subject directly after its rebuild. */
static void an_erasure_after_a_rebuild_schedules_a_rotation(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, create("x", "none/", "$.n", true));
    assert_int_equal(set(fixture, "p/1/k", "1"), SR_API_NONE);
    rebuild(fixture, (struct sr_indexes_rebuild_options){0});
    fixture_reopen(fixture);
    sr_entries_note_erasure(fixture->store, sr_bytes_of("p/2/"), 1000);
    assert_int_equal(sr_entries_erased_ms(fixture->store), 0); /* there were no entries */
    impose_indexes(fixture);
    rebuild(fixture, (struct sr_indexes_rebuild_options){0});
    sr_entries_note_erasure(fixture->store, sr_bytes_of("p/2/"), 2000);
    assert_int_equal(sr_entries_erased_ms(fixture->store), 2000);
}

/* Adds enough records for several runs and transactions. */
static struct entry_dump fill(struct fixture *fixture)
{
    applied(fixture, create("x", "p/*/", "$.n", true));
    for (int i = 0; i < 30; i++) {
        assert_int_equal(set(fixture, text("p/%d/k", i), text("%d", i)), SR_API_NONE);
    }
    fixture_flush(fixture);
    fixture->options.memtable_bytes_max = 3000;
    fixture_reopen(fixture);
    return dump_entries(fixture->store);
}

static void a_rebuild_can_be_repeated_after_any_failure(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(entry_dump_close) struct entry_dump expected = fill(fixture);
    const struct sr_indexes_rebuild_options options = {.memory_bytes = TINY_MEMORY_BYTES};
    for (int is_full = 0; is_full < 2; is_full++) {
        unsigned failures = 0;
        bool has_fired = true;
        for (unsigned nth = 1; has_fired; nth = fault_after(nth)) {
            fault_arm(is_full ? FAULT_FULL : FAULT_DISK, nth);
            int status = sr_indexes_rebuild(fixture->store, &options, &(struct sr_err){0});
            has_fired = fault_disarm();
            if (status != SR_OK) {
                assert_true(has_fired && (status == SR_NO_SPACE) == is_full);
                failures++;
                if (!is_full) {
                    fixture_reopen(fixture);
                }
                rebuild(fixture, options);
            }
            assert_entries(fixture->store, &expected);
        }
        assert_true(failures > 20);
    }
}

static void a_rebuild_leaves_the_reserve(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(entry_dump_close) struct entry_dump expected = fill(fixture);
    const struct sr_indexes_rebuild_options options = {0};
    fixture->store->options.disk_reserve_bytes = UINT64_MAX;
    assert_int_equal(sr_indexes_rebuild(fixture->store, &options, NULL), SR_NO_SPACE);
    fixture->store->options.disk_reserve_bytes = 0;
    rebuild(fixture, options);
    assert_entries(fixture->store, &expected);
}

struct observer {
    pthread_t thread;
    unsigned calls_left;
    uint64_t done;
    uint64_t total;
};

static bool count_down(void *arg, size_t bytes)
{
    struct observer *observer = arg;
    (void)bytes;
    assert_true(pthread_equal(observer->thread, pthread_self()) && observer->calls_left > 0);
    return --observer->calls_left > 0;
}

static void note_progress(void *arg, uint64_t done, uint64_t total)
{
    struct observer *observer = arg;
    assert_true(observer->done <= done && done <= total);
    observer->done = done;
    observer->total = total;
}

static void a_rebuild_reports_progress_and_can_be_canceled_at_each_step(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(entry_dump_close) struct entry_dump expected = fill(fixture);
    unsigned calls = 0;
    for (int status = SR_CLOSED; status != SR_OK;) {
        struct observer observer = {.thread = pthread_self(), .calls_left = ++calls};
        const struct sr_indexes_rebuild_options options = {.uses_all_cores = true,
                                                           .memory_bytes = TINY_MEMORY_BYTES,
                                                           .proceed = count_down,
                                                           .progress = note_progress,
                                                           .arg = &observer};
        status = sr_indexes_rebuild(fixture->store, &options, NULL);
        assert_int_equal(status, observer.calls_left == 0 ? SR_CLOSED : SR_OK);
        assert_int_equal(observer.done == observer.total, status == SR_OK);
    }
    assert_true(calls > 3);
    assert_entries(fixture->store, &expected);
}

/* A read-back of all versions in the log. */
struct pass {
    struct fixture *fixture;
    int64_t revision;    /* of the next version; each has its own */
    int64_t omitted;     /* the version of this revision is not passed on */
    const char *deleted; /* the record that its end deletes; may be NULL */
    unsigned read;
    _Atomic unsigned inspected;
    unsigned ends;
};

static int read_versions(void *arg, struct sr_view *view, struct sr_derive_batch *batch,
                         struct sr_err *err)
{
    struct pass *pass = arg;
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader reader = {.decryptor = &view->decryptor, .cursor = view->log};
    while (!sr_derive_batch_is_full(batch)) {
        struct sr_event event;
        SR_TRY(sr_event_read(&reader, pass->revision, 0, &event, err));
        pass->revision = event.version.mod_revision + 1;
        if (event.version.mod_revision != pass->omitted) {
            pass->read++;
            SR_TRY(sr_derive_batch_add(batch, &event, err));
        }
    }
    return SR_OK;
}

static int count_readable(void *arg, struct sr_view *view, const struct sr_event *event,
                          bool is_readable, struct sr_err *err)
{
    (void)view, (void)event, (void)err;
    ((struct pass *)arg)->inspected += is_readable;
    return SR_OK;
}

static int begin_pass(void *arg, struct sr_err *err)
{
    (void)arg, (void)err;
    return SR_OK;
}

static int end_pass(void *arg, struct sr_err *err)
{
    struct pass *pass = arg;
    (void)err;
    pass->ends++;
    assert_int_equal(verify_blocks(pass->fixture->store).items, 0);
    if (pass->deleted != NULL) {
        applied(pass->fixture, del(delete_request(pass->deleted, "")));
    }
    return SR_OK;
}

static int rebuild_with(struct pass *pass)
{
    const struct sr_read_back read_back = {
        .source = {read_versions, count_readable, pass}, .begin = begin_pass, .end = end_pass};
    const struct sr_indexes_rebuild_options options = {
        .uses_all_cores = true, .read_back = &read_back, .memory_bytes = 5 * TINY_MEMORY_BYTES};
    return sr_indexes_rebuild(pass->fixture->store, &options, &(struct sr_err){0});
}

static void a_read_back_supplies_the_live_records(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(entry_dump_close) struct entry_dump first = fill(fixture);
    assert_int_equal(set(fixture, "p/1/k", "100"), SR_API_NONE);
    int64_t live = sr_store_revision(fixture->store);
    assert_int_equal(set(fixture, "uncovered", "2"), SR_API_NONE);
    applied(fixture, del(delete_request("p/2/k", "")));
    SR_AUTO(entry_dump_close) struct entry_dump expected = dump_entries(fixture->store);

    assert_int_equal(rebuild_with(&(struct pass){.fixture = fixture, .omitted = live}), SR_CORRUPT);
    struct pass pass = {.fixture = fixture};
    assert_int_equal(rebuild_with(&pass), SR_OK);
    assert_entries(fixture->store, &expected);
    assert_true(pass.read >= 33 && pass.inspected == pass.read && pass.ends == 1);
}

/* A restore deletes the records of erased subjects after it has read them back. */
static void a_record_that_a_read_back_deletes_gets_no_entry(void **state)
{
    struct fixture *fixture = *state;
    SR_AUTO(entry_dump_close) struct entry_dump expected = fill(fixture);
    assert_int_equal(set(fixture, "p/erased/k", "100"), SR_API_NONE);
    struct pass pass = {.fixture = fixture, .deleted = "p/erased/k"};
    assert_int_equal(rebuild_with(&pass), SR_OK);
    assert_entries(fixture->store, &expected);
    assert_int_equal(pass.ends, 1);
}

/* Removes a row behind the digest's back, once the last one has been appended. */
static void lose_an_entry(void *arg, enum sr_staging_phase phase, double fraction)
{
    struct sr_lmdb *lmdb = &((struct sr_snapshot_writer *)arg)->store->lmdb;
    MDB_txn *txn = NULL;
    MDB_cursor *cursor = NULL;
    if (phase == SR_STAGING_INDEXES && fraction >= 1) {
        sr_lmdb_enter(lmdb);
        assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &txn), 0);
        assert_int_equal(mdb_cursor_open(txn, lmdb->entries, &cursor), 0);
        assert_int_equal(mdb_cursor_get(cursor, &(MDB_val){0}, &(MDB_val){0}, MDB_LAST), 0);
        assert_int_equal(mdb_cursor_del(cursor, 0), 0);
        assert_int_equal(mdb_txn_commit(txn), 0);
    }
}

/* The installation of a large snapshot does not check it again. */
static void the_entries_of_a_staged_snapshot_are_checked(void **state)
{
    struct fixture *source = *state;
    SR_AUTO(entry_dump_close) struct entry_dump expected = fill(source);
    struct fixture target;
    struct sr_err err = {0};
    fixture_init(&target);
    const struct sr_snapshot_writer_options options = {.dir = target.options.dir,
                                                       .keyring = target.options.keyring,
                                                       .cluster_id = FIXTURE_CLUSTER,
                                                       .member_id = FIXTURE_MEMBER};
    struct sr_snapshot_writer *writer = NULL;
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    fixture_ok(sr_snapshot_reader_open(source->store, &reader, &err), &err);
    for (struct sr_snapshot_chunk chunk = {0}; !chunk.last;) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
    }
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    assert_entries(writer->store, &expected);

    writer->progress = (struct sr_staging_progress){lose_an_entry, writer};
    assert_int_equal(sr_snapshot_writer_finish(writer, &err), SR_CORRUPT);
    assert_non_null(strstr(err.text, "entries: a row was removed"));
    sr_snapshot_writer_close(writer);
    sr_keyring_close(target.keyring);
    assert_int_equal(sr_tree_remove(target.dir, NULL), SR_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_rebuild_equals_apply_after_random_changes),
        TEST(a_conflict_fails_only_its_index_and_only_in_a_restore),
        TEST(an_erasure_after_a_rebuild_schedules_a_rotation),
        TEST(a_rebuild_can_be_repeated_after_any_failure),
        TEST(a_rebuild_leaves_the_reserve),
        TEST(a_rebuild_reports_progress_and_can_be_canceled_at_each_step),
        TEST(a_read_back_supplies_the_live_records),
        TEST(a_record_that_a_read_back_deletes_gets_no_entry),
        TEST(the_entries_of_a_staged_snapshot_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
