/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Maintenance service, strongroom.v1.Node, and gRPC health checks.
 */
#ifndef SR_NODE_API_MAINTENANCE_MAINTENANCE_H
#define SR_NODE_API_MAINTENANCE_MAINTENANCE_H

#include "node/api/core/core.h"

extern const struct api_service api_maintenance_service;
extern const struct api_service api_node_service;
extern const struct api_service api_health_service;

api_handler api_hash;
api_handler api_hash_kv;
api_handler api_etcd_snapshot;

#endif
