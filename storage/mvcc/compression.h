/* SPDX-License-Identifier: Apache-2.0
 *
 * Compresses and decompresses single values (decision 0103). A compressed value is exactly one zstd
 * frame (RFC 8878) with its content size and checksum, and the ID of its dictionary if it has one
 * (decision 0172). Only the version's header, not these bytes, marks a value as compressed, because
 * a client's own value may be a zstd frame. The checksum makes all builds of libzstd that accept a
 * frame agree on its content.
 *
 * The node that receives a put compresses the value once, before it enters the Raft log. All
 * members store those bytes, so their states do not depend on their versions of libzstd. A
 * typical record is too small to compress by itself; a dictionary, trained on sample records,
 * supplies what such records have in common.
 *
 * A blob is a large value that is stored in chunks. Its record holds a descriptor, followed by the
 * key that encrypts the chunks. That record is marked as compressed too. It decompresses to the
 * descriptor alone, so that no read reveals the key (decision 0175).
 *
 * The zero value of a compressor or decompressor is ready for use, by one thread at a time.
 */
#ifndef SR_STORAGE_MVCC_COMPRESSION_H
#define SR_STORAGE_MVCC_COMPRESSION_H

#include "base/buf.h"
#include "base/err.h"

/* ---- Dictionaries: any thread ---- */

struct sr_dictionary {
    uint32_t id;
    struct sr_bytes content; /* borrowed */
    /* zstd's tables, which take less than 1 MiB. The first thread that needs one builds it, so the
     * pointers are atomic, and the functions below take no const dictionary. Keeping the tables
     * avoids parsing the dictionary for each value. */
    _Atomic(struct ZSTD_CDict_s *) for_compression;
    _Atomic(struct ZSTD_DDict_s *) for_decompression;
};

/* A frame names its dictionary by ID, and cannot be read without it. The cluster therefore keeps
 * every dictionary that a policy has ever named, and decompression gets all of them. */
struct sr_dictionaries {
    size_t count;
    struct sr_dictionary list[];
};

/* Returns @count dictionaries, whose IDs and contents the caller sets. The contents must outlive
 * the list, because the tables are built from them later. */
struct sr_dictionaries *sr_dictionaries_new(size_t count);
void sr_dictionaries_free(struct sr_dictionaries *dictionaries); /* accepts NULL */

/* Returns the ID in the header of @content, or 0 if it has none or exceeds SR_DICTIONARY_BYTES_MAX.
 * Such a dictionary must be rejected, because ID 0 in a frame means no dictionary. All versions of
 * libzstd agree on this. Apply may therefore depend on it, but not on sr_dictionary_is_usable. */
uint32_t sr_dictionary_id(struct sr_bytes content);
/* Whether @content has an ID, and this libzstd can both compress and decompress with it. The node
 * that receives a new dictionary checks this before proposing it. */
bool sr_dictionary_is_usable(struct sr_bytes content);
/* Appends a dictionary of at most @bytes_max to @out. @samples is the concatenation of @count
 * values with the @sizes. Takes seconds. SR_INVALID: the samples do not suffice. */
int sr_dictionary_train(const void *samples, const size_t *sizes, unsigned count, size_t bytes_max,
                        struct sr_buf *out, struct sr_err *err);

/* ---- Values ---- */

/* Keeps zstd's working memory between calls, so that it is not allocated for each value. */
struct sr_compressor {
    struct ZSTD_CCtx_s *context; /* less than 2 MiB, allocated at the first use */
};

/* Compresses @value into the @capacity bytes at @out. Returns the size of the frame, or 0 if it
 * does not fit or memory is exhausted. @dictionary may be NULL. Callers pass less capacity than the
 * value has, and store it uncompressed after a 0, because a small saving is not worth a
 * decompression in every read. */
size_t sr_compress(struct sr_compressor *compressor, struct sr_dictionary *dictionary,
                   struct sr_bytes value, uint8_t *out, size_t capacity);
void sr_compressor_close(struct sr_compressor *compressor);

struct sr_decompressor {
    struct ZSTD_DCtx_s *context; /* about 100 KiB, allocated at the first use */
};

/* Appends the content of @frame to @out. SR_KEY, as for a value that its subject's key does not
 * decrypt: @frame is not such a frame of exactly @plain_size bytes, or its dictionary is missing,
 * and @out is unchanged. No more than @plain_size bytes are ever produced. That bounds the memory
 * that a crafted frame can take. The error is not SR_CORRUPT, which would fail the store on every
 * member, as all have the same bytes. @dictionaries may be NULL. */
int sr_decompress(struct sr_decompressor *decompressor, struct sr_dictionaries *dictionaries,
                  struct sr_bytes frame, size_t plain_size, struct sr_buf *out, struct sr_err *err);
void sr_decompressor_close(struct sr_decompressor *decompressor);

#endif
