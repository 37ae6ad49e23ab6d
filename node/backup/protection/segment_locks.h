/* SPDX-License-Identifier: Apache-2.0
 *
 * Renews the locks of the audit segments at one target (decision 0386).
 *
 * The segments are kept for years, so renewing each one every few days would make the work grow
 * with the age of the cluster. Instead, a segment is locked until its entries expire. No lock can
 * be taken back if the retention was a mistake, so it is also limited by a horizon, which is as far
 * ahead as the moved entries are old. A renewal then handles only these:
 *
 * - the segments that were moved since the last one;
 * - those whose entries may expire within the period of a lock, in case they stay longer;
 * - all, if it passes the horizon, or the settings have changed.
 *
 * Private to node/backup.
 */
#ifndef SR_NODE_BACKUP_PROTECTION_SEGMENT_LOCKS_H
#define SR_NODE_BACKUP_PROTECTION_SEGMENT_LOCKS_H

#include "node/backup/context.h"

/* Ensures that each segment at @target is locked until at least @until_ms, and sets @ret to the
 * next BackupChain.segment_locks. Returns the first error of the target, but only an outage ends
 * the renewal. Blocks. */
int sr_segment_locks_renew(const struct sr_backup_context *context,
                           const struct sr_config_target *config, struct sr_target *target,
                           uint64_t until_ms, Strongroom__BackupSegmentLocks *ret,
                           struct sr_err *err);

/* One renewal. The rest is public only for tests, and is pure. */
struct sr_segment_renewal {
    const Strongroom__V1__AuditState *audit; /* borrowed */
    uint64_t until_ms;                       /* every segment must be locked until then */
    uint64_t skipped_entry; /* the segments up to it have their long locks already */
    Strongroom__BackupSegmentLocks next;
};

/* Plans the renewal after the one that has recorded @known, which may be NULL. @settings is as in
 * BackupSegmentLocks. */
struct sr_segment_renewal sr_segment_renewal_plan(const Strongroom__V1__AuditState *audit,
                                                  const Strongroom__BackupSegmentLocks *known,
                                                  uint64_t settings, uint64_t now_ms,
                                                  uint64_t until_ms);
/* Returns until when to lock the segment that ends with the entry @last, or 0 to skip it. */
uint64_t sr_segment_renewal_lock_ms(const struct sr_segment_renewal *renewal, uint64_t last);

#endif
