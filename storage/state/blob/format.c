/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the records, internal keys, chunks, and summaries of blobs.
 */
#include "storage/state/blob/format.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/hkdf.h"

#define OVERHEAD_BYTES (SR_GCM_NONCE_BYTES + SR_GCM_TAG_BYTES)

SR_DEFINE_AUTO_PTR(sr_gcm_free, struct sr_gcm *);

void sr_blob_wipe(struct sr_blob *blob)
{
    sr_secret_wipe(blob, sizeof(*blob));
}

static void set_id(struct sr_blob *blob)
{
    uint8_t hash[SR_DIGEST_BYTES];
    sr_check(sr_digest_of((struct sr_bytes){blob->key, sizeof(blob->key)}, hash));
    memcpy(blob->id, hash, sizeof(blob->id));
}

void sr_blob_of_upload(struct sr_bytes upload, const char *user, struct sr_bytes key,
                       struct sr_blob *ret)
{
    uint8_t owner[2 * SR_DIGEST_BYTES];
    sr_check(sr_digest_of(sr_bytes_of(user), owner) && sr_digest_of(key, owner + SR_DIGEST_BYTES));
    sr_check(sr_hkdf(upload, (struct sr_bytes){owner, sizeof(owner)},
                     sr_bytes_of("strongroom blob key"), ret->key, NULL) == SR_OK);
    set_id(ret);
}

size_t sr_blob_pack(const struct sr_blob *blob, uint8_t out[SR_BLOB_VALUE_BYTES_MAX])
{
    char digest[2 * SR_DIGEST_BYTES + 1];
    size_t size = (size_t)snprintf((char *)out, SR_BLOB_VALUE_BYTES_MAX - SR_BLOB_TRAILER_BYTES,
                                   SR_BLOB_DESCRIPTOR "%" PRIu64 " digest=%s", blob->size,
                                   sr_hex(blob->digest, SR_DIGEST_BYTES, digest));
    uint8_t *at = mempcpy(out + size, blob->key, sizeof(blob->key));
    sr_put_u64(mempcpy(at, blob->digest, sizeof(blob->digest)), blob->size);
    return size + SR_BLOB_TRAILER_BYTES;
}

bool sr_blob_unpack(struct sr_bytes value, struct sr_blob *ret)
{
    if (value.size < SR_BLOB_TRAILER_BYTES || !sr_value_is_descriptor(value)) {
        return false;
    }
    const uint8_t *trailer = value.data + value.size - SR_BLOB_TRAILER_BYTES;
    memcpy(ret->key, trailer, sizeof(ret->key));
    memcpy(ret->digest, trailer + sizeof(ret->key), sizeof(ret->digest));
    ret->size = sr_get_u64(trailer + sizeof(ret->key) + sizeof(ret->digest));
    set_id(ret);
    return sr_blob_chunk_count(ret) <= SR_BLOB_CHUNKS_MAX;
}

/* ---- Internal keys ---- */

struct sr_blob_name sr_blob_name(const uint8_t id[SR_BLOB_ID_BYTES], enum sr_blob_part part,
                                 uint64_t number, uint32_t sub)
{
    struct sr_blob_name name = {.part = part, .number = number};
    char hex[2 * SR_BLOB_ID_BYTES + 1];
    memcpy(name.id, id, sizeof(name.id));
    snprintf(name.text, sizeof(name.text), "%s%s%c%016" PRIx64 "%08" PRIx32,
             part == SR_BLOB_UPLOAD ? SR_BLOB_UPLOADS : SR_BLOB_PARTS,
             sr_hex(id, SR_BLOB_ID_BYTES, hex), (int)part, number, sub);
    return name;
}

bool sr_blob_name_parse(struct sr_bytes key, struct sr_blob_name *ret)
{
    uint8_t id[SR_BLOB_ID_BYTES];
    uint8_t numbers[8 + 4];
    const size_t id_at = SR_INTERNAL_PREFIX_BYTES + 1;
    const size_t part_at = id_at + 2 * sizeof(id);
    if (key.size != part_at + 1 + 2 * sizeof(numbers) ||
        !sr_hex_parse(key.data + id_at, sizeof(id), id) ||
        !sr_hex_parse(key.data + part_at + 1, sizeof(numbers), numbers)) {
        return false;
    }
    *ret = sr_blob_name(id, key.data[part_at], sr_get_u64(numbers), sr_get_u32(numbers + 8));
    return sr_bytes_equal(key, sr_bytes_of(ret->text));
}

/* ---- Chunks ---- */

static struct sr_gcm *cipher_of(const struct sr_blob *blob)
{
    struct sr_gcm *gcm = sr_gcm_new();
    sr_gcm_set_key(gcm, blob->key);
    return gcm;
}

