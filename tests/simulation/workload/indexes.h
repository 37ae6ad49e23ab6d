/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes indexed records, and builds and drops indexes, in the runs that have a policy.
 *
 * The first index is unique, covers INDEXES_UNIQUE_PREFIX, and is never dropped, so that the model
 * knows which puts it rejects.
 */
#ifndef SR_TESTS_SIMULATION_WORKLOAD_INDEXES_H
#define SR_TESTS_SIMULATION_WORKLOAD_INDEXES_H

#include <stdint.h>

#define INDEXES_UNIQUE_PREFIX "i/0/"

struct sr_store;
struct world;

uint64_t indexes_next(const struct world *world);
void indexes_step(struct world *world);
/* The invariant: each index of @store equals a scan of its records. */
void indexes_check(struct world *world, struct sr_store *store);

#endif
