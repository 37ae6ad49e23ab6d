/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves calls away from unhealthy nodes, and replaces connections that are of no use.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_FAILOVER_H
#define SR_CLIENT_LIB_CLUSTER_FAILOVER_H

#include "client/lib/core/client.h"

/* Checks all endpoints, starts the probes and connections that are due, and requeues the delayed
 * calls that are due. Call it on every tick. */
void failover_tick(struct strongroom *client);

#endif
