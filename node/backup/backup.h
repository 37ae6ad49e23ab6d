/* SPDX-License-Identifier: Apache-2.0
 *
 * One backup. The archive is uploaded while it is being made, and its manifest follows. A backup
 * exists only once its manifest does. Inside node/backup only; blocks.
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
    const Strongroom__BackupCatalog *catalog; /* the backup catalogue, as of the claim */
    enum sr_archive_kind kind;
    uint64_t sequence;
    uint64_t prefix_id;            /* the cluster id in its name */
    int64_t since;                 /* changes */
    atomic_bool *claim_lost;       /* another member has the claim now: stop */
    atomic_ullong *progress_bytes; /* counts the bytes that were sent; may be NULL */

    /* The result. */
    struct sr_archive_info info;
    uint8_t manifest_sha256[SR_MANIFEST_HASH_BYTES];
    char archive_name[SR_OBJECT_NAME_BYTES_MAX]; /* "": the upload has not begun */
    char manifest_name[SR_OBJECT_NAME_BYTES_MAX];
    uint64_t started_ms;
    uint64_t finished_ms;
    uint64_t newest_change_ms;
    uint64_t locked_until_ms;
    bool is_uploaded;     /* the archive is at the target */
    bool is_target_error; /* the target failed, not this node */
};

/* Make the backup. The result fields must be zero before. After a failure, what was uploaded has
 * been removed, if the target allowed it.
 * SR_NOT_FOUND: there is nothing to back up, and nothing was uploaded. SR_REJECTED and
 * !is_target_error: changes that are needed have been compacted away. SR_CLOSED: the node stops, or
 * the claim is lost. */
int sr_backup_create(struct sr_backup *backup, struct sr_err *err);

/* Remove a backup that must not count, the manifest first. Failures are ignored. */
void sr_backup_discard(const struct sr_backup *backup);

#endif
