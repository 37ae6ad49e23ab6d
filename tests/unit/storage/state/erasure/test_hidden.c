/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests subjects that are hidden during the grace period of an erasure, and legacy values written
 * before their pattern was configured.
 */
#include "proto/rejection.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/erasure/due.h"
#include "storage/state/kv/txn_read.h"
#include "storage/state/lease/lease_read.h"
#include "storage/state/range/range.h"
#include "storage/state/watch/events.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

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
    struct sr_watch_event event;
    struct sr_err err = {0};
    size_t work = SIZE_MAX;
    size_t size = 0;
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    struct sr_event_iter *iter = sr_event_iter_open(view, (struct sr_event_position){1, 0}, NULL);
    while (sr_event_iter_next(iter, &work, &event, &err) == SR_OK) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%c%.*s@%d ",
                                 event.is_delete ? '-' : '+', (int)event.key.size, event.key.data,
                                 (int)event.revision);
    }
    sr_event_iter_close(iter);
    sr_view_close(view);
    return text;
}

static void test_a_hidden_subject_is_absent_until_it_is_canceled(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 3);
    applied(fixture, encrypted(fixture, put_text("p/10/", "v")));
    assert_int_equal(applied(fixture, hide("p/3/")), 4);
    assert_int_equal(applied(fixture, hide("p/1/")), 5);
    assert_int_equal(applied(fixture, hide("p/1/")), 5);
    for (int flushed = 0; flushed < 2; flushed++) {
        assert_int_equal(count_at(fixture, 0), 2);
        assert_int_equal(count_at(fixture, 2), 1);
        assert_string_equal(events(fixture), "+p/2/@2 +p/10/@3 -p/3/@4 -p/1/@5 ");
        applied(fixture, encrypted(fixture, swap("p/1/", "v", "x")));
        assert_false(txn_response()->succeeded);
        apply_fails(fixture, encrypted(fixture, put_text("p/1/new", "v")), SR_API_SUBJECT_HIDDEN);
        fixture_flush(fixture);
        fixture_reopen(fixture);
    }
    Etcdserverpb__DeleteRangeRequest *all = delete_request("p", "q");
    all->prev_kv = true;
    applied(fixture, del(all));
    assert_int_equal(delete_response()->n_prev_kvs, 2);
    applied(fixture, cancel("p/1/"));
    assert_string_equal(events(fixture),
                        "+p/1/@2 +p/2/@2 +p/10/@3 -p/3/@4 -p/1/@5 -p/10/@6 -p/2/@6 +p/1/@7 ");
    applied(fixture, compact(7));
    fixture_flush(fixture);
    applied(fixture, cancel("p/3/"));
    assert_string_equal(pair_of(fixture, "p/3/"), "p/3/=v 2/2/1");
}

static size_t lease_response_size(struct fixture *fixture, int64_t id)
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
    size_t without_keys = lease_response_size(fixture, 1);
    applied(fixture, encrypted(fixture, under_lease(put_text("p/1/leased", "v"), 1)));
    assert_true(lease_response_size(fixture, 1) > without_keys);
    put_subjects(fixture, 1, 1);
    applied(fixture, hide("p/1/"));
    assert_int_equal(lease_response_size(fixture, 1), without_keys);
    applied(fixture, revoke_lease(1));
    applied(fixture, cancel("p/1/"));
    assert_int_equal(count_at(fixture, 0), 1);
}

static void test_a_key_is_not_destroyed_before_it_is_due(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 1);
    apply_fails(fixture, destroy("p/1/"), SR_API_SUBJECT_NOT_HIDDEN);
    applied(fixture, hide("p/1/"));
    expire_grace_periods(fixture);
    applied(fixture, cancel("p/1/"));
    applied(fixture, hide("p/1/"));
    applied(fixture, elapse(1000)); /* this interval began before the request */
    applied(fixture, elapse(99));
    apply_fails(fixture, destroy("p/1/"), SR_API_ERASURE_NOT_DUE);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    applied(fixture, elapse(2));
    applied(fixture, destroy("p/1/"));
    apply_fails(fixture, cancel("p/1/"), SR_API_SUBJECT_NOT_HIDDEN);
    assert_int_equal(count_at(fixture, 0) + count_at(fixture, 2) + count_at(fixture, 3), 0);
}

