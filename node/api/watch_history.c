/* SPDX-License-Identifier: Apache-2.0
 *
 * Watchers that are behind read the history for themselves, one slice after the other, each in its
 * turn. A slice gives one message: as many whole revisions as it has, with the store's revision in
 * the header.
 *
 * If a revision takes more than a slice, its events have to be gathered, as they belong into one
 * message. That takes memory, so only one watcher of a loop does this at a time.
 */
#include "base/log.h"
#include "node/api/watch_internal.h"
#include "proto/budgets.h"

/* A message is full after so many revisions, as in etcd, or bytes. */
#define REVISIONS_MAX 1000
#define BATCH_BYTES   ((size_t)64 * 1024)
/* A watcher that asked for fragments gets pieces of at most this, if there is more than one event
 * in them. */
#define FRAGMENT_BYTES ((size_t)SR_MESSAGE_BYTES_MAX)

/* A slice that is being read. */
struct slice {
    struct service_watches *watches;
    struct watcher *watcher;
    int64_t until; /* the revision of the view */
    struct sr_buf body;
    int64_t revision;          /* of the last event in the body; 0: it is empty */
    size_t whole;              /* so many bytes of the body are whole revisions ... */
    struct sr_event_position then; /* ... and the watcher goes on here when it has had them */
    size_t events;
};

void watch_history_forget(struct service_watches *watches, const struct watcher *watcher)
{
    if (watches->long_read.watcher != watcher) {
        return;
    }
    watches->long_read.watcher = NULL;
    sr_buf_close(&watches->long_read.body);
    (void)sr_call_gather(watcher->stream->stream.call, 0);
    while (!sr_list_is_empty(&watches->stalled)) {
        struct sr_list *item = watches->stalled.next;
        sr_list_remove(item);
        sr_list_append(&watches->behind, item);
        service_go_on(watches->service);
    }
}

/* Send the first @size bytes of the body. False: the client does not take them now. */
static bool send_events(struct slice *slice, size_t size, bool is_fragment)
{
    struct sr_buf *message = service_reply_buffer(slice->watches->service);
    sr_buf_append(message, slice->body.data, size);
    if (!watch_send_events(slice->watches, slice->watcher, slice->until, message, is_fragment)) {
        return false;
    }
    sr_buf_consume(&slice->body, size);
    sr_count(&slice->watches->service->context->watch_metrics->events, slice->events);
    slice->events = 0;
    return true;
}

/* Pack the current event of @feed. SR_LIMIT: the client does not take what came before it. */
static int add_event(struct slice *slice, struct sr_feed *feed, struct sr_event_position before,
                     struct sr_err *err)
{
    struct watcher *watcher = slice->watcher;
    size_t size = slice->body.size;
    int status = sr_feed_pack(feed, &slice->body, watcher->with_previous, err);
    if (status == SR_OK && watcher->fragments && size > 0 && slice->body.size > FRAGMENT_BYTES) {
        if (!send_events(slice, size, true)) {
            return SR_LIMIT;
        }
        watcher->position = before;
        slice->whole = 0;
    }
    slice->events++;
    return status;
}

/* Read until the message is full (SR_OK), no work is left (SR_AGAIN), or there is nothing more
 * (SR_NOT_FOUND). */
static int read_events(struct slice *slice, struct sr_feed *feed, struct sr_err *err)
{
    size_t work = SR_READ_SLICE_KEYS;
    size_t revisions = 0;
    for (;;) {
        struct sr_feed_event event;
        struct sr_event_position before = sr_event_position(feed);
        int status = sr_feed_next(feed, &work, &event, err);
        if (status != SR_OK) {
            return status;
        }
        if (!watcher_wants(slice->watcher, &event)) {
            continue;
        }
        if (event.revision != slice->revision) {
            slice->whole = slice->body.size;
            slice->then = (struct sr_event_position){.revision = event.revision};
            if (revisions++ == REVISIONS_MAX || slice->whole >= BATCH_BYTES) {
                return SR_OK;
            }
            slice->revision = event.revision;
        }
        status = add_event(slice, feed, before, err);
        if (status != SR_OK) {
            return status;
        }
    }
}

