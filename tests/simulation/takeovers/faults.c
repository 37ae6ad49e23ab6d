/* SPDX-License-Identifier: Apache-2.0
 *
 * Breaks links and targets, and crashes machines. Each run has its own rate for each kind of fault,
 * so that some have long undisturbed stretches, and others have many faults of one kind.
 */
#include <inttypes.h>

#include "tests/simulation/takeovers/world.h"

enum fault {
    FAULT_LINK,
    FAULT_STALL,
    FAULT_TARGET,
    FAULT_STANDBY_LINK,
    FAULT_ISOLATION,
    FAULT_POWER,
    FAULT_CRASH,
    FAULTS
};

static const char *const fault_names[FAULTS] = {
    "a link to a target fails", "a link to a target stalls", "a target fails",
    "the standby's link fails", "a machine is isolated",     "a machine loses power",
    "a node will crash"};

static uint64_t ticks_between[FAULTS]; /* on average; 0: the run does not have it */

void faults_init(void)
{
    static const uint64_t choices[] = {0, 600, 300, 100};
    for (size_t i = 0; i < FAULTS; i++) {
        ticks_between[i] = choices[world_random(4)];
    }
}

void faults_isolate(struct machine *machine, uint64_t ms)
{
    for (unsigned target = 0; target < TARGETS; target++) {
        machine->links[target].down_until_ms = world.now_ms + world_between(ms / 2, ms);
    }
    if (machine->number <= 1) {
        standby_disconnect(ms);
    }
}

static void inject(enum fault fault, struct machine *machine, unsigned target, uint64_t ms)
{
    switch (fault) {
    case FAULT_LINK:
        machine->links[target].down_until_ms = world.now_ms + ms;
        break;
    case FAULT_STALL:
        machine->links[target].stalled_until_ms = world.now_ms + ms / 5;
        break;
    case FAULT_TARGET: /* also for the machines that are added meanwhile */
        for (size_t i = 0; i < MACHINES_MAX; i++) {
            world.machines[i].links[target].down_until_ms = world.now_ms + ms;
        }
        break;
    case FAULT_STANDBY_LINK:
        standby_disconnect(ms);
        break;
    case FAULT_ISOLATION:
        faults_isolate(machine, ms);
        break;
    case FAULT_POWER:
        if (machine->node != NULL) {
            machine->power_on_ms = world.now_ms + ms / 2;
            process_kill(&machine->node->process);
        }
        break;
    default:
        if (machine->node != NULL) {
            machine->node->process.steps_left = (unsigned)world_between(1, 100);
        }
    }
}

void faults_step(void)
{
    for (enum fault fault = 0; fault < FAULTS; fault++) {
        if (ticks_between[fault] != 0 && world_chance(ticks_between[fault])) {
            struct machine *machine = &world.machines[world_random(world.machine_count)];
            unsigned target = (unsigned)world_random(TARGETS);
            uint64_t ms = world_between(200, world_chance(3) ? 12000 : 3000);
            world_trace("%s: machine %u, target %s, %" PRIu64 " ms", fault_names[fault],
                        machine->number, target_names[target], ms);
            inject(fault, machine, target, ms);
        }
    }
}

/* The manifest with that change has then passed the check for a higher generation, but arrives
 * after the takeover's last read. */
void faults_race_announcement(void)
{
    for (unsigned i = 0; i < world.machine_count; i++) {
        struct node *node = node_of(&world.machines[i]);
        if (node == NULL || !node_serves(node)) {
            continue;
        }
        for (unsigned target = 0; target < TARGETS; target++) {
            world.machines[i].links[target].stalls_at_manifest = !world_chance(4);
        }
        workload_change_access(node);
    }
}

void faults_end(void)
{
    world_trace("the faults end");
    world.has_faults = false;
    standby_disconnect(0);
    for (size_t i = 0; i < MACHINES_MAX; i++) {
        for (unsigned target = 0; target < TARGETS; target++) {
            world.machines[i].links[target] = (struct link){0};
        }
        world.machines[i].power_on_ms = 0;
    }
}
