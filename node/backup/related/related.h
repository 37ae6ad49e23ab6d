/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the objects of other clusters at one target (decision 0122), on a thread of its own, so
 * that neither a backup nor a proposal without a quorum delays it:
 *
 *   related.c   finds related clusters, and carries out `strongroom backup adopt`
 *   objects.c   counts and deletes their objects
 *
 * All members do this independently, because each step can be repeated. Private to node/backup;
 * blocks.
 */
#ifndef SR_NODE_BACKUP_RELATED_RELATED_H
#define SR_NODE_BACKUP_RELATED_RELATED_H

#include "node/backup/context.h"
#include "node/backup/takeover/announcer.h"
#include "storage/backup/manifest.h"

struct sr_related_task {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    const struct sr_announcer *announcer; /* of the same target */
    struct sr_target *target;
    struct sr_target *separate_target; /* its subject_keys_url; NULL: it has none */
    /* When each step is due, by the monotonic clock. */
    uint64_t discover_ns;
    uint64_t review_ns;
    uint64_t seen_requests; /* a change of these makes a step due at once */
    uint64_t seen_sequence;
    int64_t seen_problems;
};

/* Opens the target of @announcer without connecting. Errors are those of sr_target_open. Always
 * close @task. */
int sr_related_open(struct sr_related_task *task, const struct sr_backup_context *context,
                    const struct sr_announcer *announcer, struct sr_err *err);
void sr_related_cancel(struct sr_related_task *task); /* any thread */
void sr_related_close(struct sr_related_task *task);  /* accepts a zeroed or closed task */

/* Does what is due, and reports its own errors. */
void sr_related_step(struct sr_related_task *task);

/* Adds the clusters that this one descends from to the catalog, for @target. The job calls it
 * before the first backup there. SR_AGAIN: a proposal failed. */
int sr_related_add_predecessors(const struct sr_backup_context *context,
                                const Strongroom__BackupCatalog *catalog, char *target,
                                struct sr_err *err);

/* The backups of one cluster at the target. */
struct sr_related_survey {
    uint64_t backups;
    uint64_t newest_ms;            /* by the target's clock */
    struct sr_object_parts newest; /* the manifest with the highest revision; zero: none */
    struct sr_buf full;            /* struct sr_retained, by sequence; the caller closes it */
};

/* Replaces the contents of @survey. Fails with the target's error. */
int sr_related_survey(const struct sr_related_task *task, uint64_t cluster_id,
                      struct sr_related_survey *survey, struct sr_err *err);
/* Deletes the subject keys of the adopted cluster @related, its expired audit segments, and those
 * of its backups that are retired or expired, and not locked. Fails with the target's error. */
int sr_related_delete(struct sr_related_task *task, const Strongroom__BackupCatalog *catalog,
                      const Strongroom__BackupRelated *related,
                      const struct sr_related_survey *survey, struct sr_err *err);

#endif
