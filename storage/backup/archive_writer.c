/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes an archive: reads the store in chunks, compresses them, and encrypts the result in blocks.
 * Each chunk is first validated with the reader's rules, so no archive is stored that a restore
 * would reject.
 *
 * Values that are encrypted with their subjects' keys are incompressible.
 * zstd skips such data by itself, but not if it finds a match in the header of every record. So
 * chunks that consist mostly of such values get a level that only samples its input. A level is
 * fixed for a frame, so a change of level starts a new one (decision 0292).
 */
#include <string.h>
#include <time.h>
#include <zstd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "storage/backup/archive_check.h"
#include "storage/backup/archive_format.h"
#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental.h"
#include "storage/snapshot/pipeline.h"

#define LEVEL_DEFAULT 1 /* level 3 takes 2.5 times as long, and saves an eighth */
/* This level looks for a match only every 30 bytes, which still finds most repeated headers and
 * authors, and copies the rest. */
#define LEVEL_SAMPLING (-30)
/* It is used if this share of a chunk is incompressible, which bounds what it can lose. */
#define INCOMPRESSIBLE_PERCENT_MIN 80
/* A smaller chunk would not save the time that two more frames take. */
#define SAMPLED_CHUNK_BYTES_MIN ((size_t)64 * 1024)
/* If all views are taken, try again for half a minute. */
#define BUSY_PAUSE_MS  10
#define BUSY_TIMES_MAX 3000

struct writer {
    const struct sr_archive_sink *sink;
    struct sr_archive_cipher cipher;
    struct sr_archive_check check;
    ZSTD_CCtx *zstd;
    int level;       /* for compressible chunks */
    int frame_level; /* of the current frame */
    uint8_t *block;  /* word, SR_ARCHIVE_BLOCK_BYTES, tag */
    size_t filled;
    uint64_t bytes;
};

#define BLOCK_CAPACITY (SR_ARCHIVE_PREFIX_BYTES + SR_ARCHIVE_BLOCK_BYTES + SR_AEAD_TAG_BYTES)

/* ---- Setup and teardown ---- */

static int put_bytes(struct writer *writer, const void *data, size_t size, struct sr_err *err)
{
    writer->bytes += size;
    return writer->sink->put(writer->sink->arg, data, size, err);
}

static int make_header(const struct sr_archive_header *header, const struct sr_archive_keys *keys,
                       const uint8_t archive_key[SR_KEY_BYTES], struct sr_buf *out,
                       struct sr_err *err)
{
    uint8_t salt[SR_SALT_BYTES];
    SR_AUTO(sr_buf_close) struct sr_buf wrapped = {0};

    sr_random_bytes(salt, sizeof(salt));
    sr_archive_header_pack(header, salt, out);
    SR_TRY(keys->wrap(keys->arg, archive_key, sr_buf_bytes(out), &wrapped, err));
    if (wrapped.size > SR_ARCHIVE_WRAPPED_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "wrapped keys are too large: %zu bytes", wrapped.size);
    }
    sr_buf_append_u32(out, (uint32_t)wrapped.size);
    sr_buf_append(out, wrapped.data, wrapped.size);
    return SR_OK;
}

static int begin_archive(struct writer *writer, struct sr_archive_header *header,
                         const struct sr_archive_keys *keys, struct sr_err *err)
{
    uint8_t *archive_key = sr_secret_alloc(SR_KEY_BYTES);
    SR_AUTO_SECRET_FREE(archive_key, SR_KEY_BYTES);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};

    sr_random_bytes(archive_key, SR_KEY_BYTES);
    sr_random_bytes(header->id, sizeof(header->id));
    sr_archive_check_begin(&writer->check, header);
    SR_TRY(make_header(header, keys, archive_key, &packed, err));
    SR_TRY(sr_archive_cipher_init(&writer->cipher, archive_key, sr_buf_bytes(&packed), err));
    return put_bytes(writer, packed.data, packed.size, err);
}

static int writer_init(struct writer *writer, const struct sr_archive_options *options,
                       const struct sr_archive_sink *sink, struct sr_err *err)
{
    int level = options->level != 0 ? options->level : LEVEL_DEFAULT;

    *writer = (struct writer){
        .sink = sink, .zstd = ZSTD_createCCtx(), .level = level, .frame_level = level};
    if (writer->zstd == NULL ||
        ZSTD_isError(ZSTD_CCtx_setParameter(writer->zstd, ZSTD_c_compressionLevel, level)) ||
        ZSTD_isError(
            ZSTD_CCtx_setParameter(writer->zstd, ZSTD_c_windowLog, SR_ARCHIVE_WINDOW_LOG))) {
        return sr_err_set(err, SR_INTERNAL, "zstd does not support level %d", level);
    }
    writer->block = sr_alloc(BLOCK_CAPACITY);
    return SR_OK;
}

