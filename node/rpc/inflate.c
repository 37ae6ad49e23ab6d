/* SPDX-License-Identifier: Apache-2.0
 *
 * Decompresses incrementally and stops one byte past the limit, so a decompression bomb is cheap.
 */
#include "node/rpc/inflate.h"

#define ZLIB_CONST /* declares the input const */
#include <zlib.h>

#include "base/check.h"

/* A window of 32 KiB, and the header of either zlib or gzip. */
#define WINDOW_BITS (15 + 32)
#define STEP_BYTES  ((size_t)64 * 1024)

bool grpc_is_compression(struct sr_bytes encoding)
{
    return sr_bytes_equal(encoding, sr_bytes_of("gzip")) ||
           sr_bytes_equal(encoding, sr_bytes_of("deflate"));
}

/* Inflates to the end, or to one byte past @size_max. Returns the last result of zlib. */
static int inflate_all(z_stream *stream, struct sr_buf *out, size_t size_max)
{
    size_t begin = out->size;
    int result = Z_OK;
    while (result == Z_OK && out->size - begin <= size_max) {
        size_t left = size_max + 1 - (out->size - begin);
        size_t step = left < STEP_BYTES ? left : STEP_BYTES;
        stream->next_out = sr_buf_extend(out, step);
        stream->avail_out = (uInt)step;
        result = inflate(stream, Z_NO_FLUSH);
        out->size -= stream->avail_out;
    }
    return result;
}

int grpc_inflate(struct sr_bytes packed, struct sr_buf *out, size_t size_max, struct sr_err *err)
{
    sr_check(packed.size <= UINT32_MAX);
    z_stream stream = {.next_in = packed.data, .avail_in = (uInt)packed.size};
    if (inflateInit2(&stream, WINDOW_BITS) != Z_OK) {
        return sr_err_set(err, SR_LIMIT, "failed to decompress: out of memory");
    }
    size_t begin = out->size;
    int result = inflate_all(&stream, out, size_max);
    /* Bytes after the end could be a second member of a gzip file, which would be silently lost. */
    bool is_complete = result == Z_STREAM_END && stream.avail_in == 0;
    inflateEnd(&stream);
    if (out->size - begin > size_max) {
        return sr_err_set(err, SR_LIMIT, "larger than max (%zu)", size_max);
    }
    return is_complete ? SR_OK : sr_err_set(err, SR_INVALID, "invalid compressed data");
}
