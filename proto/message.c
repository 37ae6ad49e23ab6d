/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates a message's wire format before protobuf-c parses it. The walk is iterative, with a
 * fixed-size stack that bounds the nesting depth.
 */
#include "proto/message.h"

#include <stdbool.h>
#include <string.h>

#include "base/check.h"
#include "proto/limits.h"

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

#define VARINT_BYTES_MAX 10
/* protobuf-c's limit for tags and lengths. */
#define SHORT_VARINT_BYTES_MAX 5
#define FIELD_NUMBER_MAX       ((UINT64_C(1) << 29) - 1)
/* protobuf-c counts in int. */
#define MESSAGE_BYTES_MAX ((size_t)INT32_MAX)

struct level {
    const ProtobufCMessageDescriptor *descriptor;
    const uint8_t *end;
};

struct walk {
    const uint8_t *at;
    size_t depth;                           /* levels in use */
    bool unknown;                           /* a field was seen that the descriptor does not have */
    const struct sr_field_visitor *visitor; /* may be NULL */
    struct level levels[SR_MESSAGE_DEPTH_MAX];
};

static bool read_varint(struct walk *walk, unsigned bytes_max, uint64_t *ret)
{
    const uint8_t *end = walk->levels[walk->depth - 1].end;
    uint64_t value = 0;
    for (unsigned i = 0; i < bytes_max && walk->at < end; i++) {
        uint8_t byte = *walk->at++;
        value |= (uint64_t)(byte & 0x7f) << (7 * i);
        if ((byte & 0x80) == 0) {
            *ret = value;
            return true;
        }
    }
    return false;
}

static bool skip_bytes(struct walk *walk, uint64_t size)
{
    const uint8_t *end = walk->levels[walk->depth - 1].end;
    if (size > (uint64_t)(end - walk->at)) {
        return false;
    }
    walk->at += size;
    return true;
}

static enum wire_type wire_type_of(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return WIRE_FIXED32;
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return WIRE_FIXED64;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return WIRE_BYTES;
    default:
        return WIRE_VARINT;
    }
}

/* Repeated numbers may be packed or unpacked, regardless of the .proto file. */
static bool wire_type_fits(const ProtobufCFieldDescriptor *field, unsigned wire_type)
{
    enum wire_type expected = wire_type_of(field);
    return wire_type == expected || (wire_type == WIRE_BYTES && expected != WIRE_BYTES &&
                                     field->label == PROTOBUF_C_LABEL_REPEATED);
}

/* Skips a length-delimited field, or descends into it if it is a known message. */
static int walk_bytes(struct walk *walk, const ProtobufCFieldDescriptor *field, struct sr_err *err)
{
    uint64_t size = 0;
    if (!read_varint(walk, SHORT_VARINT_BYTES_MAX, &size)) {
        return sr_err_set(err, SR_INVALID, "message: bad length of a field");
    }
    const uint8_t *start = walk->at;
    if (!skip_bytes(walk, size)) {
        return sr_err_set(err, SR_INVALID, "message: a field extends past the end of its message");
    }
    if (field != NULL && field->type == PROTOBUF_C_TYPE_STRING &&
        memchr(start, 0, (size_t)size) != NULL) { /* a C string would be silently truncated */
        return sr_err_set(err, SR_INVALID, "message: %s contains a NUL byte", field->name);
    }
    if (walk->visitor != NULL && field == walk->visitor->field) {
        walk->visitor->visit(walk->visitor->arg, (struct sr_bytes){start, (size_t)size});
    }
    if (field == NULL || field->type != PROTOBUF_C_TYPE_MESSAGE) {
        return SR_OK;
    }
    if (walk->depth == SR_MESSAGE_DEPTH_MAX) {
        return sr_err_set(err, SR_INVALID, "message: nested deeper than %d levels",
                          SR_MESSAGE_DEPTH_MAX);
    }
    walk->levels[walk->depth++] = (struct level){.descriptor = field->descriptor, .end = walk->at};
    walk->at = start;
    return SR_OK;
}

