/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests request validation against etcd's rules.
 */
#include "tests/unit/cmocka.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/validate.h"

/* Holds the requests that the helpers below build. Reset after each test. */
static struct sr_arena arena;

static void *zalloc(size_t size)
{
    void *memory = sr_arena_alloc(&arena, size);
    assert_non_null(memory);
    memset(memory, 0, size);
    return memory;
}

static ProtobufCBinaryData text(const char *characters)
{
    return (ProtobufCBinaryData){strlen(characters), (uint8_t *)(uintptr_t)characters};
}

static ProtobufCBinaryData everything_after(void)
{
    static uint8_t zero;
    return (ProtobufCBinaryData){1, &zero};
}

static ProtobufCBinaryData filler(size_t size)
{
    uint8_t *data = zalloc(size);
    memset(data, 'x', size);
    return (ProtobufCBinaryData){size, data};
}

static Etcdserverpb__RequestOp *op_new(void)
{
    Etcdserverpb__RequestOp *op = zalloc(sizeof(*op));
    etcdserverpb__request_op__init(op);
    return op;
}

static Etcdserverpb__RequestOp *put(const char *key)
{
    Etcdserverpb__RequestOp *op = op_new();
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = zalloc(sizeof(*op->request_put));
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = text(key);
    return op;
}

static Etcdserverpb__RequestOp *range(const char *key)
{
    Etcdserverpb__RequestOp *op = op_new();
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op->request_range = zalloc(sizeof(*op->request_range));
    etcdserverpb__range_request__init(op->request_range);
    op->request_range->key = text(key);
    return op;
}

static Etcdserverpb__RequestOp *del(const char *key, ProtobufCBinaryData end)
{
    Etcdserverpb__RequestOp *op = op_new();
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = zalloc(sizeof(*op->request_delete_range));
    etcdserverpb__delete_range_request__init(op->request_delete_range);
    op->request_delete_range->key = text(key);
    op->request_delete_range->range_end = end;
    return op;
}

#define SINGLE text("")

static Etcdserverpb__RequestOp *nest(const Etcdserverpb__TxnRequest *txn)
{
    Etcdserverpb__RequestOp *op = op_new();
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    op->request_txn = (Etcdserverpb__TxnRequest *)(uintptr_t)txn;
    return op;
}

static Etcdserverpb__TxnRequest *txn_new(void)
{
    Etcdserverpb__TxnRequest *txn = zalloc(sizeof(*txn));
    etcdserverpb__txn_request__init(txn);
    return txn;
}

static void add(Etcdserverpb__RequestOp ***ops, size_t *count, Etcdserverpb__RequestOp *op)
{
    Etcdserverpb__RequestOp **more = zalloc((*count + 1) * sizeof(*more));
    if (*count > 0) {
        memcpy(more, *ops, *count * sizeof(*more));
    }
    more[*count] = op;
    *ops = more;
    ++*count;
}

static Etcdserverpb__TxnRequest *then(Etcdserverpb__TxnRequest *txn, Etcdserverpb__RequestOp *op)
{
    add(&txn->success, &txn->n_success, op);
    return txn;
}

static Etcdserverpb__TxnRequest *otherwise(Etcdserverpb__TxnRequest *txn,
                                           Etcdserverpb__RequestOp *op)
{
    add(&txn->failure, &txn->n_failure, op);
    return txn;
}

static Etcdserverpb__TxnRequest *both(Etcdserverpb__RequestOp *first,
                                      Etcdserverpb__RequestOp *second)
{
    return then(then(txn_new(), first), second);
}

static Etcdserverpb__TxnRequest *compare(Etcdserverpb__TxnRequest *txn, const char *key,
                                         size_t times)
{
    txn->compare = zalloc(times * sizeof(*txn->compare));
    txn->n_compare = times;
    for (size_t i = 0; i < times; i++) {
        txn->compare[i] = zalloc(sizeof(**txn->compare));
        etcdserverpb__compare__init(txn->compare[i]);
        txn->compare[i]->key = text(key);
    }
    return txn;
}

