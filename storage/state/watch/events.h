/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over the puts and deletes of a store in order, and packs them for watchers.
 *
 * An iterator reads through one view, up to its revision. A reader that needs more, or is slow,
 * keeps only a position and resumes there in a later view, so watchers cost the apply thread
 * nothing.
 */
#ifndef SR_STORAGE_STATE_WATCH_EVENTS_H
#define SR_STORAGE_STATE_WATCH_EVENTS_H

#include "storage/mvcc/events.h"
#include "storage/mvcc/interval.h"
#include "storage/mvcc/view.h"

/* A node's watch metrics. Any thread. */
struct sr_watch_metrics {
    struct sr_gauge streams;
    struct sr_gauge watchers;
    struct sr_gauge key_bytes; /* of their keys and range ends */
    struct sr_gauge slow;      /* of these, those that are not in sync */
    struct sr_counter events;
    struct sr_counter history_batches; /* read for watchers that are not in sync */
    struct sr_counter canceled; /* watchers that the node canceled, mostly after a compaction */
};

struct sr_event_iter;

/* Where an iterator resumes: at the first event at or after (revision, sub). */
struct sr_event_position {
    int64_t revision;
    uint32_t sub;                      /* 0: at the beginning of the revision */
} __attribute__((packed, aligned(4))); /* each watcher has one */

/* One put or delete. */
struct sr_watch_event {
    int64_t revision;
    uint64_t time_ms;    /* the commit time of that revision, since 1970 */
    struct sr_bytes key; /* valid until the next call */
    bool is_delete;
};

/* Whether @view has all events from @revision on. If not, they have been compacted. */
bool sr_event_iter_is_available(const struct sr_view *view, int64_t revision);

/* Read from @position on; with @filter, only the events that it wants. The view and
 * the filter must stay valid until sr_event_iter_close. */
struct sr_event_iter *sr_event_iter_open(struct sr_view *view, struct sr_event_position position,
                                         const struct sr_event_filter *filter);
void sr_event_iter_close(struct sr_event_iter *iter); /* before its view; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_event_iter_close, struct sr_event_iter *);

/* Reads the next event. *work is charged for the events examined and the KiB of values read,
 * including previous values that were packed since the last call. SR_AGAIN: *work is exhausted.
 * SR_NOT_FOUND: the view has no more events. Any other error means that the store has failed. */
int sr_event_iter_next(struct sr_event_iter *iter, size_t *work, struct sr_watch_event *ret,
                       struct sr_err *err);
/* Returns where to resume: after the current event, or after the last one examined. */
struct sr_event_position sr_event_position(const struct sr_event_iter *iter);

/* Append the current event to @buf, as field 11 of a WatchResponse. With @with_previous, it has the
 * version that the event replaced, if there was one and it has not been compacted. */
int sr_event_iter_pack(struct sr_event_iter *iter, struct sr_buf *buf, bool with_previous,
                       struct sr_err *err);

#endif
