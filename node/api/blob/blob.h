/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the service strongroom.v1.Blob (proto/blob.proto), and plain HTTP transfers of blobs.
 */
#ifndef SR_NODE_API_BLOB_BLOB_H
#define SR_NODE_API_BLOB_BLOB_H

#include "node/api/core/core.h"

extern const struct api_service api_blob_service;

/* Resolves the blobs that @command puts. False: the call has failed. */
bool api_resolve_blobs(struct sr_api *api, struct api_pending *pending,
                       Strongroom__Command *command);
/* Serves a call with `http` (node/rpc/call.h). */
void api_blob_http(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

#endif
