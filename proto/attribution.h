/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the attribution of a call: the end user, purpose, and correlation ID that its client
 * states in metadata (decision 0117). The cluster records them, but cannot verify them.
 *
 *    packed: for each field that is set, in any order: field u8, size u8, text
 */
#ifndef SR_PROTO_ATTRIBUTION_H
#define SR_PROTO_ATTRIBUTION_H

#include "base/buf.h"

#define SR_ATTRIBUTION_BYTES_MAX 255 /* of each field */

enum sr_attribution_field {
    SR_ON_BEHALF_OF,
    SR_PURPOSE,
    SR_CORRELATION_ID,
    SR_TRACEPARENT, /* W3C Trace Context; the correlation ID, unless there is one */
};

/* Whether @text may be a field: printable ASCII, as gRPC requires, without spaces at its ends. */
static inline bool sr_attribution_is_valid(struct sr_bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        bool is_end = i == 0 || i + 1 == text.size;
        if (text.data[i] < ' ' + is_end || text.data[i] > '~') {
            return false;
        }
    }
    return text.size <= SR_ATTRIBUTION_BYTES_MAX;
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
