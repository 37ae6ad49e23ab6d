/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests restore planning: which backups on a target are chosen, and how problems are reported.
 */
#include "tests/unit/storage/backup/uploaded.h"
#include "tests/unit/storage/target/memory_target.h"

static const struct sr_restore_options anything = {0};

static int64_t until_of(const struct sr_manifest *manifest)
{
    return manifest->body->until_revision;
}

/* Asserts that each step starts at or before the end of the previous one, and advances the
 * state. */
static void check_steps(const struct sr_plan *plan)
{
    uint64_t bytes = 0;
    assert_true(plan->step_count > 0);
    assert_int_equal(plan->steps[0]->body->kind, SR_ARCHIVE_FULL);
    for (size_t i = 1; i < plan->step_count; i++) {
        assert_int_equal(plan->steps[i]->body->kind, SR_ARCHIVE_INCREMENTAL);
        assert_true(plan->steps[i]->body->since_revision <= until_of(plan->steps[i - 1]));
        assert_true(until_of(plan->steps[i]) >= until_of(plan->steps[i - 1]));
        assert_true(plan->steps[i]->body->index > plan->steps[i - 1]->body->index);
    }
    for (size_t i = 0; i < plan->step_count; i++) {
        bytes += plan->steps[i]->body->size;
    }
    assert_int_equal(plan->bytes, bytes);
}

static void test_the_default_plan_restores_the_latest_revision(void **state)
{
    struct world *world = backup_world();
    int64_t revision = sr_store_revision(world->fixture.store);
    (void)state;
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    check_steps(plan);
    assert_int_equal(plan->cluster_count, 1);
    assert_int_equal(plan->cluster_id, FIXTURE_CLUSTER);
    assert_int_equal(plan->clusters[0].full_backups, 2);
    assert_int_equal(plan->clusters[0].newest_revision, revision);
    assert_int_equal(plan->full_count, 2);
    assert_ptr_equal(plan->steps[0], plan->full[1]);
    assert_int_equal(plan->revision, revision);
    assert_int_equal(plan->newest_revision, revision);
    assert_int_equal(plan->newest_ms, sr_plan_time(sr_plan_last(plan)));
    assert_int_equal(plan->warning_count, 0);
    assert_true(sr_is_fingerprint(plan->fingerprint));
    assert_false(sr_plan_stops_within(plan));
    sr_plan_free(plan);
    world_close(world);
}

static void test_every_revision_has_a_plan(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    int64_t first = until_of(all->full[0]);
    (void)state;
    for (int64_t revision = first; revision <= all->revision; revision++) {
        struct sr_restore_options options = {.revision = revision};
        struct sr_plan *plan = uploaded_plan_ok(world, &options);
        check_steps(plan);
        bool second = revision >= until_of(plan->full[1]);
        assert_ptr_equal(plan->steps[0], plan->full[second ? 1 : 0]);
        assert_int_equal(plan->revision, revision);
        assert_true(until_of(sr_plan_last(plan)) >= revision);
        if (plan->step_count > 1) { /* no step is superfluous */
            assert_true(until_of(plan->steps[plan->step_count - 2]) < revision);
        }
        assert_int_equal(sr_plan_stops_within(plan), until_of(sr_plan_last(plan)) > revision);
        assert_int_equal(plan->newest_revision, all->revision);
        sr_plan_free(plan);
    }
    struct sr_restore_options before = {.revision = first - 1};
    assert_plan_fails(world, &before, SR_NOT_FOUND,
                      "that revision is before the oldest full backup");
    struct sr_restore_options beyond = {.revision = all->revision + 1};
    assert_plan_fails(world, &beyond, SR_NOT_FOUND, "is not available: the backups end at");
    sr_plan_free(all);
    world_close(world);
}

