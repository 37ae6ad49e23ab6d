/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests deduplication by request ID: a command takes effect once and a retry gets the original
 * result, across flushes and restarts (P3).
 */
#include "tests/unit/storage/cluster_commands.h"

#include <sched.h>

#include "proto/limits.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/dedup/request_record.h"
#include "storage/state/state.h"

/* Where the stored result is when the retry arrives. */
enum { FRESH, FROZEN, FLUSHED, REOPENED, STAGES };

static void advance_to(struct fixture *fixture, int stage)
{
    switch (stage) {
    case FROZEN:
        assert_true(sr_store_freeze(fixture->store, true));
        break;
    case FLUSHED:
        fixture_flush(fixture);
        break;
    case REOPENED:
        fixture_flush(fixture);
        fixture_reopen(fixture);
        break;
    default:
        break;
    }
}

static void a_retry_takes_effect_once(void **state)
{
    struct fixture *fixture = *state;
    for (int stage = FRESH; stage < STAGES; stage++) {
        char key[8] = {(char)('a' + stage)};
        int64_t first = applied(fixture, with_id(put_text(key, "once"), (uint64_t)stage));
        applied(fixture, put_text(key, "then"));
        advance_to(fixture, stage);
        int64_t now = sr_store_revision(fixture->store);
        assert_int_equal(applied(fixture, with_id(put_text(key, "once"), (uint64_t)stage)), first);
        Strongroom__Command *different = with_id(put_text(key, "different"), (uint64_t)stage);
        different->request_digest++;
        apply_fails(fixture, different, SR_API_REQUEST_ID_REUSED);
        assert_int_equal(sr_store_revision(fixture->store), now);
        assert_non_null(strstr(pair_of(fixture, key), "=then"));
    }
    assert_int_equal(sr_requests_count(fixture->store), STAGES);
}

static void a_retry_gets_the_original_result(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__PutRequest *request = put_request("k", "v");
    request->prev_kv = true;
    for (int stage = FRESH; stage < STAGES; stage++) {
        uint64_t id = 100 + (uint64_t)stage;
        int64_t before = applied(fixture, put_text("k", "before"));
        applied(fixture, with_id(put(request), id));
        struct sr_buf first = outcomes.list[0].body;
        outcomes.list[0].body = (struct sr_buf){0};
        assert_true(first.size > 0);
        advance_to(fixture, stage);
        applied(fixture, with_id(put(request), id));
        assert_int_equal(outcomes.list[0].revision, before + 1);
        assert_int_equal(outcomes.list[0].body.size, first.size);
        assert_memory_equal(outcomes.list[0].body.data, first.data, first.size);
        sr_buf_close(&first);
    }
}

static void errors_are_deduplicated_too(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__PutRequest *keep = put_request("k", "");
    keep->ignore_value = true;
    for (int stage = FRESH; stage < STAGES; stage++) {
        uint64_t id = 200 + (uint64_t)stage;
        apply_fails(fixture, with_id(put(keep), id), SR_API_KEY_NOT_FOUND);
        int64_t revision = outcomes.list[0].revision;
        applied(fixture, put_text("k", "now it is there"));
        advance_to(fixture, stage);
        const struct sr_outcome *outcome = apply(fixture, with_id(put(keep), id));
        assert_int_equal(outcome->error, SR_API_KEY_NOT_FOUND);
        assert_int_equal(outcome->revision, revision);
        applied(fixture, del(delete_request("k", "")));
    }
}

