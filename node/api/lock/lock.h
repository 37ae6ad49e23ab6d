/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Lock and Election services.
 */
#ifndef SR_NODE_API_LOCK_LOCK_H
#define SR_NODE_API_LOCK_LOCK_H

#include "node/api/core/core.h"

extern const struct api_service api_lock_service;

#endif
