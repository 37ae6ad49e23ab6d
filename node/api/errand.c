/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the steps of errands. An errand's own call has no connection: its operations put the answer
 * into a buffer and wake the errand for the next turn.
 */
#include "node/api/errand.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/secret.h"

/* Messages of a stream that wait for a step. A step takes them all, so it is never reached unless
 * the loop has no turn for long. */
#define RESPONSE_BYTES_MAX ((size_t)1024 * 1024)

static void wake(struct service_errand *errand)
{
    if (sr_list_is_empty(&errand->ready)) {
        sr_list_append(&errand->service->ready_errands, &errand->ready);
        service_go_on(errand->service);
    }
}

/* ---- The client's call ---- */

/* It has ended, by its client or by us. This can be inside any call, so the next turn sees to it.
 */
static void client_gone(struct sr_service *service, struct service_stream *stream)
{
    struct service_errand *errand = sr_container(stream, struct service_errand, stream);
    (void)service;
    errand->has_client = false;
    wake(errand);
}

static void tick(struct sr_service *service, struct service_stream *stream, uint64_t now_ns)
{
    struct service_errand *errand = sr_container(stream, struct service_errand, stream);
    (void)service;
    (void)now_ns;
    if (errand->wants_tick) {
        wake(errand);
    }
}

void service_errand_begin(struct sr_service *service, struct service_errand *errand,
                          struct sr_call *call, service_errand_step *step)
{
    static const struct service_stream_kind kind = {.tick = tick, .free = client_gone};
    errand->service = service;
    errand->has_client = true;
    errand->actor = sr_strdup(call->actor);
    sr_buf_append(&errand->client, call->client.data, call->client.size);
    call->on_fail = NULL; /* our own calls are audited */
    errand->token = sr_strdup(call->token);
    errand->step = step;
    sr_list_init(&errand->ready);
    sr_list_init(&errand->all);
    sr_list_append(&service->errands, &errand->all);
    service_stream_begin(service, &errand->stream, call, &kind);
    wake(errand);
    if (errand->is_brief) {
        sr_list_remove(&errand->stream.all);
    } else if (service->is_draining) {
        service_stream_fail(service, &errand->stream, SR_API_STOPPED);
    }
}

void service_errand_reply(struct service_errand *errand, int64_t revision,
                          const ProtobufCMessage *response)
{
    struct sr_service *service = errand->service;
    struct sr_call *call = errand->stream.call;
    sr_check(errand->has_client);
    errand->leave = NULL;
    errand->finishes = false;
    service_stream_cancel(service, &errand->stream);
    service_reply(service, call, revision, response);
}

static void fail_with(struct service_errand *errand, enum sr_grpc_code code, const char *text)
{
    struct sr_call *call = errand->stream.call;
    errand->finishes = false;
    if (errand->has_client) {
        service_stream_cancel(errand->service, &errand->stream);
        sr_call_fail(call, code, text);
    } else {
        wake(errand);
    }
}

void service_errand_fail(struct service_errand *errand, const char *text)
{
    fail_with(errand, SR_GRPC_UNKNOWN, text);
}

void service_errand_fail_api(struct service_errand *errand, enum sr_api_error error)
{
    fail_with(errand, sr_api_error_code(error), sr_api_error_text(error));
}

/* What passes is said as it is, so that clients try again. The rest is UNKNOWN, as in etcd. */
void service_errand_fail_as_asked(struct service_errand *errand)
{
    fail_with(errand, errand->code == SR_GRPC_UNAVAILABLE ? SR_GRPC_UNAVAILABLE : SR_GRPC_UNKNOWN,
              errand->text);
}

/* ---- Our own call ---- */

static struct service_errand *errand_of(struct sr_call *call)
{
    return sr_container(call, struct service_errand, call);
}

static void end_call(struct sr_call *call, enum sr_grpc_code code, const char *text)
{
    struct service_errand *errand = errand_of(call);
    errand->is_asking = false;
    errand->code = code;
    snprintf(errand->text, sizeof(errand->text), "%s", text);
    wake(errand);
}

static void take_reply(struct sr_call *call, struct sr_buf *message)
{
    sr_buf_append(&errand_of(call)->response, message->data, message->size);
    sr_buf_clear(message);
    end_call(call, SR_GRPC_OK, "");
}

static bool has_room(struct sr_call *call)
{
    return errand_of(call)->response.size < RESPONSE_BYTES_MAX;
}

static bool take_message(struct sr_call *call, struct sr_buf *message)
{
    struct service_errand *errand = errand_of(call);
    if (!has_room(call)) {
        return false;
    }
    sr_buf_append_u32(&errand->response, (uint32_t)message->size);
    sr_buf_append(&errand->response, message->data, message->size);
    sr_buf_clear(message);
    wake(errand);
    return true;
}

