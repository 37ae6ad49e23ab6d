/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the attribution of a call: the end user, purpose, and correlation ID that its client
 * states in metadata (decision 0117). The cluster records them. It can verify only the end user,
 * and only if the call has that person's token (decision 0347).
 *
 *    packed: for each field that is set, in any order: field u8, size u8, text
 */
#ifndef SR_PROTO_ATTRIBUTION_H
#define SR_PROTO_ATTRIBUTION_H

#include "base/buf.h"

#define SR_ATTRIBUTION_BYTES_MAX 255 /* of each field */
#define SR_ATTRIBUTION_RULE                                                                        \
    "at most 255 bytes of UTF-8, without control characters or a space at either end"

enum sr_attribution_field {
    SR_ON_BEHALF_OF,
    SR_PURPOSE,
    SR_CORRELATION_ID,
    SR_TRACEPARENT,       /* W3C Trace Context; the correlation ID, unless there is one */
    SR_END_USER_VERIFIED, /* "1". Only the receiving node sets it; no metadata does. */
};

/* Reads one UTF-8 character. Returns 0 if it is truncated or not in its shortest form. */
static inline uint32_t sr_attribution_read_character(struct sr_reader *reader)
{
    static const uint32_t lowest[] = {0, 0x80, 0x800, 0x10000};
    uint32_t character = sr_read_u8(reader);
    if (character < 0xc0 || character >= 0xf8) {
        return character < 0x80 ? character : 0;
    }
    unsigned more = 1U + (character >= 0xe0) + (character >= 0xf0);
    character &= 0x3fU >> more;
    for (unsigned i = 0; i < more; i++) {
        uint8_t byte = sr_read_u8(reader);
        if ((byte & 0xc0) != 0x80) {
            return 0;
        }
        character = character << 6 | (byte & 0x3f);
    }
    return character >= lowest[more] ? character : 0;
}

/* Whether @text may be a field. Line separators and bidirectional overrides count as control
 * characters, because they could make one name look like another in a report. */
static inline bool sr_attribution_is_valid(struct sr_bytes text)
{
    struct sr_reader reader = sr_reader_of(text.data, text.size);
    while (sr_reader_left(&reader) > 0) {
        uint32_t c = sr_attribution_read_character(&reader);
        if (c < ' ' || (c >= 0x7f && c < 0xa0) || (c >= 0x2028 && c <= 0x202e) ||
            (c >= 0x2066 && c <= 0x2069) || (c >= 0xd800 && c <= 0xdfff) || c > 0x10ffff) {
            return false;
        }
    }
    return text.size == 0 || (text.size <= SR_ATTRIBUTION_BYTES_MAX && text.data[0] != ' ' &&
                              text.data[text.size - 1] != ' ');
}

/* Returns @field of @packed, which may be malformed. Empty: it is not set. */
static inline struct sr_bytes sr_attribution_get(struct sr_bytes packed,
                                                 enum sr_attribution_field field)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    while (!reader.failed && sr_reader_left(&reader) > 0) {
        unsigned found = sr_read_u8(&reader);
        struct sr_bytes text = sr_read_bytes(&reader, sr_read_u8(&reader));
        if (found == field && !reader.failed) {
            return text;
        }
    }
    return (struct sr_bytes){0};
}

/* Sets @field in @packed. Returns false if @text is invalid, or if it already has another text. */
static inline bool sr_attribution_add(struct sr_buf *packed, enum sr_attribution_field field,
                                      struct sr_bytes text)
{
    struct sr_bytes old = sr_attribution_get((struct sr_bytes){packed->data, packed->size}, field);
    if (old.size > 0 || text.size == 0 || !sr_attribution_is_valid(text)) {
        return sr_bytes_equal(old, text);
    }
    sr_buf_append_u8(packed, (uint8_t)field);
    sr_buf_append_u8(packed, (uint8_t)text.size);
    sr_buf_append(packed, text.data, text.size);
    return true;
}

#endif
