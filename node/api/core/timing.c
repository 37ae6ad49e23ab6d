/* SPDX-License-Identifier: Apache-2.0
 *
 * Completes the stages of calls (node/rpc/stages.h), and passes the slow ones to their log.
 *
 * A client loop cannot see what consensus is doing. So a call that waits for it is in the stage
 * replication, and when the wait ends, the parts that this node has caused move to sync and apply
 * (node/consensus/core/wait_clocks.h).
 */
#include "node/api/core/timing.h"

#include "node/api/core/internal.h"
#include "node/api/core/shares.h"
#include "node/api/core/slow_log.h"

/* Moves @wanted_ns from replication to @stage, but at most @max_ns. Returns the amount. */
static uint64_t move_time(struct sr_stages *stages, enum sr_call_stage stage, int64_t wanted_ns,
                          uint64_t max_ns)
{
    uint64_t moved_ns = wanted_ns > 0 ? (uint64_t)wanted_ns : 0;
    moved_ns = moved_ns < max_ns ? moved_ns : max_ns;
    stages->spent_ns[SR_STAGE_REPLICATION] -= moved_ns;
    stages->spent_ns[stage] += moved_ns;
    return moved_ns;
}

void api_timing_end_wait(const struct sr_api *api, struct api_pending *pending,
                         const struct sr_result *result)
{
    struct sr_stages *stages = &pending->call->stages;
    if (stages->current != SR_STAGE_REPLICATION) {
        return;
    }
    /* The time for which a result was in the mailbox is due to this loop, and not to consensus. */
    const struct sr_wait_reading end = result != NULL && result->finished.at_ns != 0
                                           ? result->finished
                                           : sr_wait_clocks_now(api->env->wait_clocks);
    uint64_t before_ns = stages->total_ns;
    sr_call_enter(pending->call, SR_STAGE_QUEUE, end.at_ns);
    const struct sr_wait_reading *mark = sr_wait_mark_get(&pending->mark, pending->sequence);
    if (mark == NULL || mark->at_ns >= end.at_ns) {
        return;
    }
    uint64_t waited_ns = stages->total_ns - before_ns;
    uint64_t left_ns = end.at_ns - mark->at_ns < waited_ns ? end.at_ns - mark->at_ns : waited_ns;
    /* Both stopwatches can run at once. Apply takes precedence, because it has the older entry. */
    left_ns -= move_time(stages, SR_STAGE_APPLY, end.apply_ns - mark->apply_ns, left_ns);
    (void)move_time(stages, SR_STAGE_SYNC, end.sync_ns - mark->sync_ns, left_ns);
}

void api_timing_finish(void *arg, struct sr_call *call, enum sr_grpc_code code, uint64_t now_ns)
{
    struct sr_api *api = arg;
    /* A loop that has stopped only discards its remaining work. */
    if (api->is_stopped) {
        return;
    }
    uint64_t threshold_ns = api->env->slow_call_threshold_ms * UINT64_C(1000000);
    if (threshold_ns == 0 || now_ns - call->started_ns < threshold_ns || call->is_long_running) {
        return;
    }
    /* The call may have finished before it was dispatched. It is then not marked as long-running
     * even if it is a stream, and has no identity yet. */
    const struct sr_method *method = sr_method_find(call->path);
    if (method == NULL || (api->methods[method->id]->flags & STREAM) != 0) {
        return;
    }
    const struct sr_share *share =
        call->identity != NULL ? call->identity->share : api->hooks->share_of(api, call);
    sr_call_enter(call, SR_STAGE_QUEUE, now_ns);
    sr_slow_log_add(api->env->slow_log, call, method->id, share->name, code);
}

void api_timing_await_message(struct sr_call *call)
{
    call->is_long_running = false;
    call->request_size = call->message.size;
}

void api_timing_message_sent(struct sr_api *api, struct sr_call *call, size_t size)
{
    if (!call->is_long_running) {
        call->response_size = size;
        api_timing_finish(api, call, SR_GRPC_OK, sr_clock_monotonic_ns());
        call->is_long_running = true;
    }
}
