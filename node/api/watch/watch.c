/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Watch: one call has many watchers. Its client creates and cancels them, and asks how far
 * they are. A request whose answer the client does not take now has no effect. It comes again.
 */
#include "node/api/audit/audit.h"
#include "node/api/watch/watch_internal.h"
#include "proto/budgets.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"

/* How long a call stays open when nothing can come any more. Who is refused may ask again at once.
 */
#define IDLE_NS UINT64_C(1000000000)

/* In answers that are about no watcher, or about one that was not created. */
#define NO_WATCH_ID (-1)

static int64_t published_revision(const struct api_watches *watches)
{
    return sr_store_revision(watches->api->env->store);
}

/* ---- Requests: false when the client does not take the answer now ---- */

static bool reject_watcher(struct api_watches *watches, struct watch_stream *stream,
                           int64_t published, const char *reason)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = NO_WATCH_ID;
    response.created = true;
    response.canceled = true;
    response.cancel_reason = api_unconst(reason);
    return watch_send(watches, stream, published, &response);
}

/* An empty key is the smallest there is, the byte 0. */
static struct sr_interval interval_of(const Etcdserverpb__WatchCreateRequest *request)
{
    static const uint8_t smallest[] = {0};
    struct sr_interval interval = {{request->key.data, request->key.len},
                                   {request->range_end.data, request->range_end.len}};
    if (interval.begin.size == 0) {
        interval.begin = (struct sr_bytes){smallest, sizeof(smallest)};
    }
    return interval;
}

/* Nothing can be in it: it ends where it begins, or before. */
static bool is_empty(const struct sr_interval *interval)
{
    bool is_open_ended = interval->end.size == 1 && interval->end.data[0] == 0;
    return interval->end.size > 0 && !is_open_ended &&
           sr_bytes_compare(interval->begin, interval->end) >= 0;
}

static bool has_space(const struct api_watches *watches, const struct sr_interval *interval)
{
    const struct sr_watch_metrics *metrics = watches->api->env->watch_metrics;
    return sr_gauge_read(&metrics->watchers) < (int64_t)sr_budget(SR_BUDGET_WATCHERS) &&
           sr_gauge_read(&metrics->key_bytes) +
                   (int64_t)(interval->begin.size + interval->end.size) <=
               (int64_t)sr_budget(SR_BUDGET_WATCHED_KEYS);
}

static bool create_watcher(struct api_watches *watches, struct watch_stream *stream,
                           const Etcdserverpb__WatchCreateRequest *request)
{
    int64_t published = published_revision(watches);
    struct sr_interval interval = interval_of(request);
    const char *reason = NULL;
    enum watch_permission permission =
        watch_authorize(watches, stream, &interval, request->start_revision, &reason);
    if (permission != WATCH_PERMITTED) {
        return permission == WATCH_REJECTED && reject_watcher(watches, stream, published, reason);
    }
    if (request->start_revision < 0) {
        return reject_watcher(watches, stream, published, sr_api_error_text(SR_API_COMPACTED));
    }
    if (is_empty(&interval)) {
        return reject_watcher(watches, stream, published, "mvcc: watcher range is empty");
    }
    if (!has_space(watches, &interval)) {
        return reject_watcher(watches, stream, published, "strongroom: too many watchers");
    }
    int64_t id = request->watch_id;
    if (id != 0 && (id == NO_WATCH_ID || watcher_find(watches, stream, id) != NULL)) {
        return reject_watcher(watches, stream, published,
                              "mvcc: duplicate watch ID provided on the WatchStream");
    }
    while (request->watch_id == 0 && watcher_find(watches, stream, stream->next_id) != NULL) {
        stream->next_id++;
    }
    id = id != 0 ? id : stream->next_id;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = id;
    response.created = true;
    if (!watch_send(watches, stream, published, &response)) {
        return false;
    }
    stream->next_id += request->watch_id == 0;
    watcher_add(watches, stream, id, request, &interval, published);
    return true;
}

static bool cancel_watcher(struct api_watches *watches, struct watch_stream *stream, int64_t id)
{
    struct watcher *watcher = watcher_find(watches, stream, id);
    if (watcher == NULL) {
        return true;
    }
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = id;
    response.canceled = true;
    if (!watch_send(watches, stream, published_revision(watches), &response)) {
        return false;
    }
    watcher_free(watches, watcher);
    return true;
}

/* Tell how far all watchers of the call are, if all are in sync. Otherwise say nothing: the client
 * asks again. */
static bool send_progress(struct api_watches *watches, struct watch_stream *stream)
{
    watches->has_new_events = true;
    api_watches_poll(watches->api);
    int64_t revision = watch_live_revision(watches);
    if (watch_is_blocked(stream, NULL)) {
        return false;
    }
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = at->next) {
        if (!watcher_is_synced(sr_container(at, struct watcher, stream_link), revision)) {
            return true;
        }
    }
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = NO_WATCH_ID;
    return sr_list_is_empty(&stream->watchers) || watch_send(watches, stream, revision, &response);
}

static bool handle_request(struct api_watches *watches, struct watch_stream *stream,
                           const Etcdserverpb__WatchRequest *request)
{
    struct sr_consensus_info info;
    sr_consensus_info(watches->api->env->consensus, &info);
    watches->term = info.term;
    if (!watch_admits(watches, stream) || watch_is_blocked(stream, NULL)) {
        return false;
    }
    switch (request->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        return create_watcher(watches, stream, request->create_request);
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        return cancel_watcher(watches, stream, request->cancel_request->watch_id);
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        return send_progress(watches, stream);
    default:
        return true; /* etcd ignores what it does not know */
    }
}

/* ---- The call ---- */

static struct watch_stream *stream_of(struct api_stream *stream)
{
    return sr_container(stream, struct watch_stream, stream);
}

