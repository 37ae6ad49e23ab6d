/* SPDX-License-Identifier: Apache-2.0
 *
 * Rolls disks back to older copies, and injects faults during rollback detection.
 */
#include "rollbacks.h"

#include "node/consensus/core/internal.h"

void sim_rollbacks_crashed(struct sim *sim, size_t at)
{
    struct sim_node *node = &sim->nodes[at];
    if (node->copy.first == 0 || node->was_sole_voter || sim_random(sim, 3) == 0) {
        sim_disk_copy(&node->copy, &node->disk);
        node->was_sole_voter = false;
    } else if (sim->rolled_back == NULL || sim->rolled_back == node) {
        sim_disk_copy(&node->disk, &node->copy);
        sim->rolled_back = node;
        sim->rollbacks++;
    }
}

/* When its check finishes, the rolled-back node has either recovered or timed out. */
static bool has_timed_out(struct sim *sim)
{
    const struct sim_node *node = sim->rolled_back;
    if (node == NULL || !node->alive) {
        return false;
    }
    if (!node->core->rollback.is_checking && !node->core->rollback.has_timed_out) {
        sim->rolled_back = NULL;
    }
    return node->core->rollback.has_timed_out;
}

static bool has_timed_out_or_elected(struct sim *sim)
{
    return has_timed_out(sim) || sim->elections != sim->elections_seen;
}

static void hit_leader(struct sim *sim, size_t leader)
{
    switch (sim_random(sim, 6)) {
    case 0:
        sim_isolate(sim, leader, true);
        break;
    case 1:
        sim_crash(sim, leader);
        sim_rollbacks_crashed(sim, leader);
        break;
    case 2:
        sim_cut(sim, leader, (leader + 1) % sim->count, true);
        break;
    default:
        break;
    }
}

bool sim_rollbacks_run(struct sim *sim, unsigned ms)
{
    if (sim_random(sim, 60) ==
        0) { /* keep the current faults in place across elections or timeouts */
        ms = (unsigned)sim_random(sim, sim_random(sim, 4) == 0 ? 25000 : 3000);
    }
    sim->elections_seen = sim->elections;
    sim_run(sim, ms, has_timed_out_or_elected);
    if (sim->elections != sim->elections_seen) {
        sim_run(sim, (unsigned)sim_random(sim, 6), has_timed_out);
        if (!has_timed_out(sim) && sim_has_leader(sim)) {
            hit_leader(sim, sim_leader(sim));
            sim_run(sim, (unsigned)sim_random(sim, 2 * sim->election_timeout_ms), has_timed_out);
        }
    }
    return !has_timed_out(sim);
}

static void set_timeout(struct sim *sim, unsigned ms)
{
    sim->rollback_timeout_ms = ms;
    for (size_t i = 0; i < sim->count; i++) {
        if (sim->nodes[i].alive) {
            sim->nodes[i].core->options.rollback_timeout_ms = ms;
        }
    }
}

static bool has_timed_out_or_recovered(struct sim *sim)
{
    return has_timed_out(sim) || sim->rolled_back == NULL;
}

/* With fixed members, the check must end without a timeout. A removed member does not return, so
 * after membership changes the operator may have to set one. */
bool sim_rollbacks_settle(struct sim *sim)
{
    set_timeout(sim, 0);
    sim_heal(sim);
    sim_start_members(sim);
    if (sim->churn) {
        sim_run(sim, 3000, NULL);
        set_timeout(sim, SR_ROLLBACK_TIMEOUT_MS);
        sim_run(sim, 3 * SR_ROLLBACK_TIMEOUT_MS, has_timed_out_or_recovered);
    }
    return !has_timed_out(sim);
}
