/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that compressed values look like the client's bytes to every reader, and that frames and
 * sizes from a faulty member are harmless.
 */
#include "proto/watch.pb-c.h"
#include "storage/encryption/aead.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/range/range.h"
#include "storage/state/values/command_values.h"
#include "storage/state/watch/events.h"
#include "tests/dictionary.h"
#include "tests/unit/storage/policy_commands.h"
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
    struct sr_command_compressor *compressor = sr_command_compressor_new(fixture->store);
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    sr_policy_cache_refresh(&cache, fixture->store);
    sr_command_compress(compressor, command, &cache.policy, MIN_BYTES);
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
    size_t size = sr_compress(&compressor, NULL, value, frames[0], TEXT_BYTES);
    assert_true(size > 1000);
    assert_int_equal(sr_compress(&compressor, NULL, value, frames[1], TEXT_BYTES), size);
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
        struct sr_range *range = sr_range_new(range_request("k", ""));
        fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
        assert_int_equal(sr_range_step(range, view, 1000, &err), SR_KEY);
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

/* ---- Dictionaries ---- */

#define NO_GRACE "erasure.grace_period=0 "
#define RULE(version)                                                                              \
    "storage.dictionaries[0].keys=p storage.dictionaries[0].name=fhir "                            \
    "storage.dictionaries[0].version=" #version

/* Adds the test dictionary with another @id, padded to @size bytes. */
static Strongroom__Command *add_dictionary(const char *name, uint32_t id, size_t size)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADD_DICTIONARY);
    Strongroom__V1__AddDictionaryRequest *request = commands_alloc(sizeof(*request));
    strongroom__v1__add_dictionary_request__init(request);
    request->name = sr_unconst(name);
    request->content = (ProtobufCBinaryData){size, memset(commands_alloc(size), 0, size)};
    memcpy(request->content.data, test_dictionary().data, test_dictionary().size);
    sr_put_u32(request->content.data + 4, id);
    command->policy->add_dictionary = request;
    return command;
}

/* Returns whether a dictionary has compressed the record. */
static bool put_record(struct fixture *fixture, const char *key)
{
    applied(fixture, encoded(fixture, put_text(key, TEST_RECORD)));
    assert_value(get(fixture, key), TEST_RECORD);
    return version_of(fixture, key).value_size < sizeof(TEST_RECORD) / 2;
}

static void test_every_reader_has_the_dictionary(void **state)
{
    applied(*state, policy_init(RULE(1)));
    applied(*state, add_dictionary("fhir", 1, 1024));
    assert_true(put_record(*state, "p/1/record"));
    test_every_reader_gets_the_clients_bytes(state);
}

static void test_no_policy_makes_a_value_unreadable(void **state)
{
    applied(*state, policy_init(NO_GRACE RULE(1)));
    assert_false(put_record(*state, "p0"));
    applied(*state, policy_apply("ada", NO_GRACE RULE(1) " client.share_percent=50"));
    apply_fails(*state, policy_apply("ada", NO_GRACE RULE(2)), SR_API_DICTIONARY_MISSING);
    applied(*state, add_dictionary("fhir", 1, 1024));
    assert_true(put_record(*state, "p1"));
    assert_false(put_record(*state, "other"));
    applied(*state, add_dictionary("fhir", 2, 2048));
    applied(*state, policy_apply("ada", NO_GRACE RULE(2)));
    assert_true(put_record(*state, "p2"));
    applied(*state, policy_apply("ada", NO_GRACE));
    assert_false(put_record(*state, "p3"));
    fixture_flush(*state);
    fixture_reopen(*state);
    assert_value(get(*state, "p1"), TEST_RECORD);
    assert_value(get(*state, "p2"), TEST_RECORD);
}

static void test_only_removing_a_dictionary_from_the_policy_does_not_wait(void **state)
{
    applied(*state, policy_init(RULE(1)));
    applied(*state, add_dictionary("fhir", 1, 1024));
    applied(*state, policy_apply("ada", ""));
    assert_false(put_record(*state, "p"));
    applied(*state, policy_apply("ada", RULE(1)));
    assert_false(put_record(*state, "p"));
}

static void test_a_dictionary_follows_an_incompressible_value(void **state)
{
    applied(*state, policy_init(RULE(1)));
    applied(*state, add_dictionary("fhir", 1, 1024));
    Etcdserverpb__PutRequest *random = put_request("k", text('a'));
    sr_random_bytes(random->value.data, TEXT_BYTES);
    Etcdserverpb__TxnRequest *request = then(txn_request(), op_put(random));
    applied(*state, encoded(*state, txn(then(request, op_put(put_request("p", TEST_RECORD))))));
    assert_true(version_of(*state, "p").value_size < sizeof(TEST_RECORD) / 2);
}

