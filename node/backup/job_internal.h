/* SPDX-License-Identifier: Apache-2.0
 *
 * What the source files of a backup job share.
 *
 *   job_due.c       decides whether a backup is due
 *   job.c           decides who makes it
 *   prefix_select.c        decides where the first backup of a chain goes
 *   job_run.c       makes the backup
 *   job_complete.c  enters it into the catalogue
 *   existence_check.c      checks that backups still exist
 *   prune.c         decides which old backups go
 *   prune_remove.c  removes them from the target
 */
#ifndef SR_NODE_BACKUP_JOB_INTERNAL_H
#define SR_NODE_BACKUP_JOB_INTERNAL_H

#include "node/backup/job.h"

/* The revision after which the next incremental backup begins. Usually that is where the last one
 * ended. It is the revision of the newest full backup when there are no incremental ones yet, or
 * when the next changes have been compacted away. False: there is no full backup yet. */
bool job_since(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
               int64_t *ret_since);

enum sr_api_error job_propose(const struct sr_backup_job *job, Strongroom__BackupChange *change);

/* Note a failure: count it, log @text, and wait before the next attempt, longer each time. */
void job_back_off(struct sr_backup_job *job, enum sr_backup_job_reason reason, const char *text);

/* Check from time to time that the backups still exist. */
void job_check_existence(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* Decide where a new chain goes, before its first backup is made with @claim. This may change the
 * record and the claim's sequence, so read both again.
 * SR_REJECTED: it has to go to a place that not all members support. SR_AGAIN: the record was not
 * changed. Any other status comes from the target. */
int job_select_prefix(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                      const Strongroom__BackupClaim *claim, struct sr_err *err);

/* End @claim without a backup, because of @err from the target. */
void job_fail(struct sr_backup_job *job, const Strongroom__BackupClaim *claim,
              const struct sr_err *err);

/* Make the backup that is due with @claim, which is ours. Then end the claim or keep it. */
void job_run(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
             const Strongroom__BackupClaim *claim);

/* ---- job_due.c ---- */

/* The monotonic time of the job's env. */
uint64_t job_now_ns(const struct sr_backup_job *job);
/* Whether a backup of this job is due, by @catalog. */
bool job_is_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* ---- job_complete.c ---- */

#define JOB_PAUSE_MS 100

/* What the catalogue on this node says about a backup. */
enum job_outcome {
    JOB_NOT_RECORDED,   /* no backup with its sequence or a later one was completed */
    JOB_RECORDED,       /* the backup is in it */
    JOB_OUTCOME_UNKNOWN /* later backups are in it, and do not show whether this one was completed
                           before */
};

/* Sleep for JOB_PAUSE_MS. */
void job_pause(void);
/* Whether the node stops. */
bool job_is_stopping(const struct sr_backup_job *job);
/* Look for @backup in the catalogue on this node. */
enum job_outcome job_outcome_of(const struct sr_backup_job *job, const struct sr_backup *backup);
/* Enter the backup into the catalogue. SR_REJECTED: it cannot get in any more; job_outcome_of says
 * whether it was in. SR_CLOSED: the node stops, and the outcome is not known. */
int job_complete(const struct sr_backup_job *job, struct sr_backup *backup, uint64_t number,
                 bool keep_claim, struct sr_err *err);

#endif