static void test_a_sorted_read_survives_an_erasure_between_batches(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 2);
    for (int64_t revision = 0; revision <= 2; revision += 2) {
        Etcdserverpb__RangeRequest *request = range_request("p", "q");
        struct sr_err err = {0};
        struct sr_buf body = {0};
        request->revision = revision;
        request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
        struct sr_range *range = sr_range_new(request);
        int status = SR_AGAIN;
        for (int batch = 0; status == SR_AGAIN; batch++) {
            struct sr_view *view = NULL;
            fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
            status = sr_range_step(range, view, 1, &err);
            sr_view_close(view);
            if (batch == 0) {
                applied(fixture, hide("p/1/"));
            }
        }
        fixture_ok(status, &err);
        sr_range_pack(range, &body);
        Etcdserverpb__RangeResponse *got =
            unpack_response(&body, &etcdserverpb__range_response__descriptor);
        assert_int_equal(got->n_kvs, 1);
        assert_int_equal(got->count, 1);
        sr_buf_close(&body);
        sr_range_free(range);
        applied(fixture, cancel("p/1/"));
    }
}

/* Runs one batch of @range, or else of @txn, in a new view. */
static int step(struct fixture *fixture, struct sr_range *range, struct sr_txn_read *txn,
                enum sr_api_error *ret_error)
{
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    int status =
        range != NULL ? sr_range_step(range, view, 1, &err) : sr_txn_read_step(txn, view, 1, &err);
    *ret_error = sr_rejection(status, &err);
    sr_view_close(view);
    return status;
}

static void test_a_read_has_a_record_that_is_corrected_and_purged_between_batches(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, policy_init("erasure.subjects[0]=p/*/ erasure.grace_period=0"));
    put_subjects(fixture, 1, 2);
    /* A sorted read has already passed the record, and an unsorted one has not reached it. */
    for (int is_sorted = 0; is_sorted < 2; is_sorted++) {
        Etcdserverpb__RangeRequest *request = range_request("p", "q");
        request->sort_order = is_sorted ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND
                                        : ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
        struct sr_range *range = sr_range_new(request);
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        enum sr_api_error error = SR_API_NONE;
        int status = step(fixture, range, NULL, &error);
        assert_int_equal(status, SR_AGAIN);
        put_subjects(fixture, 1, 2);
        applied(fixture, policy_purge(is_sorted ? "p/1/" : "p/2/"));
        while (status == SR_AGAIN) {
            status = step(fixture, range, NULL, &error);
        }
        assert_int_equal(status, SR_OK);
        sr_range_pack(range, &body);
        const Etcdserverpb__RangeResponse *got =
            unpack_response(&body, &etcdserverpb__range_response__descriptor);
        assert_int_equal(got->n_kvs, 2);
        sr_range_free(range);
    }
}

/* Streams all subjects, and applies @command after the first chunk. Returns the count, or -1 if the
 * stream reports an erasure. */
static int64_t stream_during(struct fixture *fixture, const Strongroom__Command *command)
{
    struct sr_range *range = sr_range_new_chunked(range_request("p", "q"));
    enum sr_api_error error = SR_API_NONE;
    struct sr_buf body = {0};
    int64_t count = -1;
    while (step(fixture, range, NULL, &error) == SR_AGAIN) {
        if (sr_range_chunk(range)->size > 0 && command != NULL) {
            applied(fixture, command);
            command = NULL;
        }
        sr_buf_clear(sr_range_chunk(range));
    }
    if (error != SR_API_READ_ERASED) {
        sr_range_pack(range, &body);
        const Etcdserverpb__RangeResponse *last =
            unpack_response(&body, &etcdserverpb__range_response__descriptor);
        count = last->count;
    }
    sr_buf_close(&body);
    sr_range_free(range);
    return count;
}

