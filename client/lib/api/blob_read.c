/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads blobs, one chunk at a time. The last chunk is kept, so that small reads cost no request.
 */
#include "client/lib/api/blob.h"

/* False: the call has failed. */
static bool keep_copy(struct call *call, struct sr_buf *buf, struct strongroom_bytes bytes)
{
    sr_buf_clear(buf);
    if (!sr_buf_try_reserve(buf, bytes.size)) {
        call_fail_no_memory(call);
        return false;
    }
    sr_buf_append(buf, bytes.data, bytes.size);
    return true;
}

static void send_get(struct call *call, struct strongroom_bytes key, call_step *then)
{
    const struct strongroom_blob *blob = call->task;
    const struct strongroom_options options = {.revision = blob->revision,
                                               .flags = call->flags & STRONGROOM_STALE};
    struct operation get;
    kv_send(call, operation_get(&get, (struct key_range){.key = binary_of(key)}, &options),
            kv_read_traits(call->flags), then);
}

static void on_manifest(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    struct strongroom_result *result = &call->result;
    if (!kv_read_response(call)) {
        return;
    }
    if (result->record_count == 0) {
        call_fail(call, STRONGROOM_NOT_FOUND, "blob not found");
    } else if (!blob_manifest_decode(result->records->value, &blob->header)) {
        call_fail(call, STRONGROOM_INVALID, "the record is not a blob");
    } else if (!blob_keys_make(&blob->arena, blob->keys.manifest, blob->header.id, &blob->keys)) {
        call_fail_no_memory(call);
    } else if (keep_copy(call, &blob->manifest, result->records->value)) {
        blob->revision = result->revision = blob->revision != 0 ? blob->revision : result->revision;
        blob->state = BLOB_READING;
        blob_describe(call, result->records->mod_revision);
    }
    result->record_count = 0;
}

enum strongroom_code strongroom_blob_open(struct strongroom *client, struct strongroom_bytes key,
                                          struct strongroom_blob **ret_blob,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct strongroom_blob *blob = *ret_blob = blob_new(call, key);
    if (blob != NULL && options->revision < 0) {
        call_fail(call, STRONGROOM_INVALID, "options.revision is negative");
    } else if (blob != NULL) {
        blob->revision = options->revision;
        send_get(call, key, on_manifest);
    }
    return call_run(client, call, ret);
}

/* Returns the part of @chunk that the current read covers. */
static struct strongroom_bytes wanted_part(const struct strongroom_blob *blob,
                                           struct strongroom_bytes chunk)
{
    size_t skipped = blob->offset % blob->header.chunk_size;
    size_t left = chunk.size - skipped;
    return (struct strongroom_bytes){chunk.data + skipped, blob->size < left ? blob->size : left};
}

static void deliver_chunk(struct call *call, struct strongroom_bytes chunk)
{
    struct strongroom_blob *blob = call->task;
    uint64_t left = blob->header.size - (uint64_t)blob->chunk_number * blob->header.chunk_size;
    const uint8_t *expected =
        blob->manifest.data + BLOB_HEADER_BYTES + (size_t)blob->chunk_number * BLOB_HASH_BYTES;
    uint8_t hash[BLOB_HASH_BYTES];
    if (!blob_hash_unlocked(call, chunk, hash)) {
        return;
    }
    if (chunk.size != (left < blob->header.chunk_size ? left : blob->header.chunk_size) ||
        memcmp(hash, expected, sizeof(hash)) != 0) {
        call_fail(call, STRONGROOM_CORRUPT, "chunk %u of the blob does not match its digest",
                  blob->chunk_number);
        return;
    }
    struct strongroom_bytes part = wanted_part(blob, chunk);
    if (part.size == chunk.size || keep_copy(call, &blob->chunk, chunk)) {
        call->result.data = part;
    }
}

static void on_chunk(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    struct strongroom_result *result = &call->result;
    if (result->code == STRONGROOM_COMPACTED && blob->revision != 0) {
        blob->revision = 0; /* chunks never change, so those of a current blob are the same */
        send_get(call, blob_chunk_key(&blob->keys, blob->chunk_number), on_chunk);
    } else if (!kv_read_response(call)) {
        return;
    } else if (result->record_count > 0) {
        result->record_count = 0;
        deliver_chunk(call, result->records->value);
    } else if (blob->revision == 0) {
        call_fail(call, STRONGROOM_COMPACTED, "the blob was replaced or deleted, and compacted");
    } else {
        call_fail(call, STRONGROOM_NOT_FOUND, "chunk %u of the blob was erased or deleted",
                  blob->chunk_number);
    }
}

static void begin_read(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    uint32_t number = (uint32_t)(blob->offset / blob->header.chunk_size);
    if (blob->size == 0 || blob->offset >= blob->header.size) {
        call->result.data = strongroom_text("");
    } else if (blob->chunk.size > 0 && blob->chunk_number == number) {
        struct strongroom_bytes part = wanted_part(blob, bytes_in(&blob->chunk));
        const char *copy = call_copy(call, &call->arena, part);
        call->result.data = (struct strongroom_bytes){copy, copy != NULL ? part.size : 0};
    } else {
        sr_buf_clear(&blob->chunk);
        blob->chunk_number = number;
        send_get(call, blob_chunk_key(&blob->keys, number), on_chunk);
    }
}

enum strongroom_code strongroom_blob_read(struct strongroom_blob *blob, int64_t offset, size_t size,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret)
{
    struct strongroom *client = blob != NULL ? blob->client : NULL;
    struct call *call = call_begin(client, &options);
    if (call != NULL && offset < 0) {
        call_fail(call, STRONGROOM_INVALID, "offset is negative");
    } else if (call != NULL && blob != NULL && blob_attach(call, blob, BLOB_READING)) {
        blob->offset = (uint64_t)offset;
        blob->size = size;
        begin_read(call);
    }
    return call_run(client, call, ret);
}
