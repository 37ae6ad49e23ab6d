/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which backup to test, when, and whether this member does it. restore_test_run.c runs the
 * test, and restore_test_results.c imports results from other machines.
 *
 *     polling ──the newest full backup is untested, and ours──► testing ──pass or fail──► published
 *        ▲                                                         │
 *        └─────────────── could not run: retry later ◄─────────────┘
 */
#include "node/backup/restore_test/restore_tests.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/tree.h"
#include "node/backup/consolidation.h"
#include "node/backup/restore_test/restore_tests_internal.h"
#include "node/backup/takeover/fence.h"
#include "proto/file_names.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/series.h"

#define TICK_MS 500
/* As a multiple of claim_timeout: how long the member that made a backup has to start its test, in
 * addition to the test's duration. Also the polling interval for external results. */
#define GRACE_FACTOR 10
/* The longest pause before a test is repeated. The compliance report requires one in each week. */
#define REPEAT_MS_MAX (5 * SR_DAY_MS)

static uint64_t timeout_ns(const struct sr_restore_tests *tests)
{
    return tests->options.config->claim_timeout_ms * UINT64_C(1000000);
}

/* ---- Scheduling ---- */

/* Whether @newest needs a test: its first one, or another for the consolidated backups since. Each
 * restores the whole store, so those are limited to a share of the time. */
static bool needs_test(const Strongroom__BackupCatalog *catalog,
                       const Strongroom__BackupEntry *newest)
{
    if (newest->tested_ms == 0) {
        return true;
    }
    uint64_t pause_ms = newest->test_duration_ms < REPEAT_MS_MAX / SR_RESTORE_TEST_PAUSE_FACTOR
                            ? newest->test_duration_ms * SR_RESTORE_TEST_PAUSE_FACTOR
                            : REPEAT_MS_MAX;
    if (!newest->test_passed || !sr_series_continues(catalog, newest->target, newest) ||
        sr_clock_wall_ms() < newest->tested_ms + pause_ms) {
        return false;
    }
    /* A backup that is dated in the future would otherwise be tested until that date. */
    uint64_t backed_up_ms =
        sr_backup_chain(catalog, newest->target, SR_ARCHIVE_CONSOLIDATED)->finished_ms;
    return backed_up_ms + newest->test_duration_ms > newest->tested_ms &&
           backed_up_ms <= sr_clock_wall_ms();
}

static void track_newest(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                         const Strongroom__BackupEntry *newest)
{
    /* The other members wait from the time at which a test becomes necessary. */
    if (!needs_test(catalog, newest)) {
        job->seen_ns = sr_clock_monotonic_ns();
    }
    if (job->seen_sequence != newest->sequence) {
        job->seen_sequence = newest->sequence;
        job->seen_ns = sr_clock_monotonic_ns();
        job->not_before_ns = 0;
        job->pause_ms = 0;
    }
}

static bool is_ours(const struct restore_test_job *job, const Strongroom__BackupEntry *newest)
{
    return newest->member_id == job->tests->options.member_id;
}

/* How long to wait for the member that made @newest to test it, based on the durations of the
 * backup and the last test. The leader waits longer, and members are staggered. */
static uint64_t grace_period_ns(const struct restore_test_job *job,
                                const Strongroom__BackupCatalog *catalog,
                                const Strongroom__BackupEntry *newest, enum sr_backup_rank rank)
{
    const struct sr_restore_tests_options *options = &job->tests->options;
    const Strongroom__BackupEntry *tested = sr_backup_newest(catalog, job->config->name, true);
    uint64_t backed_up_ms =
        newest->finished_ms > newest->started_ms ? newest->finished_ms - newest->started_ms : 0;
    uint64_t test_ms = tested == NULL ? 0 : tested->test_duration_ms;
    uint64_t min_ns = GRACE_FACTOR * timeout_ns(job->tests);
    uint64_t grace_ns = min_ns + 4 * (backed_up_ms + test_ms) * UINT64_C(1000000);
    grace_ns += grace_ns / 8 * (options->member_id % 8);
    return rank == SR_RANK_LEADER ? 2 * grace_ns : grace_ns;
}

/* Whether enough time has passed since the last test. A test dated in the future had a wrong clock
 * and is ignored; otherwise no test would run until that date. */
static bool has_interval_elapsed(const struct restore_test_job *job,
                                 const Strongroom__BackupCatalog *catalog)
{
    const struct sr_restore_tests_options *options = &job->tests->options;
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t last_ms = 0;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, job->config->name) == 0 && entry->tested_ms > last_ms &&
            entry->tested_ms <= now_ms) {
            last_ms = entry->tested_ms;
        }
    }
    return last_ms + options->config->restore_test_min_interval_ms <= now_ms;
}

static bool is_due(const struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                   const Strongroom__BackupEntry *newest, enum sr_backup_rank rank)
{
    const struct sr_restore_tests *tests = job->tests;
    bool is_eligible = is_ours(job, newest) || sr_clock_monotonic_ns() - job->seen_ns >=
                                                   grace_period_ns(job, catalog, newest, rank);
    return tests->options.config->restore_test_enabled && needs_test(catalog, newest) &&
           sr_backup_can_decrypt(catalog, newest) && is_eligible &&
           sr_clock_monotonic_ns() >= job->not_before_ns && has_interval_elapsed(job, catalog);
}

/* Whether to poll for results from other machines. The member that made the last backup polls
 * often. The others poll less often, in case that member is down. */
static bool are_results_due(const struct restore_test_job *job,
                            const Strongroom__BackupEntry *newest)
{
    uint64_t interval_ns = GRACE_FACTOR * timeout_ns(job->tests) * (is_ours(job, newest) ? 1 : 4);
    return job->results_ns == 0 || sr_clock_monotonic_ns() - job->results_ns >= interval_ns;
}

