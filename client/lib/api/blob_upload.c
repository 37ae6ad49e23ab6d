/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads blobs:
 *
 * 1. strongroom_blob_create starts an upload, and gets the secret that names it.
 * 2. Writes are cut into chunks. Each is a background call, and the application's call is parked
 *    while the window is full.
 * 3. Finishing sends the last, short chunk, and waits for all of them.
 * 4. A put publishes the upload, either here or in the application's transaction.
 *
 * Invariants:
 * 1. A write returns before its chunks are stored, so a failure may surface only in a later call.
 *    The first one is recorded in the blob, and fails all later calls. No blob is published with a
 *    gap.
 * 2. Each chunk names its offset, so chunks may arrive in any order, or twice, and need no request
 *    ID.
 * 3. At most WINDOW_CHUNKS are in flight, which bounds the memory of an upload.
 *
 * The steps of chunks run in the loop, and those of the application's call on its owner's thread,
 * all with the mutex.
 */
#include <stdio.h>

#include "client/lib/api/blob.h"
#include "client/lib/core/reserved.h"

#define WINDOW_CHUNKS 4
#define ABORT_MS      5000

/* Records the failure of @call, if it is the upload's first. */
static void note_failure(struct strongroom_blob *blob, const struct call *call)
{
    if (blob->failure == STRONGROOM_OK && !call_is_ok(call)) {
        blob->failure = call->result.code;
        snprintf(blob->message, sizeof(blob->message), "%s", call->message);
        blob->error = call->error;
    }
}

/* Whether the upload can continue. If not, both it and @call have failed. */
static bool is_healthy(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (call_is_ok(call) && blob->is_closed) {
        call_fail(call, STRONGROOM_CANCELLED, "the blob was closed");
    } else if (call_is_ok(call) && blob->failure != STRONGROOM_OK) {
        call->error = blob->error;
        call_fail(call, blob->failure, "the upload has failed: %s", blob->message);
    }
    note_failure(blob, call);
    return call_is_ok(call);
}

/* Sends a request about the upload @blob. @data goes to its end. */
static void send_upload(struct call *call, struct strongroom_blob *blob, enum sr_method_id method,
                        struct strongroom_bytes data, call_step *then)
{
    Strongroom__V1__BlobUploadRequest request = STRONGROOM__V1__BLOB_UPLOAD_REQUEST__INIT;
    request.key = blob->key;
    request.upload = (ProtobufCBinaryData){SR_BLOB_UPLOAD_BYTES, blob->upload};
    request.offset = data.size > 0 ? blob->size : 0;
    request.data = binary_of(data);
    blob->size += (int64_t)data.size;
    call->generation = blob->generation;
    call_send(call, method, CALL_LEASED_WRITE, &request.base, then);
}

static void on_created(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    const Strongroom__V1__BlobUploadResponse *response = call->response;
    if (call_is_ok(call) && response->upload.len != SR_BLOB_UPLOAD_BYTES) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response has no upload");
    } else if (call_is_ok(call)) {
        memcpy(blob->upload, response->upload.data, SR_BLOB_UPLOAD_BYTES);
        blob->state = BLOB_WRITING;
    }
}

enum strongroom_code strongroom_blob_create(struct strongroom *client, struct strongroom_bytes key,
                                            const struct strongroom_upload *upload,
                                            struct strongroom_blob **ret_blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct strongroom_blob *blob = *ret_blob = blob_new(call, key);
    if (blob != NULL && USES_RESERVED(upload)) {
        call_fail(call, STRONGROOM_INVALID, RESERVED_ERROR);
    } else if (blob != NULL) {
        Strongroom__V1__BlobUploadRequest request = STRONGROOM__V1__BLOB_UPLOAD_REQUEST__INIT;
        request.key = blob->key;
        if (upload != NULL) {
            request.ttl = upload->ttl_seconds;
            request.size = blob->declared_size = upload->size;
            request.media_type = sr_unconst(upload->media_type != NULL ? upload->media_type : "");
        }
        call_send(call, SR_METHOD_BLOB_CREATE, CALL_LEASED_WRITE, &request.base, on_created);
    }
    return call_run(client, call, ret);
}

