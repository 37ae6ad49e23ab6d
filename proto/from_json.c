/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks the JSON tree alongside the message descriptor and emits the wire format.
 */
#include "proto/from_json.h"

#include <ctype.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/json/reader.h"
#include "proto/limits.h"

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2 };

#define VARINT_BYTES_MAX 10
#define PATH_FIELDS_MAX  12
#define FIELDS_MAX       64 /* of one message */

struct packer {
    struct sr_json_tree tree;
    unsigned depth; /* message nesting depth */
    bool is_strict;
    struct sr_buf *out;
    struct sr_err *err;
};

static int pack_message(struct packer *packer, const ProtobufCMessageDescriptor *descriptor,
                        json_t *json);

/* ---- Wire format ---- */

static size_t put_varint(uint8_t out[VARINT_BYTES_MAX], uint64_t value)
{
    size_t size = 0;
    for (; value >= 0x80; value >>= 7) {
        out[size++] = (uint8_t)(value | 0x80);
    }
    out[size++] = (uint8_t)value;
    return size;
}

static void append_varint(struct sr_buf *out, uint64_t value)
{
    uint8_t bytes[VARINT_BYTES_MAX];
    sr_buf_append(out, bytes, put_varint(bytes, value));
}

static void append_tag(struct sr_buf *out, const ProtobufCFieldDescriptor *field,
                       enum wire_type wire_type)
{
    append_varint(out, (uint64_t)field->id << 3 | wire_type);
}

/* Starts a length-delimited field, reserving one byte for its length. Returns the content
 * offset. */
static size_t begin_length(struct sr_buf *out)
{
    sr_buf_append_u8(out, 0);
    return out->size;
}

static void end_length(struct sr_buf *out, size_t begin)
{
    uint8_t length[VARINT_BYTES_MAX];
    size_t size = out->size - begin;
    size_t more = put_varint(length, size) - 1;
    if (more > 0) {
        sr_buf_extend(out, more);
        memmove(out->data + begin + more, out->data + begin, size);
    }
    memcpy(out->data + begin - 1, length, more + 1);
}

/* ---- Numbers ---- */

struct integer {
    bool is_negative;
    uint64_t size; /* without the sign */
};

/* Returns false if @digits is not an integer that fits in 64 bits. */
static bool parse_integer(struct sr_bytes digits, struct integer *ret)
{
    bool is_negative = digits.size > 0 && digits.data[0] == '-';
    uint64_t value = 0;
    for (size_t i = is_negative; i < digits.size; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9' ||
            __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, (uint64_t)(digits.data[i] - '0'), &value)) {
            return false;
        }
    }
    *ret = (struct integer){.is_negative = is_negative && value > 0, .size = value};
    return digits.size > is_negative;
}

/* Whether a field of @type can hold @integer. *ret is what goes on the wire. */
static bool encode_integer(ProtobufCType type, const struct integer *integer, uint64_t *ret)
{
    bool has_sign = type != PROTOBUF_C_TYPE_UINT32 && type != PROTOBUF_C_TYPE_UINT64 &&
                    type != PROTOBUF_C_TYPE_FIXED64;
    bool is_long = type != PROTOBUF_C_TYPE_UINT32 && type != PROTOBUF_C_TYPE_INT32;
    uint64_t max = (is_long ? UINT64_MAX : UINT32_MAX) >> has_sign;
    *ret = integer->is_negative ? -integer->size : integer->size;
    if (type == PROTOBUF_C_TYPE_SINT64) {
        *ret = *ret << 1 ^ (integer->is_negative ? UINT64_MAX : 0);
    }
    return integer->is_negative ? has_sign && integer->size <= max + 1 : integer->size <= max;
}

/* Gets the wire value of @json, a number or string. Returns false if it does not fit @type. */
static bool read_integer(const struct packer *packer, ProtobufCType type, const json_t *json,
                         uint64_t *ret)
{
    json_int_t number = json_integer_value(json);
    struct integer integer = {number < 0, number < 0 ? -(uint64_t)number : (uint64_t)number};
    struct sr_bytes digits =
        json_is_string(json) ? sr_json_utf8(json) : sr_json_large(&packer->tree, json);
    return (json_is_integer(json) || parse_integer(digits, &integer)) &&
           encode_integer(type, &integer, ret);
}

static int pack_varint(struct packer *packer, const ProtobufCFieldDescriptor *field, uint64_t value)
{
    append_tag(packer->out, field, WIRE_VARINT);
    append_varint(packer->out, value);
    return SR_OK;
}