static void writer_close(struct writer *writer)
{
    ZSTD_freeCCtx(writer->zstd);
    if (writer->block != NULL) {
        sr_secret_wipe(writer->block, BLOCK_CAPACITY);
    }
    sr_free(writer->block);
    sr_archive_cipher_close(&writer->cipher);
}

/* ---- Blocks ---- */

static int put_block(struct writer *writer, bool last, struct sr_err *err)
{
    size_t size = writer->filled;
    int status = sr_archive_block_encrypt(&writer->cipher, writer->block, size, last, err);

    writer->filled = 0;
    SR_TRY(status);
    return put_bytes(writer, writer->block, SR_ARCHIVE_PREFIX_BYTES + size + SR_AEAD_TAG_BYTES,
                     err);
}

/* A full block is written as soon as more data follows. The end of a frame always follows, so the
 * last block is never empty. */
static int compress(struct writer *writer, const void *data, size_t size, ZSTD_EndDirective how,
                    struct sr_err *err)
{
    ZSTD_inBuffer in = {data, size, 0};
    size_t left;

    do {
        ZSTD_outBuffer out = {writer->block + SR_ARCHIVE_PREFIX_BYTES, SR_ARCHIVE_BLOCK_BYTES,
                              writer->filled};
        left = ZSTD_compressStream2(writer->zstd, &out, &in, how);
        if (ZSTD_isError(left)) {
            return sr_err_set(err, SR_INTERNAL, "zstd: %s", ZSTD_getErrorName(left));
        }
        writer->filled = out.pos;
        if (out.pos == out.size && (how == ZSTD_e_continue || left > 0)) {
            SR_TRY(put_block(writer, false, err));
        }
    } while (how == ZSTD_e_continue ? in.pos < in.size : left > 0);
    return SR_OK;
}

/* @chunk must have been validated. */
static bool is_mostly_incompressible(struct sr_bytes chunk)
{
    struct sr_reader reader = sr_reader_of(chunk.data, chunk.size);
    size_t bytes = 0;

    if (chunk.size < SAMPLED_CHUNK_BYTES_MIN || sr_read_u8(&reader) != SR_SNAPSHOT_VERSIONS) {
        return false;
    }
    while (sr_reader_left(&reader) > 0) {
        struct sr_snapshot_version version = {0};
        sr_check(sr_snapshot_version_read(&reader, &version, NULL) == SR_OK);
        if (version.version.encrypted) {
            bytes += version.value.size;
        }
    }
    return bytes * 100 >= chunk.size * INCOMPRESSIBLE_PERCENT_MIN;
}

static int use_level(struct writer *writer, int level, struct sr_err *err)
{
    if (level == writer->frame_level) {
        return SR_OK;
    }
    SR_TRY(compress(writer, "", 0, ZSTD_e_end, err));
    if (ZSTD_isError(ZSTD_CCtx_setParameter(writer->zstd, ZSTD_c_compressionLevel, level))) {
        return sr_err_set(err, SR_INTERNAL, "zstd does not support level %d", level);
    }
    writer->frame_level = level;
    return SR_OK;
}

static int put_chunk(void *arg, const struct sr_snapshot_chunk *chunk, struct sr_err *err)
{
    struct writer *writer = arg;
    struct sr_bytes data = chunk->data;
    uint8_t size[4];
    SR_TRY(sr_archive_check_hashed(&writer->check, chunk, err));
    SR_TRY(use_level(writer, is_mostly_incompressible(data) ? LEVEL_SAMPLING : writer->level, err));

    sr_put_u32(size, (uint32_t)data.size);
    SR_TRY(compress(writer, size, sizeof(size), ZSTD_e_continue, err));
    return compress(writer, data.data, data.size, ZSTD_e_continue, err);
}

static int end_archive(struct writer *writer, struct sr_err *err)
{
    uint8_t bytes[4 + SR_SNAPSHOT_HASH_BYTES] = {0};

    if (!writer->check.ended) {
        return sr_err_set(err, SR_INTERNAL, "the stream has no trailer");
    }
    memcpy(bytes + 4, writer->check.info.content, SR_SNAPSHOT_HASH_BYTES);
    SR_TRY(compress(writer, bytes, sizeof(bytes), ZSTD_e_end, err));
    return put_block(writer, true, err);
}

