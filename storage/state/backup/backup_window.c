/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the revisions and times to which a target can be restored. They are those of a full
 * backup and the incremental backups that follow it without a gap.
 */
#include <string.h>

#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backups.h"

/* Whether incremental backups continue @entry without a gap: its revision is within their span. */
static bool has_incrementals(const Strongroom__BackupChain *incremental,
                             const Strongroom__BackupEntry *entry)
{
    return incremental != NULL && incremental->since_revision > 0 &&
           entry->revision >= incremental->since_revision &&
           entry->revision <= incremental->until_revision;
}

static bool is_usable(const Strongroom__BackupEntry *entry, const char *target)
{
    return strcmp(entry->target, target) == 0 && entry->missing_ms == 0 &&
           (entry->tested_ms == 0 || entry->test_passed);
}

bool sr_backup_window(const Strongroom__BackupCatalog *catalog, const char *target,
                      struct sr_backup_window *ret)
{
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    size_t first = catalog->n_entry;
    bool is_continued = false;
    for (size_t i = 0; i < catalog->n_entry && !is_continued; i++) {
        if (is_usable(catalog->entry[i], target)) {
            first = i;
            is_continued = has_incrementals(incremental, catalog->entry[i]);
        }
    }
    if (first == catalog->n_entry) {
        return false;
    }
    const Strongroom__BackupEntry *entry = catalog->entry[first];
    *ret = (struct sr_backup_window){.first = entry,
                                     .until_revision = entry->revision,
                                     .from_ms = entry->newest_change_ms,
                                     .until_ms = entry->newest_change_ms};
    if (is_continued) {
        ret->until_revision = incremental->until_revision;
    }
    if (is_continued && incremental->newest_change_ms > ret->from_ms) {
        ret->until_ms = incremental->newest_change_ms;
    }
    return true;
}
