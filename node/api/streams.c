/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls that go on: watches, renewals of leases, long downloads. What they have in common is here.
 * They end with an error when the node stops, when it must not serve its state any more, or, if the
 * client asked for that, when there is no leader.
 */
#include "base/check.h"
#include "node/api/internal.h"

/* How long a client that insists on a leader stays without one. etcd: three election timeouts. */
#define LEADERLESS_NS (UINT64_C(3) * 1000000000)

void service_stream_begin(struct sr_service *service, struct service_stream *stream,
                          struct sr_call *call, const struct service_stream_kind *kind)
{
    sr_check(call->stream == NULL && call->state == NULL);
    *stream = (struct service_stream){.kind = kind, .call = call};
    sr_list_init(&stream->all);
    sr_list_init(&stream->turns);
    sr_list_append(&service->streams, &stream->all);
    if (kind->turn != NULL) {
        sr_list_append(&service->turns, &stream->turns);
    }
    call->stream = stream;
}

void service_stream_cancel(struct sr_service *service, struct service_stream *stream)
{
    sr_list_remove(&stream->all);
    sr_list_remove(&stream->turns);
    if (stream->call->state != NULL) {
        service_pending_drop(service, stream->call->state); /* it waits for consensus, too */
    }
    stream->call->stream = NULL;
    stream->kind->free(service, stream);
}

void service_stream_end(struct sr_service *service, struct service_stream *stream)
{
    struct sr_call *call = stream->call;
    service_stream_cancel(service, stream);
    sr_call_end(call);
}

void service_stream_fail(struct sr_service *service, struct service_stream *stream,
                         enum sr_api_error error)
{
    struct sr_call *call = stream->call;
    service_stream_cancel(service, stream);
    sr_call_fail_api(call, error);
}

void service_streams_fail_all(struct sr_service *service, enum sr_api_error error)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = service->streams.next; at != &service->streams; at = next) {
        next = at->next;
        struct service_stream *stream = sr_container(at, struct service_stream, all);
        if (error == SR_API_STOPPED || !stream->kind->serves_always) {
            service_stream_fail(service, stream, error);
        }
    }
}

enum sr_api_error service_stream_leader_error(void *arg, const struct sr_call *call,
                                              uint64_t now_ns)
{
    uint64_t since_ns = ((const struct sr_service *)arg)->leaderless_ns;
    return call->has_leader && since_ns != 0 &&
                   (call->started_ns > since_ns || now_ns > since_ns + LEADERLESS_NS)
               ? SR_API_NO_LEADER
               : SR_API_NONE;
}

void service_streams_tick(struct sr_service *service, uint64_t now_ns)
{
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    if (info.leader != 0 || service->leaderless_ns == 0) {
        service->leaderless_ns = info.leader != 0 ? 0 : now_ns;
    }
    if (service_is_quarantined(service)) {
        service_streams_fail_all(service, SR_API_QUARANTINED);
    }
    struct sr_list *next = NULL;
    for (struct sr_list *at = service->streams.next; at != &service->streams; at = next) {
        next = at->next;
        struct service_stream *stream = sr_container(at, struct service_stream, all);
        if (service_stream_leader_error(service, stream->call, now_ns) != SR_API_NONE) {
            service_stream_fail(service, stream, SR_API_NO_LEADER);
        } else if (stream->kind->tick != NULL) {
            stream->kind->tick(service, stream, now_ns);
        }
    }
}

void service_streams_turn(struct sr_service *service)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = service->turns.next; at != &service->turns; at = next) {
        next = at->next;
        struct service_stream *stream = sr_container(at, struct service_stream, turns);
        stream->kind->turn(service, stream);
    }
}
