/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a client's call, such as Lock, with a series of ordinary calls, the subrequests. Those
 * pass through the whole pipeline with the client's credentials, so each is authorized like a
 * direct call. A service must itself check any permission that its subrequests do not require. For
 * example, a waiter for a lock only reads, so its permission to write is checked before the grant.
 *
 * One object has both calls. The client's is registered as a stream, so that the object learns when
 * it ends. The subrequest has no connection: its call operations buffer the response, and schedule
 * the owner's next step.
 *
 * A step never runs inside one of those operations. It reuses the subrequest's call, and may free
 * the object, while the handler that has responded is still on the stack. The object can outlive
 * the client's call, so that its owner can undo an effect, such as the key of a lock.
 */
#include "node/api/core/subrequest.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "node/api/core/internal.h"
#include "proto/message.h"

/* Limits the stream messages that wait for a step. The step of Observe stops consuming them while
 * its client is slow, and no memory budget counts them, so they could otherwise grow without bound.
 * At the limit, the sender has to try again later. */
#define RESPONSE_BYTES_MAX ((size_t)1024 * 1024)

static void wake(struct api_subrequest *subrequest)
{
    if (sr_list_is_empty(&subrequest->ready)) {
        sr_list_append(&subrequest->api->ready_subrequests, &subrequest->ready);
        api_schedule_poll(subrequest->api);
    }
}

/* ---- The client's call ---- */

/* The client's call has finished. This can run inside any call, so the cleanup is deferred. */
static void client_gone(struct sr_api *api, struct api_stream *stream)
{
    struct api_subrequest *subrequest = sr_container(stream, struct api_subrequest, stream);
    (void)api;
    subrequest->has_client = false;
    wake(subrequest);
}

/* An owner sets wants_tick when it waits for something that schedules no step, such as space to
 * send a message to its client. */
static void tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    struct api_subrequest *subrequest = sr_container(stream, struct api_subrequest, stream);
    (void)api;
    (void)now_ns;
    if (subrequest->wants_tick) {
        wake(subrequest);
    }
}

/* Continues a transfer that waits for its client. This runs on each wakeup, because a transfer that
 * waited for a tick whenever its connection was full would be slow. It calls the step directly.
 * Scheduling it would cause another wakeup, and the loop would spin. */
static void poll_transfer(struct sr_api *api, struct api_stream *stream)
{
    struct api_subrequest *subrequest = sr_container(stream, struct api_subrequest, stream);
    (void)api;
    if (subrequest->wants_tick) {
        subrequest->step(subrequest);
    }
}

void api_subrequest_start(struct sr_api *api, struct api_subrequest *subrequest,
                          struct sr_call *call, api_subrequest_step *step)
{
    static const struct api_stream_kind kind = {.tick = tick, .free = client_gone};
    static const struct api_stream_kind transfer = {.poll = poll_transfer, .free = client_gone};
    sr_check(subrequest->api == NULL); /* the object is zeroed, and is started once */
    subrequest->api = api;
    subrequest->has_client = true;
    /* The credentials are copied, because subrequests can follow after the client's call is
     * freed. */
    subrequest->actor = sr_strdup(call->actor);
    subrequest->revocation_id = call->revocation_id;
    subrequest->has_key = call->key_fingerprint != NULL;
    if (subrequest->has_key) {
        memcpy(subrequest->key_fingerprint, call->key_fingerprint, SR_KEY_FINGERPRINT_BYTES);
    }
    sr_buf_append(&subrequest->client, call->client.data, call->client.size);
    sr_buf_append(&subrequest->attribution, call->attribution.data, call->attribution.size);
    /* on_fail audits a rejection. The pipeline sets it for each subrequest, whose error then fails
     * the client's call too, so one denial would otherwise be recorded twice. */
    call->on_fail = NULL;
    subrequest->token = sr_strdup(call->token);
    if (call->end_user_token != NULL) {
        sr_buf_append(&subrequest->end_user_token, call->end_user_token,
                      strlen(call->end_user_token) + 1);
    }
    subrequest->step = step;
    sr_list_init(&subrequest->ready);
    sr_list_init(&subrequest->all);
    sr_list_append(&api->subrequests, &subrequest->all);
    api_stream_open(api, &subrequest->stream, call, subrequest->is_transfer ? &transfer : &kind);
    wake(subrequest);
    /* A shutdown fails all listed streams. A short call, such as Unlock, is taken off the list, so
     * that it can finish. A long one that starts after that point would delay the shutdown. */
    if (subrequest->is_short_lived) {
        sr_list_remove(&subrequest->stream.all);
    } else if (api->is_draining) {
        api_stream_fail(api, &subrequest->stream, SR_API_STOPPED);
    }
}

