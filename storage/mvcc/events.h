/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over the puts and deletes of a store in (revision, sub) order, up to the revision of a
 * view. Recent events come from the memtables, older ones from LMDB.
 *
 * Reading costs the apply thread nothing, and nothing is queued. A slow reader keeps only its
 * position and resumes there in a later view.
 */
#ifndef SR_STORAGE_MVCC_EVENTS_H
#define SR_STORAGE_MVCC_EVENTS_H

#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/mvcc.h"

/* Selects events by key, before their values are decrypted. */
struct sr_event_filter {
    bool (*wants)(const void *arg, struct sr_bytes key);
    const void *arg;
};

/* Returns a filter for the keys in @interval, which it borrows. */
struct sr_event_filter sr_event_filter_of(const struct sr_interval *interval);

struct sr_events {
    struct sr_view *view;
    const struct sr_event_filter *filter; /* NULL: all keys */
    int64_t revision;                     /* the next event is at (revision, sub) or after */
    uint32_t sub;
    /* The current event. Its bytes are valid until the next call. */
    struct sr_version version;
    struct sr_bytes key;
    struct sr_bytes value;
    /* Where it was found. */
    const struct sr_memtable_entry *entry; /* NULL: not in a memtable */
    struct sr_event_reader stored;
};

/* Starts at (@revision, @sub), limited by @filter if it is not NULL. The view and the
 * filter must stay valid until sr_events_close. */
void sr_events_open(struct sr_events *events, struct sr_view *view, int64_t revision, uint32_t sub,
                    const struct sr_event_filter *filter);
/* Reads the next event. SR_NOT_FOUND, without @err: no more events; events->revision is then the
 * view's revision + 1. SR_AGAIN: @work is exhausted; resume later at (events->revision,
 * events->sub). Any other error means that the store has failed. */
int sr_events_next(struct sr_events *events, struct sr_work *work, struct sr_err *err);
void sr_events_close(struct sr_events *events); /* before its view */

/* Whether @view has all events from @revision on. Compaction removes older ones, but never those in
 * memtables, nor any at the compact revision. */
bool sr_events_are_available(const struct sr_view *view, int64_t revision);

#endif
