/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an archive back into chunks.
 *
 *   source ──get──► block ──decrypt──► zstd ──pull──► size, chunk ──check──► caller
 *
 * The reader reads one chunk ahead, so it returns the last chunk only after verifying everything
 * that follows: the content hash, and the end of the last frame, the block, and the source.
 */
#include <string.h>
#include <zstd.h>

#include "base/alloc.h"
#include "base/secret.h"
#include "storage/backup/archive_check.h"
#include "storage/backup/archive_format.h"

#define BLOCK_CAPACITY (SR_ARCHIVE_PREFIX_BYTES + SR_ARCHIVE_BLOCK_BYTES + SR_AEAD_TAG_BYTES)

struct sr_archive_reader {
    const struct sr_archive_source *source;
    struct sr_archive_header header;
    struct sr_archive_cipher cipher;
    struct sr_archive_check check;
    ZSTD_DCtx *zstd;
    uint8_t *block;
    size_t block_used; /* at most this much of it was used, and has to be wiped */
    ZSTD_inBuffer in;  /* the rest of the block */
    bool last_block;
    bool frame_ended;
    uint64_t frame_bytes; /* how much of the current frame zstd has consumed */
    uint32_t next_size;   /* size of the next chunk; 0: there is none */
    bool failed;
    uint8_t *chunk;
    size_t chunk_used; /* likewise */
    uint64_t bytes;
};

/* ---- Source ---- */

/* Read @size bytes, or fewer at the end. */
static int get(struct sr_archive_reader *reader, uint8_t *out, size_t size, size_t *ret_size,
               struct sr_err *err)
{
    size_t filled = 0;
    size_t got = 1;

    while (filled < size && got > 0) {
        got = 0;
        SR_TRY(reader->source->get(reader->source->arg, out + filled, size - filled, &got, err));
        filled += got;
    }
    reader->bytes += filled;
    *ret_size = filled;
    return SR_OK;
}

static int truncated(struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "it is truncated");
}

static int get_all(struct sr_archive_reader *reader, uint8_t *out, size_t size, struct sr_err *err)
{
    size_t got = 0;
    SR_TRY(get(reader, out, size, &got, err));
    return got < size ? truncated(err) : SR_OK;
}

/* ---- Open ---- */

static int read_header(struct sr_archive_reader *reader, struct sr_buf *packed, struct sr_err *err)
{
    uint32_t wrapped_size = 0;
    SR_TRY(get_all(reader, sr_buf_extend(packed, SR_ARCHIVE_HEADER_BYTES), SR_ARCHIVE_HEADER_BYTES,
                   err));
    SR_TRY(sr_archive_header_unpack(packed->data, &reader->header, &wrapped_size, err));
    return get_all(reader, sr_buf_extend(packed, wrapped_size), wrapped_size, err);
}

static int init_cipher(struct sr_archive_reader *reader, const struct sr_archive_keys *keys,
                       const struct sr_buf *packed, struct sr_err *err)
{
    struct sr_bytes context = {packed->data, SR_ARCHIVE_CONTEXT_BYTES};
    struct sr_bytes wrapped = {packed->data + SR_ARCHIVE_HEADER_BYTES,
                               packed->size - SR_ARCHIVE_HEADER_BYTES};
    uint8_t *archive_key = sr_secret_alloc(SR_KEY_BYTES);
    SR_AUTO_SECRET_FREE(archive_key, SR_KEY_BYTES);
    SR_TRY(keys->unwrap(keys->arg, wrapped, context, archive_key, err));
    return sr_archive_cipher_init(&reader->cipher, archive_key, sr_buf_bytes(packed), err);
}

static int open_zstd(struct sr_archive_reader *reader, struct sr_err *err)
{
    reader->zstd = ZSTD_createDCtx();
    if (reader->zstd == NULL || ZSTD_isError(ZSTD_DCtx_setParameter(
                                    reader->zstd, ZSTD_d_windowLogMax, SR_ARCHIVE_WINDOW_LOG))) {
        return sr_err_set(err, SR_INTERNAL, "failed to initialize zstd");
    }
    reader->block = sr_alloc(BLOCK_CAPACITY);
    reader->chunk = sr_alloc(SR_SNAPSHOT_CHUNK_BYTES_MAX);
    return SR_OK;
}

