/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which backups of a superseded cluster are remainders, and when the others are deleted.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include <fcntl.h>

#include "node/backup/remainder/survey.h"
#include "proto/command.h"
#include "proto/level.h"
#include "storage/state/policy_change/merge_action.h"
#include "tests/unit/storage/cluster_commands.h"

#define OTHER UINT64_C(0x1234)

static struct sr_survey_task task;
static struct sr_announcer announcer;
static struct sr_err failure;

struct digest {
    uint8_t bytes[SR_SHA256_BYTES];
};

/* Gives the cluster a full backup at revision 12, which alone satisfies the retention rules, and
 * the other cluster an entry in the catalog. */
static int set_up(void **state)
{
    struct world *world = *state = world_open(365 * DAY);
    const struct sr_backup_context *context = &world->members[0].context;
    fixture_ok(sr_announcer_open(&announcer, context, &world->target, &failure), &failure);
    fixture_ok(sr_survey_open(&task, context, &announcer, &failure), &failure);
    /* The cluster must have a level whose manifests this version can read. */
    Strongroom__Command *init = init_voters(3);
    init->cluster->init->members[0]->feature_level = 1;
    applied(&world->fixture, init);
    world->config.retention.last = 1;
    world->config.retention.incremental_days = 10;
    write_keys(world, 10);
    run_full_backup(world);

    Strongroom__SupersededBackups entry = STRONGROOM__SUPERSEDED_BACKUPS__INIT;
    Strongroom__BackupSurvey survey = STRONGROOM__BACKUP_SURVEY__INIT;
    entry.target = survey.target = world->target.name;
    entry.cluster_id = OTHER;
    survey.superseded = (Strongroom__SupersededBackups *[]){&entry};
    survey.n_superseded = 1;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(SURVEY, survey, &survey);
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    return 0;
}

static int tear_down(void **state)
{
    sr_survey_close(&task);
    sr_announcer_close(&announcer);
    world_close(*state);
    return 0;
}

/* Stores a backup of the other cluster that is @age_ms old. Returns the digest of its manifest. */
static struct digest plant(struct world *world, enum sr_archive_kind kind, uint64_t sequence,
                           int64_t revision, uint64_t age_ms)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct digest digest;
    for (enum sr_object_type type = SR_OBJECT_ARCHIVE; type <= SR_OBJECT_MANIFEST; type++) {
        char path[256];
        struct timespec time = {.tv_sec = (time_t)((test_clock_ms() - age_ms) / 1000)};
        sr_object_name(OTHER, kind, sequence, revision, type, name);
        fixture_ok(sr_target_put_bytes(task.target, name, name, strlen(name), NULL, &failure),
                   &failure);
        uploaded_path(world, name, path);
        assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, 0), 0);
    }
    fixture_ok(sr_sha256(sr_bytes_of(name), digest.bytes, &failure), &failure);
    return digest;
}

/* As plant, for a full backup with a valid manifest, which shows that it is @age_ms old. Its
 * objects are new, as if they had just been copied. */
static struct digest plant_copy(struct world *world, uint64_t sequence, int64_t revision,
                                uint64_t age_ms)
{
    static uint8_t zeros[SR_SHA256_BYTES];
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    Strongroom__Manifest manifest = STRONGROOM__MANIFEST__INIT;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct digest digest;
    sr_object_name(OTHER, SR_ARCHIVE_FULL, sequence, revision, SR_OBJECT_ARCHIVE, name);
    manifest.format = SR_MANIFEST_FORMAT;
    manifest.cluster_id = OTHER;
    manifest.target = world->target.name;
    manifest.kind = SR_ARCHIVE_FULL;
    manifest.sequence = sequence;
    manifest.until_revision = revision;
    manifest.object = name;
    manifest.size = manifest.n_groups = 1;
    manifest.groups = &manifest.content_hash;
    manifest.content_hash = (ProtobufCBinaryData){SR_SHA256_BYTES, zeros};
    manifest.archive_id = (ProtobufCBinaryData){SR_ARCHIVE_ID_BYTES, zeros};
    manifest.wrapping_key_id = (ProtobufCBinaryData){SR_KEY_ID_BYTES, zeros};
    manifest.started_ms = manifest.finished_ms = test_clock_ms() - age_ms;
    fixture_ok(sr_manifest_sign(&manifest, zeros, &file, digest.bytes, &failure), &failure);
    fixture_ok(sr_target_put_bytes(task.target, name, "a", 1, NULL, &failure), &failure);
    sr_object_name(OTHER, SR_ARCHIVE_FULL, sequence, revision, SR_OBJECT_MANIFEST, name);
    fixture_ok(sr_target_put_bytes(task.target, name, file.data, file.size, NULL, &failure),
               &failure);
    return digest;
}

