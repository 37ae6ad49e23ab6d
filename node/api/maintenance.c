/* SPDX-License-Identifier: Apache-2.0
 *
 * Defragment and Downgrade. Defragment is answered when the compact copy of the state is complete
 * and this node holds the restart lock, since the restart that installs the copy closes the call.
 */
#include "base/alloc.h"
#include "base/log.h"
#include "node/api/internal.h"
#include "node/cluster/defragment_queue.h"

struct defragment_call {
    struct service_stream stream;
    uint64_t number; /* of its request */
};

static void poll_result(struct sr_service *service, struct service_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    struct sr_call *call = stream->call;
    struct sr_err result;
    if (!sr_defragment_result(service->context->defragment,
                              sr_container(stream, struct defragment_call, stream)->number,
                              &result)) {
        return;
    }
    service_stream_cancel(service, stream);
    if (result.status == SR_OK) {
        sr_call_reply(call, service_reply_buffer(service)); /* etcd's has no header either */
        return;
    }
    sr_err_prefix(&result, "strongroom: not defragmented");
    sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, result.text);
}

static void free_call(struct sr_service *service, struct service_stream *stream)
{
    sr_defragment_leave(service->context->defragment);
    sr_free(sr_container(stream, struct defragment_call, stream));
}

void service_defragment(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct service_stream_kind kind = {
        .tick = poll_result, .free = free_call, .serves_always = true};
    (void)message;
    struct defragment_call *waiter = sr_zalloc(sizeof(*waiter));
    sr_log(SR_LOG_INFO, "service", "defragmentation requested", "by=\"%s\"", call->actor);
    waiter->number = sr_defragment_request(service->context->defragment);
    service_stream_begin(service, &waiter->stream, call, &kind);
}

void service_downgrade(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    (void)service;
    (void)message;
    sr_call_fail_api(call, SR_API_NO_DOWNGRADE);
}