static int walk_field(struct walk *walk, struct sr_err *err)
{
    uint64_t key = 0;
    uint64_t ignored = 0;
    if (!read_varint(walk, SHORT_VARINT_BYTES_MAX, &key) || key >> 3 == 0 ||
        key >> 3 > FIELD_NUMBER_MAX) {
        return sr_err_set(err, SR_INVALID, "message: bad field number");
    }
    unsigned wire_type = (unsigned)(key & 7);
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
        walk->levels[walk->depth - 1].descriptor, (unsigned)(key >> 3));
    if (field == NULL) {
        walk->unknown = true;
    } else if (!wire_type_fits(field, wire_type)) {
        return sr_err_set(err, SR_INVALID, "message: wrong wire type of a field");
    }
    switch (wire_type) {
    case WIRE_VARINT:
        return read_varint(walk, VARINT_BYTES_MAX, &ignored)
                   ? SR_OK
                   : sr_err_set(err, SR_INVALID, "message: bad number");
    case WIRE_FIXED64:
        return skip_bytes(walk, 8) ? SR_OK : sr_err_set(err, SR_INVALID, "message: truncated");
    case WIRE_FIXED32:
        return skip_bytes(walk, 4) ? SR_OK : sr_err_set(err, SR_INVALID, "message: truncated");
    case WIRE_BYTES:
        return walk_bytes(walk, field, err);
    default:
        return sr_err_set(err, SR_INVALID, "message: unknown wire type");
    }
}

static int walk_message(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data,
                        size_t size, const struct sr_field_visitor *visitor, bool *ret_unknown,
                        struct sr_err *err)
{
    if (size > MESSAGE_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "message: too large");
    }
    struct walk walk; /* its levels are set when they are entered */
    walk.at = data;
    walk.unknown = false;
    walk.visitor = visitor;
    walk.depth = 0;
    if (size > 0) {
        walk.levels[walk.depth++] = (struct level){.descriptor = descriptor, .end = data + size};
    }
    while (walk.depth > 0) {
        if (walk.at == walk.levels[walk.depth - 1].end) {
            walk.depth--;
            continue;
        }
        SR_TRY(walk_field(&walk, err));
    }
    *ret_unknown = walk.unknown;
    return SR_OK;
}

int sr_message_check(const ProtobufCMessageDescriptor *descriptor, const uint8_t *data, size_t size,
                     struct sr_err *err)
{
    bool unknown = false;
    return walk_message(descriptor, data, size, NULL, &unknown, err);
}

void sr_message_visit(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes packed,
                      const struct sr_field_visitor *visitor)
{
    bool unknown = false;
    (void)walk_message(descriptor, packed.data, packed.size, visitor, &unknown, NULL);
}

struct arena_source {
    struct sr_arena *arena;
    bool exhausted;
};

static void *arena_alloc(void *arg, size_t size)
{
    struct arena_source *source = arg;
    void *memory = sr_arena_alloc(source->arena, size);
    source->exhausted = source->exhausted || memory == NULL;
    return memory;
}

static void arena_free(void *arg, void *memory)
{
    (void)arg;
    (void)memory;
}

static void drop_unknown(ProtobufCMessage *message);

static void drop_unknown_in_field(ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    uint8_t *base = (uint8_t *)message;
    void *member = base + field->offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        size_t count = *(size_t *)(void *)(base + field->quantifier_offset);
        ProtobufCMessage **items = *(ProtobufCMessage ***)member;
        for (size_t i = 0; i < count; i++) {
            drop_unknown(items[i]);
        }
        return;
    }
    bool is_oneof = (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    if (is_oneof && *(uint32_t *)(void *)(base + field->quantifier_offset) != field->id) {
        return;
    }
    ProtobufCMessage *item = *(ProtobufCMessage **)member;
    if (item != NULL) {
        drop_unknown(item);
    }
}

