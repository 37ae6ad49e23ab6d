/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests verification of all backups on a target: intact backups have no faults, and every
 * modification is reported.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "storage/backup/verify/verify.h"

#define TARGETS_MAX 4
#define FAULTS_MAX  64

/* A target with full and incremental backups. */
struct remote {
    struct world *world;
    struct sr_target *targets[TARGETS_MAX];
    size_t full_count;
    size_t incrementals;
    uint64_t versions; /* in all archives */
    /* Results of the last verification. */
    struct sr_verified verified;
    size_t checked;
    size_t bad;
    char faults[FAULTS_MAX][SR_ERR_TEXT_MAX];
    void (*meanwhile)(struct remote *remote, const struct sr_manifest *manifest);
};

static struct remote *remote_make(struct world *world)
{
    struct remote *remote = sr_zalloc(sizeof(*remote));
    remote->world = world;
    for (size_t i = 0; i < TARGETS_MAX; i++) {
        remote->targets[i] = uploaded_target(world);
    }
    struct objects full = world_objects(world, SR_ARCHIVE_FULL);
    struct objects incrementals = world_objects(world, SR_ARCHIVE_INCREMENTAL);
    remote->full_count = full.count / 2;
    remote->incrementals = incrementals.count / 2;
    sr_free(full.names);
    sr_free(incrementals.names);
    return remote;
}

static void remote_free(struct remote *remote)
{
    sr_plan_free(remote->verified.plan);
    for (size_t i = 0; i < TARGETS_MAX; i++) {
        sr_target_close(remote->targets[i]);
    }
    world_close(remote->world);
    sr_free(remote);
}

static int remote_open(void **state)
{
    struct remote *remote = remote_make(backup_world());
    assert_int_equal(remote->full_count, 2);
    assert_in_range(remote->incrementals, 8, 40);
    *state = remote;
    return 0;
}

static int remote_close(void **state)
{
    remote_free(*state);
    return 0;
}

/* ---- Helpers ---- */

static void on_each(void *arg, const struct sr_manifest *manifest, const char *fault)
{
    struct remote *remote = arg;
    remote->checked++;
    if (fault != NULL && remote->bad < FAULTS_MAX) {
        (void)snprintf(remote->faults[remote->bad++], SR_ERR_TEXT_MAX, "%s: %s",
                       manifest->body->object, fault);
    }
    if (remote->meanwhile != NULL) {
        remote->meanwhile(remote, manifest);
    }
}

static struct sr_verify verify_options(struct remote *remote, size_t targets)
{
    return (struct sr_verify){.targets = {remote->targets, targets},
                              .key = remote->world->recovery,
                              .each = on_each,
                              .arg = remote};
}

static int run_verify(struct remote *remote, const struct sr_verify *verify, struct sr_err *err)
{
    sr_plan_free(remote->verified.plan);
    remote->checked = 0;
    remote->bad = 0;
    return sr_verify_all(verify, &remote->verified, err);
}

static void run_verify_ok(struct remote *remote, const struct sr_verify *verify)
{
    struct sr_err err = {0};
    fixture_ok(run_verify(remote, verify, &err), &err);
}

static void expect_good(struct remote *remote)
{
    if (remote->verified.faults > 0) {
        fail_msg(
            "%llu faults: %s %s", (unsigned long long)remote->verified.faults, remote->faults[0],
            remote->verified.plan->warning_count > 0 ? remote->verified.plan->warnings[0] : "");
    }
    assert_int_equal(remote->verified.full_backups, remote->full_count);
    assert_int_equal(remote->verified.incrementals, remote->incrementals);
    assert_int_equal(remote->checked, remote->full_count + remote->incrementals);
}

