/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests conversion between messages and JSON: round trips of every API message with random content,
 * and handwritten edge cases.
 */
#include "tests/unit/cmocka.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/json/reader.h"
#include "proto/from_json.h"
#include "proto/lease.pb-c.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/rpc.pb-c.h"
#include "proto/to_json.h"
#include "proto/watch.pb-c.h"

#define ROUNDS 200

static struct sr_bytes bytes_of(const struct sr_buf *buf)
{
    return (struct sr_bytes){buf->data, buf->size};
}

/* ---- Round trips ---- */

static void put_varint(struct sr_buf *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        sr_buf_append_u8(out, (uint8_t)(value | 0x80));
    }
    sr_buf_append_u8(out, (uint8_t)value);
}

static uint64_t random_number(void)
{
    static const uint64_t edges[] = {0,
                                     1,
                                     127,
                                     128,
                                     (UINT64_C(1) << 53) + 1,
                                     INT64_MAX,
                                     (uint64_t)INT64_MIN,
                                     UINT64_MAX,
                                     UINT64_MAX - 1};
    size_t which = (size_t)rand() % 12;
    return which < 9 ? edges[which] : (uint64_t)rand() << 33 ^ (uint64_t)rand();
}

static void put_random(struct sr_buf *out, const ProtobufCMessageDescriptor *type, unsigned depth);

static void put_random_field(struct sr_buf *out, const ProtobufCFieldDescriptor *field,
                             unsigned depth)
{
    static const char *const texts[] = {"", "a", "q\"\\/\n\t\x7f", "\xc3\xa9\xe2\x82\xac",
                                        "\xf0\x9f\x94\x92"};
    const char *text = texts[rand() % 5];
    struct sr_buf content = {0};
    const ProtobufCEnumDescriptor *choices = field->descriptor;
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        put_random(&content, field->descriptor, depth + 1);
        break;
    case PROTOBUF_C_TYPE_STRING:
        sr_buf_append(&content, text, strlen(text));
        break;
    case PROTOBUF_C_TYPE_BYTES:
        for (int left = rand() % 9; left > 0; left--) {
            sr_buf_append_u8(&content, (uint8_t)rand());
        }
        break;
    case PROTOBUF_C_TYPE_FIXED64:
        put_varint(out, (uint64_t)field->id << 3 | 1);
        sr_buf_append_u64(out, random_number());
        return;
    default:
        put_varint(out, (uint64_t)field->id << 3);
        put_varint(out, field->type == PROTOBUF_C_TYPE_BOOL ? (uint64_t)(rand() % 2)
                        : field->type == PROTOBUF_C_TYPE_ENUM
                            ? (uint64_t)choices->values[(unsigned)rand() % choices->n_values].value
                        : field->type == PROTOBUF_C_TYPE_UINT32 ? (uint32_t)random_number()
                                                                : random_number());
        return;
    }
    put_varint(out, (uint64_t)field->id << 3 | 2);
    put_varint(out, content.size);
    sr_buf_append(out, content.data, content.size);
    sr_buf_close(&content);
}

static void put_random(struct sr_buf *out, const ProtobufCMessageDescriptor *type, unsigned depth)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        int count = depth > 4                                   ? 0
                    : field->label == PROTOBUF_C_LABEL_REPEATED ? rand() % 4
                                                                : rand() % 2;
        while (count-- > 0) {
            put_random_field(out, field, depth);
        }
    }
}

/* Returns the message as protobuf-c packs it. */
static struct sr_buf canonical(const ProtobufCMessageDescriptor *type, const struct sr_buf *packed)
{
    struct sr_buf out = {0};
    struct sr_arena arena;
    struct sr_err err = {0};
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    ProtobufCMessage *message = sr_message_unpack(type, &arena, packed->data, packed->size, &err);
    assert_string_equal(err.text, "");
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, sr_buf_extend(&out, size));
    sr_arena_close(&arena);
    return out;
}