/* ---- Streams ---- */

/* A common interface for the full and the incremental reader. */
struct stream {
    void *reader;
    int (*next)(void *reader, struct sr_snapshot_chunk *ret, struct sr_err *err);
};

static int next_full_chunk(void *reader, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    return sr_snapshot_reader_next(reader, ret, err);
}

static int next_incremental_chunk(void *reader, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    return sr_incremental_reader_next(reader, ret, err);
}

static int next_chunk(void *arg, struct sr_snapshot_chunk *ret, struct sr_err *err)
{
    const struct stream *stream = arg;
    int status = stream->next(stream->reader, ret, err);

    for (unsigned i = 0; status == SR_LIMIT && i < BUSY_TIMES_MAX; i++) {
        (void)sr_clock_sleep(BUSY_PAUSE_MS, NULL);
        status = stream->next(stream->reader, ret, err);
    }
    return status;
}

static int write_stream(struct writer *writer, struct stream *stream, struct sr_err *err)
{
    SR_TRY(sr_pipeline_run(&(struct sr_pipeline){next_chunk, stream, put_chunk, writer}, err));
    return end_archive(writer, err);
}

static int write_content(struct stream *stream, struct sr_archive_header *header,
                         const struct sr_archive_options *options,
                         const struct sr_archive_sink *sink, struct writer *writer,
                         struct sr_archive_info *ret, struct sr_err *err)
{
    SR_TRY(writer_init(writer, options, sink, err));
    SR_TRY(begin_archive(writer, header, options->keys, err));
    SR_TRY(write_stream(writer, stream, err));
    SR_TRY(sr_archive_key_hashes(&writer->cipher, &writer->check.info, err));
    *ret = writer->check.info;
    ret->bytes = writer->bytes;
    return SR_OK;
}

static int write_archive(struct stream *stream, struct sr_archive_header *header,
                         const struct sr_archive_options *options,
                         const struct sr_archive_sink *sink, struct sr_archive_info *ret,
                         struct sr_err *err)
{
    struct writer writer;
    int status = write_content(stream, header, options, sink, &writer, ret, err);
    writer_close(&writer);
    SR_TRY_PREFIX(status, err, "write an archive");
    return SR_OK;
}

static uint64_t cluster_of(const struct sr_store *store, const struct sr_archive_options *options)
{
    return options->cluster_id != 0 ? options->cluster_id : store->options.cluster_id;
}

int sr_archive_write_full(struct sr_store *store, const struct sr_archive_options *options,
                          const struct sr_archive_sink *sink, struct sr_archive_info *ret,
                          struct sr_err *err)
{
    struct sr_snapshot_reader *reader = NULL;
    struct sr_archive_header header = {.kind = SR_ARCHIVE_FULL};
    struct sr_snapshot_info info;
    SR_TRY_PREFIX(sr_snapshot_reader_open_backup(store, cluster_of(store, options), &reader, err),
                  err, "write an archive");
    sr_snapshot_reader_info(reader, &info);
    header.cluster_id = cluster_of(store, options);
    header.revision = info.revision;
    header.index = info.index;
    header.term = info.term;
    int status =
        write_archive(&(struct stream){reader, next_full_chunk}, &header, options, sink, ret, err);
    sr_snapshot_reader_close(reader);
    return status;
}

int sr_archive_write_incremental(struct sr_store *store, int64_t since, int64_t until_max,
                                 const struct sr_archive_options *options,
                                 const struct sr_archive_sink *sink, struct sr_archive_info *ret,
                                 struct sr_err *err)
{
    struct sr_incremental_reader *reader = NULL;
    struct sr_archive_header header = {.kind = SR_ARCHIVE_INCREMENTAL};
    struct sr_incremental_info info;
    SR_TRY_PREFIX(sr_incremental_reader_open(store,
                                             (struct sr_incremental_bounds){since, until_max,
                                                                            options->audit_since,
                                                                            options->allows_empty},
                                             &reader, err),
                  err, "write an archive");
    sr_incremental_reader_info(reader, &info);
    header.cluster_id = cluster_of(store, options);
    sr_incremental_reader_set_cluster_id(reader, header.cluster_id);
    header.since = info.since;
    header.revision = info.until;
    header.index = info.index;
    header.term = info.term;
    int status = write_archive(&(struct stream){reader, next_incremental_chunk}, &header, options,
                               sink, ret, err);
    sr_incremental_reader_close(reader);
    return status;
}
