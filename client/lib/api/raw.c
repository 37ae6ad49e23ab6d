/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements raw calls, whose protobuf messages the application packs and unpacks.
 *
 * The library knows nothing about such a method, so it assumes the worst. A call is taken to be a
 * write, unless it is marked REPEATABLE, and has no request ID, so it is not resent once it may
 * have arrived. It may be slow without the node being unhealthy. A stream is retried only until its
 * first data, because the library would not know where to resume.
 */
#include <nghttp2/nghttp2.h>
#include <string.h>

#include "client/lib/api/stream.h"

#define PATH_BYTES_MAX 256

struct raw_stream {
    struct strongroom_stream stream;
    const char *path;
    struct strongroom_bytes request;
};

/* NULL: the call has failed. */
static const char *copy_path(struct call *call, struct sr_arena *arena, const char *path)
{
    /* The path becomes a header, which nghttp2 sends without checking it. */
    if (path == NULL || *path != '/' || strlen(path) > PATH_BYTES_MAX ||
        !nghttp2_check_path((const uint8_t *)path, strlen(path))) {
        call_fail(call, STRONGROOM_INVALID, "method must have the form /package.Service/Method");
        return NULL;
    }
    return call_copy(call, arena, strongroom_text(path));
}

static void on_packed(struct call *call)
{
    if (call_is_ok(call)) {
        call->result.packed =
            (struct strongroom_bytes){(const char *)call->response_buf.data + GRPC_PREFIX_BYTES,
                                      call->response_buf.size - GRPC_PREFIX_BYTES};
    }
    sr_buf_wipe(&call->request); /* it may hold a password */
}

enum strongroom_code strongroom_call(struct strongroom *client, const char *method,
                                     struct strongroom_bytes request,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    const char *path = call == NULL ? NULL : copy_path(call, &call->scratch, method);
    if (path != NULL && options->repeat != NULL) {
        /* Sending it would execute it a second time. */
        call_fail(call, STRONGROOM_OUTCOME_UNKNOWN, "options.repeat: this call has no request ID");
    } else if (path != NULL) {
        unsigned traits = (options->flags & STRONGROOM_REPEATABLE) != 0
                              ? CALL_REPEATABLE
                              : CALL_CHANGES | CALL_TO_LEADER;
        traits |= (options->flags & STRONGROOM_STALE) != 0 ? CALL_STALE : 0;
        call_send_packed(call, path, traits | CALL_RAW | CALL_LONG, request, on_packed);
    }
    return call_run(client, call, ret);
}

static void send_raw_request(struct strongroom_stream *stream, struct call *rpc)
{
    struct raw_stream *raw = (struct raw_stream *)stream;
    call_send_packed(rpc, raw->path, CALL_REPEATABLE | CALL_RAW | CALL_STREAM | CALL_LONG,
                     raw->request, stream_on_end);
}

static bool on_raw_message(struct strongroom_stream *stream, struct call *reader,
                           struct sr_bytes packed)
{
    (void)stream;
    const char *copy = call_copy(reader, &reader->arena,
                                 (struct strongroom_bytes){(const char *)packed.data, packed.size});
    if (copy != NULL) {
        reader->result.packed = (struct strongroom_bytes){copy, packed.size};
        call_finish(reader);
    }
    return copy != NULL;
}

static bool raw_should_resume(struct strongroom_stream *stream, const struct call *rpc)
{
    (void)stream;
    (void)rpc;
    return false;
}

enum strongroom_code strongroom_call_stream(struct strongroom *client, const char *method,
                                            struct strongroom_bytes request,
                                            struct strongroom_stream **ret_stream,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    static const struct stream_kind kind = {sizeof(struct raw_stream), send_raw_request,
                                            on_raw_message, raw_should_resume};
    struct call *call = call_begin(client, &options);
    struct raw_stream *raw = call == NULL ? NULL : stream_new(call, &kind);
    if (raw != NULL) {
        raw->path = copy_path(call, &raw->stream.arena, method);
        raw->request =
            (struct strongroom_bytes){call_copy(call, &raw->stream.arena, request), request.size};
        if (!call_is_ok(call)) {
            /* The application still gets the stream, and a read must not send the invalid
             * request. */
            stream_end(&raw->stream, call->result.code, call->message);
        }
    }
    *ret_stream = (struct strongroom_stream *)raw;
    return call_run(client, call, ret);
}
