/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests when the objects of a related cluster are deleted.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include <fcntl.h>

#include "node/backup/related/related.h"
#include "storage/state/backup/related.h"
#include "tests/unit/storage/cluster_commands.h"

#define OTHER UINT64_C(0x1234)

static struct sr_related_task task;
static struct sr_announcer announcer;

static int set_up(void **state)
{
    struct world *world = world_open(365 * DAY);
    struct sr_err err = {0};
    const struct sr_backup_context *context = &world->members[0].context;
    fixture_ok(sr_announcer_open(&announcer, context, &world->target, &err), &err);
    fixture_ok(sr_related_open(&task, context, &announcer, &err), &err);
    applied(&world->fixture, init_voters(3));
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    sr_related_close(&task);
    sr_announcer_close(&announcer);
    world_close(*state);
    return 0;
}

/* Stores a backup of the other cluster that is @age_ms old. */
static void plant(struct world *world, enum sr_archive_kind kind, uint64_t sequence,
                  int64_t revision, uint64_t age_ms)
{
    for (enum sr_object_type type = SR_OBJECT_ARCHIVE; type <= SR_OBJECT_MANIFEST; type++) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        char path[256];
        struct sr_err err = {0};
        struct timespec time = {.tv_sec = (time_t)((test_clock_ms() - age_ms) / 1000)};
        sr_object_name(OTHER, kind, sequence, revision, type, name);
        fixture_ok(sr_target_put_bytes(task.target, name, "x", 1, NULL, &err), &err);
        uploaded_path(world, name, path);
        assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, 0), 0);
    }
}

/* Gives the cluster a full backup at revision 12, and the other cluster an entry in the catalog. */
static void relate(struct world *world, bool is_predecessor)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRelated related = STRONGROOM__BACKUP_RELATED__INIT;
    write_keys(world, 10);
    run_full_backup(world);
    related.target = world->target.name;
    related.cluster_id = OTHER;
    related.is_predecessor = is_predecessor;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_REPORT_RELATED;
    change.report_related = &related;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
}

static enum sr_api_error adopt(struct world *world, uint64_t cluster_id, bool retire, bool force)
{
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupAdopt request = STRONGROOM__BACKUP_ADOPT__INIT;
    request.cluster_id = &cluster_id;
    request.n_cluster_id = 1;
    request.retire = retire;
    request.forced = force;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_ADOPT;
    change.adopt = &request;
    return world_apply(world, &change);
}

/* Runs a review, and checks the catalog and the target. */
static void expect(struct world *world, bool adopted, uint64_t backups, const char *error)
{
    struct sr_related_survey survey = {0};
    struct sr_err err = {0};
    test_clock_advance(HOUR);
    sr_announcer_step(&announcer);
    sr_related_step(&task);
    const Strongroom__BackupCatalog *catalog = world_record(world);
    const Strongroom__BackupRelated *related = sr_backup_related(catalog, "far", OTHER);
    if (strstr(related->error, error) == NULL || (error[0] == 0 && related->error[0] != 0)) {
        fail_msg("\"%s\" instead of \"%s\"", related->error, error);
    }
    assert_int_equal(related->adopted, adopted);
    assert_int_equal(related->backups, backups);
    fixture_ok(sr_related_survey(&task, OTHER, &survey, &err), &err);
    assert_int_equal(survey.backups, backups);
    sr_buf_close(&survey.full);
    sr_shared_unref(catalog);
}

