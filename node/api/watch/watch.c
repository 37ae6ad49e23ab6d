/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Watch service. One stream has many watchers. A request whose response cannot be sent yet
 * has no effect, and is handled again later.
 *
 * A watcher is authorized when it is created, and again after each change of users, roles, or
 * permissions. A denial at creation is final only after a read index.
 *
 * A stream cannot change its token, so the entire stream fails when the token expires, and the
 * client resumes on a new one (decision 0129). An open stream counts as a use of its token.
 */
#include "node/api/watch/watch.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/api/audit/response.h"
#include "node/api/auth/auth.h"
#include "node/api/watch/watch_internal.h"
#include "proto/budgets.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/encryption/aead.h"

/* ---- Authorization and auditing ---- */

/* Formats @error like a grpc-go error, as etcd does and its clients expect. */
static void format_rejection(enum sr_api_error error, char out[WATCH_REJECTION_MAX])
{
    const char *code = error == SR_API_INVALID_TOKEN ? "Unauthenticated"
                       : error == SR_API_USER_EMPTY  ? "InvalidArgument"
                                                     : "PermissionDenied";
    (void)snprintf(out, WATCH_REJECTION_MAX, "rpc error: code = %s desc = %s", code,
                   sr_api_error_text(error));
}

static struct api_watches *watches_of(const struct sr_api *api)
{
    return api_state(api, &api_watch_service);
}

enum watch_permission { WATCH_PERMITTED, WATCH_REJECTED, WATCH_DEFERRED };

static void resume_request(struct sr_api *api, struct api_pending *pending,
                           struct sr_result *result);
static void handle_first(struct api_watches *watches, struct watch_stream *watch);

/* False: too many calls are pending. */
static bool catch_up(struct sr_api *api, struct watch_stream *stream)
{
    struct sr_call *call = stream->stream.call;
    if (call->state != NULL) {
        return true; /* already waiting */
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .resume = resume_request};
    struct api_pending *pending = api_pending_add(api, call, &ops);
    if (pending != NULL && !api_try_read_index(api, pending)) {
        api_pending_drop(api, pending);
    }
    return call->state != NULL;
}

/* Requires a valid token from a client without a certificate. False: the stream is denied, or waits
 * for a read index. */
static bool watch_admits(struct api_watches *watches, struct watch_stream *stream)
{
    if (!stream->stream.call->is_anonymous || stream->was_admitted) {
        return true;
    }
    enum sr_api_error error = api_admit_anonymous(watches->api, stream->stream.call);
    stream->was_admitted = error == SR_API_NONE;
    if (error != SR_API_NONE && (stream->is_caught_up || !catch_up(watches->api, stream))) {
        stream->denied = error;
    }
    return stream->was_admitted;
}

/* Handles the deferred request again. This node has caught up, so a denial is now final. */
static void resume_request(struct sr_api *api, struct api_pending *pending,
                           struct sr_result *result)
{
    (void)result;
    struct sr_call *call = pending->call;
    struct watch_stream *watch =
        sr_container((struct api_stream *)call->stream, struct watch_stream, stream);
    watch->is_caught_up = true;
    api_pending_drop(api, pending);
    if (watch->first.size > 0) {
        handle_first(watches_of(api), watch);
    } else {
        (void)watch_admits(watches_of(api), watch); /* the first request may have been empty */
        sr_call_resume(call);
    }
}

static void on_recorded(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    struct api_stream *stream = pending->call->stream;
    sr_container(stream, struct watch_stream, stream)->is_recorded = true;
    resume_request(api, pending, result);
}

/* Starts an audit event. Returns the user name. */
static const char *describe_watcher(struct sr_api *api, const struct sr_call *call,
                                    const struct sr_interval *interval, int64_t start_revision)
{
    const char *user = api_audit_describe(api, call, NULL);
    sr_audit_keys_add(&api_audit(api)->description.keys, SR_AUDIT_READ, interval->begin,
                      interval->end);
    sr_audit_detail(&api_audit(api)->description, "start_revision", "%lld",
                    (long long)start_revision);
    return user;
}

