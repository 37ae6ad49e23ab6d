/* SPDX-License-Identifier: Apache-2.0
 *
 * Continues the audit log of a restore to an earlier point with the entries of the later backups
 * (decision 0407). Such a restore usually follows an incident, and those entries are its evidence.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_LATER_AUDIT_H
#define SR_STORAGE_BACKUP_RESTORE_LATER_AUDIT_H

#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/staging.h"

/* All is borrowed. */
struct sr_later_audit {
    const struct sr_plan *plan;        /* of the same cluster and signer, without a bound */
    struct sr_restore_options options; /* with which it was made */
    struct sr_target *target;
    const struct sr_archive_keyring *keyrings; /* each is tried */
    size_t keyring_count;
    /* The cluster may have been compromised. Its later backups then cannot expire any entry. */
    bool is_distrusted;
};

/* Adds the entries of @later to @staged, after its last archive. A later backup that is corrupt or
 * cannot be decrypted must not prevent the restore. So this then adds what the other backups have,
 * succeeds, and sets the zeroed @ret_loss to the cause. It fails if the target is unavailable, or
 * as sr_staged_put does, and the directory is then invalid. Blocks. */
int sr_staged_add_later_audit(struct sr_staged *staged, const struct sr_later_audit *later,
                              struct sr_err *ret_loss, struct sr_err *err);

#endif
