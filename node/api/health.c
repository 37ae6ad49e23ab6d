/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc.health.v1. A node whose store has failed, or whose state was found to differ, still answers
 * this: it says that it does not serve.
 */
#include "base/alloc.h"
#include "node/api/internal.h"
#include "proto/health.pb-c.h"

typedef Grpc__Health__V1__HealthCheckResponse__ServingStatus serving_status;
#define SERVING         GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
#define NOT_SERVING     GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING
#define SERVICE_UNKNOWN GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN

static serving_status status_now(struct sr_service *service)
{
    return service_store_failed(service) || service_is_quarantined(service) ? NOT_SERVING : SERVING;
}

static struct sr_buf *pack_status(struct sr_service *service, serving_status status)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    response.status = status;
    struct sr_buf *reply = service_reply_buffer(service);
    size_t size = protobuf_c_message_get_packed_size(&response.base);
    protobuf_c_message_pack(&response.base, sr_buf_extend(reply, size));
    return reply;
}

void service_health(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const Grpc__Health__V1__HealthCheckRequest *request =
        (Grpc__Health__V1__HealthCheckRequest *)message;
    if (request->service[0] != '\0') {
        sr_call_fail(call, SR_GRPC_NOT_FOUND, "unknown service");
        return;
    }
    sr_call_reply(call, pack_status(service, status_now(service)));
}

/* ---- Watch: the status now, and again whenever it changes ---- */

struct health_watch {
    struct service_stream stream;
    serving_status reported;
    bool is_unknown; /* nobody has the service that it asked for, and nobody ever will */
};

static void send_status(struct sr_service *service, struct health_watch *watch,
                        serving_status status)
{
    if (status != watch->reported && sr_call_send(watch->stream.call, pack_status(service, status))) {
        watch->reported = status;
    }
}

static void health_tick(struct sr_service *service, struct service_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    struct health_watch *watch = sr_container(stream, struct health_watch, stream);
    send_status(service, watch, watch->is_unknown ? SERVICE_UNKNOWN : status_now(service));
}

static void health_free(struct sr_service *service, struct service_stream *stream)
{
    (void)service;
    sr_free(sr_container(stream, struct health_watch, stream));
}

void service_health_watch(struct sr_service *service, struct sr_call *call,
                          ProtobufCMessage *message)
{
    static const struct service_stream_kind kind = {
        .tick = health_tick, .free = health_free, .serves_always = true};
    const Grpc__Health__V1__HealthCheckRequest *request =
        (Grpc__Health__V1__HealthCheckRequest *)message;
    struct health_watch *watch = sr_zalloc(sizeof(*watch)); /* told: UNKNOWN */
    watch->is_unknown = request->service[0] != '\0';
    service_stream_begin(service, &watch->stream, call, &kind);
    health_tick(service, &watch->stream, 0);
}
