/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests restore tests against a directory target. A restorable backup passes, a corrupt one fails,
 * and an unreachable one gets no result and is retried.
 */
#include <dirent.h>
#include <unistd.h>

#include "node/backup/restore_test/restore_tests_internal.h"
#include "storage/backup/restore/restore_test.h"
#include "tests/unit/node/backup/world.h"

struct tester {
    struct world *world;
    struct member *member; /* runs the restore tests */
    struct sr_restore_tests_options options;
    struct sr_restore_tests *restore_tests;
    char data_dir[96];
    char away[96];
    char key_text[SR_RECOVERY_TEXT_CHARS_MAX];
    char *key_texts[1];
    unsigned rejections; /* number of result proposals to reject */
};

/* ---- Environment of the testing member ---- */

static atomic_bool *stop_at_start; /* optional: set when the next restore test starts */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
__typeof__(sr_restore_test) __real_sr_restore_test, __wrap_sr_restore_test;
int __wrap_sr_restore_test(const struct sr_restore_test_options *options,
                           struct sr_restore_test_result **ret, struct sr_err *err)
{
    if (stop_at_start != NULL) {
        atomic_store(stop_at_start, true);
        stop_at_start = NULL;
    }
    return __real_sr_restore_test(options, ret, err);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static enum sr_backup_rank tester_rank(void *arg)
{
    return world_rank(((struct tester *)arg)->member);
}

static enum sr_api_error tester_change(void *arg, const Strongroom__BackupChange *change)
{
    struct tester *tester = arg;
    if (tester->rejections > 0) {
        tester->rejections--;
        return SR_API_BACKUP_NO_CATALOG;
    }
    enum sr_api_error error = world_apply(tester->world, change);
    fixture_flush(&tester->world->fixture);
    return error;
}

static void open_tester(struct tester *tester)
{
    struct sr_err err = {0};
    fixture_ok(sr_restore_tests_open(&tester->options, &tester->restore_tests, &err), &err);
}

/* Member @number runs the restore tests. Member 2 or 3 has uploaded one full backup and incremental
 * backups after it. */
static struct tester *begin(unsigned number)
{
    struct tester *tester = sr_zalloc(sizeof(*tester));
    struct world *world = world_open(DAY);
    tester->world = world;
    world->config.restore_test_enabled = true;
    world->members[number == 2 ? 2 : 1].dead = true; /* determines which member uploads */
    world_run(world, 10 * SECOND, SECOND);
    for (int i = 0; i < 100; i++) {
        applied(&world->fixture, put_text("name", "value"));
    }
    fixture_flush(&world->fixture);
    world_run(world, 30 * SECOND, SECOND);
    tester->member = &world->members[number - 1];
    (void)snprintf(tester->data_dir, sizeof(tester->data_dir), "%s.data", world->dir);
    (void)snprintf(tester->away, sizeof(tester->away), "%s.away", world->dir);
    assert_int_equal(mkdir(tester->data_dir, 0700), 0);
    tester->options = (struct sr_restore_tests_options){
        .config = &world->config,
        .member_name = "n2",
        .cluster_id = FIXTURE_CLUSTER,
        .member_id = number,
        .store = world->fixture.store,
        .data_dir = tester->data_dir,
        .env = {.rank = tester_rank,
                .is_member = world_is_member,
                .change = tester_change,
                .arg = tester},
    };
    open_tester(tester);
    return tester;
}

static bool has_scratch(const struct tester *tester)
{
    return access(tester->restore_tests->path, F_OK) == 0;
}

static void end(struct tester *tester)
{
    assert_false(has_scratch(tester));
    sr_restore_tests_free(tester->restore_tests);
    assert_int_equal(rmdir(tester->data_dir), 0);
    tester->world->config.recovery_keys_count = 0;
    world_close(tester->world);
    sr_free(tester);
}

/* Checks for external results, then for a backup to test. */
static void step(struct tester *tester)
{
    test_clock_run(); /* for the pauses between attempts */
    sr_restore_tests_step(tester->restore_tests);
    sr_restore_tests_step(tester->restore_tests);
    test_clock_stop();
}

static const struct sr_restore_test_metrics *metrics(const struct tester *tester)
{
    return &tester->restore_tests->jobs[0].metrics;
}

static uint64_t failed(const struct tester *tester, enum sr_restore_test_reason reason)
{
    return sr_counter_read(&metrics(tester)->failed[reason]);
}

/* Returns the newest full backup. The caller frees *ret_record. */
static const Strongroom__BackupEntry *newest(struct tester *tester,
                                             const Strongroom__BackupCatalog **ret_record)
{
    *ret_record = world_record(tester->world);
    const Strongroom__BackupEntry *entry = sr_backup_newest(*ret_record, "far", false);
    assert_non_null(entry);
    return entry;
}

enum result { NOT_TESTED, GOOD, BAD };

static enum result result_of(struct tester *tester, const char *reason)
{
    const Strongroom__BackupCatalog *record;
    const Strongroom__BackupEntry *entry = newest(tester, &record);
    enum result result = entry->tested_ms == 0 ? NOT_TESTED : entry->test_passed ? GOOD : BAD;
    if (result == BAD) {
        if (strstr(entry->test_failure, reason) == NULL) {
            print_error("actual result: %s\n", entry->test_failure);
        }
        assert_non_null(strstr(entry->test_failure, reason));
    }
    sr_shared_unref(record);
    return result;
}

static void back_up_again(struct tester *tester)
{
    atomic_store(&tester->member->full.requested, true);
    world_run(tester->world, 5 * SECOND, SECOND);
}

/* ---- The target ---- */

/* Returns the path of an object of the newest full backup. */
static void path_of(struct tester *tester, enum sr_object_type type, char out[256])
{
    const Strongroom__BackupCatalog *record;
    const Strongroom__BackupEntry *entry = newest(tester, &record);
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_FULL, entry->sequence, entry->revision, type, name);
    (void)snprintf(out, 256, "%s/%s", tester->world->dir, name);
    sr_shared_unref(record);
}

