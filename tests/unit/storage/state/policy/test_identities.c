/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that apply enforces bindings and revocations by name, whatever a lagging node has proposed,
 * and that a thief gains nothing by revoking the other administrator.
 */
#include "proto/author.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/control/values.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define ZEROS "00000000000000000000000000000000"
#define UNBOUND                                                                                    \
    "cluster.administrators[0]=ada cluster.administrators[1]=bob erasure.subjects[0]=p/*/ "        \
    "erasure.grace_period=1s"
#define BOUND UNBOUND " cluster.public_keys[0]=bob=sha256:" ZEROS ZEROS

static Strongroom__Command *revocation(const char *actor, const char *name)
{
    Strongroom__Command *command =
        policy_command(actor, STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE_IDENTITY);
    command->policy->revoke_identity = commands_alloc(sizeof(Strongroom__V1__IdentityRequest));
    strongroom__v1__identity_request__init(command->policy->revoke_identity);
    command->policy->revoke_identity->name = (char *)data_of(name).data;
    return command;
}

static Strongroom__Command *reinstatement(const char *actor, const char *name)
{
    Strongroom__Command *command = revocation(actor, name);
    command->policy->change_case = STRONGROOM__V1__POLICY_CHANGE__CHANGE_REINSTATE_IDENTITY;
    return command;
}

static void rejected(struct fixture *fixture, const Strongroom__Command *command,
                     enum sr_api_error error)
{
    assert_int_equal(apply(fixture, command)->error, error);
}

static void wait_for_grace_period(struct fixture *fixture)
{
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(1000));
}

static void a_bound_name_needs_its_key(void **state)
{
    uint8_t fingerprint[SR_KEY_FINGERPRINT_BYTES] = {1};
    applied(*state, policy_apply("ada", UNBOUND));
    Strongroom__Command *confirm = policy_decide("bob", 1, true);
    confirm->key_fingerprint = (ProtobufCBinaryData){sizeof(fingerprint), fingerprint};
    rejected(*state, confirm, SR_API_KEY_NOT_BOUND);
    fingerprint[0] = 0;
    applied(*state, confirm);
    rejected(*state, policy_apply("ada", BOUND "0"), SR_API_POLICY_INVALID);
}

static void nothing_comes_due_while_all_administrators_are_revoked(void **state)
{
    applied(*state, revocation("ada", "bob"));
    applied(*state, policy_apply("ada", UNBOUND));
    applied(*state, erase("p/1/"));
    rejected(*state, revocation("ada", "ada"), SR_API_LAST_ADMINISTRATOR);
    rejected(*state, policy_decide("bob", 1, true), SR_API_ADMINISTRATOR_REVOKED);
    rejected(*state, revocation("bob", "app"), SR_API_ADMINISTRATOR_REVOKED);
    applied(*state, revocation("bob", "ada"));
    rejected(*state, reinstatement("ada", "ada"), SR_API_ADMINISTRATOR_REVOKED);
    wait_for_grace_period(*state);
    rejected(*state, destroy("p/1/"), SR_API_ERASURE_NOT_DUE);
    SR_SHARED const Strongroom__V1__PolicyState *policy =
        sr_store_policy(((struct fixture *)*state)->store);
    assert_int_equal(policy->version, 1);
    assert_int_equal(policy->n_pending, 0);
}

static void a_full_list_does_not_protect_an_administrator(void **state)
{
    for (int i = 0; i < SR_REVOKED_BY_ONE_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", i);
        applied(*state, revocation("ada", name));
    }
    rejected(*state, revocation("ada", "app"), SR_API_TOO_MANY_REVOKED);
    rejected(*state, revocation("ada", ""), SR_API_IDENTITY_INVALID);
    applied(*state, revocation("bob", "app"));
    applied(*state, revocation("bob", "ada"));
}

static void the_author_of_an_action_that_comes_due_is_its_requester(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    applied(fixture, revocation("ada", "app"));
    applied(fixture, reinstatement("bob", "app"));
    wait_for_grace_period(fixture);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf rows = {0};
    fixture_flush(fixture);
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    fixture_ok(sr_control_read(view, 0, &rows, &err), &err);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index index = sr_control_index_of(sr_buf_bytes(&rows));
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(REVOKED_IDENTITY), sr_bytes_of("app"), id);
    const struct sr_control_row *row = sr_control_index_find(&index, id);
    assert_true(row != NULL && row->value.size == 0 &&
                sr_bytes_equal(row->author, sr_bytes_of("bob")));
}

static void a_truncated_author_still_includes_its_certificate(void **state)
{
    (void)state;
    char certificate[SR_ACTOR_BYTES_MAX + 1] = {0};
    char author[SR_AUTHOR_CHARS];
    memset(certificate, 'c', SR_ACTOR_BYTES_MAX);
    Strongroom__Caller caller = {.user = sr_unconst("a via b"), .password_revision = 1};
    sr_author_of(certificate, &caller, author);
    assert_true(sr_author_includes(author, certificate) && sr_author_includes(author, caller.user));
    assert_false(sr_author_includes(author, "c"));
}

static int start(void **state)
{
    commands_setup(state);
    applied(*state, policy_init(BOUND));
    return 0;
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, start, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_bound_name_needs_its_key),
        TEST(nothing_comes_due_while_all_administrators_are_revoked),
        TEST(a_full_list_does_not_protect_an_administrator),
        TEST(the_author_of_an_action_that_comes_due_is_its_requester),
        TEST(a_truncated_author_still_includes_its_certificate),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
