/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves and checks the sources of blobs.
 */
#include "storage/state/blob/source.h"

#include "proto/message.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"

/* Gets the version of the blob to copy, or of the open upload. It is zeroed if there is none. */
static int get_source(struct sr_view *view, const Etcdserverpb__PutRequest *put,
                      struct sr_version *ret, struct sr_err *err)
{
    const Etcdserverpb__BlobSource *source = put->blob;
    *ret = (struct sr_version){0};
    if (source->copy.len > 0) {
        int status = sr_view_get(view, sr_bytes_from(source->copy), INT64_MAX, ret, err);
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    uint32_t ttl = 0;
    SR_TRY(sr_blob_get_upload(view, source->id.data, sr_bytes_from(put->key), ret, &ttl, err));
    *ret = ttl > 0 ? *ret : (struct sr_version){0};
    return SR_OK;
}

struct resolver {
    struct sr_store *store;
    struct sr_view *view; /* NULL until the first blob */
    const char *user;
    struct sr_arena *arena;
    uint64_t chunks; /* of the uploads so far */
    int status;
    struct sr_err *err;
};

/* Sets the digest of @blob. SR_INVALID: its @upload does not have exactly blob->size bytes. */
static int complete(struct sr_view *view, const struct sr_version *upload, struct sr_blob *blob,
                    struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf summaries = {0};
    uint64_t count = sr_blob_chunk_count(blob);
    if ((uint64_t)upload->version != 1 + count) {
        return SR_INVALID;
    }
    for (uint64_t group = 0; group * SR_BLOB_GROUP_CHUNKS < count; group++) {
        struct sr_version version;
        SR_TRY(sr_blob_get_part(view, sr_blob_name(blob->id, SR_BLOB_SUMMARIES, group, 0),
                                INT64_MAX, &version, &summaries, err));
    }
    return sr_blob_set_digest(blob, sr_buf_bytes(&summaries)) ? SR_OK : SR_INVALID;
}

/* Fills the buffers of @put for the ID and the value. */
static int resolve_put(struct resolver *resolver, Etcdserverpb__PutRequest *put, struct sr_err *err)
{
    Etcdserverpb__BlobSource *source = put->blob;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {.size = (uint64_t)source->size};
    if (resolver->view == NULL) {
        SR_TRY(sr_view_open(resolver->store, &resolver->view, err));
    }
    if (source->copy.len == 0) {
        sr_blob_of_upload(sr_bytes_from(source->upload), resolver->user, sr_bytes_from(put->key),
                          &blob);
    }
    memcpy(source->id.data, blob.id, sizeof(blob.id));
    source->upload = (ProtobufCBinaryData){0};
    source->size = 0;
    struct sr_version version;
    SR_TRY(get_source(resolver->view, put, &version, err));
    source->revision = version.mod_revision;
    int status =
        source->copy.len > 0
            ? sr_blob_of_version(resolver->view, sr_bytes_from(source->copy), &version, &blob, err)
            : complete(resolver->view, &version, &blob, err);
    if (status == SR_INVALID || status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    memcpy(source->id.data, blob.id, sizeof(blob.id));
    put->value.len = sr_blob_pack(&blob, put->value.data);
    return SR_OK;
}

static enum sr_api_error resolve_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                       bool is_put)
{
    struct resolver *resolver = arg;
    (void)key;
    if (!is_put || sr_put_of_value(value)->blob == NULL) {
        return SR_API_NONE;
    }
    Etcdserverpb__BlobSource *source = sr_put_of_value(value)->blob;
    if (value->len > 0 || source->upload.len != (source->copy.len > 0 ? 0 : SR_BLOB_UPLOAD_BYTES)) {
        return SR_API_BLOB_SOURCE;
    }
    resolver->chunks += sr_blob_chunk_count(&(struct sr_blob){.size = (uint64_t)source->size});
    if (resolver->chunks > SR_BLOB_CHUNKS_MAX) {
        return SR_API_BLOB_ARGUMENT;
    }
    value->data = sr_arena_alloc(resolver->arena, SR_BLOB_VALUE_BYTES_MAX + SR_BLOB_ID_BYTES);
    if (value->data == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    source->id = (ProtobufCBinaryData){SR_BLOB_ID_BYTES, value->data + SR_BLOB_VALUE_BYTES_MAX};
    resolver->status = resolve_put(resolver, sr_put_of_value(value), resolver->err);
    return resolver->status == SR_OK ? SR_API_NONE : SR_API_STORE_FAILED;
}

int sr_blob_resolve(struct sr_store *store, const Strongroom__Command *command, const char *user,
                    struct sr_arena *arena, enum sr_api_error *ret_error, struct sr_err *err)
{
    struct resolver resolver = {.store = store, .user = user, .arena = arena, .err = err};
    *ret_error = sr_command_visit_values(command, resolve_value, &resolver);
    sr_view_close(resolver.view);
    SR_TRY(resolver.status);
    return *ret_error == SR_API_NONE ? SR_OK : SR_INVALID;
}

/* A copy shares the blob's key with each version of its source, also in backups. The erasure of one
 * subject would leave that key readable through the other record (decision 0225). */
static bool changes_subject(const struct sr_view *view, const Etcdserverpb__PutRequest *put)
{
    return put->blob->copy.len > 0 &&
           !sr_bytes_equal(sr_view_subject(view, sr_bytes_from(put->blob->copy)),
                           sr_view_subject(view, sr_bytes_from(put->key)));
}

int sr_blob_check(struct sr_view *view, const Etcdserverpb__PutRequest *put,
                  enum sr_api_error *ret_error, struct sr_err *err)
{
    const Etcdserverpb__BlobSource *source = put->blob;
    if (source == NULL) {
        return SR_OK;
    }
    if (source->id.len != SR_BLOB_ID_BYTES ||
        put->value.len > SR_BLOB_VALUE_BYTES_MAX + SR_SUBJECT_OVERHEAD_BYTES) {
        *ret_error = SR_API_BLOB_SOURCE;
        return SR_OK;
    }
    if (changes_subject(view, put)) {
        *ret_error = SR_API_BLOB_OTHER_SUBJECT;
        return SR_OK;
    }
    struct sr_version version;
    SR_TRY(get_source(view, put, &version, err));
    if (version.mod_revision == 0) {
        *ret_error = source->copy.len > 0 ? SR_API_BLOB_NOT_FOUND : SR_API_UPLOAD_NOT_FOUND;
    } else if (version.mod_revision != source->revision) {
        *ret_error = SR_API_ENTRY_FULL; /* which is neither stored nor audited, but retried */
    } else if (put->value.len <= SR_BLOB_TRAILER_BYTES + SR_SUBJECT_OVERHEAD_BYTES) {
        /* The value is empty, though it may be encrypted. */
        *ret_error = source->copy.len > 0 ? SR_API_NOT_A_BLOB : SR_API_UPLOAD_INCOMPLETE;
    }
    return SR_OK;
}
