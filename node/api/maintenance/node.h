/* SPDX-License-Identifier: Apache-2.0
 *
 * The methods of strongroom.v1.Node.
 */
#ifndef SR_NODE_API_MAINTENANCE_NODE_H
#define SR_NODE_API_MAINTENANCE_NODE_H

#include "node/api/core/internal.h"
#include "proto/node.pb-c.h"

void api_tls_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_seal(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_reload(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* Move on to the newest context. Call it between calls, so that each sees one configuration. */
void api_refresh_env(struct sr_api *api);

#endif