static void check_round_trip(const ProtobufCMessageDescriptor *type)
{
    struct sr_buf random = {0};
    struct sr_buf json = {0};
    struct sr_buf back = {0};
    struct sr_err err = {0};
    put_random(&random, type, 0);
    struct sr_buf before = canonical(type, &random);
    sr_to_json(type, bytes_of(&before), &json);
    if (sr_from_json(type, bytes_of(&json), SR_JSON_LENIENT, &back, &err) != SR_OK) {
        fail_msg("%s: %s: %.*s", type->name, err.text, (int)json.size, (char *)json.data);
    }
    struct sr_buf after = canonical(type, &back);
    if (!sr_bytes_equal(bytes_of(&before), bytes_of(&after))) {
        fail_msg("%s: %.*s", type->name, (int)json.size, (char *)json.data);
    }
    sr_buf_close(&random);
    sr_buf_close(&json);
    sr_buf_close(&back);
    sr_buf_close(&before);
    sr_buf_close(&after);
}

static void all_api_messages_round_trip(void **state)
{
    (void)state;
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        for (unsigned round = 0; round < ROUNDS; round++) {
            check_round_trip(sr_methods[i].request);
            check_round_trip(sr_methods[i].response);
        }
    }
}

/* ---- Writing ---- */

static void assert_json(const ProtobufCMessage *message, const char *expected)
{
    struct sr_buf packed = {0};
    struct sr_buf json = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, sr_buf_extend(&packed, size));
    sr_to_json(message->descriptor, bytes_of(&packed), &json);
    sr_buf_append_u8(&json, 0);
    assert_string_equal((char *)json.data, expected);
    sr_buf_close(&packed);
    sr_buf_close(&json);
}

static void defaults_are_left_out(void **state)
{
    (void)state;
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    assert_json(&response.base, "{}");
    response.header = &header;
    assert_json(&response.base, "{\"header\":{}}");
    header.cluster_id = UINT64_MAX;
    header.revision = INT64_MIN;
    response.more = true;
    assert_json(&response.base, "{\"header\":{\"cluster_id\":\"18446744073709551615\","
                                "\"revision\":\"-9223372036854775808\"},\"more\":true}");
}

static void names_and_enums_are_those_of_etcd(void **state)
{
    (void)state;
    Etcdserverpb__LeaseTimeToLiveResponse lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    ProtobufCBinaryData keys[] = {{3, (uint8_t *)"foo"}, {1, (uint8_t *)"\xff"}};
    lease.id = 77;
    lease.ttl = -1;
    lease.grantedttl = 60;
    lease.keys = keys;
    lease.n_keys = 2;
    assert_json(&lease.base, "{\"ID\":\"77\",\"TTL\":\"-1\",\"grantedTTL\":\"60\","
                             "\"keys\":[\"Zm9v\",\"/w==\"]}");
    Mvccpb__Event event = MVCCPB__EVENT__INIT;
    event.type = MVCCPB__EVENT__EVENT_TYPE__DELETE;
    assert_json(&event.base, "{\"type\":\"DELETE\"}");
}

static void a_large_message_is_written_in_chunks(void **state)
{
    (void)state;
    struct sr_buf random = {0};
    struct sr_buf whole = {0};
    struct sr_buf pieces = {0};
    struct sr_to_json writer;
    for (unsigned i = 0; i < 50; i++) {
        put_random(&random, &etcdserverpb__txn_response__descriptor, 0);
    }
    struct sr_buf packed = canonical(&etcdserverpb__txn_response__descriptor, &random);
    sr_to_json(&etcdserverpb__txn_response__descriptor, bytes_of(&packed), &whole);
    sr_to_json_begin(&writer, &etcdserverpb__txn_response__descriptor, bytes_of(&packed));
    unsigned count = 1;
    for (; sr_to_json_next(&writer, 10, &pieces); count++) {
    }
    assert_true(count > 50);
    assert_true(sr_bytes_equal(bytes_of(&whole), bytes_of(&pieces)));
    sr_to_json_close(&writer);
    sr_buf_close(&random);
    sr_buf_close(&packed);
    sr_buf_close(&whole);
    sr_buf_close(&pieces);
}

