/* SPDX-License-Identifier: Apache-2.0
 *
 * Tells which revisions and times a target can be restored to. A restore must be able to keep this
 * promise (storage/backup/plan_clock.c).
 *
 * Revisions are simple: a snapshot, and the changes that follow it without a gap. Times are harder,
 * as they come from the clocks of different members. A restore trusts the time of a snapshot unless
 * earlier changes contradict it. Then it may start with the snapshot before, and it gets stuck if
 * there is a gap between the two. So the catalogue remembers when clocks last contradicted each
 * other.
 */
#include <string.h>

#include "storage/keys/archive_key.h"
#include "storage/state/backup_draft.h"
#include "storage/state/backups.h"

/* ---- Clocks ---- */

/* Synchronized clocks differ by less than this. storage/backup/plan_clock.c uses the same limit. */
#define CLOCKS_DIFFER_MS UINT64_C(2000)

/* When a restore takes the content of @entry to be written, as sr_plan_time does. */
static uint64_t time_of(const Strongroom__OffsiteEntry *entry)
{
    return entry->newest_change_ms > 0 ? entry->newest_change_ms : entry->ended_ms;
}

static bool is_later(uint64_t ms, uint64_t than_ms)
{
    return ms > than_ms + CLOCKS_DIFFER_MS;
}

/* Whether the times of @done contradict earlier backups. Whatever was completed earlier, or holds
 * fewer revisions, must have earlier times. */
static bool contradicts(const struct sr_backup_draft *draft,
                        const Strongroom__OffsiteComplete *done)
{
    const Strongroom__OffsiteRecord *record = &draft->record;
    for (size_t i = 0; i < record->n_chain; i++) {
        const Strongroom__OffsiteChain *chain = draft->chains[i];
        if (chain->kind == SR_ARCHIVE_CHANGES &&
            (is_later(chain->newest_change_ms, done->ended_ms) ||
             (chain->until_revision <= done->until_revision &&
              is_later(chain->newest_change_ms, done->newest_change_ms)))) {
            return true;
        }
    }
    for (size_t i = 0; i < record->n_entry && draft->claim.kind == SR_ARCHIVE_CHANGES; i++) {
        const Strongroom__OffsiteEntry *entry = draft->entries[i];
        bool is_behind = entry->revision >= done->until_revision;
        /* Of level 5, as members of a lower one must come to the same record. */
        bool is_base = entry->newest_change_ms > 0 && entry->revision >= done->since_revision &&
                       entry->revision < done->until_revision;
        if ((is_behind && is_later(done->newest_change_ms, time_of(entry))) ||
            (is_base && is_later(time_of(entry), done->newest_change_ms))) {
            return true;
        }
    }
    return false;
}

/* Without keys, @done comes from a feature level below 4, and there is nothing to compare. */
void sr_backup_compare_clocks(struct sr_backup_draft *draft,
                              const Strongroom__OffsiteComplete *done)
{
    if (done->keys.len > 0 && done->until_revision > draft->record.clocks_revision &&
        contradicts(draft, done)) {
        draft->record.clocks_revision = done->until_revision;
    }
}

/* ---- The window ---- */

/* Whether changes continue @entry without a gap: it lies between the first and the last of them. */
static bool is_followed(const Strongroom__OffsiteChain *changes,
                        const Strongroom__OffsiteEntry *entry)
{
    return changes != NULL && changes->since_revision > 0 &&
           entry->revision >= changes->since_revision && entry->revision <= changes->until_revision;
}

static bool is_of_use(const Strongroom__OffsiteEntry *entry, const char *target)
{
    return strcmp(entry->target, target) == 0 && entry->missing_ms == 0 &&
           (entry->drilled_ms == 0 || entry->proven);
}

/* Whether a restore trusts the time of entry @at. If clocks ever contradicted each other, that
 * takes an earlier snapshot, and no contradiction since then. Otherwise the restore may take the
 * entry for a later one. */
static bool is_dated(const Strongroom__OffsiteRecord *record, size_t at)
{
    const Strongroom__OffsiteEntry *entry = record->entry[at];
    for (size_t i = at; i > 0 && record->clocks_revision > 0; i--) {
        const Strongroom__OffsiteEntry *before = record->entry[i - 1];
        if (strcmp(before->target, entry->target) == 0 && before->missing_ms == 0 &&
            time_of(before) <= time_of(entry)) {
            return record->clocks_revision <= before->revision;
        }
    }
    return record->clocks_revision == 0;
}

/* A restore up to a time starts with the newest snapshot that says an earlier one. So the window
 * has to end before the time of any snapshot behind its last revision. Returns the end, at most
 * @until_ms. */
static uint64_t end_before_others(const Strongroom__OffsiteRecord *record,
                                  const struct sr_backup_window *window, uint64_t until_ms)
{
    for (size_t i = 0; i < record->n_entry; i++) {
        const Strongroom__OffsiteEntry *entry = record->entry[i];
        if (strcmp(entry->target, window->first->target) == 0 &&
            entry->revision > window->until_revision && time_of(entry) <= until_ms) {
            until_ms = time_of(entry) - 1;
        }
    }
    return until_ms;
}

/* Set the times of the window. It starts at the first snapshot if the time of that one is certain.
 * Otherwise it starts at the next one, as the changes between them lead there whatever the clocks
 * said. @changes continue the first snapshot; NULL: there are none. If they go on after the start,
 * but say an earlier time, no time is certain. */
static void set_times(const Strongroom__OffsiteRecord *record, size_t first,
                      const Strongroom__OffsiteChain *changes, struct sr_backup_window *window)
{
    const Strongroom__OffsiteEntry *entry = record->entry[first];
    const Strongroom__OffsiteEntry *start = entry;
    uint64_t from_ms = is_dated(record, first) ? time_of(entry) : 0;
    for (size_t i = first + 1; i < record->n_entry && from_ms == 0 && changes != NULL; i++) {
        const Strongroom__OffsiteEntry *next = record->entry[i];
        if (is_of_use(next, entry->target) && is_followed(changes, next)) {
            start = next;
            from_ms = time_of(next) > time_of(entry) ? time_of(next) : time_of(entry);
        }
    }
    uint64_t until_ms = changes == NULL ? from_ms : changes->newest_change_ms;
    bool ends_there = changes == NULL || changes->until_revision == start->revision;
    if (from_ms > 0 &&
        (!is_later(from_ms, until_ms) || (ends_there && from_ms == time_of(start)))) {
        until_ms = end_before_others(record, window, until_ms > from_ms ? until_ms : from_ms);
        window->from_ms = until_ms < from_ms ? 0 : from_ms;
        window->until_ms = until_ms < from_ms ? 0 : until_ms;
    }
}

bool sr_backup_window(const Strongroom__OffsiteRecord *record, const char *target,
                      struct sr_backup_window *ret)
{
    const Strongroom__OffsiteChain *changes = sr_backup_chain(record, target, SR_ARCHIVE_CHANGES);
    size_t first = record->n_entry;
    bool goes_on = false;
    for (size_t i = 0; i < record->n_entry && !goes_on; i++) {
        if (is_of_use(record->entry[i], target)) {
            first = i;
            goes_on = is_followed(changes, record->entry[i]);
        }
    }
    if (first == record->n_entry) {
        return false;
    }
    const Strongroom__OffsiteEntry *entry = record->entry[first];
    *ret = (struct sr_backup_window){.first = entry, .until_revision = entry->revision};
    if (goes_on) {
        ret->until_revision = changes->until_revision;
    }
    set_times(record, first, goes_on ? changes : NULL, ret);
    return true;
}
