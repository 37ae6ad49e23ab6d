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

/* Bidirectional controls make a terminal reorder other characters. */
static bool changes_direction(wchar_t character)
{
    return (character >= 0x202a && character <= 0x202e) ||
           (character >= 0x2066 && character <= 0x2069);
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
            changes_direction(character)) {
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
