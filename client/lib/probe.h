/* SPDX-License-Identifier: Apache-2.0
 *
 * Periodically queries each node for its identity, the leader, and the member list.
 */
#ifndef SR_CLIENT_LIB_PROBE_H
#define SR_CLIENT_LIB_PROBE_H

#include "client/lib/endpoint.h"

/* Starts a probe of the connected @endpoint, if one is due. */
void probe_tick(struct endpoint *endpoint);

#endif