/* As a takeover does. The put publishes the catalog. */
static void inherit(struct world *world, struct digest digest)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    sr_inherited_add(added, OTHER, (struct sr_bytes){digest.bytes, SR_SHA256_BYTES},
                     SR_INHERITED_RECORDS);
    fixture_ok(sr_backup_inherit(world->fixture.store, added, false, &failure), &failure);
    applied(&world->fixture, put_text("first", "value"));
}

static void record_merge(struct world *world, struct digest digest)
{
    Strongroom__V1__PendingMerge merge = STRONGROOM__V1__PENDING_MERGE__INIT;
    merge.cluster_id = OTHER;
    merge.manifest_sha256 = &(ProtobufCBinaryData){SR_SHA256_BYTES, digest.bytes};
    merge.n_manifest_sha256 = 1;
    fixture_ok(sr_merge_action_inherit(world->fixture.store, &merge, &failure), &failure);
    applied(&world->fixture, put_text("second", "value"));
}

static void run_survey(void)
{
    test_clock_advance(HOUR);
    sr_announcer_step(&announcer);
    sr_survey_step(&task);
}

/* Runs a survey, and checks the catalog and the target. */
static void expect(struct world *world, enum sr_remainder remainder, uint64_t backups)
{
    run_survey();
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    const Strongroom__SupersededBackups *entry = sr_backup_superseded(catalog, "far", OTHER);
    assert_non_null(entry);
    assert_string_equal(entry->error, "");
    assert_int_equal(sr_backup_remainder(catalog, entry), remainder);
    assert_int_equal(sr_backup_blocks_erasures(catalog, "far"), remainder == SR_REMAINDER_UNREAD);
    assert_int_equal(entry->backups, backups);

    struct sr_superseded listed;
    sr_superseded_init(&listed, world->target.name, OTHER);
    fixture_ok(sr_superseded_list(&task, catalog, &listed, &failure), &failure);
    assert_int_equal(listed.entry.backups, backups);
    sr_superseded_close(&listed);
}

/* The incremental backups of the last ten days then need only this cluster's full backup. */
static void pass_retention(void)
{
    test_clock_advance(11 * DAY);
}

static void inherited_backups_expire_and_the_newest_full_one_is_last(void **state)
{
    struct world *world = *state;
    plant_copy(world, 1, 2, 30 * DAY);
    plant(world, SR_ARCHIVE_INCREMENTAL, 1, 3, 25 * DAY);
    inherit(world, plant_copy(world, 2, 4, 20 * DAY)); /* the last ten days need it */
    for (uint64_t sequence = 2; sequence < 301; sequence++) {
        plant(world, SR_ARCHIVE_INCREMENTAL, sequence, 5, DAY);
    }
    inherit(world, plant(world, SR_ARCHIVE_INCREMENTAL, 301, 5, DAY));
    run_survey(); /* untested, the incremental one may stay while an older full one exists */
    expect(world, SR_REMAINDER_NONE, 301);
    pass_retention();
    expect(world, SR_REMAINDER_NONE, 1);
    expect(world, SR_REMAINDER_NONE, 0);
    assert_true(world_check_manifests(world, SR_ARCHIVE_FULL, &(size_t){0}) > 0);
}

