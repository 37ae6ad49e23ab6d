/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that compressed values look like the client's bytes to every reader, and that frames and
 * sizes from a faulty member are harmless.
 */
#include "proto/watch.pb-c.h"
#include "storage/encryption/aead.h"
#include "storage/state/apply_internal.h"
#include "storage/state/kv/command_values.h"
#include "storage/state/watch/events.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

enum { MIN_BYTES = 256, TEXT_BYTES = 5000 };

static char *text(char last)
{
    char *bytes = memset(commands_alloc(TEXT_BYTES + 1), 'r', TEXT_BYTES);
    bytes[TEXT_BYTES - 1] = last;
    bytes[TEXT_BYTES] = 0;
    return bytes;
}

/* Returns @command as a node would propose it. */
static const Strongroom__Command *encoded(struct fixture *fixture, Strongroom__Command *command)
{
    struct sr_command_compressor *compressor = sr_command_compressor_new();
    sr_command_compress(compressor, command, MIN_BYTES);
    const Strongroom__Command *copy = encrypted(fixture, command);
    sr_command_compressor_free(compressor);
    return copy;
}

static struct sr_version version_of(struct fixture *fixture, const char *key)
{
    struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    fixture_ok(sr_view_get(view, sr_bytes_of(key), sr_view_revision(view), &version, &err), &err);
    sr_view_close(view);
    return version;
}

static void assert_value(const Mvccpb__KeyValue *kv, const char *expected)
{
    assert_int_equal(kv->value.len, strlen(expected));
    assert_memory_equal(kv->value.data, expected, kv->value.len);
}

static const Mvccpb__KeyValue *get(struct fixture *fixture, const char *key)
{
    return read_range(fixture, range_request(key, ""))->kvs[0];
}

/* Returns the events from @revision on, with previous values. */
static Etcdserverpb__WatchResponse *events_from(struct fixture *fixture, int64_t revision)
{
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    struct sr_buf body = {0};
    struct sr_watch_event event;
    size_t work = SIZE_MAX;
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    struct sr_event_iter *iter =
        sr_event_iter_open(view, (struct sr_event_position){revision, 0}, NULL);
    while (sr_event_iter_next(iter, &work, &event, &err) == SR_OK) {
        fixture_ok(sr_event_iter_pack(iter, &body, true, &err), &err);
    }
    sr_event_iter_close(iter);
    sr_view_close(view);
    void *response = unpack_response(&body, &etcdserverpb__watch_response__descriptor);
    sr_buf_close(&body);
    return response;
}

static void check_readers(struct fixture *fixture, const char *key, uint64_t request_id)
{
    int64_t first = applied(fixture, encoded(fixture, put_text(key, text('a'))));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(version_of(fixture, key).plain_size, TEXT_BYTES);
    assert_true(version_of(fixture, key).value_size < 100);
    assert_value(get(fixture, key), text('a'));

    applied(fixture, encoded(fixture, swap(key, text('b'), "other")));
    assert_false(txn_response()->succeeded);
    applied(fixture, encoded(fixture, txn(when(txn_request(), compare_value(key, 0, text('a'))))));
    assert_true(txn_response()->succeeded);

    for (int attempt = 0; attempt < 2; attempt++) { /* the second gets the stored response */
        Etcdserverpb__PutRequest *replace = put_request(key, text('b'));
        replace->prev_kv = true;
        applied(fixture, encoded(fixture, with_id(put(replace), request_id)));
        assert_value(put_response()->prev_kv, text('a'));
    }
    Etcdserverpb__PutRequest *keep = put_request(key, "");
    keep->ignore_value = true;
    applied(fixture, encoded(fixture, put(keep)));
    assert_value(get(fixture, key), text('b'));

    Etcdserverpb__WatchResponse *watched = events_from(fixture, first);
    assert_int_equal(watched->n_events, 3);
    assert_value(watched->events[0]->kv, text('a'));
    assert_value(watched->events[1]->prev_kv, text('a'));
    assert_value(watched->events[2]->kv, text('b'));
}

static void test_every_reader_gets_the_clients_bytes(void **state)
{
    check_readers(*state, "plain", 1);
    check_readers(*state, "p/1/encrypted", 2);
}

static void test_sorting_uses_the_clients_bytes(void **state)
{
    applied(*state, encoded(*state, put_text("k1", text('z'))));
    applied(*state, put_text("k2", text('m')));
    applied(*state, encoded(*state, put_text("k3", text('a'))));
    Etcdserverpb__RangeRequest *request = range_request("k", "l");
    request->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    Etcdserverpb__RangeResponse *response = read_range(*state, request);
    for (size_t i = 0; i < 3; i++) {
        assert_value(response->kvs[i], text("amz"[i]));
    }
}

static void test_each_put_of_a_transaction_gets_its_own_size(void **state)
{
    Etcdserverpb__TxnRequest *nested = when(txn_request(), compare_value("none", 0, "x"));
    then(nested, op_put(put_request("skipped", text('s'))));
    otherwise(nested, op_put(put_request("b", text('b') + 1)));
    Etcdserverpb__TxnRequest *request = then(txn_request(), op_put(put_request("a", "small")));
    then(then(request, op_txn(nested)), op_put(put_request("p/1/", text('c') + 2)));
    applied(*state, encoded(*state, txn(then(request, op_put(put_request("d", ""))))));
    assert_value(get(*state, "a"), "small");
    assert_value(get(*state, "b"), text('b') + 1);
    assert_value(get(*state, "p/1/"), text('c') + 2);
    assert_value(get(*state, "d"), "");
}

