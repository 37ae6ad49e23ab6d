/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which changes of the policy weaken it, and that apply makes those wait whatever a node has
 * proposed.
 */
#include "storage/policy/diff.h"
#include "storage/policy/patterns.h"
#include "storage/state/audit/audit.h"
#include "storage/state/subject/erasure.h"
#include "tests/unit/storage/audit_commands.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define ADMINS           "cluster.administrators[0]=ada cluster.administrators[1]=bob "
#define BASE             ADMINS "erasure.subjects[0]=p/*/ erasure.grace_period=1s "
#define STRONG           BASE "audit.enabled=true"
#define WEAK             BASE

#define RETAINED(period) "storage.retention[0].keys=p/ storage.retention[0].period=" period

static enum sr_policy_order order_of(const char *from, const char *to)
{
    struct sr_policy policies[2];
    struct sr_err err = {0};
    for (int i = 0; i < 2; i++) {
        const Strongroom__V1__PolicyApplyRequest *request = policy_settings(i == 0 ? from : to);
        fixture_ok(sr_policy_unpack(request->settings, request->n_settings, &policies[i], &err),
                   &err);
    }
    enum sr_policy_order order = sr_policy_compare(&policies[0], &policies[1], NULL, NULL);
    sr_policy_close(&policies[0]);
    sr_policy_close(&policies[1]);
    return order;
}

static int check_claims(const char *from, const char *to)
{
    struct sr_policy policies[2];
    struct sr_err err = {0};
    for (int i = 0; i < 2; i++) {
        const Strongroom__V1__PolicyApplyRequest *request = policy_settings(i == 0 ? from : to);
        fixture_ok(sr_policy_unpack(request->settings, request->n_settings, &policies[i], &err),
                   &err);
    }
    int status = sr_policy_check_claims(&policies[1], &policies[0], &err);
    sr_policy_close(&policies[0]);
    sr_policy_close(&policies[1]);
    return status;
}

#define BRACED_SUBJECTS  "erasure.subjects[0]={eu}/p/*/ "
#define BRACED_RETENTION "storage.retention[0].keys={eu}/p/ storage.retention[0].period=1d "

static void only_the_braces_of_the_current_policy_may_stay(void **state)
{
    (void)state;
    const char *current = BRACED_SUBJECTS BRACED_RETENTION;
    assert_int_equal(check_claims(current, BRACED_SUBJECTS BRACED_RETENTION ADMINS), SR_OK);
    assert_int_equal(check_claims(current, BRACED_SUBJECTS "erasure.subjects[1]={us}/p/*/"),
                     SR_INVALID);
    assert_int_equal(check_claims(BRACED_SUBJECTS, current), SR_INVALID);
    assert_int_equal(check_claims(BRACED_RETENTION, current), SR_INVALID);
}

static void each_setting_has_a_weaker_direction(void **state)
{
    static const char *const pairs[][2] = {
        /* stronger, weaker */
        {"auth.required=true", ""},
        {"auth.password_min_length=12", "auth.password_min_length=11"},
        {"storage.history_retention=0", "storage.history_retention=366d"},
        {"encryption.master_key.max_age=36500d", "encryption.master_key.max_age=0"},
        {"auth.required=true", "auth.required=true auth.client_certificates=optional"},
        {"", "storage.quota_bytes=1"},
        {"cluster.zone_failure_tolerance=2", ""},
        {"auth.password_min_classes=1", ""},
        {"storage.history_retention_revisions=9", "storage.history_retention_revisions=8"},
        {"", "audit.retention=1d"},
        {RETAINED("8y"), RETAINED("7y")},
        {"", "audit.budget_bytes=1"},
        {"", "client.max_request_bytes=65536"},
        {"audit.enabled=true audit.read_prefixes[0]=a audit.read_prefixes[1]=b",
         "audit.enabled=true audit.read_prefixes[0]=b"},
    };
    /* Each could stop the service, or cannot be undone. */
    static const char *const harmful[] = {"encryption.data_key.max_uses=1",
                                          "encryption.data_key.max_age=1s",
                                          "encryption.backup_secret.max_uses=1",
                                          "encryption.backup_secret.max_age=1s",
                                          "erasure.grace_period=365d",
                                          "erasure.subjects[0]=*/",
                                          "client.share_percent=1",
                                          "repair.max_per_day=0",
                                          "auth.token_max_age=1s",
                                          "auth.max_login_attempts=1",
                                          "auth.max_staleness=1s"};
    (void)state;
    for (size_t i = 0; i < sizeof(harmful) / sizeof(harmful[0]); i++) {
        assert_int_equal(order_of("", harmful[i]), SR_POLICY_WEAKER);
        assert_int_equal(order_of(harmful[i], ""), SR_POLICY_WEAKER);
    }
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        assert_int_equal(order_of(pairs[i][0], pairs[i][1]), SR_POLICY_WEAKER);
        assert_int_equal(order_of(pairs[i][1], pairs[i][0]), SR_POLICY_DIFFERENT);
    }
    /* A subject that no pattern covers is never due. */
    assert_int_equal(order_of("", RETAINED("1s")), SR_POLICY_WEAKER);
    /* Removing an administrator silences one who could cancel, and adding one could confirm. */
    assert_int_equal(order_of(ADMINS, "cluster.administrators[0]=ada"), SR_POLICY_WEAKER);
    assert_int_equal(order_of("cluster.administrators[0]=ada", ADMINS), SR_POLICY_WEAKER);
    assert_int_equal(order_of("", "storage.history_retention_revisions=9"), SR_POLICY_WEAKER);
    assert_int_equal(order_of("", "client.max_txn_ops=200"), SR_POLICY_DIFFERENT);
    assert_int_equal(order_of("", "erasure.grace_period=168h"), SR_POLICY_SAME);
    assert_int_equal(
        order_of(ADMINS, "cluster.administrators[0]=bob cluster.administrators[1]=ada"),
        SR_POLICY_SAME);
}

