/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the revisions and times to which a target can be restored. They are those of a full
 * backup and the incremental backups that follow it without a gap.
 *
 * The window starts at the oldest usable full backup that the incremental backups continue, which
 * makes it as long as possible. If they continue none, it is the single point of the newest usable
 * full backup. The result comes from the catalog alone, and the target is not contacted.
 *
 * The window only informs operators, in the backup status, and no restore depends on it. Backups
 * outside it may be restorable too: those before a gap, and a full backup that is ahead of the
 * incremental ones. Rotations of the backup secret do not shorten it, because a restore decrypts
 * with a recovery key.
 */
#include <string.h>

#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backups.h"

/* Whether incremental backups continue @entry without a gap: its revision is within their span. A
 * since_revision of 0 means that the span is unknown, and not that it starts at the beginning.
 * Before the span, the changes that follow @entry are lost or pruned. After it, the incremental
 * backups have nothing to add. */
static bool has_incrementals(const Strongroom__BackupChain *incremental,
                             const Strongroom__BackupEntry *entry)
{
    if (incremental == NULL || incremental->since_revision == 0) {
        return false;
    }
    /* A lost backup with only changes of access has the revision of the full backup before it. Only
     * the log index shows that the gap follows that full backup. */
    bool precedes_loss =
        entry->revision == incremental->since_revision && entry->index < incremental->lost_index;
    return !precedes_loss && entry->revision >= incremental->since_revision &&
           entry->revision <= incremental->until_revision;
}

/* Whether @entry is a full backup at @target that is not known to be missing or corrupt. One that
 * has not had a restore test yet (tested_ms is 0) counts as usable. A test follows its backup with
 * a delay, and a restore does not require one. */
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
    /* A target's entries are sorted oldest first, so without a match, the loop ends at the
     * newest. */
    for (size_t i = 0; i < catalog->n_entry && !is_continued; i++) {
        if (is_usable(catalog->entry[i], target)) {
            first = i;
            is_continued = has_incrementals(incremental, catalog->entry[i]);
        }
    }
    /* Incremental backups have only changes, and restore nothing without a full backup. */
    if (first == catalog->n_entry) {
        return false;
    }
    const Strongroom__BackupEntry *entry = catalog->entry[first];
    /* The times are those of the last changes, and not of the uploads, because a restore to a time
     * selects revisions by their commit times. */
    *ret = (struct sr_backup_window){.first = entry,
                                     .until_revision = entry->revision,
                                     .from_ms = entry->newest_change_ms,
                                     .until_ms = entry->newest_change_ms};
    if (is_continued) {
        ret->until_revision = incremental->until_revision;
    }
    /* An incremental backup has the time 0 if the commit time of its last revision is unknown. The
     * window must not end before it starts. */
    if (is_continued && incremental->newest_change_ms > ret->from_ms) {
        ret->until_ms = incremental->newest_change_ms;
    }
    /* A full backup of an empty store has the time of its start. It has ended the window until the
     * first incremental backup, which must not move that end backward. */
    for (size_t i = first + 1; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *later = catalog->entry[i];
        if (is_usable(later, target) && has_incrementals(incremental, later) &&
            later->newest_change_ms > ret->until_ms) {
            ret->until_ms = later->newest_change_ms;
        }
    }
    return true;
}