/* ---- Reading ---- */

static const ProtobufCMessage *read_message(const ProtobufCMessageDescriptor *type,
                                            struct sr_arena *arena, const char *json)
{
    struct sr_buf packed = {0};
    struct sr_err err = {0};
    if (sr_from_json(type, sr_bytes_of(json), SR_JSON_LENIENT, &packed, &err) != SR_OK) {
        fail_msg("%s: %s", json, err.text);
    }
    const ProtobufCMessage *message =
        sr_message_unpack(type, arena, packed.data, packed.size, &err);
    assert_non_null(message);
    sr_buf_close(&packed);
    return message;
}

static void accepts_all_spellings_of_names_and_numbers(void **state)
{
    struct sr_arena arena;
    (void)state;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    const Etcdserverpb__PutRequest *put = (const void *)read_message(
        &etcdserverpb__put_request__descriptor, &arena,
        " {\"key\": \"/+8=\", \"lease\" : 3614880349289148761, \"prevKv\":true, \"value\":\"YQ==\","
        " \"unknown\": [{\"a\": [1.5e3, null, \"\\u00e9\"]}, {}, []], \"ignore_value\": null} "
        "rest");
    assert_int_equal(put->key.len, 2);
    assert_memory_equal(put->key.data, "\xff\xef", 2);
    assert_int_equal(put->value.len, 1);
    assert_true(put->lease == INT64_C(3614880349289148761));
    assert_true(put->prev_kv);
    const Etcdserverpb__RangeRequest *range = (const void *)read_message(
        &etcdserverpb__range_request__descriptor, &arena,
        "{\"rangeEnd\":\"YQ==\",\"sort_order\":\"DESCEND\",\"sort_target\":2,\"limit\":\"-5\"}");
    assert_int_equal(range->range_end.len, 1);
    assert_int_equal(range->sort_order, 2);
    assert_int_equal(range->sort_target, 2);
    assert_int_equal(range->limit, -5);
    const Etcdserverpb__LeaseGrantRequest *grant = (const void *)read_message(
        &etcdserverpb__lease_grant_request__descriptor, &arena, "{\"ttl\":5,\"id\":78,\"TTL\":9}");
    assert_int_equal(grant->ttl, 9);
    assert_int_equal(grant->id, 0);
    const Etcdserverpb__MemberRemoveRequest *member = (const void *)read_message(
        &etcdserverpb__member_remove_request__descriptor, &arena, "{\"ID\":18446744073709551615}");
    assert_true(member->id == UINT64_MAX);
    (void)read_message(&etcdserverpb__put_request__descriptor, &arena, "");
    (void)read_message(&etcdserverpb__put_request__descriptor, &arena, " null ");
    sr_arena_close(&arena);
}

