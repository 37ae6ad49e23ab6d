/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one restore test and publishes its result:
 *
 *   test (storage/backup/restore/restore_test.h) ──► signed result at the target ──► catalog
 *     └──► could not run: retry later
 */
#include <inttypes.h>
#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/tree.h"
#include "node/backup/restore_test/restore_tests_internal.h"
#include "storage/backup/restore/restore_test.h"
#include "storage/mvcc/copy_space.h"
#include "storage/state/backup/series.h"

/* After attempts that download more than this, the pause grows to this multiple of claim_timeout.
 */
#define CHEAP_BYTES_MAX        (UINT64_C(1) << 20)
#define EXPENSIVE_PAUSE_FACTOR 64

/* ---- Failures ---- */

static enum sr_restore_test_reason reason_of(int status)
{
    switch (status) {
    case SR_NETWORK:
        return SR_RESTORE_TEST_NETWORK;
    case SR_TIMEOUT:
        return SR_RESTORE_TEST_TIMEOUT;
    case SR_AGAIN:
        return SR_RESTORE_TEST_OVERLOADED;
    case SR_REJECTED:
        return SR_RESTORE_TEST_REJECTED;
    case SR_NOT_FOUND:
        return SR_RESTORE_TEST_NOT_FOUND;
    case SR_NO_SPACE:
    case SR_IO:
        return SR_RESTORE_TEST_DISK;
    default:
        return SR_RESTORE_TEST_OTHER;
    }
}

/* Delays the next attempt. Downloads may be billed, but finding that the target is still down, or
 * the disk still full, costs little. */
static void back_off(struct restore_test_job *job)
{
    uint64_t timeout_ms = job->tests->options.config->claim_timeout_ms;
    bool was_expensive = sr_target_moved_bytes(job->target) - job->moved_bytes > CHEAP_BYTES_MAX;
    uint64_t max_ms = timeout_ms * (was_expensive ? EXPENSIVE_PAUSE_FACTOR : 1);
    job->pause_ms = sr_backoff_ms(job->pause_ms, timeout_ms, max_ms);
    job->not_before_ns = sr_clock_monotonic_ns() + job->pause_ms * UINT64_C(1000000);
}

/* The test could not run. */
static void postpone(struct restore_test_job *job, enum sr_restore_test_reason reason,
                     const char *text)
{
    back_off(job);
    sr_count(&job->metrics.failed[reason], 1);
    sr_log(SR_LOG_WARN, "backup", "failed to run restore test; retrying",
           "target=%s sequence=%" PRIu64 " class=%s reason=\"%s\"", job->config->name,
           job->seen_sequence, sr_restore_test_reason_text(reason), text);
}

/* ---- The result ---- */

static void publish_result(struct restore_test_job *job, const Strongroom__BackupEntry *entry,
                           const struct sr_restore_test_result *result)
{
    const Strongroom__RestoreTestResult *body = &result->body;
    struct sr_err err = {0};
    Strongroom__BackupRestoreTest outcome = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    if (sr_restore_test_result_put(result, job->target, &err) != SR_OK &&
        !atomic_load(&job->tests->worker.is_stopping)) {
        sr_count(&job->metrics.failed[SR_RESTORE_TEST_RESULT_UPLOAD], 1);
        sr_log(SR_LOG_WARN, "backup", "failed to upload restore test result; ignoring",
               "target=%s sequence=%" PRIu64 " reason=\"%s\"", job->config->name, entry->sequence,
               err.text);
    }
    outcome.target = job->config->name;
    outcome.sequence = entry->sequence;
    outcome.archive_id = entry->archive_id;
    outcome.now_ms = body->finished_ms;
    outcome.duration_ms =
        body->finished_ms > body->started_ms ? body->finished_ms - body->started_ms : 0;
    outcome.success = body->success;
    outcome.reason = body->reason;
    if (restore_test_publish(job, &outcome)) {
        job->pause_ms = 0;
    } else {
        back_off(job); /* the next attempt imports the result, if it was uploaded */
    }
}

static void log_result(struct restore_test_job *job, const struct sr_restore_test_result *result)
{
    const Strongroom__RestoreTestResult *body = &result->body;
    sr_count(&job->metrics.fetched_bytes, body->bytes);
    if (body->success) {
        sr_count(&job->metrics.passed, 1);
        sr_log(SR_LOG_INFO, "backup", "restore test passed",
               "target=%s sequence=%" PRIu64 " revision=%" PRId64 " versions=%" PRIu64
               " bytes=%" PRIu64 " duration_ms=%" PRIu64,
               job->config->name, body->sequence, body->revision, result->versions, body->bytes,
               body->finished_ms > body->started_ms ? body->finished_ms - body->started_ms : 0);
    } else {
        sr_count(&job->metrics.failed[SR_RESTORE_TEST_BAD], 1);
        sr_log(SR_LOG_ERROR, "backup", "restore test failed: backup is not restorable",
               "target=%s sequence=%" PRIu64 " reason=\"%s\"", job->config->name, body->sequence,
               body->reason);
    }
}

/* ---- Running ---- */

/* Returns the sequence from which on a restore of @entry may need the backups of @chain, or 0 if
 * that is NULL. Each thousand numbers cost a request, even if their backups are gone. */