static enum watch_permission record_watcher(struct sr_api *api, struct sr_call *call,
                                            const struct sr_interval *interval,
                                            int64_t start_revision, const char **ret_reason)
{
    if (call->state != NULL) {
        return WATCH_DEFERRED;
    }
    if (api_exceeds(call->identity, SR_RESOURCE_AUDIT)) {
        *ret_reason = api_share_message(call->identity, SR_API_SHARE_EXCEEDED, SR_RESOURCE_AUDIT);
        return WATCH_REJECTED;
    }
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = on_recorded};
    const char *user = describe_watcher(api, call, interval, start_revision);
    if (api_audit_omit_spanning_reads(api)) {
        api_audit_response(api, call, user, API_RESPONSE_OF_WATCH);
    }
    enum sr_api_error error =
        api_accepts_audited_reads(api) ? api_audit_await(api, call, user, &ops) : SR_API_NO_SPACE;
    *ret_reason = sr_api_error_text(error);
    return error == SR_API_NONE ? WATCH_DEFERRED : WATCH_REJECTED;
}

/* Checks that the user may watch @interval. A deferred request is handled again later. After a
 * rejection, *ret_reason is for the client, and valid until the next call. */
static enum watch_permission watch_authorize(struct api_watches *watches,
                                             struct watch_stream *stream,
                                             const struct sr_interval *interval,
                                             int64_t start_revision, const char **ret_reason)
{
    struct sr_api *api = watches->api;
    api_access_refresh(api);
    enum sr_api_error error =
        api_permits(api, stream->stream.call, SR_RIGHT_READ, interval->begin, interval->end);
    if (error == SR_API_AUTH_PENDING || (error == SR_API_INVALID_TOKEN && stream->was_admitted)) {
        stream->denied = error;
        return WATCH_DEFERRED;
    }
    stream->was_admitted |= error == SR_API_NONE || error == SR_API_PERMISSION_DENIED ||
                            error == SR_API_ATTRIBUTION_REQUIRED ||
                            error == SR_API_END_USER_REQUIRED || error == SR_API_END_USER_DENIED;
    bool is_final = stream->is_caught_up;
    bool is_recorded = stream->is_recorded;
    stream->is_caught_up = false;
    stream->is_recorded = false;
    if (error != SR_API_NONE && !is_final && catch_up(api, stream)) {
        return WATCH_DEFERRED;
    }
    if (error == SR_API_PERMISSIONS_STALE) {
        stream->denied = error;
        return WATCH_DEFERRED;
    }
    struct sr_call *call = stream->stream.call;
    if (error == SR_API_NONE && !is_recorded && api_audit_covers(api, interval)) {
        if (!api_audit_is_on(api)) {
            stream->denied = SR_API_MEMBERSHIP_UNKNOWN; /* the client retries */
            return WATCH_DEFERRED;
        }
        return record_watcher(api, call, interval, start_revision, ret_reason);
    }
    if (error != SR_API_NONE && api_audit_is_on(api)) {
        api_audit_rejected(api, call, describe_watcher(api, call, interval, start_revision),
                           sr_audit_outcome(error));
    }
    if (error != SR_API_NONE) {
        format_rejection(error, watches->rejection);
        *ret_reason = watches->rejection;
        return WATCH_REJECTED;
    }
    return WATCH_PERMITTED;
}

static void watch_check_credential(struct api_watches *watches, struct watch_stream *stream)
{
    Strongroom__Caller caller;
    const struct sr_call *call = stream->stream.call;
    api_access_refresh(watches->api);
    if (stream->was_admitted && (call->token[0] != 0 || call->end_user_token != NULL) &&
        api_identify(watches->api, call, &caller) == SR_API_INVALID_TOKEN) {
        stream->denied = SR_API_INVALID_TOKEN;
    } else if (!sr_list_is_empty(&stream->watchers) && api_access_is_stale(watches->api)) {
        stream->denied = SR_API_PERMISSIONS_STALE;
    }
}

