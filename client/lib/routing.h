/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the node for each call, and moves calls away from unhealthy nodes.
 */
#ifndef SR_CLIENT_LIB_ROUTING_H
#define SR_CLIENT_LIB_ROUTING_H

#include "client/lib/endpoint.h"

/* Sends queued calls while connections have capacity. */
void routing_send(struct strongroom *client);
/* Checks the health of all endpoints, and requeues delayed calls that are due. */
void routing_tick(struct strongroom *client);
/* Sends the queued @call after @ms, or at the next routing_wake_delayed. */
void routing_delay(struct call *call, uint64_t ms);
/* Requeues all delayed calls, because a new node, leader, or token is available. */
void routing_wake_delayed(struct strongroom *client);
/* Probes all nodes frequently for a while, after a sign of failure. */
void routing_alert(struct strongroom *client);
/* Prefer other nodes for a while. */
void routing_avoid(struct endpoint *endpoint);
/* Returns whether the node is responsive and follows the newest known leader. */
bool routing_is_healthy(const struct endpoint *endpoint);
/* Fails @call with @what, followed by the known problem of each endpoint. */
void routing_fail(struct call *call, enum strongroom_code code, const char *what);
/* Whether the connection of @endpoint has a call with none of @traits. */
bool routing_has_calls_except(struct endpoint *endpoint, unsigned traits);

#endif