static void test_a_stream_is_complete_or_reports_the_erasure(void **state)
{
    struct fixture *fixture = *state;
    put_subjects(fixture, 1, 30);
    assert_int_equal(stream_during(fixture, hide("p/9/")), -1);
    assert_int_equal(stream_during(fixture, erase("p/8/")), -1);
    expire_grace_periods(fixture);
    assert_int_equal(stream_during(fixture, destroy("p/9/")), 28);
    assert_int_equal(stream_during(fixture, erase("p/1/")), 28); /* already sent */
    assert_int_equal(stream_during(fixture, hide("p/7/")), -1);
    assert_int_equal(stream_during(fixture, cancel("p/7/")), 26);
}

static void test_a_transaction_restarts_after_an_erasure(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp get = ETCDSERVERPB__REQUEST_OP__INIT;
    get.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get.request_range = range_request("p", "q");
    request.success = (Etcdserverpb__RequestOp *[]){&get, &get};
    request.n_success = 2;
    put_subjects(fixture, 1, 3);
    for (size_t left = 2; left > 0; left--) {
        struct sr_txn_read *read = sr_txn_read_new(&request);
        enum sr_api_error error = SR_API_NONE;
        struct sr_buf body = {0};
        for (int batch = 0; step(fixture, NULL, read, &error) == SR_AGAIN; batch++) {
            if (batch == 1) {
                applied(fixture, left == 2 ? hide("p/2/") : erase("p/1/"));
            }
        }
        sr_txn_read_pack(read, &body);
        Etcdserverpb__TxnResponse *got =
            unpack_response(&body, &etcdserverpb__txn_response__descriptor);
        assert_int_equal(got->responses[0]->response_range->n_kvs, left);
        assert_int_equal(got->responses[1]->response_range->n_kvs, left);
        sr_buf_close(&body);
        sr_txn_read_free(read);
    }
}

static void test_only_a_subject_with_legacy_values_compacts_the_history(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, put_text("q/deleted/", "v"));
    applied(fixture, del(delete_request("q/deleted/", "")));
    applied(fixture, put_text("q/live/", "v"));
    applied(fixture, configure("q/*/"));
    applied(fixture, encrypted(fixture, put_text("q/new/", "v")));
    applied(fixture, erase("q/new/"));
    assert_int_equal(sr_store_compact_revision(fixture->store), -1);
    SR_SHARED const Strongroom__ErasureState *record = sr_store_erasure(fixture->store);
    assert_null(record->legacy); /* so no backup is listed */
    const char *subjects[] = {"q/deleted/", "q/live/"};
    for (size_t i = 0; i < 2; i++) {
        applied(fixture, hide(subjects[i]));
        expire_grace_periods(fixture);
        int64_t revision = applied(fixture, destroy(subjects[i]));
        assert_int_equal(sr_store_compact_revision(fixture->store), revision);
        assert_false(sr_erasure_is_compacted(fixture->store, revision));
        do {
            fixture_flush(fixture);
        } while (sr_store_has_work(fixture->store));
        assert_true(sr_erasure_is_compacted(fixture->store, revision));
    }
}

static void test_an_erasure_waits_for_an_earlier_compaction_of_legacy_values(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, put_text("q/1/", "legacy"));
    applied(fixture, configure("q/*/"));
    int64_t revision = applied(fixture, encrypted(fixture, put_text("q/1/", "v")));
    applied(fixture, compact(revision));
    applied(fixture, erase("q/1/"));
    assert_int_equal(sr_store_compact_revision(fixture->store), revision);
    assert_false(sr_erasure_is_compacted(fixture->store, revision));
    SR_SHARED const Strongroom__ErasureState *record = sr_store_erasure(fixture->store);
    assert_int_equal(record->last_compacted, record->erasures);
    assert_int_equal(record->compacted_revision, revision);
}

static Strongroom__Command *hide_unchanged(const char *subject, int64_t since)
{
    Strongroom__Command *command = hide(subject);
    command->erasure->erase->unchanged_since = since;
    return command;
}

