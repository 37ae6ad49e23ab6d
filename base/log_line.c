/* SPDX-License-Identifier: Apache-2.0
 *
 * The format alone says where a value begins and ends, never an argument. So this walks through the
 * format, does one conversion at a time, and escapes what comes out.
 */
#include "base/log_line.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/utf8.h"

#define TAIL_BYTES 4 /* a quote, a brace and the newline always fit */
#define SPEC_BYTES 24
#define KEY_BYTES  64

struct text {
    char data[SR_LOG_LINE_BYTES_MAX];
    size_t used;
};

static bool has_space(const struct sr_log_line *line, size_t size)
{
    return line->used + size <= sizeof(line->text) - TAIL_BYTES;
}

static void put_raw(struct sr_log_line *line, const char *data, size_t size)
{
    sr_check(size <= sizeof(line->text) - line->used);
    memcpy(line->text + line->used, data, size);
    line->used += size;
}

/* Escapes the same way for both formats. Control characters become spaces, to protect terminals. */
static void put_escaped(struct sr_log_line *line, const char *text)
{
    while (*text != '\0') {
        const unsigned char *at = (const unsigned char *)text;
        size_t size = sr_utf8_size(text);
        char pair[2] = {'\\', *text};
        bool is_special = *text == '"' || *text == '\\';
        if (!has_space(line, size + 1)) {
            return;
        }
        if (is_special) {
            put_raw(line, pair, 2);
        } else if (size == 0) {
            put_raw(line, "?", 1);
        } else if (*at < ' ' || *at == 0x7f) {
            put_raw(line, " ", 1);
        } else {
            put_raw(line, text, size);
        }
        text += size == 0 ? 1 : size;
    }
}

static bool is_plain(const char *value)
{
    return *value != '\0' && value[strcspn(value, " \"\\=")] == '\0';
}

void sr_log_line_put(struct sr_log_line *line, const char *key, const char *value, bool quoted)
{
    bool json = line->format == SR_LOG_JSON;
    bool first = line->used == (json ? 1 : 0);
    if (!has_space(line, strlen(key) + 8)) {
        return;
    }
    quoted = quoted || json || !is_plain(value);
    put_raw(line, json ? "," : " ", first ? 0 : 1);
    put_raw(line, "\"", json ? 1 : 0);
    put_raw(line, key, strlen(key));
    put_raw(line, json ? "\":" : "=", json ? 2 : 1);
    put_raw(line, "\"", quoted ? 1 : 0);
    put_escaped(line, value);
    put_raw(line, "\"", quoted ? 1 : 0);
}

void sr_log_line_begin(struct sr_log_line *line, enum sr_log_format format)
{
    line->format = format;
    line->used = 0;
    put_raw(line, "{", format == SR_LOG_JSON ? 1 : 0);
}

void sr_log_line_end(struct sr_log_line *line)
{
    put_raw(line, "}", line->format == SR_LOG_JSON ? 1 : 0);
    put_raw(line, "\n", 1);
}

/* ---- Formats ---- */

/* Skip the argument of the conversion @spec. */
static void skip_argument(const char *spec, size_t size, va_list *args)
{
    char kind = spec[size - 1];
    if (memchr(spec, '*', size) != NULL) {
        (void)va_arg(*args, int);
    }
    /* NOLINTNEXTLINE(bugprone-branch-clone): the types differ */
    if (kind == 's' || kind == 'p') {
        (void)va_arg(*args, void *);
    } else if (strchr("aefgAEFG", kind) != NULL) {
        (void)va_arg(*args, double);
    } else if (memchr(spec, 'l', size) != NULL || memchr(spec, 'z', size) != NULL ||
               memchr(spec, 'j', size) != NULL) {
        (void)va_arg(*args, long long);
    } else if (kind != '%') {
        (void)va_arg(*args, int);
    }
}

/* The compiler checked the complete format at the sr_log call; this is a fragment of it. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"

/* Performs the conversion at @at and appends the result. Returns the rest of the format. */
static const char *convert(struct text *value, const char *at, va_list *args)
{
    char spec[SPEC_BYTES];
    size_t size = 1 + strspn(at + 1, "-+ #*.0123456789hlzj");
    size += at[size] != '\0';
    if (size >= sizeof(spec)) {
        return at + size;
    }
    memcpy(spec, at, size);
    spec[size] = '\0';
    size_t space = sizeof(value->data) - value->used;
    va_list copy;
    va_copy(copy, *args);
    int made = vsnprintf(value->data + value->used, space, spec, copy);
    va_end(copy);
    skip_argument(spec, size, args);
    value->used += made < 0 ? 0 : (size_t)made < space ? (size_t)made : space - 1;
    return at + size;
}

#pragma GCC diagnostic pop

void sr_log_line_put_fields(struct sr_log_line *line, const char *fields, va_list args)
{
    const char *at = fields;
    va_list rest;
    va_copy(rest, args);
    while (*(at += strspn(at, " ")) != '\0') {
        char key[KEY_BYTES];
        struct text value = {.used = 0};
        (void)snprintf(key, sizeof(key), "%.*s", (int)strcspn(at, "="), at);
        at += strcspn(at, "=");
        at += *at == '=';
        bool quoted = *at == '"';
        at += quoted;
        while (*at != '\0' && *at != (quoted ? '"' : ' ')) {
            if (*at == '%') {
                at = convert(&value, at, &rest);
            } else if (value.used < sizeof(value.data) - 1) {
                value.data[value.used++] = *at++;
            } else {
                at++;
            }
        }
        at += quoted && *at == '"';
        value.data[value.used] = '\0';
        sr_log_line_put(line, key, value.data, quoted);
    }
    va_end(rest);
}