/* Asserts that a fault or warning contains @message, both with and without a recovery key. */
static void expect_fault(struct remote *remote, const char *message)
{
    for (int keyless = 0; keyless < 2; keyless++) {
        struct sr_verify verify = verify_options(remote, keyless == 1 ? 1 : TARGETS_MAX);
        verify.key = keyless == 1 ? NULL : verify.key;
        run_verify_ok(remote, &verify);
        bool reported = plan_has_warning(remote->verified.plan, message);
        for (size_t i = 0; i < remote->bad; i++) {
            reported = reported || strstr(remote->faults[i], message) != NULL;
        }
        if (remote->verified.faults == 0 || !reported) {
            fail_msg("not reported: %s, but %llu faults: %s", message,
                     (unsigned long long)remote->verified.faults, remote->faults[0]);
        }
    }
}

/* ---- Intact backups ---- */

static void test_intact_backups_have_no_faults(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 1);
    run_verify_ok(remote, &verify);
    expect_good(remote);
    uint64_t versions = remote->verified.versions;
    uint64_t bytes = remote->verified.bytes;
    assert_true(versions > 60);
    assert_int_equal(remote->verified.undecryptable, 0);
    assert_int_equal(strlen(remote->verified.plan->fingerprint), SR_FINGERPRINT_CHARS);
    verify = verify_options(remote, TARGETS_MAX);
    run_verify_ok(remote, &verify);
    expect_good(remote);
    assert_int_equal(remote->verified.versions, versions);
    assert_int_equal(remote->verified.bytes, bytes);
}

/* Without the right key, only the checksums can be verified. */
static void test_without_a_key(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 2);
    struct sr_recovery_private *other = NULL;
    struct sr_err err = {0};
    verify.key = NULL;
    run_verify_ok(remote, &verify);
    expect_good(remote);
    assert_int_equal(remote->verified.versions, 0);
    assert_int_equal(remote->verified.undecryptable, 0);
    fixture_ok(sr_recovery_generate(false, &other, &err), &err);
    verify.key = other;
    run_verify_ok(remote, &verify);
    expect_good(remote);
    assert_int_equal(remote->verified.versions, 0);
    assert_int_equal(remote->verified.undecryptable, remote->full_count + remote->incrementals);
    sr_recovery_private_free(other);
}

static void test_signer_and_minimum_revision_are_checked(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 2);
    verify.options.signed_by =
        "SHA256:0000000000000000000000000000000000000000000000000000000000000000";
    run_verify_ok(remote, &verify);
    assert_int_equal(remote->verified.faults, remote->full_count + remote->incrementals);
    assert_true(plan_has_warning(remote->verified.plan, "foreign: it is signed by"));
    verify = verify_options(remote, 2);
    verify.options.revision_min = sr_store_revision(remote->world->fixture.store);
    run_verify_ok(remote, &verify);
    expect_good(remote);
    verify.options.revision_min++;
    run_verify_ok(remote, &verify);
    assert_int_equal(remote->verified.faults, 1);
    assert_true(plan_has_warning(remote->verified.plan, "stale: the backups end at"));
    struct sr_err err = {0};
    verify.options.cluster_id = FIXTURE_CLUSTER + 1;
    assert_int_equal(run_verify(remote, &verify, &err), SR_NOT_FOUND);
}

/* ---- Corrupt backups ---- */

static void name_of(struct remote *remote, enum sr_archive_kind kind, enum sr_object_type type,
                    int at, char out[SR_OBJECT_NAME_BYTES_MAX])
{
    uploaded_name(remote->world, kind, type, at, out);
}

static void flip(struct remote *remote, const char *name, size_t at)
{
    struct sr_buf file = uploaded_read(remote->world, name);
    file.data[at] ^= 4;
    uploaded_write(remote->world, name, file.data, file.size);
    sr_buf_close(&file);
}