/* Cancels the watchers of @stream that its user may no longer read. */
static void check_stream(struct api_watches *watches, struct watch_stream *stream)
{
    struct sr_api *api = watches->api;
    Strongroom__Caller caller;
    enum sr_api_error auth_error = api_identify(api, stream->stream.call, &caller);
    if (auth_error == SR_API_INVALID_TOKEN && stream->was_admitted) {
        stream->denied = auth_error;
        return;
    }
    struct sr_list *next = NULL;
    for (struct sr_list *at = stream->watchers.next; at != &stream->watchers; at = next) {
        struct watcher *watcher = sr_container(at, struct watcher, stream_link);
        const struct sr_interval interval = watch_set_interval(watcher->set);
        next = at->next;
        if (watcher->state == WATCHER_ABORTED ||
            (auth_error == SR_API_NONE && sr_access_permits(api_access(api), &caller, SR_RIGHT_READ,
                                                            interval.begin, interval.end))) {
            continue;
        }
        enum sr_api_error error = auth_error != SR_API_NONE ? auth_error : SR_API_PERMISSION_DENIED;
        format_rejection(error, watches->rejection);
        watcher_abort(watches, watcher, 0, watches->rejection);
        if (watcher->state != WATCHER_ABORTED) { /* the client cannot receive the cancellation */
            stream->denied = error;
            return;
        }
    }
}

/* Cancels the watchers that are no longer permitted. Must run after a view is opened and before its
 * events are sent. */
static void watch_check_users(struct api_watches *watches)
{
    api_access_refresh(watches->api);
    const Strongroom__AuthState *auth_state = sr_access_auth_state(api_access(watches->api));
    uint64_t updates = sr_access_updates(api_access(watches->api));
    if (updates == watches->access_updates) {
        return;
    }
    watches->access_updates = updates;
    struct sr_list *next = NULL;
    for (struct sr_list *at = watches->streams.next; auth_state->enabled && at != &watches->streams;
         at = next) {
        next = at->next;
        check_stream(watches, sr_container(at, struct watch_stream, all));
    }
}

/* Whether a new audit policy covers keys that @stream watches. Its client must then watch again. */
static bool watch_needs_audit(struct api_watches *watches, struct watch_stream *stream)
{
    uint64_t epoch = api_audit_state(watches->api)->policy_epoch;
    bool needs_audit = false;
    for (struct sr_list *at = stream->watchers.next;
         !needs_audit && stream->audit_epoch != epoch && at != &stream->watchers; at = at->next) {
        const struct watcher *watcher = sr_container(at, struct watcher, stream_link);
        const struct sr_interval interval = watch_set_interval(watcher->set);
        needs_audit = api_audit_covers(watches->api, &interval);
    }
    stream->audit_epoch = epoch;
    return needs_audit;
}

/* ---- Polling: all watchers share one view per iteration ---- */

/* How long the loop reads events before it polls its sockets again. */
#define POLL_BUDGET_NS UINT64_C(4000000)
/* How many blocked streams each wakeup checks. A tick checks all. */
#define UNBLOCKED_MAX 16

static void *open_watches(struct sr_api *api)
{
    struct api_watches *watches = sr_zalloc(sizeof(*watches));
    watches->api = api;
    watch_index_init(&watches->index);
    sr_list_init(&watches->streams);
    sr_list_init(&watches->blocked);
    sr_list_init(&watches->unsynced);
    sr_list_init(&watches->on_disk);
    sr_list_init(&watches->stalled);
    watches->next.revision = 1;
    watches->notifier.mailbox = api->mailbox;
    sr_store_add_notifier(api->env->store, &watches->notifier);
    return watches;
}

