/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which objects pruning removes, and in which order, with one member that makes hourly
 * backups.
 */
#include "tests/unit/node/backup/world.h"

#include <fcntl.h>
#include <unistd.h>

#include "proto/command.h"

/* Files are stamped with the test's time. This value marks a file as stamped. */
#define STAMPED_NS 1

static void path_of(const struct world *world, const char *name, char path[256])
{
    (void)snprintf(path, 256, "%s/%s", world->dir, name);
}

static void set_time(const char *path, uint64_t time_ms)
{
    struct timespec moment = {.tv_sec = (time_t)(time_ms / 1000), .tv_nsec = STAMPED_NS};
    const struct timespec both[2] = {moment, moment};
    assert_int_equal(utimensat(AT_FDCWD, path, both, 0), 0);
}

static void stamp(struct world *world, enum sr_archive_kind kind)
{
    struct objects objects = world_objects(world, kind);
    for (size_t i = 0; i < objects.count; i++) {
        struct stat info;
        char path[256];
        path_of(world, objects.names[i], path);
        assert_int_equal(stat(path, &info), 0);
        if (info.st_mtim.tv_nsec != STAMPED_NS) {
            set_time(path, test_clock_ms());
        }
    }
    sr_free(objects.names);
}

/* Returns half an hour after the first full backup. */
static struct world *open_alone(unsigned last)
{
    struct world *world = world_open(HOUR);
    world->config.retention.last = last;
    world->config.retention.incremental_days = 0;
    world->leader = 2; /* so the member does not defer to the others */
    world->members[1].dead = true;
    world->members[2].dead = true;
    world_run(world, 30 * MINUTE, MINUTE);
    stamp(world, SR_ARCHIVE_FULL);
    return world;
}

/* Each hour: a write, an incremental backup, and then a full backup. */
static void live(struct world *world, unsigned hours)
{
    static unsigned made;
    for (unsigned i = 0; i < hours; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "key-%u", made++);
        applied(&world->fixture, put_text(key, "value"));
        sr_arena_reset(&commands_arena);
        fixture_flush(&world->fixture);
        world_run(world, MINUTE, 10 * SECOND);
        stamp(world, SR_ARCHIVE_INCREMENTAL);
        world_run(world, 59 * MINUTE, MINUTE);
        stamp(world, SR_ARCHIVE_FULL);
    }
}

/* Records a successful restore test. */
static void mark_tested(struct world *world, uint64_t sequence)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupEntry *entry = sr_backup_entry(record, "far", sequence);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRestoreTest tested = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    static char none[] = "";
    assert_non_null(entry);
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RESTORE_TEST;
    change.restore_test = &tested;
    tested.target = entry->target;
    tested.sequence = sequence;
    tested.archive_id = entry->archive_id;
    tested.now_ms = test_clock_ms();
    tested.duration_ms = 1;
    tested.success = true;
    tested.reason = none;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
    sr_shared_unref(record);
}

/* Asserts that the catalog and the target have exactly these full backups, intact. */
static void expect_full(struct world *world, const uint64_t *sequences, size_t count)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(record->n_entry, count);
    assert_int_equal(objects.count, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct sr_object_parts parts[2];
        assert_int_equal(record->entry[i]->sequence, sequences[i]);
        for (size_t k = 0; k < 2; k++) {
            assert_true(sr_object_parse(objects.names[2 * i + k], &parts[k]));
            assert_int_equal(parts[k].sequence, sequences[i]);
        }
        assert_int_not_equal(parts[0].type, parts[1].type);
    }
    sr_free(objects.names);
    sr_shared_unref(record);
}

static void test_the_last_tested_backup_is_kept(void **state)
{
    struct world *world = open_alone(2);
    (void)state;
    live(world, 1);
    mark_tested(world, 1);
    live(world, 4);
    expect_full(world, (uint64_t[]){1, 5, 6}, 3);
    mark_tested(world, 5); /* supersedes it */
    live(world, 3);
    expect_full(world, (uint64_t[]){5, 8, 9}, 3);
    world_close(world);
}

static void test_a_locked_backup_is_kept_until_its_lock_expires(void **state)
{
    struct world *world = open_alone(1);
    (void)state;
    world->locked_until_ms = test_clock_ms() + 6 * HOUR;
    live(world, 3);
    world->locked_until_ms = 0;
    live(world, 2);
    expect_full(world, (uint64_t[]){2, 3, 4, 6}, 4);
    live(world, 3);
    expect_full(world, (uint64_t[]){9}, 1);
    world_close(world);
}

