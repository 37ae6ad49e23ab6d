/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the lifetime of an open blob, and reads. The rest of the last chunk is kept, so that
 * small reads cost no request.
 *
 * Invariants:
 * 1. At most one of the application's calls uses a blob at a time.
 * 2. The application and each call hold a reference, and the blob holds one on the client. So it
 *    can be closed while calls are in flight, or after the client.
 * 3. A reader reads every chunk at the revision of the version that it has opened, and from the
 *    same cluster. So it never mixes two versions.
 */
#include "client/lib/api/blob.h"

#define ARENA_BYTES_MAX ((size_t)1 << 20)

void blob_unref(struct strongroom_blob *blob)
{
    sr_check(blob->references > 0);
    if (--blob->references > 0) {
        return;
    }
    sr_check(blob->call == NULL && blob->chunks_in_flight == 0);
    blob->client->references--;
    explicit_bzero(blob->upload, sizeof(blob->upload));
    sr_buf_close(&blob->chunk);
    sr_arena_close(&blob->arena);
    sr_free(blob);
}

static void detach(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    sr_check(blob->call == call);
    blob->call = NULL;
    blob_unref(blob);
}

bool blob_attach(struct call *call, struct strongroom_blob *blob, enum blob_state state)
{
    if (call == NULL) {
        return false;
    }
    if (blob->call != NULL) {
        call_fail(call, STRONGROOM_INVALID, "another call is using the blob");
    } else if (blob->state != state) {
        call_fail(call, STRONGROOM_INVALID, "the blob is not open for %s",
                  state == BLOB_READING ? "reading" : "writing");
    } else {
        blob->call = call;
        blob->references++;
        /* After a replacement, the blob's revision or upload means nothing, so the call must
         * fail. */
        call->generation = blob->generation;
        call->caller = call->caller != NULL ? call->caller : blob->caller;
        call->task = blob;
        call->cleanup = detach;
    }
    return call_is_ok(call);
}

struct strongroom_blob *blob_new(struct call *call, struct strongroom_bytes key)
{
    if (call == NULL) {
        return NULL;
    }
    struct strongroom_blob *blob = sr_try_zalloc(sizeof(*blob));
    if (blob == NULL) {
        call_fail_no_memory(call);
        return NULL;
    }
    blob->client = call->client;
    blob->client->references++;
    blob->generation = call->generation;
    blob->references = 1;
    sr_arena_init(&blob->arena, ARENA_BYTES_MAX);
    blob->caller = call_copy_caller(call, &blob->arena, call->caller);
    if (!binary_copy(&blob->arena, key, &blob->key) || !call_is_ok(call)) {
        blob_unref(blob);
        call_fail_no_memory(call);
        return NULL;
    }
    /* This cannot fail for a new blob. */
    (void)blob_attach(call, blob, BLOB_UNUSABLE);
    return blob;
}

bool strongroom_value_is_blob(struct strongroom_bytes value)
{
    return sr_value_is_descriptor((struct sr_bytes){(const uint8_t *)value.data, value.size});
}

/* ---- Reading ---- */

static void send_read(struct call *call, int64_t limit, call_step *then)
{
    const struct strongroom_blob *blob = call->task;
    Strongroom__V1__BlobReadRequest request = STRONGROOM__V1__BLOB_READ_REQUEST__INIT;
    request.key = blob->key;
    request.revision = blob->revision;
    request.offset = blob->chunk_offset;
    request.limit = limit;
    request.serializable = (call->flags & STRONGROOM_STALE) != 0;
    call_send(call, SR_METHOD_BLOB_READ, kv_read_traits(call->flags), &request.base, then);
}

static void on_opened(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    const Strongroom__V1__BlobReadResponse *response = call->response;
    struct strongroom_blob_info *info =
        call_is_ok(call) ? call_alloc(call, &call->scratch, sizeof(*info)) : NULL;
    if (info != NULL && response->digest.len != sizeof(info->digest)) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response has no digest");
    } else if (info != NULL) {
        memcpy(info->digest, response->digest.data, sizeof(info->digest));
        blob->size = info->size = response->size;
        blob->revision = info->mod_revision = response->mod_revision;
        info->media_type = response->media_type;
        blob->state = BLOB_READING;
        call->result.blob = info;
        call->result.revision = kv_revision(call, response->header);
    }
}

enum strongroom_code strongroom_blob_open(struct strongroom *client, struct strongroom_bytes key,
                                          struct strongroom_blob **ret_blob,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct strongroom_blob *blob = *ret_blob = blob_new(call, key);
    if (blob != NULL) {
        blob->revision = options->revision;
        send_read(call, 0, on_opened);
    }
    return call_run(client, call, ret);
}

static void on_chunk(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (!call_is_ok(call)) {
        return;
    }
    struct strongroom_bytes data =
        bytes_of(((const Strongroom__V1__BlobReadResponse *)call->response)->data);
    /* Without memory, the next read merely needs a request. */
    if (data.size > blob->wanted && sr_buf_try_reserve(&blob->chunk, data.size)) {
        sr_buf_append(&blob->chunk, data.data, data.size);
    }
    call->result.data =
        (struct strongroom_bytes){data.data, data.size < blob->wanted ? data.size : blob->wanted};
}

static void begin_read(struct call *call, int64_t offset, size_t size)
{
    struct strongroom_blob *blob = call->task;
    /* For an offset before the chunk, this wraps around, and so is not inside it either. */
    uint64_t skipped = (uint64_t)offset - (uint64_t)blob->chunk_offset;
    if (size == 0 || offset >= blob->size) {
        call->result.data = strongroom_text("");
    } else if (skipped < blob->chunk.size) {
        size_t left = blob->chunk.size - skipped;
        struct strongroom_bytes part = {(const char *)blob->chunk.data + skipped,
                                        size < left ? size : left};
        /* The result may outlive the chunk, which the next read replaces. */
        const char *copy = call_copy(call, &call->arena, part);
        call->result.data = (struct strongroom_bytes){copy, copy != NULL ? part.size : 0};
    } else {
        sr_buf_clear(&blob->chunk);
        blob->chunk_offset = offset;
        blob->wanted = size;
        send_read(call, SR_BLOB_CHUNK_BYTES, on_chunk);
    }
}

enum strongroom_code strongroom_blob_read(struct strongroom_blob *blob, int64_t offset, size_t size,
                                          const struct strongroom_options *options,
                                          const struct strongroom_result **ret)
{
    struct strongroom *client = blob != NULL ? blob->client : NULL;
    struct call *call = call_begin(client, &options);
    if (blob != NULL && blob_attach(call, blob, BLOB_READING)) {
        begin_read(call, offset, size);
    }
    return call_run(client, call, ret);
}
