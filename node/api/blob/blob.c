/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the Blob service. A node keeps nothing between the calls of an upload, so each may go to
 * any node. It hashes and encrypts a chunk before that enters the log.
 */
#include "node/api/blob/blob.h"

#include "base/check.h"
#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/core/subject_reads.h"
#include "node/config/config.h"
#include "proto/blob.pb-c.h"
#include "proto/command.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/source.h"

/* ---- Uploads ---- */

static const char *owner_of(const struct sr_call *call, const Strongroom__Caller *caller)
{
    return caller->user[0] != 0 ? caller->user : call->actor;
}

bool api_resolve_blobs(struct sr_api *api, struct api_pending *pending,
                       Strongroom__Command *command)
{
    struct sr_err err;
    int status = sr_blob_resolve(api->env->store, command, owner_of(pending->call, command->user),
                                 &api->arena, &err);
    if (status != SR_OK) {
        api_fail_read(api, api_pending_drop(api, pending), &err);
    }
    return status == SR_OK;
}

static bool has_space_at(struct sr_api *api, uint64_t offset)
{
    return api_accepts_puts(api) && (offset == 0 || !sr_store_is_nearly_full(api->env->store));
}

static enum sr_api_error validate(struct sr_api *api,
                                  const Strongroom__V1__BlobUploadRequest *request,
                                  Strongroom__BlobChange__ChangeCase kind)
{
    uint64_t offset = (uint64_t)request->offset;
    if (kind != STRONGROOM__BLOB_CHANGE__CHANGE_ABORT && !has_space_at(api, offset)) {
        return SR_API_NO_SPACE;
    }
    if ((request->data.len > 0) != (kind == STRONGROOM__BLOB_CHANGE__CHANGE_WRITE) ||
        request->data.len > SR_BLOB_CHUNK_BYTES || offset % SR_BLOB_CHUNK_BYTES != 0 ||
        offset / SR_BLOB_CHUNK_BYTES >= SR_BLOB_CHUNKS_MAX ||
        (uint64_t)request->ttl > SR_UPLOAD_TTL_MAX) {
        return SR_API_BLOB_ARGUMENT;
    }
    return request->upload.len != SR_BLOB_UPLOAD_BYTES
               ? SR_API_UPLOAD_NOT_FOUND
               : sr_validate_put(&(Etcdserverpb__PutRequest){.key = request->key});
}

struct creation {
    uint8_t upload[SR_BLOB_UPLOAD_BYTES];
};

static void on_created(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    uint8_t upload[SR_BLOB_UPLOAD_BYTES];
    SR_AUTO_WIPE(upload);
    memcpy(upload, API_PENDING_STATE(pending, struct creation)->upload, sizeof(upload));
    Strongroom__V1__BlobUploadResponse response = STRONGROOM__V1__BLOB_UPLOAD_RESPONSE__INIT;
    response.upload = (ProtobufCBinaryData){sizeof(upload), upload};
    api_reply(api, api_pending_drop(api, pending), result->revision, &response.base);
}

static void wipe_creation(struct api_pending *pending)
{
    sr_secret_wipe(pending->state, sizeof(struct creation));
}

static Strongroom__BlobChange make_change(Strongroom__BlobChange__ChangeCase kind,
                                          Strongroom__BlobUpload *upload)
{
    switch (kind) {
    case STRONGROOM__BLOB_CHANGE__CHANGE_CREATE:
        return SR_BLOB_CHANGE(CREATE, create, upload);
    case STRONGROOM__BLOB_CHANGE__CHANGE_WRITE:
        return SR_BLOB_CHANGE(WRITE, write, upload);
    default:
        sr_check(kind == STRONGROOM__BLOB_CHANGE__CHANGE_ABORT);
        return SR_BLOB_CHANGE(ABORT, abort, upload);
    }
}

static void propose(struct sr_api *api, struct sr_call *call,
                    const Strongroom__V1__BlobUploadRequest *request,
                    Strongroom__BlobChange__ChangeCase kind)
{
    enum sr_api_error error = validate(api, request, kind);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Caller caller;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    (void)api_fill_caller(api, call, &caller);
    sr_blob_of_upload(sr_bytes_from(request->upload), owner_of(call, &caller),
                      sr_bytes_from(request->key), &blob);
    Strongroom__BlobUpload upload = STRONGROOM__BLOB_UPLOAD__INIT;
    upload.key = request->key;
    upload.id = (ProtobufCBinaryData){sizeof(blob.id), blob.id};
    upload.ttl = request->ttl > 0 ? (uint32_t)request->ttl : SR_UPLOAD_TTL_DEFAULT;
    upload.number = (uint32_t)((uint64_t)request->offset / SR_BLOB_CHUNK_BYTES);
    SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
    uint8_t summary[SR_BLOB_SUMMARY_BYTES];
    if (request->data.len > 0) {
        const struct sr_config *config = api->env->config;
        size_t min_bytes = config != NULL ? config->storage.compression_min_bytes : 0;
        bool compresses = min_bytes > 0 && request->data.len >= min_bytes;
        sr_blob_encrypt_chunk(&blob, upload.number, sr_bytes_from(request->data),
                              compresses ? api_state(api, &api_blob_service) : NULL, &chunk,
                              summary);
        upload.chunk = sr_binary_from(sr_buf_bytes(&chunk));
        upload.summary = (ProtobufCBinaryData){sizeof(summary), summary};
    }
    Strongroom__BlobChange change = make_change(kind, &upload);
    Strongroom__Command command = SR_COMMAND(BLOB, blob, &change);
    call->has_request_id = false; /* a stored result of Create would lack the secret */
    if (kind != STRONGROOM__BLOB_CHANGE__CHANGE_CREATE) {
        api_propose(api, call, &command);
        return;
    }
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .resume = on_created, .destroy = wipe_creation};
    struct api_pending *pending = api_propose_with(api, call, &command, &ops);
    if (pending != NULL) {
        memcpy(API_PENDING_STATE(pending, struct creation)->upload, request->upload.data,
               SR_BLOB_UPLOAD_BYTES);
    }
}