void api_subrequest_reply(struct api_subrequest *subrequest, int64_t revision,
                          const ProtobufCMessage *response)
{
    struct sr_api *api = subrequest->api;
    struct sr_call *call = subrequest->stream.call;
    sr_check(subrequest->has_client);
    /* Ending the stream looks like a disconnect, and the owner must not undo a successful call. */
    subrequest->on_client_gone = NULL;
    subrequest->run_to_completion = false;
    api_stream_cancel(api, &subrequest->stream);
    api_reply(api, call, revision, response);
}

static void fail_with(struct api_subrequest *subrequest, struct sr_failure failure)
{
    struct sr_call *call = subrequest->stream.call;
    /* No further step runs. But on_client_gone stays set, so that the owner undoes its effects. */
    subrequest->run_to_completion = false;
    if (subrequest->has_client) {
        api_stream_cancel(subrequest->api, &subrequest->stream);
        sr_call_fail_with(call, failure);
    } else {
        /* No stream is left whose end would schedule the cleanup, so the object would leak. */
        wake(subrequest);
    }
}

void api_subrequest_fail(struct api_subrequest *subrequest, enum sr_api_error error,
                         const char *text)
{
    fail_with(subrequest, sr_failure_of(error, text));
}

void api_subrequest_fail_api(struct api_subrequest *subrequest, enum sr_api_error error)
{
    fail_with(subrequest, sr_failure_of(error, NULL));
}

/* UNAVAILABLE is preserved so that clients retry. Other errors become UNKNOWN, as in etcd. */
void api_subrequest_propagate_error(struct api_subrequest *subrequest)
{
    struct sr_failure failure = subrequest->failure;
    failure.code = failure.code == SR_GRPC_UNAVAILABLE ? SR_GRPC_UNAVAILABLE : SR_GRPC_UNKNOWN;
    failure.is_settled = false; /* an earlier attempt may have made other subrequests */
    fail_with(subrequest, failure);
}

/* For the transfer of a blob, which has no counterpart in etcd whose codes it would have to
 * match. */
void api_subrequest_forward_error(struct api_subrequest *subrequest)
{
    fail_with(subrequest, subrequest->failure);
}

/* ---- The subrequest's call ---- */

static struct api_subrequest *subrequest_of(struct sr_call *call)
{
    return sr_container(call, struct api_subrequest, call);
}

/* The client's call may wait by design, as for a lock, so the slow-call log gets its steps. */
static void finish_timing(struct api_subrequest *subrequest, enum sr_grpc_code code)
{
    subrequest->call.request_size = subrequest->request.size;
    api_timing_finish(subrequest->api, &subrequest->call, code, sr_clock_monotonic_ns());
}

static void end_call(struct sr_call *call, const struct sr_failure *failure)
{
    struct api_subrequest *subrequest = subrequest_of(call);
    subrequest->in_flight = false;
    finish_timing(subrequest, failure->code);
    subrequest->failure = *failure;
    snprintf(subrequest->text, sizeof(subrequest->text), "%s", failure->text);
    subrequest->failure.text = subrequest->text;
    if (failure->detail != NULL) {
        snprintf(subrequest->detail, sizeof(subrequest->detail), "%s", failure->detail);
        subrequest->failure.detail = subrequest->detail;
    }
    wake(subrequest);
}

static void on_end(struct sr_call *call)
{
    const struct sr_failure none = sr_failure_of(SR_API_NONE, NULL);
    end_call(call, &none);
}

static void on_reply(struct sr_call *call, struct sr_buf *message)
{
    sr_buf_append(&subrequest_of(call)->response, message->data, message->size);
    sr_buf_clear(message);
    on_end(call);
}

