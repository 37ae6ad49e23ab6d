/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Policy (proto/policy.proto).
 */
#ifndef SR_NODE_API_POLICY_POLICY_H
#define SR_NODE_API_POLICY_POLICY_H

#include "node/api/core/core.h"

extern const struct api_service api_policy_service;

#endif
