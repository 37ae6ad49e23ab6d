/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and copies protobuf messages, and safely unpacks untrusted ones. protobuf-c has no limit on
 * recursion or allocation, so nesting is checked first, and an arena bounds the memory.
 */
#ifndef SR_PROTO_MESSAGE_H
#define SR_PROTO_MESSAGE_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>
#include <stdint.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/err.h"

/* These convert between byte strings and `bytes` fields. The result borrows the bytes. */
static inline struct sr_bytes sr_bytes_from(ProtobufCBinaryData data)
{
    return (struct sr_bytes){data.data, data.len};
}

static inline ProtobufCBinaryData sr_binary_from(struct sr_bytes bytes)
{
    return (ProtobufCBinaryData){bytes.size, sr_unconst(bytes.data)};
}

/* Returns a message of @type whose @oneof has the case PREFIX__KIND, with @value in @field. Use it
 * through a macro for the type, such as SR_COMMAND. @value must not point to a compound literal,
 * whose lifetime would end with the macro. */
#define SR_ONEOF(type, PREFIX, oneof, KIND, field, value)                                          \
    ({                                                                                             \
        type sr_built = PREFIX##__INIT;                                                            \
        sr_built.oneof##_case = PREFIX##__##KIND;                                                  \
        sr_built.field = (value);                                                                  \
        sr_built;                                                                                  \
    })

/* Sets a oneof of @message to @value, which it borrows. Exactly one member of its oneofs must have
 * the type of @value. This is for code that knows the type only at run time. */
void sr_message_set_oneof(ProtobufCMessage *message, ProtobufCMessage *value);
/* Returns the message in the only oneof of @message, or NULL if that holds no message. */
const ProtobufCMessage *sr_message_get_oneof(const ProtobufCMessage *message);

/* Packs @message at the end of @out. Returns the new bytes, which are valid until @out changes. */
struct sr_bytes sr_message_append(struct sr_buf *out, const ProtobufCMessage *message);
/* Returns a deep copy of @message, for one owner (proto/shared.h has the kind for several). Release
 * it with sr_message_free. */
void *sr_message_copy(const ProtobufCMessage *message);
/* Frees a message of any type that was copied, or unpacked without an arena. Accepts NULL. */
void sr_message_free(void *message);
/* For SR_AUTO_PTR(sr_message_free). */
static inline void sr_message_free_auto(const void *variable)
{
    void *message;
    memcpy(&message, variable, sizeof(message));
    sr_message_free(message);
}

/* Check that all fields of @data are well formed, and nested no deeper than SR_MESSAGE_DEPTH_MAX.
 * SR_INVALID names what is wrong. Any thread. */
int sr_message_check(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data, size_t size,
                     struct sr_err *err);

struct sr_field_visitor {
    const ProtobufCFieldDescriptor *field;           /* of type bytes or string */
    void (*visit)(void *arg, struct sr_bytes value); /* @value points into the packed message */
    void *arg;
};
/* Calls @visitor for each value of its field in @packed, at any depth, without unpacking. Stops
 * where sr_message_check would fail. Any thread. */
void sr_message_visit(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes packed,
                      const struct sr_field_visitor *visitor);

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
