/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when consolidated backups take the place of full ones (decision 0376), and what they need
 * from the store. storage/state/backup/series.h describes how they overlap.
 *
 * They are only an optimization. Whenever they cannot continue the newest full backup, the next
 * scheduled backup is a full one again.
 *
 * Any thread. Nothing here blocks.
 */
#ifndef SR_NODE_BACKUP_CONSOLIDATION_H
#define SR_NODE_BACKUP_CONSOLIDATION_H

#include "node/backup/context.h"

/* A restore test of a large store is repeated after this multiple of its duration. */
#define SR_RESTORE_TEST_PAUSE_FACTOR 20

/* Whether the target with the name @target gets consolidated backups, because its newest full one
 * is large. */
bool sr_consolidation_is_enabled(const struct sr_backup_context *context,
                                 const Strongroom__BackupCatalog *catalog, const char *target);
/* Whether they make a scheduled full backup unnecessary at the wall time @now_ms. */
bool sr_consolidation_replaces_full(const struct sr_backup_context *context,
                                    const Strongroom__BackupCatalog *catalog, const char *target,
                                    uint64_t now_ms);
/* Returns the revision after which the next one needs all versions, for sr_store_keep_after.
 * INT64_MAX: compaction should not wait for it. */
int64_t sr_consolidation_needs_after(const struct sr_backup_context *context,
                                     const Strongroom__BackupCatalog *catalog, const char *target);
/* Whether the next one should precede its scheduled time, because a compaction or a purge waits for
 * it, or would soon stop waiting. */
bool sr_consolidation_is_awaited(const struct sr_backup_context *context,
                                 const Strongroom__BackupCatalog *catalog, const char *target);

#endif