static void result_path(struct tester *tester, char out[256])
{
    const Strongroom__BackupCatalog *record;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_test_result_name(FIXTURE_CLUSTER, newest(tester, &record)->sequence, name);
    (void)snprintf(out, 256, "%s/%s", tester->world->dir, name);
    sr_shared_unref(record);
}

static void flip(const char *path, double where)
{
    struct stat st;
    FILE *file;
    assert_int_equal(chmod(path, 0600), 0);
    assert_int_equal(stat(path, &st), 0);
    file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fseek(file, (long)((double)st.st_size * where), SEEK_SET), 0);
    int c = fgetc(file);
    assert_int_equal(fseek(file, -1, SEEK_CUR), 0);
    fputc(c ^ 1, file);
    assert_int_equal(fclose(file), 0);
}

static Strongroom__RestoreTestResult *read_result(struct tester *tester)
{
    char path[256];
    uint8_t data[65536];
    struct sr_err err = {0};
    Strongroom__RestoreTestResult *proof = NULL;
    result_path(tester, path);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t size = fread(data, 1, sizeof(data), file);
    fclose(file);
    fixture_ok(sr_test_result_open((struct sr_bytes){data, size}, FIXTURE_CLUSTER,
                                   tester->restore_tests->tester_keys, 1, &proof, &err),
               &err);
    return proof;
}

static struct sr_manifest *last_incremental(struct tester *tester)
{
    struct objects objects = world_objects(tester->world, SR_ARCHIVE_INCREMENTAL);
    struct sr_manifest_expect expect = {.cluster_id = FIXTURE_CLUSTER, .target = "far"};
    struct sr_manifest *manifest = NULL;
    struct sr_err err = {0};
    uint8_t data[65536];
    char path[256];
    assert_true(objects.count > 0);
    (void)snprintf(path, sizeof(path), "%s/%s", tester->world->dir,
                   objects.names[objects.count - 1]);
    sr_free(objects.names);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t size = fread(data, 1, sizeof(data), file);
    fclose(file);
    fixture_ok(sr_manifest_open((struct sr_bytes){data, size}, &expect, &manifest, &err), &err);
    return manifest;
}

/* ---- Successful tests ---- */

static void test_a_restorable_backup_passes(void **state)
{
    struct tester *tester = begin(2);
    const Strongroom__BackupCatalog *record;
    (void)state;
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    assert_int_equal(sr_counter_read(&metrics(tester)->passed), 1);
    assert_true(sr_counter_read(&metrics(tester)->fetched_bytes) > 0);

    Strongroom__RestoreTestResult *proof = read_result(tester);
    const Strongroom__BackupEntry *entry = newest(tester, &record);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    struct sr_manifest *last = last_incremental(tester);
    assert_true(proof->success);
    assert_string_equal(proof->tester, "n2");
    assert_string_equal(proof->target, "far");
    assert_int_equal(proof->sequence, entry->sequence);
    assert_int_equal(proof->finished_ms, entry->tested_ms);
    assert_true(chain->last_sequence > 0);
    assert_int_equal(proof->incremental_sequence, chain->last_sequence);
    assert_int_equal(proof->revision, sr_store_revision(tester->world->fixture.store));
    assert_int_equal(proof->revision, last->body->until_revision);
    assert_int_equal(proof->state_hash.len, last->body->state_hash.len);
    assert_memory_equal(proof->state_hash.data, last->body->state_hash.data, proof->state_hash.len);
    sr_manifest_free(last);
    sr_shared_unref(record);
    strongroom__restore_test_result__free_unpacked(proof, NULL);

    test_clock_advance(HOUR); /* once is enough */
    step(tester);
    assert_int_equal(sr_counter_read(&metrics(tester)->passed), 1);
    end(tester);
}

