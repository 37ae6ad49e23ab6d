/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the client's cluster was replaced or has a successor, and follows the new cluster
 * or fails the work that belongs to the old one.
 */
#ifndef SR_CLIENT_LIB_REPLACEMENT_H
#define SR_CLIENT_LIB_REPLACEMENT_H

#include "client/lib/endpoint.h"

/* Returns whether the cluster @id, for which @endpoint has reported @predecessors, is a successor
 * of the client's cluster. If so, the next tick leaves the client's cluster. */
bool replacement_check_lineage(const struct endpoint *endpoint, uint64_t id,
                               const uint64_t *predecessors, size_t count);
/* Records clusters that the client must never follow. */
void replacement_add_predecessors(struct strongroom *client, const uint64_t *ids, size_t count);
/* Checks whether the cluster was replaced. Call it on every tick. It may fail calls and close
 * connections. */
void replacement_tick(struct strongroom *client);

#endif
