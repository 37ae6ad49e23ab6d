/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the service strongroom.v1.Index (proto/index.proto).
 */
#ifndef SR_NODE_API_INDEX_INDEX_H
#define SR_NODE_API_INDEX_INDEX_H

#include "node/api/core/core.h"

extern const struct api_service api_index_service;

#endif