static bool has_space(struct sr_call *call)
{
    return subrequest_of(call)->response.size < RESPONSE_BYTES_MAX;
}

static bool on_send(struct sr_call *call, struct sr_buf *message)
{
    struct api_subrequest *subrequest = subrequest_of(call);
    if (!has_space(call)) {
        return false;
    }
    /* Several messages can arrive before the next step, and protobuf does not mark where one
     * ends. */
    sr_buf_append_u32(&subrequest->response, (uint32_t)message->size);
    sr_buf_append(&subrequest->response, message->data, message->size);
    sr_buf_clear(message);
    wake(subrequest);
    return true;
}

/* The requests of reads are small, so they need no memory budget. */
static bool on_read(struct sr_call *call)
{
    (void)call;
    return true;
}

/* A transfer's responses go on to the client, so they count toward that client's memory. Any other
 * subrequest reads at most two records, which the next step consumes. A fixed limit must not reject
 * those: the read would wait for memory forever, as for a leader with a large value. */
static bool on_reserve(struct sr_call *call, size_t size)
{
    const struct api_subrequest *subrequest = subrequest_of(call);
    return !subrequest->is_transfer || !subrequest->has_client ||
           sr_call_reserve(subrequest->stream.call, size);
}

static void on_resume(struct sr_call *call)
{
    (void)call; /* a subrequest sends only one message */
}

static const struct sr_call_operations operations = {.reply = on_reply,
                                                     .send = on_send,
                                                     .end = on_end,
                                                     .reject = end_call,
                                                     .read = on_read,
                                                     .reserve = on_reserve,
                                                     .resume = on_resume,
                                                     .has_space = has_space};

void api_subrequest_send(struct api_subrequest *subrequest, enum sr_method_id method,
                         const ProtobufCMessage *request, api_subrequest_step *step)
{
    sr_check(!subrequest->in_flight);
    sr_check(request->descriptor == sr_method(method)->request);
    sr_buf_clear(&subrequest->request);
    sr_buf_clear(&subrequest->response);
    /* Memory budgets do not count unused capacity, so a call that waits for long must not keep the
     * buffer of a large response. */
    sr_buf_trim(&subrequest->response);
    sr_message_append(&subrequest->request, request);
    subrequest->step = step;
    subrequest->in_flight = true;
    sr_call_release(&subrequest->call);
    /* The subrequest has no deadline of its own. The RPC server enforces that of the client's call,
     * and a subrequest that undoes an effect must still run after it. */
    subrequest->call = (struct sr_call){
        .operations = &operations,
        .is_subrequest = true,
        .path = sr_method(method)->path,
        .message = {subrequest->request.data, subrequest->request.size},
        .actor = subrequest->actor,
        .revocation_id = subrequest->revocation_id,
        .key_fingerprint = subrequest->has_key ? subrequest->key_fingerprint : NULL,
        .client = {subrequest->client.data, subrequest->client.size},
        .attribution = {subrequest->attribution.data, subrequest->attribution.size},
        .token = subrequest->token,
        .end_user_token = (const char *)subrequest->end_user_token.data,
        .started_ns = sr_clock_monotonic_ns(),
        .deadline_ns = UINT64_MAX};
    if (subrequest->request_id != NULL) {
        /* An ID stands for one write, so the client's is not inherited. The owner sets one for the
         * subrequests whose retry apply must recognize. */
        subrequest->call.has_request_id = true;
        memcpy(subrequest->call.request_id, subrequest->request_id,
               sizeof(subrequest->call.request_id));
    }
    /* The tag stands for a transaction's contents when a retry is compared with the first attempt,
     * so a retry is recognized even if it cannot build the same transaction. */
    if (subrequest->request_tag != NULL) {
        subrequest->call.has_request_tag = true;
        memcpy(subrequest->call.request_tag, subrequest->request_tag,
               sizeof(subrequest->call.request_tag));
    }
    api_dispatch(subrequest->api, &subrequest->call, 0);
}