static void close_watches(void *state)
{
    struct api_watches *watches = state;
    sr_check(sr_list_is_empty(&watches->streams));
    if (watches->batch != NULL) { /* its thread has been joined */
        watches->batch->kind->free(watches->batch);
    }
    watch_index_close(&watches->index);
    sr_hashmap_close(&watches->by_id);
    sr_buf_close(&watches->packed);
    sr_buf_close(&watches->long_read.body);
    sr_buf_wipe(&watches->next_key);
    sr_free(watches->events);
    sr_free(watches->matches);
    sr_free(watches);
}

static bool watches_on_msg(struct sr_api *api, const struct sr_msg *msg)
{
    struct api_watches *watches = watches_of(api);
    if (msg != &watches->notifier.msg) {
        return false;
    }
    watches->notifier_armed = false;
    watches->has_new_events = true;
    return true;
}

static void watches_unblock(struct sr_api *api)
{
    struct api_watches *watches = watches_of(api);
    for (int i = 0; i < UNBLOCKED_MAX && !sr_list_is_empty(&watches->blocked); i++) {
        struct sr_list *item = watches->blocked.next;
        sr_list_remove(item);
        sr_list_append(&watches->blocked, item);
        watch_unblock(watches, sr_container(item, struct watch_stream, blocked));
    }
}

/* Later revisions trigger the notifier, and earlier ones are in the next view. */
static void arm_notifier(struct api_watches *watches)
{
    if (!watches->notifier_armed && watches->live_count > 0) {
        watches->notifier_armed = true;
        sr_store_notifier_arm(&watches->notifier);
    }
}

static void read_with(struct api_watches *watches, struct sr_view *view)
{
    struct sr_consensus_info info;
    sr_consensus_info(watches->api->env->consensus, &info);
    watches->term = info.term;
    uint64_t started_ns = sr_clock_monotonic_ns();
    watch_live_read(watches, view, started_ns + POLL_BUDGET_NS / 2);
    api_charge_work(watches->api, sr_clock_monotonic_ns() - started_ns);
    if (watch_catch_up_is_due(watches)) {
        watch_catch_up(watches, view, started_ns + POLL_BUDGET_NS);
    }
}

static void watches_poll(struct sr_api *api)
{
    struct api_watches *watches = watches_of(api);
    watch_check_users(watches);
    if (!watches->has_new_events && !watch_catch_up_is_due(watches)) {
        return;
    }
    arm_notifier(watches);
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    int status = sr_view_open(api->env->store, &view, &err);
    if (status == SR_LIMIT) {
        return; /* all views are in use: the next tick retries */
    }
    if (status != SR_OK) {
        sr_log(SR_LOG_ERROR, "api", "failed to read watch events", "reason=\"%s\"", err.text);
        return; /* the next tick fails all calls */
    }
    watches->has_new_events = false;
    watch_check_users(watches);
    read_with(watches, view);
    sr_view_close(view);
    if (watches->has_new_events || watch_catch_up_is_due(watches)) {
        api_schedule_poll(api);
    }
}

/* Progress notifications. A client resumes a watch after the last revision that it received.
 * If that revision is compacted, the watch fails although it missed nothing. So notifications are
 * sent periodically, with each compaction, and before the node closes its streams.
 */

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

static void watch_progress_compacted(struct api_watches *watches, struct watch_stream *stream)
{
    int64_t compacted = sr_store_compact_revision(watches->api->env->store);
    if (compacted <= stream->compacted || watch_live_revision(watches) < compacted) {
        return;
    }
    notify(watches, stream, false);
    if (!watch_is_blocked(stream, NULL)) { /* otherwise the next tick retries */
        stream->compacted = compacted;
    }
}

static void watches_drain(struct sr_api *api)
{
    struct api_watches *watches = watches_of(api);
    if (api_store_failed(api)) {
        return;
    }
    watches->has_new_events = true;
    watches_poll(api);
    for (struct sr_list *at = watches->streams.next; at != &watches->streams; at = at->next) {
        notify(watches, sr_container(at, struct watch_stream, all), false);
    }
}

