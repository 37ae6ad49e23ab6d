/* SPDX-License-Identifier: Apache-2.0
 *
 * The calls of a client loop arrive here. methods.c says who serves them. Mail and ticks go to
 * loop.c.
 */
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"
#include "node/api/core/method.h"
#include "node/api/erasure/erasure.h"
#include "node/api/maintenance/node.h"
#include "node/cluster/join_token.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"

/* ---- Calls ---- */

static void fail_unmarshalling(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: error unmarshalling request: %s", err->text);
    sr_call_fail(call, SR_GRPC_INTERNAL, text);
}

/* Whether @call may go on. If not, it has failed, or runs again when this node has caught up. */
static bool admits(struct sr_api *api, struct sr_call *call, const struct api_method *method)
{
    enum sr_api_error error = api_admit_anonymous(api, call);
    if (error == SR_API_NONE || method->handle == api_authenticate) {
        return true;
    }
    if (call->token[0] == 0) {
        call->on_fail = NULL; /* not audited, like a failed handshake */
        sr_call_fail_api(call, error);
    } else if (method->handle == api_watch) {
        return true; /* it catches up by itself: watch_admits */
    } else if ((method->flags & STREAM) != 0) {
        sr_call_fail_api(call, error); /* its message is not kept for a second try */
    } else {
        api_reject_after_catch_up(api, call, error);
    }
    return false;
}

static void dispatch_call(struct sr_api *api, struct sr_call *call)
{
    const struct api_method *method = api_method_of(call->path);
    if (method == NULL) {
        api_fail_unknown(call);
        return;
    }
    struct sr_err err = {0};
    call->on_fail = api_audit_on_fail;
    call->on_fail_arg = api;
    api_access_refresh(api);
    if (!admits(api, call, method)) {
        sr_arena_reset(&api->arena);
        return;
    }
    ProtobufCMessage *message = sr_message_unpack(method->request, &api->arena, call->message.data,
                                                  call->message.size, &err);
    enum sr_api_error error =
        message == NULL ? SR_API_NONE : api_check_admission(api, call, method, message);
    if (message == NULL) {
        fail_unmarshalling(call, &err);
    } else if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if ((error = api_authorize(api, call, method, message)) != SR_API_NONE) {
        api_reject_after_catch_up(api, call, error);
    } else if (api_audit_admits(api, call, message, method->flags)) {
        method->handle(api, call, message);
    }
    sr_arena_reset(&api->arena);
}

ProtobufCMessage *api_unpack_request(struct sr_api *api, const struct sr_call *call)
{
    return sr_message_unpack(api_method_of(call->path)->request, &api->arena, call->message.data,
                             call->message.size, NULL);
}

static bool is_stream(void *arg, const char *path)
{
    (void)arg;
    const struct api_method *method = api_method_of(path);
    return method != NULL && (method->flags & STREAM) != 0;
}

static bool on_message(void *arg, struct sr_call *call)
{
    struct sr_api *api = arg;
    struct api_stream *stream = call->stream;
    if (stream == NULL || stream->kind->message == NULL) {
        return true; /* it needs only the first one, as a unary call does */
    }
    if (call->is_anonymous && api_method_of(call->path)->handle == api_lease_keep_alive) {
        api_access_refresh(api);
        enum sr_api_error error = api_admit_anonymous(api, call);
        if (error != SR_API_NONE) {
            api_stream_fail(api, stream, error);
            return true;
        }
    }
    struct sr_err err = {0};
    ProtobufCMessage *message = sr_message_unpack(api_method_of(call->path)->request, &api->arena,
                                                  call->message.data, call->message.size, &err);
    bool accepted = true;
    if (message == NULL) {
        api_stream_cancel(api, stream);
        fail_unmarshalling(call, &err);
    } else {
        accepted = stream->kind->message(api, stream, message);
    }
    sr_arena_reset(&api->arena);
    return accepted;
}