/* Drops unknown fields, which protobuf-c would otherwise repack, letting a client put arbitrary
 * data in the log. The earlier walk bounds the recursion. */
static void drop_unknown(ProtobufCMessage *message)
{
    message->n_unknown_fields = 0;
    message->unknown_fields = NULL;
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        if (descriptor->fields[i].type == PROTOBUF_C_TYPE_MESSAGE) {
            drop_unknown_in_field(message, &descriptor->fields[i]);
        }
    }
}

static ProtobufCMessage *unpack_checked(const ProtobufCMessageDescriptor *descriptor,
                                        struct sr_arena *arena, const uint8_t *data, size_t size,
                                        struct sr_err *err)
{
    struct arena_source source = {.arena = arena};
    ProtobufCAllocator allocator = {
        .alloc = arena_alloc, .free = arena_free, .allocator_data = &source};
    ProtobufCMessage *message = protobuf_c_message_unpack(descriptor, &allocator, size, data);
    if (message == NULL) {
        (void)(source.exhausted
                   ? sr_err_set(err, SR_LIMIT, "message: takes too much memory to unpack")
                   : sr_err_set(err, SR_INVALID, "message: malformed"));
        return NULL;
    }
    return message;
}

ProtobufCMessage *sr_message_unpack(const ProtobufCMessageDescriptor *descriptor,
                                    struct sr_arena *arena, const uint8_t *data, size_t size,
                                    struct sr_err *err)
{
    bool unknown = false;
    if (walk_message(descriptor, data, size, NULL, &unknown, err) != SR_OK) {
        return NULL;
    }
    ProtobufCMessage *message = unpack_checked(descriptor, arena, data, size, err);
    if (message != NULL && unknown) {
        drop_unknown(message);
    }
    return message;
}

ProtobufCMessage *sr_message_unpack_known(const ProtobufCMessageDescriptor *descriptor,
                                          struct sr_arena *arena, const uint8_t *data, size_t size,
                                          struct sr_err *err)
{
    bool unknown = false;
    if (walk_message(descriptor, data, size, NULL, &unknown, err) != SR_OK) {
        return NULL;
    }
    if (unknown) {
        (void)sr_err_set(err, SR_FORMAT, "message: a field is unknown to this version");
        return NULL;
    }
    return unpack_checked(descriptor, arena, data, size, err);
}

struct sr_bytes sr_message_append(struct sr_buf *out, const ProtobufCMessage *message)
{
    uint8_t *start = sr_buf_extend(out, protobuf_c_message_get_packed_size(message));
    return (struct sr_bytes){start, protobuf_c_message_pack(message, start)};
}

void *sr_message_copy(const ProtobufCMessage *message)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, message);
    void *copy = protobuf_c_message_unpack(message->descriptor, NULL, packed.size, packed.data);
    sr_check(copy != NULL);
    return copy;
}

void sr_message_free(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

void sr_message_set_oneof(ProtobufCMessage *message, ProtobufCMessage *value)
{
    unsigned matches = 0;
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            field->descriptor == value->descriptor) {
            memcpy((char *)message + field->quantifier_offset, &field->id, sizeof(field->id));
            memcpy((char *)message + field->offset, &value, sizeof(ProtobufCMessage *));
            matches++;
        }
    }
    sr_check(matches == 1);
}

const ProtobufCMessage *sr_message_get_oneof(const ProtobufCMessage *message)
{
    const ProtobufCMessage *value = NULL;
    for (unsigned i = 0; value == NULL && i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            field->type == PROTOBUF_C_TYPE_MESSAGE &&
            memcmp((const char *)message + field->quantifier_offset, &field->id,
                   sizeof(field->id)) == 0) {
            memcpy(&value, (const char *)message + field->offset, sizeof(ProtobufCMessage *));
        }
    }
    return value;
}
