/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a backup is due. A full one is due by the schedule, after a change of the
 * recovery keys, or when the newest is lost. An incremental one needs a full one to build on,
 * which may be the predecessor's. A consolidated one follows the schedule of the full ones, most of
 * which it replaces.
 */
#include <string.h>

#include "base/clock.h"
#include "node/backup/consolidation.h"
#include "node/backup/job.h"
#include "node/backup/job_internal.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/backup/used_targets.h"

/* The pause before a consolidated backup that is not scheduled, as a multiple of claim_timeout. A
 * client that compacts every second would otherwise cause as many backups as they replace. */
#define UNSCHEDULED_PAUSE_FACTOR 10

bool job_since(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
               int64_t *ret_since)
{
    const char *name = job->config->name;
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, name, false);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, SR_ARCHIVE_INCREMENTAL);
    if (newest == NULL) {
        const Strongroom__PredecessorBackups *predecessor = sr_backup_predecessor(catalog, name);
        if (predecessor == NULL || !atomic_load(&job->continues_predecessor)) {
            return false;
        }
        *ret_since = chain != NULL && chain->last_sequence > 0 ? chain->until_revision
                                                               : predecessor->revision;
        return true;
    }
    bool continues = chain != NULL && chain->last_sequence > 0 &&
                     !(atomic_load(&job->compacted) && newest->revision > chain->until_revision);
    *ret_since = continues ? chain->until_revision : newest->revision;
    return true;
}

bool job_has_new_rows(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    /* Only the full backup that replaces a missing one can be witnessed. */
    return !sr_backup_has_unrepaired_loss(catalog, job->config->name) &&
           sr_store_control_index(job->context->store) >
               sr_backup_witnessed_index(catalog, job->config->name);
}

/* Returns for how long @sequence has been the newest of this job's kind, as this member has seen
 * it. */
static uint64_t age_ms(struct sr_backup_job *job, uint64_t sequence)
{
    if (sequence != job->seen_sequence) {
        job->seen_sequence = sequence;
        job->seen_ns = sr_clock_monotonic_ns();
    }
    return (sr_clock_monotonic_ns() - job->seen_ns) / 1000000;
}

/* Whether the backup @sequence of @time_ms is dated in the future and has been in the catalog for
 * an entire schedule interval. Then some clock was or is wrong, and without this check no backup
 * would be due until that date. */
static bool is_due_by_elapsed_time(struct sr_backup_job *job, uint64_t sequence, uint64_t time_ms,
                                   uint64_t wall_ms)
{
    const struct sr_schedule *schedule = &job->context->schedule;
    uint64_t interval_ms =
        sr_schedule_next(schedule, wall_ms) - sr_schedule_last(schedule, wall_ms);
    return age_ms(job, sequence) >= interval_ms && time_ms > wall_ms;
}

static bool has_our_keys(const struct sr_backup_job *job, const Strongroom__BackupChain *chain)
{
    return chain->keys.len == SR_KEY_ID_BYTES &&
           memcmp(chain->keys.data, job->context->recovery_keys_id, SR_KEY_ID_BYTES) == 0;
}

/* A backup for new recovery keys must not replace incremental ones for the old keys, which would
 * then no longer restore the last hours before the change. */
const Strongroom__ConsolidatedSeries *job_series(const struct sr_backup_job *job,
                                                 const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_CONSOLIDATED);
    return chain != NULL && has_our_keys(job, chain) ? chain->series : NULL;
}

/* Whether the recovery keys have changed since @newest or the incremental backups after it, which
 * the new keys alone could not restore. Each member checks once after startup, and again when
 * another member starts to use the new keys. Members whose configurations permanently differ
 * therefore do not trigger full backups alternately. */
static bool are_keys_changed(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                             const Strongroom__BackupEntry *newest)
{
    const char *name = job->config->name;
    const Strongroom__BackupChain *full = sr_backup_chain(catalog, name, SR_ARCHIVE_FULL);
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, name, SR_ARCHIVE_INCREMENTAL);
    if (!job->keys_checked) {
        job->keys_checked = true;
        job->stale_keys_sequence = has_our_keys(job, full) ? 0 : newest->sequence;
    }
    return newest->sequence <= job->stale_keys_sequence ||
           (incremental != NULL && incremental->keys_since > newest->revision &&
            has_our_keys(job, incremental));
}

