/* SPDX-License-Identifier: Apache-2.0
 *
 * Nothing that was shipped before, by whatever cluster and under whatever name of the target, is
 * removed or hidden by who comes later.
 */
#include "tests/unit/storage/backup/uploaded.h"

/* What lies there, all of it, with what is in it. */
struct picture {
    struct objects names[2];
    struct sr_buf *files[2];
};

static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};

static struct picture take_picture(struct world *world)
{
    struct picture picture = {0};
    for (size_t k = 0; k < 2; k++) {
        picture.names[k] = world_objects(world, kinds[k]);
        picture.files[k] = sr_calloc(picture.names[k].count + 1, sizeof(struct sr_buf));
        for (size_t i = 0; i < picture.names[k].count; i++) {
            picture.files[k][i] = uploaded_read(world, picture.names[k].names[i]);
        }
    }
    return picture;
}

static void expect_still_there(struct world *world, struct picture *picture)
{
    for (size_t k = 0; k < 2; k++) {
        assert_true(picture->names[k].count > 0);
        for (size_t i = 0; i < picture->names[k].count; i++) {
            struct sr_buf file = uploaded_read(world, picture->names[k].names[i]);
            assert_int_equal(file.size, picture->files[k][i].size);
            assert_memory_equal(file.data, picture->files[k][i].data, file.size);
            sr_buf_close(&file);
            sr_buf_close(&picture->files[k][i]);
        }
        sr_free(picture->files[k]);
        sr_free(picture->names[k].names);
    }
}

/* Days in which what need not be kept goes. */
static void live(struct world *world, unsigned count)
{
    world->config.retention.last = 1;
    world->config.retention.incremental_days = 0;
    for (unsigned i = 0; i < count; i++) {
        run_incremental_backup(world, 3);
        run_full_backup(world);
    }
}

static uint64_t place_of(struct world *world)
{
    Strongroom__BackupCatalog *record = world_record(world);
    uint64_t place = sr_backup_prefix_id(record, world->target.name, FIXTURE_CLUSTER);
    world_record_free(record);
    return place;
}

static void expect_reach(const struct world *world, uint64_t place, int64_t revision)
{
    struct sr_restore_options wish = {.cluster_id = place};
    struct sr_plan *plan = uploaded_plan_ok(world, &wish);
    assert_int_equal(plan->revision, revision);
    sr_plan_free(plan);
}

/* All nodes were lost, and provisioning made them again: same names, another key. */
static void test_a_cluster_made_anew_ships_beside_the_lost_one(void **state)
{
    struct world *lost = backup_world();
    int64_t revision = sr_store_revision(lost->fixture.store);
    struct picture picture = take_picture(lost);
    (void)state;
    world_secret = 8;
    struct world *anew = world_open(365 * DAY);
    world_secret = 7;
    world_ship_to(anew, lost);
    world_run(anew, MINUTE, SECOND);
    live(anew, 6);
    assert_int_not_equal(place_of(anew), FIXTURE_CLUSTER);
    expect_reach(lost, FIXTURE_CLUSTER, revision);
    expect_reach(lost, place_of(anew), sr_store_revision(anew->fixture.store));
    expect_still_there(lost, &picture);
    /* And the other way round, should they both live. */
    live(lost, 4);
    expect_reach(lost, place_of(anew), sr_store_revision(anew->fixture.store));
    expect_reach(lost, FIXTURE_CLUSTER, sr_store_revision(lost->fixture.store));
    world_close(anew);
    world_close(lost);
}

/* Somebody has deleted the snapshots of the lost cluster. Its changes are still its own. */
static void test_changes_alone_keep_a_place(void **state)
{
    struct world *lost = backup_world();
    struct objects full = world_objects(lost, SR_ARCHIVE_FULL);
    (void)state;
    for (size_t i = 0; i < full.count; i++) {
        uploaded_remove(lost, full.names[i]);
    }
    sr_free(full.names);
    world_secret = 8;
    struct world *anew = world_open(365 * DAY);
    world_secret = 7;
    world_ship_to(anew, lost);
    world_run(anew, MINUTE, SECOND);
    live(anew, 2);
    assert_int_not_equal(place_of(anew), FIXTURE_CLUSTER);
    expect_reach(lost, place_of(anew), sr_store_revision(anew->fixture.store));
    world_close(anew);
    world_close(lost);
}