/* Decision 0505. */
static void copied_backups_keep_their_dates(void **state)
{
    struct world *world = *state;
    world->config.retention.yearly = 4; /* this cluster's own backup is one of them */
    for (uint64_t i = 1; i <= 5; i++) {
        inherit(world, plant_copy(world, i, 2, (6 - i) * 366 * DAY));
    }
    expect(world, SR_REMAINDER_NONE, 3);
}

/* Any writer of the target can sign manifests. If the two in the middle counted, the first backup
 * would no longer be among the last four. */
static void forged_manifests_displace_no_backup(void **state)
{
    struct world *world = *state;
    world->config.retention.last = 4;
    inherit(world, plant_copy(world, 1, 2, 30 * DAY));
    for (uint64_t sequence = 2; sequence <= 3; sequence++) {
        (void)plant_copy(world, sequence, 3, 25 * DAY);
    }
    inherit(world, plant_copy(world, 4, 4, 20 * DAY));
    expect(world, SR_REMAINDER_NONE, 4);
}

/* The first may be the only backup of its year, and its manifest may be put back next. */
static void a_backup_without_a_date_expires_only_if_it_would_with_any(void **state)
{
    struct world *world = *state;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    world->config.retention.yearly = 3;
    sr_object_name(OTHER, SR_ARCHIVE_FULL, 1, 2, SR_OBJECT_ARCHIVE, name);
    fixture_ok(sr_target_put_bytes(task.target, name, "a", 1, NULL, &failure), &failure);
    inherit(world, plant_copy(world, 2, 4, 366 * DAY));
    expect(world, SR_REMAINDER_NONE, 2);
    world->config.retention.yearly = 2;
    expect(world, SR_REMAINDER_NONE, 1);
}

/* This cluster has the revision too, as it would after a rollback of all disks. */
static void a_remainder_stays_until_its_records_are_inherited(void **state)
{
    struct world *world = *state;
    struct digest digest = plant(world, SR_ARCHIVE_FULL, 1, 2, DAY);
    pass_retention();
    expect(world, SR_REMAINDER_UNREAD, 1);
    record_merge(world, digest);
    expect(world, SR_REMAINDER_RECORDS, 1);
    inherit(world, digest);
    expect(world, SR_REMAINDER_NONE, 0);
}

static void a_later_backup_is_a_remainder_again(void **state)
{
    struct world *world = *state;
    inherit(world, plant(world, SR_ARCHIVE_FULL, 1, 2, DAY));
    expect(world, SR_REMAINDER_NONE, 1);
    plant(world, SR_ARCHIVE_INCREMENTAL, 1, 2, 0); /* a change of access has no revision */
    pass_retention();
    expect(world, SR_REMAINDER_UNREAD, 2);
}

static void a_name_with_a_high_sequence_and_an_old_revision_hides_nothing(void **state)
{
    struct world *world = *state;
    inherit(world, plant(world, SR_ARCHIVE_FULL, 1, 2, DAY));
    plant(world, SR_ARCHIVE_INCREMENTAL, 1, 3, 0);
    plant(world, SR_ARCHIVE_INCREMENTAL, 2, 1, 0);
    expect(world, SR_REMAINDER_UNREAD, 3);
    /* Nor do more of them than a survey considers. */
    for (uint64_t i = 1; i < SR_SURVEY_MANIFESTS_MAX; i++) {
        plant(world, SR_ARCHIVE_INCREMENTAL, 2 + i, 1, 0);
    }
    expect(world, SR_REMAINDER_UNREAD, 2 + SR_SURVEY_MANIFESTS_MAX);
}

