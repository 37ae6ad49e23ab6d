/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the subject table with a model under random changes, and tests its incremental growth.
 */
#include "tests/unit/cmocka.h"

#include <stdio.h>
#include <stdlib.h>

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
    sr_subjects_use(table, &subject, 1);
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

static void rows_are_found_before_and_after_the_larger_index_takes_over(void **state)
{
    (void)state;
    struct sr_subjects *table = growing();
    for (uint64_t next = 4097, removed = 0; next < 5500; next++) {
        add(table, next);
        if (next % 3 == 0) { /* some are in the larger index already */
            sr_subjects_remove(table, sr_subjects_info(table, subject_of(removed++ * 5, 1).id).row);
        }
        for (uint64_t i = 0; next % 50 == 0 && i <= next; i++) {
            assert_int_equal(state_of(table, i, 1),
                             i % 5 == 0 && i / 5 < removed ? SR_SUBJECT_NEW : SR_SUBJECT_KNOWN);
        }
    }
    assert_null(table->larger.slots);
    sr_subjects_free(table);
}

enum { SUBJECTS = SR_SUBJECT_PAGE_ROWS * 7 / 6 }; /* the second page comes and goes */

static struct {
    char prefix[16];
    struct sr_subject subject; /* epoch 0: it has no key */
    uint8_t key[SR_KEY_BYTES];
    uint64_t deadline_ms; /* 0: it is visible */
} model[SUBJECTS];

static void change(struct sr_subjects *table, size_t i, int kind)
{
    struct sr_subject *subject = &model[i].subject;
    struct sr_subject_info info = sr_subjects_info(table, subject->id);
    if (kind == 0 && subject->epoch == 0) {
        subject->epoch = table->secrets->head.subject.epoch;
        assert_int_equal(sr_subjects_find(table, subject, model[i].key), SR_SUBJECT_NEW);
        sr_subjects_use(table, subject, 1);
    } else if (kind == 1) {
        assert_int_equal(sr_subjects_erase(table, subject->id, random_bytes, 1),
                         subject->epoch != 0);
        assert_int_equal(sr_subjects_find(table, subject, NULL), SR_SUBJECT_ERASED);
        model[i].deadline_ms = subject->epoch = 0;
    } else if (kind == 2 && info.row != SR_NO_ROW && !info.is_hidden) {
        sr_subjects_remove(table, info.row);
        subject->epoch = 0;
    } else if (kind > 2) {
        model[i].deadline_ms = kind == 3 ? 0 : table->point.version;
        struct sr_hidden_subject hidden = {.prefix = sr_bytes_of(model[i].prefix),
                                           .requester = "x",
                                           .reason = "a request",
                                           .deadline_ms = model[i].deadline_ms};
        sr_subjects_hide(table, subject->id, kind == 3 ? NULL : &hidden, 1);
    }
}

static void assert_like_model(struct sr_subjects *table)
{
    struct sr_bytes previous = sr_bytes_of("a");
    uint64_t first_ms = UINT64_MAX;
    uint64_t keys = 0;
    for (size_t i = 0; i < SUBJECTS; i++) {
        uint8_t key[SR_KEY_BYTES];
        if (model[i].subject.epoch != 0) {
            assert_int_equal(sr_subjects_find(table, &model[i].subject, key), SR_SUBJECT_KNOWN);
            assert_memory_equal(key, model[i].key, sizeof(key));
            keys++;
        }
        const struct sr_hidden_subject *hidden =
            sr_hidden_set_find(table->hidden, sr_bytes_of(model[i].prefix));
        assert_int_equal(hidden != NULL ? hidden->deadline_ms : 0, model[i].deadline_ms);
        if (hidden != NULL) {
            assert_ptr_equal(sr_hidden_set_after(table->hidden, previous), hidden);
            previous = hidden->prefix;
            first_ms = hidden->deadline_ms < first_ms ? hidden->deadline_ms : first_ms;
        }
    }
    assert_int_equal(sr_hidden_set_summary(table->hidden).first_due->deadline_ms, first_ms);
    assert_int_equal(sr_subjects_count(table), keys);
}

static struct sr_buf pack_all(struct sr_subjects *table, struct sr_subjects_point point)
{
    struct sr_buf packed = {0};
    for (uint32_t part = 0; part <= sr_subjects_pages(point); part++) {
        assert_int_equal(sr_subjects_pack(table, point, part, &packed, NULL), SR_OK);
    }
    return packed;
}

static void random_changes_match_a_model_and_leave_a_pinned_point_intact(void **state)
{
    (void)state;
    unsigned seed = 1;
    struct sr_subjects *table = sr_subjects_new();
    struct sr_subject_cipher *cipher = sr_subject_cipher_new(table);
    sr_subjects_advance(table, random_bytes);
    for (size_t i = 0; i < SUBJECTS; i++) {
        (void)snprintf(model[i].prefix, sizeof(model[i].prefix), "p/%05zu/", i);
        model[i].subject = sr_subject_named(cipher, sr_bytes_of(model[i].prefix));
        change(table, i, 0);
    }
    sr_subject_cipher_free(cipher);
    for (int round = 0; round < 30; round++) {
        struct sr_subjects_pin pin;
        struct sr_subjects_point point = table->point;
        SR_AUTO(sr_buf_close) struct sr_buf before = pack_all(table, point);
        sr_subjects_pin(table, &pin);
        for (int i = 0; i < 1000; i++) {
            int drawn = rand_r(&seed);
            change(table, (size_t)drawn / 5 % SUBJECTS, drawn % 5);
        }
        sr_subjects_destroy(table, table->point);
        SR_AUTO(sr_buf_close) struct sr_buf again = pack_all(table, point);
        assert_true(sr_bytes_equal(sr_buf_bytes(&before), sr_buf_bytes(&again)));
        sr_subjects_unpin(&pin);
        assert_int_equal(sr_subjects_pack(table, point, 1, &again, NULL), SR_REJECTED);
        assert_like_model(table);
        point = table->point;
        SR_AUTO(sr_buf_close) struct sr_buf after = pack_all(table, point);
        if (round % 3 == 0) {
            sr_subjects_free(table);
            table = sr_subjects_new();
            assert_int_equal(sr_subjects_unpack(table, point, sr_buf_bytes(&after), NULL), SR_OK);
        }
    }
    sr_subjects_free(table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(growth_moves_only_a_few_at_once),
        cmocka_unit_test(random_changes_match_a_model_and_leave_a_pinned_point_intact),
        cmocka_unit_test(rows_are_found_before_and_after_the_larger_index_takes_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
