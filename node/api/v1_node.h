/* SPDX-License-Identifier: Apache-2.0
 *
 * The methods of strongroom.v1.Node.
 */
#ifndef SR_NODE_API_V1_NODE_H
#define SR_NODE_API_V1_NODE_H

#include "node/api/internal.h"
#include "proto/node.pb-c.h"

void service_tls_status(struct sr_service *service, struct sr_call *call,
                        ProtobufCMessage *message);
void service_seal(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message);
void service_reload(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message);

/* Move on to the newest context. Call it between calls, so that each sees one configuration. */
void service_follow_reloads(struct sr_service *service);

#endif
