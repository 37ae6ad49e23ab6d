/* SPDX-License-Identifier: Apache-2.0
 *
 * Periodically queries each node for its identity, the leader, and the member list.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_PROBE_H
#define SR_CLIENT_LIB_CLUSTER_PROBE_H

#include "client/lib/rpc/endpoint_state.h"

/* Starts a probe of the connected @endpoint, if one is due. */
void probe_tick(struct endpoint *endpoint);
/* Probes all connected endpoints now, because with a new token they can report the leader. */
void probe_all_again(struct strongroom *client);

#endif