static void large_results_are_stored_without_a_body(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__PutRequest *request = put_request("k", "");
    request->prev_kv = true;
    request->value.len = SR_DEDUP_RESULT_BYTES_MAX;
    request->value.data = commands_alloc(request->value.len);
    applied(fixture, put(request));
    for (int stage = FRESH; stage < STAGES; stage++) {
        uint64_t id = 300 + (uint64_t)stage;
        int64_t first = applied(fixture, with_id(put(request), id));
        assert_true(outcomes.list[0].body.size > SR_DEDUP_RESULT_BYTES_MAX);
        const Strongroom__Command *only_read =
            with_id(txn(then(txn_request(), op_range(range_request("k", "")))), id);
        applied(fixture, only_read);
        advance_to(fixture, stage);
        int64_t now = sr_store_revision(fixture->store);
        assert_true(apply(fixture, only_read)->wrote_nothing);
        const struct sr_outcome *outcome = apply(fixture, with_id(put(request), id));
        assert_false(outcome->wrote_nothing);
        assert_int_equal(outcome->error, SR_API_RESULT_NOT_STORED);
        assert_int_equal(outcome->revision, first);
        assert_int_equal(outcome->body.size, 0);
        assert_int_equal(sr_store_revision(fixture->store), now);
    }
}

static void an_id_belongs_to_an_actor_and_a_kind(void **state)
{
    struct fixture *fixture = *state;
    char other[] = "another actor";
    assert_int_equal(applied(fixture, with_id(put_text("k", "1"), 1)), 2);
    Strongroom__Command *command = with_id(put_text("k", "2"), 1);
    command->actor = other;
    assert_int_equal(applied(fixture, command), 3);
    assert_int_equal(applied(fixture, with_id(del(delete_request("k", "")), 1)), 4);
    assert_int_equal(delete_response()->deleted, 1);
    assert_int_equal(applied(fixture, with_id(txn(txn_request()), 1)), 4);
    assert_int_equal(sr_requests_count(fixture->store), 4);
    assert_int_equal(applied(fixture, with_id(put_text("k", "1"), 1)), 2);
}

static void a_retry_in_the_same_entry(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    batch_add(&batch, with_id(put_text("k", "v"), 1));
    batch_add(&batch, with_id(put_text("k", "v"), 1));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    assert_int_equal(outcomes.count, 2);
    assert_int_equal(outcomes.list[1].revision, 2);
    assert_int_equal(sr_store_revision(fixture->store), 2);
    sr_buf_close(&batch);
}

/* A node stores the result even if no client waits for it there. */
static void results_are_stored_without_a_waiting_client(void **state)
{
    struct fixture *fixture = *state;
    Etcdserverpb__PutRequest *request = put_request("k", "v");
    request->prev_kv = true;
    applied(fixture, put_text("k", "before"));
    outcomes.unwanted = true;
    assert_null(apply(fixture, with_id(put(request), 1)));
    outcomes.unwanted = false;
    assert_int_equal(applied(fixture, with_id(put(request), 1)), 3);
    assert_string_equal(pair_text(put_response()->prev_kv), "k=before 2/2/1");
}

/* Whether a result near the size limit is stored must not depend on whether a client waits. A
 * deeply nested result is slightly larger while it is being built than when it is finished. */
static void the_size_limit_is_the_same_on_all_nodes(void **state)
{
    struct fixture *waited = *state;
    struct fixture unwaited;
    size_t kept = 0;
    enum { SWEEP = 1600, STEP = 4 };
    fixture_init(&unwaited);
    fixture_open(&unwaited);
    for (uint64_t id = 0; id < SWEEP; id += STEP) {
        Etcdserverpb__PutRequest *request = put_request("k", "");
        request->value.len = SR_DEDUP_RESULT_BYTES_MAX - SWEEP + (size_t)id;
        request->value.data = commands_alloc(request->value.len);
        Etcdserverpb__TxnRequest *nested = then(txn_request(), op_range(range_request("k", "")));
        for (int level = 0; level < 100; level++) {
            nested = then(txn_request(), op_txn(nested));
        }
        Strongroom__Command *write = put(request);
        Strongroom__Command *read = with_id(txn(nested), id);
        outcomes.unwanted = true;
        (void)apply(&unwaited, write);
        (void)apply(&unwaited, read);
        outcomes.unwanted = false;
        applied(waited, write);
        applied(waited, read);
        enum sr_api_error error = apply(waited, read)->error;
        size_t size = outcomes.list[0].body.size;
        assert_int_equal(apply(&unwaited, read)->error, error);
        assert_int_equal(outcomes.list[0].body.size, size);
        kept += error == SR_API_NONE;
        assert_true(error == SR_API_NONE || error == SR_API_RESULT_NOT_STORED);
        sr_arena_reset(&commands_arena);
    }
    assert_true(kept > 0 && kept < SWEEP / STEP);
    fixture_close(&unwaited);
}

