/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the key names, the blob manifest, and the hashes of blobs and indexes.
 */
#include "client/lib/api/formats.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <stdio.h>

#include "base/hex.h"

#define MAGIC           "SRBLOB1\n"
#define CHUNK_BYTES_MAX ((uint32_t)4 << 20)

enum { ID_AT = 8, SIZE_AT = 24, CHUNK_SIZE_AT = 32 };

struct strongroom_bytes key_join(struct sr_arena *arena, struct strongroom_bytes first,
                                 struct strongroom_bytes second)
{
    char *key = first.data == NULL || second.data == NULL
                    ? NULL
                    : sr_arena_alloc(arena, first.size + second.size + 1);
    if (key == NULL) {
        return (struct strongroom_bytes){0};
    }
    memcpy(mempcpy(key, first.data, first.size), second.data, second.size);
    return (struct strongroom_bytes){key, first.size + second.size};
}

/* Whether @key, with a slash appended, contains @infix. */
static bool has_infix(struct strongroom_bytes key, const char *infix)
{
    size_t size = strlen(infix) - 1;
    return key.size >= size && (memmem(key.data, key.size, infix, size + 1) != NULL ||
                                memcmp(key.data + key.size - size, infix, size) == 0);
}

bool strongroom_key_is_reserved(struct strongroom_bytes key)
{
    return has_infix(key, SR_BLOB_INFIX);
}

bool key_is_ordinary(struct strongroom_bytes key)
{
    return key.data != NULL && key.size > 0 && !strongroom_key_is_reserved(key);
}

/* Returns @name, @infix, the first 16 bytes of @id in hexadecimal, and a slash. */
static struct strongroom_bytes key_with_id(struct sr_arena *arena, struct strongroom_bytes name,
                                           const char *infix, const uint8_t *id)
{
    char tail[64];
    char *at = stpcpy(tail, infix);
    at += strlen(sr_hex(id, SR_RESERVED_ID_DIGITS / 2, at));
    *at++ = '/';
    return key_join(arena, name, (struct strongroom_bytes){tail, (size_t)(at - tail)});
}

/* ---- Blobs ---- */

bool blob_hash(struct strongroom_bytes data, uint8_t ret[BLOB_HASH_BYTES])
{
    return EVP_Digest(data.data, data.size, ret, NULL, EVP_sha256(), NULL) == 1;
}

void blob_header_encode(const struct blob_header *header, uint8_t ret[BLOB_HEADER_BYTES])
{
    memcpy(mempcpy(ret, MAGIC, ID_AT), header->id, BLOB_ID_BYTES);
    sr_put_u64(ret + SIZE_AT, header->size);
    sr_put_u32(ret + CHUNK_SIZE_AT, header->chunk_size);
}

bool blob_manifest_decode(struct strongroom_bytes manifest, struct blob_header *ret)
{
    const uint8_t *bytes = (const uint8_t *)manifest.data;
    if (manifest.size < BLOB_HEADER_BYTES || memcmp(bytes, MAGIC, ID_AT) != 0) {
        return false;
    }
    memcpy(ret->id, bytes + ID_AT, BLOB_ID_BYTES);
    ret->size = sr_get_u64(bytes + SIZE_AT);
    ret->chunk_size = sr_get_u32(bytes + CHUNK_SIZE_AT);
    if (ret->chunk_size == 0 || ret->chunk_size > CHUNK_BYTES_MAX ||
        ret->size > (uint64_t)ret->chunk_size * BLOB_CHUNKS_MAX) {
        return false;
    }
    uint64_t chunks = (ret->size + ret->chunk_size - 1) / ret->chunk_size;
    return manifest.size == BLOB_HEADER_BYTES + chunks * BLOB_HASH_BYTES;
}

bool blob_keys_make(struct sr_arena *arena, struct strongroom_bytes key,
                    const uint8_t id[BLOB_ID_BYTES], struct blob_keys *ret)
{
    struct strongroom_bytes marker = key_with_id(arena, key, SR_BLOB_INFIX, id);
    ret->chunk = (char *)(uintptr_t)key_join(arena, marker, strongroom_text("00000000")).data;
    ret->marker = (struct strongroom_bytes){ret->chunk, marker.size};
    ret->manifest = (struct strongroom_bytes){ret->chunk, key.size};
    return ret->chunk != NULL;
}

struct strongroom_bytes blob_chunk_key(struct blob_keys *keys, uint32_t number)
{
    snprintf(keys->chunk + keys->marker.size, SR_BLOB_CHUNK_DIGITS + 1, "%08x", number);
    return (struct strongroom_bytes){keys->chunk, keys->marker.size + SR_BLOB_CHUNK_DIGITS};
}