/* ---- A round ---- */

static void poll_target(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_restore_tests *tests = job->tests;
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    enum sr_backup_rank rank = tests->options.env.rank(tests->options.env.arg);
    if (newest == NULL || rank == SR_RANK_NONE) {
        return;
    }
    job->prefix_id = sr_backup_prefix_id(catalog, job->config->name, tests->options.cluster_id);
    track_newest(job, catalog, newest);
    if (are_results_due(job, newest)) {
        job->results_ns = sr_clock_monotonic_ns();
        restore_test_import_all(job, catalog);
    } else if (is_due(job, catalog, newest, rank)) {
        restore_test_run(job, catalog, newest);
    }
}

void sr_restore_tests_step(struct sr_restore_tests *tests)
{
    for (unsigned i = 0; i < tests->job_count && !atomic_load(&tests->worker.is_stopping); i++) {
        SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(tests->options.store);
        if (catalog->epoch == 0) {
            return;
        }
        if (catalog->public_key.len == SR_SIGNING_BYTES) {
            memcpy(tests->tester_keys[0], catalog->public_key.data, SR_SIGNING_BYTES);
            poll_target(&tests->jobs[i], catalog);
        }
    }
}

/* ---- The thread ---- */

static void *run_tests(void *arg)
{
    struct sr_restore_tests *tests = arg;
    sr_background_thread();
    while (sr_worker_sleep(&tests->worker, TICK_MS)) {
        sr_restore_tests_step(tests);
    }
    return NULL;
}

void sr_restore_tests_start(struct sr_restore_tests *tests)
{
    sr_worker_start(&tests->worker, "sr-restore-test", run_tests, tests);
}

void sr_restore_tests_wake(struct sr_restore_tests *tests)
{
    if (tests != NULL) {
        sr_worker_wake(&tests->worker);
    }
}

void sr_restore_tests_stop(struct sr_restore_tests *tests)
{
    if (tests == NULL || atomic_load(&tests->worker.is_stopping)) {
        return;
    }
    sr_worker_cancel(&tests->worker);
    for (unsigned i = 0; i < tests->job_count; i++) {
        sr_target_cancel(tests->jobs[i].target);
        if (tests->jobs[i].subject_keys != NULL) {
            sr_target_cancel(tests->jobs[i].subject_keys);
        }
    }
    sr_worker_stop(&tests->worker);
}

/* ---- Open and close ---- */

static int read_keys(struct sr_restore_tests *tests, struct sr_err *err)
{
    const struct sr_config_backup *config = tests->options.config;
    tests->tester_key_count = 1; /* the cluster's key, from the catalog */
    for (unsigned i = 0; i < config->recovery_keys_count; i++) {
        struct sr_recovery_public key;
        SR_TRY(sr_recovery_public_parse(config->recovery_keys[i], strlen(config->recovery_keys[i]),
                                        &key, err));
        memcpy(tests->tester_keys[tests->tester_key_count++], key.signing_key, SR_SIGNING_BYTES);
    }
    return SR_OK;
}

static int open_jobs(struct sr_restore_tests *tests, struct sr_err *err)
{
    const struct sr_config_backup *config = tests->options.config;
    for (unsigned i = 0; i < config->targets_count; i++) {
        struct restore_test_job *job = &tests->jobs[i];
        *job = (struct restore_test_job){.tests = tests, .config = &config->targets[i]};
        if (sr_backup_open_target(&tests->guard, job->config, &job->target, &job->subject_keys,
                                  err) != SR_OK) {
            sr_target_close(job->target);
            return err->status;
        }
        tests->job_count++;
    }
    return SR_OK;
}

static int prepare(struct sr_restore_tests *tests, struct sr_err *err)
{
    const struct sr_restore_tests_options *options = &tests->options;
    tests->guard = (struct sr_backup_context){.config = options->config,
                                              .cluster_id = options->cluster_id,
                                              .store = options->store,
                                              .env = options->env};
    sr_path_join(tests->path, options->data_dir, SR_DIR_RESTORE_TEST);
    if (!options->is_successor) {
        SR_TRY(sr_tree_remove(tests->path, err));
    }
    SR_TRY(read_keys(tests, err));
    return open_jobs(tests, err);
}

int sr_restore_tests_open(const struct sr_restore_tests_options *options,
                          struct sr_restore_tests **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_restore_tests_free) struct sr_restore_tests *tests = sr_zalloc(sizeof(*tests));
    sr_worker_init(&tests->worker);
    tests->options = *options;
    SR_TRY(prepare(tests, err));
    *ret = SR_TAKE(tests);
    return SR_OK;
}

void sr_restore_tests_retire(struct sr_restore_tests *tests)
{
    for (unsigned i = 0; i < tests->job_count; i++) {
        sr_target_close(tests->jobs[i].subject_keys);
        tests->jobs[i].subject_keys = NULL;
        sr_target_close(tests->jobs[i].target);
        tests->jobs[i].target = NULL;
    }
}

void sr_restore_tests_free(struct sr_restore_tests *tests)
{
    if (tests == NULL) {
        return;
    }
    sr_restore_tests_stop(tests);
    sr_restore_tests_retire(tests);
    sr_worker_close(&tests->worker);
    sr_free(tests);
}

/* ---- Any thread ---- */

void sr_restore_tests_view(const struct sr_restore_tests *tests,
                           struct sr_backup_scheduler_view *view)
{
    for (unsigned i = 0; tests != NULL && i < tests->job_count && i < view->count; i++) {
        view->targets[i].tests = &tests->jobs[i].metrics;
    }
}
