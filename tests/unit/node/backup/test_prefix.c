/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that existing backups are never removed or hidden by a later cluster, or after a target is
 * renamed.
 */
#include "tests/unit/storage/backup/uploaded.h"

/* The names and contents of all objects at the target. */
struct listing {
    struct objects names[2];
    struct sr_buf *files[2];
};

static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};

static struct listing list_contents(struct world *world)
{
    struct listing listing = {0};
    for (size_t k = 0; k < 2; k++) {
        listing.names[k] = world_objects(world, kinds[k]);
        listing.files[k] = sr_calloc(listing.names[k].count + 1, sizeof(struct sr_buf));
        for (size_t i = 0; i < listing.names[k].count; i++) {
            listing.files[k][i] = uploaded_read(world, listing.names[k].names[i]);
        }
    }
    return listing;
}

static void expect_still_there(struct world *world, struct listing *listing)
{
    for (size_t k = 0; k < 2; k++) {
        assert_true(listing->names[k].count > 0);
        for (size_t i = 0; i < listing->names[k].count; i++) {
            struct sr_buf file = uploaded_read(world, listing->names[k].names[i]);
            assert_int_equal(file.size, listing->files[k][i].size);
            assert_memory_equal(file.data, listing->files[k][i].data, file.size);
            sr_buf_close(&file);
            sr_buf_close(&listing->files[k][i]);
        }
        sr_free(listing->files[k]);
        sr_free(listing->names[k].names);
    }
}

/* Runs for several days, with pruning. */
static void live(struct world *world, unsigned count)
{
    world->config.retention.last = 1;
    world->config.retention.incremental_days = 0;
    for (unsigned i = 0; i < count; i++) {
        run_incremental_backup(world, 3);
        run_full_backup(world);
    }
}

static uint64_t prefix_of(struct world *world)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    uint64_t place = sr_backup_prefix_id(record, world->target.name, FIXTURE_CLUSTER);
    sr_shared_unref(record);
    return place;
}

static void expect_reach(const struct world *world, uint64_t place, int64_t revision)
{
    struct sr_restore_options options = {.cluster_id = place};
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->revision, revision);
    sr_plan_free(plan);
}

/* All nodes were lost and provisioned again, with the same names but a different key. */
static void test_a_recreated_cluster_uses_a_separate_prefix(void **state)
{
    struct world *lost = backup_world();
    int64_t revision = sr_store_revision(lost->fixture.store);
    struct listing listing = list_contents(lost);
    (void)state;
    world_secret = 8;
    struct world *recreated = world_open(365 * DAY);
    world_secret = 7;
    world_share_target(recreated, lost);
    world_run(recreated, MINUTE, SECOND);
    live(recreated, 6);
    assert_int_not_equal(prefix_of(recreated), FIXTURE_CLUSTER);
    expect_reach(lost, FIXTURE_CLUSTER, revision);
    expect_reach(lost, prefix_of(recreated), sr_store_revision(recreated->fixture.store));
    expect_still_there(lost, &listing);
    /* The reverse also holds, if both clusters are running. */
    live(lost, 4);
    expect_reach(lost, prefix_of(recreated), sr_store_revision(recreated->fixture.store));
    expect_reach(lost, FIXTURE_CLUSTER, sr_store_revision(lost->fixture.store));
    world_close(recreated);
    world_close(lost);
}

/* The lost cluster's full backups were deleted. It still owns its incremental backups. */
static void test_incremental_backups_alone_reserve_a_prefix(void **state)
{
    struct world *lost = backup_world();
    struct objects full = world_objects(lost, SR_ARCHIVE_FULL);
    (void)state;
    for (size_t i = 0; i < full.count; i++) {
        uploaded_remove(lost, full.names[i]);
    }
    sr_free(full.names);
    world_secret = 8;
    struct world *recreated = world_open(365 * DAY);
    world_secret = 7;
    world_share_target(recreated, lost);
    world_run(recreated, MINUTE, SECOND);
    live(recreated, 2);
    assert_int_not_equal(prefix_of(recreated), FIXTURE_CLUSTER);
    expect_reach(lost, prefix_of(recreated), sr_store_revision(recreated->fixture.store));
    world_close(recreated);
    world_close(lost);
}

/* Two clusters share one prefix, each with objects that the other does not know. */
static void test_clusters_that_share_a_prefix_keep_each_others_backups(void **state)
{
    struct world *one = backup_world();
    (void)state;
    world_secret = 8;
    struct world *other = backup_world();
    world_secret = 7;
    run_incremental_backup(other, 1);
    run_full_backup(other); /* a name that the first cluster does not use */
    for (size_t k = 0; k < 2; k++) {
        struct objects theirs = world_objects(other, kinds[k]);
        for (size_t i = 0; i < theirs.count; i++) {
            struct sr_buf file = uploaded_read(other, theirs.names[i]);
            char path[256];
            uploaded_path(one, theirs.names[i], path);
            if (access(path, F_OK) != 0) {
                uploaded_write(one, theirs.names[i], file.data, file.size);
            }
            sr_buf_close(&file);
        }
        sr_free(theirs.names);
    }
    char path[256];
    struct objects theirs = world_objects(other, SR_ARCHIVE_FULL);
    uploaded_path(one, theirs.names[0], path);
    sr_free(theirs.names);
    live(one, 4);
    struct sr_plan *all = uploaded_plan_ok(other, &(struct sr_restore_options){0});
    struct sr_restore_options options = {.signed_by = all->fingerprint};
    struct sr_plan *plan = uploaded_plan_ok(one, &options);
    assert_true(plan->full_count > 0);
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(other);
    world_close(one);
}

