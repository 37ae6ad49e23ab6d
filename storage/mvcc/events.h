/* SPDX-License-Identifier: Apache-2.0
 *
 * The events of a store in the order in which they happened: every put and every delete, by
 * (revision, sub). They are read through a view, up to its revision. The newest ones come from the
 * memtables, older ones from LMDB.
 *
 * Reading costs the apply thread nothing, and nothing is queued. Whoever is slow keeps only a
 * place, and goes on from there in a later view.
 */
#ifndef SR_STORAGE_MVCC_EVENTS_H
#define SR_STORAGE_MVCC_EVENTS_H

#include "storage/mvcc/event.h"
#include "storage/mvcc/mvcc.h"

struct sr_events {
    struct sr_view *view;
    const struct sr_interval *interval; /* NULL: all keys */
    int64_t revision;                   /* the next event is at (revision, sub) or after */
    uint32_t sub;
    /* The current event. Its bytes are valid until the next call. */
    struct sr_version version;
    struct sr_bytes key;
    struct sr_bytes value;
    /* Where it was found. */
    const struct sr_memtable_entry *entry; /* NULL: not in a memtable */
    struct sr_event_reader stored;
};

/* Begin at (@revision, @sub). With @interval, read only the events of its keys. The view and the
 * bytes of the interval must stay valid until sr_events_close. */
void sr_events_open(struct sr_events *events, struct sr_view *view, int64_t revision, uint32_t sub,
                    const struct sr_interval *interval);
/* The next event. SR_NOT_FOUND, without @err: the view has no more. Then events->revision is the
 * one after the view's. SR_AGAIN: no work is left. Go on later, at (events->revision, events->sub).
 * Anything else: the store has failed. */
int sr_events_next(struct sr_events *events, struct sr_work *work, struct sr_err *err);
void sr_events_close(struct sr_events *events); /* before its view */

/* Whether @view has all events from @revision on. Compaction removes older ones, but never those in
 * memtables, nor any at the compact revision. */
bool sr_events_are_available(const struct sr_view *view, int64_t revision);

#endif
