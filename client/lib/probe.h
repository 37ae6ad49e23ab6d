/* SPDX-License-Identifier: Apache-2.0
 *
 * Asks each node who it is, who leads, and who the members are.
 */
#ifndef SR_CLIENT_LIB_PROBE_H
#define SR_CLIENT_LIB_PROBE_H

#include "client/lib/endpoint.h"

extern const struct method method_member_status;
extern const struct method method_member_list;
extern const struct method method_status;

/* Begin a probe of the connected @endpoint, if one is due. */
void probe_tick(struct endpoint *endpoint);

#endif