static Etcdserverpb__TxnRequest *many(size_t count)
{
    Etcdserverpb__TxnRequest *txn = txn_new();
    txn->success = zalloc(count * sizeof(Etcdserverpb__RequestOp *));
    txn->n_success = count;
    for (size_t i = 0; i < count; i++) {
        txn->success[i] = range("k");
    }
    return txn;
}

static int reset(void **state)
{
    (void)state;
    sr_arena_reset(&arena);
    return 0;
}

static void ranges(void **state)
{
    (void)state;
    Etcdserverpb__RangeRequest *request = range("")->request_range;
    request->range_end = everything_after();
    assert_int_equal(sr_validate_range(request), SR_API_KEY_NOT_PROVIDED);
    request->key = filler(SR_KEY_BYTES_MAX + 1);
    assert_int_equal(sr_validate_range(request), SR_API_NONE);
    request->sort_order = (Etcdserverpb__RangeRequest__SortOrder)3;
    assert_int_equal(sr_validate_range(request), SR_API_INVALID_SORT);
    request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request->sort_target = (Etcdserverpb__RangeRequest__SortTarget)5;
    assert_int_equal(sr_validate_range(request), SR_API_INVALID_SORT);
    request->sort_target = (Etcdserverpb__RangeRequest__SortTarget)-1;
    assert_int_equal(sr_validate_range(request), SR_API_INVALID_SORT);
}

static void put_requests(void **state)
{
    (void)state;
    Etcdserverpb__PutRequest *request = put("")->request_put;
    request->ignore_value = true;
    request->ignore_lease = true;
    request->value = text("v");
    request->lease = 1;
    assert_int_equal(sr_validate_put(request), SR_API_KEY_NOT_PROVIDED);
    request->key = filler(SR_KEY_BYTES_MAX);
    assert_int_equal(sr_validate_put(request), SR_API_VALUE_PROVIDED);
    request->value.len = 0;
    assert_int_equal(sr_validate_put(request), SR_API_LEASE_PROVIDED);
    request->lease = 0;
    assert_int_equal(sr_validate_put(request), SR_API_NONE);
    request->key = filler(SR_KEY_BYTES_MAX + 1);
    assert_int_equal(sr_validate_put(request), SR_API_KEY_TOO_LONG);
}

static void deletes_sizes_and_compactions(void **state)
{
    (void)state;
    assert_int_equal(sr_validate_delete_range(del("", text("z"))->request_delete_range),
                     SR_API_KEY_NOT_PROVIDED);
    assert_int_equal(sr_validate_delete_range(del("z", text("a"))->request_delete_range),
                     SR_API_NONE);
    assert_int_equal(sr_validate_size(SR_REQUEST_BYTES_MAX, 0), SR_API_NONE);
    assert_int_equal(sr_validate_size(SR_REQUEST_BYTES_MAX + 1, 0), SR_API_REQUEST_TOO_LARGE);
    assert_int_equal(sr_validate_size(101, 100), SR_API_REQUEST_TOO_LARGE);
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    compaction.revision = -1;
    assert_int_equal(sr_validate_compaction(&compaction), SR_API_NONE);
}

