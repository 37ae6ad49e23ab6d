/* SPDX-License-Identifier: Apache-2.0
 *
 * RangeStream: a Range whose answer comes in many messages. All of them are of one revision, and
 * the last one has the header. Whatever the size of the answer, little of it is in memory: a slice
 * is read only when the client has taken what came before.
 *
 *   read index ──► ranges ──slice──► message ──sent──┐
 *                    ▲  ▲                            │
 *                    │  └────────the client has room─┤
 *                    └──turn, tick───── waits ◄──────┘ it has none
 *
 * A turn works on the first SR_LONG_READS_MAX of the list, and only a sent message moves a stream
 * to its end. So no more than that many have a part of a message.
 *
 * The call is authorized again before each slice.
 */
#include "base/check.h"
#include "base/log.h"
#include "node/api/auth.h"
#include "node/api/internal.h"
#include "proto/message.h"
#include "proto/validate.h"

struct range_stream {
    struct service_stream stream;
    struct sr_list turn; /* in service.ranges, or in no list: the client has no room */
    struct sr_arena arena;
    const Etcdserverpb__RangeRequest *request; /* in `arena` */
    struct sr_range *range;
    struct sr_buf message; /* complete, and not sent yet */
    bool is_last;          /* `message` is the last one */
};

/* ---- Until it may read ---- */

static enum sr_api_error validate_request(const Etcdserverpb__RangeRequest *request)
{
    bool is_sorted = request->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY ||
                     request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    bool is_filtered = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                       request->min_create_revision != 0 || request->max_create_revision != 0;
    enum sr_api_error error = sr_validate_range(request);
    return error != SR_API_NONE ? error
           : is_sorted          ? SR_API_STREAM_SORT
           : is_filtered        ? SR_API_STREAM_FILTER
                                : SR_API_NONE;
}

void service_range_stream(struct sr_service *service, struct sr_call *call,
                          ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *request = (Etcdserverpb__RangeRequest *)message;
    enum sr_api_error error = validate_request(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    struct service_pending *pending = service_pending_add(service, call, SERVICE_STREAM);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else if (request->serializable) {
        service_range_stream_begin(service, pending);
    } else {
        api_read_index(service, pending);
    }
}

/* ---- Reading ---- */

static void range_free(struct sr_service *service, struct service_stream *stream)
{
    (void)service;
    struct range_stream *own = sr_container(stream, struct range_stream, stream);
    sr_list_remove(&own->turn);
    sr_range_free(own->range);
    sr_buf_close(&own->message);
    sr_arena_close(&own->arena);
    sr_free(own);
}

/* Let @stream read in the next turn, if its client takes more. */
static void range_turn(struct sr_service *service, struct service_stream *stream)
{
    struct range_stream *own = sr_container(stream, struct range_stream, stream);
    if (sr_list_is_empty(&own->turn) && sr_call_has_space(stream->call)) {
        sr_list_append(&service->ranges, &own->turn);
        service_go_on(service);
    }
}

/* Room for all answers together comes without a word. */
static void range_tick(struct sr_service *service, struct service_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    range_turn(service, stream);
}

void service_range_stream_begin(struct sr_service *service, struct service_pending *pending)
{
    static const struct service_stream_kind kind = {
        .tick = range_tick, .turn = range_turn, .free = range_free};
    struct sr_call *call = pending->call;
    service_pending_drop(service, pending);
    if (service->is_draining) {
        sr_call_fail_api(call, SR_API_STOPPED);
        return;
    }
    struct range_stream *own = sr_zalloc(sizeof(*own));
    sr_list_init(&own->turn);
    sr_arena_init(&own->arena, SR_UNPACK_BYTES_MAX);
    const Etcdserverpb__RangeRequest *request =
        (const Etcdserverpb__RangeRequest *)sr_message_unpack(
            &etcdserverpb__range_request__descriptor, &own->arena, call->message.data,
            call->message.size, NULL);
    sr_check(request != NULL); /* it was unpacked before */
    service_access_catch_up(service);
    enum sr_api_error error = service_permits_request(service, call, &request->base);
    if (error != SR_API_NONE) { /* it was permitted when the call came */
        sr_arena_close(&own->arena);
        sr_free(own);
        sr_call_fail_api(call, error);
        return;
    }
    own->request = request;
    own->range = sr_range_new_chunked(request);
    service_stream_begin(service, &own->stream, call, &kind);
    range_turn(service, &own->stream);
}

/* Make a message of @content, which is a part of the answer. */
static void pack_part(struct range_stream *own, struct sr_bytes content)
{
    service_message_begin(&own->message, content.size);
    sr_buf_append(&own->message, content.data, content.size);
}

static void pack_last(const struct sr_service *service, struct range_stream *own, uint64_t term)
{
    struct sr_buf content = {0};
    service_header_append(service, &content, sr_range_header_revision(own->range), term);
    sr_range_pack(own->range, &content);
    pack_part(own, (struct sr_bytes){content.data, content.size});
    sr_buf_close(&content);
    own->is_last = true;
}

/* Read on, up to the next message. False: the stream has failed, and is gone. */
static bool read_slice(struct sr_service *service, struct range_stream *own, struct sr_view *view,
                       uint64_t term)
{
    enum sr_api_error error = SR_API_NONE;
    struct sr_err err = {0};
    int status = sr_range_step(own->range, view, SR_READ_SLICE_KEYS, &error, &err);
    if (status == SR_OK) {
        pack_last(service, own, term);
    } else if (status == SR_AGAIN && sr_range_chunk(own->range).size > 0) {
        pack_part(own, sr_range_chunk(own->range));
        sr_range_chunk_taken(own->range);
    } else if (status != SR_AGAIN) {
        if (status != SR_INVALID) {
            sr_log(SR_LOG_ERROR, "service", "read failed", "reason=\"%s\"", err.text);
            error = SR_API_STORE_FAILED;
        }
        service_stream_fail(service, &own->stream, error);
        return false;
    }
    return true;
}

static void send_message(struct sr_service *service, struct range_stream *own)
{
    if (!sr_call_send(own->stream.call, &own->message)) {
        service->responses_full = true; /* all answers together are too many: until the next tick */
        return;
    }
    sr_list_remove(&own->turn);
    if (own->is_last) {
        service_stream_end(service, &own->stream);
    } else if (sr_call_has_space(own->stream.call)) {
        sr_list_append(&service->ranges, &own->turn);
    }
}

bool service_range_streams_wait(const struct sr_service *service)
{
    return !sr_list_is_empty(&service->ranges) && !service->responses_full;
}

void service_range_streams_read(struct sr_service *service, struct sr_view *view, uint64_t term)
{
    struct sr_list *at = service->ranges.next;
    for (unsigned i = 0; i < SR_LONG_READS_MAX && at != &service->ranges; i++) {
        struct range_stream *own = sr_container(at, struct range_stream, turn);
        at = at->next;
        enum sr_api_error error =
            service_permits_request(service, own->stream.call, &own->request->base);
        if (error != SR_API_NONE) {
            service_stream_fail(service, &own->stream, error);
        } else if ((own->message.size > 0 || read_slice(service, own, view, term)) &&
                   own->message.size > 0) {
            send_message(service, own);
        }
    }
}
