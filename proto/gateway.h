/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves the paths of etcd's JSON gateway, and declares the etcd version that nodes report.
 */
#ifndef SR_PROTO_GATEWAY_H
#define SR_PROTO_GATEWAY_H

#include "proto/methods.h"

/* The etcd API version, by which clients select features; not Strongroom's own version. 3.7 has
 * RangeStream, and below 3.5.13 Kubernetes does not trust watch progress notifications. */
#define SR_ETCD_VERSION "3.7.0"

/* Returns the method at @http_path, such as "/v3/kv/range", or NULL if there is none. */
const struct sr_method *sr_gateway_find(const char *http_path);

#endif