/* How long a finished stream stays open, since a rejected client may retry immediately. */
#define IDLE_NS UINT64_C(1000000000)

/* For responses that concern no watcher, or one that was not created. */
#define NO_WATCH_ID (-1)

static int64_t published_revision(const struct api_watches *watches)
{
    return sr_store_revision(watches->api->env->store);
}

/* ---- Requests: these return false if the response cannot be sent yet ---- */

static bool reject_watcher(struct api_watches *watches, struct watch_stream *stream,
                           int64_t published, const char *reason)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    response.watch_id = NO_WATCH_ID;
    response.created = true;
    response.canceled = true;
    response.cancel_reason = sr_unconst(reason);
    return watch_send(watches, stream, published, &response);
}

/* An empty key means the smallest key, a single zero byte. */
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

/* Returns why the identity of @stream may not have another watcher, or NULL. */
static const char *check_share(struct api_watches *watches, struct watch_stream *stream)
{
    struct sr_call *call = stream->stream.call;
    if (sr_list_is_empty(&stream->watchers)) {
        api_assign_identity(watches->api, call);
    }
    for (enum sr_resource i = SR_RESOURCE_WATCHERS; i <= SR_RESOURCE_WATCHED_KEYS; i++) {
        if (api_exceeds(call->identity, i)) {
            return api_share_message(call->identity, SR_API_SHARE_EXCEEDED, i);
        }
    }
    return NULL;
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
    if ((reason = check_share(watches, stream)) != NULL) {
        return reject_watcher(watches, stream, published, reason);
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

/* Sends the stream's progress if all its watchers are synced. Otherwise the client must retry. */
static bool send_progress(struct api_watches *watches, struct watch_stream *stream)
{
    watches->has_new_events = true;
    watches_poll(watches->api);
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
        return true; /* etcd ignores unknown requests */
    }
}

/* ---- The stream ---- */

static struct watch_stream *stream_of(struct api_stream *stream)
{
    return sr_container(stream, struct watch_stream, stream);
}

static bool on_message(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message)
{
    struct watch_stream *watch = stream_of(stream);
    watch->has_deferred =
        watch->first.size > 0 || api_must_pause(stream->call->identity) ||
        !handle_request(watches_of(api), watch, (const Etcdserverpb__WatchRequest *)message);
    return !watch->has_deferred;
}

/* Adds up to 10 % of jitter, so that streams that started together spread out. */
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

/* Whether the client has half-closed the stream and all its watchers are canceled. etcd leaves such
 * a stream open, but a client that only reads, as with JSON, would take it for a live watch. */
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

/* Go clients abort on UNAUTHENTICATED. On UNAVAILABLE they log in again and resume. */
static void fail_denied(struct sr_api *api, struct watch_stream *watch)
{
    api_stream_fail(api, &watch->stream,
                    watch->denied == SR_API_INVALID_TOKEN ? SR_API_LOG_IN_AGAIN : watch->denied);
}

/* Pauses @watch while its identity exceeds its share. Its watchers then catch up from the history.
 * Their ranges stay in the index, though; if that alone costs too much, the stream fails, and this
 * returns false. */
static bool pace_stream(struct sr_api *api, struct watch_stream *watch)
{
    struct sr_call *call = watch->stream.call;
    int64_t debt_ns = call->identity->share->quotas[SR_RESOURCE_LOOP_TIME].used;
    bool was_paused = watch->is_paused;
    watch->is_paused =
        watch->first.size == 0 && (api_exceeds(call->identity, SR_RESOURCE_LOOP_TIME) ||
                                   api_exceeds(call->identity, SR_RESOURCE_RESPONSES));
    if (watch->is_paused && !was_paused) {
        watch->paused_debt_ns = debt_ns;
        watch_live_leave(watches_of(api), watch);
    } else if (watch->is_paused && debt_ns > watch->paused_debt_ns + SR_SHARE_DEBT_NS_MAX) {
        api_stream_cancel(api, &watch->stream);
        api_fail_share(call, SR_API_THROTTLED, SR_RESOURCE_LOOP_TIME);
        return false;
    }
    return true;
}

static void on_tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    struct watch_stream *watch = stream_of(stream);
    if (watch_needs_audit(watches_of(api), watch)) {
        watch->denied = SR_API_LEADER_CHANGED; /* makes every client watch again */
    }
    watch_check_credential(watches_of(api), watch);
    if (watch->denied != SR_API_NONE) {
        fail_denied(api, watch);
        return;
    }
    if (!pace_stream(api, watch)) {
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
        watch->progress_ns = now_ns + progress_interval_ns(watches_of(api));
    } else if (now_ns >= watch->progress_ns) {
        watch->progress_ns = now_ns + progress_interval_ns(watches_of(api));
        notify(watches_of(api), watch, true);
    }
    watch_progress_compacted(watches_of(api), watch);
    watch_unblock(watches_of(api), watch); /* last, because it may close the stream */
}

