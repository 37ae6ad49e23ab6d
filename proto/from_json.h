/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts JSON to packed messages, following protobuf's JSON mapping:
 *
 *    fields     by their names in the .proto file, or in lowerCamelCase
 *    integers   as numbers or strings, without loss of precision
 *    bytes      in base64, standard or URL-safe
 *    enums      by name or number
 *
 * null means the default. Unknown fields are rejected in the requests of strongroom.v1, and ignored
 * in etcd's, as its gateway does.
 */
#ifndef SR_PROTO_FROM_JSON_H
#define SR_PROTO_FROM_JSON_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/err.h"

/* Appends the message that @json describes to @out. Input after the first value is ignored, and
 * blank input is an empty message. On SR_INVALID, the error names the field and reason, and @out
 * keeps its size. Thread-safe. */
int sr_from_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes json,
                 struct sr_buf *out, struct sr_err *err);

#endif