void api_subrequest_cancel(struct api_subrequest *subrequest)
{
    if (subrequest->in_flight) {
        subrequest->in_flight = false;
        api_call_cancel(subrequest->api, &subrequest->call);
        finish_timing(subrequest, SR_GRPC_CANCELLED);
    }
}

void *api_subrequest_response(struct api_subrequest *subrequest,
                              const ProtobufCMessageDescriptor *descriptor)
{
    sr_check(!subrequest->in_flight);
    if (subrequest->failure.code != SR_GRPC_OK) {
        api_subrequest_propagate_error(subrequest);
        return NULL;
    }
    void *response = protobuf_c_message_unpack(descriptor, NULL, subrequest->response.size,
                                               subrequest->response.data);
    /* Any member can forward a command with this call's sequence number, and so give it a result of
     * another type. That must not crash the node. The real command may still be applied. */
    if (response == NULL) {
        api_subrequest_fail_api(subrequest, SR_API_OUTCOME_UNKNOWN);
    }
    return response;
}

void *api_subrequest_next_message(struct api_subrequest *subrequest,
                                  const ProtobufCMessageDescriptor *descriptor)
{
    if (subrequest->response.size == 0) {
        return NULL;
    }
    size_t size = sr_get_u32(subrequest->response.data);
    void *message = protobuf_c_message_unpack(descriptor, NULL, size,
                                              subrequest->response.data + sizeof(uint32_t));
    /* Unlike the result of a command, a stream's messages are packed by this node. */
    sr_check(message != NULL);
    sr_buf_consume(&subrequest->response, sizeof(uint32_t) + size);
    sr_buf_trim(&subrequest->response);
    return message;
}

/* ---- The loop ---- */

static void free_subrequest(struct api_subrequest *subrequest)
{
    api_subrequest_cancel(subrequest);
    if (subrequest->close != NULL) {
        subrequest->close(subrequest);
    }
    sr_list_remove(&subrequest->ready);
    sr_list_remove(&subrequest->all);
    sr_buf_close(&subrequest->request);
    sr_buf_close(&subrequest->response);
    sr_secret_wipe(subrequest->token, strlen(subrequest->token));
    sr_free(subrequest->token);
    sr_buf_wipe(&subrequest->end_user_token);
    sr_call_release(&subrequest->call);
    sr_free(subrequest->actor);
    sr_buf_close(&subrequest->client);
    sr_buf_close(&subrequest->attribution);
    sr_free(subrequest);
}

void api_subrequest_free(struct api_subrequest *subrequest)
{
    /* Otherwise the client's call would still point to the embedded stream. */
    sr_check(!subrequest->has_client);
    free_subrequest(subrequest);
}

static void run(struct api_subrequest *subrequest)
{
    if (subrequest->has_client) {
        subrequest->step(subrequest);
    } else if (subrequest->run_to_completion) {
        /* Canceling does not stop a proposed write, so the owner needs its outcome in order to undo
         * it. The client's departure also schedules a step, which is skipped until that outcome has
         * arrived. */
        if (!subrequest->in_flight) {
            subrequest->step(subrequest);
        }
    } else if (subrequest->on_client_gone != NULL) {
        subrequest->on_client_gone(subrequest);
    } else {
        free_subrequest(subrequest);
    }
}

void api_subrequests_poll(struct sr_api *api)
{
    /* What becomes ready meanwhile waits for the next iteration. Otherwise a series of steps that
     * complete at once could keep the loop from its sockets. */
    struct sr_list now;
    sr_list_init(&now);
    while (!sr_list_is_empty(&api->ready_subrequests)) {
        struct sr_list *item = api->ready_subrequests.next;
        sr_list_remove(item);
        sr_list_append(&now, item);
    }
    while (!sr_list_is_empty(&now)) {
        struct api_subrequest *subrequest = sr_container(now.next, struct api_subrequest, ready);
        sr_list_remove(&subrequest->ready);
        run(subrequest);
    }
}

/* The loop has stopped, and can serve no further subrequest, so on_client_gone does not run, and
 * effects are not undone. */
void api_subrequests_close(struct sr_api *api)
{
    while (!sr_list_is_empty(&api->subrequests)) {
        free_subrequest(sr_container(api->subrequests.next, struct api_subrequest, all));
    }
}
