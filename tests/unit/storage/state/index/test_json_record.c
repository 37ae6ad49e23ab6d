/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the scanner of records with Jansson: at its limits, and on mutations from a fixed seed.
 */
#include <stdlib.h>

#include "tests/unit/cmocka.h"

#include "tests/json_check.h"

#define MUTANTS       20000
#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))

static const char *const records[] = {
    "{\"a\":[{\"a\":\"x\",\"b\":\"9434765919\"},{\"a\":\"y\",\"b\":1.0},7],\"b\":[null,\"z\",{}]}",
    ("{\"\\u0061\":\"\\\"\\\\\\/\\b\\f\\n\\r\\t\",\"b\":\"\\u0000\\u00e4\\u20AC\\ud83d\\ude00 "
     "end\"}"),
    "{\"ä\":\"a longer text with € and 😀 in it\",\"b\":[\"ß\",\"\"]}",
    "{\"a\":[0,-0,9223372036854775807,-9223372036854775808,9007199254740993]}",
    "{\"a\":[-0.0,1.5E+3,1e-400,1.7976931348623157e308],\"b\":[[18446744073709551616]]}",
    "\xef\xbb\xbf {\n\t\"a\" : [ true , false , [ ] ] ,\r\n \"b\" : { \"a\" : null } }",
    ("{\"q\":0,\"b\":1,\"p\":2,\"c\":3,\"o\":4,\"d\":5,\"n\":6,\"e\":7,\"m\":8,\"f\":9,\"l\":0,"
     "\"g\":1,\"k\":2,\"h\":3,\"j\":4,\"i\":5,\"a\":6}"),
};

static const char *const fragments[] = {"\"",
                                        "\\",
                                        ",",
                                        ":",
                                        "[",
                                        "]",
                                        "{",
                                        "}",
                                        " ",
                                        "\f",
                                        "-",
                                        "+",
                                        ".",
                                        "e",
                                        "0",
                                        "1",
                                        "9",
                                        "a",
                                        "b",
                                        "d",
                                        "null",
                                        "\"a\":1,",
                                        "\\u0061",
                                        "\\u0000",
                                        "\\ud800",
                                        "\\udc00",
                                        "\xc0\x80",
                                        "\xe0\x9f\xbf",
                                        "\xed\xa0\x80",
                                        "\xf0\x8f\xbf\xbf",
                                        "\xf4\x90\x80\x80",
                                        "99999999999999999999"};

static size_t below(unsigned short seed[3], size_t limit)
{
    return (size_t)nrand48(seed) % limit;
}

/* Replaces up to two bytes with a fragment, any byte, or nothing. */
static void mutate(struct sr_buf *text, unsigned short seed[3])
{
    SR_AUTO(sr_buf_close) struct sr_buf old = SR_TAKE(*text);
    size_t begin = below(seed, old.size + 1);
    size_t end = begin + below(seed, 3);
    size_t choice = below(seed, 4);
    sr_buf_append(text, old.data, begin);
    if (choice == 0) {
        sr_buf_append_u8(text, (uint8_t)below(seed, 256));
    } else if (choice > 1) {
        sr_buf_append_text(text, fragments[below(seed, LENGTH(fragments))]);
    }
    if (end < old.size) {
        sr_buf_append(text, old.data + end, old.size - end);
    }
}

static void mutants_have_the_same_results(void **state)
{
    (void)state;
    unsigned short seed[3] = {1, 2, 3};
    size_t valid = 0;
    for (size_t i = 0; i < MUTANTS; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf text = {0};
        sr_buf_append_text(&text, records[i % LENGTH(records)]);
        do {
            mutate(&text, seed);
        } while (below(seed, 3) == 0);
        valid += compare_with_jansson(sr_buf_bytes(&text));
    }
    assert_in_range(valid, MUTANTS / 10, MUTANTS / 2); /* both outcomes are well covered */
}

static void only_a_whole_record_is_valid(void **state)
{
    (void)state;
    for (size_t i = 0; i < LENGTH(records); i++) {
        struct sr_bytes whole = sr_bytes_of(records[i]);
        for (size_t size = 0; size <= whole.size + 1; size++) { /* the last includes the NUL */
            assert_int_equal(compare_with_jansson((struct sr_bytes){whole.data, size}),
                             size == whole.size);
        }
    }
}

/* Compares a record with @arrays nested arrays, of which the innermost has @commas. No text has
 * more values for its size, so this also tests the capacity of the scanner's table. */
static bool compare_nested(size_t arrays, size_t commas, bool is_closed)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, "{\"\":");
    memset(sr_buf_extend(&text, arrays), '[', arrays);
    for (size_t i = 0; i < commas; i++) {
        sr_buf_append_text(&text, "1,");
    }
    if (is_closed) {
        sr_buf_append_u8(&text, '1');
        memset(sr_buf_extend(&text, arrays), ']', arrays);
        sr_buf_append_u8(&text, '}');
    }
    return compare_with_jansson(sr_buf_bytes(&text));
}

static void limits_are_exact(void **state)
{
    (void)state;
    assert_true(compare_nested(SR_JSON_RECORD_DEPTH_MAX - 1, 1000, true));
    assert_false(compare_nested(SR_JSON_RECORD_DEPTH_MAX - 1, 1000, false));
    assert_false(compare_nested(SR_JSON_RECORD_DEPTH_MAX, 0, true));
    assert_true(compare_nested(3, SR_JSON_RECORD_TOKENS_MAX - 4, true));
    assert_false(compare_nested(3, SR_JSON_RECORD_TOKENS_MAX - 3, true));
}

static void duplicates_are_found_in_objects_of_any_size(void **state)
{
    (void)state;
    for (unsigned count = 1; count < 40; count++) {
        for (unsigned last = 0; last <= count; last++) {
            SR_AUTO(sr_buf_close) struct sr_buf text = {0};
            for (unsigned i = 0; i <= count; i++) {
                char member[32];
                (void)snprintf(member, sizeof(member), "%c\"%u\":%u", i == 0 ? '{' : ',',
                               (i < count ? i : last) * 37 % 101, i);
                sr_buf_append_text(&text, member);
            }
            sr_buf_append_u8(&text, '}');
            assert_int_equal(compare_with_jansson(sr_buf_bytes(&text)), last == count);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mutants_have_the_same_results),
        cmocka_unit_test(only_a_whole_record_is_valid), cmocka_unit_test(limits_are_exact),
        cmocka_unit_test(duplicates_are_found_in_objects_of_any_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
