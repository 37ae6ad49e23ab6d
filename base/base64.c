/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes base64: three bytes are four digits of six bits each.
 */
#include "base/base64.h"

#include <string.h>

void sr_base64_encode(struct sr_bytes bytes, struct sr_buf *out)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint8_t *at = sr_buf_extend(out, (bytes.size + 2) / 3 * 4);
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t group = (uint32_t)bytes.data[i] << 16 |
                         (left > 1 ? (uint32_t)bytes.data[i + 1] << 8 : 0) |
                         (left > 2 ? bytes.data[i + 2] : 0);
        *at++ = (uint8_t)digits[group >> 18];
        *at++ = (uint8_t)digits[group >> 12 & 63];
        *at++ = left > 1 ? (uint8_t)digits[group >> 6 & 63] : '=';
        *at++ = left > 2 ? (uint8_t)digits[group & 63] : '=';
    }
}

/* The value of each digit plus one; 0 for other characters. */
static const uint8_t values[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,
    ['I'] = 9,  ['J'] = 10, ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16,
    ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20, ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24,
    ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30, ['e'] = 31, ['f'] = 32,
    ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48,
    ['w'] = 49, ['x'] = 50, ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56,
    ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60, ['8'] = 61, ['9'] = 62, ['+'] = 63, ['-'] = 63,
    ['/'] = 64, ['_'] = 64,
};

/* Returns the number of digits before the padding, or SIZE_MAX if the padding is invalid. */
static size_t digits_of(struct sr_bytes text)
{
    size_t size = text.size;
    while (size > 0 && text.size - size < 2 && text.data[size - 1] == '=') {
        size--;
    }
    return size < text.size && text.size % 4 != 0 ? SIZE_MAX : size;
}

bool sr_base64_decode(struct sr_bytes text, struct sr_buf *out)
{
    size_t before = out->size;
    size_t size = digits_of(text);
    if (size == SIZE_MAX || size % 4 == 1) {
        return false;
    }
    uint8_t *at = sr_buf_extend(out, size / 4 * 3 + (size % 4 == 0 ? 0 : size % 4 - 1));
    uint32_t group = 0;
    for (size_t i = 0; i < size; i++) {
        uint8_t value = values[text.data[i]];
        if (value == 0) {
            out->size = before;
            return false;
        }
        group = group << 6 | (uint32_t)(value - 1);
        if (i % 4 > 0) {
            *at++ = (uint8_t)(group >> (6 - 2 * (i % 4)));
        }
    }
    return true;
}

bool sr_base64_decode_standard(struct sr_bytes text, struct sr_buf *out)
{
    bool is_url_safe = text.size > 0 && (memchr(text.data, '-', text.size) != NULL ||
                                         memchr(text.data, '_', text.size) != NULL);
    return !is_url_safe && text.size % 4 == 0 && sr_base64_decode(text, out);
}
