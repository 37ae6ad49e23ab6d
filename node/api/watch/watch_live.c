/* SPDX-License-Identifier: Apache-2.0
 *
 * Delivers new events to live watchers, in one message per revision. Each event is read, matched,
 * and packed once, and then copied into each watcher's message.
 *
 * A very large revision (one delete can remove a million keys) is not delivered here: the watchers
 * that match it become unsynced, and read it separately.
 */
#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/api/watch/watch_internal.h"

/* Limits for a revision that is delivered live. */
#define EVENTS_MAX  1000
#define BYTES_MAX   SR_STREAM_BYTES_WAITING_MAX
#define MATCHES_MAX ((size_t)1 << 20)
_Static_assert(MATCHES_MAX + SR_WATCHERS_MAX < 1 << 22, "watcher.last_match holds each number");
/* How many events are read between checks of the clock. */
#define STEP_EVENTS 1000

/* ---- Matching ---- */

struct search {
    struct api_watches *watches;
    const struct sr_watch_event *event;
    bool wants_plain;
    bool wants_previous;
};

static void add_match(struct api_watches *watches, struct watcher *watcher)
{
    if (watches->match_count == watches->match_capacity) {
        size_t capacity = watches->match_capacity == 0 ? 64 : 2 * watches->match_capacity;
        watches->matches = sr_realloc(watches->matches, capacity * sizeof(*watches->matches));
        watches->match_capacity = capacity;
    }
    size_t number = ++watches->match_count; /* counted from 1 */
    watches->matches[number - 1] = (struct watch_match){.watcher = watcher,
                                                        .event = (uint32_t)watches->event_count,
                                                        .is_first = watcher->last_match == 0};
    if (watcher->last_match != 0) {
        watches->matches[watcher->last_match - 1].next = (uint32_t)number;
    }
    watcher->last_match = (uint32_t)number;
}

static void on_set(void *arg, struct watch_set *set)
{
    struct search *search = arg;
    api_add_work(set->identity, 1);
    for (struct sr_list *at = set->live.next; at != &set->live; at = at->next) {
        struct watcher *watcher = sr_container(at, struct watcher, link);
        api_add_work(watcher_identity(watcher), 1);
        if (watcher->position.revision > search->event->revision ||
            !watcher_wants(watcher, search->event)) {
            continue;
        }
        search->wants_plain |= !watcher->with_previous;
        search->wants_previous |= watcher->with_previous;
        add_match(search->watches, watcher);
    }
}

/* Finds the watchers of the current event of @iter, and packs it for them. */
static int match_event(struct api_watches *watches, struct sr_event_iter *iter,
                       const struct sr_watch_event *event, struct sr_err *err)
{
    struct search search = {.watches = watches, .event = event};
    watch_index_match(&watches->index, event->key, on_set, &search);
    if (!search.wants_plain && !search.wants_previous) {
        return SR_OK;
    }
    struct watch_event *packed = &watches->events[watches->event_count++];
    struct sr_buf *buf = &watches->packed;
    *packed = (struct watch_event){.plain = buf->size};
    if (search.wants_plain) {
        SR_TRY(sr_event_iter_pack(iter, buf, false, err));
    }
    packed->plain_size = buf->size - packed->plain;
    packed->previous = buf->size;
    if (search.wants_previous) {
        SR_TRY(sr_event_iter_pack(iter, buf, true, err));
    }
    packed->previous_size = buf->size - packed->previous;
    return SR_OK;
}

/* ---- Delivering a revision ---- */

static void append_event(const struct api_watches *watches, const struct watch_match *match,
                         struct sr_buf *message)
{
    const struct watch_event *event = &watches->events[match->event];
    if (match->watcher->with_previous) {
        sr_buf_append(message, watches->packed.data + event->previous, event->previous_size);
    } else {
        sr_buf_append(message, watches->packed.data + event->plain, event->plain_size);
    }
}

/* Sends the events of @revision, starting at @match, to their watcher. */
static void deliver_to(struct api_watches *watches, const struct watch_match *match,
                       int64_t revision, bool is_long)
{
    struct watcher *watcher = match->watcher;
    size_t count = 0;
    watcher->last_match = 0;
    if (!is_long && !watch_is_blocked(watcher->stream, watcher)) {
        struct sr_buf *message = api_reply_buffer(watches->api);
        append_event(watches, match, message);
        for (count = 1; match->next != 0; count++) {
            match = &watches->matches[match->next - 1];
            append_event(watches, match, message);
        }
        if (watch_send_events(watches, watcher, revision, message, false)) {
            sr_count(&watches->api->env->watch_metrics->events, count);
            return;
        }
    }
    watcher->position = (struct sr_event_position){.revision = revision};
    watcher_set_unsynced(watches, watcher);
}

