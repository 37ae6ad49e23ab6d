/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the controller with a real store, and with fake time, consensus, and peers. The initial
 * members are 5 in zone b, 6 in zone c, and this node (FIXTURE_MEMBER, "self") in zone a.
 */
#include "tests/unit/storage/cluster_commands.h"

#include "node/cluster/controller.h"
#include "storage/state/backup/backups.h"
#include "tests/unit/clock.h"

enum { CORRUPT = 2 };

static struct world {
    struct fixture *fixture;
    struct sr_controller *controller;
    Strongroom__Membership initial_members;
    Strongroom__MemberInfo *members[3];
    bool leads;
    unsigned levels[2]; /* of 5 and 6 */
    struct sr_member_progress progress[3];
    size_t progress_count;
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    size_t report_count;
    struct sr_store_check reported;
    size_t changes;
    size_t backup_changes;
    uint64_t keep_history_revisions;
    int64_t compacted; /* the revision that it requested */
    bool backup;
    enum sr_api_error reject; /* the error for every change; NONE: apply it */
    uint64_t moved_to;
    enum sr_disk_state space;
} world;

static bool leads(void *arg)
{
    (void)arg;
    return world.leads;
}

static unsigned level_of(void *arg, uint64_t member)
{
    (void)arg;
    assert_true(member == 5 || member == 6);
    return world.levels[member - 5];
}

static uint64_t incarnation_of(void *arg, uint64_t member)
{
    (void)arg;
    return world.levels[member - 5] == 0 ? 0 : 100 + member;
}

static size_t progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms)
{
    (void)arg;
    memcpy(out, world.progress, sizeof(world.progress));
    *ret_age_ms = 100;
    return world.progress_count;
}

static enum sr_api_error change_membership(void *arg, const Strongroom__ClusterChange *change)
{
    (void)arg;
    union {
        const Strongroom__ClusterChange *in;
        Strongroom__ClusterChange *out;
    } cast = {.in = change};
    Strongroom__Command *command = command_new();
    world.changes++;
    if (world.reject != SR_API_NONE) {
        return world.reject;
    }
    command->operation_case = STRONGROOM__COMMAND__OPERATION_CLUSTER;
    command->cluster = cast.out;
    return apply(world.fixture, command)->error;
}

static enum sr_api_error change_backup(void *arg, const Strongroom__BackupChange *change)
{
    (void)arg;
    union {
        const Strongroom__BackupChange *in;
        Strongroom__BackupChange *out;
    } cast = {.in = change};
    Strongroom__Command *command = command_new();
    world.backup_changes++;
    if (world.reject != SR_API_NONE) {
        return world.reject;
    }
    command->operation_case = STRONGROOM__COMMAND__OPERATION_BACKUP;
    command->backup = cast.out;
    return apply(world.fixture, command)->error;
}

static enum sr_api_error compact_history(void *arg, int64_t revision)
{
    (void)arg;
    world.compacted = revision;
    return SR_API_NONE;
}

static void report(void *arg, const struct sr_store_check *check)
{
    (void)arg;
    world.reported = *check;
}

static size_t reports(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX])
{
    (void)arg;
    memcpy(out, world.reports, sizeof(world.reports));
    return world.report_count;
}

static void move_leader(void *arg, uint64_t member)
{
    (void)arg;
    world.moved_to = member;
}

static enum sr_disk_state space(void *arg)
{
    (void)arg;
    return world.space;
}

static const char *const preferred[] = {"c"};

static void new_controller(unsigned feature_level)
{
    struct sr_controller_options options = {
        .self = FIXTURE_MEMBER,
        .initial_members = &world.initial_members,
        .store = world.fixture->store,
        .feature_level = feature_level,
        .incarnation = 99,
        .backup = world.backup,
        .history_retention_revisions = world.keep_history_revisions,
        .check_interval_ms = 60000,
        .preferred_zones = preferred,
        .preferred_zone_count = 1,
        .env = {.is_leader = leads,
                .feature_level_of = level_of,
                .incarnation_of = incarnation_of,
                .progress = progress,
                .change = change_membership,
                .backup = change_backup,
                .compact = compact_history,
                .report = report,
                .reports = reports,
                .move_leader = move_leader,
                .space = space},
    };
    sr_controller_free(world.controller);
    world.controller = sr_controller_new(&options);
}

