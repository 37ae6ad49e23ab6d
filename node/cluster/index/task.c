/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the pacer its samples, and carries out its decisions. A failed step is not retried until
 * after the controller's next reaction. It names no position, so it may safely be applied late.
 *
 * The leader reads ahead before it proposes, so its steps cannot overtake its reading. A follower
 * starts each batch at about the same time, and has the previous batch as a margin.
 */
#include "node/cluster/index/task.h"

#include <sys/resource.h>

#include "base/clock.h"
#include "node/cluster/policy/task.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/index_command.h"

/* Reading ahead doubles the CPU time of a build. So it stops after this long without a major page
 * fault, which is a wait for the disk. */
#define COLD_NS UINT64_C(200000000)
/* How often a follower checks how far the steps have come. */
#define FOLLOWER_POLL_NS UINT64_C(2000000)

/* Returns the index that the next step advances, or NULL. */
static const Strongroom__V1__IndexStatus *next_index(struct sr_store *store,
                                                     const Strongroom__V1__PolicyState *state)
{
    if (sr_policy_needs_init(store, state)) {
        return NULL;
    }
    bool has_space = sr_store_has_space(store) && !sr_store_is_nearly_full(store) &&
                     (sr_store_alarms(store) & SR_ALARM_NO_PUTS) == 0;
    return sr_index_unfinished(state, has_space);
}

static bool is_cache_cold(struct sr_index_task *task)
{
    struct rusage usage = {0};
    uint64_t now_ns = sr_clock_monotonic_ns();
    (void)getrusage(RUSAGE_SELF, &usage);
    if (usage.ru_majflt != task->major_faults) {
        task->major_faults = usage.ru_majflt;
        task->cold_until_ns = now_ns + COLD_NS;
    }
    return now_ns < task->cold_until_ns;
}

static struct sr_index_sample take_sample(const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    return (struct sr_index_sample){
        .now_ns = sr_clock_monotonic_ns(),
        .applied_index = sr_store_applied_index(node->store),
        .followers_applied_index = info.followers_applied_index,
        .awaits_flush = sr_index_awaits_flush(node->store),
    };
}

/* False: the proposal has failed. */
static bool propose_step(struct sr_index_task *task, const struct sr_controller_loop_options *node,
                         uint32_t cost)
{
    struct sr_index_step step = {.cost = cost, .proposed_ns = sr_clock_monotonic_ns()};
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(ADVANCE_INDEX, advance_index, cost);
    if (sr_policy_propose(node->proposer, node->config->name, change) != SR_API_NONE) {
        return false;
    }
    step.apply_ns = sr_index_step_ns(node->store);
    sr_index_pacer_record(&task->pacer, step, take_sample(node));
    return true;
}

/* Reads a batch, proposes a step, or waits. False: sr_index_task_run must return. */
static bool advance(struct sr_index_task *task, const struct sr_controller_loop_options *node,
                    struct sr_worker *worker, uint64_t until_ns)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    const Strongroom__V1__IndexStatus *index = next_index(node->store, state);
    if (index == NULL) {
        sr_index_read_ahead_close(&task->read_ahead);
        return false;
    }
    bool is_cold = is_cache_cold(task);
    if (is_cold && sr_index_read_ahead(&task->read_ahead, node->store, index) > 0) {
        return !worker->is_stopping;
    }
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (!info.is_leader && !is_cold) {
        return false; /* the next step wakes the controller */
    }
    const struct sr_index_pace pace = info.is_leader
                                          ? sr_index_pacer_next(&task->pacer, take_sample(node))
                                          : (struct sr_index_pace){.wait_ns = FOLLOWER_POLL_NS};
    if (pace.cost > 0) {
        return propose_step(task, node, pace.cost);
    }
    uint64_t due_ns = sr_clock_monotonic_ns() + pace.wait_ns;
    return sr_worker_sleep_until(worker, due_ns < until_ns ? due_ns : until_ns);
}

void sr_index_task_run(struct sr_index_task *task, const struct sr_controller_loop_options *node,
                       struct sr_worker *worker, uint64_t until_ns)
{
    bool continues = true;
    while (continues && sr_clock_monotonic_ns() < until_ns) {
        continues = advance(task, node, worker, until_ns);
    }
}

void sr_index_task_close(struct sr_index_task *task)
{
    sr_index_read_ahead_close(&task->read_ahead);
}
