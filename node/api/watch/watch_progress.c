/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends progress notifications. A client resumes a watch after the last revision that it received.
 * If that revision is compacted, the watch fails although it missed nothing. So notifications are
 * sent periodically, with each compaction, and before the node closes its streams.
 */
#include "node/api/watch/watch_internal.h"

static void notify(struct api_watches *watches, struct watch_stream *stream, bool only_idle)
{
    int64_t revision = watch_live_revision(watches);
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = at->next) {
        struct watcher *watcher = sr_container(at, struct watcher, stream_link);
        Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
        response.watch_id = watcher->id;
        if (watcher->progress_notify && (watcher->was_idle || !only_idle) &&
            watcher_is_synced(watcher, revision) && !watch_is_blocked(stream, NULL)) {
            (void)watch_send(watches, stream, revision, &response);
        }
        watcher->was_idle |= only_idle;
    }
}

void watch_progress_periodic(struct api_watches *watches, struct watch_stream *stream)
{
    notify(watches, stream, true);
}

void watch_progress_compacted(struct api_watches *watches, struct watch_stream *stream)
{
    int64_t compacted = sr_store_compact_revision(watches->api->env->store);
    if (compacted <= stream->compacted || watch_live_revision(watches) < compacted) {
        return;
    }
    notify(watches, stream, false);
    if (!watch_is_blocked(stream, NULL)) { /* otherwise the next tick tries again */
        stream->compacted = compacted;
    }
}

void api_watches_drain(struct sr_api *api)
{
    struct api_watches *watches = api->watches;
    if (api_store_failed(api)) {
        return;
    }
    watches->has_new_events = true;
    api_watches_poll(api);
    for (struct sr_list *at = watches->streams.next; at != &watches->streams; at = at->next) {
        notify(watches, sr_container(at, struct watch_stream, all), false);
    }
}