static void test_runs_for_each_full_backup_or_at_the_minimum_interval(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    step(tester);
    back_up_again(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    assert_int_equal(sr_counter_read(&metrics(tester)->passed), 2);
    tester->world->config.restore_test_min_interval_ms = HOUR;
    back_up_again(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    test_clock_advance(HOUR);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

/* One backup was made while the clock was a year ahead. The clock has since been corrected. */
static void test_a_clock_that_was_ahead_does_not_stop_restore_tests(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    test_clock_skew(365 * DAY);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    test_clock_skew(0);
    back_up_again(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    tester->world->config.restore_test_min_interval_ms = HOUR;
    back_up_again(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED); /* the second one counts */
    end(tester);
}

/* ---- Failed tests ---- */

/* The secret rotates after the thread has read the catalog and chosen a backup. */
static void test_a_rotation_does_not_fail_a_restorable_backup(void **state)
{
    (void)state;
    struct tester *tester = begin(2);
    const Strongroom__BackupCatalog *catalog;
    tester->restore_tests->jobs[0].prefix_id = FIXTURE_CLUSTER;
    const Strongroom__BackupEntry *entry = newest(tester, &catalog);
    world_secret++; /* so that the wrapping key changes too */
    world_rotate_secret(tester->world);
    world_secret--;
    restore_test_run(&tester->restore_tests->jobs[0], catalog, entry);
    sr_shared_unref(catalog);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_BAD), 0);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    back_up_again(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

static void test_a_flipped_byte_is_found(void **state)
{
    struct tester *tester = begin(2);
    char path[256];
    (void)state;
    path_of(tester, SR_OBJECT_ARCHIVE, path);
    flip(path, 0.6);
    step(tester);
    assert_int_equal(result_of(tester, "edited"), BAD);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_BAD), 1);
    Strongroom__RestoreTestResult *proof = read_result(tester);
    assert_false(proof->success);
    assert_non_null(strstr(proof->reason, "edited"));
    strongroom__restore_test_result__free_unpacked(proof, NULL);
    back_up_again(tester); /* the next one passes again */
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

static void test_a_flipped_byte_in_an_incremental_backup_is_found(void **state)
{
    struct tester *tester = begin(2);
    struct objects objects = world_objects(tester->world, SR_ARCHIVE_INCREMENTAL);
    char path[256] = "";
    (void)state;
    for (size_t i = 0; i < objects.count; i++) {
        if (strstr(objects.names[i], ".sra") != NULL) {
            (void)snprintf(path, sizeof(path), "%s/%s", tester->world->dir, objects.names[i]);
        }
    }
    sr_free(objects.names);
    flip(path, 0.9);
    step(tester);
    assert_int_equal(result_of(tester, "edited"), BAD);
    end(tester);
}

static void test_a_missing_object_is_found(void **state)
{
    struct tester *tester = begin(2);
    char path[256];
    (void)state;
    path_of(tester, SR_OBJECT_ARCHIVE, path);
    assert_int_equal(unlink(path), 0);
    step(tester);
    assert_int_equal(result_of(tester, ""), BAD);
    back_up_again(tester);
    path_of(tester, SR_OBJECT_MANIFEST, path);
    assert_int_equal(unlink(path), 0);
    step(tester);
    assert_int_equal(result_of(tester, ""), BAD);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_BAD), 2);
    end(tester);
}

/* The manifest is signed by the cluster, but differs from the one in the catalog. */
static void test_a_substituted_manifest_is_found(void **state)
{
    struct tester *tester = begin(2);
    char before[256];
    char path[256];
    char command[600];
    (void)state;
    path_of(tester, SR_OBJECT_MANIFEST, before);
    back_up_again(tester); /* of the same revision */
    path_of(tester, SR_OBJECT_MANIFEST, path);
    (void)snprintf(command, sizeof(command), "cp -f '%s' '%s'", before, path);
    assert_int_equal(system(command), 0);
    step(tester);
    assert_int_equal(result_of(tester, ""), BAD);
    end(tester);
}

/* ---- Inconclusive tests ---- */

static void test_a_rejected_download_gives_no_result(void **state)
{
    struct tester *tester = begin(2);
    char path[PATH_MAX];
    (void)state;
    path_of(tester, SR_OBJECT_ARCHIVE, path);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(symlink("elsewhere", path), 0); /* unlike a mode, this rejects root too */
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_REJECTED), 1);
    end(tester);
}

