/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the state transitions of watchers (watch_internal.h), and sends their messages.
 */
#include "node/api/watch/watch_internal.h"
#include "proto/message.h"

static struct sr_watch_metrics *metrics_of(const struct api_watches *watches)
{
    return watches->api->env->watch_metrics;
}

/* ---- State transitions ---- */

void watcher_unlink(struct api_watches *watches, struct watcher *watcher)
{
    sr_list_remove(&watcher->link);
    if (watcher->state == WATCHER_LIVE) {
        watches->live_count--;
    } else if (watcher->state != WATCHER_ABORTED) {
        sr_gauge_add(&metrics_of(watches)->slow, -1);
    }
    watch_history_discard(watches, watcher);
}

/* @watcher must be unlinked. */
static void enter_state(struct api_watches *watches, struct watcher *watcher,
                        enum watcher_state state)
{
    watcher->state = state;
    if (state == WATCHER_UNSYNCED) {
        sr_list_append(&watches->unsynced, &watcher->link);
        api_schedule_poll(watches->api);
    } else if (state == WATCHER_WAITING) {
        sr_list_append(&watcher->stream->waiting, &watcher->link);
    }
    if (state == WATCHER_UNSYNCED || state == WATCHER_WAITING) {
        sr_gauge_add(&metrics_of(watches)->slow, 1);
    }
}

void watcher_set_unsynced(struct api_watches *watches, struct watcher *watcher)
{
    watcher_unlink(watches, watcher);
    watcher->is_future = false;
    enter_state(watches, watcher,
                watch_is_blocked(watcher->stream, watcher) ? WATCHER_WAITING : WATCHER_UNSYNCED);
}

void watcher_stall(struct api_watches *watches, struct watcher *watcher)
{
    sr_list_remove(&watcher->link);
    sr_list_append(&watches->stalled, &watcher->link);
}

/* @watcher must be unlinked, and have received everything up to @revision. The live reader must
 * start there even if the store has advanced, since other watchers join it from the same view. */
static void enter_live(struct api_watches *watches, struct watcher *watcher, int64_t revision)
{
    watcher->state = WATCHER_LIVE;
    sr_list_append(&watcher->set->live, &watcher->link);
    if (watches->live_count++ == 0) {
        watches->next = (struct sr_event_position){.revision = revision + 1};
        watches->is_long = false;
        watches->has_new_events = true;
        api_schedule_poll(watches->api);
    }
}

void watcher_set_live(struct api_watches *watches, struct watcher *watcher, int64_t revision)
{
    watcher_unlink(watches, watcher);
    enter_live(watches, watcher, revision);
}

void watcher_abort(struct api_watches *watches, struct watcher *watcher, int64_t compact_revision,
                   const char *reason)
{
    struct watch_stream *stream = watcher->stream;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = watcher->id;
    response.canceled = true;
    response.compact_revision = compact_revision;
    response.cancel_reason = sr_unconst(reason);
    if (!watch_send(watches, stream, 0, &response)) {
        watcher_set_unsynced(watches, watcher); /* the cancellation is sent later */
        return;
    }
    if (stream->fragmenting == watcher) {
        stream->fragmenting = NULL;
    }
    watcher_unlink(watches, watcher);
    watcher->state = WATCHER_ABORTED;
    sr_count(&metrics_of(watches)->canceled, 1);
}

/* ---- Watchers ---- */

static uint64_t hash_of(const struct api_watches *watches, const struct watch_stream *stream,
                        int64_t id)
{
    const struct {
        const struct watch_stream *stream;
        int64_t id;
    } name = {stream, id};
    return sr_siphash(watches->index.hash_key,
                      (struct sr_bytes){(const uint8_t *)&name, sizeof(name)});
}

struct watcher *watcher_find(const struct api_watches *watches, const struct watch_stream *stream,
                             int64_t id)
{
    struct sr_hashmap_item *item = sr_hashmap_first(&watches->by_id, hash_of(watches, stream, id));
    for (; item != NULL; item = sr_hashmap_next(item)) {
        struct watcher *watcher = sr_container(item, struct watcher, by_id);
        if (watcher->stream == stream && watcher->id == id) {
            return watcher;
        }
    }
    return NULL;
}

/* Adds @watcher to the metrics (@sign 1), or removes it (-1). */
static void count_watcher(struct api_watches *watches, const struct watcher *watcher, int sign)
{
    struct sr_interval interval = watch_set_interval(watcher->set);
    int64_t bytes = sign * (int64_t)(interval.begin.size + interval.end.size);
    sr_gauge_add(&metrics_of(watches)->watchers, sign);
    sr_gauge_add(&metrics_of(watches)->key_bytes, bytes);
    sr_share_charge(watcher_identity(watcher)->share, SR_RESOURCE_WATCHERS, sign);
    sr_share_charge(watcher_identity(watcher)->share, SR_RESOURCE_WATCHED_KEYS, bytes);
}

