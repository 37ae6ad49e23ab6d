/* SPDX-License-Identifier: Apache-2.0
 *
 * Escapes text. Printability and width come from the C library, always in the locale C.UTF-8, so
 * that the output is the same everywhere.
 */
#include "base/text/escape.h"

#include <locale.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <wchar.h>

static locale_t utf8; /* if it is unavailable, everything but ASCII is escaped */

static void load_locale(void)
{
    utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
}

/* Unicode's default ignorable code points, and the other format characters without a glyph. They
 * make different names look the same, or reorder other characters. A width of 0 would not identify
 * them, because visible combining marks have that too. */
static bool is_invisible(wchar_t character)
{
    static const wchar_t ranges[][2] = {{0xad, 0xad},       {0x34f, 0x34f},     {0x61c, 0x61c},
                                        {0x115f, 0x1160},   {0x17b4, 0x17b5},   {0x180b, 0x180f},
                                        {0x200b, 0x200f},   {0x2028, 0x202e},   {0x2060, 0x206f},
                                        {0x3164, 0x3164},   {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},
                                        {0xffa0, 0xffa0},   {0xfff0, 0xfffb},   {0x13430, 0x1343f},
                                        {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]) && character >= ranges[i][0]; i++) {
        if (character <= ranges[i][1]) {
            return true;
        }
    }
    return false;
}

static size_t escape_byte(uint8_t byte, struct sr_buf *out)
{
    char hex[8];
    snprintf(hex, sizeof(hex), "\\x%02x", byte);
    const char *text = byte == '\n' ? "\\n" : byte == '\t' ? "\\t" : byte == '\\' ? "\\\\" : hex;
    sr_buf_append(out, text, strlen(text));
    return strlen(text);
}

size_t sr_escape(struct sr_bytes bytes, bool keeps_lines, struct sr_buf *out)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load_locale);
    locale_t before = uselocale(utf8);
    size_t width = 0;
    for (size_t at = 0; at < bytes.size;) {
        wchar_t character = bytes.data[at];
        size_t left = bytes.size - at;
        size_t size = character < 0x80 ? 1
                                       : mbrtowc(&character, (const char *)bytes.data + at, left,
                                                 &(mbstate_t){0});
        int columns =
            keeps_lines && (character == '\n' || character == '\t') ? 0 : wcwidth(character);
        if (size > left || columns < 0 || character == 0 || character == '\\' ||
            is_invisible(character)) {
            width += escape_byte(bytes.data[at++], out);
        } else {
            sr_buf_append(out, bytes.data + at, size);
            at += size;
            width += (size_t)columns;
        }
    }
    uselocale(before);
    return width;
}
