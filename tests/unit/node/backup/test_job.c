/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which member backs up what and when, with three members, a directory target, and a fake
 * clock.
 */
#include "tests/unit/node/backup/world.h"

#include "storage/snapshot/incremental.h"

static void put_some(struct world *world, unsigned count)
{
    static unsigned made;
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "key-%u", made++);
        applied(&world->fixture, put_text(key, "value"));
        sr_arena_reset(&commands_arena);
    }
    fixture_flush(&world->fixture);
}

static size_t entries(struct world *world)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    size_t count = record->n_entry;
    sr_shared_unref(record);
    return count;
}

/* Simulates one day, with a check every five seconds and a write every ten minutes. Five full
 * backups are made, and the uploading member is killed during three of them. */
static void test_five_in_a_day_and_three_kills(void **state)
{
    struct world *world = world_open(DAY / 5);
    uint64_t slots[5];
    static const enum kill_at kills[5] = {KILL_NEVER, KILL_AFTER_CLAIM, KILL_BEFORE_COMPLETE,
                                          KILL_NEVER, KILL_AFTER_COMPLETE};
    (void)state;
    world_run(world, MINUTE, SECOND); /* the initial backup */
    assert_int_equal(entries(world), 1);
    for (size_t i = 0; i < 5; i++) {
        slots[i] = sr_schedule_next(&world->members[0].context.schedule, test_clock_ms());
        for (unsigned k = 0; k < 3; k++) {
            world->members[k].kill_at = kills[i];
        }
        unsigned kills_before = world->kills;
        while (test_clock_ms() < slots[i] + HOUR) {
            put_some(world, 3);
            world_run(world, 10 * MINUTE, 5 * SECOND);
        }
        assert_int_equal(world->kills - kills_before, kills[i] == KILL_NEVER ? 0 : 1);
        for (unsigned number = 1; number <= 3; number++) {
            if (world->members[number - 1].dead) {
                world_restart(world, number);
            }
        }
    }
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 6);
    for (size_t i = 0; i < 5;
         i++) { /* each is on schedule; a kill delays it by the claim timeout */
        assert_in_range(record->entry[i + 1]->started_ms, slots[i], slots[i] + 2 * MINUTE);
    }
    assert_int_equal(world->claims, 6 + 2); /* the third kill went unnoticed */
    const Strongroom__BackupChain *changes = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(changes->until_revision, sr_store_revision(world->fixture.store));
    size_t chained = 0;
    assert_int_equal(world_check_manifests(world, SR_ARCHIVE_FULL, &chained), 6);
    assert_int_equal(chained, 6);
    assert_int_equal(world_check_manifests(world, SR_ARCHIVE_INCREMENTAL, &chained),
                     changes->completed);
    assert_int_equal(chained, changes->completed);
    sr_shared_unref(record);
    world_close(world);
}