static void test_only_current_records_limit_the_search_for_the_last_write(void **state)
{
    struct fixture *fixture = *state;
    const struct sr_interval keys = {sr_bytes_of("p/1/"), sr_bytes_of("p/10")};
    struct sr_last_write last;
    applied(fixture, encrypted(fixture, put_text("p/1/a", "v")));
    applied(fixture, encrypted(fixture, put_text("p/1/b", "v")));
    applied(fixture, encrypted(fixture, put_text("p/1/c", "v")));
    int64_t deleted = applied(fixture, del(delete_request("p/1/a", "")));
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    assert_int_equal(sr_due_find_last_write(view, &keys, 2, &last, NULL), SR_OK);
    assert_true(last.time_ms != SR_LAST_WRITE_UNKNOWN && last.revision == deleted);
    assert_int_equal(sr_due_find_last_write(view, &keys, 1, &last, NULL), SR_OK);
    assert_int_equal(last.time_ms, SR_LAST_WRITE_UNKNOWN);
}

static void test_a_large_subject_is_hidden_at_once_and_erased_in_steps(void **state)
{
    struct fixture *fixture = *state;
    put_costly_records(fixture, "p/1/", (size_t)2 * SR_COMMAND_COST_MAX);
    size_t records = count_at(fixture, 0);
    int64_t listed = sr_store_revision(fixture->store);
    int64_t written = applied(fixture, encrypted(fixture, put_text("p/1/last", "v")));
    apply_fails(fixture, hide_unchanged("p/1/", listed), SR_API_SUBJECT_CHANGED);
    int64_t deleted = applied(fixture, del(delete_request("p/1/last", "")));
    apply_fails(fixture, hide_unchanged("p/1/", written), SR_API_SUBJECT_CHANGED);
    applied(fixture, hide_unchanged("p/1/", deleted));
    assert_int_equal(count_at(fixture, 0), 0);
    applied(fixture, cancel("p/1/"));
    assert_int_equal(count_at(fixture, 0), records);

    applied(fixture, erase("p/1/")); /* this only hides it, although there is no grace period */
    for (int i = 0; i < 2; i++) {
        applied(fixture, destroy("p/1/"));
        fixture_flush(fixture);
        fixture_reopen(fixture);
        apply_fails(fixture, cancel("p/1/"), SR_API_ERASURE_BEGUN);
        assert_int_equal(count_at(fixture, 0), 0);
    }
    applied(fixture, destroy("p/1/"));
    SR_SHARED const Strongroom__ErasureState *record = sr_store_erasure(fixture->store);
    assert_int_equal(record->erasures, 1);
    assert_int_equal(record->pending[0]->records, records);
    assert_int_equal(count_at(fixture, 0) + count_at(fixture, 2), 0);
}

static void test_a_hold_on_a_prefix_is_rejected_while_an_erasure_below_it_deletes(void **state)
{
    struct fixture *fixture = *state;
    char name[32];
    applied(fixture, policy_init("erasure.subjects[0]=p/*/ erasure.grace_period=0"));
    put_costly_records(fixture, "p/55/", (size_t)2 * SR_COMMAND_COST_MAX);
    applied(fixture, erase("p/55/"));
    for (int i = 40; i < 70; i++) {
        (void)snprintf(name, sizeof(name), "p/%d/", i);
        applied(fixture, hide(name));
    }
    applied(fixture, destroy("p/55/"));
    apply_fails(fixture, place_hold("p/55/"), SR_API_ERASURE_BEGUN);
    apply_fails(fixture, hold_prefix("p/"), SR_API_ERASURE_BEGUN);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    for (int i = 4; i < 70; i++) {
        (void)snprintf(name, sizeof(name), "p/%d", i);
        assert_int_equal(apply(fixture, hold_prefix(name))->error,
                         i == 5 || i == 55 ? SR_API_ERASURE_BEGUN : SR_API_NONE);
    }
    applied(fixture, destroy("p/55/"));
    applied(fixture, destroy("p/55/"));
    applied(fixture, hold_prefix("p/"));
}

