/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lease service.
 */
#ifndef SR_NODE_API_LEASE_LEASE_H
#define SR_NODE_API_LEASE_LEASE_H

#include "node/api/core/core.h"

extern const struct api_service api_lease_service;

api_handler api_lease_keep_alive;

#endif
