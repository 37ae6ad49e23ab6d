/* SPDX-License-Identifier: Apache-2.0
 *
 * Watchers, and how they go from one state to another (watch_internal.h).
 */
#include "node/api/watch_internal.h"

static struct sr_watch_metrics *metrics_of(const struct service_watches *watches)
{
    return watches->service->context->watch_metrics;
}

/* ---- From one state to another ---- */

void watcher_leave(struct service_watches *watches, struct watcher *watcher)
{
    sr_list_remove(&watcher->turn);
    if (watcher->state == WATCHER_LIVE) {
        watches->live_count--;
    } else if (watcher->state != WATCHER_GIVEN_UP) {
        sr_gauge_add(&metrics_of(watches)->behind, -1);
    }
    watch_history_forget(watches, watcher);
}

/* @watcher was in no state before. */
static void enter_state(struct service_watches *watches, struct watcher *watcher,
                        enum watcher_state state)
{
    watcher->state = state;
    if (state == WATCHER_BEHIND) {
        sr_list_append(&watches->behind, &watcher->turn);
        service_go_on(watches->service);
    } else if (state == WATCHER_WAITING) {
        sr_list_append(&watcher->stream->waiting, &watcher->turn);
    }
    if (state == WATCHER_BEHIND || state == WATCHER_WAITING) {
        sr_gauge_add(&metrics_of(watches)->behind, 1);
    }
}

void watcher_fall_behind(struct service_watches *watches, struct watcher *watcher)
{
    watcher_leave(watches, watcher);
    watcher->is_future = false;
    enter_state(watches, watcher,
                watch_is_blocked(watcher->stream, watcher) ? WATCHER_WAITING : WATCHER_BEHIND);
}

/* @watcher was in no state before, and has had everything up to @revision. The store may be further
 * by now: the live reader must not start there, since other watchers join it from the same view. */
static void enter_live(struct service_watches *watches, struct watcher *watcher, int64_t revision)
{
    watcher->state = WATCHER_LIVE;
    sr_list_append(&watcher->set->live, &watcher->turn);
    if (watches->live_count++ == 0) {
        watches->next = (struct sr_event_position){.revision = revision + 1};
        watches->is_long = false;
        watches->has_new_events = true;
        service_go_on(watches->service);
    }
}

void watcher_go_live(struct service_watches *watches, struct watcher *watcher, int64_t revision)
{
    watcher_leave(watches, watcher);
    enter_live(watches, watcher, revision);
}

void watcher_give_up(struct service_watches *watches, struct watcher *watcher,
                     int64_t compact_revision, const char *reason)
{
    struct watch_stream *stream = watcher->stream;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = watcher->id;
    response.canceled = true;
    response.compact_revision = compact_revision;
    response.cancel_reason = service_unconst(reason);
    if (!watch_send(watches, stream, 0, &response)) {
        watcher_fall_behind(watches, watcher); /* it waits, and will be told later */
        return;
    }
    if (stream->fragmenting == watcher) {
        stream->fragmenting = NULL;
    }
    watcher_leave(watches, watcher);
    watcher->state = WATCHER_GIVEN_UP;
    sr_count(&metrics_of(watches)->given_up, 1);
}

/* ---- Watchers ---- */

static uint64_t hash_of(const struct service_watches *watches, const struct watch_stream *stream,
                        int64_t id)
{
    const struct {
        const struct watch_stream *stream;
        int64_t id;
    } name = {stream, id};
    return sr_siphash(watches->index.hash_key,
                      (struct sr_bytes){(const uint8_t *)&name, sizeof(name)});
}

struct watcher *watcher_find(const struct service_watches *watches,
                             const struct watch_stream *stream, int64_t id)
{
    struct table_item *item = table_first(&watches->by_id, hash_of(watches, stream, id));
    for (; item != NULL; item = table_next(item)) {
        struct watcher *watcher = sr_container(item, struct watcher, by_id);
        if (watcher->stream == stream && watcher->id == id) {
            return watcher;
        }
    }
    return NULL;
}

/* Count @watcher, with @sign 1, or stop counting it, with -1. */
static void count_watcher(struct service_watches *watches, const struct watcher *watcher, int sign)
{
    struct sr_interval interval = watch_set_interval(watcher->set);
    sr_gauge_add(&metrics_of(watches)->watchers, sign);
    sr_gauge_add(&metrics_of(watches)->key_bytes,
                 sign * (int64_t)(interval.begin.size + interval.end.size));
}

void watcher_add(struct service_watches *watches, struct watch_stream *stream, int64_t id,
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
    watcher->was_quiet = true;
    for (size_t i = 0; i < request->n_filters; i++) {
        watcher->no_puts |=
            request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        watcher->no_deletes |=
            request->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    sr_list_init(&watcher->turn);
    sr_list_init(&watcher->of_stream);
    sr_list_append(&stream->watchers, &watcher->of_stream);
    watcher->by_id.hash = hash_of(watches, stream, id);
    table_add(&watches->by_id, &watcher->by_id);
    watcher->set = watch_index_get(&watches->index, interval);
    count_watcher(watches, watcher, 1);
    if (watcher->position.revision > published) {
        enter_live(watches, watcher, published);
    } else {
        enter_state(watches, watcher, WATCHER_BEHIND);
    }
}

void watcher_free(struct service_watches *watches, struct watcher *watcher)
{
    if (watcher->stream->fragmenting == watcher) {
        watcher->stream->fragmenting = NULL;
    }
    watcher_leave(watches, watcher);
    sr_list_remove(&watcher->of_stream);
    table_remove(&watches->by_id, &watcher->by_id);
    count_watcher(watches, watcher, -1);
    watch_index_release(&watches->index, watcher->set);
    sr_free(watcher);
}