/* Apply ids @from to @to, many to an entry. */
static void apply_ids(struct fixture *fixture, uint64_t from, uint64_t to)
{
    struct sr_err err = {0};
    outcomes.unwanted = true;
    while (from < to) {
        struct sr_buf batch = {0};
        for (int i = 0; i < 512 && from < to; i++) {
            batch_add(&batch, with_id(put_text("k", "v"), from++));
        }
        fixture_ok(apply_batch(fixture, &batch, &err), &err);
        sr_buf_close(&batch);
        sr_arena_reset(&commands_arena);
    }
    outcomes.unwanted = false;
}

static size_t rows_on_disk(struct fixture *fixture)
{
    MDB_txn *read = NULL;
    MDB_stat stat;
    sr_lmdb_enter(&fixture->store->lmdb);
    assert_int_equal(mdb_txn_begin(fixture->store->lmdb.env, NULL, MDB_RDONLY, &read), 0);
    assert_int_equal(mdb_stat(read, fixture->store->lmdb.request, &stat), 0);
    mdb_txn_abort(read);
    return stat.ms_entries;
}

static void entries_survive_restarts(void **state)
{
    struct fixture *fixture = *state;
    apply_ids(fixture, 0, 1000);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(sr_requests_count(fixture->store), 1000);
    assert_int_equal(rows_on_disk(fixture), 1000);
    assert_int_equal(applied(fixture, with_id(put_text("k", "v"), 0)), 2);
    assert_int_equal(applied(fixture, with_id(put_text("k", "v"), 999)), 1001);
    assert_int_equal(applied(fixture, with_id(put_text("k", "v"), 1000)), 1002);
}

/* ---- Expiry ---- */

static uint64_t date_ms;

static Strongroom__Command *dated(Strongroom__Command *command)
{
    command->wall_ms = date_ms;
    return command;
}

static void start_clock(struct fixture *fixture)
{
    date_ms = UINT64_C(1800000000000);
    applied(fixture, dated(put_text("time", "starts")));
}

/* Advances the clock by @seconds, with one write per second. */
static void advance_clock(struct fixture *fixture, uint64_t seconds)
{
    for (uint64_t i = 0; i < seconds; i++) {
        date_ms += 1000;
        applied(fixture, dated(put_text("time", "passes")));
        sr_arena_reset(&commands_arena);
    }
}

static void apply_dated_ids(struct fixture *fixture, uint64_t from, uint64_t to)
{
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    outcomes.unwanted = true;
    while (from < to) {
        for (int i = 0; i < 512 && from < to; i++) {
            batch_add(&batch, dated(with_id(put_text("k", "v"), from++)));
        }
        fixture_ok(apply_batch(fixture, &batch, &err), &err);
        sr_buf_clear(&batch);
        sr_arena_reset(&commands_arena);
    }
    sr_buf_close(&batch);
    outcomes.unwanted = false;
}

static bool takes_effect(struct fixture *fixture, uint64_t id)
{
    int64_t before = sr_store_revision(fixture->store);
    applied(fixture, dated(with_id(put_text("k", "v"), id)));
    return sr_store_revision(fixture->store) > before;
}