static void nothing_is_deleted_without_a_tested_backup(void **state)
{
    struct world *world = *state;
    inherit(world, plant(world, SR_ARCHIVE_FULL, 1, 2, DAY));
    pass_retention();
    world->config.restore_test_enabled = true;
    expect(world, SR_REMAINDER_NONE, 1);
    world->config.restore_test_enabled = false;
    expect(world, SR_REMAINDER_NONE, 0);
}

static void nothing_is_deleted_while_another_cluster_stores_heartbeats(void **state)
{
    struct world *world = *state;
    Strongroom__Generation other = sr_generation_first(FIXTURE_CLUSTER);
    bool is_paused = false;
    other.cluster_id = OTHER;
    inherit(world, plant(world, SR_ARCHIVE_FULL, 1, 2, DAY));
    pass_retention();
    fixture_ok(sr_heartbeat_write(task.target, &other, &(struct sr_heartbeats){0},
                                  (Strongroom__Heartbeat)STRONGROOM__HEARTBEAT__INIT, &is_paused,
                                  &failure),
               &failure);
    expect(world, SR_REMAINDER_NONE, 1);
    expect(world, SR_REMAINDER_NONE, 1); /* an hour between two reads is not an hour of silence */
    for (unsigned second = 0; second < 30; second++) {
        test_clock_advance(SECOND);
        sr_announcer_step(&announcer);
    }
    expect(world, SR_REMAINDER_NONE, 0);
}

/* A hung target blocks the announcer's thread, so that no further step begins. */
static void an_announcer_that_makes_no_progress_reports_its_target(void **state)
{
    (void)state;
    sr_announcer_step(&announcer);
    test_clock_advance(10 * SECOND);
    assert_int_equal(sr_announcer_summary(&announcer).failure[0], 0);
    test_clock_advance(MINUTE);
    struct sr_announcer_summary summary = sr_announcer_summary(&announcer);
    assert_string_equal(summary.failure, "it is not responding");
    sr_announcer_step(&announcer);
    assert_int_equal(sr_announcer_summary(&announcer).failure[0], 0);
}

static void add_numbered(struct sr_inherited *inherited, uint64_t number, unsigned flags)
{
    uint8_t sha256[SR_SHA256_BYTES] = {0};
    sr_put_u64(sha256, number);
    sr_inherited_add(inherited, OTHER, (struct sr_bytes){sha256, sizeof(sha256)}, flags);
}

static void a_full_list_loses_its_oldest_digests(void **state)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *inherited = sr_zalloc(sizeof(*inherited));
    (void)state;
    for (uint64_t number = 0; number < SR_INHERITED_MAX + 3; number++) {
        add_numbered(inherited, number, 0);
    }
    add_numbered(inherited, 3, SR_INHERITED_RECORDS);
    add_numbered(inherited, 3, 0);
    sr_inherited_add(inherited, OTHER, sr_bytes_of("too short"), SR_INHERITED_RECORDS);
    assert_int_equal(inherited->count, SR_INHERITED_MAX);
    for (size_t i = 0; i < inherited->count; i++) {
        assert_int_equal(sr_get_u64(inherited->list[i]->manifest_sha256.data), i + 3);
        assert_int_equal(inherited->list[i]->has_records, i == 0);
    }
}

/* Level 1 must have the state of 0.9.0, which does not know the field. */
static void trust_survives_a_discard_and_needs_its_level(void **state)
{
    const Strongroom__BackupCatalog empty = STRONGROOM__BACKUP_CATALOG__INIT;
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    (void)state;
    add_numbered(added, 1, SR_INHERITED_TRUSTED);
    add_numbered(added, 1, SR_INHERITED_RECORDS);
    add_numbered(added, 2, SR_INHERITED_RECORDS);
    for (unsigned level = 1; level <= SR_LEVEL_TRUSTED_BACKUPS; level++) {
        SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
        sr_backup_execute_inherit(&empty, added, false, level, &packed);
        SR_SHARED const Strongroom__BackupCatalog *next =
            sr_shared_unpack(&strongroom__backup_catalog__descriptor, sr_buf_bytes(&packed));
        assert_int_equal(next->n_inherited, 2);
        assert_int_equal(next->inherited[0]->is_trusted, level == SR_LEVEL_TRUSTED_BACKUPS);
        assert_false(next->inherited[1]->is_trusted);
    }
}

