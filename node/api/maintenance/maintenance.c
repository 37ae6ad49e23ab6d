/* SPDX-License-Identifier: Apache-2.0
 *
 * Defragment and Downgrade. Defragment is answered when the compact copy of the state is complete
 * and this node holds the restart lock, since the restart that installs the copy closes the call.
 */
#include "base/alloc.h"
#include "base/log.h"
#include "node/api/core/internal.h"
#include "node/cluster/defragment_queue.h"

struct defragment_call {
    struct api_stream stream;
    uint64_t number; /* of its request */
};

static void poll_result(struct sr_api *api, struct api_stream *stream, uint64_t now_ns)
{
    (void)now_ns;
    struct sr_call *call = stream->call;
    struct sr_err result;
    if (!sr_defragment_result(api->env->defragment,
                              sr_container(stream, struct defragment_call, stream)->number,
                              &result)) {
        return;
    }
    api_stream_cancel(api, stream);
    if (result.status == SR_OK) {
        sr_call_reply(call, api_reply_buffer(api)); /* etcd's has no header either */
        return;
    }
    sr_err_prefix(&result, "strongroom: not defragmented");
    sr_call_fail(call, SR_GRPC_FAILED_PRECONDITION, result.text);
}

static void free_call(struct sr_api *api, struct api_stream *stream)
{
    sr_defragment_leave(api->env->defragment);
    sr_free(sr_container(stream, struct defragment_call, stream));
}

void api_defragment(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_stream_kind kind = {
        .tick = poll_result, .free = free_call, .ignores_node_state = true};
    (void)message;
    struct defragment_call *waiter = sr_zalloc(sizeof(*waiter));
    sr_log(SR_LOG_INFO, "service", "defragmentation requested", "by=\"%s\"", call->actor);
    waiter->number = sr_defragment_request(api->env->defragment);
    api_stream_open(api, &waiter->stream, call, &kind);
}

void api_downgrade(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)api;
    (void)message;
    sr_call_fail_api(call, SR_API_NO_DOWNGRADE);
}
