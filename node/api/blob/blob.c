/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the Blob service. A node keeps nothing between the calls of an upload, so each may go to
 * any node. It hashes and encrypts a chunk before that enters the log.
 */
#include "node/api/blob/blob.h"

#include <stdio.h>

#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/core/shares.h"
#include "node/api/core/subject_reads.h"
#include "node/config/config.h"
#include "proto/blob.pb-c.h"
#include "proto/command.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/source.h"
#include "storage/state/blob/upload.h"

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
        (uint64_t)request->ttl > SR_UPLOAD_TTL_MAX ||
        (uint64_t)request->size > (uint64_t)SR_BLOB_CHUNKS_MAX * SR_BLOB_CHUNK_BYTES) {
        return SR_API_BLOB_ARGUMENT;
    }
    return kind != STRONGROOM__BLOB_CHANGE__CHANGE_CREATE &&
                   request->upload.len != SR_BLOB_UPLOAD_BYTES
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

/* Whether a blob of @size bytes fits now. If not, @call has failed. No space is reserved, because
 * idle uploads could then block all others, so each chunk is checked too. A blob of one chunk is
 * treated like a put. */
static bool admit_size(struct sr_api *api, struct sr_call *call, int64_t size)
{
    struct sr_share *share = call->identity->share;
    const struct sr_quota *quota = &share->quotas[SR_RESOURCE_DATABASE];
    if (size <= (int64_t)SR_BLOB_CHUNK_BYTES) {
        return true;
    }
    if (sr_store_would_be_nearly_full(api->env->store, size)) {
        sr_call_fail_api(call, SR_API_NO_SPACE);
        return false;
    }
    if (quota->used + size > quota->limit) {
        sr_share_report(share, SR_RESOURCE_DATABASE);
        api_fail_share(call, SR_API_SHARE_EXCEEDED, SR_RESOURCE_DATABASE);
        return false;
    }
    return true;
}

static void handle_create(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .resume = on_created, .destroy = wipe_creation};
    const Strongroom__V1__BlobUploadRequest *request = (const void *)message;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    enum sr_api_error error = sr_blob_set_media_type(&blob, sr_bytes_of(request->media_type))
                                  ? validate(api, request, STRONGROOM__BLOB_CHANGE__CHANGE_CREATE)
                                  : SR_API_MEDIA_TYPE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    if (!admit_size(api, call, request->size)) {
        return;
    }
    Strongroom__Caller caller;
    (void)api_fill_caller(api, call, &caller);
    uint8_t token[SR_BLOB_UPLOAD_BYTES];
    SR_AUTO_WIPE(token);
    SR_AUTO(sr_buf_wipe) struct sr_buf secret = {0};
    /* The proposal can refresh the users, which frees the caller's name. */
    char owner[SR_ACTOR_BYTES_MAX + 1];
    (void)snprintf(owner, sizeof(owner), "%s", owner_of(call, &caller));
    sr_upload_begin(&blob, owner_of(call, &caller), sr_bytes_from(request->key), token, &secret);

    Strongroom__BlobUpload upload = STRONGROOM__BLOB_UPLOAD__INIT;
    upload.key = request->key;
    upload.id = (ProtobufCBinaryData){sizeof(blob.id), blob.id};
    upload.ttl = request->ttl > 0 ? (uint32_t)request->ttl : SR_UPLOAD_TTL_DEFAULT;
    upload.size = (uint64_t)request->size;
    upload.secret = sr_binary_from(sr_buf_bytes(&secret));
    upload.owner = owner;
    Strongroom__BlobChange change = SR_BLOB_CHANGE(CREATE, create, &upload);
    Strongroom__Command command = SR_COMMAND(BLOB, blob, &change);
    call->has_request_id = false; /* a stored result would lack the token */
    struct api_pending *pending = api_propose_with(api, call, &command, &ops);
    if (pending != NULL) {
        memcpy(API_PENDING_STATE(pending, struct creation)->upload, token, sizeof(token));
    }
}

/* Validates the write or abort @request, and sets the key and the ID of @ret. SR_NOT_FOUND, without
 * @err: this node has no such open upload of the caller. */
static int find_upload(struct sr_api *api, const struct sr_call *call,
                       const Strongroom__V1__BlobUploadRequest *request,
                       Strongroom__BlobChange__ChangeCase kind, struct sr_blob *ret,
                       struct sr_err *err)
{
    SR_TRY(sr_reject(err, validate(api, request, kind)));
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_upload_wipe) struct sr_upload upload = {0};
    struct sr_bytes key = sr_bytes_from(request->key);
    Strongroom__Caller caller;
    /* If the login has just expired, the client must log in again, and not give up its upload. */
    if (api_fill_caller(api, call, &caller) == SR_API_INVALID_TOKEN && !caller.administrator) {
        return sr_reject(err, SR_API_INVALID_TOKEN);
    }
    SR_TRY(sr_view_open(api->env->store, &view, err));
    SR_TRY(sr_upload_get(view, request->upload.data, key, &upload, err));
    if (!sr_upload_open(view, &upload, request->upload.data, owner_of(call, &caller), key, ret)) {
        return SR_NOT_FOUND;
    }
    if (kind == STRONGROOM__BLOB_CHANGE__CHANGE_WRITE &&
        !sr_upload_allows_chunk(&upload, (uint64_t)request->offset, request->data.len)) {
        return sr_reject(err, SR_API_UPLOAD_SIZE);
    }
    return SR_OK;
}