/* A member is killed after it updates the catalog but before it removes anything. The next prune
 * finishes the work. */
static void test_the_catalog_is_updated_before_objects_are_removed(void **state)
{
    struct world *world = open_alone(2);
    (void)state;
    live(world, 1);
    world->members[0].kill_at = KILL_AFTER_PRUNE;
    live(world, 1);
    assert_int_equal(world->kills, 1);
    const Strongroom__BackupCatalog *record = world_record(world);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(record->n_entry, 2);
    assert_int_equal(objects.count, 6);
    sr_free(objects.names);
    sr_shared_unref(record);
    world_restart(world, 1);
    live(world, 1);
    expect_full(world, (uint64_t[]){3, 4}, 2);
    world_close(world);
}

/* The listing starts with more than a batch of foreign or unreadable objects. */
static void test_retained_objects_do_not_hide_prunable_ones(void **state)
{
    struct world *world = open_alone(1);
    (void)state;
    live(world, 1);
    for (int64_t revision = 1000; revision < 1600; revision++) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        char path[256];
        sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_FULL, 1, revision, SR_OBJECT_MANIFEST, name);
        path_of(world, name, path);
        assert_int_equal(close(creat(path, 0600)), 0);
    }
    world->members[0].kill_at = KILL_AFTER_PRUNE;
    live(world, 1);
    world_restart(world, 1);
    live(world, 1);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(objects.count, 600 + 2);
    sr_free(objects.names);
    world_close(world);
}

/* If a manifest cannot be removed, its archive is kept too, and both are retried. */
static void test_an_archive_is_never_removed_before_its_manifest(void **state)
{
    struct world *world = open_alone(1);
    char manifest[SR_OBJECT_NAME_BYTES_MAX];
    char path[256];
    char away[256];
    (void)state;
    world_announce(world);
    const Strongroom__BackupCatalog *record = world_record(world);
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_FULL, 1, record->entry[0]->revision,
                   SR_OBJECT_MANIFEST, manifest);
    sr_shared_unref(record);
    path_of(world, manifest, path);
    path_of(world, "manifest-away", away);
    assert_int_equal(rename(path, away), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    live(world, 1);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(objects.count, 3); /* a directory is no object */
    sr_free(objects.names);
    assert_int_equal(rmdir(path), 0);
    assert_int_equal(rename(away, path), 0);
    live(world, 1);
    expect_full(world, (uint64_t[]){4}, 1); /* one more was made, as its manifest was missing */
    world_close(world);
}

/* Asserts that the target has as many incremental backups as the catalog, in one chain. */
static size_t expect_incrementals(struct world *world)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    size_t chained = 0;
    size_t there = world_check_manifests(world, SR_ARCHIVE_INCREMENTAL, &chained);
    assert_int_equal(there, chained);
    assert_int_equal(chain->objects, there);
    sr_shared_unref(record);
    return there;
}

static void test_old_and_unneeded_incremental_backups_are_pruned(void **state)
{
    struct world *world = open_alone(100);
    (void)state;
    world->config.retention.incremental_days = 1;
    live(world, 30);
    assert_int_equal(expect_incrementals(world),
                     30); /* no backup is tested, so a restore may need them all */
    mark_tested(world, 4);
    live(world, 1); /* those superseded by the fourth full backup are now older than a day */
    assert_int_equal(expect_incrementals(world), 31 - 2); /* except the one at its revision */
    mark_tested(world, 31);
    live(world, 1); /* of the others, those that are older than a day */
    assert_int_equal(expect_incrementals(world), 32 - 7);
    world->members[0].kill_at = KILL_AFTER_PRUNE;
    live(world, 1);
    assert_int_equal(world->kills, 1);
    world_restart(world, 1);
    live(world, 3);
    assert_int_equal(expect_incrementals(world), 36 - 11);
    world_close(world);
}

/* Asserts that every revision that the catalog reports as restorable is present. Each write since
 * @revision created one revision. */
static void expect_restorable(struct world *world, int64_t revision)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    revision = chain->since_revision > revision ? chain->since_revision : revision;
    for (int64_t wanted = revision + 1; wanted <= chain->until_revision; wanted++) {
        struct sr_object_parts parts = {0};
        for (size_t i = 0; i < objects.count && parts.revision != wanted; i++) {
            assert_true(sr_object_parse(objects.names[i], &parts));
        }
        assert_int_equal(parts.revision, wanted);
    }
    sr_free(objects.names);
    sr_shared_unref(record);
}

