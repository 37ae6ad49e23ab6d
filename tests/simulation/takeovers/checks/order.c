/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the invariants Order and Fence (P10 and P11). targets.c checks that a superseded cluster
 * starts no upload.
 */
#include "tests/simulation/takeovers/history.h"

/* Within this time, a node with a working link has read the announcements. */
#define NOTICE_MS (HEARTBEAT_TIMEOUT_MS / 2)

/* A promotion does not read the announcements, and is only above its parent. */
void check_generation(const struct cluster *cluster)
{
    const struct takeover_run *run = cluster->run;
    if (history_compare_generations(&cluster->generation, &run->parent->generation) <= 0) {
        world_violate("order: cluster %u is not above its parent", cluster->number);
    }
    for (size_t i = 0; i < history.announcement_count; i++) {
        const struct announcement *other = &history.announcements[i];
        if (other->event < run->announcement_events[other->target] &&
            history_compare_generations(&other->generation, &cluster->generation) > 0) {
            world_violate("order: cluster %u is below a generation that %s had announced before",
                          cluster->number, target_names[other->target]);
        }
    }
}

const struct announcement *check_find_successor(const struct cluster *cluster, unsigned target)
{
    for (size_t i = 0; i < history.announcement_count; i++) {
        const struct announcement *other = &history.announcements[i];
        if (other->target == target &&
            history_compare_generations(&other->generation, &cluster->generation) > 0) {
            return other;
        }
    }
    return NULL;
}

static uint64_t max_of(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

void check_serving(const struct node *node)
{
    const struct process *process = &node->process;
    const struct cluster *cluster = process->machine->cluster;
    if (process->machine->is_fenced) {
        world_violate("fence: cluster %u serves again after it was fenced", cluster->number);
    }
    for (unsigned target = 0; target < TARGETS; target++) {
        const struct announcement *successor = check_find_successor(cluster, target);
        if (successor == NULL) {
            continue;
        }
        if (successor->time_ms < process->started_ms && !node->keeps_gate &&
            (process->troubled_ms[target] == 0 ||
             world.now_ms < process->started_ms + SR_GATE_WAIT_MS)) {
            world_violate("fence: a node serves after its start: cluster %u has a successor at %s",
                          cluster->number, target_names[target]);
        }
        uint64_t known_ms =
            max_of(successor->time_ms, max_of(process->started_ms, process->troubled_ms[target]));
        if (world.now_ms > known_ms + NOTICE_MS) {
            world_violate("fence: cluster %u keeps serving, although %s has its successor",
                          cluster->number, target_names[target]);
        }
    }
}

/* None may serve, because a takeover can crash after its announcement. */
void check_one_serves(void)
{
    for (unsigned i = 0; i < world.machine_count; i++) {
        struct node *node = node_of(&world.machines[i]);
        const struct cluster *cluster = world.machines[i].cluster;
        bool serves = node != NULL && node_serves(node);
        if (cluster == NULL || (i == 1 && cluster->number == 0)) {
            continue;
        }
        bool is_superseded = false;
        for (unsigned target = 0; target < TARGETS; target++) {
            is_superseded = is_superseded || check_find_successor(cluster, target) != NULL;
        }
        for (size_t k = 0; k < history.cluster_count; k++) {
            is_superseded =
                is_superseded || history_compare_generations(&history.clusters[k].generation,
                                                             &cluster->generation) > 0;
        }
        if (serves == is_superseded) {
            world_violate("order: cluster %u is %s", cluster->number,
                          serves ? "superseded, but serves for good"
                                 : "current, but does not serve");
        }
    }
}
