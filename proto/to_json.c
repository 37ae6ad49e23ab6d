/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks a packed message field by field using its descriptor. Open messages are kept on an explicit
 * stack, so the walk can pause and resume.
 */
#include "proto/to_json.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/json/stream.h"

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

/* A message that is being written. */
struct sr_to_json_level {
    const ProtobufCMessageDescriptor *descriptor;
    size_t end;                            /* in the packed message */
    const ProtobufCFieldDescriptor *array; /* the field whose elements are being written */
};

static void enter_message(struct sr_to_json *writer, const ProtobufCMessageDescriptor *descriptor,
                          size_t end)
{
    if (writer->depth == writer->capacity) {
        writer->capacity = writer->capacity == 0 ? 4 : 2 * writer->capacity;
        writer->levels =
            sr_realloc(writer->levels, writer->capacity * sizeof(struct sr_to_json_level));
    }
    writer->levels[writer->depth++] =
        (struct sr_to_json_level){.descriptor = descriptor, .end = end};
}

static uint64_t read_varint(struct sr_to_json *writer)
{
    uint64_t value = 0;
    unsigned shift = 0;
    uint8_t byte = 0x80;
    for (; (byte & 0x80) != 0; shift += 7) {
        sr_check(writer->at < writer->message.size && shift < 70);
        byte = writer->message.data[writer->at++];
        value |= (uint64_t)(byte & 0x7f) << shift;
    }
    return value;
}

static struct sr_bytes read_bytes(struct sr_to_json *writer, uint64_t size)
{
    sr_check(size <= writer->message.size - writer->at);
    struct sr_bytes bytes = {writer->message.data + writer->at, (size_t)size};
    writer->at += (size_t)size;
    return bytes;
}

static uint64_t read_number(struct sr_to_json *writer, bool is_fixed)
{
    return is_fixed ? __builtin_bswap64(sr_get_u64(read_bytes(writer, 8).data))
                    : read_varint(writer);
}

/* ---- Values ---- */

static void put_enum(struct sr_json *json, const char *name, const ProtobufCFieldDescriptor *field,
                     uint64_t value)
{
    const ProtobufCEnumValue *choice =
        protobuf_c_enum_descriptor_get_value(field->descriptor, (int)value);
    if (choice == NULL) {
        sr_json_integer(json, name, (int)value);
    } else {
        sr_json_text(json, name, choice->name);
    }
}

static void put_number(struct sr_json *json, const char *name,
                       const ProtobufCFieldDescriptor *field, uint64_t value)
{
    char text[24];
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
        sr_json_bool(json, name, value != 0);
        return;
    case PROTOBUF_C_TYPE_ENUM:
        put_enum(json, name, field, value);
        return;
    case PROTOBUF_C_TYPE_UINT32:
        sr_json_number(json, name, (uint32_t)value);
        return;
    case PROTOBUF_C_TYPE_INT32:
        sr_json_integer(json, name, (int32_t)value);
        return;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        snprintf(text, sizeof(text), "%" PRIu64, value);
        break;
    case PROTOBUF_C_TYPE_SINT64:
        value = value >> 1 ^ -(value & 1);
        snprintf(text, sizeof(text), "%" PRId64, (int64_t)value);
        break;
    default:
        sr_check(field->type == PROTOBUF_C_TYPE_INT64);
        snprintf(text, sizeof(text), "%" PRId64, (int64_t)value);
        break;
    }
    sr_json_text(json, name, text);
}

static void put_text(struct sr_json *json, const char *name, struct sr_bytes text)
{
    struct sr_buf copy = {0};
    sr_buf_append(&copy, text.data, text.size);
    sr_buf_append_u8(&copy, 0);
    sr_json_text(json, name, (const char *)copy.data);
    sr_buf_wipe(&copy); /* it can be a token */
}

/* ---- Fields ---- */

/* Returns the JSON name for @field, or NULL inside its array. Closes the previous field's array,
 * and opens one for a repeated field. */
