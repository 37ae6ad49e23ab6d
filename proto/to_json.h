/* SPDX-License-Identifier: Apache-2.0
 *
 * Packed messages into JSON, as etcd's gateway writes them: fields by their names in the .proto
 * file and without those that have their default, numbers of 64 bits as texts, bytes in base64,
 * enums by name.
 *
 * It reads the packed bytes as they are, so there is no message in between. And it can stop
 * anywhere and go on later, so that a large answer neither holds up a loop nor exists twice.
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

/* Begin with @message, which this program has packed. */
void sr_to_json_begin(struct sr_to_json *writer, const ProtobufCMessageDescriptor *descriptor,
                      struct sr_bytes message);
/* Append the next piece to @out: @size bytes, and what one field takes beyond that. False: that was
 * the last one. */
bool sr_to_json_next(struct sr_to_json *writer, size_t size, struct sr_buf *out);
void sr_to_json_close(struct sr_to_json *writer);

/* All of it at once. */
void sr_to_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes message,
                struct sr_buf *out);

#endif
