/* SPDX-License-Identifier: Apache-2.0
 *
 * Compresses and decompresses single values with libzstd, optionally with a dictionary that was
 * trained on similar values.
 *
 * The two directions have different requirements. One node compresses a value before it enters
 * the Raft log, and a failure only leaves the value uncompressed. But every member may
 * decompress it while applying a command, and all must get the same result, or their states
 * would diverge. Decompression therefore must not depend on the build of libzstd or on free
 * memory.
 */
#include "storage/mvcc/compression.h"

#include <stdatomic.h>
#include <zdict.h>
#include <zstd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/blob.h"
#include "proto/limits.h"

/* zstd's levels without and with a dictionary. They are low because a write waits for its
 * compression. Decompression does not depend on them, so they can change freely. */
#define LEVEL            1
#define DICTIONARY_LEVEL 3
/* The stride with which training reorders its samples. Its exact value affects only the quality of
 * a dictionary. */
#define MIXING_PASSES 61

/* In the frame header descriptor, which follows the magic number (RFC 8878, 3.1.1.1.1). */
#define CHECKSUM_FLAG 0x04

/* ---- Dictionaries ---- */

struct sr_dictionaries *sr_dictionaries_new(size_t count)
{
    struct sr_dictionaries *dictionaries =
        sr_zalloc(sizeof(*dictionaries) + count * sizeof(dictionaries->list[0]));
    dictionaries->count = count;
    return dictionaries;
}

static void dictionary_close(struct sr_dictionary *dictionary)
{
    (void)ZSTD_freeCDict(atomic_load(&dictionary->for_compression));
    (void)ZSTD_freeDDict(atomic_load(&dictionary->for_decompression));
}

void sr_dictionaries_free(struct sr_dictionaries *dictionaries)
{
    for (size_t i = 0; dictionaries != NULL && i < dictionaries->count; i++) {
        dictionary_close(&dictionaries->list[i]);
    }
    sr_free(dictionaries);
}

/* This function and the next build zstd's tables at their first use, and return NULL if the
 * dictionary is malformed or memory is exhausted. They take no lock: if two threads build the
 * tables at once, the one that loses the exchange frees its copy. */
static const ZSTD_CDict *compression_tables(struct sr_dictionary *dictionary)
{
    if (atomic_load(&dictionary->for_compression) == NULL) {
        ZSTD_CDict *none = NULL;
        ZSTD_CDict *tables =
            ZSTD_createCDict(dictionary->content.data, dictionary->content.size, DICTIONARY_LEVEL);
        if (!atomic_compare_exchange_strong(&dictionary->for_compression, &none, tables)) {
            (void)ZSTD_freeCDict(tables);
        }
    }
    return atomic_load(&dictionary->for_compression);
}

static const ZSTD_DDict *decompression_tables(struct sr_dictionary *dictionary)
{
    if (atomic_load(&dictionary->for_decompression) == NULL) {
        ZSTD_DDict *none = NULL;
        ZSTD_DDict *tables = ZSTD_createDDict(dictionary->content.data, dictionary->content.size);
        if (!atomic_compare_exchange_strong(&dictionary->for_decompression, &none, tables)) {
            (void)ZSTD_freeDDict(tables);
        }
    }
    return atomic_load(&dictionary->for_decompression);
}

/* This reads only the header, so apply may use it. Whether the tables can be built depends on the
 * node's libzstd and memory. Callers reject ID 0, which in a frame means no dictionary, so
 * returning it also enforces the size limit. */
uint32_t sr_dictionary_id(struct sr_bytes content)
{
    return content.size <= SR_DICTIONARY_BYTES_MAX
               ? ZSTD_getDictID_fromDict(content.data, content.size)
               : 0;
}

/* The node that receives a new dictionary calls this before proposing it, because apply checks only
 * the header. */
bool sr_dictionary_is_usable(struct sr_bytes content)
{
    SR_AUTO(dictionary_close) struct sr_dictionary dictionary = {.content = content};
    return sr_dictionary_id(content) != 0 && compression_tables(&dictionary) != NULL &&
           decompression_tables(&dictionary) != NULL;
}

int sr_dictionary_train(const void *samples, const size_t *sizes, unsigned count, size_t bytes_max,
                        struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *content = sr_alloc(bytes_max);
    SR_AUTO(sr_buf_close) struct sr_buf mixed = {0};
    SR_AUTO(sr_buf_close) struct sr_buf mixed_sizes = {0};
    /* zstd evaluates candidate dictionaries only with the last quarter of the samples, which may
     * all be of one kind if the input is sorted. Each pass takes every MIXING_PASSES-th sample,
     * so that every quarter has samples from the entire input. */
    for (unsigned pass = 0; pass < MIXING_PASSES; pass++) {
        const uint8_t *sample = samples;
        for (unsigned i = 0; i < count; sample += sizes[i++]) {
            if (i % MIXING_PASSES == pass) {
                sr_buf_append(&mixed, sample, sizes[i]);
                sr_buf_append(&mixed_sizes, &sizes[i], sizeof(sizes[i]));
            }
        }
    }
    size_t size = ZDICT_trainFromBuffer(content, bytes_max, mixed.data,
                                        (const void *)mixed_sizes.data, count);
    if (ZDICT_isError(size)) {
        return sr_err_set(err, SR_INVALID, "train a dictionary: %s", ZDICT_getErrorName(size));
    }
    sr_buf_append(out, content, size);
    return SR_OK;
}

