/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares one attempt to make a backup, and its stages. run_stages in attempt.c shows their order.
 * The archive is uploaded while it is being written, and its manifest follows. A backup exists only
 * once its manifest does. Private to node/backup. Runs on the job's thread, and blocks.
 *
 *   store ──► archive ──► digests ──► target ......... NAME.sra
 *                 └── info ─────► manifest, signed ──► NAME.srm
 */
#ifndef SR_NODE_BACKUP_ATTEMPT_H
#define SR_NODE_BACKUP_ATTEMPT_H

#include "node/backup/job_internal.h"
#include "storage/backup/manifest.h"

/* How far an attempt has come. This determines how a failure is handled. */
enum attempt_phase {
    ATTEMPT_CLAIMING,  /* nothing is to be undone */
    ATTEMPT_SELECTING, /* the claim is held, but the backup has not begun */
    ATTEMPT_UPLOADING, /* the backup is in progress */
    ATTEMPT_RECORDING  /* it is complete at the target */
};

/* Each stage fills in its part. */
struct attempt {
    struct sr_backup_job *job;
    enum attempt_phase phase;
    bool is_target_error; /* the target failed, not this node */

    /* The claim. */
    const Strongroom__BackupCatalog *catalog; /* a reference */
    const Strongroom__BackupClaim *claim;     /* in the catalog; has the backup's sequence */
    uint64_t prefix_id;                       /* the cluster ID in the object names */

    /* What to back up. */
    int64_t since;                    /* unless it is full: the start revision, exclusive */
    Strongroom__BackupPosition start; /* consolidated: the same; points into the catalog */
    bool is_requested;                /* full: an operator has requested it */
    int64_t requested_revision;       /* which it must then include */
    bool has_new_rows;                /* the target has not witnessed all control rows */

    /* The target. */
    char deletion_warning[SR_BACKUP_REASON_BYTES_MAX + 1]; /* as in BackupChain */

    /* The archive. */
    struct sr_backup_secret *secret; /* owned; NULL once the manifest is signed */
    uint64_t started_ms;
    uint64_t locked_until_ms;
    char archive_name[SR_OBJECT_NAME_BYTES_MAX];
    char manifest_name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_archive_info info;
    struct sr_archive_digest *digest;  /* owned; finished after the upload */
    struct sr_archive_digests digests; /* points into the digest */
    bool is_uploaded;

    /* The manifest. */
    struct sr_buf manifest; /* signed */
    uint8_t manifest_sha256[SR_MANIFEST_HASH_BYTES];
    uint64_t finished_ms;
    uint64_t newest_change_ms;
    uint64_t audit_expired;
    bool is_witnessed; /* the target showed no higher generation after it had the manifest */
};

/* Makes the backup that is due according to the shared @catalog. A failure is counted and logged,
 * and delays the job's next attempt. */
void attempt_run(struct sr_backup_job *job, const Strongroom__BackupCatalog *catalog);

/* Returns @status, which a call to the target has returned, and attributes a failure to it. */
static inline int attempt_at_target(struct attempt *attempt, int status)
{
    attempt->is_target_error = status != SR_OK;
    return status;
}

/* Whether @status means that the store no longer has all changes since the start. */
static inline bool attempt_is_compacted(const struct attempt *attempt, int status)
{
    return attempt->job->kind != SR_ARCHIVE_FULL && status == SR_REJECTED &&
           !attempt->is_target_error;
}

/* ---- claim.c ---- */

/* Takes the claim, unless the job holds it already. SR_LIMIT: the catalog is full. SR_AGAIN: the
 * claim was not granted. */
int attempt_claim(struct attempt *attempt, struct sr_err *err);
/* Reads the catalog and the claim again. SR_AGAIN: the job does not hold the claim. */
int attempt_read_claim(struct attempt *attempt, struct sr_err *err);
/* Releases the claim with the failure @reason, so that another member can retry immediately. */
void attempt_release_claim(const struct attempt *attempt, const char *reason);

/* ---- prefix_select.c ---- */

/* Selects the prefix of a new chain before its first backup. This may change the catalog and the
 * claim's sequence, so read both again. SR_AGAIN: the proposal failed. Any other status comes from
 * the target. */
int attempt_select_prefix(const struct attempt *attempt, struct sr_err *err);

/* ---- history_check.c ---- */

/* Checks once for each job that the target matches its configuration and the cluster's history.
 * SR_CORRUPT: it has backups of a history that this cluster has lost. Any other error comes from
 * the target. */
int attempt_check_target(struct attempt *attempt, struct sr_err *err);

/* ---- deletion_warning.c ---- */

/* For a full backup: sets deletion_warning, and logs it. The backup continues in any case. */
void attempt_check_deletion(struct attempt *attempt);

/* ---- upload.c: each stage may also fail with the target's error ---- */

/* Gets the backup secret, and ensures that the target has the subject keys. SR_AGAIN. */
int attempt_prepare_keys(struct attempt *attempt, struct sr_err *err);
/* Reads, compresses, encrypts, and uploads the archive as one stream, followed by any newer subject
 * keys that it needs. SR_NOT_FOUND: there is nothing to back up, and nothing was uploaded.
 * SR_REJECTED: see attempt_is_compacted. SR_CLOSED: the node is shutting down, or the claim was
 * lost. */
int attempt_stream_archive(struct attempt *attempt, struct sr_err *err);
/* For a consolidated backup: waits until an incremental or a full one has all of its revisions.
 * SR_AGAIN: none has arrived in time. SR_CLOSED: as above. */
int attempt_await_incremental(struct attempt *attempt, struct sr_err *err);
/* For a consolidated backup: downloads the archive again, and compares it with the signed manifest.
 * SR_CORRUPT: it differs. */
int attempt_verify_archive(struct attempt *attempt, struct sr_err *err);
int attempt_upload_manifest(struct attempt *attempt, struct sr_err *err);
/* Sets is_witnessed. Without it, the backup still counts, but another one stays due. */
void attempt_check_witnessed(struct attempt *attempt);
/* Deletes an uploaded backup that was not recorded, the manifest first. Failures are ignored. */
void attempt_discard(const struct attempt *attempt);

/* ---- sign.c ---- */

/* Builds and signs the manifest, and frees the secret. Fails as sr_manifest_sign. */
int attempt_sign_manifest(struct attempt *attempt, struct sr_err *err);

/* ---- record.c ---- */

/* Records the backup in the catalog, and releases or keeps the claim. SR_REJECTED: it can no longer
 * be recorded. SR_CLOSED: the node is shutting down, and the outcome is unknown. */
int attempt_record(struct attempt *attempt, struct sr_err *err);
/* Whether the local catalog shows that no proposal has recorded the backup. */
bool attempt_is_unrecorded(const struct attempt *attempt);

/* ---- prune.c ---- */

/* For a full backup: deletes incomplete uploads of killed processes, and expired backups. If the
 * target is full, this frees space for the next backup. */
void attempt_prune(const struct attempt *attempt);
/* For a consolidated backup: deletes the incremental ones that two consolidated backups contain. */
void attempt_prune_replaced(const struct attempt *attempt);

#endif
