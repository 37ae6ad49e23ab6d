/* SPDX-License-Identifier: Apache-2.0
 *
 * What a watch sends, and what happens when the client does not take it. Then the sender keeps
 * nothing but its place. It goes on when there is room for the message that was refused.
 */
#include "node/api/watch/watch_internal.h"

#define FIELD_WATCH_ID 0x10
#define FIELD_FRAGMENT 0x38

bool watch_is_blocked(const struct watch_stream *stream, const struct watcher *watcher)
{
    return stream->denied != SR_API_NONE || stream->is_full ||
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
    api_number_append(events, FIELD_WATCH_ID, (uint64_t)watcher->id);
    api_number_append(events, FIELD_FRAGMENT, is_fragment);
    if (!send_or_block(watches, stream, events)) {
        return false;
    }
    watcher->was_idle = false;
    stream->fragmenting = is_fragment ? watcher : NULL;
    sr_count(&watches->api->env->watch_metrics->messages, 1);
    return true;
}

bool watch_send(struct api_watches *watches, struct watch_stream *stream, int64_t revision,
                Etcdserverpb__WatchResponse *response)
{
    struct sr_buf *message = api_reply_buffer(watches->api);
    api_header_append(watches->api, message, revision, watches->term);
    size_t size = protobuf_c_message_get_packed_size(&response->base);
    protobuf_c_message_pack(&response->base, sr_buf_extend(message, size));
    bool accepted = send_or_block(watches, stream, message);
    stream->has_canceled |= accepted && response->canceled;
    return accepted;
}

/* Let those go on that wait and are not blocked any more. */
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
    wake_waiting(watches, stream);
    if (stream->has_deferred && !watch_is_blocked(stream, NULL)) {
        stream->has_deferred = false;
        sr_call_resume(stream->stream.call); /* may end the call */
    }
}
