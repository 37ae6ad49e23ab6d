/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests backup jobs with late or lost proposal results and wrong clocks. A completed backup is
 * never removed, and no sequence number is reused.
 */
#include "tests/unit/node/backup/world.h"

static void put_some(struct world *world, unsigned count)
{
    static unsigned made;
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "key-%u", made++);
        applied(&world->fixture, put_text(key, "value"));
        sr_arena_reset(&commands_arena);
    }
    fixture_flush(&world->fixture);
}

static bool is_of(const Strongroom__BackupChange *change, enum sr_archive_kind kind)
{
    return change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM &&
           change->claim->kind == (uint32_t)kind;
}

/* Leaves only member @number alive, which is not the leader. */
static struct member *alone(struct world *world, unsigned number)
{
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].dead = i + 1 != number;
    }
    world->leader = number == 1 ? 2 : 1;
    return &world->members[number - 1];
}

static size_t manifests(struct world *world, enum sr_archive_kind kind, size_t *ret_chained)
{
    return world_check_manifests(world, kind, ret_chained);
}

static size_t entries(struct world *world)
{
    const Strongroom__BackupCatalog *record = world_record(world);
    size_t count = record->n_entry;
    sr_shared_unref(record);
    return count;
}

/* ---- Completions with an unknown outcome ---- */

static Strongroom__BackupChange *kept; /* proposed, but not yet applied */

static void keep_for_later(const Strongroom__BackupChange *change)
{
    size_t size = strongroom__backup_change__get_packed_size(change);
    uint8_t *packed = sr_alloc(size);
    (void)strongroom__backup_change__pack(change, packed);
    kept = strongroom__backup_change__unpack(NULL, size, packed);
    assert_non_null(kept);
    sr_free(packed);
}

static void apply_kept(struct world *world)
{
    assert_int_equal(world_apply(world, kept), SR_API_NONE);
    fixture_flush(&world->fixture);
    strongroom__backup_change__free_unpacked(kept, NULL);
    kept = NULL;
}

/* The first completion is in the log when the second is proposed. */
static bool complete_late(struct member *member, const Strongroom__BackupChange *change,
                          enum sr_api_error *ret)
{
    if (change->change_case != STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE) {
        return false;
    }
    if (kept != NULL) {
        apply_kept(member->world);
        member->intercept = NULL;
        return false;
    }
    keep_for_later(change);
    *ret = SR_API_TIMED_OUT;
    return true;
}

static void test_a_completion_that_is_proposed_twice_counts_once(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    (void)state;
    world_run(world, 5 * SECOND, SECOND);
    for (unsigned i = 0; i < 3; i++) {
        put_some(world, 2);
        member->intercept = complete_late;
        world_run(world, 15 * SECOND, SECOND);
        assert_null(member->intercept);
    }
    size_t chained = 0;
    assert_int_equal(manifests(world, SR_ARCHIVE_INCREMENTAL, &chained), 3);
    assert_int_equal(chained, 3);
    const Strongroom__BackupCatalog *record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(chain->completed, 3);
    assert_int_equal(chain->last_sequence, 3);
    sr_shared_unref(record);
    world_close(world);
}

/* The proposer stops before the job does, as during a graceful shutdown. */
static bool stop_proposer(struct member *member, const Strongroom__BackupChange *change,
                          enum sr_api_error *ret)
{
    (void)member;
    *ret = SR_API_STOPPED;
    return change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE ||
           change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL;
}

static void test_a_shutdown_does_not_reuse_a_sequence(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    size_t chained = 0;
    (void)state;
    world_run(world, 5 * SECOND, SECOND);
    member->intercept = stop_proposer;
    for (unsigned i = 0; i < 30; i++) {
        put_some(world, 1);
        world_run(world, SECOND, SECOND);
    }
    assert_int_equal(manifests(world, SR_ARCHIVE_INCREMENTAL, &chained), 1);
    world_close(world);
}

/* The first completion is applied, and other members take over and continue before the second. */
static bool complete_and_be_succeeded(struct member *member, const Strongroom__BackupChange *change,
                                      enum sr_api_error *ret)
{
    struct world *world = member->world;
    if (change->change_case != STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE) {
        return false;
    }
    if (kept == NULL) {
        keep_for_later(change);
        *ret = SR_API_TIMED_OUT;
        return true;
    }
    member->intercept = NULL;
    apply_kept(world);
    member->dead = true;
    world->members[2].dead = false;
    world->members[2].full.requested = true;
    for (unsigned i = 0; i < 6; i++) {
        put_some(world, 2);
        world_run(world, 15 * SECOND, SECOND);
    }
    member->dead = false;
    return false;
}

