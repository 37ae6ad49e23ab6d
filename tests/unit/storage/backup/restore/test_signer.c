/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests restore after a member removal has rotated the backup secret. Backups from before the
 * rotation can still be restored, but anything that the removed member signs with the retired key
 * afterward is ignored.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "storage/backup/verify/verify.h"
#include "storage/encryption/rotation_chain.h"

static const struct sr_restore_options anything = {0};

static int64_t until_of(const struct sr_manifest *manifest)
{
    return manifest->body->until_revision;
}

static void fingerprint_of(uint64_t removals, char out[SR_FINGERPRINT_CHARS + 1])
{
    uint8_t secret[SR_BACKUP_SECRET_BYTES];
    uint8_t key[SR_SIGNING_BYTES];
    struct sr_err err = {0};
    world_secret_of(removals, secret);
    fixture_ok(sr_ed25519_public(secret, key, &err), &err);
    sr_fingerprint(key, out);
}

/* Makes two full backups and their incremental backups with the first key, then more with the
 * second. */
static struct world *rotated_world(void)
{
    struct world *world = backup_world();
    world_rotate_secret(world);
    run_incremental_backup(world, 5);
    run_incremental_backup(world, 5);
    return world;
}

/* Asserts that every revision and time since the first full backup can be planned. */
static void expect_all(struct world *world, const char *signed_by)
{
    struct sr_restore_options options = {.signed_by = signed_by};
    struct sr_plan *all = uploaded_plan_ok(world, &options);
    assert_int_equal(all->revision, sr_store_revision(world->fixture.store));
    for (int64_t revision = until_of(all->full[0]); revision <= all->revision; revision++) {
        struct sr_restore_options up_to = {.revision = revision, .signed_by = signed_by};
        struct sr_plan *plan = uploaded_plan_ok(world, &up_to);
        assert_int_equal(plan->revision, revision);
        assert_true(until_of(sr_plan_last(plan)) >= revision);
        assert_int_equal(plan->newest_revision, all->revision);
        sr_plan_free(plan);
    }
    for (uint64_t ms = sr_plan_time(all->full[0]); ms <= all->newest_ms; ms += 3 * SECOND) {
        struct sr_restore_options up_to = {.time_ms = ms, .signed_by = signed_by};
        struct sr_plan *plan = uploaded_plan_ok(world, &up_to);
        assert_true(sr_plan_time(sr_plan_last(plan)) >= ms);
        sr_plan_free(plan);
    }
    sr_plan_free(all);
}

static void test_backups_from_before_the_rotation_are_restored(void **state)
{
    char old[SR_FINGERPRINT_CHARS + 1];
    char present[SR_FINGERPRINT_CHARS + 1];
    struct world *world = rotated_world();
    (void)state;
    fingerprint_of(0, old);
    fingerprint_of(1, present);
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_int_equal(plan->full_count, 3); /* the rotation triggered a full backup */
    assert_string_equal(plan->fingerprint, present);
    assert_int_equal(plan->warning_count, 0);
    sr_plan_free(plan);
    expect_all(world, NULL);
    expect_all(world, present);
    /* Requesting the retired fingerprint produces a warning. */
    struct sr_restore_options options = {.signed_by = old};
    plan = uploaded_plan_ok(world, &options);
    assert_string_equal(plan->fingerprint, old);
    assert_int_equal(plan->full_count, 2);
    assert_true(plan->revision < sr_store_revision(world->fixture.store));
    assert_true(plan_has_warning(plan, "THE REQUESTED SIGNER IS RETIRED"));
    assert_true(plan_has_warning(plan, present));
    assert_string_equal(plan->skipped_successor, present);
    sr_plan_free(plan);
    world_close(world);
}

static void test_repeated_member_removals(void **state)
{
    struct world *world = rotated_world();
    (void)state;
    world_rotate_secret(world); /* twice, with no backup in between */
    world_rotate_secret(world);
    run_incremental_backup(world, 5);
    world_rotate_secret(world);
    world_run(world, MINUTE, SECOND); /* a full backup with no incremental backup after it */
    expect_all(world, NULL);
    world_close(world);
}

