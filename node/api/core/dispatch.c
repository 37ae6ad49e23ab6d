/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs each call through the one pipeline of all methods, so that no service can forget a check
 * (decision 0094):
 *
 *   1. Authenticate the client.
 *   2. Pace: delay an identity (a user or a certificate) that has used more than its share of the
 *      node. That precedes unpacking, which is part of the cost.
 *   3. Admit: check that the node's state allows the method.
 *   4. Authorize the request.
 *   5. Audit it, before the handler can reveal or change anything.
 *   6. Run the handler.
 *
 * A step that returns false has failed or suspended the call, which may already be freed. A call
 * often waits for a read index, which confirms that this node has applied all that was committed
 * before it. It then passes through all steps again, because the user's permissions and the node's
 * state may have changed. So only the packed request is kept, and the unpacked one is freed at
 * once.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/core/generation.h"
#include "node/api/core/internal.h"
#include "node/api/core/request_id.h"
#include "node/api/core/shares.h"
#include "node/api/core/subject_reads.h"
#include "proto/message.h"

static bool is_service(const char *name, size_t size)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        const char *path = sr_methods[i].path;
        if (strncmp(path + 1, name, size) == 0 && path[1 + size] == '/') {
            return true;
        }
    }
    return false;
}

/* Uses the error texts of grpc-go, since clients may compare them. */
static void fail_unknown(struct sr_call *call)
{
    char text[512];
    const char *name = call->path[0] == '/' ? call->path + 1 : call->path;
    const char *slash = strrchr(name, '/');
    if (slash == NULL) {
        snprintf(text, sizeof(text), "malformed method name: \"%s\"", call->path);
    } else if (is_service(name, (size_t)(slash - name))) {
        snprintf(text, sizeof(text), "unknown method %s for service %.*s", slash + 1,
                 (int)(slash - name), name);
    } else {
        snprintf(text, sizeof(text), "unknown service %.*s", (int)(slash - name), name);
    }
    sr_call_fail(call, SR_API_METHOD_NOT_FOUND, text);
}

/* The fault is in the request, but grpc-go, and therefore etcd, reports it as INTERNAL with this
 * text. */
static void fail_unmarshalling(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: error unmarshalling request: %s", err->text);
    sr_call_fail(call, SR_API_REQUEST_MALFORMED, text);
}

/* Only apply recognizes a canceled request ID, so it would not stop a call of any other method. */
static bool is_cancelable(const struct api_method *method, unsigned flags)
{
    return (flags & (IGNORES_REQUEST_ID | LOGIN)) == 0 &&
           (sr_method(method->id)->audit == SR_AUDITED_AS_CHANGE || method->id == SR_METHOD_KV_TXN);
}

/* Counts the call as activity of its identity, which tightens the limits of the others. This runs
 * once the call is authorized, so that a denied client cannot make others yield to it. */
static void count_call(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                       unsigned flags)
{
    struct sr_share *share = call->identity->share;
    /* The weight estimates the cost of applying the request. Pacing limits the total weight that an
     * identity has in progress, so an identity without limits needs none. */
    if (sr_share_is_limited(share)) {
        call->weight = api_write_weight(message, call->message.size);
    }
    /* An ordinary call gets a small allowance of time. A rerun after a read index is the same call,
     * and gets no second one. */
    if (!api->is_caught_up) {
        sr_share_credit_call(share, SR_RESOURCE_LOOP_TIME);
        share->received_calls++;
        /* Probes, administration, and streams have further flags. They do not count as activity
         * here, or a health check would put limits on a cluster's only application. */
        share->calls += (flags & ~(unsigned)(ON_LEARNER | ON_STANDBY | LINEARIZABLE)) == 0;
    }
}

