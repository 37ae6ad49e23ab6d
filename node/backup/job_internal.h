/* SPDX-License-Identifier: Apache-2.0
 *
 * Declarations shared by the source files of a backup job.
 *
 *   job_due.c          decides whether a backup is due
 *   job.c              starts an attempt if one is
 *   attempt.c          makes the backup, in the stages of attempt.h
 *   claim.c            takes, renews, and releases claims
 *   existence_check.c  checks that backups still exist
 *   chain_check.c      finds missing incremental backups for that check
 *   prune.c            deletes expired backups
 */
#ifndef SR_NODE_BACKUP_JOB_INTERNAL_H
#define SR_NODE_BACKUP_JOB_INTERNAL_H

#include "node/backup/job.h"
#include "storage/backup/manifest.h"
#include "storage/state/backup/predecessor.h"

/* Finds the revision after which the next incremental backup starts, normally the last revision of
 * the previous one. It is the revision of the newest full backup if there are no incremental ones
 * yet, or if the next revisions have been compacted. Before the first full backup, the
 * predecessor's backups may stand in for it. Returns false if there is nothing to build on. */
bool job_since(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
               int64_t *ret_since);
/* Whether a control row has changed since the last backup that the target has witnessed. */
bool job_has_new_rows(const struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

static inline enum sr_api_error job_propose(const struct sr_backup_job *job,
                                            Strongroom__BackupChange *change)
{
    return job->context->env.change(job->context->env.arg, change);
}

/* Whether an object of @size bytes can be the @type of the full backup @entry. A truncated one
 * counts as missing. The catalog has the size of the archive, but not that of the manifest. */
bool job_is_whole(const Strongroom__BackupEntry *entry, enum sr_object_type type, uint64_t size);
/* Whether the target has the newest full backup, or else the predecessor's backups. A missing full
 * backup is reported to the catalog. Blocks. */
bool job_check_base(struct sr_backup_job *job);
/* For an incremental job: updates job->continues_predecessor periodically. Blocks. */
void job_check_predecessor(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);
/* Checks periodically that the backups still exist. */
void job_check_existence(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* ---- chain_check.c ---- */

/* An incremental backup that its target lacks, or of which an object is empty. */
struct chain_loss {
    uint64_t sequence; /* 0: none was found */
    int64_t revision;  /* the chain continues after this one */
    uint64_t index;    /* as BackupMissing.incremental_index */
};

/* Searches @chain for a loss that @catalog does not record yet. A long chain takes several calls.
 * Finds none if the target fails. Blocks. */
struct chain_loss job_find_chain_loss(struct sr_backup_job *job,
                                      const Strongroom__BackupCatalog *catalog,
                                      const Strongroom__BackupChain *chain);

/* ---- claim.c ---- */

/* Whether this job holds the claim in @catalog, or may take it. Call this in every round, because
 * it observes the renewals. */
bool job_may_claim(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog,
                   enum sr_backup_rank rank);

/* ---- job_due.c ---- */

/* Returns the series that the next consolidated backup continues; NULL: it starts one. */
const Strongroom__ConsolidatedSeries *job_series(const struct sr_backup_job *job,
                                                 const Strongroom__BackupCatalog *catalog);
/* Whether a backup of this job is due according to @catalog. */
bool job_is_due(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

#endif
