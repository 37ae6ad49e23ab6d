/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc.health.v1. A node that is quarantined, or whose store has failed, reports NOT_SERVING.
 */
#include "base/alloc.h"
#include "node/api/auth/auth.h"
#include "node/api/maintenance/maintenance.h"
#include "proto/health.pb-c.h"
#include "proto/message.h"

typedef Grpc__Health__V1__HealthCheckResponse__ServingStatus serving_status;
#define SERVING         GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
#define NOT_SERVING     GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING
#define SERVICE_UNKNOWN GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN

static serving_status status_now(struct sr_api *api)
{
    return api_store_failed(api) || api_is_quarantined(api) ? NOT_SERVING : SERVING;
}

static struct sr_buf *pack_status(struct sr_api *api, serving_status status)
{
    Grpc__Health__V1__HealthCheckResponse response = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;
    response.status = status;
    struct sr_buf *reply = api_reply_buffer(api);
    sr_message_append(reply, &response.base);
    return reply;
}

static void handle_health(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Grpc__Health__V1__HealthCheckRequest *request =
        (Grpc__Health__V1__HealthCheckRequest *)message;
    if (request->service[0] != '\0') {
        sr_call_fail_api(call, SR_API_SERVICE_NOT_FOUND);
        return;
    }
    sr_call_reply(call, pack_status(api, status_now(api)));
}

/* ---- Watch: sends the current status, and every change ---- */

struct health_watch {
    struct api_stream stream;
    serving_status reported;
    bool is_unknown; /* the requested service does not exist */
};

static void send_status(struct sr_api *api, struct health_watch *watch, serving_status status)
{
    if (status != watch->reported && sr_call_send(watch->stream.call, pack_status(api, status))) {
        watch->reported = status;
    }
}

static void health_tick(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    struct health_watch *watch = sr_container(stream, struct health_watch, stream);
    enum sr_api_error error = api_admit_anonymous(api, stream->call);
    if (error != SR_API_NONE) {
        api_stream_fail(api, stream, error);
        return;
    }
    send_status(api, watch, watch->is_unknown ? SERVICE_UNKNOWN : status_now(api));
}

static void health_free(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    sr_free(sr_container(stream, struct health_watch, stream));
}

static void handle_health_watch(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_stream_kind kind = {
        .tick = health_tick, .free = health_free, .ignores_node_state = true};
    const Grpc__Health__V1__HealthCheckRequest *request =
        (Grpc__Health__V1__HealthCheckRequest *)message;
    struct health_watch *watch = sr_zalloc(sizeof(*watch)); /* reported starts as UNKNOWN */
    watch->is_unknown = request->service[0] != '\0';
    api_stream_open(api, &watch->stream, call, &kind);
    health_tick(api, &watch->stream, 0);
}

static const struct api_method methods[] = {
    {SR_METHOD_HEALTH_CHECK, handle_health, .flags = ON_ANY | OPEN | ON_FAILED_STORE},
    {SR_METHOD_HEALTH_WATCH, handle_health_watch,
     .flags = ON_ANY | STREAM | OPEN | ON_FAILED_STORE},
    {0},
};

const struct api_service api_health_service = {.methods = methods};
