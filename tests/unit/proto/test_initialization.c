/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the build clears every member of a oneof (base/zero_initialization.cmake). The first
 * member of a ControlValue is a boolean, which is smaller than the pointers after it.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "proto/control.pb-c.h"

static void the_generated_function_clears_a_oneof(void **state)
{
    (void)state;
    Strongroom__ControlValue value;
    memset(&value, 0xff, sizeof(value));
    strongroom__control_value__init(&value);
    assert_null(value.user);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_generated_function_clears_a_oneof),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
