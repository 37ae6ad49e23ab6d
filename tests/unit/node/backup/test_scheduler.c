/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the backup scheduler with real threads and a mutex in place of the Raft log: startup,
 * scheduled and requested backups, and stopping during a backup.
 */
#include <pthread.h>

#include "base/clock.h"
#include "node/backup/scheduler.h"
#include "tests/unit/node/backup/world.h"

struct threads {
    struct world *world;
    pthread_mutex_t log;
    struct sr_backup_scheduler *scheduler;
    char key_text[SR_RECOVERY_TEXT_CHARS_MAX];
    char *key_texts[1];
};

static enum sr_backup_rank rank(void *arg)
{
    (void)arg;
    return SR_RANK_FOLLOWER;
}

static bool is_member(void *arg, uint64_t member)
{
    (void)arg;
    (void)member;
    return true;
}

static enum sr_api_error change(void *arg, const Strongroom__BackupChange *wanted)
{
    struct threads *threads = arg;
    pthread_mutex_lock(&threads->log);
    enum sr_api_error error = world_apply(threads->world, wanted);
    fixture_flush(&threads->world->fixture);
    pthread_mutex_unlock(&threads->log);
    return error;
}

static void set_key(struct threads *threads)
{
    sr_recovery_public_format(&threads->world->recovery->public_half, threads->key_text);
    threads->key_texts[0] = threads->key_text;
    threads->world->config.recovery_keys = threads->key_texts;
    threads->world->config.recovery_keys_count = 1;
}

static void start(struct threads *threads)
{
    struct sr_err err = {0};
    *threads = (struct threads){.world = world_open(DAY)};
    threads->world->config.incremental_interval_ms = 200;
    threads->world->config.claim_timeout_ms = 1000;
    pthread_mutex_init(&threads->log, NULL);
    set_key(threads);
    struct sr_backup_scheduler_options options = {
        .config = &threads->world->config,
        .cluster_name = "records",
        .member_name = "n9",
        .cluster_id = FIXTURE_CLUSTER,
        .member_id = 9,
        .store = threads->world->fixture.store,
        .env = {.rank = rank, .is_member = is_member, .change = change, .arg = threads},
    };
    fixture_ok(sr_backup_scheduler_open(&options, &threads->scheduler, &err), &err);
    sr_backup_scheduler_start(threads->scheduler);
    test_clock_run();
}

static void stop(struct threads *threads)
{
    sr_backup_scheduler_stop(threads->scheduler);
    sr_backup_scheduler_free(threads->scheduler);
    test_clock_stop();
    pthread_mutex_destroy(&threads->log);
    world_close(threads->world);
}

/* Returns whether @snapshots full backups and all incremental backups are stored. */
static bool is_stored(struct threads *threads, size_t snapshots)
{
    const Strongroom__BackupCatalog *record = world_record(threads->world);
    const Strongroom__BackupChain *chain = sr_backup_chain(record, "far", SR_ARCHIVE_INCREMENTAL);
    int64_t revision = sr_store_revision(threads->world->fixture.store);
    bool has_revision = (chain != NULL && chain->until_revision == revision) ||
                        (record->n_entry > 0 && record->entry[0]->revision == revision);
    bool has_all = record->n_entry >= snapshots && has_revision;
    sr_shared_unref(record);
    return has_all;
}

static void test_backs_up_with_threads(void **state)
{
    struct threads threads;
    struct sr_backup_scheduler_view view;
    (void)state;
    start(&threads);
    WAIT_UNTIL(is_stored(&threads, 1));
    for (unsigned i = 0; i < 5; i++) {
        pthread_mutex_lock(&threads.log);
        applied(&threads.world->fixture, put_text("key", "value"));
        fixture_flush(&threads.world->fixture);
        pthread_mutex_unlock(&threads.log);
        WAIT_UNTIL(is_stored(&threads, 1));
    }
    assert_int_equal(sr_backup_scheduler_run_now(threads.scheduler), 1);
    WAIT_UNTIL(is_stored(&threads, 2));
    sr_backup_scheduler_view(threads.scheduler, &view);
    assert_int_equal(view.count, 1);
    assert_string_equal(view.targets[0].name, "far");
    assert_true(view.next_ms > sr_clock_wall_ms());
    stop(&threads);
}

static void test_stops_at_any_moment(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < 6; i++) {
        struct threads threads;
        start(&threads);
        (void)sr_clock_sleep(i * 97, NULL);
        stop(&threads);
    }
}

static void test_no_status_without_a_scheduler(void **state)
{
    struct sr_backup_scheduler_view view;
    (void)state;
    sr_backup_scheduler_view(NULL, &view);
    assert_int_equal(view.count, 0);
    sr_backup_scheduler_stop(NULL);
    sr_backup_scheduler_free(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_backs_up_with_threads),
        cmocka_unit_test(test_stops_at_any_moment),
        cmocka_unit_test(test_no_status_without_a_scheduler),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
