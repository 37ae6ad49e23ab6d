/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the control rows that one cluster has backed up at one target (decision 0202).
 *
 * The newest full backup has all rows, and each later incremental one has those that changed. So a
 * takeover reads the start of the first, and of those others whose manifests count any rows.
 *
 * Rows decide who may read the records, and anyone who can write to a target can store a backup
 * that the recovery keys decrypt. So rows count only if their signer is known to the caller.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_CONTROL_FETCH_H
#define SR_STORAGE_BACKUP_TAKEOVER_CONTROL_FETCH_H

#include "storage/backup/restore/plan.h"
#include "storage/backup/takeover/hidden.h"
#include "storage/state/backup/remainder.h"

/* As sr_target_open, but without a rate limit, and with short timeouts: an operator is waiting, and
 * a target that was lost with its region never responds. */
int sr_takeover_open_target(struct sr_target_config settings, struct sr_target **ret,
                            struct sr_err *err);

/* All is borrowed. */
struct sr_control_source {
    struct sr_targets targets; /* connections to one target */
    uint64_t cluster_id;
    /* The backups must be signed by one of these keys, or by a successor in its rotation chain. */
    const uint8_t *signers[2]; /* SR_SIGNING_BYTES each, or NULL */
    bool trusts_any_signer;    /* instead: the operator reviews each row */
    const char *signed_by;     /* as in struct sr_restore_options */
    const struct sr_archive_keyring *keyrings;
    size_t keyring_count;
    /* Backups up to this log index are not read, because the caller has their rows. */
    uint64_t skipped_index;
    /* Those up to this one are read if possible. The caller has reached that index, but perhaps in
     * another history, as with entries that were never committed. */
    uint64_t reached_index;
};

/* The backups of one cluster that a fetch has found at a target. */
struct sr_fetched_backups {
    uint64_t cluster_id;
    /* The highest sequence of each kind, as the names show it; 0: there is none. */
    uint64_t last_full;
    uint64_t last_incremental;
    struct sr_known_backups known; /* the same, as the verified manifests show it */
    /* The rest is zero unless the caller now has all of their rows. The digests are those that a
     * survey finds as SupersededBackups.newest. */
    uint8_t digests[SR_NEWEST_BACKUPS_MAX][SR_SHA256_BYTES];
    size_t digest_count;
    uint64_t index;                             /* of the latest state in them */
    int64_t revision;                           /* likewise */
    uint64_t commit_ms;                         /* of that revision; 0: unknown */
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* of their signer */
};

/* Appends the rows of @source to the list @out, which the caller merges, and describes the backups
 * in @ret. Succeeds if the target has no backup of that cluster. An error means that rows after
 * reached_index may be missing, and @out then has those that could be read. SR_REJECTED: the signer
 * is unknown. Other errors are those of sr_plan_create and archive_start.h. Blocks. */
int sr_control_fetch(const struct sr_control_source *source, struct sr_buf *out,
                     struct sr_fetched_backups *ret, struct sr_err *err);
/* Describes the backups of the complete @plan, which has no bound, for a caller that restores it.
 */
void sr_fetched_backups_of(const struct sr_plan *plan, struct sr_fetched_backups *ret);
/* Adds the digests of @fetched to @inherited. */
void sr_inherited_add_fetched(struct sr_inherited *inherited,
                              const struct sr_fetched_backups *fetched, bool has_records);

/* What the newest names at a target show. */
struct sr_newest_names {
    size_t full_count;
    bool has_later; /* than the given sequences */
};

/* Finds out whether @target has backups of @cluster_id after @last_full or @last_incremental. This
 * takes three listings, however many backups there are. Fails with the target's error. Blocks. */
int sr_list_newest_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                         uint64_t last_incremental, struct sr_newest_names *ret,
                         struct sr_err *err);

#endif
