/* SPDX-License-Identifier: Apache-2.0
 *
 * RangeStream: a Range whose response is sent in many messages, all at one revision. The last one
 * has the header. A batch is authorized and read only when the client can receive it, so memory use
 * is independent of the response size.
 *
 * An iteration serves the first SR_LONG_READS_MAX readers, and a stream moves to the back of that
 * list only when it sends a message. So at most that many streams hold a partial message.
 */
#include "base/check.h"
#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/core/shares.h"
#include "node/api/core/timing.h"
#include "node/api/kv/kv.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/state/range/range.h"

struct range_stream {
    struct api_stream stream;
    struct sr_arena arena;
    const Etcdserverpb__RangeRequest *request; /* in `arena` */
    struct sr_range *range;
    bool is_last;
};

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

static void range_free(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    struct range_stream *range_stream = sr_container(stream, struct range_stream, stream);
    sr_range_free(range_stream->range);
    sr_arena_close(&range_stream->arena);
    sr_free(range_stream);
}

/* Schedules a batch if the client can receive more. */
static void poll_range(struct sr_api *api, struct api_stream *stream)
{
    if (!sr_list_is_empty(&stream->reader_link)) {
        return;
    }
    bool must_pause = api_must_pause(stream->call->identity);
    if (!stream->call->is_long_running) {
        sr_call_enter(stream->call, must_pause ? SR_STAGE_SHARE : SR_STAGE_QUEUE,
                      sr_clock_monotonic_ns());
    }
    if (!must_pause && sr_call_has_space(stream->call)) {
        sr_list_append(&api->readers, &stream->reader_link);
        api_schedule_poll(api);
    }
}

static void pack_last(const struct sr_api *api, struct range_stream *range_stream, uint64_t term)
{
    struct sr_buf content = {0};
    api_header_append(api, &content, sr_range_header_revision(range_stream->range), term);
    sr_range_pack(range_stream->range, &content);
    api_message_begin(sr_range_chunk(range_stream->range), SR_TAG_STREAM_RANGE_RESPONSE,
                      content.size);
    sr_buf_append(sr_range_chunk(range_stream->range), content.data, content.size);
    sr_buf_close(&content);
    range_stream->is_last = true;
}

/* Reads one batch toward the next message. False: the stream has failed and been freed. */
static bool read_batch(struct sr_api *api, struct range_stream *range_stream, struct sr_view *view,
                       uint64_t term)
{
    struct sr_err err = {0};
    int status = sr_range_step(range_stream->range, view, SR_READ_BATCH_KEYS, &err);
    if (status == SR_OK) {
        pack_last(api, range_stream, term);
    } else if (status == SR_COMMAND_REJECTED) {
        api_stream_fail(api, &range_stream->stream, sr_rejection(status, &err));
    } else if (status != SR_AGAIN) {
        api_stream_fail_read(api, &range_stream->stream, &err);
    }
    return status == SR_OK || status == SR_AGAIN;
}

static void send_message(struct sr_api *api, struct range_stream *range_stream)
{
    struct sr_call *call = range_stream->stream.call;
    struct sr_buf *message = sr_range_chunk(range_stream->range);
    size_t size = message->size;
    if (!sr_call_send(call, message)) {
        api->responses_full = true;
        sr_call_enter(call, SR_STAGE_QUEUE, sr_clock_monotonic_ns());
        return;
    }
    api_timing_message_sent(api, call, size);
    sr_list_remove(&range_stream->stream.reader_link);
    if (range_stream->is_last) {
        api_stream_end(api, &range_stream->stream);
    } else if (sr_call_has_space(call)) {
        sr_list_append(&api->readers, &range_stream->stream.reader_link);
    }
}

static void read_stream(struct sr_api *api, struct api_stream *stream, struct sr_view *view,
                        uint64_t term)
{
    struct range_stream *range_stream = sr_container(stream, struct range_stream, stream);
    const struct sr_buf *message = sr_range_chunk(range_stream->range);
    api_access_refresh(api);
    enum sr_api_error error = api_permits_request(api, stream->call, &range_stream->request->base);
    if (error != SR_API_NONE) {
        api_stream_fail(api, stream, error);
    } else if ((message->size > 0 || read_batch(api, range_stream, view, term)) &&
               message->size > 0) {
        send_message(api, range_stream);
    }
}

static void start_stream(struct sr_api *api, struct sr_call *call)
{
    static const struct api_stream_kind kind = {
        .poll = poll_range, .read = read_stream, .free = range_free};

    if (api->is_draining) {
        sr_call_fail_api(call, SR_API_STOPPED);
        return;
    }
    struct range_stream *range_stream = sr_zalloc(sizeof(*range_stream));

    sr_arena_init(&range_stream->arena, SR_UNPACK_BYTES_MAX);
    const Etcdserverpb__RangeRequest *request =
        (const Etcdserverpb__RangeRequest *)sr_message_unpack(
            &etcdserverpb__range_request__descriptor, &range_stream->arena, call->message.data,
            call->message.size, NULL);
    sr_check(request != NULL); /* it was unpacked successfully before */

    range_stream->request = request;
    range_stream->range = sr_range_new_chunked(request);
    sr_range_read_retained(range_stream->range, call->reads_retained);
    api_stream_open(api, &range_stream->stream, call, &kind);
    api_timing_await_message(call);
    poll_range(api, &range_stream->stream);
}

void api_range_stream(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *request = (Etcdserverpb__RangeRequest *)message;
    enum sr_api_error error = validate_request(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if (request->serializable || api_is_caught_up(api, call)) {
        start_stream(api, call);
    }
}