static const char *begin_field(struct sr_to_json_level *level, struct sr_json *json,
                               const ProtobufCFieldDescriptor *field)
{
    if (level->array == field) {
        return NULL;
    }
    if (level->array != NULL) {
        sr_json_end(json, ']');
        level->array = NULL;
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return field->name;
    }
    sr_json_begin(json, field->name, '[');
    level->array = field;
    return NULL;
}

static bool is_always_written(const ProtobufCFieldDescriptor *field)
{
    return field->label == PROTOBUF_C_LABEL_REPEATED ||
           (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static void put_bytes_field(struct sr_to_json *writer, struct sr_json *json,
                            const ProtobufCFieldDescriptor *field, struct sr_bytes bytes)
{
    struct sr_to_json_level *level = &writer->levels[writer->depth - 1];
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        sr_json_begin(json, begin_field(level, json, field), '{');
        writer->at -= bytes.size;
        enter_message(writer, field->descriptor, writer->at + bytes.size);
    } else if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES) {
        if (bytes.size > 0 || is_always_written(field)) {
            const char *name = begin_field(level, json, field);
            if (field->type == PROTOBUF_C_TYPE_STRING) {
                put_text(json, name, bytes);
            } else {
                sr_json_bytes(json, name, bytes);
            }
        }
    } else { /* repeated numbers, packed */
        size_t end = writer->at;
        for (writer->at -= bytes.size; writer->at < end;) {
            const char *name = begin_field(level, json, field);
            put_number(json, name, field,
                       read_number(writer, field->type == PROTOBUF_C_TYPE_FIXED64));
        }
    }
}

static void put_field(struct sr_to_json *writer, struct sr_json *json)
{
    struct sr_to_json_level *level = &writer->levels[writer->depth - 1];
    uint64_t tag = read_varint(writer);
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(level->descriptor, (unsigned)(tag >> 3));
    enum wire_type wire_type = tag & 7;
    if (wire_type == WIRE_BYTES) {
        struct sr_bytes bytes = read_bytes(writer, read_varint(writer));
        if (field != NULL) {
            put_bytes_field(writer, json, field, bytes);
        }
    } else if (wire_type == WIRE_VARINT || wire_type == WIRE_FIXED64) {
        uint64_t value = read_number(writer, wire_type == WIRE_FIXED64);
        if (field != NULL && (value != 0 || is_always_written(field))) {
            put_number(json, begin_field(level, json, field), field, value);
        }
    } else { /* an unknown field: the API has no such type */
        sr_check(field == NULL && wire_type == WIRE_FIXED32);
        (void)read_bytes(writer, 4);
    }
}

static void leave_message(struct sr_to_json *writer, struct sr_json *json)
{
    if (writer->levels[writer->depth - 1].array != NULL) {
        sr_json_end(json, ']');
    }
    sr_json_end(json, '}');
    writer->depth--;
}

/* ---- Messages ---- */

void sr_to_json_begin(struct sr_to_json *writer, const ProtobufCMessageDescriptor *descriptor,
                      struct sr_bytes message)
{
    *writer = (struct sr_to_json){.message = message};
    enter_message(writer, descriptor, message.size);
}

bool sr_to_json_next(struct sr_to_json *writer, size_t size, struct sr_buf *out)
{
    struct sr_json json = {.out = out, .comma = writer->comma};
    size_t begin = out->size;
    if (!writer->started) {
        writer->started = true;
        sr_json_begin(&json, NULL, '{');
    }
    while (writer->depth > 0 && out->size - begin < size) {
        if (writer->at == writer->levels[writer->depth - 1].end) {
            leave_message(writer, &json);
        } else {
            put_field(writer, &json);
        }
    }
    writer->comma = json.comma;
    return writer->depth > 0;
}

void sr_to_json_close(struct sr_to_json *writer)
{
    sr_free(writer->levels);
    *writer = (struct sr_to_json){0};
}

void sr_to_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes message,
                struct sr_buf *out)
{
    struct sr_to_json writer;
    sr_to_json_begin(&writer, descriptor, message);
    sr_check(!sr_to_json_next(&writer, SIZE_MAX, out));
    sr_to_json_close(&writer);
}
