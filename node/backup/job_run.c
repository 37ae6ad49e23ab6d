/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one backup of a job, from the claim to the catalog:
 *
 *   probe (once) ──► backup ──► record ──► clean up (full)
 *       └──────────────┴──────────┴──► fail: release the claim, so that others can retry
 *
 * A proposal can commit although no result arrives, so the local catalog decides the outcome.
 */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/job_internal.h"

/* Incomplete uploads older than this are considered abandoned. */
#define CLEAN_AGE_MS UINT64_C(86400000)
/* A full backup contains everything up to its request, if the flush is done within this time. */
#define FLUSH_WAIT_MS 15000
#define PAUSE_MS      100

/* ---- Recording a backup in the catalog ---- */

/* The state of a backup in the local catalog. */
enum job_outcome {
    JOB_NOT_RECORDED,   /* no backup with its sequence or a later one was completed */
    JOB_RECORDED,       /* the backup is in the catalog */
    JOB_OUTCOME_UNKNOWN /* later backups hide whether this one was completed */
};

/* Whether the node is shutting down. */
static bool job_is_stopping(const struct sr_backup_job *job)
{
    return atomic_load(&job->context->stopping);
}

static bool is_hash(const struct sr_backup *backup, const ProtobufCBinaryData *hash)
{
    return hash->len == SR_MANIFEST_HASH_BYTES &&
           memcmp(hash->data, backup->manifest_sha256, SR_MANIFEST_HASH_BYTES) == 0;
}

static enum job_outcome outcome_in(const struct sr_backup_job *job, const struct sr_backup *backup,
                                   const Strongroom__BackupCatalog *catalog)
{
    const char *name = job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, job->kind);
    const Strongroom__BackupEntry *entry = sr_backup_entry(catalog, name, backup->sequence);
    if (job->kind == SR_ARCHIVE_FULL && entry != NULL && is_hash(backup, &entry->manifest_sha256)) {
        return JOB_RECORDED;
    }
    if (chain == NULL || chain->last_sequence < backup->sequence) {
        return JOB_NOT_RECORDED;
    }
    return chain->last_sequence == backup->sequence && is_hash(backup, &chain->last_manifest_sha256)
               ? JOB_RECORDED
               : JOB_OUTCOME_UNKNOWN;
}

/* Looks up @backup in the local catalog. */
static enum job_outcome job_outcome_of(const struct sr_backup_job *job,
                                       const struct sr_backup *backup)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    return outcome_in(job, backup, catalog);
}

static bool is_final_error(enum sr_api_error error)
{
    return error == SR_API_BACKUP_CLAIM_LOST || error == SR_API_BACKUP_CATALOG_FULL ||
           error == SR_API_BACKUP_INVALID || error == SR_API_BACKUP_NO_CATALOG;
}

static ProtobufCBinaryData bytes_of(uint8_t *data, size_t size)
{
    return (ProtobufCBinaryData){.data = data, .len = size};
}

/* Records the backup in the catalog. SR_REJECTED: it can no longer be recorded; job_outcome_of
 * reports whether it already was. SR_CLOSED: the node is shutting down, and the outcome is
 * unknown. */