/* Repeats a failing test so often that an exponential backoff would reach its maximum. */
static void prolong_outage(struct tester *tester)
{
    for (int i = 0; i < 7; i++) {
        test_clock_advance(40 * MINUTE);
        step(tester);
    }
}

static void test_an_unreachable_target_gives_no_result(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    step(tester);
    back_up_again(tester);
    assert_int_equal(rename(tester->world->dir, tester->away), 0);
    step(tester);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_NOT_FOUND),
                     1); /* the second is not tried yet */
    assert_false(has_scratch(tester));
    prolong_outage(tester);
    assert_int_equal(rename(tester->away, tester->world->dir), 0);
    test_clock_advance(MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

/* Unlike a missing directory, a mount point without its disk passes the probe. */
static void test_an_empty_mount_point_gives_no_result(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    step(tester);
    back_up_again(tester);
    assert_int_equal(rename(tester->world->dir, tester->away), 0);
    assert_int_equal(mkdir(tester->world->dir, 0700), 0);
    step(tester);
    assert_int_equal(rename(tester->away, tester->world->dir), 0);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_NOT_FOUND), 1);
    test_clock_advance(MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

static void test_a_full_disk(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    tester->restore_tests->options.disk_reserve_bytes = UINT64_C(1) << 60;
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_DISK), 1);
    assert_int_equal(sr_counter_read(&metrics(tester)->fetched_bytes), 0);
    assert_false(has_scratch(tester));
    prolong_outage(tester);
    tester->restore_tests->options.disk_reserve_bytes = 0;
    test_clock_advance(MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

static void test_stopped_in_the_middle(void **state)
{
    struct tester *tester = begin(2);
    char path[256];
    (void)state;
    sr_restore_tests_step(tester->restore_tests);
    stop_at_start = &tester->restore_tests->worker.is_stopping;
    sr_restore_tests_step(tester->restore_tests);
    assert_null(stop_at_start);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    result_path(tester, path);
    assert_int_not_equal(access(path, F_OK), 0);
    assert_int_equal(sr_counter_read(&metrics(tester)->passed), 0);
    end(tester);
}

static void test_files_left_by_a_crash_are_removed(void **state)
{
    struct tester *tester = begin(2);
    char command[600];
    (void)state;
    (void)snprintf(
        command, sizeof(command),
        "cd -P '%s' && mkdir -p restore-test/state && echo x > restore-test/state/data.mdb",
        tester->data_dir);
    assert_int_equal(system(command), 0);
    assert_true(has_scratch(tester));
    sr_restore_tests_free(tester->restore_tests);
    open_tester(tester);
    assert_false(has_scratch(tester));
    end(tester);
}

/* Starts and stops the real thread at arbitrary moments. */
static void test_threads(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    test_clock_run();
    for (uint64_t i = 0; i < 6; i++) {
        sr_restore_tests_start(tester->restore_tests);
        sr_restore_tests_wake(tester->restore_tests);
        (void)sr_clock_sleep(i * 40, NULL);
        sr_restore_tests_wake(tester->restore_tests);
        (void)sr_clock_sleep(i * 40, NULL);
        sr_restore_tests_free(tester->restore_tests);
        open_tester(tester);
        assert_false(has_scratch(tester));
    }
    test_clock_stop();
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    sr_restore_tests_wake(NULL);
    sr_restore_tests_stop(NULL);
    end(tester);
}

/* ---- Choice of member ---- */

static void test_other_members_wait_for_the_uploader(void **state)
{
    struct tester *tester = begin(3); /* member 3 uploaded it */
    (void)state;
    tester->restore_tests->options.member_id = 2;
    step(tester);
    test_clock_advance(5 * MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    tester->world->leader = 0; /* without a leader, no restore test runs */
    test_clock_advance(10 * MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    tester->world->leader = 1;
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    end(tester);
}

/* ---- External results ---- */

static void put_result(struct tester *tester, const uint8_t *seed, bool good, bool fits)
{
    const Strongroom__BackupCatalog *record;
    const Strongroom__BackupEntry *entry = newest(tester, &record);
    Strongroom__RestoreTestResult proof = STRONGROOM__RESTORE_TEST_RESULT__INIT;
    struct sr_buf file = {0};
    struct sr_err err = {0};
    char path[256];
    static char target[] = "far";
    static char reason[] = "it does not fit";
    static char prover[] = "elsewhere";
    uint8_t id[SR_ARCHIVE_ID_BYTES] = {9};
    proof.format = SR_MANIFEST_FORMAT;
    proof.cluster_id = FIXTURE_CLUSTER;
    proof.target = target;
    proof.sequence = entry->sequence;
    proof.archive_id =
        fits ? entry->archive_id : (ProtobufCBinaryData){.len = sizeof(id), .data = id};
    proof.manifest_sha256 = entry->manifest_sha256;
    proof.success = good;
    proof.reason = good ? proof.reason : reason;
    proof.tester = prover;
    proof.started_ms = test_clock_ms() - 2000;
    proof.finished_ms = test_clock_ms();
    fixture_ok(sr_test_result_sign(&proof, seed, &file, &err), &err);
    sr_shared_unref(record);
    struct sr_target_config config = {.url = tester->world->url};
    struct sr_target_put_options options = {.replace = true};
    struct sr_target *to = NULL;
    fixture_ok(sr_target_open(&config, &to, &err), &err);
    result_path(tester, path);
    fixture_ok(sr_target_put_bytes(to, path + strlen(tester->world->dir) + 1, file.data, file.size,
                                   &options, &err),
               &err);
    sr_target_close(to);
    sr_buf_close(&file);
}

static void test_external_results_are_imported(void **state)
{
    struct tester *tester = begin(2);
    uint8_t unknown_signer[SR_SIGNING_BYTES] = {1};
    (void)state;
    sr_restore_tests_free(tester->restore_tests);
    tester->world->config.restore_test_enabled = false;
    sr_recovery_public_format(&tester->world->recovery->public_half, tester->key_text);
    tester->key_texts[0] = tester->key_text;
    tester->world->config.recovery_keys = tester->key_texts;
    tester->world->config.recovery_keys_count = 1;
    open_tester(tester);

    put_result(tester, unknown_signer, true, true);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    put_result(tester, tester->world->recovery->signing_seed, true, false);
    test_clock_advance(HOUR);
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    put_result(tester, tester->world->recovery->signing_seed, false, true);
    test_clock_advance(HOUR);
    step(tester);
    assert_int_equal(result_of(tester, "it does not fit"), BAD);
    put_result(tester, tester->world->recovery->signing_seed, true, true);
    test_clock_advance(HOUR);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    assert_int_equal(sr_counter_read(&metrics(tester)->imported), 2);
    test_clock_advance(HOUR); /* already imported */
    step(tester);
    assert_int_equal(sr_counter_read(&metrics(tester)->imported), 2);
    end(tester);
}

static void test_a_rejected_result_does_not_repeat_the_restore_test(void **state)
{
    struct tester *tester = begin(2);
    (void)state;
    tester->rejections = 1;
    step(tester);
    assert_int_equal(result_of(tester, ""), NOT_TESTED);
    assert_int_equal(failed(tester, SR_RESTORE_TEST_CATALOG), 1);
    uint64_t fetched = sr_counter_read(&metrics(tester)->fetched_bytes);
    test_clock_advance(MINUTE);
    step(tester);
    assert_int_equal(result_of(tester, ""), GOOD);
    assert_int_equal(sr_counter_read(&metrics(tester)->fetched_bytes), fetched);
    end(tester);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restorable_backup_passes),
        cmocka_unit_test(test_runs_for_each_full_backup_or_at_the_minimum_interval),
        cmocka_unit_test(test_a_clock_that_was_ahead_does_not_stop_restore_tests),
        cmocka_unit_test(test_a_rotation_does_not_fail_a_restorable_backup),
        cmocka_unit_test(test_a_flipped_byte_is_found),
        cmocka_unit_test(test_a_flipped_byte_in_an_incremental_backup_is_found),
        cmocka_unit_test(test_a_missing_object_is_found),
        cmocka_unit_test(test_a_substituted_manifest_is_found),
        cmocka_unit_test(test_an_unreachable_target_gives_no_result),
        cmocka_unit_test(test_a_rejected_download_gives_no_result),
        cmocka_unit_test(test_an_empty_mount_point_gives_no_result),
        cmocka_unit_test(test_a_full_disk),
        cmocka_unit_test(test_stopped_in_the_middle),
        cmocka_unit_test(test_files_left_by_a_crash_are_removed),
        cmocka_unit_test(test_threads),
        cmocka_unit_test(test_other_members_wait_for_the_uploader),
        cmocka_unit_test(test_external_results_are_imported),
        cmocka_unit_test(test_a_rejected_result_does_not_repeat_the_restore_test),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