/* @out starts with the nonce. */
static void encrypt_part(struct sr_gcm *gcm, enum sr_blob_part part, uint32_t number,
                         struct sr_bytes plain, uint8_t *out)
{
    uint8_t aad[5] = {(uint8_t)part};
    sr_put_u32(aad + 1, number);
    sr_check(sr_gcm_encrypt(gcm, out, (struct sr_bytes){aad, sizeof(aad)}, plain,
                            out + SR_GCM_NONCE_BYTES));
}

static bool decrypt_part(struct sr_gcm *gcm, enum sr_blob_part part, uint32_t number,
                         struct sr_bytes in, uint8_t *out)
{
    uint8_t aad[5] = {(uint8_t)part};
    sr_put_u32(aad + 1, number);
    return in.size > OVERHEAD_BYTES &&
           sr_gcm_decrypt(
               gcm, in.data, (struct sr_bytes){aad, sizeof(aad)},
               (struct sr_bytes){in.data + SR_GCM_NONCE_BYTES, in.size - SR_GCM_NONCE_BYTES}, out);
}

static size_t chunk_size(const struct sr_blob *blob, uint32_t number)
{
    uint64_t left = blob->size - (uint64_t)number * SR_BLOB_CHUNK_BYTES;
    return left < SR_BLOB_CHUNK_BYTES ? (size_t)left : SR_BLOB_CHUNK_BYTES;
}

void sr_blob_encrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_bytes data,
                           struct sr_compressor *compressor, struct sr_buf *out,
                           uint8_t ret_summary[SR_BLOB_SUMMARY_BYTES])
{
    SR_AUTO_PTR(sr_gcm_free) struct sr_gcm *gcm = cipher_of(blob);
    uint8_t summary[SR_DIGEST_BYTES + 4 + 4]; /* the number counts only for the nonce */
    sr_check(sr_digest_of(data, summary));
    sr_put_u32(summary + SR_DIGEST_BYTES, (uint32_t)data.size);
    sr_put_u32(summary + SR_DIGEST_BYTES + 4, number);
    sr_check(sr_hkdf((struct sr_bytes){blob->key, sizeof(blob->key)},
                     sr_bytes_of("strongroom blob nonce"),
                     (struct sr_bytes){summary, sizeof(summary)}, ret_summary, NULL) == SR_OK);
    encrypt_part(gcm, SR_BLOB_SUMMARIES, number, (struct sr_bytes){summary, SR_DIGEST_BYTES + 4},
                 ret_summary);

    uint8_t *chunk = sr_buf_extend(out, data.size + OVERHEAD_BYTES);
    uint8_t *frame = chunk + SR_GCM_NONCE_BYTES;
    size_t size =
        compressor != NULL ? sr_compress(compressor, NULL, data, frame, data.size / 8 * 7) : 0;
    if (size > 0) {
        out->size -= data.size - size;
        data = (struct sr_bytes){frame, size};
    }
    sr_random_bytes(chunk, SR_GCM_NONCE_BYTES);
    encrypt_part(gcm, SR_BLOB_CHUNK, number, data, chunk);
}

int sr_blob_decrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_buf *chunk,
                          struct sr_err *err)
{
    SR_AUTO_PTR(sr_gcm_free) struct sr_gcm *gcm = cipher_of(blob);
    if (chunk->size <= OVERHEAD_BYTES ||
        !decrypt_part(gcm, SR_BLOB_CHUNK, number, sr_buf_bytes(chunk),
                      chunk->data + SR_GCM_NONCE_BYTES)) {
        return sr_err_set(err, SR_KEY, "chunk %" PRIu32 " of the blob is missing or corrupt",
                          number);
    }
    chunk->size -= SR_GCM_TAG_BYTES;
    sr_buf_consume(chunk, SR_GCM_NONCE_BYTES);
    if (chunk->size == chunk_size(blob, number)) {
        return SR_OK;
    }
    SR_AUTO(sr_decompressor_close) struct sr_decompressor decompressor = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = SR_TAKE(*chunk);
    return sr_decompress(&decompressor, NULL, sr_buf_bytes(&frame), chunk_size(blob, number), chunk,
                         err);
}

bool sr_blob_set_digest(struct sr_blob *blob, struct sr_bytes summaries)
{
    SR_AUTO_PTR(sr_gcm_free) struct sr_gcm *gcm = cipher_of(blob);
    SR_AUTO(sr_buf_wipe) struct sr_buf hashes = {0};
    struct sr_reader reader = sr_reader_of(summaries.data, summaries.size);
    for (uint32_t i = 0; i < sr_blob_chunk_count(blob); i++) {
        uint8_t summary[SR_DIGEST_BYTES + 4];
        if (!decrypt_part(gcm, SR_BLOB_SUMMARIES, i, sr_read_bytes(&reader, SR_BLOB_SUMMARY_BYTES),
                          summary) ||
            sr_get_u32(summary + SR_DIGEST_BYTES) != chunk_size(blob, i)) {
            return false;
        }
        sr_buf_append(&hashes, summary, SR_DIGEST_BYTES);
    }
    return sr_digest_of(sr_buf_bytes(&hashes), blob->digest);
}