static void check_succeeded(enum sr_archive_kind kind, unsigned completions)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    size_t chained = 0;
    if (kind == SR_ARCHIVE_INCREMENTAL) {
        world_run(world, 5 * SECOND, SECOND);
        put_some(world, 2);
    }
    member->intercept = complete_and_be_succeeded;
    world_run(world, 15 * SECOND, SECOND);
    assert_null(member->intercept);
    world_run(world, MINUTE, SECOND);
    size_t there = manifests(world, kind, &chained);
    assert_true(there >= completions);
    assert_int_equal(chained, there); /* nothing is missing, from the first one on */
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(sr_backup_chain(record, "far", kind)->completed, there);
    sr_shared_unref(record);
    world_close(world);
}

static void test_a_backup_with_an_unknown_outcome_is_not_removed(void **state)
{
    (void)state;
    check_succeeded(SR_ARCHIVE_FULL, 2);
    check_succeeded(SR_ARCHIVE_INCREMENTAL, 3);
}

/* ---- Claims that cannot be released ---- */

static unsigned rejected;

/* The claim cannot be released, and the manifest of the failed backup cannot be removed. */
static bool lose_failures(struct member *member, const Strongroom__BackupChange *change,
                          enum sr_api_error *ret)
{
    (void)member;
    *ret = SR_API_TIMED_OUT;
    if (change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL && rejected < 3) {
        rejected++;
        return true;
    }
    return false;
}

static void test_a_sequence_number_is_never_reused(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    char away[80];
    (void)state;
    (void)snprintf(away, sizeof(away), "%s-away", world->dir);
    rejected = 0;
    member->intercept = lose_failures;
    assert_int_equal(rename(world->dir, away), 0);
    world_run(world, 2 * SECOND, SECOND);
    assert_int_equal(rejected, 1);
    assert_int_equal(rename(away, world->dir), 0);
    world_run(world, MINUTE, SECOND);
    assert_int_equal(rejected, 3);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 1);
    assert_int_equal(record->entry[0]->sequence, 2);
    sr_shared_unref(record);
    world_close(world);
}