static void test_requests_beyond_the_limits_change_nothing(void **state)
{
    struct fixture *fixture = *state;
    char key[SR_KEY_BYTES_MAX + 1];
    applied(fixture, hide("p/1/"));

    enum sr_api_error error = SR_API_NONE;
    size_t count = 0;
    for (; error == SR_API_NONE && count <= 300; count++) {
        (void)snprintf(key, sizeof(key), "p/%04000zu/", count);
        error = apply(fixture, hide(key))->error;
    }
    assert_int_equal(error, SR_API_TOO_MANY_HIDDEN);
    apply_fails(fixture, cancel(key), SR_API_SUBJECT_NOT_HIDDEN);
    fixture_flush(fixture); /* the page has almost its maximum of long subjects */
    fixture_reopen(fixture);
    applied(fixture, cancel("p/1/"));
}

static void test_a_condition_does_not_make_a_subject_too_large(void **state)
{
    struct fixture *fixture = *state;
    put_costly_records(fixture, "p/1/", SR_COMMAND_COST_MAX / 2);
    Strongroom__Command *command = erase("p/1/");
    command->erasure->erase->unchanged_since = sr_store_revision(fixture->store);
    applied(fixture, command);
}

static void test_a_reused_view_does_not_show_hidden_records(void **state)
{
    struct fixture *fixture = *state;
    struct sr_view *view = NULL;
    put_subjects(fixture, 1, 1);
    applied(fixture, hide("p/1/"));
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    sr_view_show_hidden(view);
    sr_view_close(view);
    assert_int_equal(read_range(fixture, range_request("p/1/", ""))->n_kvs, 0);
}

static bool stores_version(struct fixture *fixture, const char *key, int64_t revision)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    return sr_view_get_any(view, sr_bytes_of(key), revision, &version, &err) == SR_OK;
}

/* The two subjects differ only in a part that a marker has no space for. */
static void test_the_longest_subject_loses_its_retained_history(void **state)
{
    struct fixture *fixture = *state;
    static char keys[2][SR_KEY_BYTES_MAX + 1];
    int64_t revisions[2];
    applied(fixture, policy_init("erasure.subjects[0]=p/*/ erasure.grace_period=0 "
                                 "storage.retention[0].keys=p/*/ storage.retention[0].period=8y"));
    for (int i = 0; i < 2; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "p/%0*d/a", SR_KEY_BYTES_MAX - 4, i);
        revisions[i] = applied(fixture, encrypted(fixture, put_text(keys[i], "old")));
        applied(fixture, encrypted(fixture, put_text(keys[i], "new")));
    }
    Strongroom__Command *command = erase(keys[0]);
    command->erasure->erase->subject.len -= strlen("a");
    applied(fixture, command);
    applied(fixture, compact(applied(fixture, put_text("other", ""))));
    fixture_finish_compaction(fixture);
    assert_false(stores_version(fixture, keys[0], revisions[0]));
    assert_true(stores_version(fixture, keys[1], revisions[1]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_a_hidden_subject_is_absent_until_it_is_canceled),
        subjects_test(test_a_lease_does_not_list_hidden_records_but_deletes_them),
        subjects_test(test_a_key_is_not_destroyed_before_it_is_due),
        subjects_test(test_a_sorted_read_survives_an_erasure_between_batches),
        subjects_test(test_a_read_has_a_record_that_is_corrected_and_purged_between_batches),
        subjects_test(test_a_stream_is_complete_or_reports_the_erasure),
        subjects_test(test_a_transaction_restarts_after_an_erasure),
        subjects_test(test_only_a_subject_with_legacy_values_compacts_the_history),
        subjects_test(test_an_erasure_waits_for_an_earlier_compaction_of_legacy_values),
        subjects_test(test_only_current_records_limit_the_search_for_the_last_write),
        subjects_test(test_a_large_subject_is_hidden_at_once_and_erased_in_steps),
        subjects_test(test_a_hold_on_a_prefix_is_rejected_while_an_erasure_below_it_deletes),
        subjects_test(test_requests_beyond_the_limits_change_nothing),
        subjects_test(test_a_condition_does_not_make_a_subject_too_large),
        subjects_test(test_a_reused_view_does_not_show_hidden_records),
        subjects_test(test_the_longest_subject_loses_its_retained_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
