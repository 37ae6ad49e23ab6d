/* SPDX-License-Identifier: Apache-2.0
 *
 * Safely unpacks untrusted protobuf messages. protobuf-c has no limit on recursion or allocation,
 * so nesting is checked first, and an arena bounds the memory.
 */
#ifndef SR_PROTO_MESSAGE_H
#define SR_PROTO_MESSAGE_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>
#include <stdint.h>

#include "base/alloc.h"
#include "base/err.h"

/* Check that all fields of @data are well formed, and nested no deeper than SR_MESSAGE_DEPTH_MAX.
 * SR_INVALID names what is wrong. Any thread. */
int sr_message_check(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data, size_t size,
                     struct sr_err *err);

/* Check, then unpack into @arena: the message and all that it points to live until the arena is
 * reset, and nothing is freed one by one. Unknown fields are ignored. NULL with @err set:
 * SR_INVALID for a malformed message, SR_LIMIT when the arena's limit is reached. */
ProtobufCMessage *sr_message_unpack(const ProtobufCMessageDescriptor *descriptor,
                                    struct sr_arena *arena, const uint8_t *data, size_t size,
                                    struct sr_err *err);
/* Like sr_message_unpack, but fails with SR_FORMAT on an unknown field, so that a message from a
 * newer version is never partially understood. */
ProtobufCMessage *sr_message_unpack_known(const ProtobufCMessageDescriptor *descriptor,
                                          struct sr_arena *arena, const uint8_t *data, size_t size,
                                          struct sr_err *err);

#endif