void watcher_add(struct api_watches *watches, struct watch_stream *stream, int64_t id,
                 const Etcdserverpb__WatchCreateRequest *request,
                 const struct sr_interval *interval, int64_t published)
{
    struct watcher *watcher = sr_zalloc(sizeof(*watcher));
    int64_t start = request->start_revision;
    watcher->stream = stream;
    watcher->id = id;
    watcher->position.revision = start == 0 ? published + 1 : start;
    watcher->is_future = start > published;
    watcher->with_previous = request->prev_kv;
    watcher->fragments = request->fragment;
    watcher->progress_notify = request->progress_notify;
    watcher->was_idle = true;
    for (size_t i = 0; i < request->n_filters; i++) {
        watcher->no_puts |=
            request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        watcher->no_deletes |=
            request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    sr_list_init(&watcher->link);
    sr_list_init(&watcher->stream_link);
    sr_list_append(&stream->watchers, &watcher->stream_link);
    watcher->by_id.hash = hash_of(watches, stream, id);
    sr_hashmap_add(&watches->by_id, &watcher->by_id);
    watcher->set = watch_index_get(&watches->index, interval);
    watcher->set->identity = watcher_identity(watcher);
    count_watcher(watches, watcher, 1);
    if (watcher->position.revision > published) {
        enter_live(watches, watcher, published);
    } else {
        enter_state(watches, watcher, WATCHER_UNSYNCED);
    }
}

static void free_next_key(struct watcher *watcher)
{
    if (watcher->next_key != NULL) {
        sr_buf_wipe(watcher->next_key);
        sr_free(SR_TAKE(watcher->next_key));
    }
}

void watcher_move(struct watcher *watcher, struct sr_event_position position,
                  struct sr_bytes next_key)
{
    watcher->position = position;
    free_next_key(watcher);
    if (next_key.size > 0) {
        watcher->next_key = sr_zalloc(sizeof(*watcher->next_key));
        sr_buf_append(watcher->next_key, next_key.data, next_key.size);
    }
}

void watcher_free(struct api_watches *watches, struct watcher *watcher)
{
    if (watcher->stream->fragmenting == watcher) {
        watcher->stream->fragmenting = NULL;
    }
    watcher_unlink(watches, watcher);
    sr_list_remove(&watcher->stream_link);
    sr_hashmap_remove(&watches->by_id, &watcher->by_id);
    count_watcher(watches, watcher, -1);
    watch_index_release(&watches->index, watcher->set);
    free_next_key(watcher);
    sr_free(watcher);
}

void watch_history_discard(struct api_watches *watches, const struct watcher *watcher)
{
    if (watches->long_read.watcher != watcher) {
        return;
    }
    watches->long_read.watcher = NULL;
    sr_buf_close(&watches->long_read.body);
    sr_buf_wipe(&watches->long_read.next_key);
    (void)sr_call_reserve(watcher->stream->stream.call, 0);
    while (!sr_list_is_empty(&watches->stalled)) {
        struct sr_list *item = watches->stalled.next;
        sr_list_remove(item);
        sr_list_append(&watches->unsynced, item);
        api_schedule_poll(watches->api);
    }
}

/* ---- Sending: if the client is slow, a watcher keeps only its position ---- */

bool watch_is_blocked(const struct watch_stream *stream, const struct watcher *watcher)
{
    return stream->denied != SR_API_NONE || stream->is_full || stream->is_paused ||
           (stream->fragmenting != NULL && stream->fragmenting != watcher);
}

void watch_block(struct api_watches *watches, struct watch_stream *stream)
{
    stream->is_full = true;
    sr_list_remove(&stream->blocked);
    sr_list_append(&watches->blocked, &stream->blocked);
}

static bool send_or_block(struct api_watches *watches, struct watch_stream *stream,
                          struct sr_buf *message)
{
    bool accepted = sr_call_send(stream->stream.call, message);
    if (!accepted) {
        watch_block(watches, stream);
    }
    return accepted;
}

bool watch_send_events(struct api_watches *watches, struct watcher *watcher, int64_t revision,
                       struct sr_buf *events, bool is_fragment)
{
    struct watch_stream *stream = watcher->stream;
    api_header_append(watches->api, events, revision, watches->term);
    api_number_append(events, SR_TAG_WATCH_WATCH_ID, (uint64_t)watcher->id);
    api_number_append(events, SR_TAG_WATCH_FRAGMENT, is_fragment);
    if (!send_or_block(watches, stream, events)) {
        return false;
    }
    watcher->was_idle = false;
    stream->fragmenting = is_fragment ? watcher : NULL;
    return true;
}

bool watch_send(struct api_watches *watches, struct watch_stream *stream, int64_t revision,
                Etcdserverpb__WatchResponse *response)
{
    struct sr_buf *message = api_reply_buffer(watches->api);
    api_header_append(watches->api, message, revision, watches->term);
    sr_message_append(message, &response->base);
    bool accepted = send_or_block(watches, stream, message);
    stream->has_canceled |= accepted && response->canceled;
    return accepted;
}

/* Resumes the waiting watchers that are no longer blocked. */
static void wake_waiting(struct api_watches *watches, struct watch_stream *stream)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = stream->waiting.next; at != &stream->waiting; at = next) {
        next = at->next;
        struct watcher *watcher = sr_container(at, struct watcher, link);
        if (!watch_is_blocked(stream, watcher)) {
            watcher_set_unsynced(watches, watcher);
        }
    }
}

void watch_unblock(struct api_watches *watches, struct watch_stream *stream)
{
    if (stream->is_full && sr_call_has_space(stream->stream.call)) {
        stream->is_full = false;
        sr_list_remove(&stream->blocked);
    }
    if (stream->is_paused) {
        return;
    }
    wake_waiting(watches, stream);
    if (stream->has_deferred && !watch_is_blocked(stream, NULL)) {
        stream->has_deferred = false;
        sr_call_resume(stream->stream.call); /* may close the stream */
    }
}
