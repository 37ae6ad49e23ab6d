/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies random client requests and faults to the simulated cores, then heals the cluster.
 */
#include "chaos.h"

#include <stdio.h>

#include "byzantine.h"
#include "node_faults.h"
#include "rollbacks.h"

static size_t alive_count(const struct sim *sim)
{
    size_t count = 0;
    for (size_t i = 0; i < sim->count; i++) {
        count += sim->nodes[i].alive;
    }
    return count;
}

static void crash_or_restart(struct sim *sim, size_t node)
{
    struct sr_err err;
    if (sim->nodes[node].alive && alive_count(sim) > 1) {
        (sim_random(sim, 2) == 0 ? sim_kill : sim_crash)(sim, node);
        if (sim->rolls_back) {
            sim_rollbacks_crashed(sim, node);
        }
    } else if (!sim->nodes[node].alive && sim_members_may_start(sim, node) &&
               sim_restart(sim, node, &err) != SR_OK) {
        sim_violate(sim, "restart of node %zu: %s", node + 1, err.text);
    }
}

/* Picks a random node, other than one that has not been added to the cluster yet. */
static size_t random_node(struct sim *sim)
{
    size_t node = sim_random(sim, sim->count);
    while (sim->churn && !sim->nodes[node].alive && !sim_members_may_start(sim, node)) {
        node = sim_random(sim, sim->count);
    }
    return node;
}

static void act(struct sim *sim)
{
    size_t a = random_node(sim);
    size_t b = random_node(sim);
    bool alive = sim->nodes[a].alive;
    if (sim->churn && alive && sim_random(sim, 25) == 0) {
        sim_members_churn(sim, a);
        return;
    }
    if (sim->byzantine != 0 && sim->nodes[sim->byzantine - 1].alive && sim_random(sim, 4) == 0) {
        sim_forge_message(sim, sim->byzantine - 1);
        return;
    }
    if (sim->rolls_back && !alive && sim_random(sim, 3) == 0) {
        crash_or_restart(sim, a); /* rollback detection needs all voters to be up occasionally */
        return;
    }
    if (sim->node_faults && sim_random(sim, 8) == 0) {
        sim_node_fault(sim, a);
        return;
    }
    alive = alive && !sim->nodes[a].paused;
    switch (sim_random(sim, 40)) {
    case 0:
    case 1:
    case 2:
        crash_or_restart(sim, a);
        break;
    case 3:
        sim_isolate(sim, a, true);
        break;
    case 4:
        if (a != b && sim_random(sim, 3) == 0) {
            sim_reject(sim, a, b);
        } else if (a != b) {
            sim_cut(sim, a, b, true);
        }
        break;
    case 5:
    case 6:
    case 7:
        sim_heal(sim);
        break;
    case 8:
        if (a != b) {
            sim_reset_link(sim, a, b);
        }
        break;
    default:
        if (alive && sim_random(sim, 3) == 0) {
            sim_read(sim, a);
        } else if (alive) {
            sim_propose(sim, a);
        }
        break;
    }
}

static void check_failures(struct sim *sim)
{
    for (size_t i = 0; i < sim->count; i++) {
        if (sim->nodes[i].failed) {
            sim_violate(sim, "node %zu stopped: %.150s", i + 1, sim->nodes[i].failure.text);
        }
    }
}

/* Isolates the Byzantine node permanently, and heals all other faults. */
static void settle(struct sim *sim)
{
    sim_clear_node_faults(sim);
    sim->full_per_mille = 0;
    if (sim->byzantine != 0) {
        struct sim_node *byzantine = &sim->nodes[sim->byzantine - 1];
        if (byzantine->alive) {
            sim_crash(sim, sim->byzantine - 1);
        }
        byzantine->gone = true;
        sim_heal(sim);
        sim_start_members(sim);
        sim_run(sim, 2 * SR_ROLLBACK_TIMEOUT_MS + 1000,
                NULL); /* rollback detection waits for the Byzantine node */
    }
    sim->is_excused = sim->rolls_back && !sim_rollbacks_settle(sim);
    if (sim->node_faults && !sim->churn && !sim->is_excused) {
        sim_check_idle_reads(sim);
    }
}

void chaos_run(struct sim *sim, unsigned ms)
{
    sim->checks_rollback = true;
    sim_start(sim);
    for (unsigned spent_ms = 0; spent_ms < ms && sim->violation[0] == 0;) {
        act(sim);
        unsigned pause_ms = (unsigned)sim_random(sim, 50);
        spent_ms += pause_ms;
        if (!sim->rolls_back) {
            sim_run(sim, pause_ms, NULL);
        } else if (!sim_rollbacks_run(sim, pause_ms)) {
            sim->is_excused = true;
            return;
        }
        check_failures(sim);
    }
    if (sim->violation[0] == 0) {
        settle(sim);
    }
    if (sim->violation[0] == 0 && !sim->is_excused) {
        sim_finish(sim);
    }
    check_failures(sim);
    if (sim->violation[0] != 0) {
        fprintf(stderr, "seed %llu: %s\n", (unsigned long long)sim->seed, sim->violation);
    }
}
