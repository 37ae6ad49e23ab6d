/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of pruning. prune.c decides which backups go, and prune_remove.c removes them.
 */
#ifndef SR_NODE_BACKUP_PRUNE_INTERNAL_H
#define SR_NODE_BACKUP_PRUNE_INTERNAL_H

#include "node/backup/job_internal.h"
#include "node/backup/prefix.h"
#include "node/backup/retention.h"

#define BATCH_MAX 512

struct prune {
    struct sr_backup_job *job;
    const Strongroom__BackupCatalog *catalog;
    uint64_t prefix_id; /* the cluster ID in the object names */
    uint64_t now_ms;    /* see mark_missing() */
    bool is_denied;     /* a lock or permission blocked a deletion; the rest is newer */
    struct sr_retained *list;
    size_t count;
    /* The incremental backups to remove. */
    int64_t incremental_until;
    int64_t incremental_revision; /* of the last one to remove */
    uint64_t incremental_before;  /* sequence; 0: none */
    uint64_t incremental_objects;
    uint64_t incremental_bytes;
};

struct batch {
    const struct prune *prune;
    struct sr_object_parts archives[BATCH_MAX];
    size_t count;
    /* The archive added last. The next batch starts after it, since some are not deleted. */
    char last[SR_OBJECT_NAME_BYTES_MAX];
};

/* ---- prune_remove.c ---- */

/* Deletes one backup with its restore test result and manifest. The archive is kept if its manifest
 * cannot be deleted, because a restore would otherwise report it as missing. */
void prune_remove_backup(struct prune *prune, const struct sr_object_parts *parts);
/* Remove the backups that @each selects, batch by batch. */
void prune_remove_listed(struct prune *prune, enum sr_archive_kind kind, sr_target_each_cb each);
/* Add a backup to the batch. Its archive and its manifest are listed next to each other, and count
 * once. */
int prune_add_to_batch(struct batch *batch, const struct sr_object_parts *parts);

#endif
