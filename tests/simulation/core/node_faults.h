/* SPDX-License-Identifier: Apache-2.0
 *
 * Injects faults other than network faults: slow, stuck, or full disks, pauses, apply lag,
 * leadership transfers, and power failures.
 */
#ifndef SR_TESTS_SIMULATION_NODE_FAULTS_H
#define SR_TESTS_SIMULATION_NODE_FAULTS_H

#include "sim.h"

/* Injects or clears a random fault on @node, which may be down. */
void sim_node_fault(struct sim *sim, size_t node);
/* Clears all node faults. */
void sim_clear_node_faults(struct sim *sim);
/* Checks that repeated reads succeed on every node while there are no writes. */
void sim_check_idle_reads(struct sim *sim);

#endif