static int pack_integer(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    uint64_t value = 0;
    if (!json_is_number(json) && !json_is_string(json)) {
        return sr_err_set(packer->err, SR_INVALID, "a number is expected");
    }
    if (!read_integer(packer, field->type, json, &value)) {
        return sr_err_set(packer->err, SR_INVALID, "not an integer in the field's range");
    }
    if (field->type == PROTOBUF_C_TYPE_FIXED64) {
        append_tag(packer->out, field, WIRE_FIXED64);
        sr_buf_append_u64(packer->out, __builtin_bswap64(value)); /* little-endian */
        return SR_OK;
    }
    return pack_varint(packer, field, value);
}

static int pack_enum(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    if (json_is_number(json)) {
        uint64_t number = 0;
        bool is_valid = read_integer(packer, PROTOBUF_C_TYPE_INT32, json, &number) &&
                        (!packer->is_strict || protobuf_c_enum_descriptor_get_value(
                                                   field->descriptor, (int)number) != NULL);
        return is_valid ? pack_varint(packer, field, number)
                        : sr_err_set(packer->err, SR_INVALID, "invalid enum number");
    }
    if (!json_is_string(json)) {
        return sr_err_set(packer->err, SR_INVALID, "an enum name is expected");
    }
    const ProtobufCEnumDescriptor *choices = field->descriptor;
    for (unsigned i = 0; i < choices->n_values; i++) {
        if (sr_bytes_equal(sr_json_utf8(json), sr_bytes_of(choices->values[i].name))) {
            return pack_varint(packer, field, (uint64_t)choices->values[i].value);
        }
    }
    return sr_err_set(packer->err, SR_INVALID, "unknown enum name");
}

/* ---- Other fields ---- */

static int pack_bool(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    if (!json_is_boolean(json)) {
        return sr_err_set(packer->err, SR_INVALID, "true or false is expected");
    }
    return pack_varint(packer, field, json_is_true(json));
}

static int pack_text(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    if (!json_is_string(json)) {
        return sr_err_set(packer->err, SR_INVALID, "a string is expected");
    }
    struct sr_bytes text = sr_json_utf8(json);
    bool is_string = field->type == PROTOBUF_C_TYPE_STRING;
    if (is_string && text.size > 0 && memchr(text.data, 0, text.size) != NULL) {
        return sr_err_set(packer->err, SR_INVALID, "contains a NUL byte"); /* as in message.c */
    }
    append_tag(packer->out, field, WIRE_BYTES);
    size_t begin = begin_length(packer->out);
    if (is_string) {
        sr_buf_append(packer->out, text.data, text.size);
    } else if (!sr_base64_decode_standard(text, packer->out)) {
        return sr_err_set(packer->err, SR_INVALID, "not base64");
    }
    end_length(packer->out, begin);
    return SR_OK;
}

static int pack_nested(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    append_tag(packer->out, field, WIRE_BYTES);
    size_t begin = begin_length(packer->out);
    packer->depth++;
    int status = pack_message(packer, field->descriptor, json);
    packer->depth--;
    end_length(packer->out, begin);
    return status;
}

/* Packs one value of a possibly repeated field. */
static int pack_value(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return pack_nested(packer, field, json);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
        return pack_text(packer, field, json);
    case PROTOBUF_C_TYPE_BOOL:
        return pack_bool(packer, field, json);
    case PROTOBUF_C_TYPE_ENUM:
        return pack_enum(packer, field, json);
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
        return pack_integer(packer, field, json);
    default:
        sr_check(!"a type that no message of the API has");
        return SR_INTERNAL;
    }
}

static int pack_field(struct packer *packer, const ProtobufCFieldDescriptor *field, json_t *json)
{
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return pack_value(packer, field, json);
    }
    if (!json_is_array(json)) {
        return sr_err_set(packer->err, SR_INVALID, "an array is expected");
    }
    for (size_t i = 0; i < json_array_size(json); i++) {
        SR_TRY(pack_value(packer, field, json_array_get(json, i)));
    }
    return SR_OK;
}

/* ---- Messages ---- */

/* Whether @name is that of a field @in_file, or the same in lowerCamelCase. */
static bool is_name(struct sr_bytes name, const char *in_file)
{
    if (sr_bytes_equal(name, sr_bytes_of(in_file))) {
        return true;
    }
    size_t i = 0;
    for (; *in_file != '\0' && i < name.size; in_file++, i++) {
        bool is_first = in_file[0] == '_' && in_file[1] >= 'a' && in_file[1] <= 'z';
        in_file += is_first;
        if (name.data[i] != (uint8_t)(is_first ? *in_file - 'a' + 'A' : *in_file)) {
            return false;
        }
    }
    return *in_file == '\0' && i == name.size;
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *descriptor,
                                                  struct sr_bytes name)
{
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        if (is_name(name, descriptor->fields[i].name)) {
            return &descriptor->fields[i];
        }
    }
    return NULL;
}