int sr_archive_reader_open(const struct sr_archive_source *source,
                           const struct sr_archive_keys *keys, struct sr_archive_reader **ret,
                           struct sr_err *err)
{
    SR_AUTO_PTR(sr_archive_reader_close)
    struct sr_archive_reader *reader = sr_zalloc(sizeof(*reader));
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};

    reader->source = source;
    SR_TRY_PREFIX(read_header(reader, &packed, err), err, "read an archive");
    SR_TRY_PREFIX(init_cipher(reader, keys, &packed, err), err, "read an archive");
    SR_TRY_PREFIX(open_zstd(reader, err), err, "read an archive");
    sr_archive_check_begin(&reader->check, &reader->header);
    *ret = SR_TAKE(reader);
    return SR_OK;
}

void sr_archive_reader_close(struct sr_archive_reader *reader)
{
    if (reader == NULL) {
        return;
    }
    if (reader->block != NULL) {
        sr_secret_wipe(reader->block, reader->block_used);
    }
    if (reader->chunk != NULL) {
        sr_secret_wipe(reader->chunk, reader->chunk_used);
    }
    ZSTD_freeDCtx(reader->zstd);
    sr_archive_cipher_close(&reader->cipher);
    sr_free(reader->block);
    sr_free(reader->chunk);
    sr_free(reader);
}

const struct sr_archive_header *sr_archive_reader_header(const struct sr_archive_reader *reader)
{
    return &reader->header;
}

void sr_archive_reader_info(const struct sr_archive_reader *reader, struct sr_archive_info *ret)
{
    *ret = reader->check.info;
    ret->bytes = reader->bytes;
}

/* ---- Blocks ---- */

static void update_high_water(size_t *used, size_t size)
{
    *used = size > *used ? size : *used;
}

/* All blocks but the last are full. */
static int read_block(struct sr_archive_reader *reader, struct sr_err *err)
{
    uint8_t *bytes = reader->block + SR_ARCHIVE_PREFIX_BYTES;
    uint32_t word;
    size_t size;
    SR_TRY(get_all(reader, reader->block, SR_ARCHIVE_PREFIX_BYTES, err));
    word = sr_get_u32(reader->block);
    size = word & ~SR_ARCHIVE_LAST;
    reader->last_block = (word & SR_ARCHIVE_LAST) != 0;
    if (size == 0 || size > SR_ARCHIVE_BLOCK_BYTES ||
        (!reader->last_block && size != SR_ARCHIVE_BLOCK_BYTES)) {
        return sr_err_set(err, SR_CORRUPT, "it has %zu bytes", size);
    }
    update_high_water(&reader->block_used, SR_ARCHIVE_PREFIX_BYTES + size + SR_AEAD_TAG_BYTES);
    SR_TRY(get_all(reader, bytes, size + SR_AEAD_TAG_BYTES, err));
    SR_TRY(sr_archive_block_decrypt(&reader->cipher, reader->block, err));
    reader->in = (ZSTD_inBuffer){bytes, size, 0};
    return SR_OK;
}

/* The library also reads formats from before the standard. Their decoders are old and little
 * tested, and ignore the limit of the window. So accept the standard format only. The magic
 * number of a frame can span two blocks, so this checks the part of it that zstd would get next. */
static int check_frame(const struct sr_archive_reader *reader, struct sr_err *err)
{
    static const uint8_t magic[] = {0x28, 0xb5, 0x2f, 0xfd}; /* RFC 8878, 3.1.1 */
    const uint8_t *input = reader->in.src;
    size_t at = reader->in.pos;

    for (uint64_t i = reader->frame_bytes; i < sizeof(magic) && at < reader->in.size; i++, at++) {
        if (input[at] != magic[i]) {
            return sr_err_set(err, SR_CORRUPT, "block %llu: a zstd frame was expected",
                              (unsigned long long)reader->cipher.block - 1);
        }
    }
    return SR_OK;
}

static int next_block(struct sr_archive_reader *reader, struct sr_err *err)
{
    uint64_t number = reader->cipher.block;

    if (reader->last_block) {
        return sr_err_set(err, SR_CORRUPT, "its stream ends early");
    }
    SR_TRY_PREFIX(read_block(reader, err), err, "block %llu", (unsigned long long)number);
    return SR_OK;
}

/* ---- The stream ---- */

/* Decompress up to @size bytes. *ret_size: how many there were; 0: the frame has ended. */
/* zstd writes there. NOLINTNEXTLINE(readability-non-const-parameter) */
static int pull_some(struct sr_archive_reader *reader, uint8_t *out, size_t size, size_t *ret_size,
                     struct sr_err *err)
{
    ZSTD_outBuffer to = {out, size, 0};

