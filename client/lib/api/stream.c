/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the logic and public functions shared by range, watch, and raw streams. Whenever data
 * arrives, an RPC ends, or a reader comes, `pump`:
 *
 * 1. discards the input if the client has left its cluster;
 * 2. passes whole messages to the kind, for as long as there is a reader;
 * 3. once no whole message is left, reopens the flow-control window;
 * 4. starts another RPC if there is none, or reports the end to the reader.
 *
 * Invariants:
 * 1. A message is consumed only when a reader is there to take it. So a strongroom_next that times
 *    out or is canceled loses nothing.
 * 2. The next RPC starts only after all whole messages are consumed, so the kind knows where to
 *    resume. A partial message is discarded with its RPC.
 * 3. The window stays closed while a whole message is unread, which bounds the input.
 *
 * Everything runs with the mutex. `pump` also runs inside a callback of nghttp2, and may drop the
 * very RPC whose data has arrived.
 */
#include "client/lib/api/stream.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/rpc/attempt.h"
#include "client/lib/rpc/health.h"

#define STREAMS_MAX        2048 /* half of what a connection carries */
#define KEPT_BYTES_MAX     ((size_t)4 << 20)
#define ARENA_BYTES_MAX    ((size_t)1 << 30)
#define BACKOFF_INITIAL_MS 10
#define BACKOFF_MAX_MS     200
/* With this much unread input, flow control may have stopped the server. */
#define PAUSED_BYTES ((size_t)STREAM_WINDOW_BYTES / 2)
#define PAUSE_MS     1000

static void pump(struct strongroom_stream *stream);

void *stream_new(struct call *call, const struct stream_kind *kind)
{
    struct strongroom *client = call->client;
    sr_check(kind->size >= sizeof(struct strongroom_stream));
    if (client->stream_count == STREAMS_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "a client has at most %d streams", STREAMS_MAX);
        return NULL;
    }
    struct strongroom_stream *stream = sr_try_zalloc(kind->size);
    if (stream == NULL) {
        call_fail_no_memory(call);
        return NULL;
    }
    stream->kind = kind;
    stream->client = client;
    stream->generation = call->generation;
    stream->promotions = client->replacement.promotions;
    stream->flags = call->flags & STRONGROOM_FAIL_FAST;
    sr_arena_init(&stream->arena, ARENA_BYTES_MAX);
    sr_arena_init(&stream->caller_arena, ARENA_BYTES_MAX);
    stream->caller = call_copy_caller(call, &stream->caller_arena, call->caller);
    if (call->caller != NULL && stream->caller == NULL) {
        sr_arena_close(&stream->caller_arena);
        sr_free(stream);
        return NULL;
    }
    sr_list_init(&stream->readers);
    client->stream_count++;
    client->references++;
    return stream;
}

void stream_restart(struct strongroom_stream *stream)
{
    call_drop(stream->rpc);
    stream->rpc = NULL;
    stream->input.size = stream->consumed_bytes = stream->unacked_bytes = 0;
}

void stream_end(struct strongroom_stream *stream, enum strongroom_code code, const char *message)
{
    sr_check(code != STRONGROOM_OK);
    stream_restart(stream);
    stream->end = code;
    stream->grpc_code = 0;
    server_error_clear(&stream->error);
    snprintf(stream->message, sizeof(stream->message), "%s", message);
}

static void cancel_stream(struct strongroom_stream *stream)
{
    stream_end(stream, STRONGROOM_CANCELLED, "the stream was canceled");
    pump(stream);
}

void stream_free(struct strongroom_stream *stream)
{
    if (stream != NULL) {
        /* This drops the RPC and fails the reader, which both point to the stream. */
        cancel_stream(stream);
        sr_check(stream->rpc == NULL && sr_list_is_empty(&stream->readers) &&
                 stream->client->stream_count > 0);
        stream->client->stream_count--;
        stream->client->references--;
        sr_buf_close(&stream->input);
        sr_arena_close(&stream->arena);
        sr_arena_close(&stream->caller_arena);
        sr_free(stream);
    }
}

bool stream_is_live(const struct strongroom_stream *stream)
{
    const struct call *rpc = stream->rpc;
    return rpc != NULL && rpc->state == CALL_SENT && rpc->attempt.has_data &&
           health_is_good(rpc->attempt.endpoint);
}

/* ---- The RPC ---- */