static void adopted_backups_expire_and_retired_ones_are_deleted(void **state)
{
    struct world *world = *state;
    world->config.retention.last = 1;
    world->config.retention.incremental_days = 10;
    relate(world, true);
    plant(world, SR_ARCHIVE_FULL, 1, 2, 30 * DAY);
    plant(world, SR_ARCHIVE_INCREMENTAL, 1, 3, 25 * DAY);
    plant(world, SR_ARCHIVE_FULL, 2, 4, 20 * DAY); /* the last ten days need this one */
    for (uint64_t sequence = 2; sequence < 302; sequence++) {
        plant(world, SR_ARCHIVE_INCREMENTAL, sequence, 5, DAY);
    }
    expect(world, false, 303, "");
    assert_int_equal(adopt(world, OTHER + 1, false, false), SR_API_BACKUP_NOT_FOUND);

    world->config.restore_test_enabled = true;
    assert_int_equal(adopt(world, OTHER, true, true), SR_API_NONE);
    expect(world, true, 303, "no tested full backup");
    assert_int_equal(adopt(world, OTHER, false, false), SR_API_NONE);
    world->config.restore_test_enabled = false;
    expect(world, true, 302, "");
    expect(world, true, 301,
           ""); /* untested, incremental ones stay while an older full one exists */
    assert_int_equal(adopt(world, OTHER, true, false), SR_API_NONE);
    expect(world, true, 0, "");
    assert_true(world_check_manifests(world, SR_ARCHIVE_FULL, &(size_t){0}) > 0);
}

static void backups_with_other_writes_are_deleted_only_by_force(void **state)
{
    struct world *world = *state;
    relate(world, true);
    plant(world, SR_ARCHIVE_FULL, 1, 500, DAY);
    assert_int_equal(adopt(world, OTHER, true, false), SR_API_NONE);
    expect(world, false, 1, "writes that this cluster lacks, up to revision 500");
    assert_int_equal(adopt(world, OTHER, true, true), SR_API_NONE);
    expect(world, true, 0, "");
}

static void nothing_is_deleted_while_another_cluster_stores_heartbeats(void **state)
{
    struct world *world = *state;
    Strongroom__Generation other = sr_generation_first(FIXTURE_CLUSTER);
    struct sr_err err = {0};
    bool is_paused = false;
    other.cluster_id = OTHER;
    relate(world, true);
    plant(world, SR_ARCHIVE_FULL, 1, 2, DAY);
    fixture_ok(sr_heartbeat_write(task.target, &other, &(struct sr_heartbeats){0},
                                  (Strongroom__Heartbeat)STRONGROOM__HEARTBEAT__INIT, &is_paused,
                                  &err),
               &err);
    expect(world, false, 1, "");
    assert_int_equal(adopt(world, OTHER, true, true), SR_API_NONE);
    /* An hour between two reads is not an hour of silence. */
    expect(world, true, 1, "may still be running");
    for (unsigned second = 0; second < 30; second++) {
        test_clock_advance(SECOND);
        sr_announcer_step(&announcer);
    }
    expect(world, true, 0, "");
}

/* After a restore that skips no revisions, new writes reuse those of the lost ones. */
static void lost_writes_are_found_when_their_revisions_are_reused(void **state)
{
    struct world *world = *state;
    relate(world, true);
    int64_t restored = sr_store_revision(world->fixture.store);
    write_keys(world, 10);
    plant(world, SR_ARCHIVE_FULL, 1, restored, DAY);
    assert_int_equal(adopt(world, OTHER, true, false), SR_API_NONE);
    expect(world, true, 0, "");

    plant(world, SR_ARCHIVE_FULL, 2, restored + 1, DAY);
    expect(world, false, 1, "writes that this cluster lacks");
}

static void a_cluster_that_is_no_predecessor_is_adopted_only_by_force(void **state)
{
    struct world *world = *state;
    relate(world, false);
    plant(world, SR_ARCHIVE_FULL, 1, 2, DAY);
    assert_int_equal(adopt(world, OTHER, true, false), SR_API_NONE);
    expect(world, false, 1, "does not descend from it");
    assert_int_equal(adopt(world, OTHER, true, true), SR_API_NONE);
    expect(world, true, 0, "");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(adopted_backups_expire_and_retired_ones_are_deleted),
        TEST(backups_with_other_writes_are_deleted_only_by_force),
        TEST(nothing_is_deleted_while_another_cluster_stores_heartbeats),
        TEST(lost_writes_are_found_when_their_revisions_are_reused),
        TEST(a_cluster_that_is_no_predecessor_is_adopted_only_by_force),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
