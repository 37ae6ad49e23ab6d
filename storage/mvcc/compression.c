/* SPDX-License-Identifier: Apache-2.0
 *
 * Compresses and decompresses single values with libzstd.
 */
#include "storage/mvcc/compression.h"

#include <zstd.h>

#include "base/check.h"

#define LEVEL 1

/* In the frame header descriptor, which follows the magic number (RFC 8878, 3.1.1.1.1). */
#define CHECKSUM_FLAG 0x04

size_t sr_compress(struct sr_compressor *compressor, struct sr_bytes value, uint8_t *out,
                   size_t capacity)
{
    ZSTD_CCtx *context = compressor->context;
    if (context == NULL) {
        context = compressor->context = ZSTD_createCCtx();
        sr_check(context != NULL &&
                 !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, LEVEL)) &&
                 !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)));
    }
    size_t size = ZSTD_compress2(context, out, capacity, value.data, value.size);
    return ZSTD_isError(size) ? 0 : size;
}

void sr_compressor_close(struct sr_compressor *compressor)
{
    (void)ZSTD_freeCCtx(compressor->context);
    compressor->context = NULL;
}

/* Rejects what only some builds of libzstd accept, such as legacy frames. The checksum makes all
 * builds that accept a frame agree on its content. */
static bool is_single_frame(struct sr_bytes frame, size_t plain_size)
{
    return frame.size > 4 && __builtin_bswap32(sr_get_u32(frame.data)) == ZSTD_MAGICNUMBER &&
           (frame.data[4] & CHECKSUM_FLAG) != 0 &&
           ZSTD_getFrameContentSize(frame.data, frame.size) == plain_size &&
           ZSTD_findFrameCompressedSize(frame.data, frame.size) == frame.size;
}

int sr_decompress(struct sr_decompressor *decompressor, struct sr_bytes frame, size_t plain_size,
                  struct sr_buf *out, struct sr_err *err)
{
    if (decompressor->context == NULL) {
        /* Decompression in one call allocates nothing more, so memory cannot affect its result. */
        decompressor->context = ZSTD_createDCtx();
        sr_check(decompressor->context != NULL);
    }
    size_t before = out->size;
    if (is_single_frame(frame, plain_size) &&
        ZSTD_decompressDCtx(decompressor->context, sr_buf_extend(out, plain_size), plain_size,
                            frame.data, frame.size) == plain_size) {
        return SR_OK;
    }
    out->size = before;
    return sr_err_set(err, SR_KEY, "failed to decompress a value: invalid frame");
}

void sr_decompressor_close(struct sr_decompressor *decompressor)
{
    (void)ZSTD_freeDCtx(decompressor->context);
    decompressor->context = NULL;
}
