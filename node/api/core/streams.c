/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks the streams of one client loop: long-running calls, such as watches, keepalives, and
 * downloads.
 *
 * The node's state is checked only when a call arrives, but a stream can stay open for days. So
 * streams are failed here when the node stops, or may no longer serve its state. They also fail
 * without a leader, if the client has requested that with etcd's metadata "hasleader". A watch on a
 * node that is cut off would otherwise just stay silent.
 *
 * A service owns each stream, and frees it in kind->free. That happens before the call is
 * completed, which can free the call. A callback may end its own stream, so each loop below reads
 * the next link first. It must not end another stream.
 */
#include "base/check.h"
#include "node/api/core/internal.h"

/* How long a stream that requires a leader survives without one, so that an ordinary election does
 * not end all watches. etcd waits for three election timeouts. */
#define LEADERLESS_NS (UINT64_C(3) * 1000000000)

void api_stream_open(struct sr_api *api, struct api_stream *stream, struct sr_call *call,
                     const struct api_stream_kind *kind)
{
    sr_check(call->stream == NULL && call->state == NULL);
    *stream = (struct api_stream){.kind = kind, .call = call};
    sr_list_init(&stream->all);
    sr_list_init(&stream->poller_link);
    sr_list_init(&stream->reader_link);
    sr_list_append(&api->streams, &stream->all);
    /* Wakeups are frequent, so the streams that need them have their own list. */
    if (kind->poll != NULL) {
        sr_list_append(&api->pollers, &stream->poller_link);
    }
    call->stream = stream;
    call->is_long_running = true;
}

/* Frees the stream without completing its call. That suffices if the client has gone, and otherwise
 * lets the caller choose how the call ends. */
void api_stream_cancel(struct sr_api *api, struct api_stream *stream)
{
    sr_list_remove(&stream->all);
    sr_list_remove(&stream->poller_link);
    /* A service queues its stream in sr_api.readers when it needs to read the store. The loop would
     * otherwise run that read on the freed stream. */
    sr_list_remove(&stream->reader_link);
    /* The stream may be waiting for a result, which must not resume it after it is freed. */
    if (stream->call->state != NULL) {
        api_pending_drop(api, stream->call->state);
    }
    stream->call->stream = NULL;
    stream->kind->free(api, stream);
}

void api_stream_end(struct sr_api *api, struct api_stream *stream)
{
    struct sr_call *call = stream->call;
    api_stream_cancel(api, stream);
    sr_call_end(call);
}

void api_stream_fail(struct sr_api *api, struct api_stream *stream, enum sr_api_error error)
{
    struct sr_call *call = stream->call;
    api_stream_cancel(api, stream);
    sr_call_fail_api(call, error);
}

/* For an error of the store, which has yet to be logged and translated into an error of the API. */
void api_stream_fail_read(struct sr_api *api, struct api_stream *stream, const struct sr_err *err)
{
    struct sr_call *call = stream->call;
    api_stream_cancel(api, stream);
    api_fail_read(api, call, err);
}

void api_streams_fail_all(struct sr_api *api, enum sr_api_error error)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->streams.next; at != &api->streams; at = next) {
        next = at->next;
        struct api_stream *stream = sr_container(at, struct api_stream, all);
        /* A stream that serves no records, such as a health watch, can opt to outlast a quarantine
         * or a failure of the store, which it may have to report. A shutdown still ends it, because
         * it would otherwise wait for the stream. */
        if (error == SR_API_STOPPED || !stream->kind->ignores_node_state) {
            api_stream_fail(api, stream, error);
        }
    }
}

/* The RPC server also calls this, with the API as @arg, for a streaming call whose first message
 * has not arrived. Such a call has no stream yet, so api_streams_tick would miss it. */
enum sr_api_error api_stream_leader_error(void *arg, const struct sr_call *call, uint64_t now_ns)
{
    uint64_t since_ns = ((const struct sr_api *)arg)->leaderless_ns;
    /* A stream that has started without a leader fails at once, like any other such call. */
    return call->has_leader && since_ns != 0 &&
                   (call->started_ns > since_ns || now_ns > since_ns + LEADERLESS_NS)
               ? SR_API_NO_LEADER
               : SR_API_NONE;
}

void api_streams_tick(struct sr_api *api, uint64_t now_ns)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    /* This keeps the time of the first tick without a leader. */
    if (info.leader != 0 || api->leaderless_ns == 0) {
        api->leaderless_ns = info.leader != 0 ? 0 : now_ns;
    }
    /* A quarantined node's state differs from that of the other members, so its events may be
     * wrong. */
    if (api_is_quarantined(api)) {
        api_streams_fail_all(api, SR_API_QUARANTINED);
    }
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->streams.next; at != &api->streams; at = next) {
        next = at->next;
        struct api_stream *stream = sr_container(at, struct api_stream, all);
        if (api_stream_leader_error(api, stream->call, now_ns) != SR_API_NONE) {
            api_stream_fail(api, stream, SR_API_NO_LEADER);
        } else if (stream->kind->tick != NULL) {
            stream->kind->tick(api, stream, now_ns);
        } else if (stream->kind->poll != NULL) {
            /* Polling at each tick lets a stream continue that waits for time or memory, with no
             * wakeup. */
            stream->kind->poll(api, stream);
        }
    }
}

/* Runs when another thread has woken the loop. A wakeup does not identify a stream, so all that
 * poll are checked. */
void api_streams_poll(struct sr_api *api)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->pollers.next; at != &api->pollers; at = next) {
        next = at->next;
        struct api_stream *stream = sr_container(at, struct api_stream, poller_link);
        stream->kind->poll(api, stream);
    }
}