static void test_a_follower_backs_up_before_the_leader(void **state)
{
    struct world *world = world_open(HOUR);
    (void)state;
    world->leader = 1;
    world_run(world, MINUTE, SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 1);
    assert_int_not_equal(record->entry[0]->member_id, 1);
    sr_shared_unref(record);
    /* If the leader is alone, it makes the backup after a short delay. */
    world->members[1].dead = true;
    world->members[2].dead = true;
    uint64_t due_ms = sr_schedule_next(&world->members[0].context.schedule, test_clock_ms());
    world_run(world, due_ms - test_clock_ms() + 14 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    world_run(world, 3 * SECOND, SECOND);
    record = world_record(world);
    assert_int_equal(record->n_entry, 2);
    assert_int_equal(record->entry[1]->member_id, 1);
    sr_shared_unref(record);
    world_close(world);
}

static void test_no_backup_runs_without_a_leader(void **state)
{
    struct world *world = world_open(HOUR);
    (void)state;
    world->leader = 0;
    world_run(world, MINUTE, SECOND);
    assert_int_equal(world->claims, 0);
    world->leader = 2;
    world_run(world, 2 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    world_close(world);
}

static void test_a_requested_backup_does_not_wait_for_the_schedule(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    world_run(world, MINUTE, SECOND);
    assert_int_equal(entries(world), 1);
    atomic_store(&world->members[0].full.requested, true); /* of the leader */
    world_run(world, 2 * SECOND, SECOND);
    assert_int_equal(entries(world), 2);
    assert_false(atomic_load(&world->members[0].full.requested));
    world_run(world, MINUTE, SECOND);
    assert_int_equal(entries(world), 2);
    world_close(world);
}

/* The claim passes to another member during the upload, so the uploaded objects are removed. */
static void test_a_member_that_lost_its_claim_removes_its_upload(void **state)
{
    struct world *world = world_open(DAY);
    struct member *slow = &world->members[1];
    (void)state;
    world->members[0].dead = true;
    world->members[2].dead = true;
    slow->kill_at = KILL_BEFORE_COMPLETE;
    world_run(world, 2 * SECOND, SECOND);
    assert_true(slow->dead);
    world->members[2].dead = false;
    world_run(world, 40 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    /* Both have a manifest. The first is an orphan, older than the one in the catalog. */
    size_t chained = 0;
    size_t there = world_check_manifests(world, SR_ARCHIVE_FULL, &chained);
    assert_int_equal(there, 1);
    assert_int_equal(chained, 1);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->entry[0]->sequence, 2);
    assert_int_equal(record->entry[0]->member_id, 3);
    assert_int_equal(sr_counter_read(&world->members[2].full.metrics.takeovers), 1);
    sr_shared_unref(record);
    world_close(world);
}

static void test_a_removed_members_claim_is_taken_over_at_once(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    world->members[2].dead = true;
    world->members[1].kill_at = KILL_AFTER_CLAIM;
    world_run(world, 2 * SECOND, SECOND);
    assert_true(world->members[1].dead);
    world->members[2].dead = false;
    world->gone = 2;
    world_run(world, 2 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    world_close(world);
}

static void test_a_restarted_member_resumes_its_own_claim(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    world->members[2].dead = true;
    world->members[1].kill_at = KILL_AFTER_CLAIM;
    world_run(world, 2 * SECOND, SECOND);
    assert_true(world->members[1].dead);
    world_restart(world, 2);
    world_run(world, 2 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    world_close(world);
}

/* While the directory is missing, the error is reported and the backup is retried until it
 * succeeds. */
static void test_a_target_that_is_gone_and_comes_back(void **state)
{
    struct world *world = world_open(DAY);
    char away[80];
    (void)state;
    (void)snprintf(away, sizeof(away), "%s-away", world->dir);
    assert_int_equal(rename(world->dir, away), 0);
    world_run(world, MINUTE, SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_FULL);
    assert_int_equal(record->n_entry, 0);
    assert_non_null(chain);
    assert_in_range(chain->failed, 3, 30);
    assert_non_null(strstr(chain->failure, world->dir));
    sr_shared_unref(record);
    uint64_t failures = 0;
    for (unsigned i = 0; i < 3; i++) {
        for (int reason = 0; reason < SR_BACKUP_JOB_REASON_COUNT; reason++) {
            failures += sr_counter_read(&world->members[i].full.metrics.failed[reason]);
        }
    }
    assert_true(failures >= 3);
    world_run(world, 6 * MINUTE, SECOND); /* a long outage does not delay the recovery */
    assert_int_equal(rename(away, world->dir), 0);
    world_run(world, 40 * SECOND, SECOND);
    record = world_record(world);
    assert_int_equal(record->n_entry, 1);
    assert_string_equal(sr_backup_chain(record, "far", SR_ARCHIVE_FULL)->failure, "");
    sr_shared_unref(record);
    world_close(world);
}

static void test_expired_backups_are_pruned(void **state)
{
    struct world *world = world_open(HOUR);
    (void)state;
    world->config.retention.last = 3;
    world->config.retention.incremental_days = 0;
    for (unsigned i = 0; i < 8; i++) {
        put_some(world, 2);
        world_run(world, HOUR, 20 * SECOND);
    }
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 3);
    size_t chained = 0;
    assert_int_equal(world_check_manifests(world, SR_ARCHIVE_FULL, &chained), 3);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(objects.count, 6);
    sr_free(objects.names);
    sr_shared_unref(record);
    world_close(world);
}

/* Incremental backups are ordered and have no gaps, and the lag metric shows their progress. */
static void test_incremental_backups_follow_within_seconds(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    world_run(world, MINUTE, SECOND);
    for (unsigned i = 0; i < 20; i++) {
        put_some(world, 5);
        world_run(world, 12 * SECOND, SECOND);
        const Strongroom__BackupCatalog *record = world_record(world);
        const Strongroom__BackupChain *chain =
            sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
        assert_int_equal(chain->until_revision, sr_store_revision(world->fixture.store));
        assert_int_equal(chain->completed, i + 1);
        sr_backup_job_measure(&world->members[0].changes, record);
        assert_int_equal(sr_gauge_read(&world->members[0].changes.metrics.lag_revisions), 0);
        sr_shared_unref(record);
    }
    /* Without new writes, nothing is uploaded. */
    world_run(world, HOUR, 10 * SECOND);
    size_t chained = 0;
    assert_int_equal(world_check_manifests(world, SR_ARCHIVE_INCREMENTAL, &chained), 20);
    assert_int_equal(chained, 20);
    put_some(world, 5);
    world->leader = 0;
    world_run(world, MINUTE, SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    sr_backup_job_measure(&world->members[0].changes, record);
    assert_int_equal(sr_gauge_read(&world->members[0].changes.metrics.lag_revisions), 5);
    assert_in_range(sr_gauge_read(&world->members[0].changes.metrics.lag_ms), 55 * SECOND,
                    60 * SECOND);
    sr_shared_unref(record);
    world_close(world);
}

/* Compaction has removed the revisions after the last incremental backup, so the chain restarts
 * from a new full backup. */
static void test_compaction_restarts_the_incremental_chain(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    put_some(world, 5);
    world_run(world, MINUTE, SECOND);
    put_some(world, 5);
    world_run(world, MINUTE, SECOND);
    world->leader = 0; /* no backups run for a while */
    for (unsigned i = 0; i < 50; i++) {
        applied(&world->fixture, put_text("again", "and again"));
    }
    applied(&world->fixture, compact(sr_store_revision(world->fixture.store)));
    put_some(world, 5);
    fixture_finish_compaction(&world->fixture);
    world->leader = 1;
    world_run(world, 10 * MINUTE, SECOND);
    put_some(world, 5);
    world_run(world, MINUTE, SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 2);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(chain->until_revision, sr_store_revision(world->fixture.store));
    size_t chained = 0;
    size_t there = world_check_manifests(world, SR_ARCHIVE_INCREMENTAL, &chained);
    assert_int_equal(chained, there); /* it declares the gap, and is one chain */
    assert_int_equal(there, 2);
    sr_shared_unref(record);
    world_close(world);
}

/* While a target is unreachable, compaction keeps the revisions that it lacks, even between a
 * restart and the first upload. */
static void test_a_restart_keeps_revisions_that_are_not_backed_up(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    put_some(world, 5);
    world_run(world, MINUTE, SECOND);
    put_some(world, 5);
    world_run(world, MINUTE, SECOND);
    world->leader = 0;
    for (unsigned i = 0; i < 50; i++) {
        applied(&world->fixture, put_text("again", "and again"));
    }
    fixture_flush(&world->fixture);
    const Strongroom__BackupCatalog *record = world_record(world);
    sr_store_keep_after(world->fixture.store, sr_backup_uploaded_revision(record));
    sr_shared_unref(record);
    applied(&world->fixture, compact(sr_store_revision(world->fixture.store)));
    fixture_flush(&world->fixture);
    fixture_reopen(&world->fixture);
    for (unsigned i = 0; i < 20; i++) {
        put_some(world, 1);
    }
    for (unsigned number = 1; number <= 3; number++) {
        world_restart(world, number);
    }
    world->leader = 1;
    world_run(world, MINUTE, SECOND);
    record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(record->n_entry, 1); /* no further full backup was needed */
    assert_int_equal(chain->until_revision, sr_store_revision(world->fixture.store));
    assert_int_equal(chain->since_revision, record->entry[0]->revision);
    sr_shared_unref(record);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_five_in_a_day_and_three_kills),
        cmocka_unit_test(test_a_follower_backs_up_before_the_leader),
        cmocka_unit_test(test_no_backup_runs_without_a_leader),
        cmocka_unit_test(test_a_requested_backup_does_not_wait_for_the_schedule),
        cmocka_unit_test(test_a_member_that_lost_its_claim_removes_its_upload),
        cmocka_unit_test(test_a_removed_members_claim_is_taken_over_at_once),
        cmocka_unit_test(test_a_restarted_member_resumes_its_own_claim),
        cmocka_unit_test(test_a_target_that_is_gone_and_comes_back),
        cmocka_unit_test(test_expired_backups_are_pruned),
        cmocka_unit_test(test_incremental_backups_follow_within_seconds),
        cmocka_unit_test(test_compaction_restarts_the_incremental_chain),
        cmocka_unit_test(test_a_restart_keeps_revisions_that_are_not_backed_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