static void test_small_and_incompressible_values_are_unchanged(void **state)
{
    assert_int_equal(
        encoded(*state, put_text("k", text('a') + TEXT_BYTES - MIN_BYTES + 1))->plain_sizes.len, 0);
    Strongroom__Command *random = put_text("k", text('a'));
    sr_random_bytes(random->put->value.data, TEXT_BYTES);
    assert_int_equal(encoded(*state, random)->plain_sizes.len, 0);
}

static void test_a_clients_frame_is_not_decompressed(void **state)
{
    Strongroom__Command *command = put_text("k", "");
    ProtobufCBinaryData frame = encoded(*state, put_text("k", text('a')))->put->value;
    command->put->value = frame;
    applied(*state, encoded(*state, command));
    assert_int_equal(get(*state, "k")->value.len, frame.len);
}

static void test_a_frame_does_not_depend_on_earlier_values(void **state)
{
    char *secret = text('a');
    uint8_t frames[2][TEXT_BYTES];
    struct sr_compressor compressor = {0};
    (void)state;
    sr_random_bytes(secret, 1000);
    struct sr_bytes value = {(const uint8_t *)secret, TEXT_BYTES};
    size_t size = sr_compress(&compressor, value, frames[0], TEXT_BYTES);
    assert_true(size > 1000);
    assert_int_equal(sr_compress(&compressor, value, frames[1], TEXT_BYTES), size);
    assert_memory_equal(frames[0], frames[1], size);
    sr_compressor_close(&compressor);
}

static void test_limits_count_the_plain_size(void **state)
{
    applied(*state, encoded(*state, put_text("k", text('a'))));
    Strongroom__Command *command = txn(then(txn_request(), op_range(range_request("k", "l"))));
    then(command->txn, op_put(put_request("x", "")));
    when(command->txn, compare_value("k", 0, text('a')));
    when(command->txn, compare_value("k", 0, text('a')));
    applied(*state, command);
    assert_true(((struct fixture *)*state)->store->apply_context->entry_cost >=
                SR_SCAN_COST + TEXT_BYTES / SR_COST_UNIT_BYTES + TEXT_BYTES / 1024 * 2);
}

static Strongroom__Command *claiming(ProtobufCBinaryData value, uint32_t plain_size)
{
    Strongroom__Command *command = put_text("k", "");
    command->put->value = value;
    command->plain_sizes = (ProtobufCBinaryData){4, commands_alloc(8)};
    sr_put_u64(command->plain_sizes.data, (uint64_t)plain_size << 32);
    return command;
}

static void test_invalid_sizes_are_rejected(void **state)
{
    ProtobufCBinaryData value = data_of("v");
    apply_fails(*state, claiming(value, SR_REQUEST_BYTES_CEILING + 1), SR_API_COMPRESSION_INVALID);
    for (size_t size = 3; size <= 8; size += 5) {
        Strongroom__Command *command = claiming(value, 1);
        command->plain_sizes.len = size;
        apply_fails(*state, command, SR_API_COMPRESSION_INVALID);
    }
}

static void test_an_invalid_frame_does_not_fail_the_store(void **state)
{
    struct fixture *fixture = *state;
    ProtobufCBinaryData good = encoded(fixture, put_text("k", text('a')))->put->value;
    uint8_t *twice = commands_alloc(2 * good.len);
    memcpy(twice, good.data, good.len);
    memcpy(twice + good.len, good.data, good.len);
    twice[2 * good.len - 1] ^= 1; /* in the checksum */
    const Strongroom__Command *faulty[] = {
        claiming(data_of(""), 1),
        claiming(data_of("not a frame"), TEXT_BYTES),
        claiming(good, TEXT_BYTES - 1),
        claiming(good, TEXT_BYTES + 1),
        claiming((ProtobufCBinaryData){good.len - 1, good.data}, TEXT_BYTES),
        claiming((ProtobufCBinaryData){good.len, twice + good.len}, TEXT_BYTES),
        claiming((ProtobufCBinaryData){2 * good.len, twice}, TEXT_BYTES)};
    for (size_t i = 0; i < sizeof(faulty) / sizeof(faulty[0]); i++) {
        int64_t revision = applied(fixture, faulty[i]);
        fixture_flush(fixture);
        assert_int_equal(events_from(fixture, revision)->n_events, 0);

        struct sr_view *view = NULL;
        struct sr_err err = {0};
        enum sr_api_error error = SR_API_NONE;
        struct sr_range *range = sr_range_new(range_request("k", ""));
        fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
        assert_int_equal(sr_range_step(range, view, 1000, &error, &err), SR_KEY);
        sr_view_close(view);
        sr_range_free(range);

        applied(fixture, swap("k", text('a'), "other"));
        assert_false(txn_response()->succeeded);
        Etcdserverpb__PutRequest *replace = put_request("k", "repaired");
        replace->prev_kv = true;
        applied(fixture, put(replace));
        assert_null(put_response()->prev_kv);
        assert_value(get(fixture, "k"), "repaired");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_every_reader_gets_the_clients_bytes),
        subjects_test(test_sorting_uses_the_clients_bytes),
        subjects_test(test_each_put_of_a_transaction_gets_its_own_size),
        subjects_test(test_small_and_incompressible_values_are_unchanged),
        subjects_test(test_a_clients_frame_is_not_decompressed),
        subjects_test(test_a_frame_does_not_depend_on_earlier_values),
        subjects_test(test_limits_count_the_plain_size),
        subjects_test(test_invalid_sizes_are_rejected),
        subjects_test(test_an_invalid_frame_does_not_fail_the_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