static void an_id_is_kept_for_ten_minutes_under_any_load(void **state)
{
    struct fixture *fixture = *state;
    const uint64_t many = 131072;
    start_clock(fixture);
    assert_true(takes_effect(fixture, 0));
    apply_dated_ids(fixture, 1, many);
    assert_false(takes_effect(fixture, 0));
    advance_clock(fixture, 300);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    advance_clock(fixture, 300);
    assert_int_equal(sr_requests_count(fixture->store), many);
    assert_false(takes_effect(fixture, 0));
    assert_false(takes_effect(fixture, many - 1));
    advance_clock(fixture, 200);
    assert_int_equal(sr_requests_count(fixture->store), 0);
    assert_true(takes_effect(fixture, 0));
    fixture_flush(fixture);
    applied(fixture, dated(put_text("k", "v")));
    fixture_flush(fixture);
    assert_int_equal(rows_on_disk(fixture), 1);
}

static void a_clock_jump_expires_no_ids(void **state)
{
    struct fixture *fixture = *state;
    start_clock(fixture);
    assert_true(takes_effect(fixture, 1));
    date_ms += UINT64_C(86400000);
    advance_clock(fixture, 1);
    date_ms -= UINT64_C(86400000);
    advance_clock(fixture, 60);
    assert_false(takes_effect(fixture, 1));
    /* After the clock is corrected, IDs expire normally. */
    apply_dated_ids(fixture, 2, 70000);
    advance_clock(fixture, 760);
    assert_true(takes_effect(fixture, 1));
}

/* A full table rejects new IDs rather than evicting one that may still be retried. */
static void a_full_table_rejects_new_ids(void **state)
{
    struct fixture *fixture = *state;
    sr_store_close(fixture->store);
    fixture->options.timed_requests_max = 100;
    fixture_open(fixture);
    start_clock(fixture);
    apply_dated_ids(fixture, 0, 99);
    advance_clock(fixture, 60);
    assert_true(takes_effect(fixture, 99));
    apply_fails(fixture, dated(with_id(put_text("k", "v"), 100)), SR_API_TOO_MANY_REQUESTS);
    assert_false(takes_effect(fixture, 0));
    assert_false(takes_effect(fixture, 99));
    applied(fixture, dated(put_text("k", "without an id")));
    advance_clock(fixture, 700);
    assert_true(takes_effect(fixture, 100));
    assert_false(takes_effect(fixture, 99));
}

/* A node that restarts at random points expires the same IDs as one that keeps running. */
static void all_nodes_expire_the_same_ids(void **state)
{
    struct fixture *steady = *state;
    struct fixture restarting;
    uint64_t seed = 0xf0461;
    fixture_init(&restarting);
    restarting.options.member_id = steady->options.member_id;
    fixture_open(&restarting);
    start_clock(steady);
    start_clock(&restarting);
    for (uint64_t id = 0; id < 3000; id++) {
        uint64_t again = id - fixture_random(&seed) % (id < 1000 ? id + 1 : 1000);
        date_ms += fixture_random(&seed) % 2000;
        Strongroom__Command *first = dated(with_id(put_text("k", "v"), id));
        Strongroom__Command *second = dated(with_id(put_text("k", "v"), again));
        assert_int_equal(applied(steady, first), applied(&restarting, first));
        assert_int_equal(applied(steady, second), applied(&restarting, second));
        assert_int_equal(sr_requests_count(steady->store), sr_requests_count(restarting.store));
        if (fixture_random(&seed) % 50 == 0) {
            fixture_flush(&restarting);
            fixture_reopen(&restarting);
        }
        sr_arena_reset(&commands_arena);
    }
    assert_true(sr_requests_count(steady->store) < 2000);
    fixture_close(&restarting);
}