static void run_pipeline(struct sr_api *api, struct sr_call *call, unsigned tries)
{
    const struct api_hooks *hooks = api->hooks;
    const struct sr_method *declared = sr_method_find(call->path);
    if (declared == NULL) {
        fail_unknown(call);
        return;
    }
    const struct api_method *method = api->methods[declared->id];
    /* A client that names another cluster must learn that. This one might not know its user, so the
     * check precedes authentication. */
    if (call->cluster_id != 0 && call->cluster_id != api->env->cluster_id) {
        api_fail_other_cluster(api, call);
        return;
    }
    api->tries = tries;
    /* From here on, a failure goes to the audit hook, whichever step causes it. A step can clear
     * this, as authentication does for a client without credentials. */
    call->on_fail = hooks->rejected;
    call->on_fail_arg = api;
    /* The subjects (people) in each response are counted, to raise an alert if one identity reads
     * too many. */
    call->on_response = method->returns_records ? api_count_subjects_in : NULL;
    /* Authentication comes first, so that an unauthenticated client neither reaches the parser nor
     * learns the node's state. Only methods with LOGIN or CHECKS_TOKEN let such a client pass. */
    if (!hooks->authenticate(api, call, method->flags) || !api_pace(api, call, method->flags)) {
        return;
    }
    struct sr_err err = {0};
    ProtobufCMessage *message = sr_message_unpack(declared->request, &api->arena,
                                                  call->message.data, call->message.size, &err);
    /* The request can change the flags, as a serializable range does, which a learner may serve. So
     * admission must follow the unpacking. */
    unsigned flags = message != NULL && method->flags_for != NULL
                         ? method->flags_for(method->flags, message)
                         : method->flags;
    enum sr_api_error error = SR_API_NONE;
    if (message == NULL) {
        fail_unmarshalling(call, &err);
    } else if (call->cancels_request && !is_cancelable(method, flags)) {
        sr_call_fail_api(call, SR_API_NOT_CANCELABLE);
    } else if ((error = api_admit(api, call, flags)) != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if (hooks->authorize(api, call, message, flags)) {
        count_call(api, call, message, flags);
        /* A call can get here several times. The audit hook remembers that it has recorded the
         * call, so a rerun adds no second entry. */
        if (api_request_must_cancel(call)) {
            /* The request is not authorized, so no part of it may reach a handler or the log. */
            Strongroom__Command cancellation = STRONGROOM__COMMAND__INIT;
            api_propose(api, call, &cancellation);
        } else if (hooks->audit(api, call, message, declared->audit) &&
                   ((flags & LINEARIZABLE) == 0 || api_is_caught_up(api, call))) {
            /* Some handlers read the state without suspending their call. */
            call->stages.current = SR_STAGE_READ;
            method->handle(api, call, message);
        }
    }
    sr_arena_reset(&api->arena);
}

void api_assign_identity(struct sr_api *api, struct sr_call *call)
{
    struct api_identity *identity = api_identity_get(api, api->hooks->share_of(api, call));
    /* The identity can change in a rerun, when this node has learned of the client's session. The
     * call must then be paced again, under the share of that identity. */
    call->is_admitted &= identity == call->identity;
    call->identity = identity;
    /* Response memory is charged to the identity, so that one slow receiver cannot take all of
     * it. */
    call->responses = &identity->share->quotas[SR_RESOURCE_RESPONSES];
}

void api_dispatch(struct sr_api *api, struct sr_call *call, unsigned tries)
{
    api_assign_identity(api, call);
    /* The time of the pipeline is charged to the caller. This can run within work for another
     * identity, whose time resumes afterward. */
    struct api_identity *previous = api_work_for(api, call->identity);
    sr_call_enter(call, SR_STAGE_QUEUE, api->payer_since_ns);
    run_pipeline(api, call, tries);
    api_work_for(api, previous);
}

/* Only the first message of a stream passes through the pipeline. The stream's service authorizes
 * and paces the later ones. */
bool api_dispatch_message(void *arg, struct sr_call *call)
{
    struct sr_api *api = arg;
    struct api_stream *stream = call->stream;
    if (stream == NULL || stream->kind->message == NULL) {
        return true; /* the method uses only the first message */
    }
    sr_share_credit_call(call->identity->share, SR_RESOURCE_LOOP_TIME);
    struct api_identity *previous = api_work_for(api, call->identity);
    struct sr_err err = {0};
    ProtobufCMessage *message = sr_message_unpack(sr_method_find(call->path)->request, &api->arena,
                                                  call->message.data, call->message.size, &err);
    bool accepted = true;
    if (message == NULL) {
        /* The stream is freed first, or its service would keep a pointer to the finished call. */
        api_stream_cancel(api, stream);
        fail_unmarshalling(call, &err);
    } else {
        accepted = stream->kind->message(api, stream, message);
    }
    sr_arena_reset(&api->arena);
    api_work_for(api, previous);
    return accepted;
}

/* The pipeline has already found the method and unpacked these bytes, so neither can be invalid. */
ProtobufCMessage *api_unpack_request_into(struct sr_arena *arena, const struct sr_call *call)
{
    return sr_message_unpack(sr_method_find(call->path)->request, arena, call->message.data,
                             call->message.size, NULL);
}

ProtobufCMessage *api_unpack_request(struct sr_api *api, const struct sr_call *call)
{
    return api_unpack_request_into(&api->arena, call);
}

void api_call_cancel(struct sr_api *api, struct sr_call *call)
{
    /* Canceling a stream also drops its pending call, if it has one. */
    if (call->stream != NULL) {
        api_stream_cancel(api, call->stream);
    }
    if (call->state != NULL) {
        api_pending_drop(api, call->state);
    }
    if (call->operations->cancel != NULL) {
        call->operations->cancel(call);
    }
}

void api_retry_caught_up(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    unsigned tries = pending->tries;
    struct sr_call *call = api_pending_drop(api, pending);
    /* Without the flag, the call would request another read index, without end. It holds only for
     * this call, because a later one has arrived after the read index was requested. */
    api->is_caught_up = true;
    api_dispatch(api, call, tries);
    api->is_caught_up = false;
}

bool api_is_caught_up(struct sr_api *api, struct sr_call *call)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .resume = api_retry_caught_up};
    struct api_pending *pending = api->is_caught_up ? NULL : api_suspend(api, call, &ops);
    if (pending != NULL) {
        /* If this or api_suspend fails, it fails the call. The result below is false then too, so
         * the caller leaves the call alone. */
        (void)api_read_index(api, pending);
    }
    return api->is_caught_up;
}

/* A lagging node may not know of a new user or member yet. So an error that depends on the state is
 * returned only once the node has caught up. */
void api_reject_after_catch_up(struct sr_api *api, struct sr_call *call, enum sr_api_error error)
{
    if (api_is_caught_up(api, call)) {
        sr_call_fail_api(call, error);
    }
}