static void take_end(struct sr_call *call)
{
    end_call(call, SR_GRPC_OK, "");
}

/* Our requests and answers are small. */
static bool take_read(struct sr_call *call)
{
    (void)call;
    return true;
}

static bool take_size(struct sr_call *call, size_t size)
{
    (void)call;
    return size < RESPONSE_BYTES_MAX;
}

static void never_resume(struct sr_call *call)
{
    (void)call; /* one message is all that we send */
}

static const struct sr_call_operations operations = {.reply = take_reply,
                                                     .send = take_message,
                                                     .end = take_end,
                                                     .reject = end_call,
                                                     .read = take_read,
                                                     .gather = take_size,
                                                     .resume = never_resume,
                                                     .has_room = has_room};

void service_errand_ask(struct service_errand *errand, const char *path,
                        const ProtobufCMessage *request, service_errand_step *step)
{
    sr_check(!errand->is_asking);
    sr_buf_clear(&errand->request);
    sr_buf_clear(&errand->response);
    sr_buf_trim(&errand->response);
    size_t size = protobuf_c_message_get_packed_size(request);
    protobuf_c_message_pack(request, sr_buf_extend(&errand->request, size));
    errand->step = step;
    errand->is_asking = true;
    errand->call = (struct sr_call){.operations = &operations,
                                    .path = path,
                                    .message = {errand->request.data, errand->request.size},
                                    .actor = errand->actor,
                                    .client = {errand->client.data, errand->client.size},
                                    .token = errand->token,
                                    .started_ns = sr_clock_monotonic_ns(),
                                    .deadline_ns = UINT64_MAX};
    service_call_again(errand->service, &errand->call, 0);
}

void service_errand_stop_asking(struct service_errand *errand)
{
    if (errand->is_asking) {
        errand->is_asking = false;
        service_call_cancel(errand->service, &errand->call);
    }
}

void *service_errand_answer(struct service_errand *errand,
                            const ProtobufCMessageDescriptor *descriptor)
{
    sr_check(!errand->is_asking);
    if (errand->code != SR_GRPC_OK) {
        service_errand_fail_as_asked(errand);
        return NULL;
    }
    void *response =
        protobuf_c_message_unpack(descriptor, NULL, errand->response.size, errand->response.data);
    sr_check(response != NULL); /* we have packed it */
    return response;
}

void *service_errand_message(struct service_errand *errand,
                             const ProtobufCMessageDescriptor *descriptor)
{
    if (errand->response.size == 0) {
        return NULL;
    }
    size_t size = sr_get_u32(errand->response.data);
    void *message =
        protobuf_c_message_unpack(descriptor, NULL, size, errand->response.data + sizeof(uint32_t));
    sr_check(message != NULL);
    sr_buf_consume(&errand->response, sizeof(uint32_t) + size);
    sr_buf_trim(&errand->response);
    return message;
}

/* ---- The loop ---- */

static void free_errand(struct service_errand *errand)
{
    service_errand_stop_asking(errand);
    if (errand->close != NULL) {
        errand->close(errand);
    }
    sr_list_remove(&errand->ready);
    sr_list_remove(&errand->all);
    sr_buf_close(&errand->request);
    sr_buf_close(&errand->response);
    sr_secret_wipe(errand->token, strlen(errand->token));
    sr_free(errand->token);
    sr_free(errand->actor);
    sr_buf_close(&errand->client);
    sr_free(errand);
}

void service_errand_end(struct service_errand *errand)
{
    sr_check(!errand->has_client);
    free_errand(errand);
}

static void run(struct service_errand *errand)
{
    if (errand->has_client) {
        errand->step(errand);
    } else if (errand->finishes) {
        if (!errand->is_asking) {
            errand->step(errand);
        }
    } else if (errand->leave != NULL) {
        errand->leave(errand);
    } else {
        free_errand(errand);
    }
}

void service_errands_turn(struct sr_service *service)
{
    struct sr_list now; /* what becomes ready meanwhile waits for the next turn */
    sr_list_init(&now);
    while (!sr_list_is_empty(&service->ready_errands)) {
        struct sr_list *item = service->ready_errands.next;
        sr_list_remove(item);
        sr_list_append(&now, item);
    }
    while (!sr_list_is_empty(&now)) {
        struct service_errand *errand = sr_container(now.next, struct service_errand, ready);
        sr_list_remove(&errand->ready);
        run(errand);
    }
}

void service_errands_close(struct sr_service *service)
{
    while (!sr_list_is_empty(&service->errands)) {
        free_errand(sr_container(service->errands.next, struct service_errand, all));
    }
}
