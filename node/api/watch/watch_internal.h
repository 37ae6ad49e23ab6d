/* SPDX-License-Identifier: Apache-2.0
 *
 * The watchers of one client event loop.
 *
 *   create ──► unsynced ── reads history to the current revision ──► live ──► canceled
 *                 ▲                                                   │
 *                 └── client can receive ── waiting ◄── slow client ──┘
 *
 * One reader delivers new events to all live watchers (watch_live.c). Unsynced watchers read the
 * history in groups (watch_group.c), and very large revisions alone (watch_history.c). No events
 * are queued: a watcher is only a position in the history, so a slow one uses no memory and delays
 * no other.
 *
 * The loop reads only events that are in memory. A read thread reads the others, one batch at a
 * time (watch_catch_up.c).
 */
#ifndef SR_NODE_API_WATCH_WATCH_INTERNAL_H
#define SR_NODE_API_WATCH_WATCH_INTERNAL_H

#include "node/api/core/shares.h"
#include "node/api/watch/watch_index.h"
#include "proto/watch.pb-c.h"
#include "storage/state/watch/events.h"

/* All watchers of one call. */
struct watch_stream {
    struct api_stream stream;
    struct sr_list all;      /* in watches.streams */
    struct sr_list blocked;  /* in watches.blocked, while is_full */
    struct sr_list watchers; /* watcher.stream_link */
    struct sr_list waiting;  /* watcher.link of those that wait for the client */
    bool is_full;            /* a send failed, and there is no space yet */
    bool is_paused;          /* its identity exceeded its share at the last tick */
    bool has_deferred;       /* a request is deferred */
    bool is_half_closed;
    bool has_canceled; /* it has canceled or rejected a watcher */
    uint64_t idle_ns;  /* since when the stream has been finished, or 0 */
    /* Has sent part of a revision. Nothing else may be sent before the rest. */
    const struct watcher *fragmenting;
    int64_t next_id;
    int64_t paused_debt_ns; /* the loop time of its identity when it was paused */
    uint64_t progress_ns;   /* when the next progress notification is due */
    int64_t compacted;      /* the compact revision that progress was last sent for */

    /* Authorization and auditing. */
    bool was_admitted;        /* a watcher was permitted, or the call's user was identified */
    enum sr_api_error denied; /* the next tick fails the stream with this */
    bool is_caught_up;        /* this node has caught up since the deferred request arrived */
    bool is_recorded;         /* that request has been audited */
    uint64_t audit_epoch;     /* of the policy that its watchers were checked against */
    struct sr_buf first;      /* the first request, packed, while it is deferred */
};

enum watcher_state {
    WATCHER_LIVE,     /* in set.live */
    WATCHER_UNSYNCED, /* in watches.unsynced, on_disk, or stalled, or in a batch */
    WATCHER_WAITING,  /* in stream.waiting */
    WATCHER_ABORTED   /* canceled by the server; its ID stays in use until the client cancels it */
};

struct watcher {
    struct sr_hashmap_item by_id;
    struct sr_list stream_link;
    struct sr_list link;
    struct watch_stream *stream;
    struct watch_set *set;
    int64_t id;
    /* Completes `position` while that is within a subject (sr_event_iter_next_key); otherwise NULL.
     * Only a watcher that reads alone has one. */
    struct sr_buf *next_key;
    struct sr_event_position position; /* all earlier events have been sent */
    uint32_t last_match : 22;          /* watch_live.c, while it delivers a revision */
    enum watcher_state state : 2;
    bool is_future : 1;   /* position is a start revision that the store may not have reached */
    bool reads_alone : 1; /* the revision at position is too large for a group */
    bool with_previous : 1;
    bool fragments : 1;
    bool progress_notify : 1;
    bool was_idle : 1; /* no event since the last progress interval */
    bool no_puts : 1;
    bool no_deletes : 1;
};

/* An event of the revision that is being delivered, packed in watches.packed. */
struct watch_event {
    size_t plain;
    size_t plain_size;
    size_t previous; /* the same with prev_kv */
    size_t previous_size;
};

struct watch_match {
    struct watcher *watcher;
    uint32_t event;
    uint32_t next; /* the watcher's next match, counted from 1; 0: this is the last */
    bool is_first;
};

/* One batch of history, as the first field of a struct of its kind. It has copies of what it needs
 * of its watchers, because those can be canceled while a thread reads it. */