static void the_operation_count_is_limited(void **state)
{
    (void)state;
    assert_int_equal(sr_validate_txn(many(SR_TXN_OPS_MAX), SR_TXN_OPS_MAX), SR_API_NONE);
    assert_int_equal(sr_validate_txn(many(SR_TXN_OPS_MAX + 1), SR_TXN_OPS_MAX),
                     SR_API_TOO_MANY_OPS);
    assert_int_equal(sr_validate_txn(compare(txn_new(), "k", SR_TXN_OPS_MAX), SR_TXN_OPS_MAX),
                     SR_API_NONE);
    assert_int_equal(sr_validate_txn(compare(txn_new(), "k", SR_TXN_OPS_MAX + 1), SR_TXN_OPS_MAX),
                     SR_API_TOO_MANY_OPS);
    /* A nested transaction gets its parent's operation limit minus the parent's own operations.
     * Siblings do not share a limit. */
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(many(127))), SR_TXN_OPS_MAX),
                     SR_API_NONE);
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(many(128))), SR_TXN_OPS_MAX),
                     SR_API_TOO_MANY_OPS);
    assert_int_equal(sr_validate_txn(both(nest(many(126)), nest(many(126))), SR_TXN_OPS_MAX),
                     SR_API_NONE);
    assert_int_equal(sr_validate_txn(both(nest(many(126)), nest(many(127))), SR_TXN_OPS_MAX),
                     SR_API_TOO_MANY_OPS);
    /* The longest of the three lists counts. */
    Etcdserverpb__TxnRequest *wide =
        compare(then(otherwise(txn_new(), range("k")), nest(many(100))), "k", 28);
    assert_int_equal(sr_validate_txn(wide, SR_TXN_OPS_MAX), SR_API_NONE);
    wide = compare(then(otherwise(txn_new(), range("k")), nest(many(100))), "k", 29);
    assert_int_equal(sr_validate_txn(wide, SR_TXN_OPS_MAX), SR_API_TOO_MANY_OPS);
}

static void the_operation_limit_bounds_nesting(void **state)
{
    (void)state;
    Etcdserverpb__TxnRequest *txn = txn_new();
    for (size_t level = 0; level < SR_TXN_OPS_MAX; level++) {
        txn = then(txn_new(), nest(txn));
    }
    assert_int_equal(sr_validate_txn(txn, SR_TXN_OPS_MAX), SR_API_NONE);
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(txn)), SR_TXN_OPS_MAX),
                     SR_API_TOO_MANY_OPS);
}