/* Detects a repeated field name or a second member of a oneof; both are ambiguous. */
static bool is_duplicate_field(const ProtobufCMessageDescriptor *descriptor,
                               const ProtobufCFieldDescriptor *field, uint64_t *seen)
{
    sr_check(descriptor->n_fields <= FIELDS_MAX);
    uint64_t excluded = UINT64_C(1) << (field - descriptor->fields);
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *other = &descriptor->fields[i];
        if ((field->flags & other->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            other->quantifier_offset == field->quantifier_offset) {
            excluded |= UINT64_C(1) << i;
        }
    }
    bool is_duplicate = (*seen & excluded) != 0;
    *seen |= UINT64_C(1) << (field - descriptor->fields);
    return is_duplicate;
}

/* Quotes only the part of @name that looks like an identifier. */
static int reject_unknown(const struct packer *packer, const char *name)
{
    int size = 0;
    while (size < 64 && (isalnum((uint8_t)name[size]) || name[size] == '_' || name[size] == '-')) {
        size++;
    }
    return sr_err_set(packer->err, SR_INVALID, "unknown field \"%.*s%s\"", size, name,
                      name[size] != 0 ? "..." : "");
}

/* Prefixes the error with the field name. Long paths are truncated so that the reason still
 * fits. */
static int name_field(const struct packer *packer, const ProtobufCFieldDescriptor *field,
                      int status)
{
    if (packer->depth < PATH_FIELDS_MAX) {
        sr_err_prefix(packer->err, "%s", field->name);
    }
    return status;
}

static int pack_message(struct packer *packer, const ProtobufCMessageDescriptor *descriptor,
                        json_t *json)
{
    if (!json_is_object(json)) {
        return sr_err_set(packer->err, SR_INVALID, "an object is expected");
    }
    if (packer->depth == SR_MESSAGE_DEPTH_MAX) {
        return sr_err_set(packer->err, SR_INVALID, "nested deeper than %d levels",
                          SR_MESSAGE_DEPTH_MAX);
    }
    uint64_t seen = 0;
    json_t *values[FIELDS_MAX]; /* set for the fields in `seen` */
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        const ProtobufCFieldDescriptor *field =
            find_field(descriptor, sr_bytes_of(json_object_iter_key(at)));
        json_t *value = json_object_iter_value(at);
        if (field == NULL && packer->is_strict) {
            return reject_unknown(packer, json_object_iter_key(at));
        }
        if (field == NULL || json_is_null(value)) {
            continue;
        }
        if (is_duplicate_field(descriptor, field, &seen)) {
            return name_field(
                packer, field,
                sr_err_set(packer->err, SR_INVALID,
                           "duplicate field, or conflicts with another field of its oneof"));
        }
        values[field - descriptor->fields] = value;
    }
    /* A retry is recognized by its packed bytes, so those must not depend on the order of members.
     */
    for (; seen != 0; seen &= seen - 1) {
        int number = __builtin_ctzll(seen);
        int status = pack_field(packer, &descriptor->fields[number], values[number]);
        if (status != SR_OK) {
            return name_field(packer, &descriptor->fields[number], status);
        }
    }
    return SR_OK;
}

static bool is_blank(struct sr_bytes text)
{
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text.size == 0;
}

static int parse_and_pack(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes json,
                          struct packer *packer, struct sr_err *err)
{
    SR_TRY(sr_json_parse(json, &packer->tree, err));
    /* A misplaced brace would otherwise drop the fields that follow it. */
    size_t end = packer->tree.size;
    if (packer->is_strict && end < json.size &&
        !is_blank((struct sr_bytes){json.data + end, json.size - end})) {
        return sr_err_set(err, SR_INVALID, "invalid JSON: text after the request, at byte %zu",
                          end);
    }
    if (!json_is_null(packer->tree.root)) {
        SR_TRY(pack_message(packer, descriptor, packer->tree.root));
    }
    return SR_OK;
}

int sr_from_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes json,
                 enum sr_json_mode mode, struct sr_buf *out, struct sr_err *err)
{
    if (is_blank(json)) {
        return SR_OK;
    }
    size_t before = out->size;
    struct packer packer = {.out = out,
                            .err = err,
                            .is_strict = mode == SR_JSON_STRICT ||
                                         strcmp(descriptor->package_name, "strongroom.v1") == 0};
    int status = parse_and_pack(descriptor, json, &packer, err);
    if (status != SR_OK) {
        out->size = before;
    }
    json_decref(packer.tree.root);
    return status;
}