static void test_every_time_has_a_plan(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    uint64_t first = sr_plan_time(all->full[0]);
    (void)state;
    for (uint64_t ms = first; ms <= all->newest_ms; ms += 500) {
        struct sr_restore_options options = {.time_ms = ms};
        struct sr_plan *plan = uploaded_plan_ok(world, &options);
        check_steps(plan);
        assert_true(sr_plan_time(plan->steps[0]) <= ms);
        assert_true(sr_plan_time(sr_plan_last(plan)) >= ms);
        if (plan->step_count > 1) {
            assert_true(sr_plan_time(plan->steps[plan->step_count - 2]) <= ms);
        }
        sr_plan_free(plan);
    }
    struct sr_restore_options before = {.time_ms = first - 1};
    assert_plan_fails(world, &before, SR_NOT_FOUND, "is before the oldest full backup");
    struct sr_restore_options later = {.time_ms = all->newest_ms + HOUR};
    struct sr_plan *plan = uploaded_plan_ok(world, &later);
    assert_int_equal(plan->revision, all->revision);
    assert_true(plan_has_warning(plan, "nothing was backed up between"));
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(world);
}

static void test_a_specific_full_backup(void **state)
{
    struct world *world = backup_world();
    struct sr_restore_options options = {.sequence = 1, .target = "far"};
    (void)state;
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    check_steps(plan);
    assert_int_equal(plan->steps[0]->body->sequence, 1);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    sr_plan_free(plan);
    options.sequence = 9;
    assert_plan_fails(world, &options, SR_NOT_FOUND, "full backup 9 does not exist");
    world_close(world);
}

static void test_a_restore_test_lists_only_recent_incremental_backups(void **state)
{
    struct world *world = backup_world();
    struct sr_restore_options options = {.cluster_id = FIXTURE_CLUSTER,
                                         .sequence = 1,
                                         .oldest_incremental = 1,
                                         .last_incremental = 5500};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    /* Empty blocks do not end the listing. */
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_true(plan->step_count > 1);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    sr_plan_free(plan);

    for (uint64_t sequence = 1500; sequence <= 5500; sequence += 1000) {
        sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, sequence, 1, SR_OBJECT_MANIFEST,
                       name);
        uploaded_write(world, name, "old", 3);
    }
    options.sequence = 2;
    plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->clusters[0].incrementals, 2);
    sr_plan_free(plan);
    world_close(world);
}

static void test_no_backups(void **state)
{
    struct world *world = world_open(DAY);
    struct sr_restore_options options = {.cluster_id = 0xaa};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    assert_plan_fails(world, &anything, SR_NOT_FOUND, "there are no backups");
    assert_plan_fails(world, &options, SR_NOT_FOUND,
                      "there are no backups of cluster 00000000000000aa");
    char path[256];
    uploaded_path(world, "00000000000000aa", path);
    assert_int_equal(mkdir(path, 0700), 0);
    uploaded_path(world, "00000000000000aa/snapshots", path);
    assert_int_equal(mkdir(path, 0700), 0);
    uploaded_write(world, "00000000000000aa/snapshots/0000000001-7.srm", "old", 3);
    assert_plan_fails(world, &anything, SR_FORMAT, "strongroom cluster import-etcd");
    world_run(world, MINUTE, SECOND);
    run_incremental_backup(world, 3);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, name);
    uploaded_remove(world, name);
    assert_plan_fails(world, &anything, SR_NOT_FOUND, "there is no full backup of cluster");
    world_close(world);
}

/* ---- Foreign backups ---- */

static void copy_as(const struct world *world, const char *from, const char *to)
{
    struct sr_buf file = uploaded_read(world, from);
    uploaded_write(world, to, file.data, file.size);
    sr_buf_close(&file);
}

static void test_several_clusters(void **state)
{
    struct world *world = backup_world();
    char name[SR_OBJECT_NAME_BYTES_MAX];
    char copy[SR_OBJECT_NAME_BYTES_MAX];
    char path[256];
    (void)state;
    uploaded_path(world, "00000000000000aa", path);
    assert_int_equal(mkdir(path, 0700), 0);
    uploaded_path(world, "00000000000000aa/full", path);
    assert_int_equal(mkdir(path, 0700), 0);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, name);
    (void)snprintf(copy, sizeof(copy), "00000000000000aa%s", strchr(name, '/'));
    copy_as(world, name, copy);
    assert_plan_fails(world, &anything, SR_INVALID, "there are 2 clusters: specify which one");
    struct sr_restore_options options = {.cluster_id = FIXTURE_CLUSTER};
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->full_count, 2);
    sr_plan_free(plan);
    options.cluster_id = 0xaa;
    assert_plan_fails(world, &options, SR_REJECTED,
                      "foreign: it belongs to cluster 00000000000000c1");
    world_close(world);
}