static int setup(void **state)
{
    commands_setup(state);
    memset(&world, 0, sizeof(world));
    world.fixture = *state;
    strongroom__membership__init(&world.initial_members);
    world.members[0] = member(5, "b", true, 0);
    world.members[1] = member(6, "c", true, 0);
    world.members[2] = member(FIXTURE_MEMBER, "a", true, 0);
    world.initial_members.members = world.members;
    world.initial_members.n_members = 3;
    test_clock_reset();
    world.levels[0] = world.levels[1] = 2;
    uint64_t ids[] = {5, 6, FIXTURE_MEMBER};
    for (size_t i = 0; i < 3; i++) {
        world.progress[i] = (struct sr_member_progress){
            .id = ids[i], .role = SR_ROLE_VOTER, .up = true, .caught_up = true};
    }
    world.progress_count = 3;
    new_controller(2);
    return 0;
}

static int teardown(void **state)
{
    sr_controller_free(world.controller);
    return commands_teardown(state);
}

static void rounds(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        test_clock_advance(1000);
        sr_controller_react(world.controller);
        sr_controller_tick(world.controller);
    }
}

static struct sr_controller_counts counts(void)
{
    struct sr_controller_counts found;
    sr_controller_counts(world.controller, &found);
    return found;
}

/* ---- Initializing and publishing the membership ---- */

static void the_leader_initializes_the_membership(void **state)
{
    rounds(20);
    assert_int_equal(world.changes, 0); /* another member leads */
    world.leads = true;
    rounds(1);
    assert_int_equal(world.changes, 1);
    assert_membership(*state, "epoch 1: 5 n5/b V2, 6 n6/c V2, 161 n161/a V2");
    rounds(20);
    assert_int_equal(world.changes, 1);
    assert_int_equal(sr_controller_feature_level(world.controller), 2);
}

static void the_feature_level_waits_for_every_member(void **state)
{
    world.leads = true;
    world.levels[1] = 0; /* not seen yet */
    rounds(20);
    assert_int_equal(sr_controller_feature_level(world.controller), 0);
    assert_int_equal(world.changes, 0);
    world.levels[1] = 1; /* an older version */
    rounds(1);
    assert_int_equal(sr_controller_feature_level(world.controller), 1);
    assert_int_equal(world.changes, 1);
    assert_true(sr_store_membership_epoch(((struct fixture *)*state)->store) == 1);
}

static void the_lowest_level_in_the_membership_applies(void **state)
{
    Strongroom__MemberInfo *old = member(4, "d", true, 0);
    world.leads = true;
    rounds(1);
    new_controller(3);
    rounds(1); /* publishes 3 */
    assert_membership(*state, "epoch 2: 5 n5/b V2, 6 n6/c V2, 161 n161/a V3");
    rounds(1);
    assert_int_equal(sr_controller_feature_level(world.controller), 2);
    applied(*state, publish_member(member(5, "b", true, 3)));
    applied(*state, publish_member(member(6, "c", true, 3)));
    applied(*state, add_member(old)); /* a vacant member slot */
    rounds(1);
    assert_int_equal(sr_controller_feature_level(world.controller), 3);
}

static void assert_incarnations(uint64_t of_5, uint64_t of_6, uint64_t own)
{
    SR_SHARED const Strongroom__Membership *record = sr_store_membership(world.fixture->store);
    assert_int_equal(record->members[0]->incarnation, of_5);
    assert_int_equal(record->members[1]->incarnation, of_6);
    assert_int_equal(record->members[2]->incarnation, own);
}

static void the_membership_has_each_incarnation_from_the_start(void **state)
{
    (void)state;
    world.levels[0] = world.levels[1] = 4;
    world.leads = true;
    new_controller(4);
    rounds(1);
    assert_incarnations(105, 106, 99);
}

static void a_member_publishes_its_incarnation_if_the_membership_lacks_it(void **state)
{
    applied(*state, init_members(3, (Strongroom__MemberInfo *[]){
                                        member(5, "b", true, 2), member(6, "c", true, 2),
                                        member(FIXTURE_MEMBER, "a", true, 2)}));
    assert_incarnations(0, 0, 0);
    rounds(20);
    assert_incarnations(0, 0, 99);
}

/* Only if backups are configured. */
static void the_leader_initializes_the_backup_catalog(void **state)
{
    const struct sr_store *store = ((struct fixture *)*state)->store;
    world.levels[0] = world.levels[1] = 3;
    new_controller(3);
    world.leads = true;
    rounds(20);
    assert_int_equal(world.backup_changes, 0); /* no backups are configured */
    world.backup = true;
    new_controller(3);
    world.leads = false;
    rounds(2);
    assert_int_equal(world.backup_changes, 0); /* the leader goes first */
    world.leads = true;
    rounds(1);
    assert_int_equal(world.backup_changes, 1);
    assert_true(sr_store_catalog_epoch(store) == 1);
    rounds(20);
    assert_int_equal(world.backup_changes, 1);
}

