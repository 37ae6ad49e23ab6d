/* SPDX-License-Identifier: Apache-2.0
 *
 * RangeStream: a Range whose response is sent in many messages, all at one revision. The last one
 * has the header. A batch is authorized and read only when the client can receive it, so memory use
 * is independent of the response size.
 *
 * An iteration serves the first SR_LONG_READS_MAX readers, and a stream moves to the back of that
 * list only when it sends a message. So at most that many streams hold a partial message.
 *
 * Each batch is a pending read, so that it can run on a read thread.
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
    /* The stream has one, and so has a pending read, whose thread can outlast the stream. */
    unsigned references;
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

static void release(struct range_stream *range_stream)
{
    if (--range_stream->references == 0) {
        sr_range_free(range_stream->range);
        sr_arena_close(&range_stream->arena);
        sr_free(range_stream);
    }
}

static void range_free(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    release(sr_container(stream, struct range_stream, stream));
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
}

/* ---- Batches ---- */

static struct range_stream **stream_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct range_stream *);
}

static enum sr_api_error authorize(struct sr_api *api, const struct range_stream *range_stream)
{
    api_access_refresh(api);
    return api_permits_request(api, range_stream->stream.call, &range_stream->request->base);
}

static int authorize_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                           struct api_batch *batch)
{
    (void)view;
    return sr_reject(&batch->err, authorize(api, *stream_of(pending)));
}

/* The pending read ends with this batch, even if the range has more. */
static int step_batch(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct range_stream *range_stream = *stream_of(pending);
    int status = sr_range_step(range_stream->range, view, batch->work_max, &batch->err);
    range_stream->is_last = status == SR_OK;
    return status == SR_AGAIN ? SR_OK : status;
}

/* The stream is still among the readers, so read_stream continues it. */
static void finish_batch(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    struct range_stream *range_stream = *stream_of(pending);
    (void)api_pending_drop(api, pending);
    if (range_stream->is_last) {
        pack_last(api, range_stream, term);
    }
}

static void reset_batch(struct api_pending *pending)
{
    (void)pending; /* the progress belongs to the stream */
}

static void destroy_batch(struct api_pending *pending)
{
    release(*stream_of(pending));
}

/* Schedules one batch toward the next message. This can fail and free the stream. */
static void schedule_batch(struct sr_api *api, struct range_stream *range_stream)
{
    static const struct api_pending_ops ops = {.source = API_FROM_NONE,
                                               .read = authorize_batch,
                                               .step = step_batch,
                                               .finish = finish_batch,
                                               .reset = reset_batch,
                                               .destroy = destroy_batch};
    struct api_pending *pending = api_suspend(api, range_stream->stream.call, &ops);
    if (pending != NULL) {
        *stream_of(pending) = range_stream;
        range_stream->references++;
        pending->read_size = API_READ_BULK;
        api_schedule_read(api, pending);
    }
}

/* ---- Messages ---- */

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

static void read_stream(struct sr_api *api, struct api_stream *stream)
{
    struct range_stream *range_stream = sr_container(stream, struct range_stream, stream);
    if (sr_range_chunk(range_stream->range)->size == 0) {
        schedule_batch(api, range_stream);
        return;
    }
    /* The message may have waited for memory since its batch. */
    enum sr_api_error error = authorize(api, range_stream);
    if (error != SR_API_NONE) {
        api_stream_fail(api, stream, error);
    } else {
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

    range_stream->references = 1;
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