static void rejected(struct fixture *fixture, const Strongroom__Command *command,
                     enum sr_api_error error)
{
    assert_int_equal(apply(fixture, command)->error, error);
}

static void expect_state(struct fixture *fixture, uint64_t version, size_t pending, bool is_audited)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(fixture->store);
    SR_SHARED const Strongroom__V1__AuditState *audit = sr_store_audit(fixture->store);
    assert_int_equal(state->version, version);
    assert_int_equal(state->n_pending, pending);
    assert_int_equal(audit->policy->enabled, is_audited);
}

static int start(void **state)
{
    commands_setup(state);
    applied(*state, policy_init(STRONG));
    return 0;
}

static void only_the_first_initial_policy_applies(void **state)
{
    applied(*state, policy_init(WEAK));
    applied(*state, policy_apply("ada", STRONG));
    expect_state(*state, 1, 0, true);
}

static void a_weakening_waits_for_committed_time(void **state)
{
    applied(*state, policy_apply("ada", WEAK));
    applied(*state, policy_elapse(5000)); /* this time began before the request */
    applied(*state, policy_elapse(999));
    applied(*state, policy_apply("bob", WEAK)); /* a repetition restarts nothing */
    expect_state(*state, 1, 1, true);
    applied(*state, policy_elapse(1));
    expect_state(*state, 2, 0, false);
}

static void only_another_listed_administrator_confirms_what_was_reviewed(void **state)
{
    applied(*state, policy_apply("ada", WEAK));
    rejected(*state, policy_decide("ada", 1, true), SR_API_SECOND_APPROVER);
    rejected(*state, policy_decide("eve", 1, true), SR_API_NOT_ADMINISTRATOR);
    rejected(*state, policy_apply("eve", STRONG), SR_API_NOT_ADMINISTRATOR);
    applied(*state, policy_apply("ada", WEAK "cluster.administrators[2]=eve"));
    rejected(*state, policy_decide("bob", 1, true), SR_API_ACTION_NOT_PENDING);
    applied(*state, policy_decide("bob", 2, false));
    expect_state(*state, 1, 0, true);
    applied(*state, policy_apply("ada", WEAK));
    applied(*state, policy_decide("bob", 3, true));
    expect_state(*state, 2, 0, false);
}

static void a_later_policy_drops_the_pending_one(void **state)
{
    applied(*state, policy_apply("ada", WEAK));
    applied(*state, policy_apply("bob", STRONG " auth.password_min_length=9"));
    expect_state(*state, 2, 0, true);
}

static void an_invalid_policy_changes_nothing(void **state)
{
    applied(*state, policy_apply("ada", WEAK));
    rejected(*state, policy_apply("ada", STRONG " auth.password_min_length=999"),
             SR_API_POLICY_INVALID);
    rejected(*state, policy_apply("ada", STRONG " audit.read_prefixes[1]=a"),
             SR_API_POLICY_INVALID);
    rejected(*state, policy_apply("ada", STRONG " data_dir=/x"), SR_API_POLICY_INVALID);
    rejected(*state, policy_apply("ada", STRONG " audit.enabled=false"), SR_API_POLICY_INVALID);
    rejected(*state, policy_apply("ada", ADMINS "audit.enabled=true"),
             SR_API_POLICY_DROPS_SUBJECTS);
    expect_state(*state, 1, 1, true);
}

