/* SPDX-License-Identifier: Apache-2.0
 *
 * What users may watch. It is asked when a watcher is created, and again whenever users, roles or
 * permissions have changed: a watcher that is not permitted any more gets no event from then on.
 *
 * A call cannot change its token. When that is no longer valid, the whole call ends, so that its
 * client resumes on a new one (decision 0077). An open call counts as a use of its token.
 *
 * This node may not have heard yet of a login or a permission. So before it refuses a watcher, it
 * catches up, and the request comes again.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/watch/watch_internal.h"
#include "storage/audit/key_list.h"

/* As etcd gives it, and as clients look for it: the text of an error of Go's gRPC. */
static void format_rejection(enum sr_api_error error, char out[WATCH_REJECTION_MAX])
{
    const char *code = error == SR_API_INVALID_TOKEN ? "Unauthenticated"
                       : error == SR_API_USER_EMPTY  ? "InvalidArgument"
                                                     : "PermissionDenied";
    (void)snprintf(out, WATCH_REJECTION_MAX, "rpc error: code = %s desc = %s", code,
                   sr_api_error_text(error));
}

/* ---- Creating ---- */

/* The node has caught up: the client's request comes again, and now a refusal counts. */
static void resume_request(struct sr_api *api, struct sr_call *call, uint64_t tag,
                           struct sr_result *result)
{

    struct api_stream *stream = call->stream;
    if (result->error != SR_API_NONE) {
        api_stream_fail(api, stream, result->error);
        return;
    }
    struct watch_stream *watch = sr_container(stream, struct watch_stream, stream);
    watch->is_caught_up = true;
    watch->is_recorded = tag == 1;
    if (watch->first.size > 0) {
        watch_handle_first(api->watches, watch);
    } else {
        (void)watch_admits(api->watches, watch); /* the first request may have been empty */
        sr_call_resume(call);
    }
}

/* False: too many calls wait already. */
static bool catch_up(struct sr_api *api, struct watch_stream *stream)
{
    struct sr_call *call = stream->stream.call;
    if (call->state != NULL) {
        return true; /* it does so already */
    }
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_CATCH_UP);
    if (pending == NULL) {
        return false;
    }
    pending->resume = resume_request;
    pending->tag = 0;
    api_read_index(api, pending);
    return true;
}

bool watch_admits(struct api_watches *watches, struct watch_stream *stream)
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

/* Begin a note for the audit log. Returns the user. */
static const char *describe_watcher(struct sr_api *api, const struct sr_call *call,
                                    const struct sr_interval *interval, int64_t start_revision)
{
    const char *user = api_audit_describe(api, call, NULL);
    sr_audit_keys_add(&api->audit->description.keys, SR_AUDIT_READ, interval->begin, interval->end);
    sr_audit_detail(&api->audit->description, "start_revision", "%lld", (long long)start_revision);
    return user;
}

static enum watch_permission record_watcher(struct sr_api *api, struct sr_call *call,
                                            const struct sr_interval *interval,
                                            int64_t start_revision, const char **ret_reason)
{
    if (call->state != NULL) {
        return WATCH_DEFERRED;
    }
    const char *user = describe_watcher(api, call, interval, start_revision);
    enum sr_api_error error = api_audit_charge_read(api, call)
                                  ? api_audit_await(api, call, user, resume_request)
                                  : SR_API_NO_SPACE;
    *ret_reason = sr_api_error_text(error);
    return error == SR_API_NONE ? WATCH_DEFERRED : WATCH_REJECTED;
}

enum watch_permission watch_authorize(struct api_watches *watches, struct watch_stream *stream,
                                      const struct sr_interval *interval, int64_t start_revision,
                                      const char **ret_reason)
{
    struct sr_api *api = watches->api;
    api_access_refresh(api);
    enum sr_api_error error =
        api_permits(api, stream->stream.call, SR_RIGHT_READ, interval->begin, interval->end);
    if (error == SR_API_AUTH_PENDING || (error == SR_API_INVALID_TOKEN && stream->was_admitted)) {
        stream->denied = error;
        return WATCH_DEFERRED;
    }
    stream->was_admitted |= error == SR_API_NONE || error == SR_API_PERMISSION_DENIED;
    bool is_final = stream->is_caught_up;
    bool is_recorded = stream->is_recorded;
    stream->is_caught_up = false;
    stream->is_recorded = false;
    if (error != SR_API_NONE && !is_final && catch_up(api, stream)) {
        return WATCH_DEFERRED;
    }
    struct sr_call *call = stream->stream.call;
    if (error == SR_API_NONE && !is_recorded && api_audit_covers(api, interval)) {
        if (!api_audit_is_on(api)) {
            stream->denied = SR_API_MEMBERSHIP_UNKNOWN; /* the client tries again */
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

/* ---- Later ---- */

void watch_check_token(struct api_watches *watches, struct watch_stream *stream)
{
    Strongroom__Caller caller;
    const struct sr_call *call = stream->stream.call;
    api_access_refresh(watches->api);
    if (stream->was_admitted && call->token[0] != 0 &&
        api_identify(watches->api, call, &caller) == SR_API_INVALID_TOKEN) {
        stream->denied = SR_API_INVALID_TOKEN;
    }
}

/* Cancel what the user of @stream may not watch any more. */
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
            (auth_error == SR_API_NONE && sr_access_permits(api->access, caller.user, SR_RIGHT_READ,
                                                            interval.begin, interval.end))) {
            continue;
        }
        enum sr_api_error error = auth_error != SR_API_NONE ? auth_error : SR_API_PERMISSION_DENIED;
        format_rejection(error, watches->rejection);
        watcher_abort(watches, watcher, 0, watches->rejection);
        if (watcher->state != WATCHER_ABORTED) { /* its client does not take the message */
            stream->denied = error;
            return;
        }
    }
}

void watch_check_users(struct api_watches *watches)
{
    api_access_refresh(watches->api);
    const Strongroom__AuthState *auth_state = sr_access_auth_state(watches->api->access);
    if (auth_state->epoch == watches->users_epoch) {
        return;
    }
    watches->users_epoch = auth_state->epoch;
    struct sr_list *next = NULL;
    for (struct sr_list *at = watches->streams.next; auth_state->enabled && at != &watches->streams;
         at = next) {
        next = at->next;
        check_stream(watches, sr_container(at, struct watch_stream, all));
    }
}

bool watch_needs_audit(struct api_watches *watches, struct watch_stream *stream)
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
