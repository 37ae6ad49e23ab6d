/* SPDX-License-Identifier: Apache-2.0
 *
 * A backup job makes one kind of backup for one target. Each job has its own thread, so that no
 * target waits for another, and no incremental backup for a full one. Every node runs all jobs. A
 * claim in the replicated log decides which node makes the backup:
 *
 *           a backup is due, and the claim is free or no longer renewed
 *     idle ────────────────────────────────────────────► claiming ──rejected──► idle
 *      ▲                                                    │ granted
 *      │   the backup is complete or has failed             ▼
 *      └─────────────────────────────────────────────── backing up
 *
 * A follower claims as soon as a backup is due. The leader waits for half of claim_timeout, so that
 * a follower can go first. If a member dies, its claim is not renewed; after claim_timeout another
 * member takes over and starts the backup immediately.
 *
 * Each claim gets a new sequence number, which is part of the object names. A member that has lost
 * its claim without noticing therefore never overwrites the backups of its successor.
 *
 * For incremental backups a member keeps its claim from one to the next, unless it becomes the
 * leader.
 *
 * Private to node/backup. sr_backup_job_step runs on the job's thread; sr_backup_job_renew and
 * sr_backup_job_measure run on the renewer thread. The rest may run on any thread.
 */
#ifndef SR_NODE_BACKUP_JOB_H
#define SR_NODE_BACKUP_JOB_H

#include "node/backup/context.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/metrics.h"
#include "node/backup/protection/shared_check.h"
#include "storage/backup/manifest.h"

struct sr_backup_job {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    enum sr_archive_kind kind;
    struct sr_target *target;
    struct sr_key_uploader keys;
    struct sr_backup_job *full; /* incremental: the job for the full backups of the same target */

    /* Any thread. */
    struct sr_backup_job_metrics metrics;
    atomic_ullong claim_number;        /* our claim, which has to be renewed; 0: none */
    atomic_bool claim_lost;            /* another member has taken it over */
    atomic_bool requested;             /* full: make a backup now, due or not */
    atomic_llong needed_after;         /* full: make one unless there is one of a later revision */
    atomic_bool continues_predecessor; /* incremental: it need not wait for the first full backup */

    /* Only for the renewer thread. */
    unsigned long long progress_bytes; /* bytes transferred at the last progress */
    uint64_t progress_ns;              /* time of the last progress; 0: no backup is running */
    uint64_t witnessed_index;          /* of the target, when the lag was last measured */
    uint64_t
        unwitnessed_ms; /* monotonic: since when the target lacks a change of access; 0: none */

    /* Only for the job's thread. */
    uint64_t token; /* identifies this job's claims */
    struct sr_backup_watch watch;
    struct sr_shared_check shared; /* full */
    uint64_t failed_sequence;      /* a backup with this sequence failed; never use it again */
    bool probed;
    bool is_announced;        /* the target has had this cluster's announcement before a manifest */
    atomic_bool compacted;    /* incremental: the next revisions have been compacted */
    uint64_t pause_ms;        /* after the last attempt; 0: it succeeded */
    uint64_t not_before_ns;   /* after a failure */
    uint64_t tried_index;     /* sr_store_control_index at the last attempt */
    uint64_t due_since_ns;    /* 0: nothing is due */
    uint64_t last_attempt_ns; /* incremental only */
    uint64_t checked_ns;      /* when we last checked that the backups still exist */
    uint64_t resume_sequence; /* incremental: where that check continues; 0: at the last */
    uint64_t older_sequence;  /* likewise, before the newest full backup; 0: not started */
    uint64_t seen_sequence;   /* unless incremental: the newest in the catalog */
    uint64_t seen_ns;         /* when this node first saw it */
    uint64_t predecessor_check_ns; /* incremental: when continues_predecessor is next updated */
    bool has_predecessor_failed;  /* incremental: the last such check has failed, and logged that */
    bool keys_checked;            /* full: the newest one's recovery keys have been checked */
    uint64_t stale_keys_sequence; /* full: up to this sequence they are encrypted for other keys */
};

/* A backup that transfers nothing for this long is abandoned to other members. */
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
/* Measures the target's lag behind the store and updates the metrics. */
void sr_backup_job_measure(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* prune.c: deletes expired backups, first from the catalog, then from the target. A failure is
 * logged, and pruning is retried after the next backup. */
void sr_backup_job_prune(struct sr_backup_job *job);

#endif
