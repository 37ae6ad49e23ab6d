/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs while it reads, so there is no message in between that would take memory.
 */
#include "proto/from_json.h"

#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/json_reader.h"

enum wire_type { WIRE_VARINT = 0, WIRE_BYTES = 2 };

#define VARINT_BYTES_MAX 10

struct packer {
    struct sr_json_reader reader;
    struct sr_buf text; /* of the value or the name that is being read */
    struct sr_buf *out;
    struct sr_err *err;
};

static int pack_message(struct packer *packer, const ProtobufCMessageDescriptor *descriptor);

/* ---- The wire ---- */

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

/* Begin what has a length that is not known yet: one byte is kept for it. Returns where. */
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

struct whole {
    bool is_negative;
    uint64_t size; /* without the sign */
};

/* False: @digits is no whole number, or one of more than 64 bits. */
static bool parse_whole(struct sr_bytes digits, struct whole *ret)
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
    *ret = (struct whole){.is_negative = is_negative && value > 0, .size = value};
    return digits.size > is_negative;
}

/* Whether a field of @type can hold @whole. *ret is what goes on the wire. */
static bool fit_whole(ProtobufCType type, const struct whole *whole, uint64_t *ret)
{
    bool has_sign = type != PROTOBUF_C_TYPE_UINT32 && type != PROTOBUF_C_TYPE_UINT64;
    bool is_long = type != PROTOBUF_C_TYPE_UINT32 && type != PROTOBUF_C_TYPE_INT32;
    uint64_t most = (is_long ? UINT64_MAX : UINT32_MAX) >> has_sign;
    *ret = whole->is_negative ? -whole->size : whole->size;
    if (type == PROTOBUF_C_TYPE_SINT64) {
        *ret = *ret << 1 ^ (whole->is_negative ? UINT64_MAX : 0);
    }
    return whole->is_negative ? has_sign && whole->size <= most + 1 : whole->size <= most;
}

static int pack_whole(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    enum sr_json_kind kind = sr_json_peek(&packer->reader);
    struct whole whole;
    uint64_t value = 0;
    if (kind != SR_JSON_NUMBER && kind != SR_JSON_TEXT) {
        return sr_err_set(packer->err, SR_INVALID, "a number is expected");
    }
    struct sr_bytes digits = kind == SR_JSON_TEXT
                                 ? sr_json_read_text(&packer->reader, &packer->text)
                                 : sr_json_read_number(&packer->reader);
    if (packer->reader.failed == NULL &&
        (!parse_whole(digits, &whole) || !fit_whole(field->type, &whole, &value))) {
        return sr_err_set(packer->err, SR_INVALID, "not a whole number that it can hold");
    }
    append_tag(packer->out, field, WIRE_VARINT);
    append_varint(packer->out, value);
    return SR_OK;
}

static int pack_enum(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    struct whole whole;
    uint64_t number = 0;
    if (sr_json_peek(&packer->reader) == SR_JSON_NUMBER) {
        struct sr_bytes digits = sr_json_read_number(&packer->reader);
        if (packer->reader.failed == NULL &&
            (!parse_whole(digits, &whole) || !fit_whole(PROTOBUF_C_TYPE_INT32, &whole, &number))) {
            return sr_err_set(packer->err, SR_INVALID, "not the number of a choice");
        }
    } else if (sr_json_peek(&packer->reader) == SR_JSON_TEXT) {
        const ProtobufCEnumDescriptor *choices = field->descriptor;
        struct sr_bytes name = sr_json_read_text(&packer->reader, &packer->text);
        unsigned i = 0;
        while (i < choices->n_values &&
               !sr_bytes_equal(name, sr_bytes_of(choices->values[i].name))) {
            i++;
        }
        if (i == choices->n_values) {
            return sr_err_set(packer->err, SR_INVALID, "it has no choice of this name");
        }
        number = (uint64_t)choices->values[i].value;
    } else {
        return sr_err_set(packer->err, SR_INVALID, "the name of a choice is expected");
    }
    append_tag(packer->out, field, WIRE_VARINT);
    append_varint(packer->out, number);
    return SR_OK;
}

/* ---- Other fields ---- */

static int pack_bool(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    enum sr_json_kind kind = sr_json_peek(&packer->reader);
    if (kind != SR_JSON_TRUE && kind != SR_JSON_FALSE) {
        return sr_err_set(packer->err, SR_INVALID, "true or false is expected");
    }
    sr_json_skip(&packer->reader);
    append_tag(packer->out, field, WIRE_VARINT);
    append_varint(packer->out, kind == SR_JSON_TRUE);
    return SR_OK;
}

