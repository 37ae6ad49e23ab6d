/* SPDX-License-Identifier: Apache-2.0
 *
 * The watchers of a client loop. Everything here runs on that loop.
 *
 *   create ──► behind ── slice by slice, to the end of the store ──► live ──► cancelled
 *                ▲                                                    │
 *                └── there is room ── waiting ◄── its client does ────┘
 *                                                 not take messages
 *
 * *Live* watchers are in sync. One reader for all of them goes through the new events, and finds by
 * an index who wants each (watch_live.c). Those that are *behind* read the history for themselves
 * (watch_history.c). Nothing is queued for anybody: a watcher is a place in the history. So a slow
 * one costs no memory, and delays nobody.
 */
#ifndef SR_NODE_API_WATCH_WATCH_INTERNAL_H
#define SR_NODE_API_WATCH_WATCH_INTERNAL_H

#include "node/api/core/core.h"
#include "node/api/watch/watch_index.h"
#include "proto/watch.pb-c.h"
#include "storage/state/watch/events.h"

/* All watchers of one call. */
struct watch_stream {
    struct api_stream stream;
    struct sr_list all;      /* in watches.streams */
    struct sr_list blocked;  /* in watches.blocked, if a message was refused */
    struct sr_list watchers; /* watcher.stream_link */
    struct sr_list waiting;  /* watcher.turn: those that wait for the client to take messages */
    bool is_full;            /* a message was refused, and there is no room yet */
    bool has_deferred;       /* a request of the client, which comes again */
    bool is_half_closed;     /* the client sends no more */
    bool has_canceled;       /* a watcher, or refused one */
    uint64_t idle_ns;        /* since when nothing can come any more; 0: something can */
    /* It has had some of the events of a revision. Nobody else may send before the rest. */
    const struct watcher *fragmenting;
    int64_t next_id;
    uint64_t progress_ns; /* when to tell the progress next */
    int64_t compacted;    /* the compact revision that progress was last sent for */

    /* Authorization and audit (watch_access.c). */
    bool was_admitted;        /* a watcher was permitted, or the call's user was identified */
    enum sr_api_error denied; /* its client cannot be told so: the next tick ends the call */
    bool is_caught_up;        /* this node, since the client's request came first */
    bool is_recorded;         /* that request, in the audit log */
    uint64_t audit_epoch;     /* of the policy that its watchers were checked against */
    struct sr_buf first;      /* the first request, packed, if it has to wait for that */
};

enum watcher_state {
    WATCHER_LIVE,     /* in set.live */
    WATCHER_UNSYNCED, /* in watches.behind, or watches.stalled */
    WATCHER_WAITING,  /* in stream.waiting */
    WATCHER_ABORTED   /* cancelled by us: its id is taken until the client cancels, too */
};

struct watcher {
    struct sr_hashmap_item by_id;
    struct sr_list stream_link;
    struct sr_list link;
    struct watch_stream *stream;
    struct watch_set *set;
    int64_t id;
    struct sr_event_position position; /* it has had all events before */
    uint32_t last_match : 23;          /* watch_live.c, while it delivers a revision */
    enum watcher_state state : 2;
    bool is_future : 1; /* place is a start revision that the store may not have reached yet */
    bool with_previous : 1;
    bool fragments : 1;
    bool progress_notify : 1;
    bool was_idle : 1; /* no event since the progress was due last */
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

/* What a text for a refused watcher takes. */
#define WATCH_REJECTION_MAX 128

struct api_watches {
    struct sr_api *api;
    struct watch_index index;
    struct sr_hashmap by_id;
    struct sr_list streams;
    struct sr_list blocked;
    struct sr_list unsynced;
    struct sr_list stalled; /* behind, until the long revision below is sent */
    uint64_t term;          /* for headers, in this turn */
    uint64_t users_epoch;   /* of the users that the watchers were checked against */
    char rejection[WATCH_REJECTION_MAX];

    /* The reader of those that are live. */
    size_t live_count;
    struct sr_event_position next; /* they have had everything before */
    bool is_long;                  /* the revision at next is too long to be delivered live */
    struct sr_store_notifier notifier;
    bool notifier_armed; /* it is set, or its mail is on the way */
    bool has_new_events;
    struct sr_buf packed;
    struct watch_event *events; /* of one revision */
    size_t event_count;
    struct watch_match *matches; /* likewise */
    size_t match_count;
    size_t match_capacity;

    /* The one watcher that reads a revision which takes more than a slice. */
    struct {
        const struct watcher *watcher; /* NULL: none */
        struct sr_buf body;
        struct sr_event_position next;
    } long_read;
};

/* ---- watcher.c ---- */

/* The watcher of @stream with this id. NULL: there is none. */
struct watcher *watcher_find(const struct api_watches *watches, const struct watch_stream *stream,
                             int64_t id);
/* The id must be free. @published is the revision that the client was told. */
void watcher_add(struct api_watches *watches, struct watch_stream *stream, int64_t id,
                 const Etcdserverpb__WatchCreateRequest *request,
                 const struct sr_interval *interval, int64_t published);
void watcher_free(struct api_watches *watches, struct watcher *watcher);

/* Take @watcher out of the list where it waits for something, and out of the live ones. */
void watcher_unlink(struct api_watches *watches, struct watcher *watcher);
/* Let it read the history from its place on. */
void watcher_set_unsynced(struct api_watches *watches, struct watcher *watcher);
/* It has had everything up to @revision, which is that of the current view. */
void watcher_set_live(struct api_watches *watches, struct watcher *watcher, int64_t revision);
/* It cannot have what comes next. Tell the client, and read no more. If the events have been
 * compacted, there is a @compact_revision and no @reason, as in etcd. */
void watcher_abort(struct api_watches *watches, struct watcher *watcher, int64_t compact_revision,
                   const char *reason);

/* Whether messages of @watcher (NULL: others) have to wait. */
bool watch_is_blocked(const struct watch_stream *stream, const struct watcher *watcher);
/* Send @events, packed, as one message. False: the client does not take it now; nothing of it was
 * sent. */
bool watch_send_events(struct api_watches *watches, struct watcher *watcher, int64_t revision,
                       struct sr_buf *events, bool is_fragment);
/* Send @response with a header of @revision. False as above. */
bool watch_send(struct api_watches *watches, struct watch_stream *stream, int64_t revision,
                Etcdserverpb__WatchResponse *response);
/* A message was refused, or there is no memory to make it. */
void watch_block(struct api_watches *watches, struct watch_stream *stream);
/* If there is room again, let those go on that have waited for it. */
void watch_unblock(struct api_watches *watches, struct watch_stream *stream);

/* Forget the long revision that @watcher reads, if it does. */
void watch_history_discard(struct api_watches *watches, const struct watcher *watcher);

/* ---- watch_live.c ---- */

/* Deliver what is new to those that are live, until @deadline_ns. */
void watch_live_read(struct api_watches *watches, struct sr_view *view, uint64_t deadline_ns);
/* All live watchers have had everything up to this revision. */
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

/* ---- watch_history.c ---- */

/* Let the first watcher that is behind read a slice. */
void watch_history_read(struct api_watches *watches, struct sr_view *view);

static inline bool watcher_wants(const struct watcher *watcher, const struct sr_watch_event *event)
{
    return event->is_delete ? !watcher->no_deletes : !watcher->no_puts;
}

#endif