/* A stored result that was copied to another row fails authentication. */
static void swapped_results_are_detected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_lmdb *lmdb = &fixture->store->lmdb;
    struct sr_err err = {0};
    apply_ids(fixture, 0, 2);
    fixture_flush(fixture);
    MDB_txn *write = NULL;
    uint8_t keys[2][8] = {{0}, {0, 0, 0, 0, 0, 0, 0, 1}};
    MDB_val first = {8, keys[0]};
    MDB_val second = {8, keys[1]};
    MDB_val value;
    uint8_t copy[512];
    sr_lmdb_enter(lmdb);
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &write), 0);
    assert_int_equal(mdb_get(write, lmdb->request, &first, &value), 0);
    assert_true(value.mv_size <= sizeof(copy));
    memcpy(copy, value.mv_data, value.mv_size);
    value.mv_data = copy;
    assert_int_equal(mdb_put(write, lmdb->request, &second, &value, 0), 0);
    assert_int_equal(mdb_txn_commit(write), 0);

    struct sr_buf batch = {0};
    batch_add(&batch, with_id(put_text("k", "v"), 1));
    assert_int_equal(apply_batch(fixture, &batch, &err), SR_CORRUPT);
    assert_int_equal(sr_store_failure(fixture->store, &err), SR_CORRUPT);
    sr_buf_close(&batch);
    sr_store_close(fixture->store);
    fixture->store = NULL;
    assert_int_equal(sr_store_open(&fixture->options, &fixture->store, &err), SR_CORRUPT);
}

static atomic_bool flusher_stops;

static void *flusher(void *arg)
{
    struct fixture *fixture = arg;
    struct sr_err err = {0};
    int rc = SR_OK;
    while (rc == SR_OK && !atomic_load(&flusher_stops)) {
        rc = sr_store_flush(fixture->store, &err);
        (void)sched_yield();
    }
    return rc == SR_OK ? NULL : fixture;
}

/* Retries arrive while results move from memory to disk. */
static void retries_during_flushes(void **state)
{
    struct fixture *fixture = *state;
    pthread_t thread;
    void *failed = NULL;
    uint64_t seed = 0x1d5;
    atomic_store(&flusher_stops, false);
    assert_int_equal(pthread_create(&thread, NULL, flusher, fixture), 0);
    for (uint64_t id = 0; id < 3000; id++) {
        applied(fixture, with_id(put_text("k", "v"), id));
        uint64_t earlier = id - fixture_random(&seed) % (id < 200 ? id + 1 : 200);
        assert_int_equal(applied(fixture, with_id(put_text("k", "v"), earlier)),
                         (int64_t)earlier + 2);
        (void)sr_store_freeze(fixture->store, id % 50 == 0);
        sr_arena_reset(&commands_arena);
    }
    atomic_store(&flusher_stops, true);
    assert_int_equal(pthread_join(thread, &failed), 0);
    assert_null(failed);
}

static void errors_are_stored_by_name(void **state)
{
    static const char field[] = "\0\15KEY_NOT_FOUND";
    (void)state;
    for (enum sr_api_error error = 0; error < SR_API_ERROR_COUNT; error++) {
        SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
        SR_AUTO_PTR(sr_free) struct sr_dedup_entry *parsed = NULL;
        sr_request_record_pack(&(struct sr_dedup_entry){.error = error}, &packed);
        assert_int_equal(memmem(packed.data, packed.size, field, sizeof(field) - 1) != NULL,
                         error == SR_API_KEY_NOT_FOUND);
        assert_int_equal(sr_request_record_parse(1, sr_buf_bytes(&packed), &parsed, NULL), SR_OK);
        assert_int_equal(parsed->error, error);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(a_retry_takes_effect_once),
        commands_test(a_retry_gets_the_original_result),
        commands_test(errors_are_deduplicated_too),
        commands_test(large_results_are_stored_without_a_body),
        commands_test(an_id_belongs_to_an_actor_and_a_kind),
        commands_test(a_retry_in_the_same_entry),
        commands_test(results_are_stored_without_a_waiting_client),
        commands_test(the_size_limit_is_the_same_on_all_nodes),
        commands_test(entries_survive_restarts),
        commands_test(an_id_is_kept_for_ten_minutes_under_any_load),
        commands_test(a_clock_jump_expires_no_ids),
        commands_test(a_full_table_rejects_new_ids),
        commands_test(all_nodes_expire_the_same_ids),
        commands_test(swapped_results_are_detected),
        commands_test(retries_during_flushes),
        cmocka_unit_test(errors_are_stored_by_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
