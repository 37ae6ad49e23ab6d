/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the members do not see the same objects at a target, as when a directory is on each
 * machine's own disk (decision 0384). Each then has a part of the backups, and none has all that a
 * restore needs.
 *
 * This makes no request of its own. Every member checks that the full backups exist, flags missing
 * ones in the catalog, and clears the flag of one that it sees. After a deletion, the flag stays.
 * So if a flag was cleared between two checks of this member, and both miss that backup, another
 * member sees an object that this one does not.
 *
 * Private to node/backup. For the thread of one job.
 */
#ifndef SR_NODE_BACKUP_PROTECTION_SHARED_CHECK_H
#define SR_NODE_BACKUP_PROTECTION_SHARED_CHECK_H

#include "node/backup/context.h"

/* One backup is enough as evidence. A few more are kept, because some may really be deleted. */
#define SR_SHARED_CHECK_SEQUENCES 8

/* Zero it at first. */
struct sr_shared_check {
    /* The sequences of the newest backups that the last check has missed, and that were flagged
     * after it; 0: none. */
    uint64_t flagged[SR_SHARED_CHECK_SEQUENCES];
    uint64_t missed[SR_SHARED_CHECK_SEQUENCES]; /* by the running check; a ring */
    size_t missed_count;
    bool has_evidence;    /* from the running check */
    uint64_t reported_ms; /* BackupChain.unshared_ms at the last check */
    unsigned quiet;       /* checks since that has changed */
};

/* Notes that the target lacks @entry, which is from a catalog that was read before the listing. */
void sr_shared_check_add_missing(struct sr_shared_check *check,
                                 const Strongroom__BackupEntry *entry);
/* Ends a check whose listing has succeeded, after its missing backups were reported. Sets or clears
 * BackupChain.unshared_member of @target. Blocks. */
void sr_shared_check_finish(struct sr_shared_check *check, const struct sr_backup_context *context,
                            const char *target);

#endif
