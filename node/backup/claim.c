/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes, renews, and releases the claim of a backup job. job.h describes the rules.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/attempt.h"
#include "proto/command.h"

/* ---- Taking ---- */

static uint64_t timeout_ns(const struct sr_backup_job *job)
{
    return job->context->config->claim_timeout_ms * UINT64_C(1000000);
}

static bool holds_claim(const struct sr_backup_job *job, const Strongroom__BackupClaim *claim)
{
    return claim != NULL && claim->member_id == job->context->member_id &&
           claim->token == job->token;
}

/* Whether this member may claim the backup: the claim is free, or is held by a removed member, by
 * this member before a restart, or by a member that no longer renews it. */
static bool can_claim(struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
                      enum sr_backup_rank rank)
{
    const struct sr_backup_context *context = job->context;
    bool defers = rank == SR_RANK_LEADER && !atomic_load(&job->requested);
    uint64_t grace_ns = defers ? timeout_ns(job) / 2 : 0;
    bool abandoned = sr_backup_watch_check(&job->watch, claim, sr_clock_monotonic_ns(),
                                           timeout_ns(job) + grace_ns);
    if (claim == NULL) {
        return job->due_since_ns != 0 && sr_clock_monotonic_ns() - job->due_since_ns >= grace_ns;
    }
    return abandoned || claim->member_id == context->member_id ||
           !context->env.is_member(context->env.arg, claim->member_id);
}

bool job_may_claim(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                   enum sr_backup_rank rank)
{
    const Strongroom__BackupClaim *claim = sr_backup_claim(catalog, job->config->name, job->kind);
    return holds_claim(job, claim) || can_claim(job, claim, rank);
}

static enum sr_api_error propose_claim(struct sr_backup_job *job,
                                       const Strongroom__BackupClaim *before)
{
    const struct sr_backup_context *context = job->context;
    Strongroom__BackupClaimChange claim = STRONGROOM__BACKUP_CLAIM_CHANGE__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(CLAIM, claim, &claim);
    claim.target = job->config->name;
    claim.kind = job->kind;
    claim.member_id = context->member_id;
    claim.token = job->token;
    claim.now_ms = sr_clock_wall_ms();
    if (before != NULL) {
        claim.replaces_number = before->number;
        claim.replaces_renewals = before->renewals;
    }
    return job_propose(job, &change);
}

/* Claim the backup, and replace @before (NULL: the claim is free). */
static int take_claim(struct sr_backup_job *job, const Strongroom__BackupClaim *before,
                      struct sr_err *err)
{
    enum sr_api_error error = propose_claim(job, before);
    if (error == SR_API_BACKUP_CATALOG_FULL) {
        return sr_err_set(err, SR_LIMIT, "%s", sr_api_error_text(error));
    }
    if (error != SR_API_NONE) {
        sr_log(SR_LOG_DEBUG, "backup", "failed to claim backup", "target=%s type=%s reason=\"%s\"",
               job->config->name, sr_archive_kind_text(job->kind), sr_api_error_text(error));
        return sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
    }
    if (before != NULL) {
        sr_count(&job->metrics.takeovers, 1);
        sr_log(SR_LOG_WARN, "backup", "took over backup claim",
               "target=%s type=%s from=%016" PRIx64 " sequence=%" PRIu64, job->config->name,
               sr_archive_kind_text(job->kind), before->member_id, before->sequence);
    }
    return SR_OK;
}

int attempt_read_claim(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_backup_job *job = attempt->job;
    const char *target = job->config->name;
    sr_shared_unref(attempt->catalog);
    attempt->catalog = sr_store_catalog(job->context->store);
    attempt->claim = sr_backup_claim(attempt->catalog, target, job->kind);
    attempt->prefix_id = sr_backup_prefix_id(attempt->catalog, target, job->context->cluster_id);
    return holds_claim(job, attempt->claim) ? SR_OK
                                            : sr_err_set(err, SR_AGAIN, "backup claim lost");
}

int attempt_claim(struct attempt *attempt, struct sr_err *err)
{
    struct sr_backup_job *job = attempt->job;
    const Strongroom__BackupClaim *before =
        sr_backup_claim(attempt->catalog, job->config->name, job->kind);
    if (!holds_claim(job, before)) {
        SR_TRY(take_claim(job, before, err));
    }
    SR_TRY(attempt_read_claim(attempt, err));
    atomic_store(&job->claim_lost, false);
    atomic_store(&job->claim_number, attempt->claim->number);
    attempt->phase = ATTEMPT_SELECTING;
    return SR_OK;
}

/* ---- Renewing ---- */

/* Whether the backup is making progress. A job can hang in an uninterruptible system call, for
 * example on a mount whose server is down. Its claim is then not renewed, and if the job ever
 * resumes, it finds the claim lost. */
static bool is_progressing(struct sr_backup_job *job, bool idle)
{
    unsigned long long bytes = sr_target_moved_bytes(job->target);
    if (job->keys.separate_target != NULL) {
        bytes += sr_target_moved_bytes(job->keys.separate_target);
    }
    if (idle) {
        job->progress_ns = 0;
        return true;
    }
    if (job->progress_ns == 0 || bytes != job->progress_bytes) {
        job->progress_bytes = bytes;
        job->progress_ns = sr_clock_monotonic_ns();
    }
    return sr_clock_monotonic_ns() - job->progress_ns < SR_BACKUP_JOB_STALL_MS * UINT64_C(1000000);
}

static void abandon_claim(struct sr_backup_job *job)
{
    atomic_store(&job->claim_number, 0);
    atomic_store(&job->claim_lost, true);
    sr_log(SR_LOG_ERROR, "backup", "backup stalled; letting the claim expire",
           "target=%s type=%s minutes=%" PRIu64, job->config->name, sr_archive_kind_text(job->kind),
           SR_BACKUP_JOB_STALL_MS / 60000);
}

void sr_backup_job_renew(struct sr_backup_job *job)
{
    unsigned long long number = atomic_load(&job->claim_number);
    bool idle = sr_gauge_read(&job->metrics.in_progress) == 0;
    bool stalled = !is_progressing(job, idle);
    /* A member that keeps its claim between backups, but may no longer make any, lets it expire. */
    if (number == 0 || (idle && job->context->env.rank(job->context->env.arg) == SR_RANK_NONE)) {
        return;
    }
    if (stalled) {
        abandon_claim(job);
        return;
    }
    Strongroom__BackupRenew renew = STRONGROOM__BACKUP_RENEW__INIT;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(RENEW, renew, &renew);
    renew.number = number;
    /* If the job has released its claim in the meantime, the number has changed. */
    if (job_propose(job, &change) == SR_API_BACKUP_CLAIM_LOST &&
        atomic_compare_exchange_strong(&job->claim_number, &number, 0)) {
        atomic_store(&job->claim_lost, true);
    }
}

/* ---- Releasing ---- */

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

void attempt_release_claim(const struct attempt *attempt, const char *reason)
{
    struct sr_backup_job *job = attempt->job;
    char text[SR_BACKUP_REASON_BYTES_MAX];
    Strongroom__BackupFail failed = STRONGROOM__BACKUP_FAIL__INIT;
    atomic_store(&job->claim_number, 0);
    copy_truncated(text, sizeof(text), reason);
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(FAIL, fail, &failed);
    failed.number = attempt->claim->number;
    failed.now_ms = sr_clock_wall_ms();
    failed.reason = text;
    (void)job_propose(job, &change); /* if this fails, the claim expires */
}
