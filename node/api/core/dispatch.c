/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs each call through the pipeline: authenticate, pace, admit, authorize, audit, handle. A call
 * that is retried passes through all steps again.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/core/internal.h"
#include "node/api/core/shares.h"
#include "node/api/core/subject_reads.h"
#include "proto/message.h"

const struct api_method *api_method_of(const struct sr_api *api, const char *path)
{
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        for (const struct api_method *method = (*at)->methods; method->path != NULL; method++) {
            if (strcmp(method->path, path) == 0) {
                return method;
            }
        }
    }
    return NULL;
}

static bool is_service(const struct sr_api *api, const char *name, size_t size)
{
    for (const struct api_service *const *at = api->services; *at != NULL; at++) {
        for (const struct api_method *method = (*at)->methods; method->path != NULL; method++) {
            if (strncmp(method->path + 1, name, size) == 0 && method->path[1 + size] == '/') {
                return true;
            }
        }
    }
    return false;
}

/* Uses the error texts of grpc-go, since clients may compare them. */
static void fail_unknown(const struct sr_api *api, struct sr_call *call)
{
    char text[512];
    const char *name = call->path[0] == '/' ? call->path + 1 : call->path;
    const char *slash = strrchr(name, '/');
    if (slash == NULL) {
        snprintf(text, sizeof(text), "malformed method name: \"%s\"", call->path);
    } else if (is_service(api, name, (size_t)(slash - name))) {
        snprintf(text, sizeof(text), "unknown method %s for service %.*s", slash + 1,
                 (int)(slash - name), name);
    } else {
        snprintf(text, sizeof(text), "unknown service %.*s", (int)(slash - name), name);
    }
    sr_call_fail(call, SR_GRPC_UNIMPLEMENTED, text);
}

static void fail_unmarshalling(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: error unmarshalling request: %s", err->text);
    sr_call_fail(call, SR_GRPC_INTERNAL, text);
}

/* Runs once the call is authorized, so that a denied client cannot make others yield to it. */
static void count_call(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                       unsigned flags)
{
    struct sr_share *share = call->identity->share;
    if (sr_share_is_limited(share)) {
        call->weight = api_write_weight(message, call->message.size);
    }
    if (!api->is_caught_up) {
        sr_share_credit_call(share, SR_RESOURCE_LOOP_TIME);
        /* Probes and administration do not make an identity a neighbor. */
        share->calls += (flags & ~(unsigned)(ON_LEARNER | ON_STANDBY | LINEARIZABLE)) == 0;
    }
}

static void run_pipeline(struct sr_api *api, struct sr_call *call, unsigned tries)
{
    const struct api_hooks *hooks = api->hooks;
    const struct api_method *method = api_method_of(api, call->path);
    if (method == NULL) {
        fail_unknown(api, call);
        return;
    }
    /* Another cluster might not know the user, so this precedes authentication. */
    if (call->cluster_id != 0 && call->cluster_id != api->env->cluster_id) {
        sr_call_fail_api(call, SR_API_OTHER_CLUSTER);
        return;
    }
    api->tries = tries;
    call->on_fail = hooks->rejected;
    call->on_fail_arg = api;
    call->on_response = method->records_in != NULL ? api_count_subjects_in : NULL;
    /* Authentication comes first, so that an unauthenticated client neither reaches the parser nor
     * learns the node's state. */
    if (!hooks->authenticate(api, call, method->flags) || !api_pace(api, call, method->flags)) {
        return;
    }
    struct sr_err err = {0};
    ProtobufCMessage *message = sr_message_unpack(method->request, &api->arena, call->message.data,
                                                  call->message.size, &err);
    unsigned flags = message != NULL && method->flags_for != NULL
                         ? method->flags_for(method->flags, message)
                         : method->flags;
    enum sr_api_error error = SR_API_NONE;
    if (message == NULL) {
        fail_unmarshalling(call, &err);
    } else if ((error = api_admit(api, call, flags)) != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if (hooks->authorize(api, call, message, flags)) {
        count_call(api, call, message, flags);
        if (hooks->audit(api, call, message, flags) &&
            ((flags & LINEARIZABLE) == 0 || api_is_caught_up(api, call))) {
            method->handle(api, call, message);
        }
    }
    sr_arena_reset(&api->arena);
}

void api_assign_identity(struct sr_api *api, struct sr_call *call)
{
    struct api_identity *identity = api_identity_get(api, api->hooks->share_of(api, call));
    call->is_admitted &= identity == call->identity;
    call->identity = identity;
    call->responses = &identity->share->quotas[SR_RESOURCE_RESPONSES];
}

void api_dispatch(struct sr_api *api, struct sr_call *call, unsigned tries)
{
    api_assign_identity(api, call);
    struct api_identity *previous = api_work_for(api, call->identity);
    run_pipeline(api, call, tries);
    api_work_for(api, previous);
}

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
    ProtobufCMessage *message =
        sr_message_unpack(api_method_of(api, call->path)->request, &api->arena, call->message.data,
                          call->message.size, &err);
    bool accepted = true;
    if (message == NULL) {
        api_stream_cancel(api, stream);
        fail_unmarshalling(call, &err);
    } else {
        accepted = stream->kind->message(api, stream, message);
    }
    sr_arena_reset(&api->arena);
    api_work_for(api, previous);
    return accepted;
}

ProtobufCMessage *api_unpack_request(struct sr_api *api, const struct sr_call *call)
{
    return sr_message_unpack(api_method_of(api, call->path)->request, &api->arena,
                             call->message.data, call->message.size, NULL);
}

void api_call_cancel(struct sr_api *api, struct sr_call *call)
{
    if (call->stream != NULL) {
        api_stream_cancel(api, call->stream);
    }
    if (call->state != NULL) {
        api_pending_drop(api, call->state);
    }
}

void api_retry_caught_up(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    unsigned tries = pending->tries;
    struct sr_call *call = api_pending_drop(api, pending);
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
        (void)api_read_index(api, pending);
    }
    return api->is_caught_up;
}

void api_reject_after_catch_up(struct sr_api *api, struct sr_call *call, enum sr_api_error error)
{
    if (api_is_caught_up(api, call)) {
        sr_call_fail_api(call, error);
    }
}
