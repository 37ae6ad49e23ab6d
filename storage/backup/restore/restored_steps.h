/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the backups that a restore has used, so that the new cluster can continue them until it
 * has a full backup of its own (decision 0389).
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_RESTORED_STEPS_H
#define SR_STORAGE_BACKUP_RESTORE_RESTORED_STEPS_H

#include "storage/backup/restore/plan.h"
#include "storage/state/backup/predecessor.h"

/* Adds at most one entry, for the steps of the complete @plan up to the log index @index, which
 * is that of the last archive that was restored entirely. The entry points into @plan. Pure. */
void sr_predecessors_add_plan(struct sr_predecessors *predecessors, const struct sr_plan *plan,
                              uint64_t index);

#endif
