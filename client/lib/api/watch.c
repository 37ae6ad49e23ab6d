/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a watch as a stream. Each new request starts at the first undelivered revision.
 * Servers never split a revision, so no event is duplicated or lost.
 *
 * `last_revision` only grows, and only past revisions whose events a reader has taken. A response
 * without events advances it too, if it shows that there are none up to its revision.
 *
 * The server ends a watch with a message, and not with a gRPC status. So rpc/retry.c never sees
 * that, and this file handles a rejected token itself.
 */
#include "client/lib/api/watch.h"

#include <string.h>

#include "client/lib/core/caller.h"
#include "client/lib/rpc/auth.h"
#include "proto/watch.pb-c.h"

struct watch {
    struct strongroom_stream stream;
    struct key_range keys;
    bool wants_previous;
    int64_t last_revision; /* last revision delivered; -1: start at the node's current one */
    bool has_retried;      /* with a new token, since the watch was last accepted */
};

static void request_events(struct strongroom_stream *stream, struct call *rpc)
{
    struct watch *watch = (struct watch *)stream;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = watch->keys.key;
    create.range_end = watch->keys.end;
    create.start_revision = watch->last_revision + 1;
    create.prev_kv = watch->wants_previous;
    create.progress_notify = true; /* otherwise compaction would overtake an idle watch */
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    call_send(rpc, SR_METHOD_WATCH, CALL_READ | CALL_STREAM | CALL_LONG, &request.base,
              stream_on_end);
}

static void advance_to(struct watch *watch, int64_t revision)
{
    /* The revision is the server's, and the next request adds 1 to it. */
    if (revision > watch->last_revision && revision < INT64_MAX) {
        watch->last_revision = revision;
    }
}

/* A watcher is canceled by a message of etcd's protocol, which has only a text. */
static bool has_cancel_reason(const Etcdserverpb__WatchResponse *response, enum sr_api_error error)
{
    return strstr(response->cancel_reason, sr_api_error_text(error)) != NULL;
}

/* If such a token is invalid, the next RPC has a renewed one, or is rejected with the reason. */
static bool has_identity_token(const struct strongroom_stream *stream)
{
    return auth_has_token_source(stream->client) ||
           caller_end_user_token(stream->client, stream->caller) != NULL;
}

static void handle_cancel(struct watch *watch, const Etcdserverpb__WatchResponse *response)
{
    struct strongroom_stream *stream = &watch->stream;
    bool has_old_token = has_cancel_reason(response, SR_API_INVALID_TOKEN) ||
                         has_cancel_reason(response, SR_API_AUTH_REVISION_OLD);
    enum strongroom_code code = has_cancel_reason(response, SR_API_PERMISSION_DENIED) ||
                                        has_cancel_reason(response, SR_API_END_USER_REQUIRED) ||
                                        has_cancel_reason(response, SR_API_END_USER_DENIED)
                                    ? STRONGROOM_DENIED
                                : has_old_token || has_cancel_reason(response, SR_API_USER_EMPTY)
                                    ? STRONGROOM_UNAUTHENTICATED
                                    : STRONGROOM_REJECTED;
    /* etcd 3.4 also reports an expired token as "permission denied". */
    bool may_need_token = has_old_token || (code != STRONGROOM_REJECTED && !watch->has_retried);
    if (response->compact_revision != 0) {
        /* Resuming would skip events, so only the application can recover. */
        stream->end_revision = response->compact_revision;
        stream_end(stream, STRONGROOM_COMPACTED,
                   "a compaction removed events that the watch had not received");
    } else if ((may_need_token && auth_request_login(stream->client, stream->login)) ||
               (has_old_token && has_identity_token(stream) && !watch->has_retried)) {
        /* The next RPC waits for the new token. The flag keeps a real denial from looping. */
        watch->has_retried = true;
        stream_restart(stream);
    } else {
        stream_end(stream, code, response->cancel_reason);
    }
}

static bool deliver_events(struct watch *watch, struct call *reader,
                           const Etcdserverpb__WatchResponse *response)
{
    struct strongroom_event *events =
        call_alloc(reader, &reader->arena, response->n_events * sizeof(*events));
    if (events == NULL) {
        return false;
    }
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        events[i] = (struct strongroom_event){event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE,
                                              kv_record(event->kv), kv_record(event->prev_kv)};
        advance_to(watch, events[i].record.mod_revision);
    }
    reader->result.events = events;
    reader->result.event_count = response->n_events;
    reader->result.revision = watch->last_revision;
    watch->stream.idle_rpcs = 0;
    call_finish(reader);
    return true;
}

static bool on_watch_response(struct strongroom_stream *stream, struct call *reader,
                              struct sr_bytes packed)
{
    struct watch *watch = (struct watch *)stream;
    if (!call_unpack(reader, sr_method(SR_METHOD_WATCH)->response, packed)) {
        return false;
    }
    const Etcdserverpb__WatchResponse *response = reader->response;
    if (response->canceled || response->compact_revision != 0) {
        handle_cancel(watch, response);
        return true;
    }
    if (response->n_events > 0) {
        return deliver_events(watch, reader, response);
    }
    watch->has_retried = false;
    /* The confirmation has the node's current revision, but earlier events may still follow. It is
     * the starting point only for a watch that has none. */
    if (!response->created || watch->last_revision < 0) {
        advance_to(watch, kv_revision(reader, response->header));
    }
    if (reader->is_opening) {
        reader->result.revision = watch->last_revision;
        call_finish(reader);
    }
    return true;
}

static bool watch_should_resume(struct strongroom_stream *stream, const struct call *rpc)
{
    (void)stream;
    return call_is_ok(rpc) || rpc->is_broken;
}

static struct strongroom_stream *watch_new(struct call *call, struct strongroom_bytes key,
                                           const struct strongroom_options *options)
{
    static const struct stream_kind kind = {sizeof(struct watch), request_events, on_watch_response,
                                            watch_should_resume};
    struct watch *watch = stream_new(call, &kind);
    if (watch == NULL || !kv_keys(call, &watch->stream.arena, key, options, &watch->keys)) {
        stream_free((struct strongroom_stream *)watch);
        return NULL;
    }
    watch->wants_previous = (options->flags & STRONGROOM_PREVIOUS) != 0;
    watch->last_revision = options->revision - 1;
    return &watch->stream;
}

struct strongroom_stream *watch_after(struct call *call, struct strongroom_bytes key,
                                      uint32_t flags, int64_t revision)
{
    return watch_new(call, key,
                     &(struct strongroom_options){.flags = flags,
                                                  .revision = revision + (revision < INT64_MAX)});
}

enum strongroom_code strongroom_watch(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret)
{
    return stream_open(client, watch_new, key, ret_stream, options, ret);
}
