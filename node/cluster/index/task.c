/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the pacer its samples, and carries out its decisions. A failed step is not retried until
 * after the controller's next reaction. It names no position, so it may safely be applied late.
 */
#include "node/cluster/index/task.h"

#include "base/clock.h"
#include "node/cluster/policy/task.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/index_command.h"

static struct sr_index_sample take_sample(const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    return (struct sr_index_sample){
        .now_ns = sr_clock_monotonic_ns(),
        .applied_index = sr_store_applied_index(node->store),
        .client_entries = sr_index_client_entries(node->store),
        .apply_ns = atomic_load(&sr_store_metrics(node->store)->apply_duration.sum_ns),
        .read_rounds = sr_counter_read(&sr_consensus_metrics(node->consensus)->read_rounds),
        .followers_applied_index = info.followers_applied_index,
        .awaits_flush = sr_index_awaits_flush(node->store),
    };
}

static bool can_advance(const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    if (!info.is_leader || sr_policy_needs_init(node->store, state)) {
        return false;
    }
    bool has_space = sr_store_has_space(node->store) && !sr_store_is_nearly_full(node->store) &&
                     (sr_store_alarms(node->store) & SR_ALARM_NO_PUTS) == 0;
    return sr_index_unfinished(state, has_space) != NULL;
}

void sr_index_task_run(struct sr_index_pacer *pacer, const struct sr_controller_loop_options *node,
                       struct sr_worker *worker, uint64_t until_ns)
{
    sr_index_pacer_observe(pacer, take_sample(node));
    while (pacer->sample.now_ns < until_ns && can_advance(node)) {
        struct sr_index_pace pace = sr_index_pacer_next(pacer);
        if (pace.cost > 0) {
            Strongroom__V1__PolicyChange step =
                SR_POLICY_CHANGE(ADVANCE_INDEX, advance_index, pace.cost);
            if (sr_policy_propose(node->proposer, node->config->name, step) != SR_API_NONE) {
                return;
            }
            sr_index_pacer_record(pacer, take_sample(node), pace.cost,
                                  sr_index_step_ns(node->store));
        } else {
            uint64_t due_ns = pacer->sample.now_ns + pace.wait_ns;
            if (!sr_worker_sleep_until(worker, due_ns < until_ns ? due_ns : until_ns)) {
                return;
            }
            sr_index_pacer_observe(pacer, take_sample(node));
        }
    }
}
