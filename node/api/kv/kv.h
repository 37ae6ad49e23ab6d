/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's KV service.
 */
#ifndef SR_NODE_API_KV_KV_H
#define SR_NODE_API_KV_KV_H

#include "node/api/core/core.h"

extern const struct api_service api_kv_service;

api_handler api_range_stream;

/* Compresses the values that @command puts. They are valid until the next call. */
void api_compress_values(struct sr_api *api, Strongroom__Command *command);

#endif