static void errors_name_the_field_and_cause(void **state)
{
    (void)state;
    static const struct {
        const char *json;
        const char *error;
    } cases[] = {
        {"{\"key\":5}", "key: a string is expected"},
        {"{\"key\":\"a\"}", "key: not base64"},
        {"{\"key\":\"YQ\"}", "key: not base64"},
        {"{\"key\":\"_-8=\"}", "key: not base64"},
        {"{\"key\":\"YQ=\"}", "key: not base64"},
        {"{\"key\":\"Y Q=\"}", "key: not base64"},
        {"{\"lease\":1.0}", "lease: not an integer in the field's range"},
        {"{\"lease\":1e0}", "lease: not an integer in the field's range"},
        {"{\"lease\":\"\"}", "lease: not an integer in the field's range"},
        {"{\"lease\":\"-\"}", "lease: not an integer in the field's range"},
        {"{\"lease\":9223372036854775808}", "lease: not an integer in the field's range"},
        {"{\"lease\":-9223372036854775809}", "lease: not an integer in the field's range"},
        {"{\"lease\":99999999999999999999999}", "lease: not an integer in the field's range"},
        {"{\"lease\":true}", "lease: a number is expected"},
        {"{\"prev_kv\":\"true\"}", "prev_kv: true or false is expected"},
        {"{\"prev_kv\":true,\"prevKv\":true}",
         "prev_kv: duplicate field, or conflicts with another field of its oneof"},
        {"{\"key\":99999999999999999999}", "key: a string is expected"},
        {"{\"lease\":1e308}", "lease: not an integer in the field's range"},
        {"{\"lease\":1e999}", "invalid JSON: number too large, at byte 14"},
        {"{\"lease\":1,\"lease\":1}", "invalid JSON: duplicate key, at byte 18"},
        {"5", "an object is expected"},
        {"[]", "an object is expected"},
        {"{\"lease\":01}", "invalid JSON: syntax error, at byte 10"},
        {"{\"key\":\"YQ==\",}", "invalid JSON: syntax error, at byte 15"},
        {"{\"key\":\"YQ==\"", "invalid JSON: unexpected end of input, at byte 13"},
        {"{\"key\":\"YQ==\"]", "invalid JSON: syntax error, at byte 14"},
        {"{\"key\" \"YQ==\"}", "invalid JSON: syntax error, at byte 13"},
        {"{\"key\":\"YQ==", "invalid JSON: unexpected end of input, at byte 12"},
        {"{\"x\":\"\xff\"}", "invalid JSON: invalid UTF-8 in a string, at byte 6"},
        {"{\"x\":\"\xed\xa0\x80\"}", "invalid JSON: invalid UTF-8 in a string, at byte 6"},
        {"{\"x\":\"\n\"}", "invalid JSON: syntax error, at byte 6"},
        {"{\"x\":\"\\ud800\"}", "invalid JSON: syntax error, at byte 13"},
        {"{\"x\":\"\\q\"}", "invalid JSON: syntax error, at byte 8"},
        {"{\"x\":nul}", "invalid JSON: syntax error, at byte 8"},
        {"{\"x\":}", "invalid JSON: syntax error, at byte 6"},
        {"{\"x\":[1}", "invalid JSON: syntax error, at byte 8"},
        {"{", "invalid JSON: unexpected end of input, at byte 1"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct sr_buf out = {0};
        struct sr_err err = {0};
        sr_buf_append(&out, "kept", 4);
        assert_int_equal(sr_from_json(&etcdserverpb__put_request__descriptor,
                                      sr_bytes_of(cases[i].json), SR_JSON_LENIENT, &out, &err),
                         SR_INVALID);
        assert_string_equal(err.text, cases[i].error);
        assert_int_equal(out.size, 4);
        sr_buf_close(&out);
    }
}

static void assert_txn_error(const char *json, const char *expected)
{
    struct sr_buf out = {0};
    struct sr_err err = {0};
    assert_int_equal(sr_from_json(&etcdserverpb__txn_request__descriptor, sr_bytes_of(json),
                                  SR_JSON_LENIENT, &out, &err),
                     SR_INVALID);
    assert_string_equal(err.text, expected);
    sr_buf_close(&out);
}

static void a_nested_field_has_its_path(void **state)
{
    (void)state;
    assert_txn_error("{\"success\":[{\"request_put\":{\"key\":\"!\"}}]}",
                     "success: request_put: key: not base64");
    assert_txn_error("{\"compare\":[{\"target\":\"NONE\"}]}", "compare: target: unknown enum name");
    assert_txn_error(
        "{\"compare\":[{\"version\":1,\"mod_revision\":1}]}",
        "compare: mod_revision: duplicate field, or conflicts with another field of its oneof");
    assert_txn_error("{\"success\":{}}", "success: an array is expected");
}

/* Parses as a transaction: @head, @count copies of @open, @count copies of @close, and @tail. */
static int read_repeated(const char *head, const char *open, const char *close, size_t count,
                         const char *tail, struct sr_err *err)
{
    struct sr_buf json = {0};
    struct sr_buf out = {0};
    sr_buf_append(&json, head, strlen(head));
    for (size_t i = 0; i < 2 * count; i++) {
        sr_buf_append(&json, i < count ? open : close, strlen(i < count ? open : close));
    }
    sr_buf_append(&json, tail, strlen(tail));
    int status = sr_from_json(&etcdserverpb__txn_request__descriptor,
                              (struct sr_bytes){json.data, json.size}, SR_JSON_LENIENT, &out, err);
    sr_buf_close(&json);
    sr_buf_close(&out);
    return status;
}

static void depth_and_memory_are_bounded(void **state)
{
    (void)state;
    struct sr_err err = {0};
    static const char inner[] = "\"success\":[{\"request_txn\":{";
    size_t most = (SR_MESSAGE_DEPTH_MAX - 1) / 2;
    assert_int_equal(read_repeated("{", inner, "}}]", most, "}", &err), SR_OK);
    assert_int_equal(read_repeated("{", inner, "}}]", most + 1, "}", &err), SR_INVALID);
    assert_non_null(strstr(err.text, "request_txn: nested deeper than 300 levels"));
    assert_int_equal(read_repeated("{\"x\":[", "{},", "", 150000, "0]}", &err), SR_INVALID);
    assert_string_equal(err.text, "the JSON has too many values");
    assert_int_equal(read_repeated("{\"compare\":[{\"value\":\"", "AAAA", "",
                                   SR_MESSAGE_BYTES_MAX / 3, "\"}]}", &err),
                     SR_OK);
}

static void nul_bytes_are_rejected(void **state)
{
    (void)state;
    struct sr_buf out = {0};
    struct sr_err err = {0};
    assert_int_equal(sr_from_json(&etcdserverpb__member_add_request__descriptor,
                                  sr_bytes_of("{\"peerURLs\":[\"\",\"a\\u0000b\"]}"),
                                  SR_JSON_LENIENT, &out, &err),
                     SR_INVALID);
    assert_string_equal(err.text, "peerURLs: contains a NUL byte");
    static const uint8_t raw[] = "{\"lease\":1\0}"; /* NUL is also rejected outside strings */
    assert_int_equal(sr_from_json(&etcdserverpb__put_request__descriptor,
                                  (struct sr_bytes){raw, sizeof(raw) - 1}, SR_JSON_LENIENT, &out,
                                  &err),
                     SR_INVALID);
    sr_buf_close(&out);
}

static void the_scanner_finds_values_in_partial_input(void **state)
{
    (void)state;
    static const char text[] = " {\"a\":\"}\\\"]\",\"b\":[{}]} \n[1]x";
    static const size_t ends[] = {22, 5, 1};
    struct sr_json_scan scan = {0};
    size_t begin = 0;
    size_t found = 0;
    for (size_t end = 1; end <= strlen(text); end++) {
        size_t size =
            sr_json_scan(&scan, (struct sr_bytes){(const uint8_t *)text + begin, end - begin});
        if (size > 0) {
            assert_int_equal(size, ends[found]);
            found++;
            begin += size;
        }
    }
    assert_int_equal(found, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_api_messages_round_trip),
        cmocka_unit_test(defaults_are_left_out),
        cmocka_unit_test(names_and_enums_are_those_of_etcd),
        cmocka_unit_test(a_large_message_is_written_in_chunks),
        cmocka_unit_test(accepts_all_spellings_of_names_and_numbers),
        cmocka_unit_test(errors_name_the_field_and_cause),
        cmocka_unit_test(a_nested_field_has_its_path),
        cmocka_unit_test(depth_and_memory_are_bounded),
        cmocka_unit_test(nul_bytes_are_rejected),
        cmocka_unit_test(the_scanner_finds_values_in_partial_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
