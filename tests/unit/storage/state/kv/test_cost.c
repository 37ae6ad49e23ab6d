/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the budgets of commands and log entries, and the skipping of tombstones.
 */
#include "tests/unit/storage/commands.h"

#include "storage/state/core/context.h"

enum { LONG = 32000, MIB = 1 << 20 };

/* Returns @prefix and @number, padded to at least @size bytes. */
static const char *key_of(const char *prefix, size_t number, size_t size)
{
    char *key = commands_alloc(size + 80);
    (void)snprintf(key, size + 80, "%s%08zx%*s", prefix, number, (int)size, "");
    return key;
}

static size_t long_weight(const char *prefix)
{
    return sr_key_weight(sr_bytes_of(key_of(prefix, 0, LONG)));
}

static void put_keys(struct fixture *fixture, const char *prefix, size_t count, size_t size,
                     int64_t lease)
{
    for (size_t i = 0; i < count; i++) {
        applied(fixture, under_lease(put_text(key_of(prefix, i, size), ""), lease));
        commands_reset();
    }
}

static Etcdserverpb__PutRequest *large_put(const char *key)
{
    Etcdserverpb__PutRequest *request = put_request(key, "");
    request->value = (ProtobufCBinaryData){MIB, commands_alloc(MIB)};
    return request;
}

static int64_t count_of(struct fixture *fixture, const char *key, const char *end)
{
    Etcdserverpb__RangeRequest *range = range_request(key, end);
    range->count_only = true;
    return read_range(fixture, range)->count;
}

static void a_delete_beyond_the_budget_changes_nothing(void **state)
{
    size_t count = SR_COMMAND_COST_MAX / 2 / long_weight("k") + 1;
    put_keys(*state, "k", count, LONG, 0);
    apply_fails(*state, del(delete_request("k", "l")), SR_API_TOO_EXPENSIVE);
    Etcdserverpb__TxnRequest *halves =
        then(txn_request(), op_delete(delete_request("k", key_of("k", 50, 0))));
    then(halves, op_delete(delete_request(key_of("k", 50, 0), "l")));
    apply_fails(*state, txn(halves), SR_API_TOO_EXPENSIVE);
    assert_int_equal(count_of(*state, "k", "l"), count);
    applied(*state, del(delete_request("k", key_of("k", 50, 0))));
    applied(*state, del(delete_request("k", "l")));
    /* Tombstones of long keys are never free. */
    Etcdserverpb__RequestOp *all = op_range(range_request("k", "l"));
    apply_fails(*state, txn(then(then(txn_request(), all), all)), SR_API_TOO_EXPENSIVE);
}

static void copied_and_returned_values_are_charged(void **state)
{
    Etcdserverpb__TxnRequest *copies = txn_request();
    Etcdserverpb__TxnRequest *own = then(txn_request(), op_put(large_put("own")));
    for (size_t i = 0; i < 32; i++) {
        applied(*state, put(large_put(key_of("k", i, 0))));
        then(copies, op_put(put_request(key_of("k", i, 0), "")));
        copies->success[i]->request_put->ignore_value = true;
        then(own, op_range(range_request("own", "p")));
    }
    apply_fails(*state, txn(copies), SR_API_TOO_EXPENSIVE);
    apply_fails(*state, txn(own), SR_API_TOO_EXPENSIVE);
    Strongroom__Command *all = del(delete_request("k", "l"));
    all->delete_range->prev_kv = true;
    apply_fails(*state, all, SR_API_TOO_EXPENSIVE);

    Etcdserverpb__RangeRequest *past = range_request("k", "l");
    past->revision = applied(*state, del(delete_request("k", "l"))) - 1;
    apply_fails(*state, txn(then(txn_request(), op_range(past))), SR_API_TOO_EXPENSIVE);
    past->limit = 1;
    applied(*state, txn(then(txn_request(), op_range(past))));
}

