/* SPDX-License-Identifier: Apache-2.0
 *
 * Declarations shared by the source files of a backup job.
 *
 *   job_due.c          decides whether a backup is due
 *   job.c              claims it
 *   prefix_select.c    selects the prefix of a new chain
 *   job_run.c          runs the backup and records it in the catalog
 *   existence_check.c  checks that backups still exist
 *   prune.c            deletes expired backups
 */
#ifndef SR_NODE_BACKUP_JOB_INTERNAL_H
#define SR_NODE_BACKUP_JOB_INTERNAL_H

#include "node/backup/job.h"

/* Finds the revision after which the next incremental backup starts, normally the last revision of
 * the previous one. It is the revision of the newest full backup if there are no incremental ones
 * yet, or if the next revisions have been compacted. Returns false if there is no full backup. */
bool job_since(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
               int64_t *ret_since);

static inline enum sr_api_error job_propose(const struct sr_backup_job *job,
                                            Strongroom__BackupChange *change)
{
    return job->context->env.change(job->context->env.arg, change);
}

/* Counts a failure, logs @text, and delays the next attempt with exponential backoff. */
void job_back_off(struct sr_backup_job *job, enum sr_backup_job_reason reason, const char *text);

/* Checks periodically that the backups still exist. */
void job_check_existence(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* Selects the prefix of a new chain before its first backup is made under @claim. This may change
 * the catalog and the claim's sequence, so read both again. SR_AGAIN: the proposal failed. Any
 * other status comes from the target. */
int job_select_prefix(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                      const Strongroom__BackupClaim *claim, struct sr_err *err);

/* Releases @claim without a backup, because the target failed with @err. */
void job_fail(struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
              const struct sr_err *err);

/* Runs the backup under @claim, which this job holds. Then releases or keeps the claim. */
void job_run(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
             const Strongroom__BackupClaim *claim);

/* ---- job_due.c ---- */

/* Whether a backup of this job is due according to @catalog. */
bool job_is_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* ---- history_check.c ---- */

/* SR_CORRUPT: the target has backups of a history that this cluster has lost, so the claimed
 * @backup must not be made. Any other error comes from the target. */
int job_check_history(const struct sr_backup_job *job, const struct sr_backup *backup,
                      struct sr_err *err);

#endif