static int job_complete(const struct sr_backup_job *job, struct sr_backup *backup, uint64_t number,
                        bool keep_claim, struct sr_err *err)
{
    sr_check(backup->is_uploaded && backup->kind == job->kind);
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupComplete done = STRONGROOM__BACKUP_COMPLETE__INIT;
    uint8_t keys[SR_KEY_ID_BYTES];
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_COMPLETE;
    change.complete = &done;
    done.number = number;
    done.archive_id = bytes_of(backup->info.header.id, SR_ARCHIVE_ID_BYTES);
    done.manifest_sha256 = bytes_of(backup->manifest_sha256, SR_MANIFEST_HASH_BYTES);
    done.until_revision = backup->info.header.revision;
    done.index = backup->info.header.index;
    done.size = backup->info.bytes;
    done.finished_ms = backup->finished_ms;
    done.newest_change_ms = backup->newest_change_ms;
    done.locked_until_ms = backup->locked_until_ms;
    done.state_hash = bytes_of(backup->info.keyed_state, sizeof(backup->info.keyed_state));
    done.keep_claim = keep_claim;
    done.audit_until = backup->info.audit.head.number;
    done.audit_expired = backup->audit_expired;
    done.since_revision = backup->info.header.since;
    memcpy(keys, job->context->recovery_keys_id, sizeof(keys));
    done.keys = bytes_of(keys, sizeof(keys));
    for (;;) {
        enum sr_api_error error = job_propose(job, &change);
        if (error == SR_API_NONE || job_outcome_of(job, backup) == JOB_RECORDED) {
            return SR_OK;
        }
        if (is_final_error(error)) {
            return sr_err_set(err, SR_REJECTED, "%s", sr_api_error_text(error));
        }
        if (error == SR_API_STOPPED || job_is_stopping(job)) {
            return sr_err_set(err, SR_CLOSED, "node is shutting down");
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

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

/* ---- Failures ---- */

/* Copies as much of @text as fits, without splitting a UTF-8 character. */
static void copy_truncated(char *out, size_t size, const char *text)
{
    size_t length = strnlen(text, size - 1);
    while (length > 0 && ((unsigned char)text[length] & 0xc0) == 0x80) {
        length--;
    }
    memcpy(out, text, length);
    out[length] = 0;
}

/* Releases the claim, so that another member can retry immediately. */
static void release_claim(struct sr_backup_job *job, uint64_t number, const char *reason)
{
    char text[SR_BACKUP_REASON_BYTES_MAX];
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupFail failed = STRONGROOM__BACKUP_FAIL__INIT;
    atomic_store(&job->claim_number, 0);
    copy_truncated(text, sizeof(text), reason);
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_FAIL;
    change.fail = &failed;
    failed.number = number;
    failed.now_ms = sr_clock_wall_ms();
    failed.reason = text;
    (void)job_propose(job, &change); /* if this fails, the claim expires */
}

void job_back_off(struct sr_backup_job *job, enum sr_backup_job_reason reason, const char *text)
{
    const struct sr_backup_context *context = job->context;
    uint64_t wait_ns = context->config->claim_timeout_ms * UINT64_C(1000000) / 6;
    sr_count(&job->metrics.failed[reason], 1);
    job->not_before_ns = sr_clock_monotonic_ns() + (wait_ns << job->consecutive_failures);
    job->consecutive_failures += job->consecutive_failures < 6 ? 1 : 0;
    sr_log(SR_LOG_WARN, "backup", "backup failed", "target=%s type=%s class=%s reason=\"%s\"",
           job->config->name, sr_archive_kind_text(job->kind), sr_backup_job_reason_text(reason),
           text);
}

static void fail_backup(struct sr_backup_job *job, const struct sr_backup *backup, uint64_t number,
                        enum sr_backup_job_reason reason, const struct sr_err *err)
{
    job->failed_sequence = backup->sequence;
    job_back_off(job, reason, err->text);
    release_claim(job, number, err->text);
}

void job_fail(struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
              const struct sr_err *err)
{
    job->failed_sequence = claim->sequence;
    job_back_off(job, reason_of(err->status), err->text);
    release_claim(job, claim->number, err->text);
}

/* ---- Preparation ---- */

/* Checks once that the target matches its configuration and the cluster's history. */
static int probe(struct sr_backup_job *job, const struct sr_backup *backup, struct sr_err *err)
{
    if (job->probed) {
        return SR_OK;
    }
    int status = sr_target_probe(job->target, true, err);
    status = status == SR_OK ? job_check_history(job, backup, err) : status;
    job->probed = status == SR_OK;
    return status;
}

/* Waits until everything applied so far is flushed, since an archive contains only flushed data. */
static void await_flush(const struct sr_backup_job *job)
{
    uint64_t requested = sr_store_applied_index(job->context->store);
    const struct sr_backup_env *env = &job->context->env;
    if (env->flush != NULL) {
        env->flush(env->arg, requested);
    }
    for (unsigned waited_ms = 0; waited_ms < FLUSH_WAIT_MS && !job_is_stopping(job) &&
                                 sr_store_durable_index(job->context->store) < requested;
         waited_ms += PAUSE_MS) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

/* ---- Cleanup ---- */

/* Deletes incomplete uploads of killed processes, and expired backups. If the target is full, this
 * frees space for the next backup. */
static void clean_up(struct sr_backup_job *job, uint64_t prefix_id)
{
    const char *name = job->config->name;
    struct sr_err err = {0};
    uint64_t count = 0;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(prefix_id, job->kind, prefix);
    prefix[strcspn(prefix, "/") + 1] = 0; /* covers full and incremental backups */
    if (sr_target_clean(job->target, prefix, CLEAN_AGE_MS, &count, &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "backup", "failed to clean up incomplete uploads; ignoring",
               "target=%s reason=\"%s\"", name, err.text);
    } else if (count > 0) {
        sr_log(SR_LOG_INFO, "backup", "incomplete uploads aborted", "target=%s count=%" PRIu64,
               name, count);
    }
    sr_backup_job_prune(job);
}

/* ---- Running ---- */

static void record_success(struct sr_backup_job *job, const struct sr_backup *backup)
{
    uint64_t duration_ms = backup->finished_ms - backup->started_ms;
    sr_count(&job->metrics.completed, 1);
    sr_gauge_set(&job->metrics.last_duration_ms, (int64_t)duration_ms);
    job->consecutive_failures = 0;
    atomic_store(&job->compacted, false);
    sr_log(job->kind == SR_ARCHIVE_FULL ? SR_LOG_INFO : SR_LOG_DEBUG, "backup", "backup completed",
           "target=%s type=%s sequence=%" PRIu64 " since=%" PRId64 " revision=%" PRId64
           " bytes=%" PRIu64 " duration_ms=%" PRIu64,
           job->config->name, sr_archive_kind_text(job->kind), backup->sequence,
           backup->info.header.since, backup->info.header.revision, backup->info.bytes,
           duration_ms);
}

/* Records the backup in the catalog, or deletes it from the target if it is rejected. It is kept if
 * an earlier proposal may have committed unnoticed, because later backups may build on it. */
static int finish_backup(struct sr_backup_job *job, struct sr_backup *backup, uint64_t number)
{
    const struct sr_backup_context *context = job->context;
    struct sr_err err = {0};
    bool keep_claim = job->kind == SR_ARCHIVE_INCREMENTAL &&
                      context->env.rank(context->env.arg) == SR_RANK_FOLLOWER;
    int status = job_complete(job, backup, number, keep_claim, &err);
    if (status == SR_OK) {
        if (!keep_claim) {
            atomic_store(&job->claim_number, 0);
        }
        record_success(job, backup);
    } else if (status == SR_REJECTED) {
        if (job_outcome_of(job, backup) == JOB_NOT_RECORDED) {
            sr_backup_discard(backup);
        }
        fail_backup(job, backup, number, SR_BACKUP_CATALOG, &err);
        sr_backup_job_prune(job); /* the catalog may be full */
    } else {
        job->failed_sequence = backup->sequence; /* its manifest is at the target */
        atomic_store(&job->claim_number, 0);
    }
    return status;
}

static bool is_compacted(const struct sr_backup_job *job, const struct sr_backup *backup,
                         int status)
{
    return job->kind == SR_ARCHIVE_INCREMENTAL && status == SR_REJECTED && !backup->is_target_error;
}

/* Handles a backup that failed before it was recorded in the catalog. */
static void abort_backup(struct sr_backup_job *job, const struct sr_backup *backup, uint64_t number,
                         int status, const struct sr_err *err)
{
    if (job_is_stopping(job)) {
        release_claim(job, number, "the member running the backup shut down");
    } else if (atomic_load(&job->claim_lost)) {
        fail_backup(job, backup, number, SR_BACKUP_CLAIM, err);
    } else if (is_compacted(job, backup, status)) {
        atomic_store(&job->full->needed_after, backup->since);
        fail_backup(job, backup, number, SR_BACKUP_COMPACTED, err);
    } else {
        fail_backup(job, backup, number,
                    backup->is_target_error ? reason_of(status) : SR_BACKUP_STORE, err);
        if (status == SR_NO_SPACE && backup->is_target_error && job->kind == SR_ARCHIVE_FULL) {
            clean_up(job, backup->prefix_id);
        }
    }
}

static bool is_empty_backup(const struct sr_backup_job *job, const struct sr_backup *backup,
                            int status)
{
    return job->kind == SR_ARCHIVE_INCREMENTAL && !backup->is_target_error &&
           (status == SR_NOT_FOUND || status == SR_INVALID); /* not flushed yet */
}

/* Whether to start a new chain at the newest full backup. This is needed when the revisions after
 * the last incremental backup have been compacted, and possible when the full one is newer. */
static bool restart_chain(struct sr_backup_job *job, struct sr_backup *backup, int status)
{
    int64_t rejected_since = backup->since;
    if (!is_compacted(job, backup, status)) {
        return false;
    }
    atomic_store(&job->compacted, true);
    return job_since(job, backup->catalog, &backup->since) && backup->since > rejected_since;
}

static int run_backup(struct sr_backup_job *job, struct sr_backup *backup, uint64_t number)
{
    struct sr_err err = {0};
    int status = probe(job, backup, &err);
    backup->is_target_error = status != SR_OK;
    if (status == SR_OK) {
        status = sr_backup_create(backup, &err);
    }
    if (restart_chain(job, backup, status)) {
        status = sr_backup_create(backup, &err);
    }
    if (status == SR_OK) {
        return finish_backup(job, backup, number);
    }
    if (!is_empty_backup(job, backup, status)) {
        abort_backup(job, backup, number, status, &err);
    }
    return status;
}

/* A requested full backup must contain everything written before the request. */
static int run_full_backup(struct sr_backup_job *job, struct sr_backup *backup, uint64_t number)
{
    bool requested = atomic_exchange(&job->requested, false);
    int64_t revision = sr_store_revision(job->context->store);
    await_flush(job);
    int status = run_backup(job, backup, number);
    if (requested && (status != SR_OK || backup->info.header.revision < revision)) {
        atomic_store(&job->requested, true);
    }
    return status;
}

void job_run(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
             const Strongroom__BackupClaim *claim)
{
    sr_check(claim->kind == job->kind);
    const struct sr_backup_context *context = job->context;
    struct sr_backup backup = {
        .context = context,
        .config = job->config,
        .target = job->target,
        .keys = &job->keys,
        .catalog = catalog,
        .kind = job->kind,
        .sequence = claim->sequence,
        .prefix_id = sr_backup_prefix_id(catalog, job->config->name, context->cluster_id),
        .claim_lost = &job->claim_lost,
        .progress_bytes = &job->metrics.progress_bytes,
    };
    job->last_attempt_ns = sr_clock_monotonic_ns();
    if (job->kind == SR_ARCHIVE_INCREMENTAL && !job_since(job, catalog, &backup.since)) {
        return;
    }
    if (claim->sequence == job->failed_sequence) {
        release_claim(job, claim->number, "the backup failed, and its claim was not released");
        return;
    }
    atomic_store(&job->metrics.progress_bytes, 0);
    sr_gauge_set(&job->metrics.in_progress, 1);
    int status = job->kind == SR_ARCHIVE_FULL ? run_full_backup(job, &backup, claim->number)
                                              : run_backup(job, &backup, claim->number);
    sr_gauge_set(&job->metrics.in_progress, 0);
    if (job->kind == SR_ARCHIVE_FULL && status == SR_OK) {
        clean_up(job, backup.prefix_id);
        if (context->env.on_full_backup != NULL) {
            context->env.on_full_backup(context->env.arg, job->config->name, backup.sequence);
        }
    }
}
