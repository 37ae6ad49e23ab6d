/* SPDX-License-Identifier: Apache-2.0
 *
 * The calls of a client loop arrive here. methods.c says who serves them. Mail and ticks go to
 * turn.c.
 */
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "node/api/audit.h"
#include "node/api/auth.h"
#include "node/api/erasure.h"
#include "node/api/internal.h"
#include "node/api/method.h"
#include "node/api/v1_node.h"
#include "node/cluster/token.h"
#include "proto/message.h"
#include "storage/keys/seal.h"

/* ---- Calls ---- */

static void fail_unmarshalling(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: error unmarshalling request: %s", err->text);
    sr_call_fail(call, SR_GRPC_INTERNAL, text);
}

/* Whether @call may go on. If not, it has failed, or runs again when this node has caught up. */
static bool admits(struct sr_service *service, struct sr_call *call,
                   const struct service_method *method)
{
    enum sr_api_error error = service_admit_anonymous(service, call);
    if (error == SR_API_NONE || method->run == service_authenticate) {
        return true;
    }
    if (call->token[0] == 0) {
        call->on_fail = NULL; /* not audited, like a failed handshake */
        sr_call_fail_api(call, error);
    } else if (method->run == service_watch) {
        return true; /* it catches up by itself: watch_admits */
    } else if ((method->also & STREAM) != 0) {
        sr_call_fail_api(call, error); /* its message is not kept for a second try */
    } else {
        api_reject_after_catch_up(service, call, error);
    }
    return false;
}

static void make_call(struct sr_service *service, struct sr_call *call)
{
    const struct service_method *method = service_method_of(call->path);
    if (method == NULL) {
        service_fail_unknown(call);
        return;
    }
    struct sr_err err = {0};
    call->on_fail = service_audit_on_fail;
    call->on_fail_arg = service;
    service_access_catch_up(service);
    if (!admits(service, call, method)) {
        sr_arena_reset(&service->arena);
        return;
    }
    ProtobufCMessage *message = sr_message_unpack(method->request, &service->arena,
                                                  call->message.data, call->message.size, &err);
    enum sr_api_error error =
        message == NULL ? SR_API_NONE : api_check_admission(service, call, method, message);
    if (message == NULL) {
        fail_unmarshalling(call, &err);
    } else if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if ((error = api_authorize(service, call, method, message)) != SR_API_NONE) {
        api_reject_after_catch_up(service, call, error);
    } else if (service_audit_admits(service, call, message, method->also)) {
        method->run(service, call, message);
    }
    sr_arena_reset(&service->arena);
}

ProtobufCMessage *service_unpack_again(struct sr_service *service, const struct sr_call *call)
{
    return sr_message_unpack(service_method_of(call->path)->request, &service->arena,
                             call->message.data, call->message.size, NULL);
}

static bool is_stream(void *arg, const char *path)
{
    (void)arg;
    const struct service_method *method = service_method_of(path);
    return method != NULL && (method->also & STREAM) != 0;
}

static bool on_message(void *arg, struct sr_call *call)
{
    struct sr_service *service = arg;
    struct service_stream *stream = call->stream;
    if (stream == NULL || stream->kind->message == NULL) {
        return true; /* it needs only the first one, as a unary call does */
    }
    if (call->is_anonymous && service_method_of(call->path)->run == service_lease_keep_alive) {
        service_access_catch_up(service);
        enum sr_api_error error = service_admit_anonymous(service, call);
        if (error != SR_API_NONE) {
            service_stream_fail(service, stream, error);
            return true;
        }
    }
    struct sr_err err = {0};
    ProtobufCMessage *message =
        sr_message_unpack(service_method_of(call->path)->request, &service->arena,
                          call->message.data, call->message.size, &err);
    bool taken = true;
    if (message == NULL) {
        service_stream_cancel(service, stream);
        fail_unmarshalling(call, &err);
    } else {
        taken = stream->kind->message(service, stream, message);
    }
    sr_arena_reset(&service->arena);
    return taken;
}

