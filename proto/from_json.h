/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts JSON to packed messages, following protobuf's JSON mapping:
 *
 *    fields     by their names in the .proto file, or in lowerCamelCase
 *    integers   as numbers or strings, without loss of precision
 *    bytes      in standard base64, with padding
 *    enums      by name or number
 *
 * null means the default. As in etcd 3.5, URL-safe and unpadded base64 are rejected, because most
 * keys that a caller has forgotten to encode would pass as those.
 */
#ifndef SR_PROTO_FROM_JSON_H
#define SR_PROTO_FROM_JSON_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/err.h"

enum sr_json_mode {
    /* As etcd's gateway does, ignore unknown fields and input after the first value, and accept any
     * number for an enum. The requests of strongroom.v1 are strict even so. */
    SR_JSON_LENIENT,
    SR_JSON_STRICT /* reject all three */
};

/* Appends the message that @json describes to @out. Blank input is an empty message. On SR_INVALID,
 * the error names the field and reason, and @out keeps its size. Thread-safe. */
int sr_from_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes json,
                 enum sr_json_mode mode, struct sr_buf *out, struct sr_err *err);

#endif