static void the_leader_compacts_history(void **state)
{
    for (int i = 0; i < 20; i++) {
        applied(*state, put_text("k", "v"));
    }
    world.leads = true;
    rounds(400);
    assert_int_equal(world.compacted, 0); /* automatic compaction is off */
    world.keep_history_revisions = 5;
    new_controller(2);
    rounds(400);
    assert_int_equal(world.compacted, 21 - 5);
}

/* The rotation happens once per removal, after the member has stopped receiving log entries. */
static void a_removal_rotates_the_backup_secret(void **state)
{
    struct sr_store *store = ((struct fixture *)*state)->store;
    struct sr_backup_secret *before = NULL;
    struct sr_backup_secret *after = NULL;
    world.levels[0] = world.levels[1] = 4;
    world.backup = true;
    new_controller(4);
    world.leads = true;
    rounds(20);
    assert_int_equal(world.backup_changes, 1);
    assert_int_equal(sr_store_backup_secret(store, &before, NULL), SR_OK);
    world.backup = false; /* also under a leader that makes no backups itself */
    new_controller(4);
    applied(*state, remove_member(6));
    world.progress_count = 2;
    world.progress[0] = (struct sr_member_progress){.id = 5, .role = SR_ROLE_VOTER};
    world.progress[1] = (struct sr_member_progress){.id = 6, .role = SR_ROLE_VOTER};
    rounds(20);
    assert_int_equal(world.backup_changes, 1);
    world.progress_count = 1;
    rounds(20);
    assert_int_equal(world.backup_changes, 2);
    assert_int_equal(sr_store_backup_secret(store, &after, NULL), SR_OK);
    assert_memory_not_equal(before->wrapping_key, after->wrapping_key, sizeof(after->wrapping_key));
    assert_memory_not_equal(before->public_key, after->public_key, sizeof(after->public_key));
    sr_backup_secret_free(before);
    sr_backup_secret_free(after);
}

static void a_failed_bootstrap_is_tried_again_later(void **state)
{
    const struct sr_store *store = ((struct fixture *)*state)->store;
    world.levels[0] = world.levels[1] = 3;
    world.leads = true;
    new_controller(3);
    rounds(1);
    world.backup = true;
    new_controller(3);
    world.reject = SR_API_NO_LEADER;
    rounds(5);
    assert_int_equal(world.backup_changes, 1);
    assert_true(sr_store_catalog_epoch(store) == 0);
    world.reject = SR_API_NONE;
    rounds(5);
    assert_int_equal(world.backup_changes, 2);
    assert_true(sr_store_catalog_epoch(store) == 1);
}

static void a_failed_change_is_tried_again_later(void **state)
{
    (void)state;
    world.leads = true;
    world.reject = SR_API_NO_LEADER;
    rounds(5);
    assert_int_equal(world.changes, 1);
    rounds(1);
    assert_int_equal(world.changes, 2);
    world.reject = SR_API_NONE;
    rounds(6);
    assert_int_equal(world.changes, 3);
    assert_true(sr_store_membership_epoch(world.fixture->store) == 1);
}

static void a_node_publishes_its_attributes(void **state)
{
    world.leads = true;
    rounds(1);
    world.leads = false;
    world.members[2]->zone = text_of("z");
    rounds(6);
    assert_membership(*state, "epoch 2: 5 n5/b V2, 6 n6/c V2, 161 n161/z V2");
    world.members[2]->client_urls[0] = text_of("https://other.example:1");
    rounds(6);
    assert_true(sr_store_membership_epoch(world.fixture->store) == 3);
    world.members[2]->peer_address =
        text_of("elsewhere:1"); /* an operator has updated its address */
    rounds(6);
    assert_true(sr_store_membership_epoch(world.fixture->store) == 3);
    applied(*state, remove_member(FIXTURE_MEMBER));
    rounds(20); /* a nonmember publishes nothing */
    assert_true(sr_store_membership_epoch(world.fixture->store) == 4);
}

/* ---- Consistency check ---- */

static void deliver_report(uint64_t member_id, const struct sr_store_check *check, uint8_t flip)
{
    struct sr_hash_report *one = &world.reports[world.report_count++];
    *one = (struct sr_hash_report){
        .member = member_id, .index = check->index, .revision = check->revision};
    memcpy(one->hash, check->hash, sizeof(one->hash));
    one->hash[0] ^= flip;
}

