/* SPDX-License-Identifier: Apache-2.0
 *
 * Catches up unsynced watchers, which take turns reading one batch of history. They normally read
 * it as a group (watch_group.c). This file reads for one watcher at a revision that is too large
 * for that. A batch yields one message of complete revisions, with the store's revision in the
 * header.
 *
 * A revision that spans batches must be buffered, since its events belong in one message. To bound
 * memory, only one watcher of a loop does that at a time.
 */
#include "base/log.h"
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
    struct api_watches *watches;
    struct watcher *watcher;
    int64_t view_revision;
    struct sr_buf body;
    int64_t revision;                /* of the last event in the body; 0: it is empty */
    size_t complete_bytes;           /* the prefix of the body that holds complete revisions */
    struct sr_event_position resume; /* where the watcher continues after that prefix */
    size_t events;
    bool is_subject_too_large; /* the events of `revision` exceed SUBJECT_BYTES_MAX */
};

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
    if (!watch_send_events(batch->watches, batch->watcher, batch->view_revision, message,
                           is_fragment)) {
        return false;
    }
    sr_count(&batch->watches->api->env->watch_metrics->events, batch->events);
    batch->events = 0;
    return true;
}

/* Packs the current event of @iter. SR_LIMIT: the client cannot receive the previous fragment. */
static int add_event(struct batch *batch, struct sr_event_iter *iter,
                     const struct sr_watch_event *event, struct sr_event_position before,
                     struct sr_err *err)
{
    struct watcher *watcher = batch->watcher;
    size_t size = batch->body.size;
    int status = sr_event_iter_pack(iter, &batch->body, watcher->with_previous, err);
    if (status == SR_OK && watcher->fragments && size > 0 && batch->body.size > FRAGMENT_BYTES) {
        if (!send_events(batch, size, true)) {
            return SR_LIMIT;
        }
        if (event->is_of_marker) {
            watcher_move(watcher, sr_event_position(iter), event->key);
        } else {
            watcher_move(watcher, before, (struct sr_bytes){0});
        }
        batch->complete_bytes = 0;
    }
    batch->events++;
    return status;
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
        if (!watcher_wants(batch->watcher, &event)) {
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
        if (event.is_of_marker && !batch->watcher->fragments &&
            batch->body.size > SUBJECT_BYTES_MAX) {
            batch->is_subject_too_large = true;
            return SR_OK;
        }
    }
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
    watcher_move(watcher, batch->resume, resume_key);
    watcher->reads_alone = resume_key.size > 0;
    if (watcher->position.revision > batch->view_revision) {
        watcher_set_live(watches, watcher, batch->view_revision);
    } else {
        watcher_set_unsynced(watches, watcher); /* moves it to the back of the list */
    }
}

static void read_alone(struct api_watches *watches, struct watcher *watcher, struct sr_view *view)
{
    struct batch batch = {.watches = watches,
                          .watcher = watcher,
                          .view_revision = sr_view_revision(view),
                          .resume = watcher->position};
    struct sr_event_position next = watcher->position;
    const struct sr_buf *next_key = watcher->next_key;
    if (watches->long_read.watcher == watcher) {
        batch.body = watches->long_read.body;
        watches->long_read.body = (struct sr_buf){0};
        next = watches->long_read.next;
        next_key = &watches->long_read.next_key;
        batch.revision = next.revision;
    }
    struct sr_err err = {0};
    const struct sr_interval interval = watch_set_interval(watcher->set);
    const struct sr_event_filter filter = sr_event_filter_of(&interval);
    SR_AUTO_PTR(sr_event_iter_close)
    struct sr_event_iter *iter = sr_event_iter_open(view, next, &filter);
    sr_event_iter_limit(iter, &interval);
    sr_event_iter_resume(iter, next_key != NULL ? sr_buf_bytes(next_key) : (struct sr_bytes){0});
    int status = read_events(&batch, iter, &err);
    if (batch.is_subject_too_large) {
        /* No client has caused the events of a subject, whose size has no limit. Reporting them as
         * compacted makes every client list the keys again, and continue after this revision. */
        watcher_abort(watches, watcher, batch.revision + 1, TOO_MANY_EVENTS);
    } else if (status == SR_OK || status == SR_AGAIN || status == SR_NOT_FOUND) {
        finish_batch(&batch, status, sr_event_position(iter), sr_event_iter_next_key(iter));
    } else if (status == SR_LIMIT) {
        watcher_set_unsynced(watches, watcher); /* it waits for its client */
    } else {
        sr_log(SR_LOG_ERROR, "api", "failed to read watch events", "reason=\"%s\"", err.text);
        watcher_stall(watches, watcher); /* the next tick fails all calls */
    }
    sr_buf_wipe(&batch.body);
}

void watch_history_read(struct api_watches *watches, struct sr_view *view)
{
    struct watcher *watcher = sr_container(watches->unsynced.next, struct watcher, link);
    api_add_work(watcher_identity(watcher), 1);
    if (watch_is_blocked(watcher->stream, watcher)) {
        watcher_set_unsynced(watches, watcher);
    } else if (watcher->position.revision < sr_view_watch_revision(view)) {
        watcher_abort(watches, watcher, sr_view_watch_revision(view), "");
    } else if (watcher->reads_alone && watches->long_read.watcher != NULL &&
               watches->long_read.watcher != watcher) {
        watcher_stall(watches, watcher);
    } else {
        sr_count(&watches->api->env->watch_metrics->history_batches, 1);
        if (watcher->reads_alone) {
            read_alone(watches, watcher, view);
        } else {
            watch_group_read(watches, view);
        }
    }
}