static void on_free(struct sr_api *api, struct api_stream *stream)
{
    struct watch_stream *watch = stream_of(stream);
    while (!sr_list_is_empty(&watch->watchers)) {
        watcher_free(watches_of(api),
                     sr_container(watch->watchers.next, struct watcher, stream_link));
    }
    sr_list_remove(&watch->all);
    sr_list_remove(&watch->blocked);
    sr_gauge_add(&api->env->watch_metrics->streams, -1);
    sr_buf_close(&watch->first);
    sr_free(watch);
}

/* Saves the first request if it was deferred. The RPC layer redelivers only later ones. */
static bool save_first(struct watch_stream *watch)
{
    const struct sr_call *call = watch->stream.call;
    if (call->state != NULL) {
        sr_buf_append(&watch->first, call->message.data, call->message.size);
    }
    return call->state != NULL;
}

/* Handles the first request after it was deferred. May close the call. */
static void handle_first(struct api_watches *watches, struct watch_stream *watch)
{
    struct sr_arena *arena = &watches->api->arena;
    const Etcdserverpb__WatchRequest *request =
        (const Etcdserverpb__WatchRequest *)sr_message_unpack(
            &etcdserverpb__watch_request__descriptor, arena, watch->first.data, watch->first.size,
            NULL);
    bool accepted = request != NULL && handle_request(watches, watch, request);
    if (!accepted && watch->stream.call->state != NULL) {
        sr_arena_reset(arena);
        return; /* it now waits for its audit event */
    }
    sr_buf_close(&watch->first);
    if (watch->denied != SR_API_NONE) {
        fail_denied(watches->api, watch);
    } else if (!accepted) {
        api_stream_fail(watches->api, &watch->stream, SR_API_TOO_MANY_REQUESTS);
    } else {
        sr_call_resume(watch->stream.call); /* delivers the requests that arrived meanwhile */
    }
    sr_arena_reset(arena);
}

static void handle_watch(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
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
    sr_list_append(&watches_of(api)->streams, &watch->all);
    sr_gauge_add(&api->env->watch_metrics->streams, 1);
    if (!handle_request(watches_of(api), watch, (const Etcdserverpb__WatchRequest *)message) &&
        !save_first(watch) && watch->denied == SR_API_NONE) {
        api_stream_fail(api, &watch->stream, SR_API_TOO_MANY_REQUESTS);
    }
}

static const struct api_method methods[] = {
    /* Each watcher is authorized separately. */
    {SR_METHOD_WATCH, handle_watch, .flags = STREAM | OPEN | CHECKS_TOKEN, .returns_records = true},
    {0},
};

const struct api_service api_watch_service = {.methods = methods,
                                              .open = open_watches,
                                              .close = close_watches,
                                              .poll = watches_poll,
                                              .wake = watches_unblock,
                                              .on_msg = watches_on_msg,
                                              .drain = watches_drain};
