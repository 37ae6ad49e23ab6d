/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which announcements stop a cluster, and that a superseded cluster modifies nothing at the
 * target. The environment accepts every operator's signature, which tests/cluster covers.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include <inttypes.h>

#include "node/backup/takeover/fence.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/target/target_impl.h"
#include "tests/unit/storage/cluster_commands.h"

#define OTHER UINT64_C(0x1234)

static struct sr_target *target;
static uint64_t number;  /* of the last generation that the test has announced */
static unsigned ignored; /* calls of ignore_successor */
static struct sr_err failure;

static bool supersede(void *arg, const Strongroom__Lineage *lineage)
{
    (void)arg;
    return lineage->n_promotions > 0;
}

static void ignore_successor(void *arg, const Strongroom__Generation *generation,
                             const char *reason)
{
    (void)arg, (void)reason;
    assert_int_equal(generation->cluster_id, OTHER);
    ignored++;
}

static int set_up(void **state)
{
    struct world *world = *state = world_open(365 * DAY);
    world->members[0].context.env.supersede = supersede;
    world->members[0].context.env.ignore_successor = ignore_successor;
    target = uploaded_target(world);
    number = 1;
    applied(&world->fixture, init_voters(3));
    return 0;
}

static int tear_down(void **state)
{
    sr_target_close(target);
    world_close(*state);
    return 0;
}

static void add_standby(struct world *world)
{
    Strongroom__MemberInfo *standby = member(4, "d", false, 0);
    standby->standby = true;
    standby->region = text_of("far");
    applied(&world->fixture, add_member(standby));
}

/* Announces the next generation as a promotion from the cluster @from, signed with the current
 * secret of @signer. */
static void announce_promotion(struct world *signer, uint64_t from)
{
    Strongroom__Promotion promotion = STRONGROOM__PROMOTION__INIT;
    Strongroom__Lineage lineage = STRONGROOM__LINEAGE__INIT;
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(signer);
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    promotion.store_id = FIXTURE_CLUSTER;
    promotion.generation_number = ++number;
    promotion.from_cluster_id = from;
    promotion.cluster_id = OTHER;
    promotion.region = text_of("far");
    promotion.term = 1000;
    promotion.voters = (uint64_t[]){4};
    promotion.n_voters = 1;
    lineage.promotions = (Strongroom__Promotion *[]){&promotion};
    lineage.n_promotions = 1;
    fixture_ok(sr_store_backup_secret(signer->fixture.store, &secret, &failure), &failure);
    struct sr_announcement_options options = {.generation = sr_generation_of_promotion(&promotion),
                                              .lineage = lineage,
                                              .seed = secret->signing_seed,
                                              .catalog = catalog};
    for (unsigned copy = 0; copy < sr_announcement_copies(&options.generation); copy++) {
        options.copy = copy;
        fixture_ok(sr_announcement_write(target, &options, &failure), &failure);
    }
}

/* An announcement that does not stop the cluster must be reported. */
static bool is_stopped(struct world *world)
{
    struct sr_fence_result result;
    ignored = 0;
    int status =
        sr_fence_check(&world->members[0].context, &world->target, target, &result, &failure);
    assert_true(status == SR_EXISTS ||
                (status == SR_OK && ignored > 0 && result.ignored.number == number));
    return status == SR_EXISTS;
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
    add_standby(world);
    announce_promotion(world, FIXTURE_CLUSTER + 1); /* of a cluster that it has never heard of */
    assert_false(is_stopped(world));

    world_secret++;
    struct world *unrelated = world_open(DAY);
    world_secret--;
    rotate(unrelated, 20, 0);
    announce_promotion(unrelated, FIXTURE_CLUSTER);
    assert_false(is_stopped(world));
    world_close(unrelated);

    struct world *successor = world_open(DAY); /* it starts with the same secret */
    rotate(successor, 21, 1);
    announce_promotion(successor, FIXTURE_CLUSTER);
    world_close(successor);
    assert_true(is_stopped(world));

    char name[SR_TARGET_NAME_MAX];
    (void)snprintf(name, sizeof(name),
                   SR_ANNOUNCEMENT_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016x-%016" PRIx64,
                   (uint64_t)FIXTURE_CLUSTER, number, 0U, OTHER);
    struct sr_buf file = uploaded_read(world, name);
    uploaded_write(world, name, "corrupt", 7);
    assert_true(is_stopped(world)); /* by the mirror */
    char mirror[SR_TARGET_NAME_MAX + 8];
    (void)snprintf(mirror, sizeof(mirror), "%s.mirror", name);
    uploaded_write(world, mirror, "corrupt", 7);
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
    announce_promotion(world, FIXTURE_CLUSTER);
    rotate(world, 20, 0);
    const Strongroom__BackupCatalog *earlier = world_record(world);
    rotate(world, 21, 0);
    const Strongroom__BackupCatalog *catalog = world_record(world);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_CONFIRM_KEY;
    change.confirm_key = earlier->public_key;
    assert_int_equal(world_apply(world, &change), SR_API_BACKUP_KEY_CHANGED);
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
    announce_promotion(world, FIXTURE_CLUSTER);
    applied(&world->fixture, remove_member(3));
    assert_false(is_stopped(world)); /* even before the rotation */
    rotate(world, 21, 3);
    assert_false(is_stopped(world));
    rotate(world, 22, 0);
    assert_false(is_stopped(world));
    announce_promotion(world, FIXTURE_CLUSTER);
    assert_true(is_stopped(world));
}

