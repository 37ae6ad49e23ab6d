/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether this member makes a backup that is due, claims it, and renews the claim.
 * job_run.c runs the backup and handles the outcome.
 */
#include "node/backup/job.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/job_internal.h"
#include "storage/backup/owner.h"
#include "storage/encryption/aead.h"
#include "storage/state/history/time_search.h"

/* ---- The target ---- */

int sr_backup_job_open(struct sr_backup_job *job, const struct sr_backup_context *context,
                       const struct sr_config_target *config, enum sr_archive_kind kind,
                       struct sr_err *err)
{
    struct sr_target_config target = sr_config_target_of(context->config, config);
    *job = (struct sr_backup_job){.context = context, .config = config, .kind = kind};
    sr_random_bytes(&job->token, sizeof(job->token));
    job->token |= 1; /* 0 is reserved */
    int status = sr_target_open(&target, &job->target, err);
    job->keys =
        (struct sr_key_uploader){.context = context, .config = config, .target = job->target};
    if (status == SR_OK) {
        status =
            sr_config_open_subject_keys(context->config, config, &job->keys.separate_target, err);
    }
    if (status != SR_OK) {
        sr_err_prefix(err, "backup target %s", config->name);
        return status;
    }
    sr_owner_guard(job->target, job->keys.separate_target, context->cluster_id);
    return SR_OK;
}

void sr_backup_job_close(struct sr_backup_job *job)
{
    sr_target_close(job->target);
    sr_target_close(job->keys.separate_target);
    job->target = job->keys.separate_target = NULL;
}

/* ---- Claims ---- */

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

static enum sr_api_error propose_claim(struct sr_backup_job *job,
                                       const Strongroom__BackupClaim *before)
{
    const struct sr_backup_context *context = job->context;
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupClaimChange claim = STRONGROOM__BACKUP_CLAIM_CHANGE__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_CLAIM;
    change.claim = &claim;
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
static bool claim(struct sr_backup_job *job, const Strongroom__BackupClaim *before)
{
    enum sr_api_error error = propose_claim(job, before);
    if (error == SR_API_BACKUP_CATALOG_FULL) {
        job_back_off(job, SR_BACKUP_CATALOG, sr_api_error_text(error));
        sr_backup_job_prune(job);
        return false;
    }
    if (error != SR_API_NONE) {
        sr_log(SR_LOG_DEBUG, "backup", "failed to claim backup", "target=%s type=%s reason=\"%s\"",
               job->config->name, sr_archive_kind_text(job->kind), sr_api_error_text(error));
        return false;
    }
    if (before != NULL) {
        sr_count(&job->metrics.takeovers, 1);
        sr_log(SR_LOG_WARN, "backup", "took over backup claim",
               "target=%s type=%s from=%016" PRIx64 " sequence=%" PRIu64, job->config->name,
               sr_archive_kind_text(job->kind), before->member_id, before->sequence);
    }
    return true;
}

/* ---- A round ---- */

/* Returns this job's claim in @catalog, or NULL. */
static const Strongroom__BackupClaim *held_claim(const struct sr_backup_job *job,
                                                 const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupClaim *held = sr_backup_claim(catalog, job->config->name, job->kind);
    return holds_claim(job, held) ? held : NULL;
}

/* Selects the prefix for the claimed backup. Returns false on failure. */
static bool select_claimed_prefix(struct sr_backup_job *job)
{
    struct sr_err err = {0};
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__BackupClaim *held = held_claim(job, catalog);
    int status = SR_NOT_FOUND;
    if (held != NULL) {
        atomic_store(&job->claim_lost, false);
        atomic_store(&job->claim_number, held->number);
        status = job_select_prefix(job, catalog, held, &err);
    }
    if (held != NULL && status != SR_OK) {
        job_fail(job, held, &err);
    }
    return status == SR_OK;
}

static void back_up_claimed(struct sr_backup_job *job)
{
    if (!select_claimed_prefix(job)) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    const Strongroom__BackupClaim *held = held_claim(job, catalog);
    if (held != NULL) {
        job_run(job, catalog, held);
    }
}

static void check_catalog(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    const Strongroom__BackupClaim *found = sr_backup_claim(catalog, job->config->name, job->kind);
    enum sr_backup_rank rank = context->env.rank(context->env.arg);
    bool ours = holds_claim(job, found);
    bool due = job_is_due(job, catalog);
    bool claimable = !ours && can_claim(job, found, rank);
    if (rank == SR_RANK_NONE) {
        return;
    }
    job_check_existence(job, catalog);
    if (!due || sr_clock_monotonic_ns() < job->not_before_ns) {
        return;
    }
    if (ours || (claimable && claim(job, found))) {
        back_up_claimed(job);
    }
}

void sr_backup_job_step(struct sr_backup_job *job)
{
    if (atomic_exchange(&job->became_owner, false)) {
        job->not_before_ns = 0;
        job->must_check = job->checked_ns != 0;
    }
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        sr_key_uploader_step(&job->keys);
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    if (catalog->epoch > 0) {
        check_catalog(job, catalog);
    }
}

/* Whether the backup is making progress. A job can hang in an uninterruptible system call, for
 * example on a mount whose server is down. Its claim is then not renewed, and if the job ever
 * resumes, it finds the claim lost. */
static bool is_progressing(struct sr_backup_job *job, bool idle)
{
    unsigned long long bytes = sr_target_moved_bytes(job->target);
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
    Strongroom__BackupChange change = STRONGROOM__BACKUP_CHANGE__INIT;
    Strongroom__BackupRenew renew = STRONGROOM__BACKUP_RENEW__INIT;
    change.change_case = STRONGROOM__BACKUP_CHANGE__CHANGE_RENEW;
    change.renew = &renew;
    renew.number = number;
    /* If the job has released its claim in the meantime, the number has changed. */
    if (job_propose(job, &change) == SR_API_BACKUP_CLAIM_LOST &&
        atomic_compare_exchange_strong(&job->claim_number, &number, 0)) {
        atomic_store(&job->claim_lost, true);
    }
}

/* ---- Lag ---- */

static uint64_t chain_end(const Strongroom__BackupCatalog *catalog, const char *name,
                          enum sr_archive_kind kind)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, kind);
    return chain == NULL ? 0 : chain->finished_ms;
}

static void measure_lag(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    int64_t since = 0;
    if (!job_since(job, catalog, &since)) {
        sr_gauge_set(&job->metrics.lag_ms, -1);
        sr_gauge_set(&job->metrics.lag_revisions, -1);
        return;
    }
    int64_t lag = sr_store_revision(context->store) - since;
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t written_ms = sr_commit_time_of(context->store, since + 1);
    if (written_ms == 0 || written_ms > now_ms) { /* estimate it by the last backup */
        uint64_t incremental_ms = chain_end(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
        written_ms = incremental_ms > 0 ? incremental_ms
                                        : chain_end(catalog, job->config->name, SR_ARCHIVE_FULL);
    }
    sr_gauge_set(&job->metrics.lag_revisions, lag > 0 ? lag : 0);
    sr_gauge_set(&job->metrics.lag_ms,
                 lag > 0 && now_ms > written_ms ? (int64_t)(now_ms - written_ms) : 0);
}

void sr_backup_job_measure(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        measure_lag(job, catalog);
    }
}