static void test_signer_target_and_minimum_revision_are_checked(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    struct sr_restore_options options = {.signed_by = all->fingerprint};
    uint8_t other[SR_SIGNING_BYTES] = {1};
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    (void)state;
    sr_plan_free(uploaded_plan_ok(world, &options));
    sr_fingerprint(other, fingerprint);
    options.signed_by = fingerprint;
    assert_plan_fails(world, &options, SR_REJECTED, "foreign: ");
    options = (struct sr_restore_options){.public_key = other};
    assert_plan_fails(world, &options, SR_REJECTED, "foreign: ");
    options = (struct sr_restore_options){.target = "near"};
    assert_plan_fails(world, &options, SR_REJECTED, "foreign: it was made for target far");
    options = (struct sr_restore_options){.revision_min = all->revision};
    sr_plan_free(uploaded_plan_ok(world, &options));
    options.revision_min++;
    assert_plan_fails(world, &options, SR_REJECTED, "stale: the backups end at revision");
    sr_plan_free(all);
    world_close(world);
}

/* Re-signs unchanged manifests with an unknown key. */
static void test_a_forged_manifest(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    uint8_t seed[SR_SIGNING_BYTES] = {3};
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_buf file = {0};
    struct sr_err err = {0};
    (void)state;
    fixture_ok(sr_manifest_sign(all->full[1]->body, seed, &file, sha256, &err), &err);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 1, name);
    uploaded_write(world, name, file.data, file.size);
    assert_plan_fails(world, &anything, SR_REJECTED, "foreign: ");
    sr_buf_clear(&file);
    fixture_ok(sr_manifest_sign(sr_plan_last(all)->body, seed, &file, sha256, &err), &err);
    struct sr_buf good = {0};
    memset(seed, 7, sizeof(seed)); /* the cluster's key */
    fixture_ok(sr_manifest_sign(all->full[1]->body, seed, &good, sha256, &err), &err);
    uploaded_write(world, name, good.data, good.size);
    sr_plan_free(uploaded_plan_ok(world, &anything));
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -1, name);
    uploaded_write(world, name, file.data, file.size);
    assert_plan_fails(world, &anything, SR_REJECTED, "foreign: ");
    sr_buf_close(&file);
    sr_buf_close(&good);
    sr_plan_free(all);
    world_close(world);
}

/* ---- Corrupt and missing backups ---- */

static void test_every_bit_flip_in_a_manifest_is_rejected(void **state)
{
    struct world *world = backup_world();
    static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};
    (void)state;
    for (size_t k = 0; k < 2; k++) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        uploaded_name(world, kinds[k], SR_OBJECT_MANIFEST, -1, name);
        struct sr_buf file = uploaded_read(world, name);
        for (size_t i = 0; i < file.size; i++) {
            struct sr_plan *plan = NULL;
            struct sr_err err = {0};
            file.data[i] ^= (uint8_t)(1U << (i % 8));
            uploaded_write(world, name, file.data, file.size);
            int status = uploaded_plan(world, &anything, &plan, &err);
            if (status != SR_CORRUPT && status != SR_REJECTED && status != SR_FORMAT) {
                fail_msg("a flip at %zu of %s: %s", i, name, sr_status_text(status));
            }
            sr_plan_free(plan);
            file.data[i] ^= (uint8_t)(1U << (i % 8));
        }
        for (size_t size = 0; size < file.size; size += 17) {
            uploaded_write(world, name, file.data, size);
            assert_plan_fails(world, &anything, SR_CORRUPT, "truncated: ");
        }
        uploaded_write(world, name, file.data, file.size);
        sr_plan_free(uploaded_plan_ok(world, &anything));
        sr_buf_close(&file);
    }
    world_close(world);
}

static void test_swapped_manifests_are_rejected(void **state)
{
    struct world *world = backup_world();
    char first[SR_OBJECT_NAME_BYTES_MAX];
    char second[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, first);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 1, second);
    struct sr_buf old = uploaded_read(world, first);
    struct sr_buf young = uploaded_read(world, second);
    uploaded_write(world, first, young.data, young.size);
    assert_plan_fails(world, &anything, SR_REJECTED, "swapped: ");
    uploaded_write(world, first, old.data, old.size);
    uploaded_write(world, second, old.data, old.size);
    assert_plan_fails(world, &anything, SR_REJECTED, "stale: ");
    sr_buf_close(&old);
    sr_buf_close(&young);
    world_close(world);
}

