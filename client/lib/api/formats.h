/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes the formats of blobs and indexes (docs/formats/blob.md). These
 * functions do not need the mutex.
 */
#ifndef SR_CLIENT_LIB_API_FORMATS_H
#define SR_CLIENT_LIB_API_FORMATS_H

#include "base/alloc.h"
#include "client/lib/strongroom.h"
#include "proto/reserved_keys.h"

#define BLOB_ID_BYTES     16
#define BLOB_HASH_BYTES   32
#define BLOB_HEADER_BYTES 36
#define BLOB_CHUNK_BYTES  ((size_t)1 << 20)
#define BLOB_CHUNKS_MAX   32768

struct blob_header {
    uint8_t id[BLOB_ID_BYTES];
    uint64_t size;
    uint32_t chunk_size;
};

/* The keys of one upload. The marker is the start of `chunk`. */
struct blob_keys {
    struct strongroom_bytes manifest;
    struct strongroom_bytes marker;
    char *chunk;
};

/* Returns @first followed by @second in @arena. Its data is NULL if out of memory, or if that of a
 * part is. */
struct strongroom_bytes key_join(struct sr_arena *arena, struct strongroom_bytes first,
                                 struct strongroom_bytes second);
/* Whether @key may name a blob, an indexed record, or an index. */
bool key_is_ordinary(struct strongroom_bytes key);

/* False: out of memory. */
bool blob_hash(struct strongroom_bytes data, uint8_t ret[BLOB_HASH_BYTES]);
void blob_header_encode(const struct blob_header *header, uint8_t ret[BLOB_HEADER_BYTES]);
/* False: @manifest is not a blob manifest. */
bool blob_manifest_decode(struct strongroom_bytes manifest, struct blob_header *ret);
/* False: out of memory. */
bool blob_keys_make(struct sr_arena *arena, struct strongroom_bytes key,
                    const uint8_t id[BLOB_ID_BYTES], struct blob_keys *ret);
/* Returns the key of chunk @number, which is valid until the next call with @keys. */
struct strongroom_bytes blob_chunk_key(struct blob_keys *keys, uint32_t number);

#endif
