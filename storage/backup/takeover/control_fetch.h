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
    const char *signed_by;     /* as in struct sr_restore_options */
    const struct sr_archive_keyring *keyrings;
    size_t keyring_count;
    /* Backups up to this log index are not read, because the caller has their rows. */
    uint64_t skipped_index;
    /* Those up to this one are read if possible. The caller has reached that index, but perhaps in
     * another history, as with entries that were never committed. */
    uint64_t reached_index;
};

/* Appends the rows of @source to the list @out, which the caller merges. Succeeds if the target has
 * no backup of that cluster. An error means that rows after reached_index may be missing, and @out
 * then has those that could be read. SR_REJECTED: the signer is unknown. Other errors are those of
 * sr_plan_create and archive_start.h. Blocks. */
int sr_control_fetch(const struct sr_control_source *source, struct sr_buf *out,
                     struct sr_err *err);

#endif
