/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps each character through a fixed table. Each member derives the entries of an index itself,
 * and a unique index can reject a put. So the table must be the same on all members and in all
 * releases, which that of a system library is not (decision 0431).
 */
#include "storage/state/index/case_fold.h"

#include <stdlib.h>

#include "proto/attribution.h"

#define GROWTH_MAX 3

struct folding {
    uint32_t character;
    char folded[8]; /* UTF-8, with a NUL */
};

/* Sorted by character, and without ASCII. */
static const struct folding foldings[] = {
#include "storage/state/index/case_fold.inc"
};

static int compare_character(const void *character, const void *folding)
{
    uint32_t a = *(const uint32_t *)character;
    uint32_t b = ((const struct folding *)folding)->character;
    return (a > b) - (a < b);
}

/* Folds the character beyond ASCII with which @text starts. Returns the bytes that it has read. */
static size_t fold_character(struct sr_bytes text, struct sr_buf *out)
{
    struct sr_reader reader = sr_reader_of(text.data, text.size);
    uint32_t character = sr_attribution_read_character(&reader);
    size_t size = character != 0 ? text.size - sr_reader_left(&reader) : 1;
    const struct folding *found =
        bsearch(&character, foldings, sizeof(foldings) / sizeof(foldings[0]), sizeof(foldings[0]),
                compare_character);
    if (found != NULL) {
        sr_buf_append_text(out, found->folded);
    } else {
        sr_buf_append(out, text.data, size);
    }
    return size;
}

void sr_case_fold(struct sr_bytes text, struct sr_buf *out)
{
    sr_buf_reserve_wiping(out, GROWTH_MAX * text.size + 1);
    for (size_t at = 0; at < text.size;) {
        uint8_t byte = text.data[at];
        if (byte < 0x80) {
            out->data[out->size++] =
                byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
            at++;
        } else {
            at += fold_character((struct sr_bytes){text.data + at, text.size - at}, out);
        }
    }
    out->data[out->size] = 0;
}
