/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the list of storage that has received subject keys.
 */
#include "storage/state/erasure/key_copies.h"
#include "tests/unit/storage/commands.h"

static void test_a_full_list_keeps_waiting_for_its_oldest_entries(void **unused)
{
    (void)unused;
    static char reason[] = "shredded";
    Strongroom__ErasureState state = STRONGROOM__ERASURE_STATE__INIT;
    struct sr_key_copies space;
    struct sr_key_holders holders = {0};
    sr_key_copies_edit(&state, &space);
    for (uint64_t id = 1; id <= SR_KEY_COPIES_MAX + 5; id++) {
        sr_key_copies_add(&state, STRONGROOM__KEY_COPY__KIND__MEMBER, id)->destroyed =
            id == 3 ? 7 : 9;
    }
    for (uint64_t id = 1; id <= SR_KEY_COPIES_MAX + 5; id++) {
        Strongroom__ErasureWiped wiped = {.id = id, .reason = reason};
        assert_int_equal(sr_key_copies_remove(&state, &holders, &wiped),
                         id <= 6 ? SR_API_NOT_A_FORMER_HOLDER : SR_API_NONE);
    }
    assert_int_equal(state.n_copies, 1);
    assert_int_equal(state.copies[0]->kind, STRONGROOM__KEY_COPY__KIND__OTHERS);
    assert_int_equal(state.copies[0]->destroyed, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_full_list_keeps_waiting_for_its_oldest_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