/* A missing full backup produces a warning even if the newest state does not need it. */
static void test_a_missing_full_backup(void **state)
{
    struct world *world = backup_world();
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, name);
    uploaded_remove(world, name);
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_true(plan_has_warning(plan, "were pruned or deleted"));
    assert_int_equal(plan->full_count, 1);
    sr_plan_free(plan);
    world_close(world);
}

static void test_a_missing_incremental_backup(void **state)
{
    struct world *world = backup_world();
    struct sr_restore_options salvage = {.salvage = true};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    assert_true(all->step_count > 3);
    int64_t left = until_of(all->steps[all->step_count - 3]);
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -2, name);
    uploaded_remove(world, name);
    assert_plan_fails(world, &anything, SR_CORRUPT, "truncated: incremental backup");
    struct sr_plan *plan = uploaded_plan_ok(world, &salvage);
    check_steps(plan);
    assert_int_equal(plan->revision, left);
    assert_int_equal(plan->newest_revision, all->revision);
    assert_true(plan_has_warning(plan, "are missing"));
    sr_plan_free(plan);
    struct sr_restore_options before = {.revision = left}; /* the later gap does not matter */
    plan = uploaded_plan_ok(world, &before);
    assert_int_equal(plan->revision, left);
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(world);
}

static void test_salvage_skips_corrupt_manifests(void **state)
{
    struct world *world = backup_world();
    struct sr_restore_options salvage = {.salvage = true};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 1, name);
    struct sr_buf file = uploaded_read(world, name);
    file.data[file.size / 2] ^= 1;
    uploaded_write(world, name, file.data, file.size);
    assert_plan_fails(world, &anything, SR_CORRUPT, "edited: ");
    struct sr_plan *plan = uploaded_plan_ok(world, &salvage);
    check_steps(plan); /* restoring from the first full backup loses nothing */
    assert_int_equal(plan->steps[0]->body->sequence, 1);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    assert_true(plan_has_warning(plan, "skipped: manifest"));
    sr_plan_free(plan);
    sr_buf_close(&file);
    world_close(world);
}

static void test_salvage_skips_corrupt_archives(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    struct sr_plan_exclusion without[] = {
        {.kind = SR_ARCHIVE_FULL, .sequence = all->full[1]->body->sequence},
        {.kind = SR_ARCHIVE_INCREMENTAL, .sequence = sr_plan_last(all)->body->sequence},
    };
    struct sr_restore_options salvage = {.salvage = true, .excluded = without, .excluded_count = 1};
    (void)state;
    struct sr_plan *plan = uploaded_plan_ok(world, &salvage);
    check_steps(plan);
    assert_int_equal(plan->steps[0]->body->sequence, 1);
    assert_int_equal(plan->revision, all->revision);
    assert_true(plan_has_warning(plan, "is corrupt"));
    sr_plan_free(plan);
    salvage.excluded_count = 2;
    plan = uploaded_plan_ok(world, &salvage);
    check_steps(plan);
    assert_int_equal(plan->revision, sr_plan_last(all)->body->since_revision);
    sr_plan_free(plan);
    salvage.salvage = false; /* exclusions apply only with salvage */
    plan = uploaded_plan_ok(world, &salvage);
    assert_int_equal(plan->revision, all->revision);
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(world);
}

/* Compaction removed revisions before they were backed up, so none of them can be restored. */
static void test_a_gap_followed_by_a_full_backup(void **state)
{
    struct world *world = world_open(365 * DAY);
    (void)state;
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    run_incremental_backup(world, 5);
    int64_t before = sr_store_revision(world->fixture.store);
    uint64_t before_ms = test_clock_ms();
    world->leader = 0;
    for (unsigned i = 0; i < 50; i++) {
        applied(&world->fixture, put_text("again", "and again"));
    }
    test_clock_advance(SECOND);
    applied(&world->fixture, compact(sr_store_revision(world->fixture.store)));
    write_keys(world, 5);
    fixture_finish_compaction(&world->fixture);
    world->leader = 1;
    world_run(world, 10 * MINUTE, SECOND);
    run_incremental_backup(world, 5);
    run_incremental_backup(world, 5);

    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    check_steps(plan);
    assert_int_equal(plan->full_count, 2);
    assert_int_equal(plan->warning_count, 0);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    int64_t second = until_of(plan->full[1]);
    assert_true(second > before + 50);
    sr_plan_free(plan);
    struct sr_restore_options options = {.revision = before};
    plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->revision, before);
    sr_plan_free(plan);
    options.revision = before + 20;
    assert_plan_fails(world, &options, SR_NOT_FOUND, "were never backed up, or have been deleted");
    options = (struct sr_restore_options){.time_ms = before_ms + SECOND / 2};
    assert_plan_fails(world, &options, SR_NOT_FOUND, "were never backed up, or have been deleted");
    options = (struct sr_restore_options){.sequence = 1}; /* a restore test stops at the gap */
    plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->revision, before);
    assert_true(plan_has_warning(plan, "are missing"));
    sr_plan_free(plan);
    world_close(world);
}

