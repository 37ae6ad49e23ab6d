/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that executing the declarations of a policy takes a bounded amount of memory.
 */
#include "storage/state/users/reconcile.h"
#include "tests/unit/storage/commands.h"

/* One copy of the list for each insertion would exceed SR_APPLY_UNPACK_BYTES_MAX. */
static void many_insertions_into_a_long_list_fit_in_memory(void **state)
{
    enum { EXISTING = 100000, DECLARED = 1000 };
    static char names[EXISTING + DECLARED][8];
    static Strongroom__Role existing[EXISTING];
    static Strongroom__Role *list[EXISTING];
    static struct sr_declared_role roles[DECLARED];
    (void)state;
    for (unsigned i = 0; i < EXISTING + DECLARED; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "%06u", i);
        if (i < EXISTING) {
            strongroom__role__init(&existing[i]);
            existing[i].name = names[i];
            list[i] = &existing[i];
        } else {
            roles[i - EXISTING].name = names[i];
        }
    }
    Strongroom__AuthState users = STRONGROOM__AUTH_STATE__INIT;
    users.roles = list;
    users.n_roles = EXISTING;
    const struct sr_declared_access declared = {.roles = roles, .roles_count = DECLARED};
    SR_AUTO(sr_access_changes_close) struct sr_access_changes changes;
    sr_access_changes_open(&changes, &users, &(struct sr_policy){.access = sr_unconst(&declared)});
    for (size_t i = 0; i < changes.count; i++) {
        assert_int_equal(sr_access_changes_execute(&changes, i, &users, NULL), SR_API_NONE);
    }
    assert_int_equal(users.n_roles, EXISTING + DECLARED);
    for (size_t i = 0; i < users.n_roles; i++) {
        assert_string_equal(users.roles[i]->name, names[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_insertions_into_a_long_list_fit_in_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