/* Initializes the membership, and advances time until a check is requested. */
static void begin_check(void)
{
    world.leads = true;
    rounds(1);
    applied(world.fixture, put_text("k", "v"));
    world.report_count = 0;
    while (world.reported.index == 0) {
        rounds(1);
        assert_true(test_clock_ms() < TEST_CLOCK_START_MS + 100000);
    }
    deliver_report(FIXTURE_MEMBER, &world.reported, 0);
}

static void equal_replicas_are_counted(void **state)
{
    begin_check();
    deliver_report(5, &world.reported, 0);
    deliver_report(6, &world.reported, 0);
    size_t changes = world.changes;
    rounds(1);
    assert_int_equal(counts().checks, 1);
    assert_int_equal(counts().diverged, 0);
    assert_int_equal(world.changes, changes);
    assert_membership(*state, "epoch 1: 5 n5/b V2, 6 n6/c V2, 161 n161/a V2");
    rounds(120); /* and again */
    assert_int_equal(world.changes, changes + 2);
}

static void a_member_that_is_down_does_not_stop_it(void **state)
{
    (void)state;
    begin_check();
    deliver_report(5, &world.reported, 0);
    rounds(15);
    assert_int_equal(counts().checks, 0);
    rounds(10);
    assert_int_equal(counts().checks, 1);
}

/* Two of the three members are standbys, and only one of them is known to be down. */
static void standbys_that_do_not_report_are_not_needed_for_a_majority(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        world.members[i]->region = text_of("west");
        world.members[i]->voter = false;
        world.members[i]->standby = true;
    }
    world.progress[0].up = false;
    begin_check();
    rounds(15);
    assert_int_equal(counts().checks, 0);
    rounds(10);
    assert_int_equal(counts().checks, 1);
}

static void the_diverged_member_is_quarantined(void **state)
{
    begin_check();
    deliver_report(5, &world.reported, 1);
    rounds(1);
    assert_int_equal(counts().diverged, 0); /* not yet known which one */
    deliver_report(6, &world.reported, 0);
    rounds(1);
    assert_int_equal(counts().diverged, 1);
    char expected[128];
    snprintf(expected, sizeof(expected),
             "epoch 2: 5 n5/b V2, 6 n6/c V2, 161 n161/a V2; alarms 5:2@%u",
             (unsigned)world.reported.index);
    assert_membership(*state, expected);
    assert_int_equal(sr_store_alarms(world.fixture->store), 0); /* the majority keeps serving */
}

static void without_a_majority_no_member_is_quarantined(void **state)
{
    begin_check();
    deliver_report(5, &world.reported, 1);
    rounds(30);
    assert_int_equal(counts().inconclusive, 1);
    assert_int_equal(counts().diverged, 0);
    assert_membership(*state, "epoch 1: 5 n5/b V2, 6 n6/c V2, 161 n161/a V2");
}

static void followers_report_but_do_not_compare(void **state)
{
    world.leads = true;
    rounds(1);
    world.leads = false;
    size_t changes = world.changes;
    rounds(200);
    assert_int_equal(world.changes, changes);
    applied(*state, consistency_check());
    rounds(1);
    struct sr_store_check check;
    sr_store_last_check(world.fixture->store, &check);
    assert_int_equal(world.reported.index, check.index);
    assert_memory_equal(world.reported.hash, check.hash, 32);
    deliver_report(FIXTURE_MEMBER, &check, 0);
    deliver_report(5, &check, 1);
    deliver_report(6, &check, 0);
    rounds(30);
    assert_int_equal(counts().diverged, 0);
}

/* ---- Leadership ---- */

static void leadership_goes_to_the_preferred_zone(void **state)
{
    (void)state;
    world.leads = true;
    world.progress[1].caught_up = false;
    rounds(60);
    assert_int_equal(world.moved_to, 0);
    world.progress[1].caught_up = true;
    rounds(12);
    assert_int_equal(world.moved_to, 6);
    assert_int_equal(counts().transfers, 1);
}

static void leadership_stays_while_a_member_needs_it_for_a_snapshot(void **state)
{
    (void)state;
    world.leads = true;
    world.progress[0].caught_up = false;
    world.progress[0].needs_this_leader = true;
    rounds(60);
    assert_int_equal(world.moved_to, 0);
    world.progress[0].needs_this_leader = false;
    rounds(12);
    assert_int_equal(world.moved_to, 6);
}

static void a_quarantined_member_is_not_preferred(void **state)
{
    world.leads = true;
    rounds(1);
    applied(*state, raise_alarm(6, CORRUPT));
    rounds(60);
    assert_int_equal(world.moved_to, 0);
    applied(*state, clear_alarm(6, CORRUPT));
    rounds(12);
    assert_int_equal(world.moved_to, 6);
}