/* ---- What becomes of a slice ---- */

/* Keep what there is of a revision, and go on with it in the next turn. */
static void keep_body(struct slice *slice, struct sr_event_position next)
{
    struct service_watches *watches = slice->watches;
    struct watcher *watcher = slice->watcher;
    if (slice->body.size > SR_RESPONSE_BYTES_MAX ||
        slice->body.size > sr_budget(SR_BUDGET_RESPONSES)) {
        watcher_give_up(watches, watcher, 0,
                        "strongroom: one revision has more events than a message can hold: "
                        "ask for fragments");
        return;
    }
    sr_list_remove(&watcher->turn);
    if (watches->long_read.watcher != NULL && watches->long_read.watcher != watcher) {
        sr_list_append(&watches->stalled, &watcher->turn);
        return;
    }
    if (!sr_call_gather(watcher->stream->stream.call, slice->body.size)) {
        watch_block(watches, watcher->stream); /* until others need less memory */
        watcher_fall_behind(watches, watcher);
        return;
    }
    sr_list_append(&watches->behind, &watcher->turn);
    watches->long_read.watcher = watcher;
    watches->long_read.body = slice->body;
    watches->long_read.next = next;
    slice->body = (struct sr_buf){0};
}

static void settle_slice(struct slice *slice, int status, struct sr_event_position next)
{
    struct service_watches *watches = slice->watches;
    struct watcher *watcher = slice->watcher;
    if (status == SR_NOT_FOUND || (status == SR_AGAIN && next.revision > slice->revision)) {
        slice->whole = slice->body.size;
        slice->then = next;
    }
    if (slice->whole == 0 && slice->body.size > 0) {
        keep_body(slice, next);
        return;
    }
    if (slice->whole > 0 && !send_events(slice, slice->whole, false)) {
        watcher_fall_behind(watches, watcher); /* it waits for its client */
        return;
    }
    watcher->position = slice->then;
    if (watcher->position.revision > slice->until) {
        watcher_go_live(watches, watcher, slice->until);
    } else {
        watcher_fall_behind(watches, watcher); /* its next turn comes after those of the others */
    }
}

void watch_history_read(struct service_watches *watches, struct sr_view *view)
{
    struct watcher *watcher = sr_container(watches->behind.next, struct watcher, turn);
    if (watch_is_blocked(watcher->stream, watcher)) {
        watcher_fall_behind(watches, watcher);
        return;
    }
    if (watcher->position.revision < sr_view_compact_revision(view)) {
        watcher_give_up(watches, watcher, sr_view_compact_revision(view), "");
        return;
    }
    struct slice slice = {.watches = watches,
                          .watcher = watcher,
                          .until = sr_view_revision(view),
                          .then = watcher->position};
    struct sr_event_position next = watcher->position;
    if (watches->long_read.watcher == watcher) {
        slice.body = watches->long_read.body;
        watches->long_read.body = (struct sr_buf){0};
        next = watches->long_read.next;
        slice.revision = next.revision;
    }
    struct sr_err err = {0};
    const struct sr_interval interval = watch_set_interval(watcher->set);
    struct sr_feed *feed = sr_feed_open(view, next, &interval);
    int status = read_events(&slice, feed, &err);
    next = sr_event_position(feed);
    sr_feed_close(feed);
    if (status == SR_OK || status == SR_AGAIN || status == SR_NOT_FOUND) {
        settle_slice(&slice, status, next);
    } else if (status == SR_LIMIT) {
        watcher_fall_behind(watches, watcher); /* it waits for its client */
    } else {
        sr_log(SR_LOG_ERROR, "service", "reading events failed", "reason=\"%s\"", err.text);
        sr_list_remove(&watcher->turn); /* no further turn: the next tick ends all calls */
        sr_list_append(&watches->stalled, &watcher->turn);
    }
    sr_buf_wipe(&slice.body);
}