static struct call *reader_of(const struct strongroom_stream *stream)
{
    return sr_list_is_empty(&stream->readers) ? NULL : call_of(stream->readers.next);
}

static void on_data(struct call *rpc, size_t size)
{
    struct strongroom_stream *stream = rpc->task;
    sr_check(stream->rpc == rpc);
    stream->unacked_bytes += size;
    stream->flags = 0; /* FAIL_FAST was for the call that opened it */
    stream->login = rpc->attempt.login;
    memcpy(stream->url, rpc->url, sizeof(stream->url));
    pump(stream);
}

void stream_on_end(struct call *rpc)
{
    struct strongroom_stream *stream = rpc->task;
    sr_check(stream->rpc == rpc);
    stream->rpc = NULL;
    memcpy(stream->url, rpc->url, sizeof(stream->url));
    /* Memory may be available later, so this does not end a stream that can resume. */
    if (rpc->result.code == STRONGROOM_NO_MEMORY && !call_has(rpc, CALL_RAW)) {
        if (reader_of(stream) != NULL) { /* the next reader retries */
            call_fail_no_memory(reader_of(stream));
        }
        return;
    }
    rpc->is_broken |= rpc->result.code == STRONGROOM_TIMEOUT; /* see limit_pause */
    if (!stream->kind->should_resume(stream, rpc)) {
        /* Unlike stream_end, this keeps the input, which readers get before the end. */
        stream->end = call_is_ok(rpc) ? STRONGROOM_END : rpc->result.code;
        stream->grpc_code = rpc->result.grpc_code;
        stream->error = rpc->error;
        snprintf(stream->message, sizeof(stream->message), "%s",
                 call_is_ok(rpc) ? "the server closed the stream" : rpc->message);
    }
    pump(stream);
}

static bool start_rpc(struct strongroom_stream *stream)
{
    sr_check(stream->rpc == NULL && stream->end == STRONGROOM_OK);
    stream_restart(stream);
    struct call *rpc = call_new(stream->client, stream);
    if (rpc == NULL) {
        return false;
    }
    stream->rpc = rpc;
    rpc->flags = stream->flags;
    rpc->caller = stream->caller;
    rpc->input = &stream->input;
    rpc->on_data = on_data;
    stream->kind->send_request(stream, rpc);
    /* Each RPC is a new call without a backoff of its own. If the server ends each at once, the
     * stream would spin. */
    if (stream->idle_rpcs > 1 && rpc->state == CALL_QUEUED) {
        call_delay(rpc, client_backoff_ms(stream->client, stream->idle_rpcs - 2, BACKOFF_INITIAL_MS,
                                          BACKOFF_MAX_MS));
    }
    stream->idle_rpcs++;
    return true;
}

/* ---- The reader ---- */

/* Returns false if no complete message is buffered. */
static bool peek(struct strongroom_stream *stream, struct sr_bytes *ret)
{
    sr_check(stream->consumed_bytes <= stream->input.size);
    size_t left = stream->input.size - stream->consumed_bytes;
    if (left < GRPC_PREFIX_BYTES) {
        return false;
    }
    const uint8_t *prefix = stream->input.data + stream->consumed_bytes;
    *ret = (struct sr_bytes){prefix + GRPC_PREFIX_BYTES, sr_get_u32(prefix + 1)};
    /* The size is checked before the message has arrived, or the input would grow to 4 GiB. */
    if (prefix[0] != 0 || ret->size > GRPC_MESSAGE_BYTES_MAX) {
        stream_end(stream, STRONGROOM_PROTOCOL, "a message is compressed, or larger than 256 MiB");
        return false;
    }
    return ret->size <= left - GRPC_PREFIX_BYTES;
}

/* Ends the RPC if its input stays unread, because the node would hold the next messages in memory
 * that other calls need. Once the input is read, the stream resumes as after a lost connection. */
static void limit_pause(struct strongroom_stream *stream)
{
    struct call *rpc = stream->rpc;
    if (stream->unacked_bytes >= PAUSED_BYTES && rpc != NULL && rpc->deadline_ms == CALL_NEVER &&
        !call_has(rpc, CALL_RAW)) {
        rpc->deadline_ms = stream->client->now_ms + PAUSE_MS;
    }
}