static void a_quarantined_member_does_not_lead(void **state)
{
    world.progress[1].needs_this_leader = true;
    world.leads = true;
    rounds(1);
    applied(*state, raise_alarm(FIXTURE_MEMBER, CORRUPT));
    rounds(1);
    assert_int_equal(world.moved_to, 5);
}

static void leadership_does_not_move_to_a_voter_that_becomes_a_standby(void **state)
{
    world.members[0]->region = text_of("west");
    world.members[0]->voter = false;
    world.members[0]->standby = true;
    world.leads = true;
    rounds(1);
    applied(*state, raise_alarm(FIXTURE_MEMBER, CORRUPT));
    rounds(1);
    assert_int_equal(world.moved_to, 6);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

/* ---- Space ---- */

static size_t alarms_now(void)
{
    SR_SHARED const Strongroom__Membership *record = sr_store_membership(world.fixture->store);
    size_t count = record->n_alarms;
    if (count > 0) {
        assert_int_equal(record->alarms[0]->member_id, FIXTURE_MEMBER);
        assert_int_equal(record->alarms[0]->alarm, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    }
    return count;
}

static void all_learn_that_the_disk_is_full(void **state)
{
    (void)state;
    world.leads = true;
    rounds(2);
    world.leads = false; /* each does it for itself */
    world.space = SR_SPACE_NONE;
    sr_controller_react(world.controller); /* without waiting for a round */
    assert_int_equal(alarms_now(), 1);
    for (int i = 0; i < 10; i++) { /* a disk at its limit */
        world.space = i % 2 == 0 ? SR_SPACE_FOR_PUTS : SR_SPACE_NONE;
        rounds(1);
    }
    rounds(20);
    assert_int_equal(world.changes, 2);
    world.space = SR_SPACE_FOR_PUTS;
    rounds(2);
    assert_int_equal(alarms_now(), 0);
    rounds(20);
    assert_int_equal(world.changes, 3);
}

static void all_learn_whether_audited_reads_have_space(void **state)
{
    (void)state;
    const enum sr_disk_state steps[] = {SR_SPACE_FOR_READS, SR_SPACE_NONE, SR_SPACE_FOR_READS};
    world.leads = true;
    rounds(2);
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        world.space = steps[i];
        rounds(5);
        SR_SHARED const Strongroom__Membership *membership =
            sr_store_membership(world.fixture->store);
        assert_int_equal(alarms_now(), 1);
        assert_int_equal(membership->alarms[0]->has_space_for_reads,
                         steps[i] == SR_SPACE_FOR_READS);
        assert_int_equal(world.changes, 2 + i);
    }
}

static void a_lost_alarm_is_raised_again(void **state)
{
    (void)state;
    world.leads = true;
    rounds(2);
    world.reject = SR_API_TIMED_OUT;
    world.space = SR_SPACE_NONE;
    rounds(12);
    assert_in_range(world.changes, 3, 4); /* not each second */
    world.reject = SR_API_NONE;
    rounds(6);
    assert_int_equal(alarms_now(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_leader_initializes_the_membership),
        TEST(all_learn_that_the_disk_is_full),
        TEST(all_learn_whether_audited_reads_have_space),
        TEST(a_lost_alarm_is_raised_again),
        TEST(the_feature_level_waits_for_every_member),
        TEST(the_lowest_level_in_the_membership_applies),
        TEST(the_membership_has_each_incarnation_from_the_start),
        TEST(a_member_publishes_its_incarnation_if_the_membership_lacks_it),
        TEST(the_leader_initializes_the_backup_catalog),
        TEST(the_leader_compacts_history),
        TEST(a_removal_rotates_the_backup_secret),
        TEST(a_failed_bootstrap_is_tried_again_later),
        TEST(a_failed_change_is_tried_again_later),
        TEST(a_node_publishes_its_attributes),
        TEST(equal_replicas_are_counted),
        TEST(a_member_that_is_down_does_not_stop_it),
        TEST(standbys_that_do_not_report_are_not_needed_for_a_majority),
        TEST(leadership_does_not_move_to_a_voter_that_becomes_a_standby),
        TEST(the_diverged_member_is_quarantined),
        TEST(without_a_majority_no_member_is_quarantined),
        TEST(followers_report_but_do_not_compare),
        TEST(leadership_goes_to_the_preferred_zone),
        TEST(leadership_stays_while_a_member_needs_it_for_a_snapshot),
        TEST(a_quarantined_member_is_not_preferred),
        TEST(a_quarantined_member_does_not_lead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