struct watch_batch {
    struct api_read_task task;
    const struct watch_batch_kind *kind;
    /* Only for the loop: watcher.link of its watchers. Any change of state removes one. */
    struct sr_list watchers;
    int64_t revision;  /* the oldest position of those */
    bool is_compacted; /* that was compacted before the batch could be read */
    int status;        /* of kind->read */
    struct sr_err err;
};

struct watch_batch_kind {
    /* Any thread. An error means that the store has failed. */
    int (*read)(struct watch_batch *batch, struct sr_view *view, struct sr_err *err);
    /* Sends the events to the remaining watchers, and removes those that advance or wait. The
     * current view, which may be newer than that of `read`, has @view_revision. */
    void (*deliver)(struct watch_batch *batch, int64_t view_revision);
    void (*charge)(const struct watch_batch *batch); /* calls api_add_work for all its watchers */
    void (*free)(struct watch_batch *batch);
};

#define WATCH_REJECTION_MAX 128

struct api_watches {
    struct sr_api *api;
    struct watch_index index;
    struct sr_hashmap by_id;
    struct sr_list streams;
    struct sr_list blocked;
    struct sr_list unsynced;
    struct sr_list on_disk;    /* unsynced, and waiting for a read thread */
    struct watch_batch *batch; /* the one of a read thread; NULL: none */
    struct sr_list stalled;    /* unsynced, and waiting for long_read to finish */
    bool starts_at_oldest;     /* alternates: see watch_group.c */
    uint64_t term;             /* for the headers of this iteration */
    uint64_t access_updates;   /* sr_access_updates when the watchers were last checked */
    char rejection[WATCH_REJECTION_MAX];

    /* The reader for live watchers. */
    size_t live_count;
    struct sr_event_position next; /* all earlier events have been delivered */
    struct sr_buf next_key;        /* completes `next` within a subject */
    bool is_long;                  /* the revision at next is too large to be delivered live */
    struct sr_store_notifier notifier;
    bool notifier_armed; /* it is armed, or its message is in flight */
    bool has_new_events;
    struct sr_buf packed;
    struct watch_event *events; /* of one revision */
    size_t event_count;
    struct watch_match *matches; /* likewise */
    size_t match_count;
    size_t match_capacity;

    /* The one watcher that is reading a revision larger than a batch. */
    struct {
        const struct watcher *watcher; /* NULL: none */
        struct sr_buf body;
        size_t events; /* in the body */
        struct sr_event_position next;
        struct sr_buf next_key;
    } long_read;
};

static inline struct api_identity *watcher_identity(const struct watcher *watcher)
{
    return watcher->stream->stream.call->identity;
}

/* ---- watcher.c ---- */

/* Returns NULL if @stream has no watcher with this ID. */
struct watcher *watcher_find(const struct api_watches *watches, const struct watch_stream *stream,
                             int64_t id);
/* Adds a watcher to @stream. @id must be unused. @published is the revision in the creation
 * response. */
void watcher_add(struct api_watches *watches, struct watch_stream *stream, int64_t id,
                 const Etcdserverpb__WatchCreateRequest *request,
                 const struct sr_interval *interval, int64_t published);
void watcher_free(struct api_watches *watches, struct watcher *watcher);

/* Removes @watcher from the list of its current state. */
void watcher_unlink(struct api_watches *watches, struct watcher *watcher);
/* Makes @watcher read the history from its position. */
void watcher_set_unsynced(struct api_watches *watches, struct watcher *watcher);
/* Moves the unsynced @watcher out of the queue, until long_read finishes. */
void watcher_stall(struct api_watches *watches, struct watcher *watcher);
/* Marks @watcher as caught up: it has received everything up to @revision, that of the current
 * view. */
void watcher_set_live(struct api_watches *watches, struct watcher *watcher, int64_t revision);
/* Cancels @watcher. After a compaction, there is a @compact_revision and no @reason, as in etcd. */
void watcher_abort(struct api_watches *watches, struct watcher *watcher, int64_t compact_revision,
                   const char *reason);

/* Whether messages of @watcher, or of the stream itself if NULL, must wait. */
bool watch_is_blocked(const struct watch_stream *stream, const struct watcher *watcher);
/* Sends packed @events as one message. False: the client cannot receive it yet. */
bool watch_send_events(struct api_watches *watches, struct watcher *watcher, int64_t revision,
                       struct sr_buf *events, bool is_fragment);
