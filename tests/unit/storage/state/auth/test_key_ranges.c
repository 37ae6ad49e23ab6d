/* SPDX-License-Identifier: Apache-2.0
 *
 * Joined ranges against a model. Its keys are short words of three letters, of which one is 0. They
 * and the successors of the longest cut all keys there can be into cells, and each range that is
 * drawn consists of whole cells.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "base/alloc.h"
#include "storage/state/auth/key_ranges.h"

#define LENGTH_MAX 3
#define CELLS_MAX  128

/* Where cells begin, in order. Each ends where the next one begins, and the last one has no end. */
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

static uint32_t draw(size_t below)
{
    static uint64_t seed = 88172645463325252;
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return (uint32_t)((seed >> 33) % below);
}

/* A range as a client names it, and its cells: from @first up to, and without, @last. */
struct drawn {
    struct sr_bytes key;
    struct sr_bytes range_end;
    size_t first;
    size_t last;
};

static struct drawn draw_range(void)
{
    static const uint8_t zero[] = {0};
    struct drawn drawn = {0};
    do {
        drawn.first = draw(cell_count);
        drawn.key = cells[drawn.first];
    } while (drawn.key.size > LENGTH_MAX);
    uint32_t kind = draw(8);
    if (kind == 0) {
        drawn.range_end = (struct sr_bytes){zero, 1};
        drawn.last = cell_count;
    } else if (kind < 4 || drawn.first + 1 == cell_count) {
        drawn.last = drawn.first + 1;
    } else {
        drawn.last = drawn.first + 1 + draw(cell_count - drawn.first - 1);
        drawn.range_end = cells[drawn.last];
    }
    return drawn;
}

static void joined_ranges_have_the_keys_of_all(void **state)
{
    (void)state;
    enum { ROUNDS = 20000, RANGES = 6, QUESTIONS = 20 };
    size_t contained = 0;
    make_cells();
    for (int round = 0; round < ROUNDS; round++) {
        struct sr_key_range list[RANGES];
        uint8_t successors[RANGES][LENGTH_MAX + 1];
        bool model[CELLS_MAX] = {false};
        struct sr_key_ranges ranges = {.list = list, .count = 1 + draw(RANGES)};
        for (size_t i = 0; i < ranges.count; i++) {
            struct drawn drawn = draw_range();
            list[i] = sr_key_range_of(drawn.key, drawn.range_end, successors[i]);
            memset(model + drawn.first, true, drawn.last - drawn.first);
        }
        sr_key_ranges_join(&ranges);
        for (size_t i = 1; i < ranges.count; i++) {
            assert_true(sr_bytes_compare(list[i - 1].end, list[i].begin) < 0);
        }
        for (size_t i = 0; i < QUESTIONS; i++) {
            struct drawn drawn = draw_range();
            struct sr_key_range asked = sr_key_range_of(drawn.key, drawn.range_end, NULL);
            bool expected = memchr(model + drawn.first, false, drawn.last - drawn.first) == NULL;
            assert_int_equal(sr_key_ranges_contain(&ranges, &asked), expected);
            contained += expected;
        }
    }
    assert_in_range(contained, ROUNDS, (size_t)ROUNDS * QUESTIONS / 2); /* both were seen */
}

static struct sr_key_range between(const char *begin, const char *end, uint8_t *successor)
{
    return sr_key_range_of(sr_bytes_of(begin), sr_bytes_of(end), successor);
}

static void neighbours_count_as_one(void **state)
{
    (void)state;
    uint8_t successor[4];
    struct sr_key_range list[] = {between("c", "e", NULL), between("a", "c", NULL),
                                  between("e", "", successor), between("x", "y", NULL)};
    struct sr_key_ranges ranges = {.list = list, .count = 4};
    sr_key_ranges_join(&ranges);
    assert_int_equal(ranges.count, 2);
    struct sr_key_range asked = between("a", "e", NULL);
    assert_true(sr_key_ranges_contain(&ranges, &asked));
    asked = between("e", "", NULL);
    assert_true(sr_key_ranges_contain(&ranges, &asked));
    asked = between("a", "f", NULL);
    assert_false(sr_key_ranges_contain(&ranges, &asked));
    asked = between("d", "b", NULL); /* no keys; the first one counts */
    assert_true(sr_key_ranges_contain(&ranges, &asked));
    asked = between("f", "b", NULL);
    assert_false(sr_key_ranges_contain(&ranges, &asked));
}

static void nothing_has_nothing(void **state)
{
    (void)state;
    struct sr_key_ranges ranges = {0};
    struct sr_key_range asked = between("a", "", NULL);
    sr_key_ranges_join(&ranges);
    assert_false(sr_key_ranges_contain(&ranges, &asked));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(joined_ranges_have_the_keys_of_all),
        cmocka_unit_test(neighbours_count_as_one),
        cmocka_unit_test(nothing_has_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
