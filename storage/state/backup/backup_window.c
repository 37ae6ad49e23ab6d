/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the revisions and times to which a target can be restored. A restore must be able to
 * reach all of them (storage/backup/restore/plan_clock.c).
 *
 * The revisions are those of a full backup and the incremental backups that follow it without a
 * gap. Times are harder, because they come from the clocks of different members. A restore trusts
 * the time of a full backup unless earlier incremental backups contradict it. It may then start
 * from the previous full backup, and fails if there is a gap between the two. The catalog therefore
 * records the last clock conflict.
 */
#include <string.h>

#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/backups.h"

/* ---- Clocks ---- */

/* Synchronized clocks differ by less than this. storage/backup/restore/plan_clock.c uses the same
 * limit. */
#define CLOCK_SKEW_MAX_MS UINT64_C(2000)

/* Returns the time that a restore assumes for the content of @entry, as sr_plan_time does. */
static uint64_t time_of(const Strongroom__BackupEntry *entry)
{
    return entry->newest_change_ms > 0 ? entry->newest_change_ms : entry->finished_ms;
}

static bool is_later(uint64_t ms, uint64_t than_ms)
{
    return ms > than_ms + CLOCK_SKEW_MAX_MS;
}

/* Whether the times of @completion contradict earlier backups. Whatever was completed earlier, or
 * holds fewer revisions, must have earlier times. */
static bool has_clock_conflict(const Strongroom__BackupCatalog *catalog, uint32_t kind,
                               const Strongroom__BackupComplete *completion)
{
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_INCREMENTAL &&
            (is_later(chain->newest_change_ms, completion->finished_ms) ||
             (chain->until_revision <= completion->until_revision &&
              is_later(chain->newest_change_ms, completion->newest_change_ms)))) {
            return true;
        }
    }
    for (size_t i = 0; i < catalog->n_entry && kind == SR_ARCHIVE_INCREMENTAL; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        bool includes_it = entry->revision >= completion->until_revision;
        bool is_base = entry->newest_change_ms > 0 &&
                       entry->revision >= completion->since_revision &&
                       entry->revision < completion->until_revision;
        if ((includes_it && is_later(completion->newest_change_ms, time_of(entry))) ||
            (is_base && is_later(time_of(entry), completion->newest_change_ms))) {
            return true;
        }
    }
    return false;
}

void sr_backup_compare_clocks(Strongroom__BackupCatalog *catalog, uint32_t kind,
                              const Strongroom__BackupComplete *completion)
{
    if (completion->until_revision > catalog->clock_conflict_revision &&
        has_clock_conflict(catalog, kind, completion)) {
        catalog->clock_conflict_revision = completion->until_revision;
    }
}

/* ---- The window ---- */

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

/* Whether a restore trusts the time of entry @at. If there ever was a clock conflict, that requires
 * an earlier full backup with no conflict since. Otherwise the restore may mistake the entry for a
 * later one. */
static bool has_reliable_time(const Strongroom__BackupCatalog *catalog, size_t at)
{
    const Strongroom__BackupEntry *entry = catalog->entry[at];
    for (size_t i = at; i > 0 && catalog->clock_conflict_revision > 0; i--) {
        const Strongroom__BackupEntry *before = catalog->entry[i - 1];
        if (strcmp(before->target, entry->target) == 0 && before->missing_ms == 0 &&
            time_of(before) <= time_of(entry)) {
            return catalog->clock_conflict_revision <= before->revision;
        }
    }
    return catalog->clock_conflict_revision == 0;
}

/* Returns the end of the window, at most @until_ms. A restore to a time starts from the newest full
 * backup with an earlier time, so the window must end before the time of any full backup beyond its
 * last revision. */
static uint64_t clamp_end_time(const Strongroom__BackupCatalog *catalog,
                               const struct sr_backup_window *window, uint64_t until_ms)
{
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, window->first->target) == 0 &&
            entry->revision > window->until_revision && time_of(entry) <= until_ms) {
            until_ms = time_of(entry) - 1;
        }
    }
    return until_ms;
}

/* Sets the times of the window. It starts at the first full backup if that one's time is reliable,
 * and otherwise at the next, which the incremental backups reach regardless of the clocks.
 * @incremental continues the first full backup, or is NULL. If it extends past the start but has an
 * earlier time, no time is reliable. */
static void set_times(const Strongroom__BackupCatalog *catalog, size_t first,
                      const Strongroom__BackupChain *incremental, struct sr_backup_window *window)
{
    const Strongroom__BackupEntry *entry = catalog->entry[first];
    const Strongroom__BackupEntry *start = entry;
    uint64_t from_ms = has_reliable_time(catalog, first) ? time_of(entry) : 0;
    for (size_t i = first + 1; i < catalog->n_entry && from_ms == 0 && incremental != NULL; i++) {
        const Strongroom__BackupEntry *next = catalog->entry[i];
        if (is_usable(next, entry->target) && has_incrementals(incremental, next)) {
            start = next;
            from_ms = time_of(next) > time_of(entry) ? time_of(next) : time_of(entry);
        }
    }
    uint64_t until_ms = incremental == NULL ? from_ms : incremental->newest_change_ms;
    bool ends_at_start = incremental == NULL || incremental->until_revision == start->revision;
    if (from_ms > 0 &&
        (!is_later(from_ms, until_ms) || (ends_at_start && from_ms == time_of(start)))) {
        until_ms = clamp_end_time(catalog, window, until_ms > from_ms ? until_ms : from_ms);
        window->from_ms = until_ms < from_ms ? 0 : from_ms;
        window->until_ms = until_ms < from_ms ? 0 : until_ms;
    }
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
    *ret = (struct sr_backup_window){.first = entry, .until_revision = entry->revision};
    if (is_continued) {
        ret->until_revision = incremental->until_revision;
    }
    set_times(catalog, first, is_continued ? incremental : NULL, ret);
    return true;
}