static void test_backups_under_an_earlier_target_name_are_restored(void **state)
{
    static char name[] = "near";
    struct world *world = backup_world();
    (void)state;
    world->target.name = name;
    world_run(world, MINUTE, SECOND);
    run_incremental_backup(world, 5);
    world_rotate_secret(world);
    run_incremental_backup(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_string_equal(plan->full[0]->body->target, "far");
    assert_int_equal(plan->foreign, 0);
    sr_plan_free(plan);
    expect_all(world, NULL);
    world_close(world);
}

/* Full backups are kept for years, so each lists all retired keys. Incremental backups list only
 * the newest. */
static void test_many_removals_between_two_full_backups(void **state)
{
    struct world *world = rotated_world();
    (void)state;
    for (unsigned i = 0; i < 40; i++) {
        world_rotate_secret(world);
    }
    run_incremental_backup(world, 5);
    struct sr_restore_options options = {.sequence = 1};
    struct sr_plan *plan = uploaded_plan_ok(world, &options);
    assert_int_equal(plan->full[plan->full_count - 1]->body->n_retired_keys, 41);
    assert_int_equal(sr_plan_last(plan)->body->kind, SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(sr_plan_last(plan)->body->n_retired_keys, SR_INCREMENTAL_RETIRED_KEYS_MAX);
    sr_plan_free(plan);
    expect_all(world, NULL);
    world_close(world);
}

/* Retention has pruned the first full backup, but an object lock keeps it on the target. The next
 * manifest links to it. */
static void test_a_pruned_but_locked_backup_is_usable(void **state)
{
    struct world *world = backup_world();
    uint64_t first = 1;
    char names[2][SR_OBJECT_NAME_BYTES_MAX];
    struct sr_buf files[2];
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupPrune prune = STRONGROOM__BACKUP_PRUNE__INIT;
    (void)state;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_PRUNE;
    change.prune = &prune;
    prune.target = world->target.name;
    prune.sequence = &first;
    prune.n_sequence = 1;
    for (int type = 0; type < 2; type++) {
        uploaded_name(world, SR_ARCHIVE_FULL, (enum sr_object_type)type, 0, names[type]);
        files[type] = uploaded_read(world, names[type]);
    }
    assert_int_equal(world_apply(world, &change), SR_API_NONE);
    fixture_flush(&world->fixture);
    world_rotate_secret(world);
    run_incremental_backup(world, 5);
    for (int type = 0; type < 2; type++) {
        uploaded_write(world, names[type], files[type].data, files[type].size); /* as if locked */
        sr_buf_close(&files[type]);
    }
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_int_equal(plan->full_count, 3);
    sr_plan_free(plan);
    expect_all(world, NULL);
    world_close(world);
}

/* An incremental backup follows the rotation at once, but a full backup can take hours. */
static void test_before_the_first_full_backup_with_the_new_key(void **state)
{
    char present[SR_FINGERPRINT_CHARS + 1];
    struct world *world = backup_world();
    (void)state;
    world_rotate_secret(world);
    for (unsigned i = 0; i < 3; i++) {
        write_keys(world, 5);
        test_clock_advance(MINUTE);
        sr_backup_job_step(&world->members[1].changes);
        sr_backup_job_step(&world->members[2].changes);
    }
    fingerprint_of(1, present);
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_int_equal(plan->full_count, 2);
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    assert_true(plan_has_warning(plan, present));
    sr_plan_free(plan);
    expect_all(world, NULL);
    world_close(world);
}

/* ---- Forgeries by the removed member ---- */

/* Signs and uploads @body as backup @sequence up to @revision, using the key that was current after
 * @removals removals. */
static void forge(struct world *world, Strongroom__Manifest *body, uint64_t removals,
                  uint64_t sequence, int64_t revision)
{
    uint8_t secret[SR_BACKUP_SECRET_BYTES];
    uint8_t sha256[SR_MANIFEST_HASH_BYTES];
    char object[SR_OBJECT_NAME_BYTES_MAX];
    char name[SR_OBJECT_NAME_BYTES_MAX];
    enum sr_archive_kind kind = (enum sr_archive_kind)body->kind;
    struct sr_buf file = {0};
    struct sr_err err = {0};
    sr_object_name(FIXTURE_CLUSTER, kind, sequence, revision, SR_OBJECT_ARCHIVE, object);
    sr_object_name(FIXTURE_CLUSTER, kind, sequence, revision, SR_OBJECT_MANIFEST, name);
    body->object = object;
    body->sequence = sequence;
    body->until_revision = revision;
    body->versions++; /* so that it differs from the original */
    world_secret_of(removals, secret);
    fixture_ok(sr_manifest_sign(body, secret, &file, sha256, &err), &err);
    uploaded_write(world, name, file.data, file.size);
    sr_buf_close(&file);
}

static void test_a_forged_later_full_backup_is_ignored(void **state)
{
    struct world *world = rotated_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    (void)state;
    forge(world, all->full[1]->body, 0, 99, all->revision + 1000);
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_int_equal(plan->full_count, 3);
    assert_int_equal(plan->revision, all->revision);
    assert_int_equal(plan->newest_revision, all->revision);
    assert_true(plan_has_warning(plan, "which a removed member has"));
    sr_plan_free(plan);
    expect_all(world, NULL);
    expect_all(world, all->fingerprint);
    sr_plan_free(all);
    world_close(world);
}

/* The forgery reuses the sequence number of a deleted full backup. */
static void test_a_forged_replacement_of_a_full_backup_is_ignored(void **state)
{
    struct world *world = rotated_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    uploaded_name(world, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 0, name);
    uploaded_remove(world, name);
    struct sr_restore_options options = {.revision = until_of(all->full[1]) - 1};
    forge(world, all->full[0]->body, 0, all->full[0]->body->sequence, until_of(all->full[0]));
    assert_plan_fails(world, &options, SR_NOT_FOUND, "is before the oldest full backup");
    struct sr_plan *plan = uploaded_plan_ok(world, &anything);
    assert_int_equal(plan->full_count, 2);
    assert_true(plan_has_warning(plan, "which a removed member has"));
    sr_plan_free(plan);
    sr_plan_free(all);
    world_close(world);
}

/* Forges each incremental backup in turn. No plan uses the forgery, whatever revision is
 * requested. */
static void test_forged_incrementals_are_ignored(void **state)
{
    struct world *world = rotated_world();
    struct sr_restore_options options = {.sequence = 1};
    struct sr_plan *all = uploaded_plan_ok(world, &options);
    uint64_t last_sequence = sr_plan_last(all)->body->sequence;
    (void)state;
    for (size_t i = 0; i < all->incremental_count; i++) {
        struct sr_manifest *one = all->incrementals[i];
        char name[SR_OBJECT_NAME_BYTES_MAX];
        sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, one->body->sequence, until_of(one),
                       SR_OBJECT_MANIFEST, name);
        struct sr_buf good = uploaded_read(world, name);
        uint64_t versions = one->body->versions + 1; /* as forge sets it */
        forge(world, one->body, 0, one->body->sequence, until_of(one));
        for (int64_t revision = one->body->since_revision; revision <= until_of(one) + 1;
             revision++) {
            struct sr_restore_options up_to = {.revision = revision, .sequence = 1};
            struct sr_plan *plan = NULL;
            struct sr_err err = {0};
            (void)uploaded_plan(world, &up_to, &plan, &err);
            for (size_t step = 0; step < plan->step_count; step++) {
                const Strongroom__Manifest *body = plan->steps[step]->body;
                assert_false(body->kind == SR_ARCHIVE_INCREMENTAL &&
                             body->sequence == one->body->sequence && body->versions == versions);
            }
            sr_plan_free(plan);
        }
        uploaded_write(world, name, good.data, good.size);
        sr_buf_close(&good);
    }
    /* A forgery after the last backup, with a higher revision. */
    Strongroom__Manifest *later = all->incrementals[0]->body;
    later->since_revision = all->revision;
    forge(world, later, 0, last_sequence + 50, all->revision + 1000);
    expect_all(world, NULL);
    sr_plan_free(all);
    world_close(world);
}

/* A second manifest covers the same revisions, as a duplicate or a forgery. It sorts first by name,
 * but it is not trusted and does not hide the real one. */
static void test_a_forged_duplicate_incremental_is_ignored(void **state)
{
    struct world *world = rotated_world();
    struct sr_restore_options options = {.sequence = 1};
    struct sr_plan *all = uploaded_plan_ok(world, &options);
    (void)state;
    for (size_t i = 1; i < all->incremental_count; i++) {
        struct sr_manifest *one = all->incrementals[i];
        uint64_t sequence = one->body->sequence;
        char name[SR_OBJECT_NAME_BYTES_MAX];
        one->body->previous = NULL;
        forge(world, one->body, 0, 1, until_of(one));
        for (int64_t revision = one->body->since_revision + 1; revision <= until_of(one);
             revision++) {
            struct sr_restore_options up_to = {.revision = revision, .sequence = 1};
            struct sr_plan *plan = uploaded_plan_ok(world, &up_to);
            assert_int_equal(plan->revision, revision);
            assert_int_equal(sr_plan_last(plan)->body->sequence, sequence);
            sr_plan_free(plan);
        }
        sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, 1, until_of(one),
                       SR_OBJECT_MANIFEST, name);
        uploaded_remove(world, name);
    }
    sr_plan_free(all);
    world_close(world);
}

