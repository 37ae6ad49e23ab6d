/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over events in LMDB and then in the memtables, which cover consecutive revisions. LMDB
 * may overlap them, because a flush can occur between referencing the memtables and opening the
 * transaction, so reading from LMDB stops where the oldest memtable starts.
 */
#include "storage/mvcc/events.h"

#include "base/check.h"
#include "storage/mvcc/store_internal.h"

/* The table that has the events of @revision. NULL: they are in LMDB. */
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
    return revision >= view->state.compact_revision || table_of(view, revision) != NULL;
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

    events->entry = entry;
    if (entry == NULL || entry->version.mod_revision > events->view->visible) {
        const struct sr_view *view = events->view;
        bool is_last = table == view->tables[SR_ACTIVE];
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

/* The same in LMDB. */
static int step_in_lmdb(struct sr_events *events, struct sr_work *work, struct sr_err *err)
{
    struct sr_event_reader *reader = &events->stored;
    int64_t last = stored_until(events->view);
    struct sr_event event;
    int status = sr_event_find(reader, events->revision, events->sub, &event, err);

    if (status == SR_OK && event.version.mod_revision > last) {
        SR_TRY(sr_event_decrypt(reader, &event, err)); /* or corruption could look like the end */
    }
    if (status == SR_NOT_FOUND || (status == SR_OK && event.version.mod_revision > last)) {
        move_to(events, last + 1, 0);
        return SR_AGAIN;
    }
    SR_TRY(status);
    events->key = event.key;
    sr_work_spend_key(work, event.key);
    move_to(events, event.version.mod_revision, event.version.sub + 1);
    if (!is_wanted(events)) {
        return SR_AGAIN;
    }
    SR_TRY(sr_event_decrypt(reader, &event, err));
    events->version = event.version;
    events->value = (struct sr_bytes){reader->plain.data, event.version.value_size};
    return SR_OK;
}

int sr_events_next(struct sr_events *events, struct sr_work *work, struct sr_err *err)
{
    struct sr_view *view = events->view;
    int status = SR_AGAIN;

    if (view->open_status != SR_OK) {
        return sr_view_failed(view, err);
    }
    while (status == SR_AGAIN) {
        const struct sr_memtable *table = table_of(view, events->revision);
        if (events->revision > view->visible) {
            return SR_NOT_FOUND;
        }
        if (work->left == 0) {
            return SR_AGAIN;
        }
        sr_work_spend(work, 1);
        status = table != NULL ? step_in_table(events, table, work)
                               : step_in_lmdb(events, work, &view->err);
    }
    if (status != SR_OK) {
        return sr_view_failed(view, err);
    }
    sr_work_spend_value(work, &events->version);
    return SR_OK;
}