    while (to.pos == 0 && !reader->frame_ended) {
        size_t before = reader->in.pos;
        SR_TRY(check_frame(reader, err));
        size_t left = ZSTD_decompressStream(reader->zstd, &to, &reader->in);
        if (ZSTD_isError(left)) {
            return sr_err_set(err, SR_CORRUPT, "zstd: %s", ZSTD_getErrorName(left));
        }
        reader->frame_bytes += reader->in.pos - before;
        reader->frame_ended = left == 0;
        if (left > 0 && to.pos == 0 && reader->in.pos == before) {
            SR_TRY(next_block(reader, err));
        }
    }
    *ret_size = to.pos;
    return SR_OK;
}

static int pull(struct sr_archive_reader *reader, uint8_t *out, size_t size, struct sr_err *err)
{
    size_t filled = 0;

    while (filled < size) {
        size_t got = 0;
        SR_TRY(pull_some(reader, out + filled, size - filled, &got, err));
        /* Another frame must follow. If the input has ended instead, next_block fails. */
        if (got == 0) {
            reader->frame_ended = false;
            reader->frame_bytes = 0;
        }
        filled += got;
    }
    return SR_OK;
}

static int pull_size(struct sr_archive_reader *reader, struct sr_err *err)
{
    uint8_t bytes[4];
    SR_TRY(pull(reader, bytes, sizeof(bytes), err));
    reader->next_size = sr_get_u32(bytes);
    if (reader->next_size > SR_SNAPSHOT_CHUNK_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "oversized chunk of %u bytes",
                          (unsigned)reader->next_size);
    }
    return SR_OK;
}

/* Checks that there is no trailing data in the frame, the block, or the source. */
static int check_no_trailing_data(struct sr_archive_reader *reader, struct sr_err *err)
{
    uint8_t more;
    size_t got = 0;
    SR_TRY(pull_some(reader, &more, 1, &got, err));

    if (got == 0 && reader->in.pos == reader->in.size && reader->last_block) {
        SR_TRY(get(reader, &more, 1, &got, err));
    } else {
        got = 1;
    }
    if (got > 0) {
        return sr_err_set(err, SR_CORRUPT, "trailing data after its end");
    }
    return SR_OK;
}

static int read_end(struct sr_archive_reader *reader, struct sr_err *err)
{
    uint8_t content[SR_SNAPSHOT_HASH_BYTES];
    SR_TRY(pull(reader, content, sizeof(content), err));

    if (memcmp(content, reader->check.info.content, sizeof(content)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "content hash mismatch");
    }
    if (!reader->check.ended) {
        return sr_err_set(err, SR_CORRUPT, "its trailer is missing");
    }
    SR_TRY(check_no_trailing_data(reader, err));
    return sr_archive_key_hashes(&reader->cipher, &reader->check.info, err);
}

static int next(struct sr_archive_reader *reader, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    struct sr_archive_info *info = &reader->check.info;
    size_t size;
    if (info->chunks == 0) {
        SR_TRY(pull_size(reader, err));
    }

    size = reader->next_size;
    if (size == 0) {
        return sr_err_set(err, SR_CORRUPT, "it is empty");
    }
    update_high_water(&reader->chunk_used, size);
    SR_TRY(pull(reader, reader->chunk, size, err));
    SR_TRY(sr_archive_check_chunk(&reader->check, (struct sr_bytes){reader->chunk, size}, err));
    SR_TRY(pull_size(reader, err));
    if (reader->next_size == 0) {
        SR_TRY(read_end(reader, err));
    }
    ret->number = info->chunks - 1;
    ret->data = (struct sr_bytes){reader->chunk, size};
    ret->last = reader->next_size == 0;
    memcpy(ret->content, info->content, sizeof(ret->content));
    return SR_OK;
}

int sr_archive_reader_next(struct sr_archive_reader *reader, struct sr_snapshot_chunk *ret,
                           struct sr_err *err)
{
    int status;

    if (reader->failed) {
        return sr_err_set(err, SR_CLOSED, "read an archive: an earlier read failed");
    }
    if (reader->check.info.chunks > 0 && reader->next_size == 0) {
        return SR_NOT_FOUND;
    }
    status = next(reader, ret, err);
    reader->failed = status != SR_OK;
    SR_TRY_PREFIX(status, err, "read an archive");
    return SR_OK;
}

int sr_archive_verify(const struct sr_archive_source *source, const struct sr_archive_keys *keys,
                      struct sr_archive_info *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_archive_reader_close) struct sr_archive_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    SR_TRY(sr_archive_reader_open(source, keys, &reader, err));

    while (!chunk.last) {
        SR_TRY(sr_archive_reader_next(reader, &chunk, err));
    }
    sr_archive_reader_info(reader, ret);
    return SR_OK;
}
