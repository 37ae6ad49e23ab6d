/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when a node may stop using the targets that a new policy has dropped (decision 0210).
 *
 * A takeover learns of other targets only from the policies in the backups that it reads. So a
 * dropped target needs a last backup, with the policy that drops it. That policy is a change of
 * access, which makes a backup due at once. The node only has to keep its previous policy until a
 * member has made that backup. The wait is short, because a lost target must be removable.
 */
#ifndef SR_NODE_BACKUP_LAST_BACKUP_H
#define SR_NODE_BACKUP_LAST_BACKUP_H

#include "storage/mvcc/store.h"
#include "storage/policy/backup.h"

/* Zero it first. The times are monotonic. */
struct sr_last_backup_wait {
    uint64_t started_ms; /* 0: the node is not waiting */
    uint64_t healthy_ms; /* when a target without its last backup was last not failing */
};

/* Whether the node must keep @running, which may be NULL, although @store has a later policy. Call
 * it periodically until it returns false, which takes at most SR_LAST_BACKUP_TIMEOUT_MS. It then
 * logs the targets that it has given up. One thread at a time; does not block. */
bool sr_last_backup_is_awaited(struct sr_last_backup_wait *wait, struct sr_store *store,
                               const struct sr_config_backup *running);

#endif