/* ---- Values ---- */

size_t sr_compress(struct sr_compressor *compressor, struct sr_dictionary *dictionary,
                   struct sr_bytes value, uint8_t *out, size_t capacity)
{
    ZSTD_CCtx *context = compressor->context;
    if (context == NULL) {
        context = compressor->context = ZSTD_createCCtx();
        /* The checksum is required, because is_single_frame rejects a frame without one. */
        sr_check(context != NULL &&
                 !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, LEVEL)) &&
                 !ZSTD_isError(ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)));
    }
    /* If the tables cannot be built, the value is compressed without them, and its frame names no
     * dictionary. NULL also clears the previous call's dictionary. */
    const ZSTD_CDict *tables = dictionary != NULL ? compression_tables(dictionary) : NULL;
    /* A frame that did not fit has left its session open, which forbids another dictionary. */
    sr_check(!ZSTD_isError(ZSTD_CCtx_reset(context, ZSTD_reset_session_only)) &&
             !ZSTD_isError(ZSTD_CCtx_refCDict(context, tables)));
    size_t size = ZSTD_compress2(context, out, capacity, value.data, value.size);
    return ZSTD_isError(size) ? 0 : size;
}

void sr_compressor_close(struct sr_compressor *compressor)
{
    (void)ZSTD_freeCCtx(compressor->context);
    compressor->context = NULL;
}

/* Rejects what only some builds of libzstd accept, such as legacy frames. The checksum makes all
 * builds that accept a frame agree on its content. The frame must fill the input, because zstd
 * would go on to a second one that has had none of these checks. The magic number is swapped
 * because zstd stores it in little-endian order. */
static bool is_single_frame(struct sr_bytes frame, size_t plain_size)
{
    return frame.size > 4 && __builtin_bswap32(sr_get_u32(frame.data)) == ZSTD_MAGICNUMBER &&
           (frame.data[4] & CHECKSUM_FLAG) != 0 &&
           ZSTD_getFrameContentSize(frame.data, frame.size) == plain_size &&
           ZSTD_findFrameCompressedSize(frame.data, frame.size) == frame.size;
}

/* Returns the size of the content, or an error code of zstd. */
static size_t decompress_frame(ZSTD_DCtx *context, struct sr_dictionaries *dictionaries,
                               struct sr_bytes frame, void *out, size_t capacity)
{
    uint32_t id = ZSTD_getDictID_fromFrame(frame.data, frame.size);
    for (size_t i = 0; dictionaries != NULL && i < dictionaries->count; i++) {
        struct sr_dictionary *dictionary = &dictionaries->list[i];
        if (dictionary->id == id) {
            const ZSTD_DDict *tables = decompression_tables(dictionary);
            /* Without tables, use the raw dictionary. That is slower, but allocates nothing, so
             * a member that is short of memory gets the same result as the others. */
            return tables != NULL ? ZSTD_decompress_usingDDict(context, out, capacity, frame.data,
                                                               frame.size, tables)
                                  : ZSTD_decompress_usingDict(context, out, capacity, frame.data,
                                                              frame.size, dictionary->content.data,
                                                              dictionary->content.size);
        }
    }
    /* The frame has no dictionary, or an unknown one, for which zstd returns an error. */
    return ZSTD_decompressDCtx(context, out, capacity, frame.data, frame.size);
}

int sr_decompress(struct sr_decompressor *decompressor, struct sr_dictionaries *dictionaries,
                  struct sr_bytes frame, size_t plain_size, struct sr_buf *out, struct sr_err *err)
{
    /* The record of a blob (a value stored in chunks) is marked as compressed, but is no frame. It
     * is a descriptor followed by the blob's encryption key, which no read may return. @plain_size
     * covers only the descriptor. */
    if (sr_value_is_descriptor(frame) && plain_size < frame.size) {
        sr_buf_append(out, frame.data, plain_size);
        return SR_OK;
    }
    if (decompressor->context == NULL) {
        /* Decompression in one call allocates nothing more, so memory cannot affect its result. A
         * failure here aborts, because an error would give this member a different result than the
         * others. */
        decompressor->context = ZSTD_createDCtx();
        sr_check(decompressor->context != NULL);
    }
    size_t before = out->size;
    if (is_single_frame(frame, plain_size) &&
        decompress_frame(decompressor->context, dictionaries, frame, sr_buf_extend(out, plain_size),
                         plain_size) == plain_size) {
        return SR_OK;
    }
    /* The stored bytes are authentic, so this node's disk is not at fault. SR_CORRUPT would fail
     * the store on every member that reads the value. SR_KEY is the status of a single value that
     * cannot be decoded. */
    out->size = before;
    return sr_err_set(err, SR_KEY, "failed to decompress a value: invalid frame");
}

void sr_decompressor_close(struct sr_decompressor *decompressor)
{
    (void)ZSTD_freeDCtx(decompressor->context);
    decompressor->context = NULL;
}
