/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how memory budgets scale with the available memory.
 */
#include "tests/unit/cmocka.h"

#include "proto/budgets.h"
#include "proto/limits.h"

#define MIB (UINT64_C(1) << 20)

static size_t budget_at(uint64_t memory_bytes, enum sr_budget budget)
{
    sr_budgets_set_memory(memory_bytes);
    return sr_budget(budget);
}

static void only_small_nodes_have_lower_budgets(void **state)
{
    (void)state;
    for (enum sr_budget budget = 0; budget < SR_BUDGET_COUNT; budget++) {
        size_t full = budget_at(0, budget);
        assert_int_equal(budget_at(3700 * MIB, budget), full); /* a machine with 4 GiB */
        assert_int_equal(sr_budget_cap(budget, 8 * full), 8 * full);
        assert_in_range(budget_at(256 * MIB, budget), 1, full / 2);
        assert_int_equal(budget_at(1, budget), budget_at(256 * MIB, budget));
        size_t small = budget == SR_BUDGET_CLIENT_LOOPS ? 1 : 16; /* fits even the least memory */
        assert_int_equal(sr_budget_cap(budget, small), small);
    }
}

static void the_largest_request_always_fits(void **state)
{
    (void)state;
    for (uint64_t memory = 128 * MIB; memory <= 4096 * MIB; memory += 128 * MIB) {
        sr_budgets_set_memory(memory);
        assert_true(sr_budget(SR_BUDGET_SERVED) >= (size_t)SR_BATCH_BYTES_MAX);
        assert_true(sr_budget(SR_BUDGET_SERVED) < sr_budget(SR_BUDGET_PROPOSALS));
        assert_true(sr_budget(SR_BUDGET_APPLY) >= (size_t)SR_BATCH_BYTES_MAX);
        assert_true(sr_budget(SR_BUDGET_PEER_WRITES) >= (size_t)SR_PEER_FRAME_BYTES_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_small_nodes_have_lower_budgets),
        cmocka_unit_test(the_largest_request_always_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