static void handle_create(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__BlobUploadRequest request = *(Strongroom__V1__BlobUploadRequest *)message;
    uint8_t upload[SR_BLOB_UPLOAD_BYTES];
    SR_AUTO_WIPE(upload);
    sr_random_bytes(upload, sizeof(upload));
    request.upload = (ProtobufCBinaryData){sizeof(upload), upload};
    propose(api, call, &request, STRONGROOM__BLOB_CHANGE__CHANGE_CREATE);
}

static void handle_write(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    propose(api, call, (const void *)message, STRONGROOM__BLOB_CHANGE__CHANGE_WRITE);
}

static void handle_abort(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    propose(api, call, (const void *)message, STRONGROOM__BLOB_CHANGE__CHANGE_ABORT);
}

/* ---- Read ---- */

struct blob_read {
    struct sr_buf body;
    int64_t header_revision;
};

static struct blob_read *read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct blob_read);
}

static int pack_read(const Strongroom__V1__BlobReadRequest *request, struct sr_view *view,
                     struct sr_buf *body, struct api_batch *batch)
{
    Strongroom__V1__BlobReadResponse response = STRONGROOM__V1__BLOB_READ_RESPONSE__INIT;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
    response.mod_revision = request->revision;
    SR_TRY(sr_blob_find(view, sr_bytes_from(request->key), &response.mod_revision, &blob,
                        &batch->err));
    response.size = (int64_t)blob.size;
    response.digest = (ProtobufCBinaryData){sizeof(blob.digest), blob.digest};
    if (request->limit > 0 && request->offset < response.size) {
        uint32_t number = (uint32_t)((uint64_t)request->offset / SR_BLOB_CHUNK_BYTES);
        size_t skipped = (uint64_t)request->offset % SR_BLOB_CHUNK_BYTES;
        SR_TRY(sr_blob_read_chunk(view, &blob, response.mod_revision, number, &chunk, &batch->err));
        size_t left = chunk.size - skipped;
        response.data = (ProtobufCBinaryData){
            (uint64_t)request->limit < left ? (size_t)request->limit : left, chunk.data + skipped};
    }
    batch->held_bytes = sr_message_append(body, &response.base).size;
    return SR_OK;
}

static int read_blob(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                     struct api_batch *batch)
{
    const ProtobufCMessage *request = api_unpack_request(api, pending->call);
    api_access_refresh(api);
    enum sr_api_error error = request == NULL ? SR_API_TOO_MANY_REQUESTS
                                              : api_permits_request(api, pending->call, request);
    int status = error == SR_API_NONE
                     ? pack_read((const void *)request, view, &read_of(pending)->body, batch)
                     : sr_reject(&batch->err, error);
    sr_arena_reset(&api->arena);
    read_of(pending)->header_revision = sr_view_revision(view);
    return status;
}

static void finish_read(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = SR_TAKE(read_of(pending)->body);
    int64_t revision = read_of(pending)->header_revision;
    api_reply_with(api, api_pending_drop(api, pending), revision, term, &body);
}

static void reset_read(struct api_pending *pending)
{
    sr_buf_close(&read_of(pending)->body);
}

static void handle_read(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {
        .source = API_FROM_CLUSTER, .read = read_blob, .finish = finish_read, .reset = reset_read};
    const Strongroom__V1__BlobReadRequest *request = (const void *)message;
    if (request->key.len == 0 || request->offset < 0 || request->limit < 0 ||
        request->revision < 0) {
        sr_call_fail_api(call,
                         request->key.len == 0 ? SR_API_KEY_NOT_PROVIDED : SR_API_BLOB_ARGUMENT);
        return;
    }
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending == NULL) {
        return;
    }
    api_count_subject_of(call, sr_bytes_from(request->key)); /* the response has no key */
    *read_of(pending) = (struct blob_read){0};
    if (request->serializable || call->is_recorded) {
        api_schedule_read(api, pending);
    } else {
        (void)api_read_index(api, pending);
    }
}

static unsigned read_flags(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Strongroom__V1__BlobReadRequest *)message)->serializable ? flags | ON_LEARNER
                                                                            : flags;
}

static void *open_blobs(struct sr_api *api)
{
    (void)api;
    return sr_zalloc(sizeof(struct sr_compressor));
}

static void close_blobs(void *state)
{
    sr_compressor_close(state);
    sr_free(state);
}

static const struct api_method methods[] = {
    {SR_METHOD_BLOB_READ, handle_read, .flags = 0, .flags_for = read_flags},
    {SR_METHOD_BLOB_WRITE, handle_write, .flags = 0},
    {SR_METHOD_BLOB_CREATE, handle_create, .flags = 0},
    {SR_METHOD_BLOB_ABORT, handle_abort, .flags = 0},
    /* Its subrequests are authorized. */
    {SR_METHOD_BLOB_HTTP, api_blob_http, .flags = OPEN},
    {0},
};

const struct api_service api_blob_service = {
    .methods = methods, .open = open_blobs, .close = close_blobs};