/* ---- The guard ---- */

static struct world *superseded;
static const struct sr_target_operations *intact;

/* Announces the successor while an upload of the old cluster is in flight. */
static int finish_late(struct sr_target_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    announce_promotion(superseded, FIXTURE_CLUSTER);
    return intact->put_finish(put, ret, err);
}

static void a_superseded_cluster_modifies_nothing(void **state)
{
    struct world *world = superseded = *state;
    struct sr_target *guarded = NULL;
    struct sr_target *keys = NULL;
    struct sr_target_object object;
    add_standby(world);
    fixture_ok(sr_backup_open_target(&world->members[0].context, &world->target, &guarded, &keys,
                                     &failure),
               &failure);
    fixture_ok(sr_target_put_bytes(guarded, "early", "x", 1, NULL, &failure), &failure);
    intact = guarded->operations;
    struct sr_target_operations faulty = *intact;
    faulty.put_finish = finish_late;
    guarded->operations = &faulty;
    assert_int_equal(sr_target_put_bytes(guarded, "keys", "x", 1,
                                         &(struct sr_target_put_options){.withdraw = true},
                                         &failure),
                     SR_REJECTED);
    assert_int_equal(sr_target_put_bytes(guarded, "keys", "x", 1, NULL, &failure), SR_REJECTED);
    assert_non_null(strstr(failure.text, "cluster 0000000000001234 (generation 2) has taken over"));
    assert_int_equal(sr_target_head(guarded, "keys", &object, &failure), SR_NOT_FOUND);
    assert_int_equal(sr_target_remove(guarded, "early", &failure), SR_REJECTED);
    assert_int_equal(sr_target_clean(guarded, "", 0, NULL, &failure), SR_REJECTED);
    sr_target_close(guarded);
}

/* Announces the successor after the guard has admitted a manifest, and the target has stored it. */
static int list_after_manifest(struct sr_target *self, const char *prefix, sr_target_each_cb each,
                               void *arg, struct sr_err *err)
{
    struct objects objects = world_objects(superseded, SR_ARCHIVE_FULL);
    if (objects.count == 4 && number == 1) { /* the archives and manifests of two backups */
        announce_promotion(superseded, FIXTURE_CLUSTER);
    }
    sr_free(objects.names);
    return intact->list(self, prefix, each, arg, err);
}

static void a_backup_that_a_takeover_may_have_missed_is_not_witnessed(void **state)
{
    struct world *world = superseded = *state;
    add_standby(world);
    write_keys(world, 1);
    run_full_backup(world);
    SR_SHARED const Strongroom__BackupCatalog *before = world_record(world);
    assert_true(sr_backup_witnessed_index(before, "far") > 0);

    struct sr_target *guarded = world->members[0].full.target;
    intact = guarded->operations;
    struct sr_target_operations faulty = *intact;
    faulty.list = list_after_manifest;
    guarded->operations = &faulty;
    write_keys(world, 1);
    atomic_store(&world->members[0].full.requested, true);
    test_clock_advance(SECOND);
    sr_backup_job_step(&world->members[0].full);
    guarded->operations = intact;
    SR_SHARED const Strongroom__BackupCatalog *after = world_record(world);
    assert_int_equal(after->n_entry, 2);
    assert_int_equal(sr_backup_witnessed_index(after, "far"),
                     sr_backup_witnessed_index(before, "far"));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_a_successor_with_the_clusters_own_key_stops_it),
        TEST(a_retired_key_is_trusted_until_the_standbys_have_the_next),
        TEST(a_removed_member_cannot_stop_the_cluster),
        TEST(a_superseded_cluster_modifies_nothing),
        TEST(a_backup_that_a_takeover_may_have_missed_is_not_witnessed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