static bool on_message(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message)
{
    struct watch_stream *watch = stream_of(stream);
    watch->has_deferred =
        watch->first.size > 0 ||
        !handle_request(api->watches, watch, (const Etcdserverpb__WatchRequest *)message);
    return !watch->has_deferred;
}

/* A tenth more at random: those that began together do not stay together. */
static uint64_t progress_interval_ns(const struct api_watches *watches)
{
    uint64_t interval_ns = watches->api->env->watch_progress_interval_ms * UINT64_C(1000000);
    uint64_t random = 0;
    sr_random_bytes(&random, sizeof(random));
    return interval_ns + random % (interval_ns / 10 + 1);
}

static void on_half_close(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    stream_of(stream)->is_half_closed = true;
}

/* Whether nothing can come any more: the client sends no more requests, and the watchers that it
 * had are cancelled. etcd leaves such a call open. But a client that only reads, as with JSON, may
 * take a call that stays open for a watch that works. */
static bool is_finished(const struct watch_stream *stream)
{
    if (!stream->is_half_closed || !stream->has_canceled) {
        return false;
    }
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = at->next) {
        if (sr_container(at, struct watcher, stream_link)->state != WATCHER_ABORTED) {
            return false;
        }
    }
    return true;
}

/* Go clients give up on UNAUTHENTICATED. On UNAVAILABLE they log in again and resume. */
static void fail_denied(struct sr_api *api, struct watch_stream *watch)
{
    struct sr_call *call = watch->stream.call;
    if (watch->denied != SR_API_INVALID_TOKEN) {
        api_stream_fail(api, &watch->stream, watch->denied);
        return;
    }
    api_stream_cancel(api, &watch->stream);
    sr_call_fail(call, SR_GRPC_UNAVAILABLE,
                 "strongroom: the auth token of this call is no longer valid: log in again");
}

static void on_tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    struct watch_stream *watch = stream_of(stream);
    if (watch_needs_audit(api->watches, watch)) {
        watch->denied = SR_API_LEADER_CHANGED; /* which makes every client watch again */
    }
    watch_check_token(api->watches, watch);
    if (watch->denied != SR_API_NONE) {
        fail_denied(api, watch);
        return;
    }
    if (is_finished(watch)) {
        watch->idle_ns = watch->idle_ns == 0 ? now_ns : watch->idle_ns;
        if (now_ns - watch->idle_ns >= IDLE_NS) {
            api_stream_end(api, stream);
        }
        return;
    }
    if (watch->progress_ns == 0) {
        watch->progress_ns = now_ns + progress_interval_ns(api->watches);
    } else if (now_ns >= watch->progress_ns) {
        watch->progress_ns = now_ns + progress_interval_ns(api->watches);
        watch_progress_periodic(api->watches, watch);
    }
    watch_progress_compacted(api->watches, watch);
    watch_unblock(api->watches, watch); /* comes last: it may end the call */
}

static void on_free(struct sr_api *api, struct api_stream *stream)
{
    struct watch_stream *watch = stream_of(stream);
    while (!sr_list_is_empty(&watch->watchers)) {
        watcher_free(api->watches, sr_container(watch->watchers.next, struct watcher, stream_link));
    }
    sr_list_remove(&watch->all);
    sr_list_remove(&watch->blocked);
    sr_gauge_add(&api->env->watch_metrics->streams, -1);
    sr_buf_close(&watch->first);
    sr_free(watch);
}

/* Keep the first request while it waits for this node to catch up: only further ones come again. */
static bool save_first(struct watch_stream *watch)
{
    const struct sr_call *call = watch->stream.call;
    if (call->state != NULL) {
        sr_buf_append(&watch->first, call->message.data, call->message.size);
    }
    return call->state != NULL;
}

void watch_handle_first(struct api_watches *watches, struct watch_stream *watch)
{
    struct sr_arena *arena = &watches->api->arena;
    const Etcdserverpb__WatchRequest *request =
        (const Etcdserverpb__WatchRequest *)sr_message_unpack(
            &etcdserverpb__watch_request__descriptor, arena, watch->first.data, watch->first.size,
            NULL);
    bool accepted = request != NULL && handle_request(watches, watch, request);
    if (!accepted && watch->stream.call->state != NULL) {
        sr_arena_reset(arena);
        return; /* now it waits for its entry in the audit log */
    }
    sr_buf_close(&watch->first);
    if (watch->denied != SR_API_NONE) {
        fail_denied(watches->api, watch);
    } else if (!accepted) {
        api_stream_fail(watches->api, &watch->stream, SR_API_TOO_MANY_REQUESTS);
    } else {
        sr_call_resume(watch->stream.call); /* further requests have waited meanwhile */
    }
    sr_arena_reset(arena);
}

void api_watch(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_stream_kind kind = {
        .message = on_message, .half_close = on_half_close, .tick = on_tick, .free = on_free};
    struct watch_stream *watch = sr_zalloc(sizeof(*watch));
    watch->compacted = sr_store_compact_revision(api->env->store);
    watch->audit_epoch = api_audit_state(api)->policy_epoch;
    sr_list_init(&watch->all);
    sr_list_init(&watch->blocked);
    sr_list_init(&watch->watchers);
    sr_list_init(&watch->waiting);
    api_stream_open(api, &watch->stream, call, &kind);
    sr_list_append(&api->watches->streams, &watch->all);
    sr_gauge_add(&api->env->watch_metrics->streams, 1);
    if (!handle_request(api->watches, watch, (const Etcdserverpb__WatchRequest *)message) &&
        !save_first(watch) && watch->denied == SR_API_NONE) {
        api_stream_fail(api, &watch->stream, SR_API_TOO_MANY_REQUESTS);
    }
}
