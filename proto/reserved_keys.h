/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes the keys that blobs and indexes add to a record (docs/formats/blob.md and index.md).
 * Clients write them with ordinary operations. Thread-safe.
 */
#ifndef SR_PROTO_RESERVED_KEYS_H
#define SR_PROTO_RESERVED_KEYS_H

#include <string.h>

#include "base/buf.h"

#define SR_BLOB_INFIX        "/.sr-blob/"
#define SR_INDEX_LINK_INFIX  "/.sr-index/"
#define SR_INDEX_ENTRY_INFIX "/.sr-entry/"
/* Hexadecimal digits of an upload ID or of an indexed value's hash, and of a chunk's number. */
#define SR_RESERVED_ID_DIGITS 32
#define SR_BLOB_CHUNK_DIGITS  8

static inline bool sr_is_lowercase_hex(const uint8_t *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if ((text[i] < '0' || text[i] > '9') && (text[i] < 'a' || text[i] > 'f')) {
            return false;
        }
    }
    return true;
}

/* Whether @key ends with @infix, 32 digits, and a slash. */
static inline bool sr_key_ends_with_id(struct sr_bytes key, const char *infix)
{
    size_t size = strlen(infix) + SR_RESERVED_ID_DIGITS + 1;
    return key.size > size && memcmp(key.data + key.size - size, infix, strlen(infix)) == 0 &&
           sr_is_lowercase_hex(key.data + key.size - 1 - SR_RESERVED_ID_DIGITS,
                               SR_RESERVED_ID_DIGITS) &&
           key.data[key.size - 1] == '/';
}

static inline bool sr_key_is_upload_marker(struct sr_bytes key)
{
    return sr_key_ends_with_id(key, SR_BLOB_INFIX);
}

static inline bool sr_key_is_blob_chunk(struct sr_bytes key)
{
    return key.size > SR_BLOB_CHUNK_DIGITS &&
           sr_key_is_upload_marker((struct sr_bytes){key.data, key.size - SR_BLOB_CHUNK_DIGITS}) &&
           sr_is_lowercase_hex(key.data + key.size - SR_BLOB_CHUNK_DIGITS, SR_BLOB_CHUNK_DIGITS);
}

/* If @key is an index link, returns true and the two parts of its entry's key, which is @ret_head
 * followed by @ret_record. Both point into @key. */
static inline bool sr_key_is_index_link(struct sr_bytes key, struct sr_bytes *ret_head,
                                        struct sr_bytes *ret_record)
{
    const size_t infix_size = strlen(SR_INDEX_LINK_INFIX);
    const uint8_t *infix = sr_key_ends_with_id(key, SR_INDEX_ENTRY_INFIX)
                               ? memmem(key.data, key.size, SR_INDEX_LINK_INFIX, infix_size)
                               : NULL;
    if (infix == NULL) {
        return false;
    }
    *ret_record = (struct sr_bytes){key.data, (size_t)(infix - key.data)};
    *ret_head = (struct sr_bytes){infix + infix_size, key.size - ret_record->size - infix_size};
    return sr_key_ends_with_id(*ret_head, SR_INDEX_ENTRY_INFIX);
}

#endif