/* Whether the newest full backup is missing, or incremental ones after it. In both cases those that
 * follow need a newer full one. */
static bool is_newest_lost(const struct sr_backup_job *job,
                           const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *newest)
{
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_INCREMENTAL);
    return sr_backup_has_unrepaired_loss(catalog, job->config->name) ||
           (incremental != NULL && incremental->since_revision > newest->revision);
}

/* A restore recovers audit entries only if its full backup has some. */
static bool is_audit_missing(const struct sr_backup_job *job,
                             const Strongroom__BackupCatalog *catalog)
{
    return sr_store_audit_span(job->context->store).head.number > 0 &&
           sr_backup_chain(catalog, job->config->name, SR_ARCHIVE_FULL)->audit_until == 0;
}

static bool is_full_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    uint64_t wall_ms = sr_clock_wall_ms();
    bool is_overdue = newest != NULL &&
                      is_due_by_elapsed_time(job, newest->sequence, newest->started_ms, wall_ms);
    return atomic_load(&job->requested) || is_overdue ||
           (newest != NULL &&
            (newest->revision <= atomic_load(&job->needed_after) ||
             is_newest_lost(job, catalog, newest) || is_audit_missing(job, catalog) ||
             !sr_backup_can_decrypt(
                 catalog,
                 newest) || /* a new one is signed with the current key and links to the others */
             are_keys_changed(job, catalog, newest))) ||
           (sr_schedule_due(&context->schedule, newest == NULL ? 0 : newest->started_ms, wall_ms) &&
            !sr_consolidation_replaces_full(context, catalog, job->config->name, wall_ms));
}

/* A series continues past each full backup, so that the times before that one stay restorable. It
 * starts at once, because only a full backup after its start can be continued. */
static bool is_consolidated_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const struct sr_backup_context *context = job->context;
    const char *name = job->config->name;
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, SR_ARCHIVE_CONSOLIDATED);
    uint64_t wall_ms = sr_clock_wall_ms();
    if (!sr_consolidation_is_enabled(context, catalog, name)) {
        return false;
    }
    if (job_series(job, catalog) == NULL) {
        return true;
    }
    bool has_paused = age_ms(job, chain->last_sequence) >=
                      UNSCHEDULED_PAUSE_FACTOR * context->config->claim_timeout_ms;
    return sr_schedule_due(&context->schedule, chain->finished_ms, wall_ms) ||
           is_due_by_elapsed_time(job, chain->last_sequence, chain->finished_ms, wall_ms) ||
           (has_paused && sr_consolidation_is_awaited(context, catalog, name));
}

/* A change of access does not wait for the interval, because its command waits for this backup. */
static bool is_incremental_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    int64_t since = 0;
    if (!job_since(job, catalog, &since)) {
        return false;
    }
    const struct sr_config_backup *config = job->context->config;
    /* A consolidated backup waits for this one, which a long interval must not make it miss. */
    bool is_awaited =
        sr_backup_claim(catalog, job->config->name, SR_ARCHIVE_CONSOLIDATED) != NULL &&
        config->claim_timeout_ms < config->incremental_interval_ms;
    uint64_t interval_ns =
        (is_awaited ? config->claim_timeout_ms : config->incremental_interval_ms) *
        UINT64_C(1000000);
    bool has_changes = sr_store_revision(job->context->store) > since ||
                       sr_store_audit_span(job->context->store).head.number >
                           sr_backup_audit_since(catalog, job->config->name, since);
    bool has_waited =
        job->last_attempt_ns == 0 || sr_clock_monotonic_ns() - job->last_attempt_ns >= interval_ns;
    return job_has_new_rows(job, catalog) || (has_changes && has_waited);
}

bool job_is_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__UsedTarget *used = sr_used_target(catalog, job->config);
    bool is_finished = used != NULL && used->has_last_backup;
    /* The rotation follows within seconds, and would make another full backup due. */
    bool due = !is_finished && !catalog->awaits_rotation &&
               (job->kind == SR_ARCHIVE_FULL           ? is_full_due(job, catalog)
                : job->kind == SR_ARCHIVE_CONSOLIDATED ? is_consolidated_due(job, catalog)
                                                       : is_incremental_due(job, catalog));
    if (!due) {
        job->due_since_ns = 0;
    } else if (job->due_since_ns == 0) {
        job->due_since_ns = sr_clock_monotonic_ns();
    }
    return due;
}
