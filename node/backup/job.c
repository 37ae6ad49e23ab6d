/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts an attempt (attempt.c) when a backup is due and this member may claim it. Also measures
 * the target's lag.
 */
#include "node/backup/job.h"

#include "base/clock.h"
#include "node/backup/attempt.h"
#include "node/backup/takeover/fence.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/history/time_search.h"

/* ---- The target ---- */

int sr_backup_job_open(struct sr_backup_job *job, const struct sr_backup_context *context,
                       const struct sr_config_target *config, enum sr_archive_kind kind,
                       struct sr_err *err)
{
    *job = (struct sr_backup_job){.context = context, .config = config, .kind = kind};
    sr_random_bytes(&job->token, sizeof(job->token));
    job->token |= 1; /* 0 is reserved */
    job->keys = (struct sr_key_uploader){.context = context, .config = config};
    SR_TRY(sr_backup_open_target(context, config, &job->target, &job->keys.separate_target, err));
    job->keys.target = job->target;
    return SR_OK;
}

void sr_backup_job_close(struct sr_backup_job *job)
{
    sr_key_uploader_close(&job->keys);
    sr_target_close(job->target);
    sr_target_close(job->keys.separate_target);
    job->target = job->keys.separate_target = NULL;
}

/* ---- A round ---- */

static void check_catalog(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    enum sr_backup_rank rank = context->env.rank(context->env.arg);
    bool due = job_is_due(job, catalog);
    bool claimable = job_may_claim(job, catalog, rank);
    if (rank == SR_RANK_NONE) {
        return;
    }
    job_check_existence(job, catalog);
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        job_check_predecessor(job, catalog);
    }
    /* The pause after a failure can be minutes. A change of access ends it once. */
    uint64_t control_index = sr_store_control_index(context->store);
    bool is_urgent = job->kind == SR_ARCHIVE_INCREMENTAL && control_index > job->tried_index;
    if (due && claimable && (is_urgent || sr_clock_monotonic_ns() >= job->not_before_ns)) {
        job->tried_index = control_index;
        attempt_run(job, catalog);
    }
}

void sr_backup_job_step(struct sr_backup_job *job)
{
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        sr_key_uploader_step(&job->keys);
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(job->context->store);
    if (catalog->epoch > 0) {
        check_catalog(job, catalog);
    }
}

/* ---- Lag ---- */

static uint64_t chain_end(const Strongroom__BackupCatalog *catalog, const char *name,
                          enum sr_archive_kind kind)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, kind);
    return chain == NULL ? 0 : chain->finished_ms;
}

/* Returns for how long the target has lacked a change of access, in milliseconds. Such a change,
 * as of a user or a legal hold, has no revision and no commit time. So this counts from the first
 * measurement that saw it, and starts again whenever a backup makes progress. */
static uint64_t measure_access_lag(struct sr_backup_job *job,
                                   const Strongroom__BackupCatalog *catalog)
{
    uint64_t witnessed_index = sr_backup_witnessed_index(catalog, job->config->name);
    if (sr_store_control_index(job->context->store) <= witnessed_index) {
        job->unwitnessed_ms = 0;
        return 0;
    }
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (job->unwitnessed_ms == 0 || witnessed_index != job->witnessed_index) {
        job->unwitnessed_ms = now_ms;
        job->witnessed_index = witnessed_index;
    }
    return now_ms - job->unwitnessed_ms;
}

static void measure_lag(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    int64_t since = 0;
    /* Before the first backup, the lag would include the revisions that a takeover has skipped. */
    bool is_first = sr_backup_predecessor(catalog, job->config->name) != NULL &&
                    chain_end(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL) == 0;
    if (is_first || !job_since(job, catalog, &since)) {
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
    uint64_t records_ms = lag > 0 && now_ms > written_ms ? now_ms - written_ms : 0;
    uint64_t access_ms = measure_access_lag(job, catalog);
    sr_gauge_set(&job->metrics.lag_ms, (int64_t)(records_ms > access_ms ? records_ms : access_ms));
}

void sr_backup_job_measure(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    if (job->kind == SR_ARCHIVE_INCREMENTAL) {
        measure_lag(job, catalog);
    }
}
