/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one batch of history for one watcher, at a revision that is too large for a group
 * (watch_group.c). A batch yields one message of complete revisions, with the store's revision in
 * the header, or one fragment.
 *
 * A revision that spans batches must be buffered, since its events belong in one message. To bound
 * memory, only one watcher of a loop does that at a time.
 */
#include "node/api/watch/watch_internal.h"
#include "proto/budgets.h"

/* etcd's limit for one message. */
#define REVISIONS_MAX 1000
/* The maximum size of a fragment that has more than one event. */
#define FRAGMENT_BYTES ((size_t)SR_MESSAGE_BYTES_MAX)
/* The limit for a message with the events of a hidden or restored subject. With its header, it fits
 * the 4 MiB that gRPC clients accept by default. */
#define SUBJECT_BYTES_MAX ((size_t)4 * 1024 * 1024 - 1024)

#define TOO_MANY_EVENTS                                                                            \
    "strongroom: one revision has more events than a message can hold: request fragments"

struct batch {
    struct watch_batch base;
    /* Only for the loop, which sets the last two when it delivers the batch. */
    struct api_watches *watches;
    struct watcher *watcher;
    int64_t view_revision;

    struct watch_reader reader;
    struct sr_buf begin, end; /* of the watcher's keys */
    /* Where the batch starts, and after it has been read, where it has stopped. */
    struct sr_event_position next;
    struct sr_buf next_key;
    int stop; /* why: the result of read_events */
    struct sr_buf body;
    int64_t revision;                /* of the last event in the body; 0: it is empty */
    size_t complete_bytes;           /* the prefix of the body that holds complete revisions */
    struct sr_event_position resume; /* where the watcher continues after that prefix */
    size_t events;
    bool is_subject_too_large; /* the events of `revision` exceed SUBJECT_BYTES_MAX */
    /* The prefix of the body that is a full fragment, and the position after that. */
    struct {
        size_t bytes; /* 0: there is none */
        struct sr_event_position next;
        struct sr_buf next_key;
    } fragment;
};

/* ---- Reading, on any thread ---- */

/* Packs the current event of @iter. If that does not fit in a fragment, the earlier ones become
 * one. */
static int add_event(struct batch *batch, struct sr_event_iter *iter,
                     const struct sr_watch_event *event, struct sr_event_position before,
                     struct sr_err *err)
{
    size_t size = batch->body.size;
    SR_TRY(sr_event_iter_pack(iter, &batch->body, batch->reader.with_previous, err));
    batch->events++;
    if (batch->reader.fragments && size > 0 && batch->body.size > FRAGMENT_BYTES) {
        batch->fragment.bytes = size;
        batch->fragment.next = event->is_of_marker ? sr_event_position(iter) : before;
        sr_buf_append(&batch->fragment.next_key, event->key.data,
                      event->is_of_marker ? event->key.size : 0);
        return SR_AGAIN; /* the loop must send it first */
    }
    return SR_OK;
}

/* Reads until the message is full (SR_OK), the batch is (SR_AGAIN), or the end (SR_NOT_FOUND). */
static int read_events(struct batch *batch, struct sr_event_iter *iter, struct sr_err *err)
{
    size_t work = SR_READ_BATCH_KEYS;
    size_t revisions = 0;
    for (;;) {
        struct sr_watch_event event;
        struct sr_event_position before = sr_event_position(iter);
        SR_TRY(sr_event_iter_next(iter, &work, &event, err));
        if (!watch_reader_wants(&batch->reader, &event)) {
            continue;
        }
        if (event.revision != batch->revision) {
            batch->complete_bytes = batch->body.size;
            batch->resume = (struct sr_event_position){.revision = event.revision};
            if (revisions++ == REVISIONS_MAX ||
                batch->complete_bytes >= WATCH_HISTORY_MESSAGE_BYTES) {
                return SR_OK;
            }
            batch->revision = event.revision;
        }
        SR_TRY(add_event(batch, iter, &event, before, err));
        if (event.is_of_marker && !batch->reader.fragments &&
            batch->body.size > SUBJECT_BYTES_MAX) {
            batch->is_subject_too_large = true;
            return SR_OK;
        }
    }
}

static int read_batch(struct watch_batch *base, struct sr_view *view, struct sr_err *err)
{
    struct batch *batch = sr_container(base, struct batch, base);
    const struct sr_interval interval = {sr_buf_bytes(&batch->begin), sr_buf_bytes(&batch->end)};
    const struct sr_event_filter filter = sr_event_filter_of(&interval);
    SR_AUTO_PTR(sr_event_iter_close)
    struct sr_event_iter *iter = sr_event_iter_open(view, batch->next, &filter);
    sr_event_iter_limit(iter, &interval);
    sr_event_iter_resume(iter, sr_buf_bytes(&batch->next_key));
    batch->stop = read_events(batch, iter, err);
    batch->next = sr_event_position(iter);
    struct sr_bytes next_key = sr_event_iter_next_key(iter);
    sr_buf_wipe(&batch->next_key);
    sr_buf_append(&batch->next_key, next_key.data, next_key.size);
    return batch->stop == SR_AGAIN || batch->stop == SR_NOT_FOUND ? SR_OK : batch->stop;
}

/* ---- Delivering ---- */

/* Removes the first @size bytes from the body, and sends them. False: the client cannot receive
 * them yet. */
static bool send_events(struct batch *batch, size_t size, bool is_fragment)
{
    struct sr_buf *message = api_reply_buffer(batch->watches->api);
    struct sr_buf rest = *message; /* the body may be large, so only its rest is copied */
    sr_buf_append(&rest, batch->body.data + size, batch->body.size - size);
    *message = batch->body;
    message->size = size;
    batch->body = rest;
    return watch_send_events(batch->watches, batch->watcher, batch->view_revision, message,
                             is_fragment);
}

