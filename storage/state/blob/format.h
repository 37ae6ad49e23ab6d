/* SPDX-License-Identifier: Apache-2.0
 *
 * A blob is a value that is too large for one command. A client uploads it in chunks, and then
 * publishes it as a record, for which ordinary reads return a short descriptor. The chunks are
 * versions of internal keys, which clients do not see, so snapshots and backups copy them like any
 * other version.
 *
 * This file defines how blobs are stored (decision 0175). Each blob has its own key, which is
 * stored only in the values of its records, after the descriptor. The rest is under internal keys.
 * Each is SR_INTERNAL_PREFIX, a letter, the blob's ID, the letter of the part, and two numbers. The
 * ID and the numbers have 32, 16, and 8 hexadecimal digits:
 *
 *    u ID u 0 0          the upload (upload.h). Each new chunk rewrites it, so its version counts
 *                        them
 *    b ID a REVISION SUB a reference: the key of the record that was put at this position
 *    b ID c NUMBER 0     a chunk: nonce, AES-256-GCM of the data or of a smaller zstd frame, tag
 *    b ID s GROUP 0      the summaries of a group of chunks, with zeros for a missing one
 *    b ID w 0 0          the owner: the identity whose share has paid for the chunks
 *
 * A summary is a chunk's SHA-256 and size, encrypted likewise. The same data for the same chunk
 * gives the same summary, so apply recognizes a repeated write without the key. Publishing verifies
 * the upload from the summaries, without reading the chunks. Thread-safe.
 *
 * Because only its records have the blob's key, erasing the person to whom they belong makes the
 * chunks unreadable, and a copy writes only a record and a reference. Chunks are kept while a
 * reference or the upload exists.
 */
#ifndef SR_STORAGE_STATE_BLOB_FORMAT_H
#define SR_STORAGE_STATE_BLOB_FORMAT_H

#include "proto/blob.h"
#include "proto/limits.h"
#include "storage/encryption/evp.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/mvcc.h"

/* Uploads have a prefix of their own, so that the frequent search for expired ones need not pass
 * the keys of all blobs. */
#define SR_BLOB_UPLOADS       SR_INTERNAL_PREFIX "u"
#define SR_BLOB_PARTS         SR_INTERNAL_PREFIX "b"
#define SR_BLOB_ID_BYTES      16
#define SR_BLOB_SUMMARY_BYTES ((size_t)SR_GCM_NONCE_BYTES + SR_DIGEST_BYTES + 4 + SR_GCM_TAG_BYTES)
/* Publishing reads one key for each group of summaries, and each new chunk rewrites its group. A
 * smaller group would thus make publishing slower, and a larger one would make each chunk write
 * more. */
#define SR_BLOB_GROUP_CHUNKS 128
/* The sizes of a record's stored value, and of the key, digest, and size after its descriptor. The
 * descriptor has at most 122 bytes besides the media type, with a size of 20 digits and the NUL
 * that formatting adds, and the trailer has 72. */
#define SR_BLOB_VALUE_BYTES_MAX (200 + SR_MEDIA_TYPE_BYTES_MAX)
#define SR_BLOB_TRAILER_BYTES   (SR_GCM_KEY_BYTES + SR_DIGEST_BYTES + 8)

/* Contains a secret: declare it with SR_AUTO(sr_blob_wipe). */
struct sr_blob {
    uint8_t key[SR_GCM_KEY_BYTES];
    /* The start of the key's SHA-256. It names the blob in commands and internal keys, which must
     * not reveal the key. */
    uint8_t id[SR_BLOB_ID_BYTES];
    /* The SHA-256 of the chunks' hashes, so that the summaries suffice to compute it. */
    uint8_t digest[SR_DIGEST_BYTES];
    uint64_t size;
    char media_type[SR_MEDIA_TYPE_BYTES_MAX + 1]; /* "": none */
};
void sr_blob_wipe(struct sr_blob *blob);