/* As an older version has left them: in one place, each with what the other does not know. */
static void test_two_that_share_a_place_remove_nothing_of_each_other(void **state)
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
    struct sr_restore_options wish = {.signed_by = all->fingerprint};
    struct sr_plan *plan = uploaded_plan_ok(one, &wish);
    assert_true(plan->full_count > 0);
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(other);
    world_close(one);
}

/* The configuration calls it something else; the URL is as it was. */
static void test_a_target_that_is_renamed_keeps_all_it_has(void **state)
{
    (void)state;
    struct world *world = backup_world();
    int64_t before = sr_store_revision(world->fixture.store);
    struct picture picture = take_picture(world);
    static char near[] = "near";
    world->target.name = near;
    world_run(world, MINUTE, SECOND);
    live(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    int64_t oldest = plan->full[0]->body->until_revision;
    sr_plan_free(plan);
    for (int64_t revision = oldest; revision <= before; revision += 3) {
        struct sr_restore_options wish = {.revision = revision};
        plan = uploaded_plan_ok(world, &wish);
        assert_int_equal(plan->revision, revision);
        sr_plan_free(plan);
    }
    expect_still_there(world, &picture);
    world_close(world);
}

static void forget_target(struct world *world)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRemoveTarget forget = STRONGROOM__BACKUP_REMOVE_TARGET__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_REMOVE_TARGET;
    change.remove_target = &forget;
    forget.target = world->target.name;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
}

/* "What lies there stays", says its help. */
static void test_a_target_that_was_forgotten_keeps_all_it_has(void **state)
{
    (void)state;
    struct world *world = backup_world();
    struct picture picture = take_picture(world);
    forget_target(world);
    world_run(world, MINUTE, SECOND);
    live(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    sr_plan_free(plan);
    expect_still_there(world, &picture);
    world_close(world);
}

/* Another key signs since a member was removed. What the one before has signed goes when its time
 * has come, and a chain that begins anew begins where it did. */
static void test_what_a_former_key_signed_is_ours(void **state)
{
    struct world *world = backup_world();
    struct picture before = take_picture(world);
    (void)state;
    world_rotate_secret(world);
    world_run(world, MINUTE, SECOND); /* a snapshot, at once */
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
    forget_target(world);
    world_run(world, MINUTE, SECOND);
    assert_int_equal(place_of(world), FIXTURE_CLUSTER);
    expect_reach(world, FIXTURE_CLUSTER, sr_store_revision(world->fixture.store));
    expect_still_there(world, &before);
    world_close(world);
}

/* By another hand: it is noticed in minutes, and made up for at once. */
static void test_what_was_deleted_is_noticed_and_shipped_anew(void **state)
{
    struct world *world = backup_world();
    struct sr_backup_window window;
    (void)state;
    for (size_t k = 0; k < 2; k++) {
        struct objects objects = world_objects(world, kinds[k]);
        for (size_t i = 0; i < objects.count; i++) {
            uploaded_remove(world, objects.names[i]);
        }
        sr_free(objects.names);
    }
    world_run(world, 10 * MINUTE, 10 * SECOND);
    Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 3);
    assert_int_not_equal(record->entry[0]->missing_ms, 0);
    assert_int_not_equal(record->entry[1]->missing_ms, 0);
    assert_int_equal(record->entry[2]->missing_ms, 0);
    assert_true(sr_backup_window(record, "far", &window));
    assert_ptr_equal(window.first, record->entry[2]);
    world_record_free(record);
    run_incremental_backup(world, 5);
    expect_reach(world, FIXTURE_CLUSTER, sr_store_revision(world->fixture.store));
    world_close(world);
}

/* The last changes are younger than the deletion, whenever somebody looks. */
static void test_deleted_changes_are_noticed_while_more_follow(void **state)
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
        cmocka_unit_test(test_a_cluster_made_anew_ships_beside_the_lost_one),
        cmocka_unit_test(test_changes_alone_keep_a_place),
        cmocka_unit_test(test_two_that_share_a_place_remove_nothing_of_each_other),
        cmocka_unit_test(test_a_target_that_is_renamed_keeps_all_it_has),
        cmocka_unit_test(test_a_target_that_was_forgotten_keeps_all_it_has),
        cmocka_unit_test(test_what_a_former_key_signed_is_ours),
        cmocka_unit_test(test_what_was_deleted_is_noticed_and_shipped_anew),
        cmocka_unit_test(test_deleted_changes_are_noticed_while_more_follow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
