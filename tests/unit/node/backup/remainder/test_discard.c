/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the pending action that discards a remainder, and that nothing irreversible happens while a
 * remainder is unread.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "storage/state/backup/remainder.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define OTHER UINT64_C(0x1234)
#define POLICY                                                                                     \
    "cluster.administrators[0]=ada cluster.administrators[1]=bob erasure.subjects[0]=p/*/ "        \
    "erasure.grace_period=1s backup.targets[0].name=far backup.targets[0].url=%s "                 \
    "backup.recovery_keys[0]="

static struct world *world;
static struct fixture *fixture;

static int set_up(void **state)
{
    char key[SR_RECOVERY_TEXT_CHARS_MAX];
    char policy[sizeof(POLICY) + sizeof(world->url)];
    (void)state;
    world = world_open(365 * DAY);
    fixture = &world->fixture;
    run_full_backup(world); /* which adds the target to the catalog */
    sr_recovery_public_format(&world->recovery->public_half, key);
    (void)snprintf(policy, sizeof(policy), POLICY, world->url);
    Strongroom__Command *command = policy_init(policy);
    Strongroom__V1__PolicyApplyRequest *init = command->policy->init;
    init->settings[init->n_settings - 1]->value = key; /* it contains a space */
    applied(fixture, command);
    put_subjects(fixture, 1, 2);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_close(world);
    return 0;
}

/* Reports that the newest backup of the other cluster is the one with @sequence. */
static void report_backup(uint8_t sequence)
{
    uint8_t sha256[SR_SHA256_BYTES] = {sequence};
    Strongroom__ManifestDigest digest = STRONGROOM__MANIFEST_DIGEST__INIT;
    Strongroom__SupersededBackups entry = STRONGROOM__SUPERSEDED_BACKUPS__INIT;
    Strongroom__BackupSurvey survey = STRONGROOM__BACKUP_SURVEY__INIT;
    digest.kind = SR_ARCHIVE_FULL;
    digest.sequence = sequence;
    digest.sha256 = (ProtobufCBinaryData){sizeof(sha256), sha256};
    entry.target = survey.target = world->target.name;
    entry.cluster_id = OTHER;
    entry.newest = (Strongroom__ManifestDigest *[]){&digest};
    entry.n_newest = 1;
    survey.superseded = (Strongroom__SupersededBackups *[]){&entry};
    survey.n_superseded = 1;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(SURVEY, survey, &survey);
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
}

static Strongroom__Command *discard(uint64_t cluster_id)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_DISCARD);
    static Strongroom__V1__DiscardRemainder request = STRONGROOM__V1__DISCARD_REMAINDER__INIT;
    request.cluster_id = cluster_id;
    command->policy->discard = &request;
    return command;
}

static void pass_grace_period(void)
{
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(SECOND));
}

static void rejected(const Strongroom__Command *command, enum sr_api_error error)
{
    assert_int_equal(apply(fixture, command)->error, error);
}

static void expect(enum sr_remainder remainder, size_t pending)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    assert_int_equal(sr_backup_remainder(catalog, catalog->superseded[0]), remainder);
    assert_int_equal(policy->n_pending, pending);
}

static void only_a_remainder_is_discarded(void **state)
{
    (void)state;
    report_backup(1);
    rejected(discard(OTHER + 1), SR_API_NO_REMAINDER);
    applied(fixture, discard(OTHER));
    applied(fixture, discard(OTHER));
    expect(SR_REMAINDER_UNREAD, 1);
    pass_grace_period();
    expect(SR_REMAINDER_NONE, 0);
    rejected(discard(OTHER), SR_API_NO_REMAINDER);
}

static void a_discard_covers_only_the_backups_at_its_request(void **state)
{
    (void)state;
    report_backup(1);
    applied(fixture, discard(OTHER));
    report_backup(2);
    pass_grace_period();
    expect(SR_REMAINDER_UNREAD, 0);

    applied(fixture, discard(OTHER));
    report_backup(3);
    applied(fixture, discard(OTHER)); /* replaces action 2 */
    rejected(policy_decide("bob", 2, true), SR_API_ACTION_NOT_PENDING);
    applied(fixture, policy_decide("bob", 3, true));
    expect(SR_REMAINDER_NONE, 0);
}

static void an_unread_remainder_stops_erasures(void **state)
{
    (void)state;
    report_backup(1);
    applied(fixture, hide("p/1/"));
    pass_grace_period();
    rejected(destroy("p/1/"), SR_API_REMAINDER_UNREAD);
    applied(fixture, discard(OTHER));
    pass_grace_period();
    applied(fixture, destroy("p/1/"));
}

static void a_due_purge_waits_for_a_later_discard(void **state)
{
    (void)state;
    report_backup(1);
    put_subjects(fixture, 1, 1);
    int64_t revision = applied(fixture, policy_purge("p/1/"));
    rejected(policy_decide("bob", 1, true), SR_API_REMAINDER_UNREAD);
    pass_grace_period();
    expect(SR_REMAINDER_UNREAD, 1);
    applied(fixture, discard(OTHER));
    pass_grace_period();
    expect(SR_REMAINDER_NONE, 1);
    assert_int_equal(sr_store_revision(fixture->store), revision);
    applied(fixture, policy_elapse(0)); /* decides it */
    report_backup(2);
    rejected(policy_finish_purge(1), SR_API_REMAINDER_UNREAD);
    applied(fixture, discard(OTHER));
    pass_grace_period();
    applied(fixture, policy_finish_purge(1));
    expect(SR_REMAINDER_NONE, 0);
    assert_int_equal(sr_store_revision(fixture->store), revision + 1); /* the marker */
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_a_remainder_is_discarded),
        TEST(a_discard_covers_only_the_backups_at_its_request),
        TEST(an_unread_remainder_stops_erasures),
        TEST(a_due_purge_waits_for_a_later_discard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