/* ---- Unreadable and unlisted backups ---- */

static int plan_of(struct memory_bucket *bucket, const struct sr_restore_options *options,
                   struct sr_plan **ret, struct sr_err *err)
{
    struct sr_target *target = memory_target(bucket);
    int status = sr_plan_create(target, options, ret, err);
    sr_target_close(target);
    return status;
}

/* A lifecycle rule has moved it to cold storage. */
static void test_a_manifest_in_cold_storage_fails_only_plans_that_need_it(void **state)
{
    struct world *world = backup_world();
    struct memory_bucket bucket = {0};
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    char first[SR_OBJECT_NAME_BYTES_MAX];
    char second[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    uploaded_copy_all(world, &bucket);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, first);
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 1, second);
    memory_get_object(&bucket, first)->unreadable = true;
    fixture_ok(plan_of(&bucket, &anything, &plan, &err), &err);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    assert_true(plan_has_warning(plan, "cannot be read: "));
    int64_t base = until_of(sr_plan_base(plan));
    sr_plan_free(plan);
    struct sr_restore_options options = {.revision = base - 1};
    assert_int_equal(plan_of(&bucket, &options, &plan, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, "InvalidObjectState"));
    sr_plan_free(plan);
    /* If the newest full backup is unreadable, the previous one and the incremental backups replace
     * it. */
    memory_get_object(&bucket, first)->unreadable = false;
    memory_get_object(&bucket, second)->unreadable = true;
    fixture_ok(plan_of(&bucket, &anything, &plan, &err), &err);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    sr_plan_free(plan);
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -2, second);
    memory_get_object(&bucket, second)->unreadable = true;
    assert_int_equal(plan_of(&bucket, &anything, &plan, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, second));
    sr_plan_free(plan);
    memory_clear(&bucket);
    world_close(world);
}

/* Retention has removed a backup from the catalog and from newer manifests, but the bucket did not
 * allow deleting it. */
static void test_a_pruned_backup_that_still_exists_is_usable(void **state)
{
    struct world *world = backup_world();
    struct memory_bucket bucket = {0};
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    (void)state;
    uploaded_copy_all(world, &bucket);
    world->config.retention.last = 1;
    world->config.retention.incremental_days = 0;
    run_full_backup(world);
    run_full_backup(world);
    uploaded_copy_all(world, &bucket);
    struct objects left = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(left.count, 2);
    sr_free(left.names);
    fixture_ok(plan_of(&bucket, &anything, &plan, &err), &err);
    assert_int_equal(plan->full_count, 3);
    int64_t oldest = until_of(plan->full[0]);
    sr_plan_free(plan);
    for (int64_t revision = oldest; revision < oldest + 12; revision++) {
        struct sr_restore_options options = {.revision = revision};
        fixture_ok(plan_of(&bucket, &options, &plan, &err), &err);
        assert_int_equal(plan->revision, revision);
        check_steps(plan);
        sr_plan_free(plan);
    }
    memory_clear(&bucket);
    world_close(world);
}

