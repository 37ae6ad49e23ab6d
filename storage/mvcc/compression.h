/* SPDX-License-Identifier: Apache-2.0
 *
 * Compresses and decompresses single values (decision 0103). A compressed value is exactly one zstd
 * frame (RFC 8878) with its content size and checksum, and without a dictionary. Only the
 * version's header, not these bytes, marks a value as compressed.
 *
 * The zero value of both structs is ready for use. One thread at a time.
 */
#ifndef SR_STORAGE_MVCC_COMPRESSION_H
#define SR_STORAGE_MVCC_COMPRESSION_H

#include "base/buf.h"
#include "base/err.h"

struct sr_compressor {
    struct ZSTD_CCtx_s *context; /* less than 1 MiB, allocated at the first use */
};

/* Compresses @value into the @capacity bytes at @out. Returns the size of the frame, or 0 if it
 * does not fit or memory is exhausted. */
size_t sr_compress(struct sr_compressor *compressor, struct sr_bytes value, uint8_t *out,
                   size_t capacity);
void sr_compressor_close(struct sr_compressor *compressor);

struct sr_decompressor {
    struct ZSTD_DCtx_s *context; /* about 100 KiB, allocated at the first use */
};

/* Appends the content of @frame to @out. SR_KEY, as for a value that its subject's key does not
 * decrypt: @frame is not such a frame of exactly @plain_size bytes, and @out is unchanged. No more
 * than @plain_size bytes are ever produced. */
int sr_decompress(struct sr_decompressor *decompressor, struct sr_bytes frame, size_t plain_size,
                  struct sr_buf *out, struct sr_err *err);
void sr_decompressor_close(struct sr_decompressor *decompressor);

#endif
