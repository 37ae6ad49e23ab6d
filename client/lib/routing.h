/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the node for each call, and takes calls away from nodes that will not answer them.
 */
#ifndef SR_CLIENT_LIB_ROUTING_H
#define SR_CLIENT_LIB_ROUTING_H

#include "client/lib/endpoint.h"

/* Send the calls that are sendable, as far as there is room. */
void routing_send(struct strongroom *client);
/* Look after all endpoints, and after the calls that are delayed. */
void routing_tick(struct strongroom *client);
/* Send the queued @call in @ms, or when there is news. */
void routing_delay(struct call *call, uint64_t ms);
/* There is a new node, leader or token: delayed calls need not wait any longer. */
void routing_wake_delayed(struct strongroom *client);
/* Something is wrong: probe all nodes often for a while. */
void routing_alert(struct strongroom *client);
/* Prefer other nodes for a while. */
void routing_avoid(struct endpoint *endpoint);
/* Whether the node answers, and follows the newest leader that we know of. */
bool routing_is_healthy(const struct endpoint *endpoint);
/* Fail @call with @what, and with all that is known to stand in its way. */
void routing_fail(struct call *call, enum strongroom_code code, const char *what);
/* Whether the connection of @endpoint has a call with none of @traits. */
bool routing_has_calls_except(struct endpoint *endpoint, unsigned traits);

#endif
