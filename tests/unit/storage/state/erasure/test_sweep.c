/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a sweep removes exactly the subjects that neither the history nor a backup has.
 */
#include "storage/encryption/archive_key.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/sweep.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

/* Scans now, and returns the command that reports the result. */
static Strongroom__Command *scan(struct fixture *fixture)
{
    SR_AUTO(sr_sweep_close) struct sr_sweep sweep = {0};
    Strongroom__Command *command = erasure(STRONGROOM__ERASURE_CHANGE__CHANGE_SWEEP);
    Strongroom__ErasureSweep *report = command->erasure->sweep = commands_alloc(sizeof(*report));
    strongroom__erasure_sweep__init(report);
    report->rows = commands_alloc(SR_SUBJECT_BATCH_ROWS_MAX * sizeof(*report->rows));
    while (sr_sweep_scan(&sweep, fixture->store, &(struct sr_err){0}) == SR_AGAIN) {
    }
    sr_sweep_next(&sweep, fixture->store, NULL, report);
    return command;
}

/* Returns the number of rows after @count sweeps. */
static uint32_t sweep_times(struct fixture *fixture, int count)
{
    for (int i = 0; i < count; i++) {
        applied(fixture, scan(fixture));
    }
    return sr_subjects_rows(fixture->store->subjects);
}

static void drop_history(struct fixture *fixture)
{
    applied(fixture, compact(applied(fixture, put_text("other", ""))));
    do {
        fixture_flush(fixture);
    } while (sr_store_has_work(fixture->store));
}

static void test_only_subjects_without_a_version_are_removed(void **state)
{
    struct fixture *fixture = *state;
    for (unsigned i = 0; i < 5000; i += 100) {
        put_subjects(fixture, i, 100);
    }
    applied(fixture, del(delete_request("p/1", "p/2"))); /* 1,111 subjects */
    applied(fixture, hide("p/1/"));
    applied(fixture, hide("p/2/"));
    applied(fixture, erase("p/3/")); /* it never becomes complete */
    assert_int_equal(sweep_times(fixture, 3), 5000);
    drop_history(fixture);
    assert_int_equal(sweep_times(fixture, 2), 5000);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(sweep_times(fixture, 1), 5000 - 1110);
    applied(fixture, cancel("p/2/"));
    put_subjects(fixture, 10, 1);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(read_range(fixture, range_request("p", "q"))->n_kvs, 5000 - 1111);
}

static void test_a_put_that_races_with_a_sweep_keeps_its_key(void **state)
{
    struct fixture *fixture = *state;
    for (int round = 0; round < 6; round++) {
        put_subjects(fixture, 1, 1);
        applied(fixture, erase("p/x/")); /* the key can no longer be derived */
        applied(fixture, del(delete_request("p/1/", "")));
        drop_history(fixture);
        const Strongroom__Command *put = encrypted(fixture, put_text("p/1/", "kept"));
        (void)sweep_times(fixture, round % 3);
        const Strongroom__Command *stale = scan(fixture);
        applied(fixture, round < 3 ? put : encrypted(fixture, put_text("p/1/", "kept")));
        applied(fixture, stale);
        apply_fails(fixture, stale, SR_API_ERASURE_INVALID);
        assert_int_equal(sweep_times(fixture, 3), 2);
        assert_non_null(strstr(pair_of(fixture, "p/1/"), "=kept"));
    }
    const Strongroom__Command *late = encrypted(fixture, put_text("p/1/", "late"));
    applied(fixture, del(delete_request("p/1/", "")));
    drop_history(fixture);
    assert_int_equal(sweep_times(fixture, 3), 1);
    apply_fails(fixture, late, SR_API_SUBJECT_KEY_CHANGED);
}

/* Applies a sweep of row 0, while the target has full backups at the revisions @older and @newer,
 * and incremental ones after @pruned. Returns whether the row stays. */
static bool stays(struct fixture *fixture, int64_t older, int64_t newer, int64_t pruned,
                  uint64_t superseded_backups)
{
    Strongroom__BackupCatalog catalog = STRONGROOM__BACKUP_CATALOG__INIT;
    Strongroom__BackupEntry entries[2] = {STRONGROOM__BACKUP_ENTRY__INIT,
                                          STRONGROOM__BACKUP_ENTRY__INIT};
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    Strongroom__SupersededBackups superseded = STRONGROOM__SUPERSEDED_BACKUPS__INIT;
    entries[0].revision = older;
    entries[1].revision = newer;
    chain.kind = SR_ARCHIVE_INCREMENTAL;
    chain.pruned_revision = pruned;
    superseded.backups = superseded_backups;
    catalog.entry = list_add(NULL, &catalog.n_entry, &entries[0]);
    catalog.entry = list_add(catalog.entry, &catalog.n_entry, &entries[1]);
    catalog.chain = list_add(NULL, &catalog.n_chain, &chain);
    catalog.superseded = list_add(NULL, &catalog.n_superseded, &superseded);
    SR_SHARED const void *shared = sr_shared_copy(&catalog.base);
    struct sr_system_record record = {.message = shared};
    struct sr_store *store = fixture->store;
    Strongroom__ErasureState state = {.inherited_revision = 10};
    Strongroom__ErasureSweep command = {.n_rows = 1, .rows = &(uint32_t){0}};
    store->system_records[SR_SYSTEM_CATALOG] = &record;
    enum sr_api_error error = sr_sweep_apply(store, &state, &command);
    store->system_records[SR_SYSTEM_CATALOG] = NULL;
    assert_int_equal(error, SR_API_NONE);
    return sr_subjects_rows(store->subjects) == 1;
}

static void test_a_subject_stays_while_a_backup_has_it(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 1);
    sr_subjects_set_span(fixture->store->subjects,
                         &(struct sr_subject_info){.created = 10, .unused = 20});
    assert_true(stays(fixture, 10, 21, 21, 0));
    assert_true(stays(fixture, 20, 21, 21, 0));
    assert_true(stays(fixture, 9, 21, 20, 0));
    assert_true(stays(fixture, 8, 9, 21, 0)); /* the next one may be in progress */
    assert_true(stays(fixture, 9, 21, 21, 1));
    assert_false(stays(fixture, 9, 21, 21, 0));
}

static void test_a_subject_stays_for_a_location_that_was_merged(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 1);
    sr_subjects_set_span(fixture->store->subjects,
                         &(struct sr_subject_info){.created = 10, .unused = 20});
    Strongroom__ErasureState erasures = STRONGROOM__ERASURE_STATE__INIT;
    struct sr_key_copies space;
    sr_key_copies_edit(&erasures, &space);
    (void)sr_key_copies_add(&erasures, STRONGROOM__KEY_COPY__KIND__LOCATION, 1);
    for (uint64_t i = 0; i < SR_KEY_COPIES_MAX; i++) {
        (void)sr_key_copies_add(&erasures, STRONGROOM__KEY_COPY__KIND__MEMBER, 2 + i);
    }
    Strongroom__ErasureSweep command = {.n_rows = 1, .rows = &(uint32_t){0}};
    assert_int_equal(sr_sweep_apply(fixture->store, &erasures, &command), SR_API_NONE);
    assert_int_equal(sr_subjects_rows(fixture->store->subjects), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_only_subjects_without_a_version_are_removed),
        subjects_test(test_a_put_that_races_with_a_sweep_keeps_its_key),
        subjects_test(test_a_subject_stays_while_a_backup_has_it),
        subjects_test(test_a_subject_stays_for_a_location_that_was_merged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