/* Like watch_send_events, for @response, with @revision in its header. */
bool watch_send(struct api_watches *watches, struct watch_stream *stream, int64_t revision,
                Etcdserverpb__WatchResponse *response);
/* Blocks @stream after a failed send, or when there is no memory for a message. */
void watch_block(struct api_watches *watches, struct watch_stream *stream);
/* Resumes the watchers and requests of @stream if there is space again. */
void watch_unblock(struct api_watches *watches, struct watch_stream *stream);

/* Discards the partial revision that @watcher is reading, if any. */
void watch_history_discard(struct api_watches *watches, const struct watcher *watcher);

/* ---- watch_live.c ---- */

/* Delivers new events to live watchers, until @deadline_ns. */
void watch_live_read(struct api_watches *watches, struct sr_view *view, uint64_t deadline_ns);
/* Makes the live watchers of @stream unsynced. Not during watch_live_read. */
void watch_live_leave(struct api_watches *watches, struct watch_stream *stream);
/* All live watchers have received everything up to this revision. */
static inline int64_t watch_live_revision(const struct api_watches *watches)
{
    return watches->next.revision - 1;
}

/* Whether @watcher has been sent everything up to @revision, and wants events from there on. */
static inline bool watcher_is_synced(const struct watcher *watcher, int64_t revision)
{
    return watcher->state == WATCHER_LIVE &&
           watcher->position.revision <= revision + !watcher->is_future;
}

/* ---- watch_catch_up.c ---- */

/* Whether watch_catch_up has anything to do. */
bool watch_catch_up_is_due(const struct api_watches *watches);
/* Reads and delivers history for unsynced watchers, until @deadline_ns, and charges the time. They
 * must have been authorized after @view was opened. */
void watch_catch_up(struct api_watches *watches, struct sr_view *view, uint64_t deadline_ns);

/* ---- watch_history.c ---- */

/* A message with past events gets no further revision once it has this size. */
#define WATCH_HISTORY_MESSAGE_BYTES ((size_t)64 * 1024)

/* Returns a batch for @watcher, which reads alone. No other watcher may have long_read. */
struct watch_batch *watch_history_batch(struct api_watches *watches, struct watcher *watcher);

/* ---- watch_group.c ---- */

/* Returns a batch for a group from @queue, whose first watcher must be able to join one. With
 * @in_memory, that watcher's events must be in memory, and those of the batch are too. */
struct watch_batch *watch_group_batch(struct api_watches *watches, struct sr_list *queue,
                                      struct sr_view *view, bool in_memory);

/* Initializes @batch, without watchers. */
static inline void watch_batch_init(struct watch_batch *batch, const struct watch_batch_kind *kind,
                                    int64_t revision)
{
    *batch = (struct watch_batch){.kind = kind, .revision = revision};
    sr_list_init(&batch->watchers);
}

static inline void watch_batch_add(struct watch_batch *batch, struct watcher *watcher)
{
    sr_list_remove(&watcher->link);
    sr_list_append(&batch->watchers, &watcher->link);
}

/* What a batch copies of a watcher. */
struct watch_reader {
    struct api_identity *identity; /* it outlives the watcher; only for the loop */
    struct sr_event_position position;
    bool with_previous;
    bool fragments;
    bool no_puts;
    bool no_deletes;
};

static inline struct watch_reader watch_reader_of(const struct watcher *watcher)
{
    return (struct watch_reader){.identity = watcher_identity(watcher),
                                 .position = watcher->position,
                                 .with_previous = watcher->with_previous,
                                 .fragments = watcher->fragments,
                                 .no_puts = watcher->no_puts,
                                 .no_deletes = watcher->no_deletes};
}

static inline bool watch_reader_wants(const struct watch_reader *reader,
                                      const struct sr_watch_event *event)
{
    return event->is_delete ? !reader->no_deletes : !reader->no_puts;
}

static inline bool watcher_wants(const struct watcher *watcher, const struct sr_watch_event *event)
{
    return event->is_delete ? !watcher->no_deletes : !watcher->no_puts;
}

/* watcher.c: moves @watcher to @position, and to a copy of @next_key unless that is empty. */
void watcher_move(struct watcher *watcher, struct sr_event_position position,
                  struct sr_bytes next_key);

#endif
