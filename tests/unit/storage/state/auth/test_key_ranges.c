/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares merged key ranges with a model. Keys have up to three letters from an alphabet of three,
 * one of which is NUL. These keys and the successors of the longest ones divide the key space into
 * cells, and each random range consists of complete cells.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "base/alloc.h"
#include "storage/state/auth/key_ranges.h"

#define LENGTH_MAX 3
#define CELLS_MAX  128

/* The start of each cell, in order. A cell ends where the next starts; the last is unbounded. */
static struct sr_bytes cells[CELLS_MAX];
static size_t cell_count;

static void add_cell(struct sr_bytes begin)
{
    size_t at = cell_count++;
    assert_true(cell_count <= CELLS_MAX);
    for (; at > 0 && sr_bytes_compare(cells[at - 1], begin) > 0; at--) {
        cells[at] = cells[at - 1];
    }
    cells[at] = begin;
}

static void make_cells(void)
{
    static uint8_t words[CELLS_MAX][LENGTH_MAX + 1];
    static const uint8_t letters[] = {0, 'a', 'b'};
    size_t count = 1;
    cell_count = 0;
    for (size_t length = 1; length <= LENGTH_MAX; length++) {
        count *= sizeof(letters);
        for (size_t i = 0; i < count; i++) {
            uint8_t *word = words[cell_count];
            for (size_t k = 0, rest = i; k < length; k++, rest /= sizeof(letters)) {
                word[k] = letters[rest % sizeof(letters)];
            }
            add_cell((struct sr_bytes){word, length});
            if (length == LENGTH_MAX) {
                uint8_t *successor = memcpy(words[cell_count], word, length); /* with a 0 */
                add_cell((struct sr_bytes){successor, length + 1});
            }
        }
    }
}

static uint32_t random_below(size_t below)
{
    static uint64_t seed = 88172645463325252;
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return (uint32_t)((seed >> 33) % below);
}

/* A range as a client specifies it, and its cells [first, last). */
struct sample {
    struct sr_bytes key;
    struct sr_bytes range_end;
    size_t first;
    size_t last;
};

static struct sample random_range(void)
{
    static const uint8_t zero[] = {0};
    struct sample sample = {0};
    do {
        sample.first = random_below(cell_count);
        sample.key = cells[sample.first];
    } while (sample.key.size > LENGTH_MAX);
    uint32_t kind = random_below(8);
    if (kind == 0) {
        sample.range_end = (struct sr_bytes){zero, 1};
        sample.last = cell_count;
    } else if (kind < 4 || sample.first + 1 == cell_count) {
        sample.last = sample.first + 1;
    } else {
        sample.last = sample.first + 1 + random_below(cell_count - sample.first - 1);
        sample.range_end = cells[sample.last];
    }
    return sample;
}

static void merged_ranges_match_the_model(void **state)
{
    (void)state;
    enum { ROUNDS = 20000, RANGES = 6, QUERIES = 20 };
    size_t contained = 0;
    make_cells();
    for (int round = 0; round < ROUNDS; round++) {
        struct sr_key_range list[RANGES];
        uint8_t successors[RANGES][LENGTH_MAX + 1];
        bool model[CELLS_MAX] = {false};
        struct sr_key_ranges ranges = {.list = list, .count = 1 + random_below(RANGES)};
        for (size_t i = 0; i < ranges.count; i++) {
            struct sample sample = random_range();
            list[i] = sr_key_range_of(sample.key, sample.range_end, successors[i]);
            memset(model + sample.first, true, sample.last - sample.first);
        }
        sr_key_ranges_join(&ranges);
        for (size_t i = 1; i < ranges.count; i++) {
            assert_true(sr_bytes_compare(list[i - 1].end, list[i].begin) < 0);
        }
        for (size_t i = 0; i < QUERIES; i++) {
            struct sample sample = random_range();
            struct sr_key_range query = sr_key_range_of(sample.key, sample.range_end, NULL);
            bool expected = memchr(model + sample.first, false, sample.last - sample.first) == NULL;
            assert_int_equal(sr_key_ranges_contain(&ranges, &query), expected);
            contained += expected;
        }
    }
    assert_in_range(contained, ROUNDS, (size_t)ROUNDS * QUERIES / 2); /* both results occurred */
}

static struct sr_key_range between(const char *begin, const char *end, uint8_t *successor)
{
    return sr_key_range_of(sr_bytes_of(begin), sr_bytes_of(end), successor);
}

static void adjacent_ranges_are_merged(void **state)
{
    (void)state;
    uint8_t successor[4];
    struct sr_key_range list[] = {between("c", "e", NULL), between("a", "c", NULL),
                                  between("e", "", successor), between("x", "y", NULL)};
    struct sr_key_ranges ranges = {.list = list, .count = 4};
    sr_key_ranges_join(&ranges);
    assert_int_equal(ranges.count, 2);
    struct sr_key_range query = between("a", "e", NULL);
    assert_true(sr_key_ranges_contain(&ranges, &query));
    query = between("e", "", NULL);
    assert_true(sr_key_ranges_contain(&ranges, &query));
    query = between("a", "f", NULL);
    assert_false(sr_key_ranges_contain(&ranges, &query));
    query = between("d", "b", NULL); /* an empty range is checked by its start key */
    assert_true(sr_key_ranges_contain(&ranges, &query));
    query = between("f", "b", NULL);
    assert_false(sr_key_ranges_contain(&ranges, &query));
}

static void an_empty_set_contains_no_key(void **state)
{
    (void)state;
    struct sr_key_ranges ranges = {0};
    struct sr_key_range query = between("a", "", NULL);
    sr_key_ranges_join(&ranges);
    assert_false(sr_key_ranges_contain(&ranges, &query));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(merged_ranges_match_the_model),
        cmocka_unit_test(adjacent_ranges_are_merged),
        cmocka_unit_test(an_empty_set_contains_no_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