/* Like find_upload. False: @call has finished, or will be retried. */
static bool open_upload(struct sr_api *api, struct sr_call *call,
                        const Strongroom__V1__BlobUploadRequest *request,
                        Strongroom__BlobChange__ChangeCase kind, struct sr_blob *ret)
{
    struct sr_err err = {0};
    call->has_request_id = false; /* both methods can be repeated without one */
    int status = find_upload(api, call, request, kind, ret, &err);
    if (status == SR_OK) {
        return true;
    }
    if (status != SR_NOT_FOUND) {
        api_fail_read(api, call, &err);
    } else if (kind == STRONGROOM__BLOB_CHANGE__CHANGE_WRITE) {
        /* Another node may have created the upload, and this one may not have applied that yet. */
        api_reject_after_catch_up(api, call, SR_API_UPLOAD_NOT_FOUND);
    } else if (api_is_caught_up(api, call)) { /* the abort has reached its goal */
        Strongroom__V1__BlobUploadResponse response = STRONGROOM__V1__BLOB_UPLOAD_RESPONSE__INIT;
        api_reply(api, call, sr_store_revision(api->env->store), &response.base);
    }
    return false;
}

static void handle_write(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__BlobUploadRequest *request = (const void *)message;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    if (!open_upload(api, call, request, STRONGROOM__BLOB_CHANGE__CHANGE_WRITE, &blob)) {
        return;
    }
    Strongroom__BlobUpload upload = STRONGROOM__BLOB_UPLOAD__INIT;
    upload.key = request->key;
    upload.id = (ProtobufCBinaryData){sizeof(blob.id), blob.id};
    upload.number = (uint32_t)((uint64_t)request->offset / SR_BLOB_CHUNK_BYTES);
    const struct sr_config *config = api->env->config;
    size_t min_bytes = config != NULL ? config->storage.compression_min_bytes : 0;
    bool compresses = min_bytes > 0 && request->data.len >= min_bytes;
    SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
    uint8_t summary[SR_BLOB_SUMMARY_BYTES];
    sr_blob_encrypt_chunk(&blob, upload.number, sr_bytes_from(request->data),
                          compresses ? api_state(api, &api_blob_service) : NULL, &chunk, summary);
    upload.chunk = sr_binary_from(sr_buf_bytes(&chunk));
    upload.summary = (ProtobufCBinaryData){sizeof(summary), summary};
    Strongroom__BlobChange change = SR_BLOB_CHANGE(WRITE, write, &upload);
    Strongroom__Command command = SR_COMMAND(BLOB, blob, &change);
    api_propose(api, call, &command);
}

static void handle_abort(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__BlobUploadRequest *request = (const void *)message;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {0};
    if (!open_upload(api, call, request, STRONGROOM__BLOB_CHANGE__CHANGE_ABORT, &blob)) {
        return;
    }
    Strongroom__BlobUpload upload = STRONGROOM__BLOB_UPLOAD__INIT;
    upload.key = request->key;
    upload.id = (ProtobufCBinaryData){sizeof(blob.id), blob.id};
    Strongroom__BlobChange change = SR_BLOB_CHANGE(ABORT, abort, &upload);
    Strongroom__Command command = SR_COMMAND(BLOB, blob, &change);
    api_propose(api, call, &command);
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
    response.media_type = blob.media_type;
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

static int step_read(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    int status = pack_read(batch->input, view, &read_of(pending)->body, batch);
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
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = api_authorize_batch,
                                               .step = step_read,
                                               .finish = finish_read,
                                               .reset = reset_read};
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
    pending->read_size = request->limit > 0 ? API_READ_BULK : API_READ_GET;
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
    {SR_METHOD_BLOB_WRITE, handle_write, .flags = IGNORES_REQUEST_ID},
    {SR_METHOD_BLOB_CREATE, handle_create, .flags = IGNORES_REQUEST_ID},
    {SR_METHOD_BLOB_ABORT, handle_abort, .flags = IGNORES_REQUEST_ID},
    /* Its subrequests are authorized. */
    {SR_METHOD_BLOB_HTTP, api_blob_http, .flags = OPEN},
    {0},
};

const struct api_service api_blob_service = {
    .methods = methods, .open = open_blobs, .close = close_blobs};
