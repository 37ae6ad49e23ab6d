/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the methods of the Erasure service that return a page. A page examines many subjects or
 * requests, so a read thread reads it. Call these functions on a client loop.
 */
#ifndef SR_NODE_API_ERASURE_PAGES_H
#define SR_NODE_API_ERASURE_PAGES_H

#include "node/api/core/core.h"

/* The handlers of Erasure.ListDue, ListClosed, and Resolve. */
void api_erasure_list_due(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_erasure_list_closed(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_erasure_resolve(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* Appends to @body an ErasureStatusResponse for @state, with the fields that need no view. */
typedef void api_status_packer(struct sr_api *api, const Strongroom__ErasureState *state,
                               struct sr_buf *body);
/* Serves Erasure.Status. Runs @pack on the loop, and adds the hidden subjects, the open requests,
 * and the key of the certificates. */
void api_erasure_read_status(struct sr_api *api, struct sr_call *call, api_status_packer *pack);

#endif
