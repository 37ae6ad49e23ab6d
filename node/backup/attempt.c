/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes one backup, from the claim to the pruning of older ones. run_stages is the whole path.
 * After a failure, the claim is released, so that other members can retry.
 */
#include "node/backup/attempt.h"

#include <inttypes.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "storage/state/backup/interruption.h"
#include "storage/state/backup/series.h"

/* A full backup contains everything up to its request, if the flush is done within this time. */
#define FLUSH_WAIT_MS 15000
#define PAUSE_MS      20
/* The first pause after a failure is this fraction of claim_timeout. It grows to claim_timeout, or
 * after expensive attempts to this multiple of it. */
#define FIRST_PAUSE_DIVISOR    6
#define EXPENSIVE_PAUSE_FACTOR 10
/* An upload can buffer a few parts before it notices that the target is down. */
#define CHEAP_BYTES_MAX (UINT64_C(64) << 20)

/* ---- Beginning and end ---- */

/* Waits until everything applied so far is flushed, since an archive contains only flushed data. */
static void await_flush(const struct sr_backup_job *job)
{
    uint64_t requested = sr_store_applied_index(job->context->store);
    const struct sr_backup_env *env = &job->context->env;
    if (env->flush != NULL) {
        env->flush(env->arg, requested);
    }
    for (unsigned waited_ms = 0;
         waited_ms < FLUSH_WAIT_MS && !atomic_load(&job->context->stopping) &&
         sr_store_durable_index(job->context->store) < requested;
         waited_ms += PAUSE_MS) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

/* Sets the start of the archive. Returns false if it lacks a full backup to build on. */
static bool find_start(struct attempt *attempt)
{
    const struct sr_backup_job *job = attempt->job;
    const char *name = job->config->name;
    if (job->kind != SR_ARCHIVE_CONSOLIDATED) {
        return job->kind == SR_ARCHIVE_FULL || job_since(job, attempt->catalog, &attempt->since);
    }
    if (sr_backup_newest(attempt->catalog, name, false) == NULL) {
        return false;
    }
    const Strongroom__ConsolidatedSeries *series = job_series(job, attempt->catalog);
    attempt->start =
        series != NULL ? *series->next : sr_backup_last_position(attempt->catalog, name);
    attempt->since = attempt->start.revision;
    return true;
}

/* Determines what to back up under the claim. SR_AGAIN: nothing. */
static int begin(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    attempt->phase = ATTEMPT_CLAIMING; /* selecting the prefix may have changed the claim */
    SR_TRY(attempt_read_claim(attempt, err));
    sr_check(attempt->claim->kind == job->kind);
    job->last_attempt_ns = sr_clock_monotonic_ns();
    if (!find_start(attempt)) {
        return sr_err_set(err, SR_AGAIN, "there is no full backup");
    }
    if (attempt->claim->sequence == job->failed_sequence) {
        attempt_release_claim(attempt, "the backup failed, and its claim was not released");
        return sr_err_set(err, SR_AGAIN, "the sequence was used before");
    }
    attempt->phase = ATTEMPT_UPLOADING;
    atomic_store(&job->metrics.progress_bytes, 0);
    sr_gauge_set(&job->metrics.in_progress, 1);
    attempt->has_new_rows = job_has_new_rows(job, attempt->catalog);
    if (job->kind == SR_ARCHIVE_FULL) {
        attempt->is_requested = atomic_exchange(&job->requested, false);
        attempt->requested_revision = sr_store_revision(job->context->store);
    }
    if (job->kind != SR_ARCHIVE_INCREMENTAL || attempt->has_new_rows) {
        await_flush(job);
    }
    return SR_OK;
}

static void report_success(struct sr_backup_job *job, const struct attempt *attempt)
{
    uint64_t duration_ms = attempt->finished_ms - attempt->started_ms;
    sr_count(&job->metrics.completed, 1);
    sr_gauge_set(&job->metrics.last_duration_ms, (int64_t)duration_ms);
    job->pause_ms = 0;
    atomic_store(&job->compacted, false);
    sr_log(job->kind == SR_ARCHIVE_INCREMENTAL ? SR_LOG_DEBUG : SR_LOG_INFO, "backup",
           "backup completed",
           "target=%s type=%s sequence=%" PRIu64 " since=%" PRId64 " revision=%" PRId64
           " bytes=%" PRIu64 " duration_ms=%" PRIu64,
           job->config->name, sr_archive_kind_text(job->kind), attempt->claim->sequence,
           attempt->info.header.since, attempt->info.header.revision, attempt->info.bytes,
           duration_ms);
}

/* A requested full backup must contain everything written before the request, or it is repeated. */
static void end(const struct attempt *attempt, bool is_recorded)
{
    struct sr_backup_job *job = attempt->job;
    if (is_recorded) {
        report_success(job, attempt);
    }
    if (attempt->is_requested &&
        (!is_recorded || attempt->info.header.revision < attempt->requested_revision)) {
        atomic_store(&job->requested, true);
    }
    sr_gauge_set(&job->metrics.in_progress, 0);
}

/* ---- The path of a backup ---- */

static int run_stages(struct attempt *attempt, struct sr_err *err)
{
    /* Claim the backup through the log, so that only one member makes it. */
    SR_TRY(attempt_claim(attempt, err));
    SR_TRY(attempt_select_prefix(attempt, err));
    SR_TRY(begin(attempt, err));
    SR_TRY(attempt_check_target(attempt, err));
    attempt_check_deletion(attempt);

    /* Read, encrypt, and upload the state, block by block. */
    SR_TRY(attempt_prepare_keys(attempt, err));
    SR_TRY(attempt_stream_archive(attempt, err));
    SR_TRY(attempt_await_incremental(attempt, err));

    /* Sign the manifest. Once the target has it, the backup can be restored. */
    SR_TRY(attempt_sign_manifest(attempt, err));
    SR_TRY(attempt_verify_archive(attempt, err));
    SR_TRY(attempt_upload_manifest(attempt, err));

    /* Record the backup in the replicated catalog, and whether a takeover is certain to read it. */
    attempt_check_witnessed(attempt);
    SR_TRY(attempt_record(attempt, err));
    end(attempt, true);

    /* Prune the backups that the new one makes unnecessary. */
    if (attempt->job->kind == SR_ARCHIVE_FULL) {
        attempt_prune(attempt);
    } else if (attempt->job->kind == SR_ARCHIVE_CONSOLIDATED) {
        attempt_prune_replaced(attempt);
    }
    return SR_OK;
}

/* ---- Failures ---- */

static enum sr_backup_job_reason reason_of(int status)
{
    switch (status) {
    case SR_NETWORK:
        return SR_BACKUP_NETWORK;
    case SR_TIMEOUT:
        return SR_BACKUP_TIMEOUT;
    case SR_AGAIN:
        return SR_BACKUP_OVERLOADED;
    case SR_REJECTED:
        return SR_BACKUP_REJECTED;
    case SR_NOT_FOUND:
        return SR_BACKUP_NOT_FOUND;
    case SR_NO_SPACE:
        return SR_BACKUP_FULL;
    case SR_CORRUPT:
        return SR_BACKUP_CORRUPT;
    default:
        return SR_BACKUP_TARGET;
    }
}

/* Returns whether the failed attempt should not be repeated often. An uploaded archive may be
 * locked, and then stays at the target. A full catalog or target starts a pruning. */
static bool was_expensive(const struct attempt *attempt, enum sr_backup_job_reason reason)
{
    const struct sr_backup_job *job = attempt->job;
    return attempt->is_uploaded || reason == SR_BACKUP_CATALOG ||
           (reason == SR_BACKUP_FULL && job->kind != SR_ARCHIVE_INCREMENTAL) ||
           (attempt->phase == ATTEMPT_UPLOADING && job->metrics.progress_bytes > CHEAP_BYTES_MAX);
}

/* Counts a failure, logs @text, and delays the next attempt with exponential backoff. */
static void back_off(const struct attempt *attempt, enum sr_backup_job_reason reason,
                     const char *text)
{
    struct sr_backup_job *job = attempt->job;
    uint64_t timeout_ms = job->context->config->claim_timeout_ms;
    uint64_t max_ms = timeout_ms * (was_expensive(attempt, reason) ? EXPENSIVE_PAUSE_FACTOR : 1);
    sr_count(&job->metrics.failed[reason], 1);
    job->pause_ms = sr_backoff_ms(job->pause_ms, timeout_ms / FIRST_PAUSE_DIVISOR, max_ms);
    job->not_before_ns = sr_clock_monotonic_ns() + job->pause_ms * UINT64_C(1000000);
    sr_log(SR_LOG_WARN, "backup", "backup failed", "target=%s type=%s class=%s reason=\"%s\"",
           job->config->name, sr_archive_kind_text(job->kind), sr_backup_job_reason_text(reason),
           text);
}

static void fail(const struct attempt *attempt, enum sr_backup_job_reason reason,
                 const struct sr_err *err)
{
    attempt->job->failed_sequence = attempt->claim->sequence;
    back_off(attempt, reason, err->text);
    attempt_release_claim(attempt, err->text);
}

static bool is_empty_backup(const struct sr_backup_job *job, const struct attempt *attempt,
                            int status)
{
    return job->kind == SR_ARCHIVE_INCREMENTAL && !attempt->is_target_error &&
           (status == SR_NOT_FOUND || status == SR_INVALID); /* not flushed yet */
}

static void handle_upload_failure(const struct attempt *attempt, int status,
                                  const struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    if (attempt->is_uploaded) {
        attempt_discard(attempt);
    }
    if (is_empty_backup(job, attempt, status)) {
        return;
    }
    if (atomic_load(&job->context->stopping)) {
        attempt_release_claim(attempt, SR_BACKUP_HOLDER_STOPPED);
    } else if (atomic_load(&job->claim_lost)) {
        fail(attempt, SR_BACKUP_CLAIM, err);
    } else if (attempt_is_compacted(attempt, status)) {
        /* A consolidated backup has started at the last incremental one, whose job requests it. */
        if (job->kind == SR_ARCHIVE_INCREMENTAL) {
            atomic_store(&job->full->needed_after, attempt->since);
        }
        fail(attempt, SR_BACKUP_COMPACTED, err);
    } else {
        fail(attempt, attempt->is_target_error ? reason_of(status) : SR_BACKUP_STORE, err);
        if (status == SR_NO_SPACE && attempt->is_target_error &&
            job->kind != SR_ARCHIVE_INCREMENTAL) {
            attempt_prune(attempt);
        }
    }
}

/* Deletes a rejected backup from the target. It is kept if an earlier proposal may have committed
 * unnoticed, because later backups may build on it. */
static void handle_record_failure(const struct attempt *attempt, int status,
                                  const struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    if (status != SR_REJECTED) {
        job->failed_sequence = attempt->claim->sequence; /* its manifest is at the target */
        atomic_store(&job->claim_number, 0);
        return;
    }
    if (attempt_is_unrecorded(attempt)) {
        attempt_discard(attempt);
    }
    fail(attempt, SR_BACKUP_CATALOG, err);
    sr_backup_job_prune(job); /* the catalog may be full */
}

static void handle_failure(const struct attempt *attempt, int status, const struct sr_err *err)
{
    switch (attempt->phase) {
    case ATTEMPT_CLAIMING:
        if (status == SR_LIMIT) {
            back_off(attempt, SR_BACKUP_CATALOG, err->text);
            sr_backup_job_prune(attempt->job);
        }
        break;
    case ATTEMPT_SELECTING:
        fail(attempt, reason_of(status), err);
        break;
    case ATTEMPT_UPLOADING:
        handle_upload_failure(attempt, status, err);
        break;
    case ATTEMPT_RECORDING:
        handle_record_failure(attempt, status, err);
        break;
    }
    end(attempt, false);
}

/* ---- Running ---- */

void attempt_run(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_env *env = &job->context->env;
    struct attempt attempt = {.job = job, .catalog = sr_shared_ref(catalog)};
    struct sr_err err = {0};
    int status = run_stages(&attempt, &err);
    sr_backup_secret_free(SR_TAKE(attempt.secret));
    if (status != SR_OK) {
        handle_failure(&attempt, status, &err);
    } else if (job->kind == SR_ARCHIVE_FULL && env->on_full_backup != NULL) {
        env->on_full_backup(env->arg);
    }
    sr_buf_close(&attempt.manifest);
    sr_archive_digest_free(attempt.digest);
    sr_shared_unref(attempt.catalog);
}
