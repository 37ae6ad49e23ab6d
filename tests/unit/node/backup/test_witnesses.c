/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which targets and regions are witnesses, and up to which log index.
 */
#include "tests/unit/storage/cluster_commands.h"

#include "node/backup/witnesses.h"
#include "storage/state/backup/backups.h"
#include "tests/wrap.h"

static Strongroom__Membership membership;
static Strongroom__BackupCatalog catalog;
static struct sr_member_progress progress[SR_MEMBERS_MAX];
static size_t progress_count;
static struct sr_witnesses witnesses;

WRAP(const Strongroom__Membership *, sr_store_membership, (struct sr_store * store))
{
    (void)store;
    return sr_shared_copy(&membership.base);
}

WRAP(const Strongroom__BackupCatalog *, sr_store_catalog, (struct sr_store * store))
{
    (void)store;
    return sr_shared_copy(&catalog.base);
}

static int set_up(void **state)
{
    (void)state;
    strongroom__membership__init(&membership);
    strongroom__backup_catalog__init(&catalog);
    membership.members = list_add(NULL, &membership.n_members, in_region(1, "east", false));
    progress_count = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    commands_reset();
    return 0;
}

/* With a @match_index of 0, the leader has not reported the standby. */
static Strongroom__MemberInfo *add_standby(const char *region, uint64_t match_index)
{
    Strongroom__MemberInfo *standby = in_region(membership.n_members + 1, region, true);
    standby->feature_level = 1;
    membership.members = list_add(membership.members, &membership.n_members, standby);
    if (match_index > 0) {
        progress[progress_count++] =
            (struct sr_member_progress){.id = standby->id, .up = true, .match_index = match_index};
    }
    return standby;
}

/* Checks the first witness of @count. */
static void expect(const struct sr_config_backup *backup, size_t count, uint64_t index,
                   bool is_failing)
{
    sr_witnesses_collect(NULL, backup, progress, progress_count, &witnesses);
    assert_int_equal(witnesses.count, count);
    assert_int_equal(witnesses.list[0].index, index);
    assert_int_equal(witnesses.list[0].is_failing, is_failing);
}

static void a_region_has_what_a_majority_of_its_standbys_has(void **state)
{
    (void)state;
    add_standby("west", 30);
    expect(NULL, 1, 30, false);
    add_standby("west", 0);
    expect(NULL, 1, 0, true);
    add_standby("west", 20);
    expect(NULL, 1, 20, false);
    add_standby("north", 10);
    expect(NULL, 2, 20, false);
    assert_null(sr_witnesses_lacking(&witnesses, 10));
    assert_string_equal(sr_witnesses_lacking(&witnesses, 11)->name, "north");
}

static void a_standby_that_has_never_started_is_ignored(void **state)
{
    (void)state;
    add_standby("north", 0)->feature_level = 0;
    add_standby("west", 0)->feature_level = 0;
    add_standby("west", 30);
    expect(NULL, 1, 30, false);
}

static void a_target_is_a_witness_except_in_a_rehearsal(void **state)
{
    struct sr_config_target target = {.name = text_of("far")};
    struct sr_config_backup backup = {.targets = &target, .targets_count = 1};
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    Strongroom__Rehearsal rehearsal = STRONGROOM__REHEARSAL__INIT;
    (void)state;
    expect(&backup, 1, 0, false);
    chain.target = target.name;
    chain.kind = SR_ARCHIVE_FULL;
    chain.witnessed_index = 7;
    catalog.chain = list_add(NULL, &catalog.n_chain, &chain);
    expect(&backup, 1, 7, false);
    membership.rehearsal = &rehearsal;
    sr_witnesses_collect(NULL, &backup, progress, progress_count, &witnesses);
    assert_int_equal(witnesses.count, 0);
}

static void an_interrupted_backup_is_no_failure_of_the_target(void **state)
{
    (void)state;
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    chain.target = text_of("s3");
    chain.kind = SR_ARCHIVE_FULL;
    catalog.chain = list_add(NULL, &catalog.n_chain, &chain);
    chain.failure = text_of("connection refused");
    assert_true(sr_witness_target_is_failing(&catalog, "s3"));
    chain.failure = text_of("the member running the backup stopped renewing its claim");
    assert_false(sr_witness_target_is_failing(&catalog, "s3"));
    chain.failure = text_of("the member running the backup shut down");
    assert_false(sr_witness_target_is_failing(&catalog, "s3"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_region_has_what_a_majority_of_its_standbys_has),
        TEST(a_standby_that_has_never_started_is_ignored),
        TEST(a_target_is_a_witness_except_in_a_rehearsal),
        TEST(an_interrupted_backup_is_no_failure_of_the_target),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
