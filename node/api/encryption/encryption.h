/* SPDX-License-Identifier: Apache-2.0
 *
 * The Encryption service.
 */
#ifndef SR_NODE_API_ENCRYPTION_ENCRYPTION_H
#define SR_NODE_API_ENCRYPTION_ENCRYPTION_H

#include "node/api/core/core.h"

extern const struct api_service api_encryption_service;

#endif
