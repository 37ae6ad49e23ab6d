/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the properties of the merge of control rows on random lists. These have few IDs and stamps,
 * so that conflicts and equal stamps are common.
 */
#include "storage/mvcc/control/rows.h"
#include "tests/unit/storage/store_fixture.h"

#define ROUNDS 2000
#define IDS    6

static void append_random_rows(uint64_t *seed, struct sr_buf *out)
{
    static const char *const values[] = {"", "a", "b"};
    for (uint64_t count = fixture_random(seed) % 8; count > 0; count--) {
        struct sr_control_row row = {.id = {1, (uint8_t)(fixture_random(seed) % IDS)}};
        row.stamp.generation = fixture_random(seed) % 2;
        row.stamp.start_ms = fixture_random(seed) % 2;
        row.stamp.cluster_id = fixture_random(seed) % 2;
        row.stamp.index = fixture_random(seed) % 2;
        row.time_ms = fixture_random(seed) % 2;
        row.value = sr_bytes_of(values[fixture_random(seed) % 3]);
        sr_control_row_pack(&row, out);
    }
}

static struct sr_buf merge_of(const struct sr_buf *first, const struct sr_buf *second)
{
    struct sr_buf result = {0};
    sr_buf_append(&result, first->data, first->size);
    sr_buf_append(&result, second->data, second->size);
    sr_control_merge(&result);
    return result;
}

static void assert_same(const struct sr_buf *a, const struct sr_buf *b)
{
    assert_true(sr_bytes_equal(sr_buf_bytes(a), sr_buf_bytes(b)));
}

#define LIST SR_AUTO(sr_buf_close) struct sr_buf

static void the_order_of_the_sources_does_not_matter(void **state)
{
    (void)state;
    uint64_t seed = 1;
    for (int round = 0; round < ROUNDS; round++) {
        LIST a = {0};
        LIST b = {0};
        LIST c = {0};
        append_random_rows(&seed, &a);
        append_random_rows(&seed, &b);
        append_random_rows(&seed, &c);
        LIST ab = merge_of(&a, &b);
        LIST ba = merge_of(&b, &a);
        assert_same(&ab, &ba);
        LIST bc = merge_of(&b, &c);
        LIST ab_c = merge_of(&ab, &c);
        LIST a_bc = merge_of(&a, &bc);
        assert_same(&ab_c, &a_bc);
        LIST again = merge_of(&ab, &b);
        assert_same(&again, &ab);
    }
}

static void no_row_has_a_higher_stamp_than_the_merged_one(void **state)
{
    (void)state;
    uint64_t seed = 2;
    for (int round = 0; round < ROUNDS; round++) {
        LIST all = {0};
        append_random_rows(&seed, &all);
        LIST merged = merge_of(&all, &(struct sr_buf){0});
        SR_AUTO(sr_control_index_close)
        struct sr_control_index index = sr_control_index_of(sr_buf_bytes(&merged));
        struct sr_reader reader = sr_reader_of(all.data, all.size);
        for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
            const struct sr_control_row *winner = sr_control_index_find(&index, row.id);
            assert_non_null(winner);
            assert_true(sr_control_stamp_compare(winner->stamp, row.stamp) >= 0);
        }
    }
}

static void the_newer_rows_are_all_that_a_merge_needs(void **state)
{
    (void)state;
    uint64_t seed = 3;
    for (int round = 0; round < ROUNDS; round++) {
        LIST own = {0};
        LIST other = {0};
        LIST newer = {0};
        LIST left = {0};
        append_random_rows(&seed, &own);
        append_random_rows(&seed, &other);
        sr_control_merge(&own);
        sr_control_merge(&other);
        sr_control_newer(sr_buf_bytes(&own), sr_buf_bytes(&other), &newer);
        LIST expected = merge_of(&own, &other);
        LIST actual = merge_of(&own, &newer);
        assert_same(&actual, &expected);
        sr_control_newer(sr_buf_bytes(&actual), sr_buf_bytes(&other), &left);
        assert_int_equal(left.size, 0);
    }
}

static void a_generation_precedes_its_log_index(void **state)
{
    (void)state;
    const struct sr_control_stamp ascending[] = {
        {1, 9, 9, 9}, {2, 0, 9, 9}, {2, 1, 0, 9}, {2, 1, 1, 0}, {2, 1, 1, 1}};
    for (size_t i = 1; i < sizeof(ascending) / sizeof(ascending[0]); i++) {
        assert_true(sr_control_stamp_compare(ascending[i - 1], ascending[i]) < 0);
    }
}

static void a_truncated_row_is_rejected(void **state)
{
    (void)state;
    struct sr_control_row row = {.author = sr_bytes_of("ada"), .value = sr_bytes_of("value")};
    LIST list = {0};
    sr_control_row_pack(&row, &list);
    size_t size = list.size;
    for (size_t cut = 1; cut < size; cut++) {
        struct sr_reader reader = sr_reader_of(list.data, cut);
        assert_false(sr_control_row_read(&reader, &row));
        assert_true(reader.failed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_of_the_sources_does_not_matter),
        cmocka_unit_test(no_row_has_a_higher_stamp_than_the_merged_one),
        cmocka_unit_test(the_newer_rows_are_all_that_a_merge_needs),
        cmocka_unit_test(a_generation_precedes_its_log_index),
        cmocka_unit_test(a_truncated_row_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
