/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates a compromised (Byzantine) member. Its core keeps running correctly, and the forged
 * messages are sent in addition. Faults that Raft cannot tolerate are excluded: double votes, and
 * false claims that entries are written or committed.
 */
#ifndef SR_TESTS_SIMULATION_BYZANTINE_H
#define SR_TESTS_SIMULATION_BYZANTINE_H

#include "sim.h"

/* Sends a random forged message from node @from to another node. */
void sim_forge_message(struct sim *sim, size_t from);

#endif