static void forge_announcements(struct world *world, uint64_t first_id, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        world_forge_announcement(world, 1, first_id + i);
    }
}

static void forged_announcements_do_not_hide_a_remainder(void **state)
{
    struct world *world = *state;
    const uint64_t hidden = 1; /* only its announcement names it, and that sorts first */
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(hidden, SR_ARCHIVE_FULL, 1, 2, SR_OBJECT_MANIFEST, name);
    fixture_ok(sr_target_put_bytes(task.target, name, "x", 1, NULL, &failure), &failure);
    world_forge_announcement(world, 1, hidden);
    /* These are lower than this cluster, so its check for a takeover does not object to them. */
    forge_announcements(world, hidden + 1, SR_SUPERSEDED_MAX);
    run_survey();
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_non_null(sr_backup_superseded(catalog, "far", hidden));
}

static int list_hidden_announcement(struct sr_target *target, const char *prefix, const char *after,
                                    sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct sr_target_object object = {0};
    Strongroom__Generation generation = sr_generation_first(FIXTURE_CLUSTER);
    (void)target;
    (void)after;
    generation.cluster_id = OTHER + 1;
    (void)sr_announcement_name(&generation, SR_ANNOUNCEMENT_PRIMARY, object.name);
    return strncmp(object.name, prefix, strlen(prefix)) == 0 ? each(arg, &object, err) : SR_OK;
}

static void a_delete_marker_on_an_announcement_does_not_hide_a_remainder(void **state)
{
    static struct sr_target_operations versioned;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    versioned = *task.target->operations;
    versioned.list_hidden = list_hidden_announcement;
    task.target->operations = &versioned;
    sr_object_name(OTHER + 1, SR_ARCHIVE_FULL, 1, 2, SR_OBJECT_MANIFEST, name);
    fixture_ok(sr_target_put_bytes(task.target, name, "x", 1, NULL, &failure), &failure);
    run_survey();
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(*state);
    const Strongroom__SupersededBackups *entry = sr_backup_superseded(catalog, "far", OTHER + 1);
    assert_non_null(entry);
    assert_int_equal(sr_backup_remainder(catalog, entry), SR_REMAINDER_UNREAD);
}

static void a_survey_that_omits_a_cluster_is_not_final(void **state)
{
    struct world *world = *state;
    sr_announcer_step(&announcer); /* it finds that no other cluster is running */
    forge_announcements(world, OTHER + 1, 1024);
    sr_survey_step(&task);
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    assert_false(sr_backup_chain(catalog, "far", SR_ARCHIVE_FULL)->is_surveyed);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(inherited_backups_expire_and_the_newest_full_one_is_last),
        TEST(copied_backups_keep_their_dates),
        TEST(forged_manifests_displace_no_backup),
        TEST(a_backup_without_a_date_expires_only_if_it_would_with_any),
        TEST(a_remainder_stays_until_its_records_are_inherited),
        TEST(a_later_backup_is_a_remainder_again),
        TEST(a_name_with_a_high_sequence_and_an_old_revision_hides_nothing),
        TEST(nothing_is_deleted_without_a_tested_backup),
        TEST(nothing_is_deleted_while_another_cluster_stores_heartbeats),
        TEST(an_announcer_that_makes_no_progress_reports_its_target),
        cmocka_unit_test(a_full_list_loses_its_oldest_digests),
        cmocka_unit_test(trust_survives_a_discard_and_needs_its_level),
        TEST(forged_announcements_do_not_hide_a_remainder),
        TEST(a_delete_marker_on_an_announcement_does_not_hide_a_remainder),
        TEST(a_survey_that_omits_a_cluster_is_not_final),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
