/* SPDX-License-Identifier: Apache-2.0
 *
 * Faults for the rollback check (decision 0025): disks that return to an older copy, one at a time,
 * and outages that are aimed at elections or outlast the timeout.
 */
#ifndef SR_TESTS_SIMULATION_ROLLBACKS_H
#define SR_TESTS_SIMULATION_ROLLBACKS_H

#include "sim.h"

/* Node @at has just crashed. Copies its disk, or rolls it back if P1 covers that. */
void sim_rollbacks_crashed(struct sim *sim, size_t at);
/* Runs for @ms, and may hit a leader just after its election. Returns false once the timeout has
 * expired on a node that was rolled back: P1 promises nothing from there on. */
bool sim_rollbacks_run(struct sim *sim, unsigned ms);
/* Prepares the end of a run, in which all members return. Returns as sim_rollbacks_run does. */
bool sim_rollbacks_settle(struct sim *sim);

#endif
