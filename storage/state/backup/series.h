/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks the consolidated backups of a target in the catalog (decision 0376).
 *
 * A large store makes a full backup only once a week. At the other scheduled times, it makes a
 * consolidated backup, which has the changes of many incremental ones, so that those can be
 * deleted. Each overlaps its predecessor, so the loss of one leaves no gap:
 *
 *   incremental   ····|····|····|····|··
 *   consolidated  [─────────]
 *                      [─────────]
 *                           [─────────]
 *                 first          next  last
 *
 * A series is a run of such backups. It ends when one is lost, or when the store no longer has the
 * changes that the next one needs. Only the incremental backups between its positions `first` and
 * `next` may be deleted early, because two consolidated ones have their contents.
 *
 * These are pure functions. Results point into their arguments.
 */
#ifndef SR_STORAGE_STATE_BACKUP_SERIES_H
#define SR_STORAGE_STATE_BACKUP_SERIES_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/backup.pb-c.h"

/* Returns the current series of @target; NULL: it has none. */
const Strongroom__ConsolidatedSeries *sr_backup_series(const Strongroom__BackupCatalog *catalog,
                                                       const char *target);
/* Whether the current series of @target has all changes since @full, which may be NULL. Each of its
 * later backups is then complete to restore from, together with that one and those in between. */
bool sr_series_continues(const Strongroom__BackupCatalog *catalog, const char *target,
                         const Strongroom__BackupEntry *full);
/* Returns when @target last got a backup that a restore can reach without incremental ones, in
 * milliseconds since 1970; 0: never. */
uint64_t sr_backup_last_complete_ms(const Strongroom__BackupCatalog *catalog, const char *target);
/* Returns the end of the last incremental backup at @target, or else of its newest full backup,
 * which must exist. */
Strongroom__BackupPosition sr_backup_last_position(const Strongroom__BackupCatalog *catalog,
                                                   const char *target);
/* Returns the revision after which incremental or consolidated backups at @target may have every
 * version; INT64_MAX: it has neither. */
int64_t sr_backup_pruned_revision(const Strongroom__BackupCatalog *catalog, const char *target);

/* For the catalog's commands. */

/* Whether @series, which may be NULL, has all of its positions. */
bool sr_series_is_valid(const Strongroom__ConsolidatedSeries *series);
/* Returns @series, which may be NULL, after the consolidated backup of @completion. That starts a
 * new series unless it has started where @series required. */
Strongroom__ConsolidatedSeries sr_series_advance(const Strongroom__ConsolidatedSeries *series,
                                                 const Strongroom__BackupComplete *completion);

#endif
