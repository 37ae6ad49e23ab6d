/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over the puts and deletes (events) that a read view sees, in revision order. Three
 * sources cover consecutive revisions: LMDB, the frozen memtable that is being flushed, and the
 * active memtable. A memtable has the events after its revision `after`.
 *
 * LMDB may overlap the memtables, because a flush can commit after the view has referenced them
 * and before it begins its transaction. Reading from LMDB therefore stops where the oldest
 * memtable starts. Beyond that point, LMDB could even have revisions that are newer than the
 * view.
 *
 * The position always names the next event to examine, so that a caller can stop after any step
 * and resume in another view.
 */
#include "storage/mvcc/events.h"

#include "base/check.h"
#include "storage/mvcc/store_internal.h"

/* The table that has the events of @revision. NULL: they are in LMDB. Only the start of a table is
 * tested, so the active table, which is newer, must come first. */
static const struct sr_memtable *table_of(const struct sr_view *view, int64_t revision)
{
    for (int i = SR_ACTIVE; i <= SR_FROZEN; i++) {
        if (view->tables[i] != NULL && revision > view->tables[i]->after) {
            return view->tables[i];
        }
    }
    return NULL;
}

/* The last revision whose events are only in LMDB. */
static int64_t stored_until(const struct sr_view *view)
{
    const struct sr_memtable *frozen = view->tables[SR_FROZEN];

    return frozen != NULL ? frozen->after : view->tables[SR_ACTIVE]->after;
}

bool sr_events_are_available(const struct sr_view *view, int64_t revision)
{
    /* Compaction removes versions only from LMDB, so a memtable is always complete. Compaction also
     * keeps the events at exactly the compact revision. */
    return revision >= view->state.compact_revision || table_of(view, revision) != NULL;
}

bool sr_events_are_in_memory(const struct sr_view *view, int64_t revision)
{
    return revision > view->visible || table_of(view, revision) != NULL;
}

static bool is_in_interval(const void *interval, struct sr_bytes key)
{
    return sr_interval_contains(interval, key);
}

struct sr_event_filter sr_event_filter_of(const struct sr_interval *interval)
{
    return (struct sr_event_filter){is_in_interval, interval};
}

void sr_events_open(struct sr_events *events, struct sr_view *view, int64_t revision, uint32_t sub,
                    const struct sr_event_filter *filter)
{
    sr_check(sr_view_is_open(view));
    *events = (struct sr_events){.view = view, .filter = filter, .revision = revision, .sub = sub};
    events->stored.decryptor = &view->decryptor;
    /* The view's other reads move this cursor too. That is safe, because each step seeks its
     * position again. */
    events->stored.cursor = view->log;
}

void sr_events_close(struct sr_events *events)
{
    sr_event_reader_close(&events->stored);
}

static void move_to(struct sr_events *events, int64_t revision, uint32_t sub)
{
    events->revision = revision;
    events->sub = sub;
}

static bool is_wanted(const struct sr_events *events)
{
    return events->filter == NULL || events->filter->wants(events->filter->arg, events->key);
}

/* Advances one step in @table. SR_AGAIN: the event is filtered out, or the table is exhausted. */
static int step_in_table(struct sr_events *events, const struct sr_memtable *table,
                         struct sr_work *work)
{
    const struct sr_memtable_entry *entry =
        events->entry != NULL ? sr_memtable_log_next(events->entry)
                              : sr_memtable_log(table, events->revision, events->sub);

    /* Keeping the entry saves the next step a search. */
    events->entry = entry;
    /* The apply thread keeps adding to the active table. Later entries may belong to a revision
     * that is not complete yet, so they count as the end. */
    if (entry == NULL || entry->version.mod_revision > events->view->visible) {
        const struct sr_view *view = events->view;
        bool is_last = table == view->tables[SR_ACTIVE];
        /* Continue after the last revision that this table covers, whether or not that has an
         * event. Otherwise the next step would select the same table again. */
        move_to(events, (is_last ? view->visible : view->tables[SR_ACTIVE]->after) + 1, 0);
        events->entry = NULL;
        return SR_AGAIN;
    }
    events->version = entry->version;
    events->key = sr_memtable_key(entry);
    sr_work_spend_key(work, events->key);
    events->value = sr_memtable_value(entry);
    move_to(events, entry->version.mod_revision, entry->version.sub + 1);
    return is_wanted(events) ? SR_OK : SR_AGAIN;
}

/* Advances one step in LMDB. SR_AGAIN: the event is filtered out, or LMDB has no more. */
static int step_in_lmdb(struct sr_events *events, struct sr_work *work, struct sr_err *err)
{
    struct sr_event_reader *reader = &events->stored;
    int64_t last = stored_until(events->view);
    struct sr_event event;
    int status = sr_event_find(reader, events->revision, events->sub, &event, err);

    if (status == SR_OK && event.version.mod_revision > last) {
        /* The revision is not authenticated until the record is decrypted. A corrupt one could
         * look like the end, and the remaining events would be skipped. */
        SR_TRY(sr_event_decrypt(reader, &event, err));
    }
    if (status == SR_NOT_FOUND || (status == SR_OK && event.version.mod_revision > last)) {
        move_to(events, last + 1, 0);
        return SR_AGAIN;
    }
    SR_TRY(status);
    events->key = event.key;
    sr_work_spend_key(work, event.key);
    move_to(events, event.version.mod_revision, event.version.sub + 1);
    /* The filter comes first, so that the values of other keys are not decrypted. The price is
     * that the name of an excluded event is never authenticated. About one in 256 corrupt names
     * still has a valid encoding, and its event is then skipped until the scrub, or a read of that
     * version, fails the store. Snapshots and backups authenticate every event. */
    if (!is_wanted(events)) {
        return SR_AGAIN;
    }
    SR_TRY(sr_event_decrypt(reader, &event, err));
    events->version = event.version;
    events->value = event.value;
    return SR_OK;
}

int sr_events_next(struct sr_events *events, struct sr_work *work, struct sr_err *err)
{
    struct sr_view *view = events->view;
    int status = SR_AGAIN;

    /* sr_writer_view cannot return an error, so its failure to open is reported by the reads. */
    if (view->open_status != SR_OK) {
        return sr_view_failed(view, err);
    }
    while (status == SR_AGAIN) {
        const struct sr_memtable *table = table_of(view, events->revision);
        /* This precedes the test of the budget, so that a reader that has caught up learns so
         * even if its last event has used up the work. */
        if (events->revision > view->visible) {
            return SR_NOT_FOUND;
        }
        if (work->left == 0) {
            return SR_AGAIN;
        }
        /* Every step is charged, or a filter that matches nothing would read the whole history
         * in one call. */
        sr_work_spend(work, 1);
        status = table != NULL ? step_in_table(events, table, work)
                               : step_in_lmdb(events, work, &view->err);
    }
    /* Corruption or an I/O error concerns more than this reader, so it is reported to the store
     * too. The position may already be past the bad event, so the caller must not resume. */
    if (status != SR_OK) {
        return sr_view_failed(view, err);
    }
    /* Only a returned event is charged for its value, because the values of excluded events are not
     * read. */
    sr_work_spend_value(work, &events->version);
    return SR_OK;
}
