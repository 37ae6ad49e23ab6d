/* SPDX-License-Identifier: Apache-2.0
 *
 * Iterates over the puts and deletes of a store in order, and packs them for watchers.
 *
 * An iterator reads through one view, up to its revision. A reader that needs more, or is slow,
 * keeps only a position and resumes there in a later view, so watchers cost the apply thread
 * nothing.
 *
 * A view is a snapshot of the store, and the iterator belongs to its thread. Watchers must not get
 * a value that a read would not return. So the events of internal keys are omitted, as are the puts
 * of a person who is erased or waits for that. The request for such an erasure appears as deletes,
 * so that watchers drop their copies, and its cancellation as puts. Purged puts are omitted. So is
 * a put that cannot be decrypted, since an error would keep every watcher from passing it.
 */
#ifndef SR_STORAGE_STATE_WATCH_EVENTS_H
#define SR_STORAGE_STATE_WATCH_EVENTS_H

#include "storage/mvcc/events.h"
#include "storage/mvcc/interval.h"
#include "storage/mvcc/view.h"

/* A node's watch metrics. Any thread. The API also enforces the node's limits with `watchers` and
 * `key_bytes`, because they are the totals of all client loops. */
struct sr_watch_metrics {
    struct sr_gauge streams;
    struct sr_gauge watchers;
    struct sr_gauge key_bytes; /* of their keys and range ends */
    struct sr_gauge slow;      /* watchers that are behind, and must read history */
    struct sr_counter events;
    struct sr_counter history_batches; /* read for those watchers */
    struct sr_counter canceled; /* watchers that the node canceled, mostly after a compaction */
};

struct sr_event_iter;

/* Where an iterator resumes: at the first event at or after (revision, sub). `sub` numbers the
 * events of one revision, so a batch can end within a large transaction. The struct is packed to
 * save its padding in every watcher. */
struct sr_event_position {
    int64_t revision;
    uint32_t sub; /* 0: at the beginning of the revision */
} __attribute__((packed, aligned(4)));

/* One put or delete, with what is needed to find its watchers. Most events have none, so the value
 * is decompressed only by sr_event_iter_pack. is_delete serves the watchers that want only puts or
 * only deletes. The export of lost writes uses time_ms. */
struct sr_watch_event {
    int64_t revision;
    uint64_t time_ms;    /* the commit time of that revision, since 1970 */
    struct sr_bytes key; /* valid until the next call */
    bool is_delete;
    bool is_of_marker; /* no client has written it: its subject was hidden or restored */
};

/* Whether @view has all events from @revision on. If not, they have been compacted. Check this for
 * each new view, or a watcher would silently miss events. */
bool sr_event_iter_is_available(const struct sr_view *view, int64_t revision);

/* Opens an iterator at @position. With @filter, it returns only the events that the filter wants,
 * and saves reading the values of the others. The view and the filter must stay valid until
 * sr_event_iter_close. */
struct sr_event_iter *sr_event_iter_open(struct sr_view *view, struct sr_event_position position,
                                         const struct sr_event_filter *filter);
/* Declares that the filter wants only @keys, which the iterator borrows. It then need not examine
 * the other records of a hidden or restored subject. */
void sr_event_iter_limit(struct sr_event_iter *iter, const struct sr_interval *keys);
void sr_event_iter_close(struct sr_event_iter *iter); /* before its view; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_event_iter_close, struct sr_event_iter *);

/* Reads the next event. *work is charged for the events examined and the KiB of values read,
 * including previous values that were packed since the last call. SR_AGAIN: *work is exhausted.
 * SR_NOT_FOUND: the view has no more events. Any other error means that the store has failed. The
 * budget keeps a watcher that is far behind from blocking the other clients of its thread. */
int sr_event_iter_next(struct sr_event_iter *iter, size_t *work, struct sr_watch_event *ret,
                       struct sr_err *err);
/* Returns where to resume: after the current event, or after the last one examined. So a batch
 * makes progress even if it has omitted all of its events. */
struct sr_event_position sr_event_position(const struct sr_event_iter *iter);
/* The events of a hidden or restored subject all come from one marker, and so have one position.
 * Among them, this returns the first key that is not examined yet, which is valid until the next
 * call. Otherwise it is empty. A caller that resumes at the position needs this key too, or it
 * would skip the rest of the subject. */
struct sr_bytes sr_event_iter_next_key(const struct sr_event_iter *iter);
/* Makes an iterator that was just opened resume at such a key, which it copies. It ignores an empty
 * key, and any key if its position is the beginning of a revision. */
void sr_event_iter_resume(struct sr_event_iter *iter, struct sr_bytes next_key);

/* Appends the current event to @buf, as an event of a WatchResponse. With @with_previous, it has
 * the version that the event replaced, if that can still be read. Appends nothing after an error,
 * or if the value cannot be decompressed. The latter returns SR_OK, so that watchers can pass the
 * event. Check whether @buf has grown, because a client takes a response without events for a
 * progress notification. An event may be packed repeatedly, for watchers that differ in
 * @with_previous. */
int sr_event_iter_pack(struct sr_event_iter *iter, struct sr_buf *buf, bool with_previous,
                       struct sr_err *err);

#endif
