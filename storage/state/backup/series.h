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
 * These functions use only their arguments, into which the results point.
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

/* Returns the range of the incremental @chain that has the backup @sequence; NULL: it is not
 * replaced. */
const Strongroom__ReplacedRange *sr_backup_replaced_range(const Strongroom__BackupChain *chain,
                                                          uint64_t sequence);
/* Returns the last replaced backup of the incremental @chain; 0: there is none. */
uint64_t sr_backup_last_replaced(const Strongroom__BackupChain *chain);

/* For the catalog's commands. */

/* Bounds the catalog. Beyond it, the oldest ranges are joined, and the backups between those are no
 * longer checked. */
#define SR_REPLACED_RANGES_MAX 64

/* The memory of a changed BackupChain.replaced. */
struct sr_replaced_ranges {
    Strongroom__ReplacedRange *list[SR_REPLACED_RANGES_MAX];
    Strongroom__ReplacedRange joined, last;
};
/* Records in the incremental @chain, which then points into @memory, that @series has replaced its
 * backups up to @sequence. That must be above sr_backup_last_replaced. */
void sr_backup_add_replaced(Strongroom__BackupChain *chain,
                            const Strongroom__ConsolidatedSeries *series, uint64_t sequence,
                            struct sr_replaced_ranges *memory);

/* Whether @series, which may be NULL, has all of its positions. */
bool sr_series_is_valid(const Strongroom__ConsolidatedSeries *series);
/* Returns @series, which may be NULL, after the consolidated backup of @completion. That starts a
 * new series unless it has started where @series required. */
Strongroom__ConsolidatedSeries sr_series_advance(const Strongroom__ConsolidatedSeries *series,
                                                 const Strongroom__BackupComplete *completion);

#endif
