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
    uint64_t prefix_id; /* the cluster id in the names there */
    uint64_t now_ms;    /* see mark_missing() */
    bool is_denied;     /* a lock or a permission stopped us; the rest is younger */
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
    /* The archive that was added last. The next batch begins behind it, since some have stayed. */
    char last[SR_OBJECT_NAME_BYTES_MAX];
};

/* ---- prune_remove.c ---- */

/* Remove one backup with its proof and manifest. The archive stays if its manifest cannot be
 * removed. Otherwise a restore would report it as missing. */
void prune_remove_backup(struct prune *prune, const struct sr_object_parts *parts);
/* Remove the backups that @each selects, batch by batch. */
void prune_remove_listed(struct prune *prune, enum sr_archive_kind kind, sr_target_each_cb each);
/* Add a backup to the batch. Its archive and its manifest are listed next to each other, and count
 * once. */
int prune_add_to_batch(struct batch *batch, const struct sr_object_parts *parts);

#endif
