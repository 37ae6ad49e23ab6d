/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests arenas.
 */
#include "tests/unit/cmocka.h"

#include <stdbool.h>
#include <string.h>

#include "base/alloc.h"
#include "tests/wrap.h"

static bool fails_next;

WRAP(void *, malloc, (size_t size))
{
    return SR_TAKE(fails_next) ? NULL : __real_malloc(size);
}

static void arena_allocations_are_aligned_and_limited(void **state)
{
    (void)state;
    struct sr_arena arena;
    sr_arena_init(&arena, 100000);
    size_t taken = 0;
    for (size_t size = 1; size < 5000; size += 37) {
        uint8_t *piece = sr_arena_alloc(&arena, size);
        if (piece == NULL) {
            break;
        }
        assert_int_equal((uintptr_t)piece % 16, 0);
        memset(piece, 0xab, size);
        taken += size;
    }
    assert_true(taken > 80000);
    assert_null(sr_arena_alloc(&arena, 100001));
    sr_arena_reset(&arena);
    assert_int_equal(arena.used_bytes, 0);
    assert_non_null(sr_arena_alloc(&arena, 90000));
    sr_arena_close(&arena);
}

static void an_arena_survives_a_failed_block(void **state)
{
    (void)state;
    struct sr_arena arena;
    sr_arena_init(&arena, 1 << 20);
    fails_next = true;
    assert_null(sr_arena_alloc(&arena, 100));
    assert_false(fails_next);
    assert_non_null(sr_arena_alloc(&arena, 100));
    sr_arena_close(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(arena_allocations_are_aligned_and_limited),
        cmocka_unit_test(an_arena_survives_a_failed_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