/* The member that holds the incremental claim becomes a learner. */
static void test_an_ineligible_member_releases_its_claim(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    (void)state;
    world_run(world, 5 * SECOND, SECOND);
    put_some(world, 2);
    world_run(world, 15 * SECOND, SECOND);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(sr_backup_claim(record, "far", SR_ARCHIVE_INCREMENTAL)->member_id, 2);
    sr_shared_unref(record);
    member->is_learner = true;
    world->members[2].dead = false;
    put_some(world, 2);
    world_run(world, MINUTE, SECOND);
    record = world_record(world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    assert_int_equal(chain->until_revision, sr_store_revision(world->fixture.store));
    assert_int_equal(sr_backup_claim(record, "far", SR_ARCHIVE_INCREMENTAL)->member_id, 3);
    sr_shared_unref(record);
    world_close(world);
}

/* Advances time for the other members, and for the claim renewer of @member, while its job
 * hangs. */
static void hang(struct member *member, uint64_t span_ms)
{
    struct world *world = member->world;
    world->members[2].dead = false;
    for (uint64_t gone_ms = 0; gone_ms < span_ms; gone_ms += 5 * SECOND) {
        test_clock_advance(5 * SECOND);
        sr_backup_job_renew(&member->full);
        sr_backup_job_renew(&world->members[2].full);
        sr_backup_job_step(&world->members[2].full);
    }
    world->members[2].dead = true;
}

static bool hang_before_completion(struct member *member, const Strongroom__BackupChange *change,
                                   enum sr_api_error *ret)
{
    (void)ret;
    if (change->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE) {
        member->intercept = NULL;
        hang(member, SR_BACKUP_JOB_STALL_MS - MINUTE);
        assert_int_equal(sr_gauge_read(&member->world->members[2].full.metrics.in_progress), 0);
        assert_int_equal(entries(member->world), 0);
        hang(member, 2 * MINUTE);
        assert_int_equal(entries(member->world), 1);
    }
    return false;
}

/* The job hangs for half an hour after its upload, as on a stuck mount, and then continues. */
static void test_a_hung_job_is_taken_over(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    size_t chained = 0;
    (void)state;
    member->intercept = hang_before_completion;
    world_run(world, 2 * SECOND, SECOND);
    assert_null(member->intercept);
    const Strongroom__BackupCatalog *record = world_record(world);
    assert_int_equal(record->n_entry, 1);
    assert_int_equal(record->entry[0]->member_id, 3);
    assert_int_equal(record->entry[0]->sequence, 2);
    sr_shared_unref(record);
    assert_int_equal(sr_counter_read(&member->full.metrics.completed), 0);
    assert_int_equal(manifests(world, SR_ARCHIVE_FULL, &chained), 1);
    assert_int_equal(chained, 1);
    world_close(world);
}

/* ---- Clocks ---- */

/* One backup was made while the clock was a year ahead. The clock has since been corrected. */
static void test_a_clock_that_was_ahead_does_not_stop_backups(void **state)
{
    struct world *world = world_open(4 * HOUR);
    struct member *member = alone(world, 2);
    (void)state;
    member->clock_ahead_ms = 365 * DAY;
    world_run(world, MINUTE, SECOND);
    assert_int_equal(entries(world), 1);
    member->clock_ahead_ms = 0;
    for (unsigned i = 0; i < 3; i++) {
        world->members[i].dead = false;
    }
    world_run(world, 4 * HOUR - MINUTE, 10 * SECOND);
    assert_int_equal(entries(world), 1); /* not urgent: a backup exists */
    world_run(world, 2 * MINUTE, SECOND);
    assert_int_equal(entries(world), 2);
    world_run(world, DAY, 10 * SECOND);
    assert_int_equal(entries(world), 2 + 6);
    world_close(world);
}

/* A backup from a clock that is ahead does not trigger an immediate backup by another member. */
static void test_skewed_clocks_do_not_cause_a_backup_loop(void **state)
{
    struct world *world = world_open(4 * HOUR);
    (void)state;
    world->members[1].clock_ahead_ms = 365 * DAY;
    world_run(world, DAY, 10 * SECOND);
    assert_in_range(entries(world), 6, 14);
    world_close(world);
}

/* After a restart, unsaved revisions are assumed to be as old as the last backup. */
static void test_a_restart_does_not_reset_the_backup_lag(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    (void)alone(world, 2);
    world_run(world, 5 * SECOND, SECOND);
    put_some(world, 2);
    world_run(world, 15 * SECOND, SECOND);
    world->leader = 0; /* backups stop */
    put_some(world, 2);
    world_run(world, HOUR, MINUTE);
    world_restart(world, 2);
    world_run(world, 5 * MINUTE, MINUTE);
    const Strongroom__BackupCatalog *record = world_record(world);
    sr_backup_job_measure(&world->members[1].changes, record);
    assert_in_range(sr_gauge_read(&world->members[1].changes.metrics.lag_ms), 65 * MINUTE,
                    66 * MINUTE);
    sr_shared_unref(record);
    world_close(world);
}

static uint64_t fall_ms; /* how far the wall clock goes back at each reading */

/* NOLINTBEGIN(bugprone-reserved-identifier) */
uint64_t __real_sr_clock_wall_ms(void);
uint64_t __wrap_sr_clock_wall_ms(void);
uint64_t __wrap_sr_clock_wall_ms(void)
{
    static uint64_t behind_ms;
    behind_ms = fall_ms == 0 ? 0 : behind_ms + fall_ms;
    return __real_sr_clock_wall_ms() - behind_ms;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void test_a_clock_that_goes_backward_does_not_block_a_backup(void **state)
{
    struct world *world = world_open(DAY);
    struct member *member = alone(world, 2);
    (void)state;
    fall_ms = HOUR;
    world_run(world, 5 * SECOND, SECOND);
    assert_int_equal(entries(world), 1);
    put_some(world, 2);
    world_run(world, 15 * SECOND, SECOND);
    fall_ms = 0;
    size_t chained = 0;
    assert_int_equal(manifests(world, SR_ARCHIVE_FULL, &chained), 1);
    assert_int_equal(manifests(world, SR_ARCHIVE_INCREMENTAL, &chained), 1);
    assert_int_equal(sr_gauge_read(&member->full.metrics.last_duration_ms), 0);
    world_close(world);
}

/* ---- Failed removals ---- */

/* Loses the completion, and replaces the manifest by something that cannot be removed. */
static bool lose_what_stays(struct member *member, const Strongroom__BackupChange *change,
                            enum sr_api_error *ret)
{
    if (change->change_case != STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE) {
        return false;
    }
    struct objects objects = world_objects(member->world, SR_ARCHIVE_FULL);
    char path[256];
    assert_int_equal(objects.count, 2);
    (void)snprintf(path, sizeof(path), "%s/%s", member->world->dir, objects.names[1]);
    assert_non_null(strstr(path, ".srm"));
    assert_int_equal(remove(path), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    sr_free(objects.names);
    member->dead = true;
    *ret = SR_API_BACKUP_CLAIM_LOST;
    return true;
}

static void test_an_abandoned_archive_is_not_removed_before_its_manifest(void **state)
{
    struct world *world = world_open(DAY);
    (void)state;
    alone(world, 2)->intercept = lose_what_stays;
    world_run(world, SECOND, SECOND);
    struct objects objects = world_objects(world, SR_ARCHIVE_FULL);
    assert_int_equal(objects.count, 1); /* directories are not listed */
    assert_non_null(strstr(objects.names[0], ".sra"));
    sr_free(objects.names);
    world_close(world);
}

/* ---- Full catalog ---- */

static unsigned claims_rejected;

static bool reject_claims(struct member *member, const Strongroom__BackupChange *change,
                          enum sr_api_error *ret)
{
    (void)member;
    *ret = SR_API_BACKUP_CATALOG_FULL;
    claims_rejected += is_of(change, SR_ARCHIVE_FULL);
    return is_of(change, SR_ARCHIVE_FULL);
}

static void test_a_full_catalog_is_reported_and_pruned(void **state)
{
    struct world *world = world_open(HOUR);
    struct member *member = alone(world, 2);
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        world_run(world, HOUR, 20 * SECOND);
    }
    assert_in_range(entries(world), 4, 5);
    world->config.retention.last = 2;
    world->config.retention.incremental_days = 0;
    claims_rejected = 0;
    member->intercept = reject_claims;
    world_run(world, 2 * HOUR, 10 * SECOND);
    assert_int_equal(entries(world), 2);
    assert_in_range(claims_rejected, 2, 40); /* with backoff */
    assert_int_equal(sr_counter_read(&member->full.metrics.failed[SR_BACKUP_CATALOG]),
                     claims_rejected);
    world_close(world);
}

/* ---- Two target names with one prefix ---- */

static bool is_there(const struct objects *objects, const char *name)
{
    for (size_t i = 0; i < objects->count; i++) {
        if (strcmp(objects->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* The target is renamed, so sequence numbers restart. Backups under the old name are not treated as
 * orphans, while those under the new name are still pruned. */
static void test_backups_under_another_target_name_are_kept(void **state)
{
    struct world *world = world_open(HOUR);
    static char name[] = "near";
    (void)state;
    (void)alone(world, 2);
    for (unsigned i = 0; i < 3; i++) {
        put_some(world, 1);
        world_run(world, HOUR, MINUTE);
    }
    struct objects before = world_objects(world, SR_ARCHIVE_FULL);
    assert_in_range(before.count, 6, 8);
    world->target.name = name;
    world->config.retention.last = 2;
    world->config.retention.incremental_days = 0;
    for (unsigned i = 0; i < 8; i++) {
        put_some(world, 1);
        world_run(world, HOUR, MINUTE);
    }
    struct objects after = world_objects(world, SR_ARCHIVE_FULL);
    for (size_t i = 0; i < before.count; i++) {
        assert_true(is_there(&after, before.names[i]));
    }
    assert_int_equal(after.count, before.count + 4);
    sr_free(before.names);
    sr_free(after.names);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_completion_that_is_proposed_twice_counts_once),
        cmocka_unit_test(test_a_backup_with_an_unknown_outcome_is_not_removed),
        cmocka_unit_test(test_a_sequence_number_is_never_reused),
        cmocka_unit_test(test_an_ineligible_member_releases_its_claim),
        cmocka_unit_test(test_a_shutdown_does_not_reuse_a_sequence),
        cmocka_unit_test(test_a_hung_job_is_taken_over),
        cmocka_unit_test(test_a_clock_that_was_ahead_does_not_stop_backups),
        cmocka_unit_test(test_skewed_clocks_do_not_cause_a_backup_loop),
        cmocka_unit_test(test_a_restart_does_not_reset_the_backup_lag),
        cmocka_unit_test(test_a_clock_that_goes_backward_does_not_block_a_backup),
        cmocka_unit_test(test_an_abandoned_archive_is_not_removed_before_its_manifest),
        cmocka_unit_test(test_a_full_catalog_is_reported_and_pruned),
        cmocka_unit_test(test_backups_under_another_target_name_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