static void operations_are_checked_one_by_one(void **state)
{
    (void)state;
    assert_int_equal(sr_validate_txn(txn_new(), SR_TXN_OPS_MAX), SR_API_NONE);
    assert_int_equal(sr_validate_txn(compare(txn_new(), "", 1), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_PROVIDED);
    assert_int_equal(sr_validate_txn(then(txn_new(), op_new()), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_FOUND);
    assert_int_equal(sr_validate_txn(otherwise(txn_new(), op_new()), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_FOUND);
    assert_int_equal(sr_validate_txn(then(txn_new(), range("")), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_PROVIDED);
    assert_int_equal(sr_validate_txn(otherwise(txn_new(), put("")), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_PROVIDED);
    /* The success branch is checked before the failure branch, depth first. */
    assert_int_equal(sr_validate_txn(otherwise(then(txn_new(), op_new()), put("")), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_FOUND);
    Etcdserverpb__TxnRequest *nested = otherwise(txn_new(), op_new());
    assert_int_equal(sr_validate_txn(both(nest(nested), put("")), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_FOUND);
    /* These checks come before the check for duplicate keys. */
    assert_int_equal(sr_validate_txn(otherwise(both(put("k"), put("k")), op_new()), SR_TXN_OPS_MAX),
                     SR_API_KEY_NOT_FOUND);
}

static int is_duplicate(Etcdserverpb__RequestOp *first, Etcdserverpb__RequestOp *second)
{
    Etcdserverpb__TxnRequest *in_success = both(first, second);
    Etcdserverpb__TxnRequest *in_failure = otherwise(otherwise(txn_new(), first), second);
    enum sr_api_error error = sr_validate_txn(in_success, SR_TXN_OPS_MAX);
    assert_int_equal(sr_validate_txn(in_failure, SR_TXN_OPS_MAX), error);
    assert_true(error == SR_API_NONE || error == SR_API_DUPLICATE_KEY);
    return error == SR_API_DUPLICATE_KEY;
}

static int is_duplicate_in_both_orders(Etcdserverpb__RequestOp *first,
                                       Etcdserverpb__RequestOp *second)
{
    int result = is_duplicate(first, second);
    assert_int_equal(is_duplicate(second, first), result);
    return result;
}

static void duplicate_keys_in_one_level(void **state)
{
    (void)state;
    assert_true(is_duplicate_in_both_orders(put("k"), put("k")));
    assert_false(is_duplicate_in_both_orders(put("k"), put("l")));
    assert_false(is_duplicate_in_both_orders(put("k"), range("k")));
    assert_true(is_duplicate_in_both_orders(put("k"), del("k", SINGLE)));
    assert_false(is_duplicate_in_both_orders(put("k"), del("kk", SINGLE)));
    assert_false(is_duplicate_in_both_orders(put("kk"), del("k", SINGLE)));
    assert_true(is_duplicate_in_both_orders(put("k"), del("k", text("l"))));
    assert_true(is_duplicate_in_both_orders(put("kzz"), del("k", text("l"))));
    assert_false(is_duplicate_in_both_orders(put("l"), del("k", text("l"))));
    assert_false(is_duplicate_in_both_orders(put("j"), del("k", text("l"))));
    assert_false(is_duplicate_in_both_orders(put("k"), del("l", text("a")))); /* empty */
    assert_true(is_duplicate_in_both_orders(put("k"), del("a", everything_after())));
    assert_false(is_duplicate_in_both_orders(put("k"), del("l", everything_after())));
    assert_false(is_duplicate_in_both_orders(del("a", text("m")), del("b", everything_after())));
    /* A wide range still counts when a narrower one starts after it. */
    Etcdserverpb__TxnRequest *txn = both(del("a", text("z")), del("b", text("c")));
    assert_int_equal(sr_validate_txn(then(txn, put("m")), SR_TXN_OPS_MAX), SR_API_DUPLICATE_KEY);
    /* The two branches are checked separately. */
    assert_int_equal(
        sr_validate_txn(otherwise(then(txn_new(), put("k")), put("k")), SR_TXN_OPS_MAX),
        SR_API_NONE);
}

static void duplicate_keys_across_levels(void **state)
{
    (void)state;
    Etcdserverpb__TxnRequest *put_k = then(txn_new(), put("k"));
    Etcdserverpb__TxnRequest *del_k = otherwise(txn_new(), del("a", text("z")));
    assert_true(is_duplicate_in_both_orders(nest(put_k), put("k")));
    assert_true(is_duplicate_in_both_orders(nest(put_k), nest(put_k)));
    assert_true(is_duplicate_in_both_orders(nest(put_k), del("k", SINGLE)));
    assert_true(is_duplicate_in_both_orders(nest(del_k), put("k")));
    assert_true(is_duplicate_in_both_orders(nest(put_k), nest(del_k)));
    assert_true(is_duplicate_in_both_orders(nest(then(txn_new(), nest(put_k))), put("k")));
    assert_false(is_duplicate_in_both_orders(nest(del_k), nest(del_k)));
    assert_false(is_duplicate_in_both_orders(nest(put_k), put("l")));
    /* The branches of one nested transaction exclude each other. */
    Etcdserverpb__TxnRequest *either = otherwise(then(txn_new(), put("k")), put("k"));
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(either)), SR_TXN_OPS_MAX), SR_API_NONE);
    either = otherwise(then(txn_new(), put("k")), del("k", SINGLE));
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(either)), SR_TXN_OPS_MAX), SR_API_NONE);
    assert_true(is_duplicate_in_both_orders(nest(either), put("k")));
    /* Duplicates within one branch are rejected. */
    Etcdserverpb__TxnRequest *broken = otherwise(txn_new(), nest(both(put("k"), put("k"))));
    assert_int_equal(sr_validate_txn(then(txn_new(), nest(broken)), SR_TXN_OPS_MAX),
                     SR_API_DUPLICATE_KEY);
}

/* Returns a random operation on the keys "a" to "p". Adds those that it may put and delete to the
 * masks, and sets @conflicts by comparing it with the earlier operations of its branch. */
static Etcdserverpb__RequestOp *random_op(unsigned *seed, int depth, unsigned masks[2],
                                          bool *conflicts)
{
    unsigned own[2] = {0};
    int kind = rand_r(seed) % (depth > 0 ? 10 : 4);
    int first = rand_r(seed) % 16;
    int count = rand_r(seed) % 4;
    char *keys = zalloc(4);
    keys[0] = (char)('a' + first);
    keys[2] = (char)('a' + first + count);
    Etcdserverpb__RequestOp *op = kind < 2    ? put(keys)
                                  : kind == 2 ? del(keys, SINGLE)
                                  : kind == 3 ? del(keys, text(keys + 2))
                                              : nest(txn_new());
    own[kind >= 2] = (kind < 3 ? 1U : kind == 3 ? (1U << count) - 1 : 0) << first;
    for (int side = 0; kind > 3 && side < 2; side++) {
        unsigned branch[2] = {0};
        for (int left = rand_r(seed) % 4; left > 0; left--) {
            Etcdserverpb__RequestOp *inner = random_op(seed, depth - 1, branch, conflicts);
            (side == 0 ? then : otherwise)(op->request_txn, inner);
        }
        own[0] |= branch[0];
        own[1] |= branch[1];
    }
    *conflicts |= (own[0] & (masks[0] | masks[1])) != 0 || (own[1] & masks[0]) != 0;
    masks[0] |= own[0];
    masks[1] |= own[1];
    return op;
}

static void duplicate_keys_match_a_model(void **state)
{
    unsigned seed = 1;
    int duplicates = 0;
    for (int i = 0; i < 20000; i++) {
        bool expected = false;
        Etcdserverpb__RequestOp *op = random_op(&seed, 4, (unsigned[2]){0}, &expected);
        assert_int_equal(is_duplicate(op, range("k")), expected);
        duplicates += expected;
        reset(state);
    }
    assert_in_range(duplicates, 2000, 18000);
}

static void transactions_are_classified(void **state)
{
    (void)state;
    assert_true(sr_txn_is_read_only(txn_new()));
    assert_true(sr_txn_is_serializable(txn_new()));
    Etcdserverpb__TxnRequest *reads = otherwise(then(txn_new(), range("k")), range("k"));
    assert_true(sr_txn_is_read_only(reads));
    assert_false(sr_txn_is_serializable(reads));
    reads->success[0]->request_range->serializable = true;
    assert_false(sr_txn_is_serializable(reads));
    reads->failure[0]->request_range->serializable = true;
    assert_true(sr_txn_is_serializable(reads));
    assert_false(sr_txn_is_read_only(then(txn_new(), nest(reads))));
    assert_false(sr_txn_is_serializable(then(txn_new(), nest(reads))));
    assert_false(sr_txn_is_read_only(otherwise(txn_new(), put("k"))));
    assert_false(sr_txn_has_put(then(txn_new(), nest(reads))));
    assert_false(sr_txn_has_put(then(txn_new(), del("k", SINGLE))));
    assert_true(sr_txn_has_put(otherwise(txn_new(), nest(then(txn_new(), put("k"))))));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(ranges, reset),
        cmocka_unit_test_teardown(put_requests, reset),
        cmocka_unit_test_teardown(deletes_sizes_and_compactions, reset),
        cmocka_unit_test_teardown(the_operation_count_is_limited, reset),
        cmocka_unit_test_teardown(the_operation_limit_bounds_nesting, reset),
        cmocka_unit_test_teardown(operations_are_checked_one_by_one, reset),
        cmocka_unit_test_teardown(duplicate_keys_in_one_level, reset),
        cmocka_unit_test_teardown(duplicate_keys_across_levels, reset),
        cmocka_unit_test_teardown(duplicate_keys_match_a_model, reset),
        cmocka_unit_test_teardown(transactions_are_classified, reset),
    };
    sr_arena_init(&arena, (size_t)64 * 1024 * 1024);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    sr_arena_close(&arena);
    return failed;
}
