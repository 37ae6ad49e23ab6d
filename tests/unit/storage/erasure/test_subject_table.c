/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests incremental growth of the subject table: each subject keeps its newest row, and no step
 * does much work.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "storage/erasure/subject_impl.h"

static const uint8_t random_bytes[SR_KEY_BYTES] = {1};

static struct sr_subject subject_of(uint64_t number, uint32_t epoch)
{
    struct sr_subject subject = {.epoch = epoch};
    sr_put_u64(subject.id, number / 2 * UINT64_C(0x9e3779b97f4a7c15)); /* two share a slot */
    sr_put_u64(subject.id + 8, number % 4 == 1 ? UINT64_MAX : number); /* and some a tag, too */
    return subject;
}

static enum sr_subject_state state_of(struct sr_subjects *table, uint64_t number, uint32_t epoch)
{
    struct sr_subject subject = subject_of(number, epoch);
    return sr_subjects_find(table, &subject, NULL);
}

static void add(struct sr_subjects *table, uint64_t number)
{
    struct sr_subject subject = subject_of(number, table->point.epoch);
    assert_true(sr_subjects_add(table, &subject));
}

/* Returns a table with subjects 0 to 4096 in epoch 1. Adding the last one starts a larger index. */
static struct sr_subjects *growing(void)
{
    struct sr_subjects *table = sr_subjects_new();
    sr_subjects_advance(table, random_bytes);
    for (uint64_t i = 0; i <= 4096; i++) {
        add(table, i);
    }
    return table;
}

static void growth_moves_only_a_few_at_once(void **state)
{
    (void)state;
    struct sr_subjects *table = growing();
    assert_non_null(table->larger.slots);
    assert_in_range(table->larger_rows, 1, 16);
    sr_subjects_free(table);
}

static void the_newest_row_is_found_before_and_after_the_larger_index_takes_over(void **state)
{
    (void)state;
    struct sr_subjects *table = growing();
    const uint64_t again[] = {0, 4000}; /* one is in the larger index already */
    for (size_t i = 0; i < 2; i++) {
        assert_true(sr_subjects_erase(table, subject_of(again[i], 0).id, random_bytes));
    }
    add(table, again[0]);
    add(table, again[1]);
    for (uint64_t next = 4097; next < 4800; next++) {
        add(table, next);
        for (uint64_t i = 0; next % 50 == 0 && i <= next; i++) {
            bool is_again = i == again[0] || i == again[1];
            assert_int_equal(state_of(table, i, is_again || i > 4096 ? 3 : 1), SR_SUBJECT_KNOWN);
            assert_int_equal(state_of(table, i, 1) == SR_SUBJECT_ERASED, is_again);
        }
        assert_int_equal(state_of(table, next + 1, 3), SR_SUBJECT_NEW);
    }
    assert_null(table->larger.slots);
    sr_subjects_free(table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_moves_only_a_few_at_once),
        cmocka_unit_test(the_newest_row_is_found_before_and_after_the_larger_index_takes_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
