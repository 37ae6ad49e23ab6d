/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and encrypts the parts of blobs. A blob is a value that is too large for one command, and
 * is stored in chunks under internal keys (format.h has the layout).
 *
 * Each blob has its own encryption key, which is stored only in the value of its record. So a move
 * rewrites no chunk, and erasing the person to whom the record belongs makes the chunks unreadable
 * too (decision 0175). Each chunk has a summary, which is its encrypted hash and size. With those,
 * a node verifies an upload and computes its digest without reading the chunks.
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
/* Precedes the media type, which is the rest of a descriptor. */
#define TYPE_LABEL " type="

SR_DEFINE_AUTO_PTR(sr_gcm_free, struct sr_gcm *);

void sr_blob_wipe(struct sr_blob *blob)
{
    sr_secret_wipe(blob, sizeof(*blob));
}

/* The ID appears in commands and internal keys. As a hash, it does not reveal the blob's key, and
 * need not be stored with it. */
void sr_blob_set_id(struct sr_blob *blob)
{
    uint8_t hash[SR_DIGEST_BYTES];
    sr_check(sr_digest_of((struct sr_bytes){blob->key, sizeof(blob->key)}, hash));
    memcpy(blob->id, hash, sizeof(blob->id));
}

/* Advances *@text past a name of RFC 6838, section 4.2. False: there is none. */
static bool skip_name(const char **text)
{
    size_t size =
        strspn(*text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$&-^_.+");
    *text += size;
    return size > 0;
}

bool sr_blob_set_media_type(struct sr_blob *blob, struct sr_bytes text)
{
    if (text.size > SR_MEDIA_TYPE_BYTES_MAX) {
        return false;
    }
    /* The text becomes an HTTP header. A line break in it would start another one. */
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') {
            return false;
        }
        blob->media_type[i] = (char)text.data[i];
    }
    blob->media_type[text.size] = 0;
    if (text.size == 0) {
        return true;
    }
    const char *at = blob->media_type;
    if (!skip_name(&at) || *at++ != '/' || !skip_name(&at)) {
        return false;
    }
    /* HTTP/2 clients reject a header that ends with a space. */
    return *at == 0 || (at[strspn(at, " ")] == ';' && text.data[text.size - 1] != ' ');
}

/* The value is a descriptor in text, which ordinary reads return, and a binary trailer, which they
 * omit. The trailer repeats the digest and the size, so unpacking parses no numbers. */
size_t sr_blob_pack(const struct sr_blob *blob, uint8_t out[SR_BLOB_VALUE_BYTES_MAX])
{
    char digest[2 * SR_DIGEST_BYTES + 1];
    size_t size = (size_t)snprintf((char *)out, SR_BLOB_VALUE_BYTES_MAX - SR_BLOB_TRAILER_BYTES,
                                   SR_BLOB_DESCRIPTOR "%" PRIu64 " digest=%s%s%s", blob->size,
                                   sr_hex(blob->digest, SR_DIGEST_BYTES, digest),
                                   blob->media_type[0] != 0 ? TYPE_LABEL : "", blob->media_type);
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
    sr_blob_set_id(ret);
    const uint8_t *label =
        memmem(value.data, (size_t)(trailer - value.data), TYPE_LABEL, strlen(TYPE_LABEL));
    const uint8_t *type = label != NULL ? label + strlen(TYPE_LABEL) : trailer;
    if (!sr_blob_set_media_type(ret, (struct sr_bytes){type, (size_t)(trailer - type)})) {
        return false;
    }
    /* No larger blob can be published. The limit also keeps the numbers of chunks within the 32
     * bits that the functions below use. */
    return sr_blob_chunk_count(ret) <= SR_BLOB_CHUNKS_MAX;
}

/* ---- Internal keys ---- */

struct sr_blob_name sr_blob_name(const uint8_t id[SR_BLOB_ID_BYTES], enum sr_blob_part part,
                                 uint64_t number, uint32_t sub)
{
    struct sr_blob_name name = {.part = part, .number = number};
    char hex[2 * SR_BLOB_ID_BYTES + 1];
    memcpy(name.id, id, sizeof(name.id));
    /* Numbers of fixed width sort in numeric order. Uploads have their own prefix, so that the
     * search for expired ones need not pass all chunks. */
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
    /* Comparing with the encoded name also checks the prefix, and rejects any other spelling. */
    return sr_bytes_equal(key, sr_bytes_of(ret->text));
}