/* The removed member uses the retired key to sign a successor key of its own. */
static void test_a_forged_successor_key_requires_a_fingerprint(void **state)
{
    struct world *world = rotated_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    Strongroom__Manifest *body = all->full[2]->body;
    uint8_t old[SR_BACKUP_SECRET_BYTES];
    uint8_t own[SR_BACKUP_SECRET_BYTES];
    uint8_t key[SR_SIGNING_BYTES];
    struct sr_err err = {0};
    (void)state;
    world_secret_of(0, old);
    world_secret_of(55, own);
    fixture_ok(sr_ed25519_public(own, key, &err), &err);
    fixture_ok(sr_rotation_chain_sign(old, key, body->retired_keys[0]->signature.data, &err), &err);
    forge(world, body, 55, 99, all->revision + 1000);
    assert_plan_fails(world, &anything, SR_REJECTED, "choose one with --signed-by");
    expect_all(world, all->fingerprint);
    sr_plan_free(all);
    world_close(world);
}

/* ---- Verification ---- */

static void expect_verified(struct world *world, size_t batch_size, uint64_t foreign)
{
    struct sr_target *target = uploaded_target(world);
    struct sr_verify verify = {.targets = {&target, 1}, .batch_size = batch_size};
    struct sr_verified verified = {0};
    struct sr_err err = {0};
    struct objects incrementals = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    fixture_ok(sr_verify_all(&verify, &verified, &err), &err);
    assert_int_equal(verified.faults, 0);
    assert_int_equal(verified.full_backups, 3);
    assert_int_equal(verified.incrementals, incrementals.count / 2);
    assert_int_equal(verified.plan->foreign, foreign);
    sr_plan_free(verified.plan);
    sr_free(incrementals.names);
    sr_target_close(target);
}

