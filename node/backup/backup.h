/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates one backup. The archive is uploaded while it is being written, and its manifest follows.
 * A backup exists only once its manifest does. Private to node/backup; blocks.
 *
 *   store ──► archive ──► digests ──► target ......... NAME.sra
 *                 └── info ─────► manifest, signed ──► NAME.srm
 */
#ifndef SR_NODE_BACKUP_BACKUP_H
#define SR_NODE_BACKUP_BACKUP_H

#include "node/backup/context.h"
#include "node/backup/erasure/subject_keys.h"
#include "storage/backup/manifest.h"

struct sr_backup {
    /* What to back up; all borrowed. */
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;
    struct sr_key_uploader *keys;
    const Strongroom__BackupCatalog *catalog; /* as of the claim */
    enum sr_archive_kind kind;
    uint64_t sequence;
    uint64_t prefix_id;            /* the cluster ID in its object names */
    int64_t since;                 /* incremental: the start revision, exclusive */
    atomic_bool *claim_lost;       /* set when another member takes the claim; aborts */
    atomic_ullong *progress_bytes; /* counts the bytes that were sent; may be NULL */

    /* The result. */
    struct sr_archive_info info;
    uint8_t manifest_sha256[SR_MANIFEST_HASH_BYTES];
    char archive_name[SR_OBJECT_NAME_BYTES_MAX]; /* "": the upload has not started */
    char manifest_name[SR_OBJECT_NAME_BYTES_MAX];
    uint64_t started_ms;
    uint64_t finished_ms;
    uint64_t newest_change_ms;
    uint64_t locked_until_ms;
    uint64_t audit_expired; /* as in the manifest */
    bool is_uploaded;       /* the archive is at the target */
    bool is_target_error;   /* the target failed, not this node */
};

/* Creates the backup. The result fields must be zeroed. On failure, uploaded objects are deleted if
 * the target allows it. SR_NOT_FOUND: there is nothing to back up, and nothing was uploaded.
 * SR_REJECTED without is_target_error: required revisions have been compacted. SR_CLOSED: the node
 * is shutting down, or the claim was lost. */
int sr_backup_create(struct sr_backup *backup, struct sr_err *err);

/* Deletes an uploaded backup that was not recorded, the manifest first. Failures are ignored. */
void sr_backup_discard(const struct sr_backup *backup);

#endif
