/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the paths of etcd's JSON gateway, and the etcd version that nodes report.
 */
#ifndef SR_PROTO_GATEWAY_H
#define SR_PROTO_GATEWAY_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>

#include "base/buf.h"

/* The etcd API version, by which clients select features; not Strongroom's own version. 3.7 has
 * RangeStream, and below 3.5.13 Kubernetes does not trust watch progress notifications. */
#define SR_ETCD_VERSION "3.7.0"

struct sr_gateway_method {
    const char *http_path; /* after "/v3" or "/v3beta" */
    const char *path;      /* "/etcdserverpb.KV/Range" */
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response;
};

/* The method at @http_path, "/v3/kv/range" or the like. NULL: there is none. */
const struct sr_gateway_method *sr_gateway_find(struct sr_bytes http_path);
/* Returns all methods. */
const struct sr_gateway_method *sr_gateway_methods(size_t *ret_count);

#endif
