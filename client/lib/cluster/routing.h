/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the node for each call.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_ROUTING_H
#define SR_CLIENT_LIB_CLUSTER_ROUTING_H

#include "client/lib/rpc/endpoint_state.h"

/* Returns the best endpoint for @call, or NULL if none may get it now. */
struct endpoint *routing_choose(const struct call *call);
/* Sends queued calls while connections have capacity. */
void routing_send(struct strongroom *client);
/* Fails @call with @what, followed by the known problem of each endpoint. */
void routing_fail(struct call *call, enum strongroom_code code, const char *what);

#endif
