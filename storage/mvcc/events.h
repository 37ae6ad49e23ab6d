/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over the puts and deletes of a store in (revision, sub) order, up to the revision of a
 * view. Recent events come from the memtables, older ones from LMDB.
 *
 * Watches read the history this way. A view is a read snapshot of the store, a memtable holds
 * the versions that are not flushed to LMDB yet, and `sub` is the position of an event within
 * its revision. An iterator belongs to the thread of its view.
 *
 * Reading costs the apply thread nothing, and nothing is queued. A slow reader keeps only its
 * position and resumes there in a later view.
 */
#ifndef SR_STORAGE_MVCC_EVENTS_H
#define SR_STORAGE_MVCC_EVENTS_H

#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/mvcc.h"

/* Selects events by key, before their values are decrypted. A watch on a few keys thus does not
 * pay for decrypting all other values. The price is that excluded events in LMDB are not
 * authenticated, so one with a corrupt name can be skipped without an error. */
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
    /* The current event. Its bytes are valid until the next call. The value is as stored, so it may
     * be compressed or encrypted with its subject's key. Events of hidden subjects and of internal
     * keys are included, so a caller that serves clients must omit them. (A subject is a person,
     * whose records are hidden while an erasure is pending.) */
    struct sr_version version;
    struct sr_bytes key;
    struct sr_bytes value;
    /* Where it was found. The next step continues from this entry, which saves a search. `stored`
     * reads LMDB, and owns the decrypted bytes of an event from there. */
    const struct sr_memtable_entry *entry; /* NULL: not in a memtable */
    struct sr_event_reader stored;
};

/* Starts at (@revision, @sub), limited by @filter if it is not NULL. The view and the filter must
 * stay valid until sr_events_close. @sub lets a reader resume inside a revision, which can have
 * more events than the work of one call allows. The view can serve other reads between the calls,
 * because each step in LMDB seeks its position again. */
void sr_events_open(struct sr_events *events, struct sr_view *view, int64_t revision, uint32_t sub,
                    const struct sr_event_filter *filter);
/* Reads the next event. SR_NOT_FOUND, without @err: no more events; events->revision is then the
 * view's revision + 1, or unchanged if the iterator was opened at a later one. SR_AGAIN: @work is
 * exhausted; resume later at (events->revision, events->sub). Any other error means that the store
 * has failed. Events that the filter excludes also cost work, so a call ends even if none
 * matches. */
int sr_events_next(struct sr_events *events, struct sr_work *work, struct sr_err *err);
/* Wipes and frees the buffers with the decrypted key and value of the last event from LMDB. The
 * view stays open. */
void sr_events_close(struct sr_events *events);

/* Whether @view has all events from @revision on. Compaction removes older ones, but never those
 * in memtables, nor any at the compact revision. Check this for each new view, because the
 * iterator would skip removed events without an error. */
bool sr_events_are_available(const struct sr_view *view, int64_t revision);
/* Whether the memtables of @view have all events from @revision on. */
bool sr_events_are_in_memory(const struct sr_view *view, int64_t revision);

#endif
