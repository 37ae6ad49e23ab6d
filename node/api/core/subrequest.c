/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the steps of composite calls. A subrequest has no connection: its call operations buffer the
 * response, and schedule the next step.
 */
#include "node/api/core/subrequest.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"
#include "node/api/core/internal.h"
#include "proto/message.h"

/* Limits the stream messages that wait for a step. A step consumes all, so this is rarely
 * reached. */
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

static void tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    struct api_subrequest *subrequest = sr_container(stream, struct api_subrequest, stream);
    (void)api;
    (void)now_ns;
    if (subrequest->wants_tick) {
        wake(subrequest);
    }
}

/* Runs on each wakeup, so it must not post another. */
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
    subrequest->api = api;
    subrequest->has_client = true;
    subrequest->actor = sr_strdup(call->actor);
    subrequest->revocation_id = call->revocation_id;
    subrequest->has_key = call->key_fingerprint != NULL;
    if (subrequest->has_key) {
        memcpy(subrequest->key_fingerprint, call->key_fingerprint, SR_KEY_FINGERPRINT_BYTES);
    }
    sr_buf_append(&subrequest->client, call->client.data, call->client.size);
    sr_buf_append(&subrequest->attribution, call->attribution.data, call->attribution.size);
    call->on_fail = NULL; /* the subrequests are audited instead */
    subrequest->token = sr_strdup(call->token);
    subrequest->step = step;
    sr_list_init(&subrequest->ready);
    sr_list_init(&subrequest->all);
    sr_list_append(&api->subrequests, &subrequest->all);
    api_stream_open(api, &subrequest->stream, call, subrequest->is_transfer ? &transfer : &kind);
    wake(subrequest);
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
    subrequest->on_client_gone = NULL;
    subrequest->run_to_completion = false;
    api_stream_cancel(api, &subrequest->stream);
    api_reply(api, call, revision, response);
}

static void fail_with(struct api_subrequest *subrequest, enum sr_grpc_code code, const char *text)
{
    struct sr_call *call = subrequest->stream.call;
    subrequest->run_to_completion = false;
    if (subrequest->has_client) {
        api_stream_cancel(subrequest->api, &subrequest->stream);
        sr_call_fail(call, code, text);
    } else {
        wake(subrequest);
    }
}

void api_subrequest_fail(struct api_subrequest *subrequest, const char *text)
{
    fail_with(subrequest, SR_GRPC_UNKNOWN, text);
}

void api_subrequest_fail_api(struct api_subrequest *subrequest, enum sr_api_error error)
{
    fail_with(subrequest, sr_api_error_code(error), sr_api_error_text(error));
}

/* UNAVAILABLE is preserved so that clients retry. Other errors become UNKNOWN, as in etcd. */
void api_subrequest_propagate_error(struct api_subrequest *subrequest)
{
    fail_with(subrequest,
              subrequest->code == SR_GRPC_UNAVAILABLE ? SR_GRPC_UNAVAILABLE : SR_GRPC_UNKNOWN,
              subrequest->text);
}

void api_subrequest_forward_error(struct api_subrequest *subrequest)
{
    fail_with(subrequest, subrequest->code, subrequest->text);
}

/* ---- The subrequest's call ---- */

static struct api_subrequest *subrequest_of(struct sr_call *call)
{
    return sr_container(call, struct api_subrequest, call);
}

static void end_call(struct sr_call *call, enum sr_grpc_code code, const char *text)
{
    struct api_subrequest *subrequest = subrequest_of(call);
    subrequest->in_flight = false;
    subrequest->code = code;
    snprintf(subrequest->text, sizeof(subrequest->text), "%s", text);
    wake(subrequest);
}

static void on_reply(struct sr_call *call, struct sr_buf *message)
{
    sr_buf_append(&subrequest_of(call)->response, message->data, message->size);
    sr_buf_clear(message);
    end_call(call, SR_GRPC_OK, "");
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
    sr_buf_append_u32(&subrequest->response, (uint32_t)message->size);
    sr_buf_append(&subrequest->response, message->data, message->size);
    sr_buf_clear(message);
    wake(subrequest);
    return true;
}

static void on_end(struct sr_call *call)
{
    end_call(call, SR_GRPC_OK, "");
}

/* The requests of reads are small. */
static bool on_read(struct sr_call *call)
{
    (void)call;
    return true;
}

static bool on_reserve(struct sr_call *call, size_t size)
{
    const struct api_subrequest *subrequest = subrequest_of(call);
    return subrequest->is_transfer
               ? !subrequest->has_client || sr_call_reserve(subrequest->stream.call, size)
               : size < RESPONSE_BYTES_MAX;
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

bool api_is_subrequest(const struct sr_call *call)
{
    return call->operations == &operations;
}

void api_subrequest_send(struct api_subrequest *subrequest, const char *path,
                         const ProtobufCMessage *request, api_subrequest_step *step)
{
    sr_check(!subrequest->in_flight);
    sr_buf_clear(&subrequest->request);
    sr_buf_clear(&subrequest->response);
    sr_buf_trim(&subrequest->response);
    sr_message_append(&subrequest->request, request);
    subrequest->step = step;
    subrequest->in_flight = true;
    subrequest->call = (struct sr_call){
        .operations = &operations,
        .path = path,
        .message = {subrequest->request.data, subrequest->request.size},
        .actor = subrequest->actor,
        .revocation_id = subrequest->revocation_id,
        .key_fingerprint = subrequest->has_key ? subrequest->key_fingerprint : NULL,
        .client = {subrequest->client.data, subrequest->client.size},
        .attribution = {subrequest->attribution.data, subrequest->attribution.size},
        .token = subrequest->token,
        .started_ns = sr_clock_monotonic_ns(),
        .deadline_ns = UINT64_MAX};
    if (subrequest->request_id != NULL) {
        subrequest->call.has_request_id = true;
        memcpy(subrequest->call.request_id, subrequest->request_id,
               sizeof(subrequest->call.request_id));
    }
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
    }
}

void *api_subrequest_response(struct api_subrequest *subrequest,
                              const ProtobufCMessageDescriptor *descriptor)
{
    sr_check(!subrequest->in_flight);
    if (subrequest->code != SR_GRPC_OK) {
        api_subrequest_propagate_error(subrequest);
        return NULL;
    }
    void *response = protobuf_c_message_unpack(descriptor, NULL, subrequest->response.size,
                                               subrequest->response.data);
    if (response == NULL) { /* another member has forged the result: see enum api_source */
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
    sr_free(subrequest->actor);
    sr_buf_close(&subrequest->client);
    sr_buf_close(&subrequest->attribution);
    sr_free(subrequest);
}

void api_subrequest_free(struct api_subrequest *subrequest)
{
    sr_check(!subrequest->has_client);
    free_subrequest(subrequest);
}

static void run(struct api_subrequest *subrequest)
{
    if (subrequest->has_client) {
        subrequest->step(subrequest);
    } else if (subrequest->run_to_completion) {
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
    struct sr_list now; /* what becomes ready meanwhile waits for the next iteration */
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

void api_subrequests_close(struct sr_api *api)
{
    while (!sr_list_is_empty(&api->subrequests)) {
        free_subrequest(sr_container(api->subrequests.next, struct api_subrequest, all));
    }
}
