/* SPDX-License-Identifier: Apache-2.0
 *
 * Corrupts each value in the database file in turn. A read must return the correct data or fail the
 * store, and compaction must not silently remove a corrupt record.
 */
#include "storage/state/state.h"
#include "tests/unit/storage/corruption.h"

/* Writes the file with byte @offset changed in every copy of @target. NULL writes it unchanged. */
static void write_corrupted(const struct target *target, size_t offset)
{
    uint8_t *copy = sr_memdup(file_bytes, file_size);
    uint8_t *at = copy;
    size_t found = 0;

    while (target != NULL && (at = memmem(at, file_size - (size_t)(at - copy), target->bytes,
                                          target->size)) != NULL) {
        at[offset] ^= (uint8_t)(1 + fixture_random(&seed) % 255);
        at++;
        found++;
    }
    assert_true(target == NULL || found > 0);
    write_bytes(copy, file_size);
    sr_free(copy);
}

static int set_up(void **state)
{
    (void)state;
    return set_up_with(true);
}

/* Leaves the index incomplete, so that opening the store rebuilds the index buffer from the
 * records. */
static int set_up_index_buffer(void **state)
{
    (void)state;
    return set_up_with(false);
}

static int tear_down(void **state)
{
    (void)state;
    fixture_close(&fixture);
    sr_free(file_bytes);
    return 0;
}

static void every_corrupt_value_is_detected(void **state)
{
    (void)state;
    write_corrupted(NULL, 0);
    assert_true(check_all());
    for (size_t i = 0; i < target_count; i++) {
        /* Corrupt the last byte (part of a tag, a salt's key number, or a fragment), then random
         * ones. */
        for (int round = 0; round < 3; round++) {
            size_t size = targets[i].size;
            size_t offset = round == 0 ? size - 1 : fixture_random(&seed) % size;
            write_corrupted(&targets[i], offset);
            if (check_all()) {
                print_error("%s: byte %zu of %zu was not noticed\n", targets[i].table, offset,
                            size);
                fail();
            }
        }
    }
}

/* Exchange two values of one size, in old copies of their pages too. */
static void swap(const struct target *a, const struct target *b)
{
    uint8_t *end = file_bytes + file_size;
    size_t found = 0;

    for (uint8_t *at = file_bytes; at + a->size <= end; at++) {
        bool is_a = memcmp(at, a->bytes, a->size) == 0;
        if (!is_a && memcmp(at, b->bytes, b->size) != 0) {
            continue;
        }
        memcpy(at, is_a ? b->bytes : a->bytes, a->size);
        found++;
    }
    assert_true(found >= 2);
}

/* Two swapped headers or records are authentic, but not for the rows that they are in. */
static void swapped_values_are_detected(void **state)
{
    struct target *before = NULL;
    size_t swaps = 0;

    (void)state;
    for (size_t i = 0; i < target_count; i++) {
        struct target *target = &targets[i];
        if (before == NULL || target->size != before->size ||
            strcmp(target->table, before->table) != 0 || strcmp(target->table, "meta") == 0) {
            before = target;
            continue;
        }
        swap(before, target);
        write_corrupted(NULL, 0);
        assert_false(check_all());
        swap(before, target);
        before = NULL;
        swaps++;
    }
    assert_true(swaps > 10);
}

static void compaction_stops_at_corruption(void **state)
{
    size_t found = 0;

    (void)state;
    for (size_t i = 0; i < target_count; i++) {
        struct sr_err err = {0};
        if (strcmp(targets[i].table, "idx") != 0) {
            continue;
        }
        write_corrupted(NULL, 0);
        fixture_open(&fixture); /* corrupt the file after opening it */
        write_corrupted(&targets[i], targets[i].size / 2);
        fixture_compact(&fixture, REVISIONS);
        assert_true(sr_store_freeze(fixture.store, true));
        assert_int_equal(sr_store_flush(fixture.store, &err), SR_CORRUPT);
        assert_int_equal(sr_store_failure(fixture.store, &err), SR_CORRUPT);
        assert_int_equal(sr_store_durable_index(fixture.store), durable_index);
        sr_store_close(fixture.store);
        fixture.store = NULL;
        found++;
    }
    assert_int_equal(found, REVISIONS - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_corrupt_value_is_detected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(every_corrupt_value_is_detected, set_up_index_buffer,
                                        tear_down),
        cmocka_unit_test_setup_teardown(swapped_values_are_detected, set_up_index_buffer,
                                        tear_down),
        cmocka_unit_test_setup_teardown(swapped_values_are_detected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compaction_stops_at_corruption, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
