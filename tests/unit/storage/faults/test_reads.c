/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests every kind of read with each of its disk accesses failing in turn. The read must return the
 * complete result or fail the store (P7): no key, event, or audit entry may be silently missing
 * from a response, a snapshot, or a backup.
 */
#include "storage/etcd/export.h"
#include "storage/etcd/hash.h"
#include "storage/snapshot/incremental.h"
#include "storage/state/history/time_search.h"
#include "storage/state/history/versions.h"
#include "storage/state/kv/txn_read.h"
#include "storage/state/lease/lease_read.h"
#include "storage/state/range/range.h"
#include "storage/state/watch/events.h"
#include "tests/unit/storage/faults/script.h"

#define WORK_MAX 1000000

/* One of the functions is set. It appends its result to @out. */
struct read {
    int (*in_view)(struct sr_view *view, struct sr_buf *out, struct sr_err *err);
    int (*in_store)(struct sr_store *store, struct sr_buf *out, struct sr_err *err);
};

static int run_range(const Etcdserverpb__RangeRequest *request, struct sr_view *view,
                     struct sr_buf *out, struct sr_err *err)
{
    struct sr_range *range = sr_range_new(request);
    int status = sr_range_step(range, view, WORK_MAX, err);
    if (status == SR_OK) {
        sr_range_pack(range, out);
    }
    sr_range_free(range);
    return status;
}

static int read_keys(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    return run_range(range_request("a", "z"), view, out, err);
}

static int read_sorted(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    Etcdserverpb__RangeRequest *request = range_request("a", "z");
    request->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request->limit = 3;
    return run_range(request, view, out, err);
}

static int read_count(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    Etcdserverpb__RangeRequest *request = range_request("a", "z");
    request->count_only = true;
    return run_range(request, view, out, err);
}

static int read_txn(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    Etcdserverpb__TxnRequest *request = when(txn_request(), compare_value("p/4/", 0, "v"));
    struct sr_txn_read *read = sr_txn_read_new(then(request, op_range(range_request("large", ""))));
    int status = sr_txn_read_step(read, view, WORK_MAX, err);
    if (status == SR_OK) {
        sr_txn_read_pack(read, out);
    }
    sr_txn_read_free(read);
    return status;
}

