/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes UTF-8 sequences (RFC 3629), checking only lead and continuation bytes.
 */
#ifndef SR_BASE_UTF8_H
#define SR_BASE_UTF8_H

#include <stddef.h>

/* Returns the size of the character at the NUL-terminated @text, or 0 if it is not UTF-8. */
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

#endif
