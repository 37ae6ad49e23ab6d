/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a cluster through a random scenario determined by the seed: writes and reads on all nodes,
 * crashes, restarts, partitions, broken links, and leadership transfers.
 */
#ifndef SR_TESTS_SIMULATION_CHAOS_H
#define SR_TESTS_SIMULATION_CHAOS_H

#include "sim.h"

/* Runs the scenario for @ms, then calls sim_finish. @sim must be initialized but not started. */
void chaos_run(struct sim *sim, unsigned ms);

#endif
