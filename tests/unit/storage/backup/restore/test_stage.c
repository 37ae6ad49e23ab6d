/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests restoring downloaded backups at any revision or time, and rejecting wrong keys and wrong
 * archives.
 */
#include "tests/unit/storage/backup/restore/staging.h"

static void check_rejected(struct staging *staging, int status, const char *message)
{
    struct sr_stage_result result;
    struct sr_err err = {0};
    int found = sr_stage_run(&staging->stage, &result, &err);
    if (found != status || strstr(err.text, message) == NULL) {
        fail_msg("%s: %s, not: %s: %s", sr_status_text(found), err.text, sr_status_text(status),
                 message);
    }
}

static void test_the_latest_revision(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct staging staging;
    struct sr_store_point point = {0};
    (void)state;
    staging_open(&staging, world, &anything);
    struct sr_stage_result result = staging_run(&staging);
    sr_store_point(world->fixture.store, &point);
    sr_buf_close(&point.configuration);
    assert_int_equal(result.staged.revision, point.revision);
    assert_true(result.state_hash_is_verified);
    assert_memory_not_equal(result.staged.state_hash, result.keyed_state, 32);
    assert_memory_equal(result.keyed_state, sr_plan_last(staging.plan)->body->state_hash.data, 32);
    archive_check_same(&world->fixture, &staging.to, 2, point.revision);
    staging_close(&staging);
    world_close(world);
}

/* Uses the backup secret, as a restore test on a node does. */
static void test_with_the_backup_secret(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    struct staging staging;
    (void)state;
    fixture_ok(sr_store_backup_secret(world->fixture.store, &secret, &err), &err);
    staging_open(&staging, world, &anything);
    staging.keys = (struct sr_archive_keyring){.secret = secret};
    assert_true(staging_run(&staging).state_hash_is_verified);
    staging_close(&staging);
    sr_backup_secret_free(secret);
    world_close(world);
}

static void test_every_revision(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct sr_plan *all = uploaded_plan_ok(world, &anything);
    (void)state;
    for (int64_t revision = all->full[0]->body->until_revision; revision <= all->revision;
         revision++) {
        struct sr_restore_options options = {.revision = revision};
        struct staging staging;
        staging_open(&staging, world, &options);
        struct sr_stage_result result = staging_run(&staging);
        assert_int_equal(result.staged.revision, revision);
        assert_int_equal(sr_store_revision(staging.to.store), revision);
        assert_true(result.state_hash_is_verified || sr_plan_stops_within(staging.plan));
        archive_check_same_at(&world->fixture, &staging.to, revision);
        staging_close(&staging);
    }
    sr_plan_free(all);
    world_close(world);
}

/* A restore to a time contains all earlier writes and no later ones. */
static void test_every_few_seconds(void **state)
{
    struct world *world = world_open(365 * DAY);
    int64_t revisions[200];
    uint64_t times[200];
    size_t count = 0;
    (void)state;
    write_keys(world, 5);
    world_run(world, MINUTE, SECOND);
    for (unsigned i = 0; i < 120; i++) {
        write_keys(world, i % 3);
        world_run(world, SECOND, SECOND);
        revisions[count] = sr_store_revision(world->fixture.store);
        times[count++] = test_clock_ms();
    }
    world_run(world, MINUTE, SECOND);
    for (size_t i = 0; i < count; i += 7) {
        struct sr_restore_options options = {.time_ms = times[i] - 300};
        struct staging staging;
        staging_open(&staging, world, &options);
        struct sr_stage_result result = staging_run(&staging);
        assert_int_equal(result.staged.revision, revisions[i]);
        assert_true(result.staged.time_ms <= options.time_ms);
        archive_check_same_at(&world->fixture, &staging.to, revisions[i]);
        staging_close(&staging);
    }
    world_close(world);
}

static void test_the_first_revision_follows_the_time(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct staging staging;
    enum sr_api_error error = SR_API_NONE;
    (void)state;
    staging_open(&staging, world, &anything);
    staging.stage.staged.skips_revisions = true;
    staging.stage.staged.origin.time_ms = test_clock_ms();
    staging.stage.staged.mark_compacted = true;
    struct sr_stage_result result = staging_run(&staging);
    assert_true(result.state_hash_is_verified);
    assert_int_equal(result.staged.final_revision, test_clock_ms() * 1000);
    assert_int_equal(sr_store_revision(staging.to.store), result.staged.final_revision);
    struct sr_buf old = archive_dump(&staging.to, result.staged.revision, &error);
    assert_int_equal(error, SR_API_COMPACTED);
    sr_buf_close(&old);
    staging_close(&staging);
    world_close(world);
}

/* ---- Rejections ---- */

