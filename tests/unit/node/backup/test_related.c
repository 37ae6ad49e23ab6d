/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which owners of a target stop a cluster, and when the objects of a related cluster are
 * deleted.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include <fcntl.h>
#include <inttypes.h>

#include "node/backup/related/ownership.h"
#include "node/backup/related/related.h"
#include "storage/state/backup/related.h"
#include "tests/unit/storage/cluster_commands.h"

#define OTHER UINT64_C(0x1234)

static struct sr_related_task task;
static unsigned stops;
static struct sr_ownership ownership;
static uint64_t epoch; /* of the last owner object that the test has stored */

static void count_stop(void *arg, const Strongroom__Lineage *lineage)
{
    (void)arg;
    assert_int_equal(lineage->promotions[0]->cluster_id, OTHER);
    stops++;
}

static int set_up(void **state)
{
    struct world *world = world_open(365 * DAY);
    struct sr_err err = {0};
    world->members[0].context.env.supersede = count_stop;
    fixture_ok(sr_related_open(&task, &world->members[0].context, &world->target, &err), &err);
    fixture_ok(sr_ownership_open(&ownership, &world->members[0].context, &world->target, &err),
               &err);
    applied(&world->fixture, init_voters(3));
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    sr_related_close(&task);
    sr_target_close(ownership.target);
    world_close(*state);
    return 0;
}

/* ---- Fencing ---- */

static void add_standby(struct world *world)
{
    Strongroom__MemberInfo *standby = member(4, "d", false, 0);
    standby->standby = true;
    standby->region = text_of("far");
    applied(&world->fixture, add_member(standby));
}

/* Stores the owner object of a successor of @from, signed with the current
 * secret of @signer. */
static void store_owner(struct world *signer, uint64_t from)
{
    Strongroom__Promotion promotion = STRONGROOM__PROMOTION__INIT;
    Strongroom__Lineage lineage = STRONGROOM__LINEAGE__INIT;
    const Strongroom__BackupCatalog *catalog = world_record(signer);
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    promotion.from_cluster_id = from;
    promotion.cluster_id = OTHER;
    promotion.region = text_of("far");
    promotion.term = 1000;
    promotion.voters = (uint64_t[]){4};
    promotion.n_voters = 1;
    lineage.promotions = (Strongroom__Promotion *[]){&promotion};
    lineage.n_promotions = 1;
    fixture_ok(sr_store_backup_secret(signer->fixture.store, &secret, &err), &err);
    Strongroom__OwnerObject body = STRONGROOM__OWNER_OBJECT__INIT;
    body.epoch = ++epoch;
    body.cluster_id = OTHER;
    fixture_ok(sr_owner_write(task.target, body, &lineage, secret, catalog, &err), &err);
    sr_backup_secret_free(secret);
    sr_shared_unref(catalog);
}

static bool is_stopped(struct world *world)
{
    stops = 0;
    test_clock_advance(world->config.incremental_interval_ms);
    sr_ownership_step(&ownership);
    sr_ownership_step(&ownership); /* not due again */
    assert_in_range(stops, 0, 1);
    return stops == 1;
}

/* Rotates the secret on request or, with @removed, because of that member. */
static void rotate(struct world *world, uint8_t seed, uint64_t removed)
{
    const Strongroom__BackupCatalog *catalog = world_record(world);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRotateSecret rotation = STRONGROOM__BACKUP_ROTATE_SECRET__INIT;
    uint8_t secret[SR_BACKUP_SECRET_BYTES];
    memset(secret, seed, sizeof(secret));
    rotation.secret = (ProtobufCBinaryData){sizeof(secret), secret};
    rotation.removed = removed;
    rotation.replaces_key = removed == 0 ? catalog->public_key : (ProtobufCBinaryData){0};
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_ROTATE_SECRET;
    change.rotate_secret = &rotation;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    sr_shared_unref(catalog);
}

static void only_a_successor_with_the_clusters_own_key_stops_it(void **state)
{
    struct world *world = *state;
    store_owner(world, FIXTURE_CLUSTER);
    add_standby(world);
    world->leader = 0;
    assert_true(is_stopped(world));

    store_owner(world, FIXTURE_CLUSTER + 1); /* the successor of another cluster */
    assert_false(is_stopped(world));

    world_secret++;
    struct world *unrelated = world_open(DAY);
    world_secret--;
    rotate(unrelated, 20, 0);
    store_owner(unrelated, FIXTURE_CLUSTER);
    assert_false(is_stopped(world));
    world_close(unrelated);

    struct world *successor = world_open(DAY); /* it starts with the same secret */
    rotate(successor, 21, 1);
    store_owner(successor, FIXTURE_CLUSTER);
    world_close(successor);
    assert_true(is_stopped(world));

    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)snprintf(name, sizeof(name), "owner/%016" PRIx64 "-%016" PRIx64 "-%016x", epoch, OTHER,
                   0U);
    struct sr_buf file = uploaded_read(world, name);
    for (size_t i = 0; i < file.size; i += 3) {
        file.data[i] ^= 1;
        uploaded_write(world, name, file.data, file.size);
        assert_false(is_stopped(world));
        file.data[i] ^= 1;
    }
    sr_buf_close(&file);
}

static void a_retired_key_is_trusted_until_the_standbys_have_the_next(void **state)
{
    struct world *world = *state;
    add_standby(world);
    store_owner(world, FIXTURE_CLUSTER);
    rotate(world, 20, 0);
    const Strongroom__BackupCatalog *earlier = world_record(world);
    rotate(world, 21, 0);
    const Strongroom__BackupCatalog *catalog = world_record(world);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY;
    change.confirm_key = earlier->public_key;
    assert_int_equal(world_apply(world, &change), SR_API_BACKUP_NOT_FOUND);
    assert_true(is_stopped(world));
    change.confirm_key = catalog->public_key;
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    assert_false(is_stopped(world));
    sr_shared_unref(earlier);
    sr_shared_unref(catalog);
}

static void a_removed_member_cannot_stop_the_cluster(void **state)
{
    struct world *world = *state;
    add_standby(world);
    rotate(world, 20, 0);
    store_owner(world, FIXTURE_CLUSTER);
    applied(&world->fixture, remove_member(3));
    assert_false(is_stopped(world)); /* even before the rotation */
    rotate(world, 21, 3);
    assert_false(is_stopped(world));
    rotate(world, 22, 0);
    assert_false(is_stopped(world));
    store_owner(world, FIXTURE_CLUSTER);
    assert_true(is_stopped(world));
}

/* ---- Adoption ---- */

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

    plant(world, SR_ARCHIVE_FULL, 2, 3, 0);
    store_owner(world, FIXTURE_CLUSTER + 1); /* it takes the target, which ends the request */
    sr_ownership_step(&ownership);
    expect(world, false, 1, "owns the target");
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
        TEST(only_a_successor_with_the_clusters_own_key_stops_it),
        TEST(a_retired_key_is_trusted_until_the_standbys_have_the_next),
        TEST(a_removed_member_cannot_stop_the_cluster),
        TEST(adopted_backups_expire_and_retired_ones_are_deleted),
        TEST(backups_with_other_writes_are_deleted_only_by_force),
        TEST(lost_writes_are_found_when_their_revisions_are_reused),
        TEST(a_cluster_that_is_no_predecessor_is_adopted_only_by_force),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
