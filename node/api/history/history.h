/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the service strongroom.v1.History (proto/history.proto).
 */
#ifndef SR_NODE_API_HISTORY_HISTORY_H
#define SR_NODE_API_HISTORY_HISTORY_H

#include "node/api/core/core.h"

extern const struct api_service api_history_service;

#endif
