/* SPDX-License-Identifier: Apache-2.0
 *
 * A backup job makes one kind of backup for one target. Each job has its own thread, so that no
 * target waits for another, and no incremental backup for a full one. Every node runs all jobs. A
 * claim in the replicated log decides which node makes the backup:
 *
 *              a backup is due, and the claim is free or no longer renewed
 *     resting ────────────────────────────────────────────► claiming ──refused──► resting
 *        ▲                                                      │ granted
 *        │   the backup is complete or has failed               ▼
 *        └───────────────────────────────────────────────── backing up
 *
 * A follower claims as soon as a backup is due. The leader waits for half of claim_timeout_ms, in
 * case a follower does it. If a member dies, its claim is not renewed; after claim_timeout_ms
 * another member takes over, and makes the backup at once.
 *
 * Each claim gets a new sequence number, which is part of the names at the target. So a member
 * that has lost its claim without knowing it never overwrites the backups of its successor.
 *
 * For incremental backups a member keeps its claim from one to the next, unless it becomes the
 * leader.
 *
 * Inside node/backup only. sr_backup_job_step and what it calls run on the job's own thread.
 * sr_backup_job_renew and sr_backup_job_measure run on the keeper's thread. The rest: any thread.
 */
#ifndef SR_NODE_BACKUP_JOB_H
#define SR_NODE_BACKUP_JOB_H

#include "node/backup/backup.h"
#include "node/backup/context.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/metrics.h"

struct sr_backup_job {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    enum sr_archive_kind kind;
    struct sr_target *target;
    struct sr_key_uploader keys;
    struct sr_backup_job *full; /* incremental: the job for the full backups of the same target */

    /* Any thread. */
    struct sr_backup_job_metrics metrics;
    atomic_ullong claim_number; /* our claim, which has to be renewed; 0: none */
    atomic_bool claim_lost;     /* another member has taken it over */
    atomic_bool requested;      /* full: make a backup now, due or not */
    atomic_llong needed_after;  /* full: make one unless there is one of a later revision */

    /* Only for the keeper's thread. */
    unsigned long long progress_bytes; /* bytes that the target had moved at the last progress, */
    uint64_t progress_ns;              /* and when that was; 0: no backup runs */

    /* Only for the job's thread. */
    uint64_t token; /* marks our claims */
    struct sr_backup_watch watch;
    uint64_t failed_sequence; /* a backup with this sequence failed; never use it again */
    bool probed;
    atomic_bool compacted; /* incremental: the next changes have been compacted away */
    unsigned consecutive_failures;
    uint64_t not_before_ns;       /* after a failure */
    uint64_t due_since_ns;        /* 0: nothing is due */
    uint64_t last_attempt_ns;     /* changes */
    uint64_t checked_ns;          /* when we last checked that the backups still exist */
    uint64_t checked_sequence;    /* of the last incremental backup at that time */
    int64_t checked_revision;     /* likewise */
    uint64_t seen_sequence;       /* full: the newest in the catalogue, */
    uint64_t seen_ns;             /* and since when this node has known it */
    bool keys_checked;            /* full: we know for which keys the newest one is encrypted */
    uint64_t stale_keys_sequence; /* full: up to this sequence they are encrypted for other keys */
};

/* If nothing of a backup moves for this long, it is left to other members. */
#define SR_BACKUP_JOB_STALL_MS (UINT64_C(20) * 60 * 1000)

/* Open the target without connecting to it. SR_INVALID, SR_REJECTED. */
int sr_backup_job_open(struct sr_backup_job *job, const struct sr_backup_context *context,
                       const struct sr_config_target *config, enum sr_archive_kind kind,
                       struct sr_err *err);
void sr_backup_job_close(struct sr_backup_job *job);

/* If a backup is due, and this node should make it, make it. Blocks until it is done. */
void sr_backup_job_step(struct sr_backup_job *job);
/* Renew our claim, if there is one, and its backup makes progress. */
void sr_backup_job_renew(struct sr_backup_job *job);
/* Measure how far this target is behind the store, and set the metrics. */
void sr_backup_job_measure(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* prune.c: remove backups that need not be kept any more, first from the catalogue, then from the
 * target. A failure is logged, and the next backup tries again. */
void sr_backup_job_prune(struct sr_backup_job *job);

#endif