/* Sets blob->id from blob->key. */
void sr_blob_set_id(struct sr_blob *blob);
/* Sets blob->media_type. False: @text is neither empty nor a media type (RFC 9110, 8.3.1) of at
 * most SR_MEDIA_TYPE_BYTES_MAX printable ASCII characters. Its parameters are not parsed. */
bool sr_blob_set_media_type(struct sr_blob *blob, struct sr_bytes text);
/* Writes the stored value of a record of @blob, and returns its size. @out then contains the blob's
 * key, and must be wiped. The trailer repeats the descriptor's digest and size, so that unpacking
 * parses no numbers. */
size_t sr_blob_pack(const struct sr_blob *blob, uint8_t out[SR_BLOB_VALUE_BYTES_MAX]);
/* Reads a value that sr_blob_pack has written. Returns false if it is shorter than the trailer,
 * does not begin like a descriptor, or has too many chunks or an invalid media type. The rest is
 * not verified. */
bool sr_blob_unpack(struct sr_bytes value, struct sr_blob *ret);

/* ---- Internal keys ---- */

/* The letters are stored in the keys. Garbage collection relies on their order: it must see a
 * blob's references before its data, and must delete the owner after the data. */
enum sr_blob_part {
    SR_BLOB_REFERENCE = 'a',
    SR_BLOB_CHUNK = 'c',
    SR_BLOB_SUMMARIES = 's',
    SR_BLOB_UPLOAD = 'u',
    SR_BLOB_OWNER = 'w'
};

struct sr_blob_name {
    uint8_t id[SR_BLOB_ID_BYTES];
    enum sr_blob_part part;
    uint64_t number; /* or the revision, or the group */
    char text[80];   /* the key, which has 68 bytes, and a NUL; the rest is spare */
};

/* Returns the internal key of a part. @sub distinguishes the references of one revision, and is
 * otherwise 0. The numbers have a fixed width, so that the keys sort in numeric order. */
struct sr_blob_name sr_blob_name(const uint8_t id[SR_BLOB_ID_BYTES], enum sr_blob_part part,
                                 uint64_t number, uint32_t sub);
/* The inverse of sr_blob_name. Returns false if @key does not have that form. Garbage collection
 * needs it because it finds the parts by scanning their keys. */
bool sr_blob_name_parse(struct sr_bytes key, struct sr_blob_name *ret);

/* ---- Chunks ---- */

/* Appends the chunk for @data to @out. Without @compressor, it is not compressed. @number is
 * authenticated with the chunk and its summary, so that neither can be moved to another position.
 * @data must not be empty, because decryption treats an empty chunk as missing. The chunk gets a
 * random nonce, because a retry may be compressed differently, so only @ret_summary is
 * repeatable. */
void sr_blob_encrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_bytes data,
                           struct sr_compressor *compressor, struct sr_buf *out,
                           uint8_t ret_summary[SR_BLOB_SUMMARY_BYTES]);
/* Replaces @chunk with its data. blob->size must be set, because a compressed chunk is recognized
 * by being smaller than expected. SR_KEY: it is not the authentic chunk @number, or cannot be
 * decompressed. It is decrypted in place, so its contents are unusable after an error. */
int sr_blob_decrypt_chunk(const struct sr_blob *blob, uint32_t number, struct sr_buf *chunk,
                          struct sr_err *err);
/* Sets blob->digest from the @summaries of all chunks. False: one is missing or not authentic, or
 * their sizes do not match blob->size. Every chunk but the last must be full, because reads compute
 * its size from its number. Surplus summaries are ignored, so the caller must check the count of
 * chunks. */
bool sr_blob_set_digest(struct sr_blob *blob, struct sr_bytes summaries);

/* Rounds up without adding to the size, which may be unchecked input, and could overflow. */
static inline uint64_t sr_blob_chunk_count(const struct sr_blob *blob)
{
    return blob->size / SR_BLOB_CHUNK_BYTES + (blob->size % SR_BLOB_CHUNK_BYTES != 0);
}

#endif