static void test_backups_from_before_the_rotation_are_verified(void **state)
{
    struct world *world = rotated_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    (void)state;
    for (size_t batch_size = 1; batch_size < 12; batch_size++) {
        expect_verified(world, batch_size, 0);
    }
    forge(world, all->full[1]->body, 0, 99, all->revision + 1000);
    expect_verified(world, 0, 1);
    sr_plan_free(all);
    world_close(world);
}

static void test_the_rotation_chain_continues_in_older_manifests(void **state)
{
    struct world *world = rotated_world();
    (void)state;
    for (unsigned i = 0; i < SR_BACKUP_RETIRED_KEYS_MAX; i++) {
        world_rotate_secret(world);
    }
    run_incremental_backup(world, 5);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){.sequence = 1});
    assert_int_equal(plan->revision, sr_store_revision(world->fixture.store));
    assert_int_equal(plan->foreign, 0);
    sr_plan_free(plan);
    world_close(world);
}

/* No manifest shows that the last key succeeds the first two. */
static void test_digests_replace_a_broken_rotation_chain(void **state)
{
    char old[SR_FINGERPRINT_CHARS + 1];
    char present[SR_FINGERPRINT_CHARS + 1];
    struct world *world = rotated_world();
    struct sr_plan *before = uploaded_plan_ok(world, &anything);
    (void)state;
    for (unsigned i = 0; i < SR_BACKUP_RETIRED_KEYS_MAX + 1; i++) {
        world_rotate_secret(world);
    }
    run_incremental_backup(world, 5);
    fingerprint_of(1, old);
    fingerprint_of(SR_BACKUP_RETIRED_KEYS_MAX + 2, present);
    expect_all(world, present);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){.signed_by = old});
    assert_string_equal(plan->skipped_successor, present);
    sr_plan_free(plan);
    /* Any key now counts as retired, but no digest leads to its manifests. */
    Strongroom__Manifest *later = before->incrementals[0]->body;
    later->since_revision = sr_store_revision(world->fixture.store);
    forge(world, later, 1000, 999, later->since_revision + 1000);
    expect_all(world, present);
    sr_plan_free(before);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backups_from_before_the_rotation_are_restored),
        cmocka_unit_test(test_repeated_member_removals),
        cmocka_unit_test(test_backups_under_an_earlier_target_name_are_restored),
        cmocka_unit_test(test_many_removals_between_two_full_backups),
        cmocka_unit_test(test_a_pruned_but_locked_backup_is_usable),
        cmocka_unit_test(test_before_the_first_full_backup_with_the_new_key),
        cmocka_unit_test(test_a_forged_later_full_backup_is_ignored),
        cmocka_unit_test(test_a_forged_replacement_of_a_full_backup_is_ignored),
        cmocka_unit_test(test_forged_incrementals_are_ignored),
        cmocka_unit_test(test_a_forged_duplicate_incremental_is_ignored),
        cmocka_unit_test(test_a_forged_successor_key_requires_a_fingerprint),
        cmocka_unit_test(test_backups_from_before_the_rotation_are_verified),
        cmocka_unit_test(test_the_rotation_chain_continues_in_older_manifests),
        cmocka_unit_test(test_digests_replace_a_broken_rotation_chain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
