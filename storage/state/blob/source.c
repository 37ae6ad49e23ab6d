/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles a put whose value is a blob, a large value that is stored in chunks. Such a put has no
 * value of its own. It names a source: a finished upload, or another record to copy.
 *
 * The value to store contains the blob's encryption key. It may itself have to be encrypted for a
 * subject (a person who can be erased), which apply cannot do. So the receiving node resolves the
 * source: it builds the value, and notes the source's revision in the command. Apply then checks
 * that the source still has that revision. If it has another, the node resolves and proposes the
 * put again, a limited number of times.
 */
#include "storage/state/blob/source.h"

#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"
#include "storage/state/blob/upload.h"

/* Gets the version of @key that was written at exactly @revision, or leaves @ret unchanged. A
 * compacted or purged one counts as missing even if this node still stores it. Other members may
 * have removed it, and its chunks may be deleted. */
static int get_earlier_source(struct sr_view *view, struct sr_bytes key, int64_t revision,
                              struct sr_version *ret, struct sr_err *err)
{
    struct sr_version version = {0};
    int status = revision > 0 ? sr_view_get(view, key, revision, &version, err) : SR_NOT_FOUND;
    if (status == SR_OK && version.mod_revision == revision) {
        status = sr_view_check_retained(view, key, &version, err);
        *ret = status == SR_OK ? version : *ret;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Gets the version of the blob to copy, or of the open upload. It is zeroed if there is none. That
 * is no error here, because only apply may reject a missing source: the receiving node can lag
 * behind. */
static int get_source(struct sr_view *view, const Etcdserverpb__PutRequest *put,
                      struct sr_version *ret, struct sr_err *err)
{
    const Etcdserverpb__BlobSource *source = put->blob;
    *ret = (struct sr_version){0};
    if (source->copy.len > 0 && source->copy_revision != 0) {
        return get_earlier_source(view, sr_bytes_from(source->copy), source->copy_revision, ret,
                                  err);
    }
    if (source->copy.len > 0) {
        int status = sr_view_get(view, sr_bytes_from(source->copy), INT64_MAX, ret, err);
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    SR_AUTO(sr_upload_wipe) struct sr_upload upload = {0};
    SR_TRY(sr_upload_get(view, source->id.data, sr_bytes_from(put->key), &upload, err));
    /* An upload that an abort or an erasure has closed keeps its key for a while, but must not be
     * published. */
    *ret = upload.ttl > 0 ? upload.version : (struct sr_version){0};
    return SR_OK;
}

struct resolver {
    struct sr_store *store;
    struct sr_view *view; /* NULL until the first blob */
    const char *user;
    struct sr_arena *arena;
    uint64_t chunks; /* of the uploads so far */
    int status;      /* a failure of the view, which a visitor cannot return */
    struct sr_err *err;
};

/* Sets the digest of @blob. SR_INVALID: its @upload does not have exactly blob->size bytes, or has
 * declared another size. */
static int complete(struct sr_view *view, const struct sr_upload *upload, struct sr_blob *blob,
                    struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf summaries = {0};
    uint64_t count = sr_blob_chunk_count(blob);
    /* The upload's key is written at its creation, and once for each chunk. The count also detects
     * chunks beyond the stated size, whose summaries are not read below. */
    if ((uint64_t)upload->version.version != 1 + count ||
        (upload->size != 0 && upload->size != blob->size)) {
        return SR_INVALID;
    }
    /* A summary is the encrypted hash and size of one chunk, so the chunks themselves need not be
     * read. A missing summary needs no check here, because it fails to decrypt below. */
    for (uint64_t group = 0; group * SR_BLOB_GROUP_CHUNKS < count; group++) {
        struct sr_version version;
        SR_TRY(sr_blob_get_part(view, sr_blob_name(blob->id, SR_BLOB_SUMMARIES, group, 0),
                                INT64_MAX, &version, &summaries, err));
    }
    return sr_blob_set_digest(blob, sr_buf_bytes(&summaries)) ? SR_OK : SR_INVALID;
}

/* Completes @blob from the upload that @put publishes. SR_NOT_FOUND or SR_INVALID: it is unusable.
 */
static int resolve_upload(struct resolver *resolver, const Etcdserverpb__PutRequest *put,
                          struct sr_blob *blob, struct sr_err *err)
{
    Etcdserverpb__BlobSource *source = put->blob;
    const uint8_t *token = source->upload.data;
    struct sr_bytes key = sr_bytes_from(put->key);
    SR_AUTO(sr_upload_wipe) struct sr_upload upload = {0};
    SR_TRY(sr_upload_get(resolver->view, token, key, &upload, err));
    source->revision = upload.version.mod_revision;
    bool is_open = sr_upload_open(resolver->view, &upload, token, resolver->user, key, blob);
    /* Apply finds the upload by this ID. It must find one that this node has not applied yet, so
     * that the put is resolved again, but not one of another user or record. */
    if (is_open || source->revision == 0) {
        memcpy(source->id.data, token, SR_BLOB_ID_BYTES);
    }
    return is_open ? complete(resolver->view, &upload, blob, err) : SR_NOT_FOUND;
}

/* The same for the record that @put copies. */
static int resolve_copy(struct resolver *resolver, const Etcdserverpb__PutRequest *put,
                        struct sr_blob *blob, struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(get_source(resolver->view, put, &version, err));
    put->blob->revision = version.mod_revision;
    return sr_blob_of_version(resolver->view, sr_bytes_from(put->blob->copy), &version, blob, err);
}

/* Fills the buffers of @put for the ID and the value. */
static int resolve_put(struct resolver *resolver, Etcdserverpb__PutRequest *put, struct sr_err *err)
{
    Etcdserverpb__BlobSource *source = put->blob;
    SR_AUTO(sr_blob_wipe) struct sr_blob blob = {.size = (uint64_t)source->size};
    /* A command without a blob thus does not pay for a view. */
    if (resolver->view == NULL) {
        SR_TRY(sr_view_open(resolver->store, &resolver->view, err));
    }
    memset(source->id.data, 0, SR_BLOB_ID_BYTES);
    int status = source->copy.len > 0 ? resolve_copy(resolver, put, &blob, err)
                                      : resolve_upload(resolver, put, &blob, err);
    /* The token has half of the blob's key, and must not meet the other half in the log. Apply does
     * not need the size either, which becomes part of the value. */
    source->upload = (ProtobufCBinaryData){0};
    source->size = 0;
    /* The value stays empty, and apply decides. The put may be in a branch that is not taken, or
     * this node may not have applied the last chunk yet. */
    if (status == SR_INVALID || status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    /* The ID of a copied blob is known only now. Apply needs it to write the reference. */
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
    /* The put must have exactly one source, and no value. */
    if (value->len > 0 || source->upload.len != (source->copy.len > 0 ? 0 : SR_BLOB_UPLOAD_BYTES)) {
        return SR_API_BLOB_SOURCE;
    }
    /* Each chunk's summary is decrypted on this thread, so the limit is for the entire command. A
     * negative size becomes a huge one, and is rejected too. */
    resolver->chunks += sr_blob_chunk_count(&(struct sr_blob){.size = (uint64_t)source->size});
    if (resolver->chunks > SR_BLOB_CHUNKS_MAX) {
        return SR_API_BLOB_ARGUMENT;
    }
    /* One allocation holds the value and then the ID. It is in the caller's arena, because the
     * command points to both until it is packed. */
    value->data = sr_arena_alloc(resolver->arena, SR_BLOB_VALUE_BYTES_MAX + SR_BLOB_ID_BYTES);
    if (value->data == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    source->id = (ProtobufCBinaryData){SR_BLOB_ID_BYTES, value->data + SR_BLOB_VALUE_BYTES_MAX};
    resolver->status = resolve_put(resolver, sr_put_of_value(value), resolver->err);
    return resolver->status == SR_OK ? SR_API_NONE : SR_API_STORE_FAILED;
}

int sr_blob_resolve(struct sr_store *store, const Strongroom__Command *command, const char *user,
                    struct sr_arena *arena, struct sr_err *err)
{
    struct resolver resolver = {.store = store, .user = user, .arena = arena, .err = err};
    enum sr_api_error error = sr_command_visit_values(command, resolve_value, &resolver);
    sr_view_close(resolver.view);
    /* A failure comes first, because it has set @err. Its API error has only stopped the visit. */
    SR_TRY(resolver.status);
    return sr_reject(err, error);
}

/* A copy shares the blob's key with each version of its source, also in backups. The erasure of one
 * subject would leave that key readable through the other record (decision 0225). */
static bool changes_subject(const struct sr_view *view, const Etcdserverpb__PutRequest *put)
{
    return put->blob->copy.len > 0 &&
           !sr_bytes_equal(sr_view_subject(view, sr_bytes_from(put->blob->copy)),
                           sr_view_subject(view, sr_bytes_from(put->key)));
}

int sr_blob_check(struct sr_view *view, const Etcdserverpb__PutRequest *put, struct sr_err *err)
{
    const Etcdserverpb__BlobSource *source = put->blob;
    if (source == NULL) {
        return SR_OK;
    }
    /* These fields come from another node, and apply relies on their sizes. */
    if (source->id.len != SR_BLOB_ID_BYTES ||
        put->value.len > SR_BLOB_VALUE_BYTES_MAX + SR_SUBJECT_OVERHEAD_BYTES) {
        return sr_reject(err, SR_API_BLOB_SOURCE);
    }
    if (changes_subject(view, put)) {
        return sr_reject(err, SR_API_BLOB_OTHER_SUBJECT);
    }
    /* A stale source is detected before an empty value, because resolving it again may succeed. */
    struct sr_version version;
    SR_TRY(get_source(view, put, &version, err));
    if (version.mod_revision == 0) {
        return sr_reject(err,
                         source->copy.len > 0 ? SR_API_BLOB_NOT_FOUND : SR_API_UPLOAD_NOT_FOUND);
    }
    /* The receiving node built this descriptor from another version of the source, so it may name
     * the wrong chunks. Nothing has been written. The rejection is not stored under the request ID,
     * so that a retry builds the descriptor again. */
    if (version.mod_revision != source->revision) {
        return sr_reject(err, SR_API_BLOB_SOURCE_CHANGED);
    }
    /* Apply does not decrypt the value, so it recognizes an unresolved source by the size. A real
     * value has a descriptor and a trailer, and is longer than this even without encryption. */
    if (put->value.len <= SR_BLOB_TRAILER_BYTES + SR_SUBJECT_OVERHEAD_BYTES) {
        return sr_reject(err, source->copy.len > 0 ? SR_API_NOT_A_BLOB : SR_API_UPLOAD_INCOMPLETE);
    }
    return SR_OK;
}
