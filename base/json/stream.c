/* SPDX-License-Identifier: Apache-2.0
 *
 * Appends JSON to a buffer, adding commas and escaping strings.
 */
#include "base/json/stream.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/utf8.h"

static void put_raw(struct sr_json *json, const char *text)
{
    sr_buf_append(json->out, text, strlen(text));
}

static void put_quoted(struct sr_json *json, const char *text)
{
    sr_buf_append_u8(json->out, '"');
    while (*text != '\0') {
        unsigned char byte = (unsigned char)*text;
        size_t size = sr_utf8_size(text);
        if (byte == '"' || byte == '\\') {
            sr_buf_append_u8(json->out, '\\');
            sr_buf_append_u8(json->out, byte);
        } else if (byte < ' ' || byte == 0x7f) {
            char escape[8];
            snprintf(escape, sizeof(escape), "\\u%04x", byte);
            put_raw(json, escape);
        } else if (size == 0) {
            sr_buf_append_u8(json->out, '?');
        } else {
            sr_buf_append(json->out, text, size);
        }
        text += size == 0 ? 1 : size;
    }
    sr_buf_append_u8(json->out, '"');
}

static void begin_value(struct sr_json *json, const char *name)
{
    if (json->comma) {
        sr_buf_append_u8(json->out, ',');
    }
    json->comma = true;
    if (name != NULL) {
        put_quoted(json, name);
        sr_buf_append_u8(json->out, ':');
    }
}

void sr_json_begin(struct sr_json *json, const char *name, char bracket)
{
    sr_check(bracket == '{' || bracket == '[');
    begin_value(json, name);
    sr_buf_append_u8(json->out, (uint8_t)bracket);
    json->comma = false;
}

void sr_json_end(struct sr_json *json, char bracket)
{
    sr_check(bracket == '}' || bracket == ']');
    sr_buf_append_u8(json->out, (uint8_t)bracket);
    json->comma = true;
}

void sr_json_text(struct sr_json *json, const char *name, const char *text)
{
    begin_value(json, name);
    put_quoted(json, text);
}

void sr_json_bytes(struct sr_json *json, const char *name, struct sr_bytes value)
{
    begin_value(json, name);
    sr_buf_append_u8(json->out, '"');
    sr_base64_encode(value, json->out);
    sr_buf_append_u8(json->out, '"');
}

void sr_json_number(struct sr_json *json, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, value);
    begin_value(json, name);
    put_raw(json, text);
}

void sr_json_integer(struct sr_json *json, const char *name, int64_t value)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRId64, value);
    begin_value(json, name);
    put_raw(json, text);
}

void sr_json_bool(struct sr_json *json, const char *name, bool value)
{
    begin_value(json, name);
    put_raw(json, value ? "true" : "false");
}
