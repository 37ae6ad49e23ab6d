/* SPDX-License-Identifier: Apache-2.0
 *
 * Answers of several messages, as gRPC streams them: HEADERS, then DATA for each message, then
 * trailers. Messages that the client has not taken yet wait in one buffer, which is bounded. When
 * it is empty, nghttp2 stops asking for data until we resume the stream.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/web.h"

/* With less than this waiting, a stream takes one more message of any size. */
#define LOW_WATER_BYTES (SR_STREAM_BYTES_WAITING_MAX / 2)

static int submit_trailers(struct rpc_call *call)
{
    nghttp2_nv trailers[2];
    struct sr_bytes text = {call->end_text.data, call->end_text.size};
    size_t count = rpc_response_trailers(call->end_code, text, trailers);
    return nghttp2_submit_trailer(call->connection->session, call->stream_id, trailers, count);
}

static ssize_t read_stream(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                           uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    (void)session;
    (void)user_data;
    struct rpc_call *call = source->ptr;
    sr_check(call->stream_id == stream_id && call->streams);
    size_t taken = size < call->reply_left ? size : call->reply_left;
    if (taken > 0) {
        memcpy(out, call->reply.data + call->reply_offset, taken);
        rpc_response_consumed(call, taken);
    }
    if (call->wants_space && call->reply_left < LOW_WATER_BYTES) {
        call->wants_space = false;
        sr_mailbox_wake(&call->connection->loop->mailbox);
    }
    if (call->reply_left > 0) {
        return (ssize_t)taken;
    }
    if (call->state == RPC_CALL_RESPONDED && call->is_web) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF;
        return (ssize_t)taken;
    }
    if (call->state == RPC_CALL_RESPONDED) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        return submit_trailers(call) == 0 ? (ssize_t)taken : NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    sr_buf_clear(&call->reply);
    sr_buf_trim(&call->reply);
    call->reply_offset = 0;
    rpc_budget_set_response(call, 0);
    return taken > 0 ? (ssize_t)taken : NGHTTP2_ERR_DEFERRED;
}

/* There is something to read again. The first time, this begins the answer. */
static void resume_stream(struct rpc_call *call)
{
    if (!call->streams) {
        call->streams = true;
        if (call->is_web) {
            rpc_web_begin_stream(call, read_stream);
        } else {
            rpc_response_begin(call, read_stream);
        }
        return;
    }
    (void)nghttp2_session_resume_data(call->connection->session, call->stream_id);
    rpc_connection_mark_dirty(call->connection);
}

/* Make room in the reply, and count what @message or the end of the stream adds to it. */
static size_t begin_adding(struct rpc_call *call)
{
    if (call->reply_left == 0 || call->reply_offset > call->reply.size / 2) {
        sr_buf_consume(&call->reply, call->reply_offset);
        call->reply_offset = 0;
        call->transfer_started_ns =
            sr_clock_monotonic_ns(); /* budget.c measures the rate from here */
    }
    return call->reply.size;
}

static void end_adding(struct rpc_call *call, size_t before)
{
    size_t added = call->reply.size - before;
    call->connection->responses_queued += call->reply_left == 0 && added > 0;
    call->reply_left += added;
    call->connection->response_bytes += added;
    rpc_budget_set_response(call, call->reply.size);
}

bool rpc_stream_has_space(struct sr_call *public_call)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    bool has_space =
        call->reply_left < LOW_WATER_BYTES && !rpc_budget_responses_full(call->connection->loop);
    call->wants_space = !has_space;
    return has_space;
}

bool rpc_stream_send(struct sr_call *public_call, struct sr_buf *message)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    sr_check(call->state == RPC_CALL_DISPATCHED && message->size <= UINT32_MAX);
    if (!rpc_stream_has_space(public_call) &&
        (rpc_budget_responses_full(call->connection->loop) ||
         call->reply_left + message->size > SR_STREAM_BYTES_WAITING_MAX)) {
        return false;
    }
    size_t before = begin_adding(call);
    if (call->is_web) {
        rpc_web_put_message(call, (struct sr_bytes){message->data, message->size});
    } else {
        sr_buf_append_u8(&call->reply, 0); /* not compressed */
        sr_buf_append_u32(&call->reply, (uint32_t)message->size);
        sr_buf_append(&call->reply, message->data, message->size);
    }
    end_adding(call, before);
    sr_buf_clear(message);
    resume_stream(call);
    return true;
}

void rpc_stream_end(struct rpc_call *call, enum sr_grpc_code code, const char *text)
{
    sr_check(call->streams && call->state != RPC_CALL_RESPONDED);
    if (call->is_web) {
        size_t before = begin_adding(call);
        rpc_web_put_end(call, code, text);
        end_adding(call, before);
    }
    grpc_encode_message(&call->end_text, text);
    call->end_code = code;
    rpc_call_finish(call);
    rpc_metrics_record(&call->connection->loop->rpc->metrics, &call->call, code, true);
    resume_stream(call);
}
