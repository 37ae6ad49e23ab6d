/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts C values to Jansson values, and serializes those into a buffer.
 */
#include "base/json/object.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/base64.h"
#include "base/check.h"
#include "base/utf8.h"

json_t *sr_json_string(const char *text)
{
    json_t *string = json_string(text);
    if (string != NULL) {
        return string;
    }
    SR_AUTO_PTR(sr_free) char *copy = sr_strdup(text);
    for (char *at = copy; *at != 0;) {
        size_t size = sr_utf8_size(at);
        /* Jansson also rejects surrogates and overlong forms. */
        json_t *character = size == 0 ? NULL : json_stringn(at, size);
        if (character == NULL) {
            *at++ = '?';
        } else {
            at += size;
        }
        json_decref(character);
    }
    return json_string(copy);
}

json_t *sr_json_id(uint64_t id)
{
    return id == 0 ? json_null() : json_sprintf("%016" PRIx64, id);
}

void sr_json_set_text(json_t *object, const char *name, const char *text)
{
    json_object_set_new(object, name, sr_json_string(text));
}

void sr_json_set_id(json_t *object, const char *name, uint64_t id)
{
    json_object_set_new(object, name, sr_json_id(id));
}

void sr_json_set_number(json_t *object, const char *name, uint64_t value)
{
    sr_json_set_integer(object, name, value > INT64_MAX ? INT64_MAX : (int64_t)value);
}

void sr_json_set_integer(json_t *object, const char *name, int64_t value)
{
    json_object_set_new(object, name, json_integer(value));
}

void sr_json_set_bool(json_t *object, const char *name, bool value)
{
    json_object_set_new(object, name, json_boolean(value));
}

static bool has_control_byte(struct sr_bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t byte = bytes.data[i];
        if ((byte < ' ' && byte != '\n' && byte != '\r' && byte != '\t') || byte == 0x7f) {
            return true;
        }
    }
    return false;
}

json_t *sr_json_set_bytes(json_t *object, const char *name, struct sr_bytes bytes)
{
    /* Jansson rejects invalid UTF-8. */
    json_t *text = has_control_byte(bytes)
                       ? NULL
                       : json_stringn(bytes.size > 0 ? (const char *)bytes.data : "", bytes.size);
    if (text != NULL) {
        json_object_set_new(object, name, text);
        return object;
    }
    char other[32];
    SR_AUTO(sr_buf_close) struct sr_buf coded = {0};
    snprintf(other, sizeof(other), "%s_base64", name);
    sr_base64_encode(bytes, &coded);
    json_object_set_new(object, other, json_stringn((const char *)coded.data, coded.size));
    return object;
}

json_t *sr_json_set_array(json_t *object, const char *name)
{
    json_object_set_new(object, name, json_array());
    return json_object_get(object, name);
}

static int append(const char *text, size_t size, void *out)
{
    sr_buf_append(out, text, size);
    return 0;
}

void sr_json_dump(json_t *value, struct sr_buf *out)
{
    sr_check(json_dump_callback(value, append, out, JSON_COMPACT | JSON_ENCODE_ANY) == 0);
    json_decref(value);
}