/* Corrupts and truncates each kind of object at its start, middle, and end, and appends to it. */
static void test_corruption_of_any_object_is_reported(void **state)
{
    struct remote *remote = *state;
    for (int i = 0; i < 8; i++) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        name_of(remote, i % 2 == 0 ? SR_ARCHIVE_FULL : SR_ARCHIVE_INCREMENTAL,
                i % 4 < 2 ? SR_OBJECT_ARCHIVE : SR_OBJECT_MANIFEST, i / 4 == 0 ? 0 : -2, name);
        struct sr_buf file = uploaded_read(remote->world, name);
        const size_t offsets[] = {0, file.size / 2, file.size - 1};
        for (size_t k = 0; k < 3; k++) {
            flip(remote, name, offsets[k]);
            expect_fault(remote, i % 4 < 2 ? "edited: " : "skipped: manifest");
            uploaded_write(remote->world, name, file.data, offsets[k]);
            expect_fault(remote, i % 4 < 2 ? "truncated: " : "skipped: manifest");
            uploaded_write(remote->world, name, file.data, file.size);
        }
        sr_buf_append_u8(&file, 0);
        uploaded_write(remote->world, name, file.data, file.size);
        expect_fault(remote, "edited: ");
        uploaded_write(remote->world, name, file.data, file.size - 1);
        sr_buf_close(&file);
    }
    struct sr_verify verify = verify_options(remote, 2);
    run_verify_ok(remote, &verify);
    expect_good(remote);
}

/* Makes a full backup of three checksum groups. */
static struct remote *make_large(void)
{
    struct world *world = world_open(365 * DAY);
    uint64_t seed = 7;
    for (unsigned i = 0; i < 34; i++) {
        applied(&world->fixture, archive_large(&seed, 600000));
        sr_arena_reset(&commands_arena);
    }
    fixture_flush(&world->fixture);
    world_run(world, MINUTE, SECOND);
    return remote_make(world);
}

/* The error gives the byte range of the corrupt group. */
static void test_a_corrupt_group_is_reported(void **state)
{
    struct remote *remote = make_large();
    struct sr_verify verify = verify_options(remote, 1);
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    run_verify_ok(remote, &verify);
    expect_good(remote);
    name_of(remote, SR_ARCHIVE_FULL, SR_OBJECT_ARCHIVE, -1, name);
    flip(remote, name, SR_ARCHIVE_GROUP_BYTES + 5);
    expect_fault(remote, "its manifest between bytes 8388608 and 16777216");
    flip(remote, name, SR_ARCHIVE_GROUP_BYTES + 5);
    struct sr_buf file = uploaded_read(remote->world, name);
    assert_true(file.size > 2 * SR_ARCHIVE_GROUP_BYTES);
    const size_t sizes[] = {SR_ARCHIVE_GROUP_BYTES - 1, SR_ARCHIVE_GROUP_BYTES,
                            2 * SR_ARCHIVE_GROUP_BYTES};
    for (size_t i = 0; i < 3; i++) {
        uploaded_write(remote->world, name, file.data, sizes[i]);
        expect_fault(remote, "truncated: ");
    }
    sr_buf_close(&file);
    remote_free(remote);
}

static void move(struct remote *remote, const char *from, const char *to)
{
    struct sr_buf file = uploaded_read(remote->world, from);
    uploaded_remove(remote->world, from);
    uploaded_write(remote->world, to, file.data, file.size);
    sr_buf_close(&file);
}

static void test_missing_and_swapped_archives_are_reported(void **state)
{
    struct remote *remote = *state;
    char one[SR_OBJECT_NAME_BYTES_MAX];
    char other[SR_OBJECT_NAME_BYTES_MAX];
    name_of(remote, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_ARCHIVE, 2, one);
    name_of(remote, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_ARCHIVE, 3, other);
    move(remote, one, "away");
    expect_fault(remote, "truncated: it is missing, although its manifest exists");
    move(remote, other, one); /* replace it with another archive */
    expect_fault(remote, one);
    move(remote, one, other);
    move(remote, "away", one);
    struct sr_verify verify = verify_options(remote, 2);
    run_verify_ok(remote, &verify);
    expect_good(remote);
}

/* Simulates pruning during verification, which is not a fault. */
static void prune_next(struct remote *remote, const struct sr_manifest *manifest)
{
    static char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)manifest;
    if (remote->checked == 1) {
        name_of(remote, SR_ARCHIVE_FULL, SR_OBJECT_MANIFEST, 1, name);
        move(remote, name, "manifest-away");
        name_of(remote, SR_ARCHIVE_FULL, SR_OBJECT_ARCHIVE, 1, name);
        move(remote, name, "archive-away");
    } else if (remote->checked == 2) {
        move(remote, "archive-away", name);
        memcpy(name + strlen(name) - 1, "m", 1);
        move(remote, "manifest-away", name);
    }
}

