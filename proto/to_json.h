/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts packed messages to JSON as etcd's gateway does: .proto field names, default values
 * omitted, 64-bit integers as strings, bytes in base64, and enums by name.
 *
 * It reads the wire format directly and works incrementally, so a large response neither blocks an
 * event loop nor is held in memory twice.
 */
#ifndef SR_PROTO_TO_JSON_H
#define SR_PROTO_TO_JSON_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"

struct sr_to_json {
    struct sr_bytes message; /* borrowed */
    size_t at;               /* how much of it has been written */
    bool started;
    bool comma; /* what comes next in the JSON needs one */
    struct sr_to_json_level *levels;
    size_t depth;
    size_t capacity;
};

/* Starts converting @message, which must have been packed by this process. */
void sr_to_json_begin(struct sr_to_json *writer, const ProtobufCMessageDescriptor *descriptor,
                      struct sr_bytes message);
/* Appends about @size bytes to @out, exceeding that by at most one field. Returns false after the
 * last chunk. */
bool sr_to_json_next(struct sr_to_json *writer, size_t size, struct sr_buf *out);
void sr_to_json_close(struct sr_to_json *writer);

/* Converts the entire message at once. */
void sr_to_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes message,
                struct sr_buf *out);

#endif
