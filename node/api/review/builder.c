/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits for the worker that builds a response, and sends that.
 *
 * The worker's queries have no caller, and can take minutes. So the caller is authorized again
 * before it gets anything. The call is a stream, to which the request timeout does not apply.
 */
#include "node/api/review/builder.h"

#include "base/clock.h"
#include "node/api/auth/auth.h"

#define BUILD_NS_MAX       (UINT64_C(300) * 1000000000)
#define RESPONSE_BYTES_MAX ((size_t)64 * 1024 * 1024)

bool api_builder_start(struct sr_api *api, struct api_builder *builder, struct sr_call *call,
                       const struct api_worker_kind *kind)
{
    builder->env = api->env;
    builder->queries = api_state(api, &api_query_service);
    if (api->is_draining) {
        sr_call_fail_api(call, SR_API_STOPPED); /* it would delay the shutdown */
    } else if (api_worker_start(api, &builder->worker, call, kind)) {
        return true;
    }
    api_builder_free(&builder->worker);
    return false;
}

struct report_source *api_builder_source(struct api_builder *builder)
{
    return api_source_open(builder->env, builder->queries, &builder->worker.stopping);
}

static enum sr_api_error authorize_again(struct sr_api *api, const struct sr_call *call)
{
    if (api->env->sealing != NULL && atomic_load(api->env->sealing)) {
        return SR_API_STOPPED;
    }
    enum sr_api_error error = api_reidentify(api, call);
    if (error != SR_API_NONE) {
        return error;
    }
    if (!api_may_read_audit(api, call)) {
        return SR_API_NOT_ADMINISTRATOR;
    }
    return api_access_is_stale(api) ? SR_API_PERMISSIONS_STALE : SR_API_NONE;
}

static void respond(struct sr_api *api, struct sr_call *call, struct api_builder *builder)
{
    enum sr_api_error error = authorize_again(api, call);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if (builder->err.status != SR_OK) {
        sr_call_fail(call, SR_API_READ_FAILED, builder->err.text);
    } else if (builder->response.size > RESPONSE_BYTES_MAX) {
        sr_call_fail(call, SR_API_RESPONSE_TOO_LARGE,
                     "strongroom: the response exceeds 64 MiB: use `strongroom audit report`");
    } else if (!sr_call_reserve(call, builder->response.size)) {
        sr_call_fail(call, SR_API_READ_FAILED,
                     "strongroom: too many responses are waiting to be sent");
    } else {
        struct sr_consensus_info info;
        sr_consensus_info(api->env->consensus, &info);
        api_reply_with(api, call, sr_store_revision(api->env->store), info.term,
                       &builder->response);
    }
}

void api_builder_poll(struct sr_api *api, struct api_stream *stream)
{
    struct api_builder *builder = sr_container(stream, struct api_builder, worker.stream);
    struct sr_call *call = stream->call;
    if (atomic_load(&builder->worker.exited)) {
        api_stream_cancel(api, stream);
        respond(api, call, builder);
    } else if (sr_clock_monotonic_ns() - call->started_ns > BUILD_NS_MAX) {
        api_stream_cancel(api, stream);
        sr_call_fail(call, SR_API_DEADLINE,
                     "strongroom: this takes more than 5 minutes: choose a shorter period, or use "
                     "`strongroom audit report`");
    }
}

void api_builder_free(struct api_worker *worker)
{
    struct api_builder *builder = sr_container(worker, struct api_builder, worker);
    sr_buf_wipe(&builder->response);
    sr_free(builder);
}