/* Discards consumed messages and reopens the flow-control window. */
static void release_input(struct strongroom_stream *stream)
{
    if (stream->consumed_bytes > 0) {
        sr_buf_consume(&stream->input, stream->consumed_bytes);
        stream->consumed_bytes = 0;
    }
    /* One large message must not occupy memory for as long as a watch lives. */
    if (stream->input.size == 0 && stream->input.capacity > KEPT_BYTES_MAX) {
        sr_buf_close(&stream->input);
    }
    if (stream->unacked_bytes > 0 && stream->rpc != NULL && stream->rpc->state == CALL_SENT) {
        attempt_consume(stream->rpc, stream->unacked_bytes);
        stream->unacked_bytes = 0;
        stream->rpc->deadline_ms = CALL_NEVER;
    }
}

/* Drops what has arrived from a cluster that the client has left. */
static void check_cluster(struct strongroom_stream *stream, const struct call *reader)
{
    const struct replacement *replacement = &stream->client->replacement;
    if (stream->generation != replacement->generation && stream->end != STRONGROOM_CANCELLED) {
        stream_end(stream, STRONGROOM_REPLACED, replacement->message);
    } else if (stream->promotions == replacement->promotions || stream->end != STRONGROOM_OK) {
        return;
    } else if (reader != NULL && reader->is_opening && !reader->is_background) {
        /* The application has seen nothing of this stream, so it can begin at the new cluster. */
        stream->promotions = replacement->promotions;
        stream_restart(stream);
    } else {
        /* The new cluster may lack what was delivered. The remedy is the same as after a
         * compaction: read again. */
        stream_end(stream, STRONGROOM_COMPACTED, replacement->message);
    }
}

static void pump(struct strongroom_stream *stream)
{
    struct sr_bytes packed;
    struct call *reader = reader_of(stream);
    check_cluster(stream, reader);
    if (reader != NULL) {
        memcpy(reader->url, stream->url, sizeof(reader->url));
    }
    for (; peek(stream, &packed); reader = reader_of(stream)) {
        if (reader == NULL || !stream->kind->on_message(stream, reader, packed)) {
            limit_pause(stream);
            return;
        }
        if (stream->input.size > 0) { /* unless the callback discarded the input */
            stream->consumed_bytes += GRPC_PREFIX_BYTES + packed.size;
        }
    }
    release_input(stream);
    /* Otherwise a truncated stream would look complete. */
    if (stream->end == STRONGROOM_END && stream->input.size > 0) {
        stream_end(stream, STRONGROOM_PROTOCOL, "the stream ended in the middle of a message");
    }
    if (stream->end == STRONGROOM_OK) {
        if (stream->rpc == NULL && !start_rpc(stream) && reader != NULL) {
            call_fail_no_memory(reader);
        }
    } else if (reader != NULL) {
        reader->result.grpc_code = stream->grpc_code;
        reader->error = stream->error;
        reader->result.revision = stream->end_revision;
        call_fail(reader, stream->end, "%s", stream->message);
    }
}

void stream_read(struct strongroom_stream *stream, struct call *call, call_step *then)
{
    sr_check(call->state == CALL_HELD && call->client == stream->client);
    /* Two readers could get their messages in either order. */
    if (reader_of(stream) != NULL) {
        call_fail(call, STRONGROOM_INVALID, "another call is already waiting on this stream");
        return;
    }
    call_park(call, &stream->readers, CALL_NEVER, then);
    pump(stream);
}

/* ---- The calls ---- */

enum strongroom_code stream_open(struct strongroom *client, stream_maker *make,
                                 struct strongroom_bytes key, struct strongroom_stream **ret_stream,
                                 const struct strongroom_options *options,
                                 const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    *ret_stream = call == NULL ? NULL : make(call, key, options);
    if (*ret_stream != NULL) {
        call->is_opening = true;
        stream_read(*ret_stream, call, NULL);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_next(struct strongroom_stream *stream,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret)
{
    struct strongroom *client = stream == NULL ? NULL : stream->client;
    struct call *call = call_begin(client, &options);
    if (stream != NULL && call != NULL) {
        stream_read(stream, call, NULL);
    }
    return call_run(client, call, ret);
}

static void with_mutex(struct strongroom_stream *stream, void (*act)(struct strongroom_stream *))
{
    if (stream != NULL) {
        struct strongroom *client = stream->client;
        client_lock(client);
        act(stream);
        client_unlock(client);
    }
}

void strongroom_stream_cancel(struct strongroom_stream *stream)
{
    with_mutex(stream, cancel_stream);
}

void strongroom_stream_close(struct strongroom_stream *stream)
{
    with_mutex(stream, stream_free);
}