/* The target has a new name but the same URL. */
static void test_a_renamed_target_keeps_its_backups(void **state)
{
    (void)state;
    struct world *world = backup_world();
    int64_t before = sr_store_revision(world->fixture.store);
    struct listing listing = list_contents(world);
    static char near[] = "near";
    world->target.name = near;
    world_run(world, MINUTE, SECOND);
    live(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    int64_t oldest = plan->full[0]->body->until_revision;
    sr_plan_free(plan);
    for (int64_t revision = oldest; revision <= before; revision += 3) {
        struct sr_restore_options options = {.revision = revision};
        plan = uploaded_plan_ok(world, &options);
        assert_int_equal(plan->revision, revision);
        sr_plan_free(plan);
    }
    expect_still_there(world, &listing);
    world_close(world);
}

static void remove_target(struct world *world)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRemoveTarget forget = STRONGROOM__BACKUP_REMOVE_TARGET__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET;
    change.remove_target = &forget;
    forget.target = world->target.name;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
}

/* The help of `backup remove-target` promises that stored backups are kept. */
static void test_a_removed_target_keeps_its_backups(void **state)
{
    (void)state;
    struct world *world = backup_world();
    struct listing listing = list_contents(world);
    remove_target(world);
    world_run(world, MINUTE, SECOND);
    live(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    sr_plan_free(plan);
    expect_still_there(world, &listing);
    world_close(world);
}

/* The signing key rotates when a member is removed. Backups signed by the previous key are still
 * pruned on schedule, and a restarted chain starts at the same point. */
static void test_backups_signed_by_a_previous_key_are_ours(void **state)
{
    struct world *world = backup_world();
    struct listing before = list_contents(world);
    (void)state;
    world_rotate_secret(world);
    world_run(world, MINUTE, SECOND); /* an immediate full backup */
    live(world, 4);
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < before.names[k].count; i++) {
            char path[256];
            uploaded_path(world, before.names[k].names[i], path);
            assert_true(k == 1 || access(path, F_OK) != 0);
            uploaded_write(world, before.names[k].names[i], before.files[k][i].data,
                           before.files[k][i].size);
        }
    }
    remove_target(world);
    world_run(world, MINUTE, SECOND);
    assert_int_equal(prefix_of(world), FIXTURE_CLUSTER);
    expect_reach(world, FIXTURE_CLUSTER, sr_store_revision(world->fixture.store));
    expect_still_there(world, &before);
    world_close(world);
}

/* An external deletion is detected within minutes, and the backup is replaced immediately. */
static void test_a_deleted_backup_is_detected_and_replaced(void **state)
{
    struct world *world = backup_world();
    struct sr_backup_window window;
    (void)state;
    world_announce(world);
    for (size_t k = 0; k < 2; k++) {
        struct objects objects = world_objects(world, kinds[k]);
        for (size_t i = 0; i < objects.count; i++) {
            uploaded_remove(world, objects.names[i]);
        }
        sr_free(objects.names);
    }
    world_run(world, 10 * MINUTE, 10 * SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 3);
    assert_int_not_equal(record->entry[0]->missing_ms, 0);
    assert_int_not_equal(record->entry[1]->missing_ms, 0);
    assert_int_equal(record->entry[2]->missing_ms, 0);
    assert_true(sr_backup_window(record, "far", &window));
    assert_ptr_equal(window.first, record->entry[2]);
    sr_shared_unref(record);
    run_incremental_backup(world, 5);
    expect_reach(world, FIXTURE_CLUSTER, sr_store_revision(world->fixture.store));
    world_close(world);
}

/* At every check, the newest incremental backup is more recent than the deletion. */
static void test_deleted_incremental_backups_are_detected_while_more_follow(void **state)
{
    struct world *world = backup_world();
    (void)state;
    world_run(world, 4 * MINUTE, 10 * SECOND);
    struct objects objects = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    for (size_t i = 0; i < objects.count; i++) {
        uploaded_remove(world, objects.names[i]);
    }
    sr_free(objects.names);
    run_incremental_backup(world, 5);
    world_run(world, 10 * MINUTE, 10 * SECOND);
    expect_reach(world, FIXTURE_CLUSTER, sr_store_revision(world->fixture.store));
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_recreated_cluster_uses_a_separate_prefix),
        cmocka_unit_test(test_incremental_backups_alone_reserve_a_prefix),
        cmocka_unit_test(test_clusters_that_share_a_prefix_keep_each_others_backups),
        cmocka_unit_test(test_a_renamed_target_keeps_its_backups),
        cmocka_unit_test(test_a_removed_target_keeps_its_backups),
        cmocka_unit_test(test_backups_signed_by_a_previous_key_are_ours),
        cmocka_unit_test(test_a_deleted_backup_is_detected_and_replaced),
        cmocka_unit_test(test_deleted_incremental_backups_are_detected_while_more_follow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