static void test_concurrent_pruning_is_not_a_fault(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 1);
    remote->meanwhile = prune_next;
    run_verify_ok(remote, &verify);
    remote->meanwhile = NULL;
    assert_int_equal(remote->verified.faults, 0);
    assert_int_equal(remote->verified.full_backups, remote->full_count - 1);
    assert_int_equal(remote->verified.incrementals, remote->incrementals);
    assert_int_equal(remote->verified.deleted, 1);
    assert_true(
        plan_has_warning(remote->verified.plan, "pruned or deleted, and cannot be restored"));
}

static void unmount(struct remote *remote, const struct sr_manifest *manifest)
{
    char away[PATH_MAX + 8];
    (void)manifest;
    (void)snprintf(away, sizeof(away), "%s.away", remote->world->dir);
    assert_int_equal(rename(remote->world->dir, away), 0);
    assert_int_equal(mkdir(remote->world->dir, 0700), 0);
    remote->meanwhile = NULL;
}

static void test_unmounting_is_not_taken_for_pruning(void **state)
{
    struct remote *remote = remote_make(backup_world());
    struct sr_verify verify = verify_options(remote, 1);
    struct sr_err cause = {0};
    char away[PATH_MAX + 8];
    (void)state;
    remote->meanwhile = unmount;
    assert_int_equal(sr_verify_all(&verify, &remote->verified, &cause), SR_NOT_FOUND);
    assert_non_null(strstr(cause.text, "disappeared"));
    (void)snprintf(away, sizeof(away), "%s.away", remote->world->dir);
    assert_int_equal(rename(away, remote->world->dir), 0);
    remote_free(remote);
}

/* ---- Batches ---- */

static void test_batch_size_does_not_affect_the_result(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 2);
    for (size_t batch_size = 1; batch_size <= remote->incrementals + 1; batch_size++) {
        verify.batch_size = batch_size;
        run_verify_ok(remote, &verify);
        expect_good(remote);
    }
}

/* A manifest missing from the middle is detected at any batch boundary. A missing oldest one may
 * have been pruned, and a missing newest one can be detected only if the latest revision is
 * known. */
static void test_gaps_are_detected_at_any_batch_size(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 2);
    for (size_t at = 0; at < remote->incrementals; at++) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        name_of(remote, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, (int)at, name);
        move(remote, name, "away");
        for (size_t batch_size = 1; batch_size <= 5; batch_size++) {
            verify.batch_size = batch_size;
            verify.options.revision_min = 0;
            run_verify_ok(remote, &verify);
            assert_int_equal(remote->verified.faults > 0, at > 0 && at + 1 < remote->incrementals);
            assert_int_equal(plan_has_warning(remote->verified.plan, "were pruned or deleted"),
                             at == 0);
        }
        move(remote, "away", name);
    }
}

static void test_cancellation(void **state)
{
    struct remote *remote = *state;
    struct sr_verify verify = verify_options(remote, 2);
    atomic_bool stopping = true;
    struct sr_err err = {0};
    verify.stopping = &stopping;
    assert_int_equal(run_verify(remote, &verify, &err), SR_CLOSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_intact_backups_have_no_faults),
        cmocka_unit_test(test_without_a_key),
        cmocka_unit_test(test_signer_and_minimum_revision_are_checked),
        cmocka_unit_test(test_corruption_of_any_object_is_reported),
        cmocka_unit_test(test_a_corrupt_group_is_reported),
        cmocka_unit_test(test_missing_and_swapped_archives_are_reported),
        cmocka_unit_test(test_concurrent_pruning_is_not_a_fault),
        cmocka_unit_test(test_unmounting_is_not_taken_for_pruning),
        cmocka_unit_test(test_batch_size_does_not_affect_the_result),
        cmocka_unit_test(test_gaps_are_detected_at_any_batch_size),
        cmocka_unit_test(test_cancellation),
    };
    return cmocka_run_group_tests(tests, remote_open, remote_close);
}