/* ---- Chunks ---- */

static struct sr_gcm *cipher_of(const struct sr_blob *blob)
{
    struct sr_gcm *gcm = sr_gcm_new();
    sr_gcm_set_key(gcm, blob->key);
    return gcm;
}

/* @out starts with the nonce, and gets the ciphertext and the tag after it. The kind and number of
 * the part are authenticated, so that one part cannot be substituted for another. */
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
    /* No part is empty. A missing one has the size 0, from which the size of the nonce must not be
     * subtracted. */
    return in.size > OVERHEAD_BYTES &&
           sr_gcm_decrypt(
               gcm, in.data, (struct sr_bytes){aad, sizeof(aad)},
               (struct sr_bytes){in.data + SR_GCM_NONCE_BYTES, in.size - SR_GCM_NONCE_BYTES}, out);
}

/* Returns the size before compression. @number must be below the count of chunks, or the
 * subtraction can wrap around. */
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
    /* The summary's nonce is derived from all that is encrypted or authenticated. A retry thus has
     * the same summary, which apply recognizes without the key, while different data never shares a
     * nonce. The ciphertext overwrites the derived bytes after the nonce. */
    sr_check(sr_hkdf((struct sr_bytes){blob->key, sizeof(blob->key)},
                     sr_bytes_of("strongroom blob nonce"),
                     (struct sr_bytes){summary, sizeof(summary)}, ret_summary, NULL) == SR_OK);
    encrypt_part(gcm, SR_BLOB_SUMMARIES, number, (struct sr_bytes){summary, SR_DIGEST_BYTES + 4},
                 ret_summary);

    uint8_t *chunk = sr_buf_extend(out, data.size + OVERHEAD_BYTES);
    /* The data is compressed into its final place, and encrypted there. Every read pays for
     * decompression, so a frame must save an eighth. A larger one does not fit, and the data is
     * then stored as it is. */
    uint8_t *frame = chunk + SR_GCM_NONCE_BYTES;
    size_t size =
        compressor != NULL ? sr_compress(compressor, NULL, data, frame, data.size / 8 * 7) : 0;
    if (size > 0) {
        out->size -= data.size - size;
        data = (struct sr_bytes){frame, size};
    }
    /* A retry can have other data, or be compressed differently. A nonce from the chunk's number
     * would then be used for two plaintexts, which breaks GCM. */
    sr_random_bytes(chunk, SR_GCM_NONCE_BYTES);
    encrypt_part(gcm, SR_BLOB_CHUNK, number, data, chunk);
}

int sr_blob_decrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_buf *chunk,
                          struct sr_err *err)
{
    SR_AUTO_PTR(sr_gcm_free) struct sr_gcm *gcm = cipher_of(blob);
    /* decrypt_part checks the size too, but a missing chunk may have no buffer in which to compute
     * the output's address. Decryption is in place, so @chunk is unusable after an error. */
    if (chunk->size <= OVERHEAD_BYTES ||
        !decrypt_part(gcm, SR_BLOB_CHUNK, number, sr_buf_bytes(chunk),
                      chunk->data + SR_GCM_NONCE_BYTES)) {
        /* With SR_KEY, the client learns that this one blob is lost. With SR_CORRUPT, the node
         * would report that its whole store has failed (api_fail_read). */
        return sr_err_set(err, SR_KEY, "chunk %" PRIu32 " of the blob is missing or corrupt",
                          number);
    }
    chunk->size -= SR_GCM_TAG_BYTES;
    sr_buf_consume(chunk, SR_GCM_NONCE_BYTES);
    /* No flag marks compression, because a frame is always smaller than its data. */
    if (chunk->size == chunk_size(blob, number)) {
        return SR_OK;
    }
    SR_AUTO(sr_decompressor_close) struct sr_decompressor decompressor = {0};
    /* The frame is moved out because @chunk receives the data. It is plaintext, so it is wiped. */
    SR_AUTO(sr_buf_wipe) struct sr_buf frame = SR_TAKE(*chunk);
    return sr_decompress(&decompressor, NULL, sr_buf_bytes(&frame), chunk_size(blob, number), chunk,
                         err);
}

/* The digest is the hash of the chunks' hashes. The summary of a missing chunk fails to decrypt.
 * Every chunk but the last must be full, because reads compute its size from its number. Summaries
 * beyond blob->size are not read. The caller detects surplus chunks by their count. */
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
