/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes the keys that blobs add to a record (docs/formats/blob.md).
 * Clients write them with ordinary operations. Thread-safe.
 */
#ifndef SR_PROTO_RESERVED_KEYS_H
#define SR_PROTO_RESERVED_KEYS_H

#include <string.h>

#include "base/buf.h"

#define SR_BLOB_INFIX "/.sr-blob/"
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

#endif
