/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests shared messages: their lifetime, their copies, and malformed input.
 */
#include "tests/unit/cmocka.h"

#include "proto/cluster.pb-c.h"
#include "proto/shared.h"

static void a_copy_is_deep_and_lives_until_its_last_reference(void **state)
{
    (void)state;
    Strongroom__MemberInfo member = STRONGROOM__MEMBER_INFO__INIT;
    Strongroom__Membership original = STRONGROOM__MEMBERSHIP__INIT;
    member.id = 7;
    original.members = (Strongroom__MemberInfo *[]){&member};
    original.n_members = 1;
    Strongroom__Membership *first = sr_shared_copy(&original.base);
    first->members[0]->id++;
    SR_SHARED const Strongroom__Membership *second = sr_shared_ref(first);
    sr_shared_unref(first);
    assert_int_equal(second->members[0]->id, 8);
    assert_int_equal(member.id, 7);
}

static void unknown_fields_are_kept_unless_they_are_malformed(void **state)
{
    (void)state;
    static const uint8_t field_1000[] = {0xc0, 0x3e, 1};
    const ProtobufCMessageDescriptor *type = &strongroom__membership__descriptor;
    SR_SHARED const ProtobufCMessage *message =
        sr_shared_unpack(type, (struct sr_bytes){field_1000, 3});
    SR_SHARED const ProtobufCMessage *copy = sr_shared_copy(message);
    assert_int_equal(copy->n_unknown_fields, 1);
    assert_null(sr_shared_unpack(type, (struct sr_bytes){field_1000, 2}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_is_deep_and_lives_until_its_last_reference),
        cmocka_unit_test(unknown_fields_are_kept_unless_they_are_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
