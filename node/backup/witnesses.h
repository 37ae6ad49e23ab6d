/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes which changes of access each witness has (decision 0204). Those are changes of users,
 * the policy, legal holds, and erasures, which a takeover (a restore, a recovery, or a promotion of
 * standbys) must not undo.
 *
 * A change is in effect when Raft commits it, but a takeover gets it only from a source that has
 * it. The witnesses are those sources: each target of the policy, and each region of standbys. A
 * change is witnessed when all of them have it:
 *
 *   a target   has stored a backup with it, and afterward showed no higher generation. A takeover
 *              announces itself and then reads, so either it reads the change, or the old cluster
 *              sees the announcement and never counts the change as witnessed
 *   a region   a majority of its standbys has it. A promotion detaches a majority, which then
 *              accepts no further entry, and continues the most advanced log in its region
 *
 * One witness would not be enough, because a takeover may reach only another one.
 *
 * Any thread; nothing here blocks.
 */
#ifndef SR_NODE_BACKUP_WITNESSES_H
#define SR_NODE_BACKUP_WITNESSES_H

#include "node/consensus/core/progress.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/store.h"
#include "storage/policy/policy.h"

#define SR_WITNESSES_MAX (SR_BACKUP_TARGETS_MAX + SR_MEMBERS_MAX)

/* As the message Witness (proto/backup_service.proto). */
struct sr_witness {
    char name[SR_BACKUP_NAME_BYTES_MAX + 1];
    bool is_region;
    uint64_t index; /* it has every change of access up to this log index; 0: unknown */
    /* Its last backup has failed, or no majority of its standbys is up. It still counts, but a
     * command stops waiting for it sooner. */
    bool is_failing;
};

struct sr_witnesses {
    struct sr_witness list[SR_WITNESSES_MAX];
    size_t count;
};

/* Lists the witnesses of the cluster of @store. @backup is that of its policy, or NULL. @progress
 * is the leader's last report on @progress_count members. */
void sr_witnesses_collect(struct sr_store *store, const struct sr_config_backup *backup,
                          const struct sr_member_progress *progress, size_t progress_count,
                          struct sr_witnesses *ret);
/* Whether the last attempt to store changes at the target @name has failed. That is an incremental
 * backup, or a full one if the target has none yet. */
bool sr_witness_target_is_failing(const Strongroom__BackupCatalog *catalog, const char *name);
/* Returns the first witness that lacks the log @index, or NULL if that is witnessed. */
const struct sr_witness *sr_witnesses_lacking(const struct sr_witnesses *witnesses, uint64_t index);

#endif
