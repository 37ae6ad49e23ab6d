/* SPDX-License-Identifier: Apache-2.0
 *
 * The backup scheduler of a node. It runs three jobs for each target (node/backup/job.h), each on
 * its own thread. The renewer thread renews claims, holds back compaction of revisions that are not
 * backed up yet, and updates the metrics.
 *
 * The scheduler runs if the configuration has a "backup" section. It waits until the cluster has a
 * backup catalog.
 */
#ifndef SR_NODE_BACKUP_SCHEDULER_H
#define SR_NODE_BACKUP_SCHEDULER_H

#include "node/backup/context.h"
#include "node/backup/metrics.h"
#include "node/backup/takeover/announcer.h"

struct sr_backup_scheduler;

struct sr_backup_scheduler_options {
    const struct sr_config_backup *config; /* must outlive the object, as must everything here */
    const char *cluster_name;
    const char *member_name;
    uint64_t cluster_id;
    uint64_t member_id;
    struct sr_store *store;
    struct sr_backup_env env;
};

/* Read the recovery keys, and open the targets without connecting to them. SR_INVALID, SR_REJECTED
 * (a target is outside the allowed regions), SR_KEY. */
int sr_backup_scheduler_open(const struct sr_backup_scheduler_options *options,
                             struct sr_backup_scheduler **ret, struct sr_err *err);
/* Start the threads. Call it once. From now on env may be called. */
void sr_backup_scheduler_start(struct sr_backup_scheduler *scheduler);
/* Stops the threads. Running uploads are aborted, and claims are released if that succeeds quickly.
 * env must still work, and return promptly. Accepts NULL. */
void sr_backup_scheduler_stop(struct sr_backup_scheduler *scheduler);
void sr_backup_scheduler_free(struct sr_backup_scheduler *scheduler); /* also stops; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_backup_scheduler_free, struct sr_backup_scheduler *);

/* Thread-safe. Requests a full backup for each target, regardless of the schedule. Returns the
 * number of targets. */
unsigned sr_backup_scheduler_run_now(struct sr_backup_scheduler *scheduler);

/* Thread-safe. As sr_announcer_has_checked, for all targets. */
bool sr_backup_scheduler_has_checked(struct sr_backup_scheduler *scheduler, uint64_t since_ms);

/* This node's view of the targets. Strings belong to the configuration. */
struct sr_backup_scheduler_view {
    unsigned count; /* 0: this node makes no backups */
    struct sr_backup_target {
        const char *name;
        const char *url;
        const char *region; /* "": not configured */
        struct sr_announcer_summary announcer;
        const struct sr_backup_job_metrics *full;
        const struct sr_backup_job_metrics *incremental;
        const struct sr_backup_job_metrics *consolidated;
        const struct sr_segment_metrics *segments;
        const struct sr_restore_test_metrics *tests; /* NULL: this node runs no restore tests */
    } targets[SR_BACKUP_TARGETS_MAX];
    uint64_t next_ms;    /* when the next full or consolidated backup is scheduled */
    uint64_t overdue_ms; /* two scheduled full backups were missed if the last one is older */
};
/* Fills @ret with the scheduler's status. Any thread. @scheduler may be NULL. */
void sr_backup_scheduler_view(const struct sr_backup_scheduler *scheduler,
                              struct sr_backup_scheduler_view *ret);

/* After stop: frees everything except what views point to. Without a successor, compaction stops
 * waiting for backups. */
void sr_backup_scheduler_retire(struct sr_backup_scheduler *scheduler, bool has_successor);

#endif
