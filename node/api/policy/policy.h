/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Policy (proto/policy.proto).
 */
#ifndef SR_NODE_API_POLICY_POLICY_H
#define SR_NODE_API_POLICY_POLICY_H

#include "node/api/core/core.h"

extern const struct api_service api_policy_service;

/* Proposes @change, and responds to @call with its result. */
void api_policy_propose(struct sr_api *api, struct sr_call *call,
                        Strongroom__V1__PolicyChange change);

#endif