static void a_full_entry_runs_only_small_commands(void **state)
{
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    applied(*state, grant(1, 60));
    put_keys(*state, "a", SR_ENTRY_FILL_COST / long_weight("a"), LONG, 0);
    put_keys(*state, "b", 10, 0, 1);
    Strongroom__Command *deferred = with_id(del(delete_request("b", "c")), 1);
    batch_add(&batch, del(delete_request("a", "b")));
    batch_add(&batch, deferred);
    batch_add(&batch, revoke_lease(1));
    batch_add(&batch, put_text("small", "v"));
    fixture_ok(apply_batch(*state, &batch, &err), &err);
    sr_buf_close(&batch);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(outcomes.list[i].error, i % 3 == 0 ? SR_API_NONE : SR_API_ENTRY_FULL);
    }
    applied(*state, deferred);
    assert_int_equal(delete_response()->deleted, 10);
    applied(*state, revoke_lease(1));
}

static void a_lease_is_limited_when_keys_are_attached(void **state)
{
    applied(*state, grant(1, 60));
    put_keys(*state, "k", SR_LEASE_WEIGHT_MAX / long_weight("k"), LONG, 1);
    for (int restarts = 0; restarts < 2; restarts++) {
        apply_fails(*state, under_lease(put_text(key_of("l", 0, LONG), ""), 1), SR_API_LEASE_FULL);
        put_keys(*state, "k", 1, LONG, 1); /* already attached */
        fixture_flush(*state);
        fixture_reopen(*state);
    }
    put_keys(*state, "k", 1, LONG, 0);
    put_keys(*state, "l", 1, LONG, 1);
    applied(*state, revoke_lease(1));
    assert_int_equal(count_of(*state, "k", "m"), 1);
}

/* Checks a count in a write against a read, which skips nothing. Returns its cost. */
static size_t cost_of_count(struct fixture *fixture, const char *key, const char *end)
{
    Etcdserverpb__RangeRequest *range = range_request(key, end);
    range->count_only = true;
    applied(fixture, txn(then(txn_request(), op_range(range))));
    assert_int_equal(txn_response()->responses[0]->response_range->count,
                     count_of(fixture, key, end));
    return fixture->store->apply_context->entry_cost;
}

static void a_long_history_has_a_fixed_cost(void **state)
{
    struct fixture *fixture = *state;
    struct sr_bytes high;
    put_keys(fixture, "k", 2000, 0, 0);
    applied(fixture, del(delete_request("k", "l")));
    assert_int_equal(cost_of_count(fixture, "k", "l"), SR_SCAN_COST + SR_TOMBSTONE_RUN_COST);
    assert_true(
        sr_gaps_find(&fixture->store->deleted_gaps, sr_bytes_of(key_of("k", 500, 0)), &high));
    assert_true(sr_bytes_equal(high, sr_bytes_of(key_of("k", 1999, 0))));
}

/* Members differ in what they have flushed, removed, and remembered. */
static void costs_and_results_are_the_same_on_all_members(void **state)
{
    enum { KEYS = 300, SIZE = 440 };
    struct fixture *fixture = *state;
    unsigned seed = 1;
    for (int round = 0; round < 200; round++) {
        size_t first = (size_t)rand_r(&seed) % KEYS;
        if (round % 25 == 0) {
            put_keys(fixture, "k", KEYS, SIZE, 0);
            applied(fixture, put_text(key_of("k", first, 1000), ""));
        }
        int64_t revision =
            applied(fixture, put_text(key_of("k", (size_t)rand_r(&seed) % KEYS, SIZE), ""));
        if (rand_r(&seed) % 2 == 0) {
            revision = applied(
                fixture, del(delete_request(key_of("k", first / 2, 0), key_of("k", first, 0))));
        }
        if (rand_r(&seed) % 8 == 0) {
            applied(fixture, compact(revision));
        }
        (void)cost_of_count(fixture, key_of("k", first, 0), "l");
        size_t cost = cost_of_count(fixture, "k", "l");
        if (round % 10 == 9) {
            fixture_flush(fixture);
            fixture_finish_compaction(fixture);
            fixture_reopen(fixture);
        }
        assert_int_equal(cost_of_count(fixture, "k", "l"), cost);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(a_delete_beyond_the_budget_changes_nothing),
        commands_test(copied_and_returned_values_are_charged),
        commands_test(a_full_entry_runs_only_small_commands),
        commands_test(a_lease_is_limited_when_keys_are_attached),
        commands_test(a_long_history_has_a_fixed_cost),
        commands_test(costs_and_results_are_the_same_on_all_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