/* Delivers the matches of @revision. With @is_long, their watchers become unsynced instead. */
static void deliver_revision(struct api_watches *watches, int64_t revision, bool is_long)
{
    for (size_t i = 0; i < watches->match_count; i++) {
        if (watches->matches[i].is_first) {
            deliver_to(watches, &watches->matches[i], revision, is_long);
        }
    }
    watches->match_count = 0;
    watches->event_count = 0;
    sr_buf_clear(&watches->packed);
}

static bool is_at_limit(const struct api_watches *watches)
{
    return watches->event_count == EVENTS_MAX || watches->packed.size > BYTES_MAX ||
           watches->match_count > MATCHES_MAX;
}

/* ---- Reading ---- */

/* Leaves a revision that takes too much time or memory to the history reader. */
static void defer_revision(struct api_watches *watches, int64_t revision)
{
    watches->is_long = true;
    deliver_revision(watches, revision, true);
}

/* Delivers events until @deadline_ns (SR_AGAIN) or the end (SR_NOT_FOUND). No matches are kept
 * between iterations, since watchers may be freed meanwhile. */
static int read_events(struct api_watches *watches, struct sr_event_iter *iter,
                       uint64_t deadline_ns, struct sr_err *err)
{
    int64_t revision = watches->next.revision; /* of the current matches */
    size_t work = STEP_EVENTS;
    int status = SR_OK;
    while (status == SR_OK) {
        struct sr_watch_event event;
        status = sr_event_iter_next(iter, &work, &event, err);
        watches->next = sr_event_position(iter);
        if (status == SR_AGAIN && sr_clock_monotonic_ns() < deadline_ns) {
            work = STEP_EVENTS;
            status = SR_OK;
            continue;
        }
        if (status == SR_AGAIN && watches->match_count > 0) {
            defer_revision(watches, revision);
        }
        if (status == SR_NOT_FOUND || (status == SR_OK && event.revision != revision)) {
            deliver_revision(watches, revision, watches->is_long);
            watches->is_long = false;
            if (status == SR_OK && sr_clock_monotonic_ns() >= deadline_ns) {
                watches->next = (struct sr_event_position){.revision = event.revision};
                return SR_AGAIN;
            }
        }
        if (status == SR_OK) {
            revision = event.revision;
            status = match_event(watches, iter, &event, err);
        }
        if (is_at_limit(watches)) {
            defer_revision(watches, revision);
        }
    }
    return status;
}

void watch_live_leave(struct api_watches *watches, struct watch_stream *stream)
{
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = at->next) {
        struct watcher *watcher = sr_container(at, struct watcher, stream_link);
        if (watcher->state != WATCHER_LIVE) {
            continue;
        }
        if (watcher->position.revision < watches->next.revision) {
            watcher->position = (struct sr_event_position){.revision = watches->next.revision};
        }
        watcher_set_unsynced(watches, watcher);
    }
}

/* The next events have been compacted. The history reader handles that for each watcher. */
static void unsync_all(struct api_watches *watches)
{
    for (struct sr_list *at = watches->streams.next; at != &watches->streams; at = at->next) {
        watch_live_leave(watches, sr_container(at, struct watch_stream, all));
    }
}

void watch_live_read(struct api_watches *watches, struct sr_view *view, uint64_t deadline_ns)
{
    if (watches->live_count == 0) {
        return;
    }
    if (watches->events == NULL) {
        watches->events = sr_calloc(EVENTS_MAX, sizeof(*watches->events));
    }
    if (!sr_event_iter_is_available(view, watches->next.revision)) {
        unsync_all(watches);
        return;
    }
    struct sr_err err = {0};
    struct sr_event_iter *iter = sr_event_iter_open(view, watches->next, NULL);
    sr_event_iter_resume(iter, sr_buf_bytes(&watches->next_key));
    int status = read_events(watches, iter, deadline_ns, &err);
    struct sr_bytes next_key = sr_event_iter_next_key(iter);
    sr_buf_wipe(&watches->next_key);
    sr_buf_append(&watches->next_key, next_key.data, next_key.size);
    sr_event_iter_close(iter);
    if (status == SR_AGAIN) {
        watches->has_new_events = true;
    } else if (status != SR_NOT_FOUND) {
        deliver_revision(watches, watches->next.revision, true); /* the next tick fails all calls */
        sr_log(SR_LOG_ERROR, "api", "failed to read watch events", "reason=\"%s\"", err.text);
    }
}
