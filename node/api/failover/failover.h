/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Failover: the steps of a promotion on this node, which need no leader (decision
 * 0119).
 */
#ifndef SR_NODE_API_FAILOVER_FAILOVER_H
#define SR_NODE_API_FAILOVER_FAILOVER_H

#include "node/api/core/core.h"

extern const struct api_service api_failover_service;

#endif