static void no_other_command_bypasses_the_policy(void **state)
{
    struct fixture *fixture = *state;
    rejected(fixture, configure("q/*/"), SR_API_POLICY_INVALID);
    applied(fixture, erase("p/1/")); /* the command has no grace period */
    rejected(fixture, elapse(5000), SR_API_POLICY_INVALID);
    rejected(fixture, destroy("p/1/"), SR_API_ERASURE_NOT_DUE);
    Strongroom__Command *confirm = erasure_step(STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM, "p/1/");
    confirm->erasure->confirm->requester = (char *)data_of("eve").data;
    rejected(fixture, confirm, SR_API_SECOND_APPROVER);
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(1000));
    applied(fixture, destroy("p/1/"));
}

static void apply_limits_the_operations_of_a_transaction(void **state)
{
    Etcdserverpb__TxnRequest *request = txn_request();
    for (int i = 0; i < 129; i++) {
        then(request, op_range(range_request("k", "")));
    }
    rejected(*state, txn(request), SR_API_TOO_MANY_OPS);
    applied(*state, policy_apply("ada", STRONG " client.max_txn_ops=129"));
    applied(*state, txn(request));
}

static void expect_revoked(struct fixture *fixture, size_t count, size_t at, uint64_t id)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(fixture->store);
    assert_int_equal(state->n_revoked, count);
    assert_int_equal(state->revoked[at], id);
}

static void revocations_are_a_bounded_set_that_only_nodes_extend(void **state)
{
    applied(*state, policy_revoke(NULL, 0, 3));
    applied(*state, policy_revoke(NULL, 1, 3));
    rejected(*state, policy_revoke("ada", 9, 1), SR_API_POLICY_INVALID);
    rejected(*state, policy_revoke(NULL, 9, SR_REVOKED_PER_COMMAND_MAX + 1), SR_API_POLICY_INVALID);
    applied(*state, policy_apply("ada", STRONG " auth.password_min_length=9"));
    expect_revoked(*state, 4, 0, 0);
    Strongroom__Command *late = policy_apply("ada", WEAK);
    late->revocation_id = 2;
    rejected(*state, late, SR_API_CERTIFICATE_REVOKED);
    uint64_t busy_ca = UINT64_C(1) << SR_REVOKED_ISSUER_SHIFT;
    for (uint64_t first = 0; first < SR_REVOKED_MAX; first += SR_REVOKED_PER_COMMAND_MAX) {
        applied(*state, policy_revoke(NULL, busy_ca + first, SR_REVOKED_PER_COMMAND_MAX));
    }
    expect_revoked(*state, SR_REVOKED_MAX, 3, 3);
    expect_revoked(*state, SR_REVOKED_MAX, 4, busy_ca + 4);
}

static void an_action_of_a_certificate_that_a_merge_revokes_never_takes_effect(void **state)
{
    uint64_t stolen = 7;
    Strongroom__Command *weakening = policy_apply("ada", WEAK);
    weakening->revocation_id = stolen;
    applied(*state, weakening);

    Strongroom__V1__PendingMerge merge = STRONGROOM__V1__PENDING_MERGE__INIT;
    merge.cluster_id = 1;
    merge.revocations = &stolen;
    merge.n_revocations = 1;
    Strongroom__Command *command =
        policy_command("bob", STRONGROOM__V1__POLICY_CHANGE__CHANGE_MERGE);
    command->policy->merge = &merge;
    applied(*state, command);
    applied(*state, policy_decide("ada", 2, true)); /* with her new certificate */
    expect_revoked(*state, 1, 0, stolen);

    rejected(*state, policy_decide("bob", 1, true), SR_API_REQUESTER_REVOKED);
    applied(*state, policy_elapse(0));
    applied(*state, policy_elapse(1000));
    expect_state(*state, 1, 0, true);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, start, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_braces_of_the_current_policy_may_stay),
        TEST(each_setting_has_a_weaker_direction),
        TEST(only_the_first_initial_policy_applies),
        TEST(a_weakening_waits_for_committed_time),
        TEST(only_another_listed_administrator_confirms_what_was_reviewed),
        TEST(a_later_policy_drops_the_pending_one),
        TEST(an_invalid_policy_changes_nothing),
        TEST(no_other_command_bypasses_the_policy),
        TEST(apply_limits_the_operations_of_a_transaction),
        TEST(revocations_are_a_bounded_set_that_only_nodes_extend),
        TEST(an_action_of_a_certificate_that_a_merge_revokes_never_takes_effect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