/* Like send_events, for the fragment. Afterward the body has only the event that follows it. */
static bool send_fragment(struct batch *batch)
{
    if (!send_events(batch, batch->fragment.bytes, true)) {
        return false;
    }
    sr_count(&batch->watches->api->env->watch_metrics->events, batch->events - 1);
    batch->events = 1;
    batch->complete_bytes = 0;
    watcher_move(batch->watcher, batch->fragment.next, sr_buf_bytes(&batch->fragment.next_key));
    return true;
}

/* Saves a partial revision, to be continued in the next iteration. */
static void save_partial(struct batch *batch, struct sr_event_position next,
                         struct sr_bytes next_key)
{
    struct api_watches *watches = batch->watches;
    struct watcher *watcher = batch->watcher;
    if (batch->body.size > sr_budget(SR_BUDGET_RESPONSES) / 2) {
        watcher_abort(watches, watcher, 0, TOO_MANY_EVENTS);
        return;
    }
    if (!sr_call_reserve(watcher->stream->stream.call, batch->body.size)) {
        watch_block(watches, watcher->stream); /* until memory is available */
        watcher_set_unsynced(watches, watcher);
        return;
    }
    sr_list_remove(&watcher->link);
    sr_list_append(&watches->unsynced, &watcher->link);
    watches->long_read.watcher = watcher;
    watches->long_read.body = batch->body;
    watches->long_read.events = batch->events;
    watches->long_read.next = next;
    sr_buf_wipe(&watches->long_read.next_key);
    sr_buf_append(&watches->long_read.next_key, next_key.data, next_key.size);
    batch->body = (struct sr_buf){0};
}

static void finish_batch(struct batch *batch, int status, struct sr_event_position next,
                         struct sr_bytes next_key)
{
    struct api_watches *watches = batch->watches;
    struct watcher *watcher = batch->watcher;
    struct sr_bytes resume_key = {0};
    if (status == SR_NOT_FOUND || (status == SR_AGAIN && next.revision > batch->revision)) {
        batch->complete_bytes = batch->body.size;
        batch->resume = next;
        resume_key = next_key;
    }
    if (batch->complete_bytes == 0 && batch->body.size > 0) {
        save_partial(batch, next, next_key);
        return;
    }
    if (batch->complete_bytes > 0 && !send_events(batch, batch->complete_bytes, false)) {
        watcher_set_unsynced(watches, watcher); /* it waits for its client */
        return;
    }
    sr_count(&watches->api->env->watch_metrics->events, batch->events);
    watcher_move(watcher, batch->resume, resume_key);
    watcher->reads_alone = resume_key.size > 0;
    if (watcher->position.revision > batch->view_revision) {
        watcher_set_live(watches, watcher, batch->view_revision);
    } else {
        watcher_set_unsynced(watches, watcher); /* moves it to the back of the list */
    }
}

static void deliver_batch(struct watch_batch *base, int64_t view_revision)
{
    struct batch *batch = sr_container(base, struct batch, base);
    if (sr_list_is_empty(&base->watchers)) {
        return;
    }
    struct watcher *watcher = sr_container(base->watchers.next, struct watcher, link);
    batch->watcher = watcher;
    batch->view_revision = view_revision;
    if (watch_is_blocked(watcher->stream, watcher) ||
        (batch->fragment.bytes > 0 && !send_fragment(batch))) {
        watcher_set_unsynced(batch->watches, watcher); /* it waits for its client */
    } else if (batch->is_subject_too_large) {
        /* No client has caused the events of a subject, whose size has no limit. Reporting them as
         * compacted makes every client list the keys again, and continue after this revision. */
        watcher_abort(batch->watches, watcher, batch->revision + 1, TOO_MANY_EVENTS);
    } else {
        finish_batch(batch, batch->stop, batch->next, sr_buf_bytes(&batch->next_key));
    }
}

static void charge_batch(const struct watch_batch *base)
{
    api_add_work(((const struct batch *)(const void *)base)->reader.identity, SR_READ_BATCH_KEYS);
}

static void free_batch(struct watch_batch *base)
{
    struct batch *batch = sr_container(base, struct batch, base);
    sr_buf_wipe(&batch->begin);
    sr_buf_wipe(&batch->end);
    sr_buf_wipe(&batch->next_key);
    sr_buf_wipe(&batch->body);
    sr_buf_wipe(&batch->fragment.next_key);
    sr_free(batch);
}

struct watch_batch *watch_history_batch(struct api_watches *watches, struct watcher *watcher)
{
    static const struct watch_batch_kind kind = {
        .read = read_batch, .deliver = deliver_batch, .charge = charge_batch, .free = free_batch};
    const struct sr_interval interval = watch_set_interval(watcher->set);
    struct batch *batch = sr_zalloc(sizeof(*batch));
    watch_batch_init(&batch->base, &kind, watcher->position.revision);
    watch_batch_add(&batch->base, watcher);
    batch->watches = watches;
    batch->reader = watch_reader_of(watcher);
    batch->next = batch->resume = watcher->position;
    sr_buf_append(&batch->begin, interval.begin.data, interval.begin.size);
    sr_buf_append(&batch->end, interval.end.data, interval.end.size);
    if (watches->long_read.watcher == watcher) {
        batch->body = SR_TAKE(watches->long_read.body);
        batch->events = watches->long_read.events;
        batch->next = watches->long_read.next;
        batch->next_key = SR_TAKE(watches->long_read.next_key);
        batch->revision = batch->next.revision;
    } else if (watcher->next_key != NULL) {
        sr_buf_append(&batch->next_key, watcher->next_key->data, watcher->next_key->size);
    }
    return &batch->base;
}
