/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which full backups of a target to keep, and how far back incremental ones are useful.
 *
 *   1  keep the newest `last`
 *   2  keep one of each of the newest `daily` days (UTC) that have a backup; the same for months
 *      and years. It is the newest that passed a restore test, or else the newest
 *   3  keep the newest one that passed a restore test
 *   4  incremental backups go back `incremental_days`. Restoring them needs the newest full backup
 *      that is older than that: keep it, and the one after it, which will be needed next
 *   5  keep locked backups up to the catalog's capacity. Beyond it, the oldest leave the catalog
 *      but stay at the target until their locks expire
 *
 * A backup that failed its restore test is kept as long as a good one would be, but does not count
 * in these rules. One that is missing from the target does not count either. It stays in the list
 * for a week, because it may reappear.
 *
 * Backups are dated by the clocks of their members, which may differ, but sequence numbers give the
 * real order. Dates that contradict it are clamped between their neighbors. Backups dated after
 * today do not displace older ones in rule 2.
 *
 * These are pure functions. Times are milliseconds since 1970.
 */
#ifndef SR_NODE_BACKUP_RETENTION_H
#define SR_NODE_BACKUP_RETENTION_H

#include <stdbool.h>
#include <stddef.h>

#include "node/config/backup.h"
#include "proto/backup.pb-c.h"

struct sr_retained {
    uint64_t sequence;
    int64_t revision;
    uint64_t started_ms;
    uint64_t locked_until_ms;
    bool tested;
    bool failed;         /* it failed its restore test */
    uint64_t missing_ms; /* since when it has been missing at the target; 0: it is there */
    uint64_t time_ms;    /* result: started_ms, clamped between its neighbors */
    bool keep;           /* result: keep it */
};

static inline struct sr_retained sr_retained_of(const Strongroom__BackupEntry *entry)
{
    return (struct sr_retained){.sequence = entry->sequence,
                                .revision = entry->revision,
                                .started_ms = entry->started_ms,
                                .locked_until_ms = entry->locked_until_ms,
                                .tested = entry->test_passed,
                                .failed = entry->tested_ms > 0 && !entry->test_passed,
                                .missing_ms = entry->missing_ms};
}

/* Fill in the results in @list, which is sorted by sequence, lowest first. Returns how many need
 * not be kept. */
size_t sr_retention_decide(const struct sr_config_backup *config, struct sr_retained *list,
                           size_t count, uint64_t now_ms);

/* Returns the revision up to which incremental backups may be deleted; 0: none. This is the
 * revision of the full backup that those of the last incremental_days need. It is never beyond the
 * newest full backup that passed a restore test, or beyond the oldest one if none has. Call
 * sr_retention_decide first. */
int64_t sr_retention_incremental_bound(const struct sr_config_backup *config,
                                       const struct sr_retained *list, size_t count,
                                       uint64_t now_ms);

#endif
