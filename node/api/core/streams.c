/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks long-running calls, such as watches, keepalives, and downloads. They fail when the node
 * stops or may no longer serve its state, and, if the client requires a leader, without one.
 */
#include "base/check.h"
#include "node/api/core/internal.h"

/* How long a stream that requires a leader survives without one. etcd: three election timeouts. */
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
    if (kind->poll != NULL) {
        sr_list_append(&api->pollers, &stream->poller_link);
    }
    call->stream = stream;
}

void api_stream_cancel(struct sr_api *api, struct api_stream *stream)
{
    sr_list_remove(&stream->all);
    sr_list_remove(&stream->poller_link);
    sr_list_remove(&stream->reader_link);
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
        if (error == SR_API_STOPPED || !stream->kind->ignores_node_state) {
            api_stream_fail(api, stream, error);
        }
    }
}

enum sr_api_error api_stream_leader_error(void *arg, const struct sr_call *call, uint64_t now_ns)
{
    uint64_t since_ns = ((const struct sr_api *)arg)->leaderless_ns;
    return call->has_leader && since_ns != 0 &&
                   (call->started_ns > since_ns || now_ns > since_ns + LEADERLESS_NS)
               ? SR_API_NO_LEADER
               : SR_API_NONE;
}

void api_streams_tick(struct sr_api *api, uint64_t now_ns)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    if (info.leader != 0 || api->leaderless_ns == 0) {
        api->leaderless_ns = info.leader != 0 ? 0 : now_ns;
    }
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
            stream->kind->poll(api, stream);
        }
    }
}

void api_streams_poll(struct sr_api *api)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->pollers.next; at != &api->pollers; at = next) {
        next = at->next;
        struct api_stream *stream = sr_container(at, struct api_stream, poller_link);
        stream->kind->poll(api, stream);
    }
}