static int read_events(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    struct sr_event_position from = {.revision = sr_view_compact_revision(view)};
    struct sr_event_iter *iter = sr_event_iter_open(view, from, NULL);
    struct sr_watch_event event;
    size_t work = WORK_MAX;
    int status = SR_OK;
    while (status == SR_OK && (status = sr_event_iter_next(iter, &work, &event, err)) == SR_OK) {
        status = sr_event_iter_pack(iter, out, true, err);
    }
    sr_event_iter_close(iter);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int read_history(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    request.key = data_of("l");
    request.range_end = data_of("m");
    request.with_values = true;
    return sr_versions_list(&request, view, out, err);
}

static int read_revision_at(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    struct sr_time_search search = {.time_ms = SCRIPT_START_MS + 1000 * (script.count - 3)};
    int status = sr_time_search_step(&search, view, WORK_MAX, err);
    sr_buf_append_u64(out, (uint64_t)search.revision);
    return status;
}

static int read_lease(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    struct sr_lease_read *read = sr_lease_read_new(SCRIPT_LEASE, true, 1000);
    int status = sr_lease_read_step(read, view, WORK_MAX, err);
    if (status == SR_OK) {
        sr_lease_read_pack(read, out);
    }
    sr_lease_read_free(read);
    return status;
}

static int read_audit(struct sr_view *view, struct sr_buf *out, struct sr_err *err)
{
    uint64_t after = view->state.audit.head.number - 5;
    return sr_store_fail_if_corrupt(view->store, sr_audit_read(view, NULL, &after, out, err), err);
}

static int read_prune_record(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    struct sr_audit_link base;
    SR_TRY(sr_audit_find_expired(store, 2 * SCRIPT_START_MS, 1000, 10, &base, err));
    return sr_audit_sign_prune_record(store, &base, out, err);
}

static int read_incremental(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    struct sr_incremental_bounds bounds = {.since = sr_store_compact_revision(store),
                                           .audit_since =
                                               sr_store_audit_span(store).head.number - 5};
    struct sr_incremental_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    int status = sr_incremental_reader_open(store, bounds, &reader, err);
    while (status == SR_OK && !chunk.last) {
        status = sr_incremental_reader_next(reader, &chunk, err);
        sr_buf_append(out, chunk.data.data, status == SR_OK ? chunk.data.size : 0);
    }
    sr_incremental_reader_close(reader);
    return status;
}

static int export_begin(void *out, uint64_t bytes, struct sr_err *err)
{
    (void)err;
    sr_buf_append_u64(out, bytes);
    return SR_OK;
}

static int export_put(void *out, struct sr_bytes data, struct sr_err *err)
{
    (void)err;
    sr_buf_append(out, data.data, data.size);
    return SR_OK;
}

static int read_export(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    struct sr_export_sink sink = {.begin = export_begin, .put = export_put, .arg = out};
    return sr_export(store, &sink, NULL, err);
}

static int read_etcd_hash(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    atomic_bool stopping = false;
    struct sr_etcd_hash hash = {0};
    int status = sr_etcd_hash(store, 0, &stopping, &hash, err);
    sr_buf_append_u32(out, hash.hash);
    return status;
}

/* A scrub has no result but success, so the result is whether it overlooked a failure. */
static int read_scrub(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    int status = sr_scrub_all(store, err);
    sr_buf_append_u8(out, fault_disarm());
    return status;
}

static int run(const struct read *read, struct sr_buf *out, struct sr_err *err)
{
    struct sr_view *view = NULL;
    if (read->in_store != NULL) {
        return read->in_store(script.reference.store, out, err);
    }
    int status = sr_view_open(script.reference.store, &view, err);
    status = status == SR_OK ? read->in_view(view, out, err) : status;
    sr_view_close(view);
    return status;
}

static void is_complete_or_fails_the_store(void **state)
{
    struct sr_buf expected = {0};
    struct sr_err err = {0};
    unsigned failures = 0;
    fixture_reopen(&script.reference);
    fault_arm(FAULT_DISK, UINT32_MAX);
    fixture_ok(run(*state, &expected, &err), &err);
    assert_false(fault_disarm());
    assert_true(expected.size > 0);
    bool has_fired = true;
    for (unsigned nth = 1; has_fired; nth = fault_after(nth)) {
        struct sr_buf result = {0};
        fixture_reopen(&script.reference);
        fault_arm(FAULT_DISK, nth);
        int status = run(*state, &result, &err);
        has_fired = fault_disarm();
        if (status == SR_OK) {
            assert_despite_fault(consume_equal(result, &expected), &err);
            continue;
        }
        sr_buf_close(&result);
        assert_despite_fault(has_fired && is_disk_failure(status), &err);
        assert_despite_fault(sr_store_failure(script.reference.store, NULL) == status, &err);
        failures++;
    }
    assert_true(failures > 0);
    sr_buf_close(&expected);
}

#define read_test(kind, function)                                                                  \
    {                                                                                              \
        .name = #function, .test_func = is_complete_or_fails_the_store,                            \
        .initial_state = &(struct read){.kind = function},                                         \
    }

static int setup_indexed(void **state)
{
    script_setup(state);
    script.reference.options.index_buffer_entries_max = 1;
    fixture_reopen(&script.reference);
    fixture_index(&script.reference);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        read_test(in_view, read_keys),        read_test(in_view, read_sorted),
        read_test(in_view, read_count),       read_test(in_view, read_txn),
        read_test(in_view, read_events),      read_test(in_view, read_history),
        read_test(in_view, read_revision_at), read_test(in_view, read_lease),
        read_test(in_view, read_audit),       read_test(in_store, read_prune_record),
        read_test(in_store, read_snapshot),   read_test(in_store, read_incremental),
        read_test(in_store, read_export),     read_test(in_store, read_etcd_hash),
        read_test(in_store, read_scrub),
    };
    return cmocka_run_group_tests(tests, setup_indexed, script_teardown);
}
