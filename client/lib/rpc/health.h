/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines whether a node can serve calls, from what its probes and responses have shown.
 */
#ifndef SR_CLIENT_LIB_RPC_HEALTH_H
#define SR_CLIENT_LIB_RPC_HEALTH_H

#include "client/lib/rpc/endpoint_state.h"

/* Whether @ms, plus two round trips to the node, have passed since @since_ms. False if that is 0.
 */
bool health_has_lasted(const struct endpoint *endpoint, uint64_t since_ms, uint64_t ms);
/* The first two failures that health.c describes. */
bool health_is_unresponsive(const struct endpoint *endpoint);
bool health_is_partitioned(const struct endpoint *endpoint);
/* Whether the node was probed, is responsive, and accepts calls. It may be partitioned. */
bool health_is_usable(const struct endpoint *endpoint);
/* Whether the node is usable, and follows the newest known leader. */
bool health_is_good(const struct endpoint *endpoint);
/* Prefers other nodes for a while. */
void health_avoid(struct endpoint *endpoint);
bool health_is_avoided(const struct endpoint *endpoint);
/* Has all nodes probed frequently for a while, after a sign of failure. */
void health_alert(struct strongroom *client);
/* Returns the known problem of @endpoint for an error message, or NULL if it has none. */
const char *health_describe_problem(const struct endpoint *endpoint);

#endif