static void test_wrong_keys_are_rejected(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct sr_recovery_private *other = NULL;
    struct sr_backup_secret *secret = NULL;
    struct sr_err err = {0};
    struct staging staging;
    (void)state;
    fixture_ok(sr_recovery_generate(false, &other, &err), &err);
    fixture_ok(sr_backup_secret_generate(&secret, &err), &err);
    staging_open(&staging, world, &anything);
    staging.keys = (struct sr_archive_keyring){.recovery_private = other};
    check_rejected(&staging, SR_KEY, "key");
    staging.keys = (struct sr_archive_keyring){.secret = secret};
    check_rejected(&staging, SR_KEY, "key");
    staging.keys = (struct sr_archive_keyring){0};
    check_rejected(&staging, SR_KEY, "key");
    staging_close(&staging);
    sr_backup_secret_free(secret);
    sr_recovery_private_free(other);
    world_close(world);
}

static void copy(const char *from, const char *to)
{
    char command[2 * PATH_MAX + 16];
    (void)snprintf(command, sizeof(command), "cp '%s' '%s'", from, to);
    assert_int_equal(system(command), 0);
}

/* Replaces an archive after the download has verified it. */
static void test_a_swapped_archive_is_rejected(void **state)
{
    struct sr_restore_options first = {.sequence = 1};
    struct world *world = backup_world();
    struct sr_err err = {0};
    struct staging staging;
    char one[PATH_MAX];
    char two[PATH_MAX];
    (void)state;
    staging_open(&staging, world, &first);
    fixture_ok(sr_fetch_path(&staging.fetch, staging.plan->steps[1], one, &err), &err);
    fixture_ok(sr_fetch_path(&staging.fetch, staging.plan->steps[2], two, &err), &err);
    copy(two, one);
    check_rejected(&staging, SR_REJECTED, "swapped: ");
    staging_close(&staging);

    staging_open(&staging, world, &first);
    fixture_ok(sr_fetch_archive(&staging.fetch, staging.plan->full[1], &err), &err);
    fixture_ok(sr_fetch_path(&staging.fetch, staging.plan->full[1], two, &err), &err);
    fixture_ok(sr_fetch_path(&staging.fetch, staging.plan->full[0], one, &err), &err);
    copy(two, one);
    check_rejected(&staging, SR_REJECTED, "swapped: ");
    staging_close(&staging);
    world_close(world);
}

static void test_a_corrupt_archive_is_rejected(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct sr_err err = {0};
    struct stat info;
    (void)state;
    for (unsigned i = 0; i < 40; i++) {
        struct staging staging;
        char path[PATH_MAX];
        uint8_t byte = 0;
        staging_open(&staging, world, &anything);
        fixture_ok(sr_fetch_path(&staging.fetch, staging.plan->steps[i % 2], path, &err), &err);
        assert_int_equal(stat(path, &info), 0);
        int fd = open(path, O_RDWR | O_CLOEXEC);
        off_t at = info.st_size * i / 40;
        if (i % 4 == 3) {
            assert_int_equal(ftruncate(fd, at), 0);
        } else {
            assert_int_equal(pread(fd, &byte, 1, at), 1);
            byte ^= (uint8_t)(1U << (i % 8));
            assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        }
        (void)close(fd);
        struct sr_stage_result result;
        int status = sr_stage_run(&staging.stage, &result, &err);
        assert_true(status == SR_CORRUPT || status == SR_REJECTED || status == SR_FORMAT ||
                    status == SR_KEY);
        staging_close(&staging);
    }
    world_close(world);
}

static atomic_bool stopping;

static void stop(void *arg, size_t number, uint64_t bytes)
{
    (void)bytes;
    atomic_store(&stopping, number == *(const size_t *)arg);
}

static void test_cancellation(void **state)
{
    const struct sr_restore_options anything = {0};
    struct world *world = backup_world();
    struct staging staging;
    (void)state;
    for (size_t number = 0; number < 2; number++) {
        staging_open(&staging, world, &anything);
        atomic_store(&stopping, false);
        staging.stage.stopping = &stopping;
        staging.stage.progress = stop;
        staging.stage.arg = &number;
        check_rejected(&staging, SR_CLOSED, "canceled");
        staging_close(&staging);
    }
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_latest_revision),
        cmocka_unit_test(test_with_the_backup_secret),
        cmocka_unit_test(test_every_revision),
        cmocka_unit_test(test_every_few_seconds),
        cmocka_unit_test(test_the_first_revision_follows_the_time),
        cmocka_unit_test(test_wrong_keys_are_rejected),
        cmocka_unit_test(test_a_swapped_archive_is_rejected),
        cmocka_unit_test(test_a_corrupt_archive_is_rejected),
        cmocka_unit_test(test_cancellation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
