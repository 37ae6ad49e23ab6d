/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the JSON writer.
 */
#include "base/json/stream.h"

#include "tests/unit/cmocka.h"

#include "base/json/object.h"
#include "base/utf8.h"

static void values_are_separated(void **state)
{
    struct sr_buf out = {0};
    struct sr_json json = {.out = &out};
    (void)state;
    sr_json_begin(&json, NULL, '{');
    sr_json_number(&json, "a", UINT64_MAX);
    sr_json_integer(&json, "b", -1);
    sr_json_begin(&json, "c", '[');
    sr_json_bool(&json, NULL, true);
    sr_json_bool(&json, NULL, false);
    sr_json_end(&json, ']');
    sr_json_begin(&json, "d", '{');
    sr_json_end(&json, '}');
    sr_json_text(&json, "e", "");
    sr_json_end(&json, '}');
    sr_buf_append_u8(&out, 0);
    assert_string_equal(
        (const char *)out.data,
        "{\"a\":18446744073709551615,\"b\":-1,\"c\":[true,false],\"d\":{},\"e\":\"\"}");
    sr_buf_close(&out);
}

static void strings_are_escaped_and_valid_utf8(void **state)
{
    struct sr_buf out = {0};
    struct sr_json json = {.out = &out};
    (void)state;
    sr_json_text(&json, NULL, "a\"b\\c\nd\x7f\xc3\xa4\xff\xe2\x82");
    sr_buf_append_u8(&out, 0);
    assert_string_equal((const char *)out.data, "\"a\\\"b\\\\c\\u000ad\\u007f\xc3\xa4???\"");
    sr_buf_close(&out);
}

static void objects_accept_any_value(void **state)
{
    struct sr_buf out = {0};
    json_t *object = json_object();
    (void)state;
    sr_json_set_id(object, "id", 0xab);
    sr_json_set_id(object, "none", 0);
    sr_json_set_number(object, "large", UINT64_MAX);
    sr_json_set_text(object, "text",
                     "\xc3\xa4 \xed\xa0\x80 \xc3"); /* valid, surrogate, truncated */
    sr_json_dump(object, &out);
    sr_buf_append_u8(&out, 0);
    assert_string_equal((const char *)out.data,
                        "{\"id\":\"00000000000000ab\",\"none\":null,"
                        "\"large\":9223372036854775807,\"text\":\"\xc3\xa4 ??? ?\"}");
    sr_buf_close(&out);
}

static void expect_same_as_tree(struct sr_bytes value)
{
    SR_AUTO(sr_buf_close) struct sr_buf expected = {0};
    SR_AUTO(sr_buf_close) struct sr_buf out = {0};
    struct sr_json json = {.out = &out};
    sr_json_dump(sr_json_set_bytes(sr_json_set_bytes(json_object(), "a", value), "b", value),
                 &expected);
    sr_json_begin(&json, NULL, '{');
    sr_json_text_or_base64(&json, "a", value);
    sr_json_text_or_base64(&json, "b", value);
    sr_json_end(&json, '}');
    assert_true(sr_bytes_equal(sr_buf_bytes(&out), sr_buf_bytes(&expected)));
}

static void bytes_are_streamed_as_jansson_prints_them(void **state)
{
    (void)state;
    /* The first two bytes decide whether a sequence is UTF-8, if it has enough further ones. */
    for (unsigned pair = 0; pair <= UINT16_MAX; pair++) {
        const uint8_t bytes[] = {(uint8_t)(pair >> 8), (uint8_t)pair, 0x80, 0xbf};
        for (size_t size = pair % 256 == 0 ? 0 : 2; size <= (pair < 0xe000 ? 2u : 4u); size++) {
            expect_same_as_tree((struct sr_bytes){bytes, size});
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_are_separated),
                                       cmocka_unit_test(objects_accept_any_value),
                                       cmocka_unit_test(bytes_are_streamed_as_jansson_prints_them),
                                       cmocka_unit_test(strings_are_escaped_and_valid_utf8)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
