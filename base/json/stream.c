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
        size_t letters = 0; /* most names have nothing else, and then take one append */
        while (text[letters] >= '_' && text[letters] <= 'z') {
            letters++;
        }
        if (letters > 0) {
            sr_buf_append(json->out, text, letters);
            text += letters;
            continue;
        }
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

/* How a byte appears in text: its low eight bits are written, after a backslash if it is ESCAPED.
 */
enum { ESCAPED = 0x100, CONTROL = 0x200 };
#define FORM(b)                                                                                    \
    ((b) == '"' || (b) == '\\'  ? ESCAPED | (b)                                                    \
     : (b) == '\t'              ? ESCAPED | 't'                                                    \
     : (b) == '\n'              ? ESCAPED | 'n'                                                    \
     : (b) == '\r'              ? ESCAPED | 'r'                                                    \
     : (b) < ' ' || (b) == 0x7f ? CONTROL                                                          \
                                : (b))
#define FORMS_4(b)  FORM(b), FORM((b) + 1), FORM((b) + 2), FORM((b) + 3)
#define FORMS_16(b) FORMS_4(b), FORMS_4((b) + 4), FORMS_4((b) + 8), FORMS_4((b) + 12)
#define FORMS_64(b) FORMS_16(b), FORMS_16((b) + 16), FORMS_16((b) + 32), FORMS_16((b) + 48)
static const uint16_t forms[] = {FORMS_64(0), FORMS_64(64), FORMS_64(128), FORMS_64(192)};

/* @text ends with a NUL. */
static bool is_utf8(const char *text)
{
    size_t size = 1;
    while (*text != 0 && (size = sr_utf8_strict_size(text)) > 0) {
        text += size;
    }
    return size > 0;
}

/* Appends @value with escapes. False: it is not text, and nothing is appended. A value that is JSON
 * has a quote every few bytes, which a branch would mispredict, so the loop has none. */
static bool put_text(struct sr_buf *out, struct sr_bytes value)
{
    sr_buf_reserve(out, 2 * value.size + 1);
    char *begin = (char *)out->data + out->size;
    char *at = begin;
    unsigned seen = 0;
    for (size_t i = 0; i < value.size; i++) {
        unsigned form = forms[value.data[i]];
        seen |= form;
        *at = '\\';
        at += (form & ESCAPED) != 0;
        *at++ = (char)form;
    }
    *at = 0;
    if ((seen & CONTROL) != 0 || ((seen & 0x80) != 0 && !is_utf8(begin))) {
        return false;
    }
    out->size += (size_t)(at - begin);
    return true;
}

void sr_json_text_or_base64(struct sr_json *json, const char *name, struct sr_bytes value)
{
    const struct sr_json before = *json;
    size_t size = json->out->size;
    begin_value(json, name);
    sr_buf_append_u8(json->out, '"');
    if (put_text(json->out, value)) {
        sr_buf_append_u8(json->out, '"');
        return;
    }
    char other[32];
    snprintf(other, sizeof(other), "%s_base64", name);
    *json = before;
    json->out->size = size;
    sr_json_bytes(json, other, value);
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
