/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Watch service.
 */
#ifndef SR_NODE_API_WATCH_WATCH_H
#define SR_NODE_API_WATCH_WATCH_H

#include "node/api/core/core.h"

extern const struct api_service api_watch_service;

#endif