/* A member that lost its claim uploads the same revisions again, much later. */
static void test_a_duplicate_incremental_hides_no_others(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    const uint64_t last_ms = all->newest_ms;
    size_t middle = all->incremental_count / 2;
    Strongroom__Manifest *again = all->incrementals[middle]->body;
    const uint64_t from_ms = sr_plan_time(all->incrementals[middle]) + 1;
    uint8_t seed[SR_SIGNING_BYTES]; /* the cluster's key */
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    char object[SR_OBJECT_NAME_BYTES_MAX];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_buf file = {0};
    struct sr_err err = {0};
    (void)state;
    memset(seed, 7, sizeof(seed));
    again->sequence = 99;
    again->started_ms = again->finished_ms = last_ms + MINUTE;
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, 99, again->until_revision,
                   SR_OBJECT_ARCHIVE, object);
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, 99, again->until_revision,
                   SR_OBJECT_MANIFEST, name);
    again->object = object;
    fixture_ok(sr_manifest_sign(again, seed, &file, sha256, &err), &err);
    uploaded_write(world, name, file.data, file.size);
    for (uint64_t ms = from_ms; ms <= last_ms; ms += 500) {
        struct sr_restore_options options = {.time_ms = ms};
        struct sr_plan *plan = uploaded_plan_ok(world, &options);
        assert_true(sr_plan_time(sr_plan_last(plan)) >= ms);
        sr_plan_free(plan);
    }
    sr_buf_close(&file);
    sr_plan_free(all);
    world_close(world);
}

/* Another cluster with the same ID uploads to the same prefix. --signed-by selects one of them. */
static void test_two_clusters_in_one_prefix_are_distinguished(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    struct sr_manifest *oldest = all->full[0];
    uint8_t seed[SR_SIGNING_BYTES] = {3};
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_buf file = {0};
    struct sr_err err = {0};
    (void)state;
    oldest->body->sequence = 9;
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_FULL, 9, until_of(oldest), SR_OBJECT_ARCHIVE, name);
    oldest->body->object = name;
    fixture_ok(sr_manifest_sign(oldest->body, seed, &file, sha256, &err), &err);
    char theirs[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_FULL, 9, until_of(oldest), SR_OBJECT_MANIFEST,
                   theirs);
    uploaded_write(world, theirs, file.data, file.size);
    assert_plan_fails(world, &anything, SR_REJECTED, "choose one with --signed-by");
    struct sr_restore_options options = {.signed_by = all->fingerprint};
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->full_count, 2);
    assert_int_equal(plan->revision, all->revision);
    sr_plan_free(plan);
    sr_buf_close(&file);
    sr_plan_free(all);
    world_close(world);
}

/* ---- Keys ---- */

static void test_the_recovery_key_is_checked(void **state)
{
    struct world *world = backup_world();
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    struct sr_recovery_private *other = NULL;
    struct sr_err err = {0};
    (void)state;
    fixture_ok(sr_recovery_generate(false, &other, &err), &err);
    fixture_ok(sr_plan_check_key(plan, &world->recovery->public_half, &err), &err);
    assert_int_equal(sr_plan_check_key(plan, &other->public_half, &err), SR_KEY);
    assert_non_null(strstr(err.text, "is not encrypted for recovery key"));
    sr_recovery_private_free(other);
    sr_plan_free(plan);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_default_plan_restores_the_latest_revision),
        cmocka_unit_test(test_every_revision_has_a_plan),
        cmocka_unit_test(test_every_time_has_a_plan),
        cmocka_unit_test(test_a_specific_full_backup),
        cmocka_unit_test(test_a_restore_test_lists_only_recent_incremental_backups),
        cmocka_unit_test(test_no_backups),
        cmocka_unit_test(test_several_clusters),
        cmocka_unit_test(test_signer_target_and_minimum_revision_are_checked),
        cmocka_unit_test(test_a_forged_manifest),
        cmocka_unit_test(test_every_bit_flip_in_a_manifest_is_rejected),
        cmocka_unit_test(test_swapped_manifests_are_rejected),
        cmocka_unit_test(test_a_missing_full_backup),
        cmocka_unit_test(test_a_missing_incremental_backup),
        cmocka_unit_test(test_salvage_skips_corrupt_manifests),
        cmocka_unit_test(test_salvage_skips_corrupt_archives),
        cmocka_unit_test(test_a_gap_followed_by_a_full_backup),
        cmocka_unit_test(test_a_manifest_in_cold_storage_fails_only_plans_that_need_it),
        cmocka_unit_test(test_a_pruned_backup_that_still_exists_is_usable),
        cmocka_unit_test(test_a_duplicate_incremental_hides_no_others),
        cmocka_unit_test(test_two_clusters_in_one_prefix_are_distinguished),
        cmocka_unit_test(test_the_recovery_key_is_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