static void test_dictionaries_are_validated_and_limited(void **state)
{
    const size_t size = SR_DICTIONARY_BYTES_MAX;
    applied(*state, policy_init(""));
    apply_fails(*state, add_dictionary("Fhir", 1, size), SR_API_DICTIONARY_NAME);
    apply_fails(*state, add_dictionary("fhir", 0, size), SR_API_DICTIONARY_INVALID);
    apply_fails(*state, add_dictionary("fhir", 1, size + 1), SR_API_DICTIONARY_INVALID);
    for (uint32_t id = 1; id <= SR_DICTIONARIES_BYTES_MAX / size; id++) {
        applied(*state, add_dictionary("fhir", id, size));
    }
    applied(*state, add_dictionary("fhir", 1, size));
    apply_fails(*state, add_dictionary("fhir", 1, 1024), SR_API_DICTIONARY_EXISTS);
    apply_fails(*state, add_dictionary("fhir", 99, 1024), SR_API_DICTIONARIES_FULL);
    fixture_flush(*state);
    fixture_reopen(*state);
}

static Strongroom__Command *remove_dictionary(uint32_t version)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_REMOVE_DICTIONARY);
    Strongroom__V1__RemoveDictionaryRequest *request = commands_alloc(sizeof(*request));
    strongroom__v1__remove_dictionary_request__init(request);
    request->name = sr_unconst("fhir");
    request->version = version;
    command->policy->remove_dictionary = request;
    return command;
}

static void test_a_dictionary_that_a_policy_has_named_is_permanent(void **state)
{
    applied(*state, policy_init(NO_GRACE RULE(1)));
    applied(*state, add_dictionary("fhir", 1, 1024));
    applied(*state, add_dictionary("fhir", 2, 1024));
    applied(*state, policy_apply("ada", NO_GRACE RULE(2)));
    applied(*state, policy_apply("ada", NO_GRACE));
    apply_fails(*state, remove_dictionary(1), SR_API_DICTIONARY_PERMANENT);
    apply_fails(*state, remove_dictionary(2), SR_API_DICTIONARY_PERMANENT);
    apply_fails(*state, remove_dictionary(3), SR_API_DICTIONARY_NOT_FOUND);
}

static void test_a_removal_frees_the_space_but_not_the_version(void **state)
{
    applied(*state, policy_init(NO_GRACE));
    for (uint32_t version = 1; version <= SR_DICTIONARIES_MAX; version++) {
        applied(*state, add_dictionary("fhir", 1, 1024));
        applied(*state, remove_dictionary(version));
    }
    fixture_flush(*state);
    fixture_reopen(*state);
    applied(*state, add_dictionary("fhir", 1, 1024));
    applied(*state, policy_apply("ada", NO_GRACE RULE(129)));
    assert_true(put_record(*state, "p"));
}

static void test_a_pending_policy_gets_no_substitute(void **state)
{
    applied(*state, policy_init("cluster.administrators[0]=ada cluster.administrators[1]=bob"));
    applied(*state, add_dictionary("fhir", 1, 1024));
    applied(*state,
            policy_apply("ada",
                         "cluster.administrators[0]=ada cluster.administrators[1]=bob " RULE(1)));
    applied(*state, remove_dictionary(1));
    applied(*state, add_dictionary("fhir", 1, 2048));
    apply_fails(*state, policy_decide("bob", 1, true), SR_API_DICTIONARY_MISSING);
}

static void test_only_one_incremental_backup_has_a_new_dictionary(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, policy_init(""));
    int64_t added = applied(fixture, put_text("k", ""));
    applied(fixture, add_dictionary("fhir", 1, 1024));
    for (int64_t since = added; since <= added + 1; since++) {
        struct sr_incremental_reader *reader = NULL;
        struct sr_snapshot_chunk chunk;
        struct sr_incremental_header header;
        struct sr_err err = {0};
        applied(fixture, put_text("k", ""));
        fixture_flush(fixture);
        fixture_ok(sr_incremental_reader_open(fixture->store,
                                              (struct sr_incremental_bounds){.since = since},
                                              &reader, &err),
                   &err);
        fixture_ok(sr_incremental_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_incremental_header_unpack(chunk.data, &header, &err), &err);
        assert_int_equal(header.dictionaries.size > 0, since == added);
        sr_incremental_reader_close(reader);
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
        subjects_test(test_every_reader_has_the_dictionary),
        subjects_test(test_no_policy_makes_a_value_unreadable),
        subjects_test(test_only_removing_a_dictionary_from_the_policy_does_not_wait),
        subjects_test(test_a_dictionary_follows_an_incompressible_value),
        subjects_test(test_dictionaries_are_validated_and_limited),
        subjects_test(test_a_dictionary_that_a_policy_has_named_is_permanent),
        subjects_test(test_a_removal_frees_the_space_but_not_the_version),
        subjects_test(test_a_pending_policy_gets_no_substitute),
        subjects_test(test_only_one_incremental_backup_has_a_new_dictionary),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