static uint64_t first_incremental(const Strongroom__BackupCatalog *catalog,
                                  const Strongroom__BackupChain *chain,
                                  const Strongroom__BackupEntry *entry)
{
    if (chain == NULL) {
        return 0;
    }
    uint64_t replaced = sr_series_continues(catalog, entry->target, entry)
                            ? sr_backup_series(catalog, entry->target)->next->sequence
                            : 0;
    return replaced > chain->oldest_sequence ? replaced : chain->oldest_sequence;
}

static int test_backup(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                       const Strongroom__BackupEntry *entry, const struct sr_copy_grant *grant,
                       struct sr_restore_test_result **ret, struct sr_err *err)
{
    const struct sr_restore_tests *tests = job->tests;
    const struct sr_restore_tests_options *options = &tests->options;
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_TRY(sr_store_backup_secret(options->store, &secret, err));
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    struct sr_restore_test_options test_options = {
        .target = job->target,
        .cluster_id = job->prefix_id,
        .target_name = job->config->name,
        .public_key = catalog->public_key.data,
        .sequence = entry->sequence,
        .oldest_incremental = first_incremental(catalog, chain, entry),
        .last_incremental = chain != NULL ? chain->last_sequence : 0,
        .archive_id = entry->archive_id.data,
        .manifest_sha256 = entry->manifest_sha256.data,
        .keys = {.secret = secret},
        .subjects = {.target = job->subject_keys},
        .work = tests->path,
        .disk_reserve_bytes = grant->reserve_bytes,
        .state_bytes = grant->state_bytes,
        .signing_seed = secret->signing_seed,
        .tester = options->member_name,
        .stop = &tests->worker.is_stopping,
    };
    return sr_restore_test(&test_options, ret, err);
}

/* Whether an erased key is about to be deleted from the target. A test would copy it back to this
 * node. */
static bool is_erasing(const struct restore_test_job *job)
{
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure(job->tests->options.store);
    const Strongroom__ErasureTarget *target = sr_erasure_target(erasure, job->config->name);
    return target->destroyed < erasure->erasures && target->error[0] == 0;
}

/* Whether the backup secret has rotated since @catalog was read. This node then cannot decrypt the
 * backup, so a failure proves nothing. The rotation makes another full backup due. */
static bool has_secret_rotated(const struct restore_test_job *job,
                               const Strongroom__BackupCatalog *catalog)
{
    struct sr_err ignored = {0};
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    return sr_store_backup_secret(job->tests->options.store, &secret, &ignored) == SR_OK &&
           memcmp(secret->public_key, catalog->public_key.data, SR_SIGNING_BYTES) != 0;
}

static void test_and_publish(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                             const Strongroom__BackupEntry *entry,
                             const struct sr_copy_grant *grant)
{
    struct sr_err err = {0};
    struct sr_restore_test_result *result = NULL;
    struct sr_subjects *subjects = sr_store_subjects(job->tests->options.store);
    sr_subjects_copy_begin(subjects);
    if (is_erasing(job)) {
        sr_subjects_copy_end(subjects);
        return;
    }
    sr_gauge_set(&job->metrics.in_progress, 1);
    int status = test_backup(job, catalog, entry, grant, &result, &err);
    sr_gauge_set(&job->metrics.in_progress, 0);
    sr_subjects_copy_end(subjects);
    if (status == SR_OK && !result->body.success && has_secret_rotated(job, catalog)) {
        sr_log(SR_LOG_INFO, "backup", "restore test canceled because the backup secret rotated",
               "target=%s sequence=%" PRIu64, job->config->name, entry->sequence);
    } else if (status == SR_OK) {
        log_result(job, result);
        publish_result(job, entry, result);
    } else if (!atomic_load(&job->tests->worker.is_stopping)) {
        postpone(job, reason_of(status), err.text);
    }
    sr_restore_test_result_close(result);
}

/* Fails like sr_copy_space_acquire. */
static int acquire_space(const struct sr_restore_tests *tests, struct sr_copy_grant *ret,
                         struct sr_err *err)
{
    struct sr_copy_request request = {.task = SR_COPY_RESTORE_TEST,
                                      .data_dir = tests->options.data_dir,
                                      .reserve_bytes = tests->options.disk_reserve_bytes};
    /* If the cleanup of the last test has failed, this one would wait for those files forever. */
    SR_TRY(sr_tree_remove_slowly(tests->path, &tests->worker.is_stopping, err));
    return sr_copy_space_acquire(tests->options.store, &request, ret, err);
}

void restore_test_run(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                      const Strongroom__BackupEntry *entry)
{
    struct sr_err err = {0};
    struct sr_copy_grant grant = {0};
    /* A waiting test is tried in every round, which must not cost a request each time. */
    if (!job->awaits_space && restore_test_import(job, catalog, entry)) {
        return;
    }
    job->moved_bytes = sr_target_moved_bytes(job->target);
    int status = acquire_space(job->tests, &grant, &err);
    if (status == SR_OK) {
        test_and_publish(job, catalog, entry, &grant);
        sr_copy_space_release(job->tests->options.store, SR_COPY_RESTORE_TEST);
    } else if (status != SR_AGAIN) {
        postpone(job, reason_of(status), err.text);
    } else if (!job->awaits_space) {
        sr_log(SR_LOG_INFO, "backup", "restore test delayed",
               "target=%s sequence=%" PRIu64 " reason=\"%s\"", job->config->name, entry->sequence,
               err.text);
    }
    job->awaits_space = status == SR_AGAIN;
}