/* ---- Chunks ---- */

static void on_chunk_stored(struct call *background)
{
    struct strongroom_blob *blob = background->task;
    note_failure(blob, background);
    sr_check(blob->chunks_in_flight > 0);
    blob->chunks_in_flight--;
    /* The application's call checks for itself whether what it waits for has happened. */
    if (blob->call != NULL && blob->call->state == CALL_PARKED) {
        call_finish(blob->call);
    }
    blob_unref(blob);
}

static void send_chunk(struct call *call, struct strongroom_bytes chunk)
{
    struct strongroom_blob *blob = call->task;
    sr_check(blob->chunks_in_flight < WINDOW_CHUNKS && chunk.size > 0 &&
             chunk.size <= SR_BLOB_CHUNK_BYTES);
    struct call *background = call_new(call->client, blob);
    if (background == NULL) {
        call_fail_no_memory(call);
        return;
    }
    blob->chunks_in_flight++;
    blob->references++;
    /* The chunk may outlive the application's call, but its reference keeps the blob alive. */
    background->caller = blob->caller;
    background->deadline_ms = blob->timeout_ms == STRONGROOM_FOREVER
                                  ? CALL_NEVER
                                  : call->client->now_ms + blob->timeout_ms;
    send_upload(background, blob, SR_METHOD_BLOB_WRITE, chunk, on_chunk_stored);
}

static void send_buffered(struct call *call, struct strongroom_blob *blob)
{
    send_chunk(call, (struct strongroom_bytes){(const char *)blob->chunk.data, blob->chunk.size});
    sr_buf_clear(&blob->chunk);
}

/* Moves unsent bytes into the current chunk, or sends a full chunk. */
static void consume(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    sr_check(blob->chunk.size < SR_BLOB_CHUNK_BYTES);
    size_t space = SR_BLOB_CHUNK_BYTES - blob->chunk.size;
    struct strongroom_bytes part = {blob->unsent.data,
                                    blob->unsent.size < space ? blob->unsent.size : space};
    blob->unsent = (struct strongroom_bytes){part.data + part.size, blob->unsent.size - part.size};
    /* A whole chunk need not pass through the buffer. */
    if (part.size == SR_BLOB_CHUNK_BYTES) {
        send_chunk(call, part);
    } else if (!sr_buf_try_reserve(&blob->chunk, part.size)) {
        call_fail_no_memory(call);
    } else {
        sr_buf_append(&blob->chunk, part.data, part.size);
    }
    if (blob->chunk.size == SR_BLOB_CHUNK_BYTES) {
        send_buffered(call, blob);
    }
}

static void continue_write(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    while (is_healthy(call) && blob->unsent.size > 0) {
        if (blob->chunks_in_flight == WINDOW_CHUNKS) {
            call_park(call, NULL, CALL_NEVER, continue_write);
            return;
        }
        consume(call);
    }
}

static void set_timeout(struct strongroom_blob *blob, const struct strongroom_options *options)
{
    blob->timeout_ms = options->timeout_ms != 0 ? options->timeout_ms : blob->client->timeout_ms;
}

enum strongroom_code strongroom_blob_write(struct strongroom_blob *blob,
                                           struct strongroom_bytes data,
                                           const struct strongroom_options *options,
                                           const struct strongroom_result **ret)
{
    struct strongroom *client = blob != NULL ? blob->client : NULL;
    struct call *call = call_begin(client, &options);
    if (blob == NULL) {
        return call_run(client, call, ret);
    }
    if (blob_attach(call, blob, BLOB_WRITING)) {
        set_timeout(blob, options);
        blob->unsent = data;
        /* An asynchronous call returns before it has consumed the data. */
        if (call->done != NULL) {
            blob->unsent.data = call_copy(call, &call->scratch, data);
        }
        continue_write(call);
    } else if (blob->state == BLOB_WRITING && blob->failure == STRONGROOM_OK) {
        blob->failure = STRONGROOM_INVALID; /* a commit would publish the blob without @data */
        snprintf(blob->message, sizeof(blob->message), "a write could not start");
    }
    return call_run(client, call, ret);
}

