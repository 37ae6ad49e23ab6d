/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends progress notifications. A client resumes a watch after the last revision that it received.
 * If that revision is compacted, the watch fails although it missed nothing. So notifications are
 * sent periodically, with each compaction, and before the node closes its streams.
 */
#include "node/api/watch_internal.h"

static void notify(struct service_watches *watches, struct watch_stream *stream, bool only_quiet)
{
    int64_t revision = watch_live_revision(watches);
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = at->next) {
        struct watcher *watcher = sr_container(at, struct watcher, of_stream);
        Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
        response.watch_id = watcher->id;
        if (watcher->progress_notify && (watcher->was_quiet || !only_quiet) &&
            watcher_is_synced(watcher, revision) && !watch_is_blocked(stream, NULL)) {
            (void)watch_send(watches, stream, revision, &response);
        }
        watcher->was_quiet |= only_quiet;
    }
}

void watch_progress_periodic(struct service_watches *watches, struct watch_stream *stream)
{
    notify(watches, stream, true);
}

void watch_progress_compacted(struct service_watches *watches, struct watch_stream *stream)
{
    int64_t compacted = sr_store_compact_revision(watches->service->context->store);
    if (compacted <= stream->compacted || watch_live_revision(watches) < compacted) {
        return;
    }
    notify(watches, stream, false);
    if (!watch_is_blocked(stream, NULL)) { /* otherwise the next tick tries again */
        stream->compacted = compacted;
    }
}

void service_watches_drain(struct sr_service *service)
{
    struct service_watches *watches = service->watches;
    if (service_store_failed(service)) {
        return;
    }
    watches->has_new_events = true;
    service_watches_turn(service);
    for (struct sr_list *at = watches->streams.next; at != &watches->streams; at = at->next) {
        notify(watches, sr_container(at, struct watch_stream, all), false);
    }
}