static void on_half_close(void *arg, struct sr_call *call)
{
    struct api_stream *stream = call->stream;
    if (stream != NULL && stream->kind->half_close != NULL) {
        stream->kind->half_close(arg, stream);
    }
}

static void on_wake(void *arg)
{
    api_streams_poll(arg);
    api_watches_unblock(arg);
}

static void on_drain(void *arg)
{
    struct sr_api *api = arg;
    api->is_draining = true;
    api_audit_tick(api, UINT64_MAX);
    api_watches_drain(api);
    api_streams_fail_all(api, SR_API_STOPPED);
}

static void on_call(void *arg, struct sr_call *call)
{
    struct sr_api *api = arg;
    api->tries = 0;
    api_refresh_env(api);
    dispatch_call(api, call);
}

void api_call_retry_caught_up(struct sr_api *api, struct api_pending *pending)
{
    struct sr_call *call = pending->call;
    unsigned tries = pending->change.tries;
    api_pending_drop(api, pending);
    api->is_caught_up = true;
    api_call_retry(api, call, tries);
    api->is_caught_up = false;
}

void api_call_retry(struct sr_api *api, struct sr_call *call, unsigned tries)
{
    api->tries = tries;
    dispatch_call(api, call);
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

static void on_cancel(void *arg, struct sr_call *call)
{
    api_call_cancel(arg, call);
}

static bool on_page(void *arg, struct sr_rpc_page *page)
{
    const struct sr_api *api = arg;
    return api->env->page != NULL && api->env->page(api->env->arg, page);
}

/* ---- Life ---- */

struct sr_api *sr_api_new(const struct sr_api_env *env, uint64_t origin, struct sr_mailbox *mailbox)
{
    struct sr_api *api = sr_zalloc(sizeof(*api));
    api->env = env;
    api->origin = origin;
    api->mailbox = mailbox;
    api_members_view_tick(api);
    sr_arena_init(&api->arena, (size_t)SR_UNPACK_BYTES_MAX);
    api->token_secret = sr_secret_alloc(SR_TOKEN_SECRET_BYTES);
    sr_random_bytes(api->token_secret, SR_TOKEN_SECRET_BYTES);
    api->access = sr_access_new();
    sr_random_bytes(&api->async_origin, sizeof(api->async_origin));
    api_login_init(api);
    api_audit_init(api);
    api->encryptor = sr_subject_encryptor_new(env->store);
    api_header_init(api);
    api_pending_init(api);
    sr_list_init(&api->streams);
    sr_list_init(&api->pollers);
    sr_list_init(&api->workers);
    sr_list_init(&api->subrequests);
    sr_list_init(&api->ready_subrequests);
    api_watches_init(api);
    return api;
}

void sr_api_free(struct sr_api *api)
{
    if (api == NULL) {
        return;
    }
    api_subrequests_close(api);
    api_workers_reap(api, true);
    api_pending_close(api);
    api_watches_close(api);
    sr_subject_encryptor_free(api->encryptor);
    api_login_close(api);
    api_audit_close(api);
    sr_access_free(api->access);
    sr_secret_free(api->token_secret, SR_TOKEN_SECRET_BYTES);
    sr_arena_close(&api->arena);
    sr_buf_close(&api->reply);
    sr_free(api);
}

struct sr_rpc_handler sr_api_handler(struct sr_api *api)
{
    return (struct sr_rpc_handler){.on_call = on_call,
                                   .is_stream = is_stream,
                                   .on_idle_stream = api_stream_leader_error,
                                   .on_message = on_message,
                                   .on_half_close = on_half_close,
                                   .on_drain = on_drain,
                                   .on_cancel = on_cancel,
                                   .on_page = on_page,
                                   .on_msg = api_on_msg,
                                   .on_wake = on_wake,
                                   .on_tick = api_on_tick,
                                   .arg = api};
}