/* ---- Ending ---- */

static void continue_finish(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    /* If the window is full, this step runs again when a chunk is stored. */
    if (is_healthy(call) && blob->chunk.size > 0 && blob->chunks_in_flight < WINDOW_CHUNKS) {
        send_buffered(call, blob);
    }
    if (is_healthy(call) && blob->chunks_in_flight > 0) {
        call_park(call, NULL, CALL_NEVER, continue_finish);
    } else if (call_is_ok(call) && blob->size < blob->declared_size) {
        /* The server would report missing chunks, which otherwise means that it has lost them. */
        call_fail(call, STRONGROOM_INVALID, "the blob has less data than its declared size");
        note_failure(blob, call);
    } else if (call_is_ok(call)) {
        blob->state = BLOB_FINISHED;
        sr_put_u64(blob->upload + SR_BLOB_UPLOAD_BYTES, (uint64_t)blob->size);
        if (blob->commits) {
            struct operation put;
            kv_send(call, operation_put_blob(&put, blob->key, blob->upload, NULL), CALL_WRITE,
                    kv_finish);
        } else {
            struct strongroom_bytes upload = {(const char *)blob->upload, UPLOAD_BYTES};
            upload.data = call_copy(call, &call->scratch, upload);
            call->result.data = upload.data != NULL ? upload : strongroom_text("");
        }
    }
}

static enum strongroom_code finish(struct strongroom_blob *blob, bool commits,
                                   const struct strongroom_options *options,
                                   const struct strongroom_result **ret)
{
    struct strongroom *client = blob != NULL ? blob->client : NULL;
    struct call *call =
        commits ? call_begin_fenced(client, &options) : call_begin(client, &options);
    /* A finished blob is accepted too, so that a commit can follow, or be repeated. */
    if (blob != NULL &&
        blob_attach(call, blob, blob->state == BLOB_FINISHED ? BLOB_FINISHED : BLOB_WRITING)) {
        call->flags &= ~(uint32_t)STRONGROOM_REPEATABLE; /* a second attempt finds no upload */
        blob->commits = commits;
        set_timeout(blob, options);
        continue_finish(call);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_blob_finish(struct strongroom_blob *blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    return finish(blob, false, options, ret);
}

enum strongroom_code strongroom_blob_commit(struct strongroom_blob *blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    return finish(blob, true, options, ret);
}

static void on_aborted(struct call *background)
{
    sr_check(background->client->revoke_count > 0);
    background->client->revoke_count--;
}

void strongroom_blob_close(struct strongroom_blob *blob)
{
    if (blob == NULL) {
        return;
    }
    struct strongroom *client = blob->client;
    client_lock(client);
    client_read_clock(client);
    blob->is_closed = true;
    /* Its step then sees is_closed, and fails it. */
    if (blob->call != NULL && blob->call->state == CALL_PARKED) {
        call_finish(blob->call);
    }
    /* A finished upload is not aborted, because a transaction may still publish it. If the abort is
     * lost, the upload expires. */
    struct call *background =
        blob->state == BLOB_WRITING ? call_new_for(client, blob->caller, NULL) : NULL;
    if (background != NULL) {
        client->revoke_count++; /* strongroom_close waits briefly for it */
        background->deadline_ms = client->now_ms + ABORT_MS;
        send_upload(background, blob, SR_METHOD_BLOB_ABORT, strongroom_text(""), on_aborted);
    }
    blob_unref(blob);
    client_unlock(client);
}
