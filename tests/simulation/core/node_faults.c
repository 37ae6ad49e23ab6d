/* SPDX-License-Identifier: Apache-2.0
 *
 * Injects and clears the node faults of node_faults.h.
 */
#include "node_faults.h"

static void restart(struct sim *sim, size_t node)
{
    struct sr_err err;
    if (!sim->nodes[node].alive && sim_members_may_start(sim, node) &&
        sim_restart(sim, node, &err) != SR_OK) {
        sim_violate(sim, "restart of node %zu: %s", node + 1, err.text);
    }
}

static void cut_power(struct sim *sim)
{
    for (size_t i = 0; i < sim->count; i++) {
        if (sim->nodes[i].alive) {
            sim_crash(sim, i);
        }
    }
    sim_clear_node_faults(sim);
    for (size_t i = 0; i < sim->count; i++) {
        restart(sim, i);
    }
}

/* Half of the cases clear a fault; sim_clear_node_faults clears those that remain. */
void sim_node_fault(struct sim *sim, size_t at)
{
    struct sim_node *node = &sim->nodes[at];
    bool runs = node->alive && !node->paused;
    switch (sim_random(sim, 10)) {
    case 0:
        node->disk_delay_ns = sim_random(sim, 3) == 0 ? 0 : sim_random(sim, 1500000000);
        break;
    case 1:
        node->disk_stuck = !node->disk_stuck;
        break;
    case 2:
        node->backlog_entries = node->backlog_entries == 0 ? 100000 : 0;
        break;
    case 3:
    case 4:
        node->paused = !node->paused;
        break;
    case 5:
    case 6:
        if (runs) {
            sr_core_move_leader(node->core, 1 + sim_random(sim, sim->count));
        }
        break;
    case 7:
        if (runs) {
            sr_core_log_full(node->core, sim_random(sim, 2) == 0);
        }
        break;
    case 8:
        if (sim_random(sim, 4) == 0) {
            cut_power(sim);
        }
        break;
    default:
        sim_clear_node_faults(sim);
        break;
    }
}

void sim_clear_node_faults(struct sim *sim)
{
    for (size_t i = 0; i < sim->count; i++) {
        struct sim_node *node = &sim->nodes[i];
        node->paused = false;
        node->disk_stuck = false;
        node->disk_delay_ns = 0;
        node->backlog_entries = 0;
        if (node->alive) {
            sr_core_log_full(node->core, false);
        }
    }
}

static bool is_quiet(struct sim *sim)
{
    return sim_has_leader(sim) && sim_converged(sim) && sim_all_completed(sim);
}

void sim_check_idle_reads(struct sim *sim)
{
    sim_heal(sim);
    for (size_t i = 0; i < sim->count; i++) {
        restart(sim, i);
    }
    if (!sim_run(sim, 60000, is_quiet)) {
        sim_violate(sim, "not quiet after healing");
        return;
    }
    for (int round = 0; round < 2; round++) {
        size_t first = sim->read_count;
        for (size_t i = 0; i < sim->count; i++) {
            if (sim->nodes[i].alive) {
                sim_read(sim, i);
            }
        }
        sim_run(sim, 6000, sim_all_completed);
        for (size_t i = first; i < sim->read_count && round == 1; i++) {
            if (sim->reads[i].waits || sim->reads[i].error != SR_API_NONE) {
                sim_violate(sim, "a read fails on an idle, healthy cluster: error %d",
                            (int)sim->reads[i].error);
            }
        }
    }
}
