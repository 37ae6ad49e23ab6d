/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends gRPC responses. A successful unary one is HEADERS, DATA, and trailers; nghttp2 fetches the
 * message incrementally as flow control allows, so a large response is never copied in full. An
 * error is Trailers-Only: a single HEADERS frame that closes the stream.
 *
 * Every way to respond first calls rpc_call_finish, and then records the metrics, exactly once for
 * each call. Nothing is written here: the connection is marked as dirty, and its flush fetches the
 * frames.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/rpc/web.h"

/* Smaller responses are copied into the call's reused buffer; larger ones are moved. */
#define COPIED_REPLY_BYTES_MAX 4096
#define TRAILERS_MAX           3
/* A longer content type is not repeated, because its copy would wait in nghttp2 without a budget.
 */
#define ECHOED_TYPE_BYTES_MAX 64
/* The largest rejected body that a client may finish. It exceeds the largest request as JSON. */
#define DISCARDED_BYTES_MAX ((size_t)2 * SR_REQUEST_BYTES_CEILING)

static const char *const code_texts[SR_RPC_CODES] = {
    "0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14", "15", "16"};

/* @value must be static. */
static nghttp2_nv constant_header(const char *name, const char *value)
{
    return (nghttp2_nv){sr_unconst(name), sr_unconst(value), strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

nghttp2_nv rpc_copied_header(const char *name, struct sr_bytes value)
{
    return (nghttp2_nv){sr_unconst(name), sr_unconst(value.data), strlen(name), value.size,
                        NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

/* Returns "application/grpc", or the variant that the client used. */
static nghttp2_nv content_type_header(const struct rpc_call *call)
{
    struct sr_bytes theirs = {call->content_type.data, call->content_type.size};
    if (theirs.size > strlen("application/grpc") && theirs.size <= ECHOED_TYPE_BYTES_MAX &&
        grpc_is_content_type(theirs)) {
        return rpc_copied_header("content-type", theirs);
    }
    return constant_header("content-type", "application/grpc");
}

/* ---- Accounting ---- */

void rpc_response_queued(struct rpc_call *call, size_t size)
{
    sr_check(call->reply_left == 0);
    rpc_budget_set_response(call, call->reply.size);
    call->transfer_started_ns = sr_clock_monotonic_ns();
    call->reply_left = size;
    call->connection->response_bytes += size;
    call->connection->responses_queued += size > 0;
}

void rpc_response_consumed(struct rpc_call *call, size_t size)
{
    sr_check(size <= call->reply_left);
    call->reply_offset += size;
    call->reply_left -= size;
    if (size > 0 && !call->streams) {
        call->connection->response_bytes -= size;
        call->connection->responses_queued -= call->reply_left == 0;
    }
}

/* ---- Responses ---- */

static ssize_t read_reply(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                          uint32_t *data_flags, nghttp2_data_source *source, void *user_data)
{
    (void)user_data;
    struct rpc_call *call = source->ptr;
    sr_check(call->stream_id == stream_id && call->state == RPC_CALL_RESPONDED);
    size_t filled = 0;
    /* The prefix is not in the buffer, which may be the service's own. A small window can split
     * it. */
    if (call->reply_offset < GRPC_PREFIX_BYTES) {
        uint8_t prefix[GRPC_PREFIX_BYTES] = {0};
        sr_put_u32(prefix + 1, (uint32_t)call->reply.size);
        filled = GRPC_PREFIX_BYTES - call->reply_offset;
        filled = filled < size ? filled : size;
        memcpy(out, prefix + call->reply_offset, filled);
    }
    size_t wanted = size < call->reply_left ? size : call->reply_left;
    if (wanted > filled) {
        memcpy(out + filled, call->reply.data + call->reply_offset + filled - GRPC_PREFIX_BYTES,
               wanted - filled);
    }
    rpc_response_consumed(call, wanted);
    if (call->reply_left == 0) {
        /* The trailers end the stream, and not this frame. */
        *data_flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        nghttp2_nv trailer = constant_header("grpc-status", "0");
        if (nghttp2_submit_trailer(session, stream_id, &trailer, 1) != 0) {
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        }
    }
    return (ssize_t)wanted;
}

void rpc_response_submitted(struct rpc_call *call, int result)
{
    if (result != 0) {
        nghttp2_session_terminate_session(call->connection->session, NGHTTP2_INTERNAL_ERROR);
    }
    rpc_connection_mark_dirty(call->connection);
}

void rpc_response_begin(struct rpc_call *call, nghttp2_data_source_read_callback read)
{
    nghttp2_nv headers[] = {constant_header(":status", "200"), content_type_header(call)};
    nghttp2_data_provider provider = {.source = {.ptr = call}, .read_callback = read};
    rpc_response_submitted(call, nghttp2_submit_response(call->connection->session, call->stream_id,
                                                         headers, 2, &provider));
}

static void reply_once(struct sr_call *public_call, struct sr_buf *message)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    sr_check(call->state == RPC_CALL_DISPATCHED && !call->streams);
    sr_check(message->size <= UINT32_MAX);
    if (message->size <= COPIED_REPLY_BYTES_MAX) {
        sr_buf_append(&call->reply, message->data, message->size);
        sr_buf_clear(message);
    } else {
        sr_buf_close(&call->reply);
        call->reply = *message;
        *message = (struct sr_buf){0};
    }
    rpc_call_finish(call);
    rpc_metrics_record(call, SR_GRPC_OK, true);
    rpc_response_queued(call, GRPC_PREFIX_BYTES + call->reply.size);
    rpc_response_begin(call, read_reply);
}

/* etcd's Go client compares its errors with errors.Is, for which a status with details is another
 * error. It would then stay with a learner, for example. So those errors have details only for
 * clients that opt in (decision 0280). */
static bool has_details(const struct rpc_call *call, enum sr_api_error error)
{
    return error != SR_API_NONE && (call->call.is_strict || !sr_api_error_is_from_etcd(error));
}

/* Keeps the status, which a stream sends only after its queued messages. */
static void set_status(struct rpc_call *call, const struct sr_failure *failure)
{
    call->end_code = failure->code;
    grpc_encode_message(&call->end_text, failure->text);
    if (has_details(call, failure->error)) {
        grpc_encode_details(&call->end_details, failure);
    }
}

/* Builds the trailers for that status, and returns their number. They borrow from @call. */
static size_t list_trailers(const struct rpc_call *call, nghttp2_nv out[TRAILERS_MAX])
{
    size_t count = 0;
    out[count++] = constant_header("grpc-status", code_texts[call->end_code]);
    if (call->end_text.size > 0) {
        out[count++] = rpc_copied_header("grpc-message", sr_buf_bytes(&call->end_text));
    }
    if (call->end_details.size > 0) {
        out[count++] =
            rpc_copied_header("grpc-status-details-bin", sr_buf_bytes(&call->end_details));
    }
    return count;
}

/* Whether @call is a cancellation that failed for lack of resources or of an accepted caller, as
 * even a delete would. Its client must send it again, or the canceled write could overwrite later
 * ones once that has changed. Any other call fails at once with these errors (decision 0302). */
static bool must_cancel_again(const struct sr_call *call, const struct sr_failure *failure)
{
    if (!call->cancels_request || call->may_have_applied) {
        return false;
    }
    switch (failure->error) {
    case SR_API_NO_SPACE:
    case SR_API_SHARE_EXCEEDED:
    case SR_API_TOO_MANY_CALLS:
    case SR_API_USER_EMPTY:
    case SR_API_IDENTITY_REVOKED:
    case SR_API_ADMINISTRATOR_REVOKED:
    case SR_API_CERTIFICATE_REVOKED:
    case SR_API_KEY_NOT_BOUND:
        return true;
    case SR_API_INVALID_TOKEN:
        /* Apply also returns this if a certificate's user has just been deleted. A client with a
         * token must log in again instead. */
        return call->token[0] == 0;
    default:
        return false;
    }
}

void rpc_respond_status(struct rpc_call *call, const char *http_status,
                        const struct sr_failure *failure, bool known)
{
    sr_check(call->state != RPC_CALL_RESPONDED && (unsigned)failure->code < SR_RPC_CODES);
    if (call->streams) {
        rpc_stream_end(call, failure);
        return;
    }
    rpc_call_finish(call);
    rpc_budget_set_response(call, 0);
    rpc_metrics_record(call, failure->code, known);
    struct sr_failure sent = *failure;
    if (must_cancel_again(&call->call, failure)) {
        sent.retry = SR_RETRY_AT_OTHER_NODE;
    }
    if (call->is_web) {
        rpc_web_fail(call, http_status, &sent);
        return;
    }
    set_status(call, &sent);
    nghttp2_nv headers[2 + TRAILERS_MAX] = {constant_header(":status", http_status),
                                            content_type_header(call)};
    size_t count = 2 + list_trailers(call, headers + 2);
    rpc_response_submitted(call, nghttp2_submit_response(call->connection->session, call->stream_id,
                                                         headers, count, NULL));
}

void rpc_fail_call(struct sr_call *public_call, const struct sr_failure *failure)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    sr_check(call->state == RPC_CALL_DISPATCHED && failure->code != SR_GRPC_OK);
    /* The path of an unknown method must not get a series in the metrics. */
    rpc_respond_status(call, "200", failure, failure->code != SR_GRPC_UNIMPLEMENTED);
}

void rpc_end_stream(struct sr_call *public_call)
{
    struct rpc_call *call = sr_container(public_call, struct rpc_call, call);
    sr_check(call->state == RPC_CALL_DISPATCHED);
    const struct sr_failure none = sr_failure_of(SR_API_NONE, NULL);
    rpc_respond_status(call, "200", &none, true);
}

const struct sr_call_operations rpc_operations = {.reply = reply_once,
                                                  .send = rpc_stream_send,
                                                  .end = rpc_end_stream,
                                                  .reject = rpc_fail_call,
                                                  .read = rpc_call_read,
                                                  .reserve = rpc_call_reserve,
                                                  .resume = rpc_stream_resume,
                                                  .has_space = rpc_stream_has_space};

void rpc_response_reset(struct rpc_call *call, uint32_t error_code, enum sr_grpc_code code)
{
    sr_check(call->state != RPC_CALL_RESPONDED && !call->streams);
    rpc_call_finish(call);
    rpc_metrics_record(call, code, false);
    rpc_response_submitted(call,
                           nghttp2_submit_rst_stream(call->connection->session, NGHTTP2_FLAG_NONE,
                                                     call->stream_id, error_code));
}

/* Lets the request complete normally, so that every client delivers the rejection to its caller.
 * Calls through the HttpClient of JDK 17 have timed out instead. */
static bool should_discard_body(const struct rpc_call *call)
{
    return call->json != NULL && !call->is_stream && call->connection->http1 == NULL &&
           call->content_length <= DISCARDED_BYTES_MAX;
}

/* Lets the client send the rest of its body, which request.c ignores. The window limits the bytes,
 * and budget.c the time. The call counts as open until then. */
static void discard_body(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    call->is_discarding = true;
    call->transfer_started_ns = sr_clock_monotonic_ns();
    call->received_before = connection->received_bytes;
    sr_buf_close(&call->reply);
    rpc_budget_set_response(call, 0);
    nghttp2_submit_window_update(connection->session, NGHTTP2_FLAG_NONE, call->stream_id,
                                 (int32_t)call->content_length);
}

void rpc_response_sent(struct rpc_connection *connection, const nghttp2_frame *frame)
{
    if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) {
        return;
    }
    int32_t stream_id = frame->hd.stream_id;
    if (nghttp2_session_get_stream_remote_close(connection->session, stream_id) != 0) {
        return;
    }
    struct rpc_call *call = nghttp2_session_get_stream_user_data(connection->session, stream_id);
    if (call != NULL && should_discard_body(call)) {
        discard_body(call);
    } else {
        nghttp2_submit_rst_stream(connection->session, NGHTTP2_FLAG_NONE, stream_id,
                                  NGHTTP2_NO_ERROR);
    }
}

/* ---- Streaming responses ----
 *
 * A stream is HEADERS, DATA for each message, and trailers. Unsent messages wait in one bounded
 * buffer. When it is empty, nghttp2 defers the stream until it is resumed. These messages do not
 * delay the connection's other calls, which the client may have to make before it reads on. */

/* Below this many queued bytes, a stream accepts another message of any size. */
#define LOW_WATER_BYTES (SR_STREAM_BYTES_WAITING_MAX / 2)

static int submit_trailers(struct rpc_call *call)
{
    nghttp2_nv trailers[TRAILERS_MAX];
    size_t count = list_trailers(call, trailers);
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
    /* A download has already sent its status, and has no trailers. An orderly end would let a part
     * of the blob pass for the whole. */
    if (call->state == RPC_CALL_RESPONDED && call->call.http != NULL &&
        call->end_code != SR_GRPC_OK) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* resets the stream */
    }
    if (call->state == RPC_CALL_RESPONDED && call->is_web) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF;
        return (ssize_t)taken;
    }
    if (call->state == RPC_CALL_RESPONDED) {
        *data_flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
        return submit_trailers(call) == 0 ? (ssize_t)taken : NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    /* A watch can be idle for days, and must not keep the memory of its last burst. */
    sr_buf_clear(&call->reply);
    sr_buf_trim(&call->reply);
    call->reply_offset = 0;
    rpc_budget_set_response(call, 0);
    return taken > 0 ? (ssize_t)taken : NGHTTP2_ERR_DEFERRED;
}

/* Notifies nghttp2 of new data. The first call submits the response headers. */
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

/* Compacts the reply before an append. Returns its size, for end_adding. */
static size_t begin_adding(struct rpc_call *call)
{
    /* Compacting at every append would copy the queued bytes again and again. */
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
    call->reply_left += call->reply.size - before;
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
    if (call->call.http != NULL) {
        sr_buf_append(&call->reply, message->data, message->size);
    } else if (call->is_web) {
        rpc_web_put_message(call, sr_buf_bytes(message));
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

void rpc_stream_end(struct rpc_call *call, const struct sr_failure *failure)
{
    sr_check(call->streams && call->state != RPC_CALL_RESPONDED);
    if (call->is_web && call->call.http == NULL) {
        size_t before = begin_adding(call);
        rpc_web_put_end(call, failure);
        end_adding(call, before);
    }
    set_status(call, failure);
    rpc_call_finish(call);
    rpc_metrics_record(call, failure->code, true);
    resume_stream(call);
}
