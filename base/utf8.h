/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes and encodes UTF-8 sequences (RFC 3629).
 */
#ifndef SR_BASE_UTF8_H
#define SR_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the size of the character at the NUL-terminated @text, or 0 if it is not UTF-8. It
 * checks only lead and continuation bytes. */
static inline size_t sr_utf8_size(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    size_t size = at[0] < 0x80                    ? 1
                  : at[0] >= 0xc2 && at[0] < 0xe0 ? 2
                  : at[0] >= 0xe0 && at[0] < 0xf0 ? 3
                  : at[0] >= 0xf0 && at[0] < 0xf5 ? 4
                                                  : 0;
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80) { /* also catches the terminating NUL */
            return 0;
        }
    }
    return size;
}

/* The same, but also 0 for an overlong form, a surrogate, and a code point beyond U+10FFFF. */
static inline size_t sr_utf8_strict_size(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    bool is_excluded = (at[0] == 0xe0 && at[1] < 0xa0) || (at[0] == 0xed && at[1] >= 0xa0) ||
                       (at[0] == 0xf0 && at[1] < 0x90) || (at[0] == 0xf4 && at[1] >= 0x90);
    return is_excluded ? 0 : sr_utf8_size(text);
}

/* Writes the code point @code to @out, and returns its size, which is 1 to 4 bytes. */
static inline size_t sr_utf8_encode(uint32_t code, char *out)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    out[0] = (char)(leads[more] | code >> (6 * more));
    for (size_t i = 1; i <= more; i++) {
        out[i] = (char)(0x80 | (code >> (6 * (more - i)) & 0x3f));
    }
    return 1 + more;
}

#endif