/* Incremental backups of two target names share a prefix and sequence numbers. */
static void test_incremental_backups_of_another_name_are_not_ours(void **state)
{
    static char near[] = "near";
    static char far[] = "far";
    struct world *world = open_alone(3);
    (void)state;
    live(world, 3);
    world->target.name = near;
    live(world, 9);
    world->target.name = far;
    live(world, 1);
    int64_t revision = sr_store_revision(world->fixture.store);
    for (unsigned i = 0; i < 12; i++) {
        live(world, 1);
        expect_restorable(world, revision);
    }
    world_close(world);
}

/* Stamps each object as soon as it is at the target. */
static bool stamp_at_once(struct member *member, const Strongroom__BackupChange *change,
                          enum sr_api_error *ret)
{
    (void)ret;
    if (change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE) {
        stamp(member->world, SR_ARCHIVE_FULL);
    }
    return false;
}

/* The uploader's clock is over a year ahead. That must not expire any lock or incremental
 * backup. */
static void test_a_clock_that_is_ahead_expires_nothing(void **state)
{
    struct world *world = open_alone(1);
    (void)state;
    world->config.retention.incremental_days = 1;
    world->members[0].intercept = stamp_at_once;
    world->locked_until_ms = test_clock_ms() + 6 * HOUR;
    live(world, 3);
    world->locked_until_ms = 0;
    mark_tested(world, 4);
    world->members[0].clock_ahead_ms = 400 * DAY;
    live(world, 1);
    expect_full(world, (uint64_t[]){1, 2, 3, 4, 6},
                5); /* the incremental chain is based on the first */
    assert_int_equal(expect_incrementals(world), 4);
    world_close(world);
}

/* Partial uploads of a killed process are removed after a day, not only at startup. */
static void test_abandoned_uploads_are_removed(void **state)
{
    struct world *world = open_alone(3);
    char old[256];
    char young[256];
    (void)state;
    live(world, 1);
    path_of(world, ".incoming-old", old);
    path_of(world, ".incoming-young", young);
    close(open(old, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    close(open(young, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    set_time(old, test_clock_ms() - 2 * DAY);
    set_time(young, test_clock_ms());
    live(world, 1);
    assert_int_equal(access(old, F_OK), -1);
    assert_int_equal(access(young, F_OK), 0);
    world_close(world);
}

static void test_a_backup_by_a_forgotten_key_expires(void **state)
{
    struct world *world = open_alone(1);
    (void)state;
    for (unsigned i = 0; i <= SR_BACKUP_RETIRED_KEYS_MAX; i++) {
        world_rotate_secret(world);
    }
    live(world, 1);
    expect_full(world, (uint64_t[]){3}, 1);
    world_close(world);
}

static void test_the_removal_of_another_target_leaves_no_orphans(void **state)
{
    static char near[] = "near";
    struct world *world = open_alone(1);
    Strongroom__BackupClaimChange claim = STRONGROOM__BACKUP_CLAIM_CHANGE__INIT;
    Strongroom__BackupRemoveTarget removal = STRONGROOM__BACKUP_REMOVE_TARGET__INIT;
    Strongroom__BackupChange changes[] = {SR_BACKUP_CHANGE(CLAIM, claim, &claim),
                                          SR_BACKUP_CHANGE(REMOVE_TARGET, remove_target, &removal)};
    (void)state;
    claim.target = removal.target = near;
    claim.kind = SR_ARCHIVE_INCREMENTAL;
    claim.member_id = 1;
    assert_int_equal(world_apply(world, &changes[0]), SR_API_NONE);
    assert_int_equal(world_apply(world, &changes[1]), SR_API_NONE);
    world->members[0].kill_at = KILL_AFTER_PRUNE;
    live(world, 1);
    world_restart(world, 1);
    live(world, 1);
    expect_full(world, (uint64_t[]){3}, 1);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_tested_backup_is_kept),
        cmocka_unit_test(test_a_locked_backup_is_kept_until_its_lock_expires),
        cmocka_unit_test(test_retained_objects_do_not_hide_prunable_ones),
        cmocka_unit_test(test_the_catalog_is_updated_before_objects_are_removed),
        cmocka_unit_test(test_an_archive_is_never_removed_before_its_manifest),
        cmocka_unit_test(test_old_and_unneeded_incremental_backups_are_pruned),
        cmocka_unit_test(test_incremental_backups_of_another_name_are_not_ours),
        cmocka_unit_test(test_a_clock_that_is_ahead_expires_nothing),
        cmocka_unit_test(test_abandoned_uploads_are_removed),
        cmocka_unit_test(test_a_backup_by_a_forgotten_key_expires),
        cmocka_unit_test(test_the_removal_of_another_target_leaves_no_orphans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