static int pack_text(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    if (sr_json_peek(&packer->reader) != SR_JSON_TEXT) {
        return sr_err_set(packer->err, SR_INVALID, "a text is expected");
    }
    struct sr_bytes text = sr_json_read_text(&packer->reader, &packer->text);
    bool is_string = field->type == PROTOBUF_C_TYPE_STRING;
    if (is_string && text.size > 0 && memchr(text.data, 0, text.size) != NULL) {
        return sr_err_set(packer->err, SR_INVALID, "it has a zero byte"); /* as in message.c */
    }
    append_tag(packer->out, field, WIRE_BYTES);
    size_t begin = begin_length(packer->out);
    if (is_string) {
        sr_buf_append(packer->out, text.data, text.size);
    } else if (!sr_base64_decode(text, packer->out)) {
        return sr_err_set(packer->err, SR_INVALID, "not base64");
    }
    end_length(packer->out, begin);
    return SR_OK;
}

static int pack_nested(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    append_tag(packer->out, field, WIRE_BYTES);
    size_t begin = begin_length(packer->out);
    int status = pack_message(packer, field->descriptor);
    end_length(packer->out, begin);
    return status;
}

/* One value, of a field that may have several. */
static int pack_value(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return pack_nested(packer, field);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
        return pack_text(packer, field);
    case PROTOBUF_C_TYPE_BOOL:
        return pack_bool(packer, field);
    case PROTOBUF_C_TYPE_ENUM:
        return pack_enum(packer, field);
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
        return pack_whole(packer, field);
    default:
        sr_check(!"a type that no message of the API has");
        return SR_INTERNAL;
    }
}

static int pack_field(struct packer *packer, const ProtobufCFieldDescriptor *field)
{
    struct sr_json_reader *reader = &packer->reader;
    if (sr_json_peek(reader) == SR_JSON_NULL) {
        sr_json_skip(reader);
        return SR_OK;
    }
    if (field->label != PROTOBUF_C_LABEL_REPEATED) {
        return pack_value(packer, field);
    }
    if (sr_json_peek(reader) != SR_JSON_ARRAY) {
        return sr_err_set(packer->err, SR_INVALID, "an array is expected");
    }
    sr_json_enter(reader);
    int status = SR_OK;
    while (status == SR_OK && sr_json_has_more(reader)) {
        status = pack_value(packer, field);
    }
    return status;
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

/* A field that comes twice has no clear meaning, nor have two of which only one can be set. */
static bool is_given_twice(const ProtobufCMessageDescriptor *descriptor,
                           const ProtobufCFieldDescriptor *field, uint64_t *given)
{
    sr_check(descriptor->n_fields <= 64);
    uint64_t excluded = UINT64_C(1) << (field - descriptor->fields);
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *other = &descriptor->fields[i];
        if ((field->flags & other->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            other->quantifier_offset == field->quantifier_offset) {
            excluded |= UINT64_C(1) << i;
        }
    }
    bool is_twice = (*given & excluded) != 0;
    *given |= UINT64_C(1) << (field - descriptor->fields);
    return is_twice;
}

static int pack_member(struct packer *packer, const ProtobufCMessageDescriptor *descriptor,
                       uint64_t *given)
{
    struct sr_bytes name = sr_json_read_name(&packer->reader, &packer->text);
    const ProtobufCFieldDescriptor *field = find_field(descriptor, name);
    if (field == NULL) {
        sr_json_skip(&packer->reader);
        return SR_OK;
    }
    bool is_null = sr_json_peek(&packer->reader) == SR_JSON_NULL;
    int status = !is_null && is_given_twice(descriptor, field, given)
                     ? sr_err_set(packer->err, SR_INVALID, "given twice, or beside another choice")
                     : pack_field(packer, field);
    if (status != SR_OK) {
        sr_err_prefix(packer->err, "%s", field->name);
    }
    return status;
}

static int pack_message(struct packer *packer, const ProtobufCMessageDescriptor *descriptor)
{
    uint64_t given = 0;
    int status = SR_OK;
    if (sr_json_peek(&packer->reader) != SR_JSON_OBJECT) {
        return sr_err_set(packer->err, SR_INVALID, "an object is expected");
    }
    sr_json_enter(&packer->reader);
    while (status == SR_OK && packer->reader.failed == NULL && sr_json_has_more(&packer->reader)) {
        status = pack_member(packer, descriptor, &given);
    }
    return status;
}

int sr_from_json(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes json,
                 struct sr_buf *out, struct sr_err *err)
{
    size_t before = out->size;
    struct packer packer = {.reader = {.text = json}, .out = out, .err = err};
    enum sr_json_kind kind = sr_json_peek(&packer.reader);
    int status = SR_OK;
    if (kind == SR_JSON_NULL) {
        sr_json_skip(&packer.reader);
    } else if (packer.reader.at < json.size) {
        status = pack_message(&packer, descriptor);
    }
    if (packer.reader.failed != NULL) {
        status = sr_json_status(&packer.reader, err);
    }
    if (status != SR_OK) {
        out->size = before;
    }
    sr_buf_wipe(&packer.text);
    return status;
}
