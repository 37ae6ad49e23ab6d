/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines what clients and servers both know about blobs (docs/blobs.md). Thread-safe.
 */
#ifndef SR_PROTO_BLOB_H
#define SR_PROTO_BLOB_H

#include <string.h>

#include "base/buf.h"

#define SR_BLOB_CHUNK_BYTES  ((size_t)1 << 20)
#define SR_BLOB_UPLOAD_BYTES 48
/* The start of a descriptor, which is the value that reads show for a blob. */
#define SR_BLOB_DESCRIPTOR "strongroom-blob:1 size="

static inline bool sr_value_is_descriptor(struct sr_bytes value)
{
    const size_t size = sizeof(SR_BLOB_DESCRIPTOR) - 1;
    return value.size >= size && memcmp(value.data, SR_BLOB_DESCRIPTOR, size) == 0;
}

#endif