static void on_half_close(void *arg, struct sr_call *call)
{
    struct service_stream *stream = call->stream;
    if (stream != NULL && stream->kind->half_close != NULL) {
        stream->kind->half_close(arg, stream);
    }
}

static void on_wake(void *arg)
{
    service_streams_turn(arg);
    service_watches_unblock(arg);
}

static void on_drain(void *arg)
{
    struct sr_service *service = arg;
    service->is_draining = true;
    service_audit_tick(service, UINT64_MAX);
    service_watches_drain(service);
    service_streams_fail_all(service, SR_API_STOPPED);
}

static void on_call(void *arg, struct sr_call *call)
{
    struct sr_service *service = arg;
    service->tries = 0;
    service_follow_reloads(service);
    make_call(service, call);
}

void api_call_retry_caught_up(struct sr_service *service, struct service_pending *pending)
{
    struct sr_call *call = pending->call;
    unsigned tries = pending->change.tries;
    service_pending_drop(service, pending);
    service->is_current = true;
    service_call_again(service, call, tries);
    service->is_current = false;
}

void service_call_again(struct sr_service *service, struct sr_call *call, unsigned tries)
{
    service->tries = tries;
    make_call(service, call);
}

void service_call_cancel(struct sr_service *service, struct sr_call *call)
{
    if (call->stream != NULL) {
        service_stream_cancel(service, call->stream);
    }
    if (call->state != NULL) {
        service_pending_drop(service, call->state);
    }
}

static void on_cancel(void *arg, struct sr_call *call)
{
    service_call_cancel(arg, call);
}

static bool on_page(void *arg, struct sr_rpc_page *page)
{
    const struct sr_service *service = arg;
    return service->context->page != NULL && service->context->page(service->context->arg, page);
}

/* ---- Life ---- */

struct sr_service *sr_service_new(const struct sr_service_context *context, uint64_t origin,
                                  struct sr_mailbox *mailbox)
{
    struct sr_service *service = sr_zalloc(sizeof(*service));
    service->context = context;
    service->origin = origin;
    service->mailbox = mailbox;
    service_members_view_tick(service);
    sr_arena_init(&service->arena, (size_t)SR_UNPACK_BYTES_MAX);
    service->token_secret = sr_secret_alloc(SR_TOKEN_SECRET_BYTES);
    sr_random_bytes(service->token_secret, SR_TOKEN_SECRET_BYTES);
    service->access = sr_access_new();
    sr_random_bytes(&service->own_origin, sizeof(service->own_origin));
    service_login_init(service);
    service_audit_init(service);
    service->encryptor = sr_subject_encryptor_new(context->store);
    service_header_init(service);
    service_pending_init(service);
    sr_list_init(&service->streams);
    sr_list_init(&service->turns);
    sr_list_init(&service->workers);
    sr_list_init(&service->subrequests);
    sr_list_init(&service->ready_subrequests);
    service_watches_init(service);
    return service;
}

void sr_service_free(struct sr_service *service)
{
    if (service == NULL) {
        return;
    }
    api_subrequests_close(service);
    api_workers_reap(service, true);
    service_pending_close(service);
    service_watches_close(service);
    sr_subject_encryptor_free(service->encryptor);
    service_login_close(service);
    service_audit_close(service);
    sr_access_free(service->access);
    sr_secret_free(service->token_secret, SR_TOKEN_SECRET_BYTES);
    sr_arena_close(&service->arena);
    sr_buf_close(&service->reply);
    sr_free(service);
}

struct sr_rpc_handler sr_service_handler(struct sr_service *service)
{
    return (struct sr_rpc_handler){.on_call = on_call,
                                   .on_ahead = api_prefetch_subject_key,
                                   .is_stream = is_stream,
                                   .on_silent = service_stream_leader_error,
                                   .on_message = on_message,
                                   .on_half_close = on_half_close,
                                   .on_drain = on_drain,
                                   .on_cancel = on_cancel,
                                   .on_page = on_page,
                                   .on_msg = api_on_msg,
                                   .on_wake = on_wake,
                                   .on_tick = service_on_tick,
                                   .arg = service};
}
