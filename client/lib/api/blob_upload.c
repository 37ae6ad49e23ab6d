/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads blobs. Each chunk is a background call, and the application's call is parked while the
 * window is full. Every chunk and the commit require the upload marker. The cluster deletes the
 * marker and the chunks together, so a commit cannot publish a blob that lacks a chunk. A promotion
 * can lose the end of the log, so the commit also requires the chunk that was written last.
 */
#include <openssl/rand.h>
#include <stdio.h>

#include "client/lib/api/blob.h"
#include "client/lib/api/lease.h"

#define WINDOW_CHUNKS       4
#define DEFAULT_TTL_SECONDS 60

/* Records the failure of @call, if it is the upload's first. */
static void note_failure(struct strongroom_blob *blob, const struct call *call)
{
    if (blob->failure == STRONGROOM_OK && !call_is_ok(call)) {
        blob->failure = call->result.code;
        snprintf(blob->message, sizeof(blob->message), "%s", call->message);
    }
}

/* Whether the upload can continue. If not, both it and @call have failed. */
static bool is_healthy(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (call_is_ok(call) && blob->is_closed) {
        call_fail(call, STRONGROOM_CANCELLED, "the blob was closed");
    } else if (call_is_ok(call) && blob->failure != STRONGROOM_OK) {
        call_fail(call, blob->failure, "the upload has failed: %s", blob->message);
    }
    note_failure(blob, call);
    return call_is_ok(call);
}

static Etcdserverpb__Compare *if_marked(Etcdserverpb__Compare *compare,
                                        const struct strongroom_blob *blob)
{
    return condition_make(compare, STRONGROOM_VERSION_OF, binary_of(blob->keys.marker),
                          STRONGROOM_GREATER, 0);
}

/* Reads the response to a transaction with if_marked. False: the call has failed. */
static bool was_marked(struct call *call)
{
    if (kv_read_response(call) && !call->result.succeeded) {
        call->outcome_unknown = false;
        call->result.hint = "upload the blob again";
        call_fail(call, STRONGROOM_EXPIRED,
                  "the upload has expired, or the blob was replaced or deleted meanwhile");
    }
    call->result.response_count = 0;
    return call_is_ok(call);
}

/* ---- Starting ---- */

static void on_marked(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (kv_read_response(call)) {
        call->result.lease = blob->lease;
        blob->state = BLOB_WRITING;
    }
}

static void on_granted(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (!lease_read_grant(call)) {
        return;
    }
    struct operation put;
    blob->lease = call->result.lease;
    /* The request ID keeps a delayed attempt from recreating the marker after its deletion. */
    kv_send(call,
            operation_put(&put, binary_of(blob->keys.marker), binary_of(strongroom_text("")),
                          &(struct strongroom_options){.lease = blob->lease}),
            CALL_WRITE, on_marked);
}

enum strongroom_code strongroom_blob_create(struct strongroom *client, struct strongroom_bytes key,
                                            int64_t ttl_seconds, struct strongroom_blob **ret_blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct strongroom_blob *blob = *ret_blob = blob_new(call, key);
    if (blob == NULL) {
        return call_run(client, call, ret);
    }
    blob->header.chunk_size = BLOB_CHUNK_BYTES;
    call->flags &= ~(uint32_t)STRONGROOM_REPEATABLE;
    if (RAND_bytes(blob->header.id, BLOB_ID_BYTES) != 1 ||
        !blob_keys_make(&blob->arena, key, blob->header.id, &blob->keys) ||
        !sr_buf_try_reserve(&blob->manifest, BLOB_HEADER_BYTES)) {
        call_fail_no_memory(call);
    } else {
        (void)sr_buf_extend(&blob->manifest, BLOB_HEADER_BYTES);
        lease_grant(call, ttl_seconds != 0 ? ttl_seconds : DEFAULT_TTL_SECONDS, on_granted);
    }
    return call_run(client, call, ret);
}

/* ---- Chunks ---- */

struct chunk_write {
    struct strongroom_blob *blob;
    uint32_t number;
};

static void note_chunk(struct call *background)
{
    const struct chunk_write *write = background->task;
    struct strongroom_blob *blob = write->blob;
    const Etcdserverpb__ResponseHeader *header =
        ((const Etcdserverpb__TxnResponse *)background->response)->header;
    if (header == NULL) {
        call_fail(background, STRONGROOM_PROTOCOL, "the response has no header");
    } else if (blob->last_revision != 0 && header->cluster_id != blob->cluster_id) {
        call_fail(background, STRONGROOM_EXPIRED, "a promotion may have lost a chunk");
    } else if (header->revision > blob->last_revision) {
        blob->cluster_id = header->cluster_id;
        blob->last_revision = header->revision;
        blob->last_number = write->number;
    }
}

static void on_chunk_stored(struct call *background)
{
    struct strongroom_blob *blob = ((struct chunk_write *)background->task)->blob;
    if (was_marked(background)) {
        note_chunk(background);
    }
    note_failure(blob, background);
    blob->chunks_in_flight--;
    if (blob->call != NULL && blob->call->state == CALL_PARKED) {
        call_finish(blob->call);
    }
    blob_unref(blob);
}

static void send_chunk(struct call *call, struct strongroom_bytes chunk)
{
    struct strongroom_blob *blob = call->task;
    uint32_t number = (uint32_t)(blob->header.size / BLOB_CHUNK_BYTES);
    uint8_t hash[BLOB_HASH_BYTES];
    if (number == BLOB_CHUNKS_MAX) {
        call_fail(call, STRONGROOM_LIMIT, "a blob has at most 32 GiB");
        return;
    }
    if (!blob_hash_unlocked(call, chunk, hash)) {
        return;
    }
    struct call *background =
        sr_buf_try_reserve(&blob->manifest, sizeof(hash)) ? call_new(call->client, NULL) : NULL;
    struct chunk_write *write =
        background == NULL ? NULL : call_alloc(background, &background->scratch, sizeof(*write));
    if (write == NULL) {
        call_drop(background);
        call_fail_no_memory(call);
        return;
    }
    *write = (struct chunk_write){blob, number};
    background->task = write;
    sr_buf_append(&blob->manifest, hash, sizeof(hash));
    blob->header.size += chunk.size;
    blob->chunks_in_flight++;
    blob->references++;
    background->generation = blob->generation;
    background->caller = blob->caller;
    background->deadline_ms = blob->timeout_ms == STRONGROOM_FOREVER
                                  ? CALL_NEVER
                                  : call->client->now_ms + blob->timeout_ms;
    struct operation put, txn;
    Etcdserverpb__Compare marked;
    Etcdserverpb__Compare *condition = if_marked(&marked, blob);
    Etcdserverpb__RequestOp *op =
        operation_put(&put, binary_of(blob_chunk_key(&blob->keys, number)), binary_of(chunk), NULL);
    kv_send(background, operation_if(&txn, &condition, 1, &op, 1), CALL_LEASED_WRITE,
            on_chunk_stored);
}

/* Moves unsent bytes into the current chunk, or sends a full chunk. */
static void consume(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    size_t space = BLOB_CHUNK_BYTES - blob->chunk.size;
    struct strongroom_bytes part = {blob->unsent.data,
                                    blob->unsent.size < space ? blob->unsent.size : space};
    blob->unsent = (struct strongroom_bytes){part.data + part.size, blob->unsent.size - part.size};
    if (part.size == BLOB_CHUNK_BYTES) {
        send_chunk(call, part);
    } else if (!sr_buf_try_reserve(&blob->chunk, part.size)) {
        call_fail_no_memory(call);
    } else {
        sr_buf_append(&blob->chunk, part.data, part.size);
    }
    if (blob->chunk.size == BLOB_CHUNK_BYTES) {
        send_chunk(call, bytes_in(&blob->chunk));
        sr_buf_clear(&blob->chunk);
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

/* ---- Committing ---- */

static void on_committed(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (was_marked(call)) {
        blob->state = BLOB_UNUSABLE;
        call->outcome_unknown = true; /* in case the description fails */
        blob_describe(call, call->result.revision);
    }
    if (call->result.code == STRONGROOM_OUTCOME_UNKNOWN) {
        blob->state = BLOB_COMMIT_UNKNOWN;
    } else {
        note_failure(blob, call);
    }
}

/* Returns the first @size bytes of the marker, followed by "0". */
static ProtobufCBinaryData bound(struct call *call, size_t size)
{
    const struct strongroom_blob *blob = call->task;
    char *key = call_alloc(call, &call->scratch, size + 1);
    if (key != NULL) {
        *(char *)mempcpy(key, blob->keys.marker.data, size) = '0';
    }
    return (ProtobufCBinaryData){size + 1, (uint8_t *)key};
}

static void send_commit(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    struct strongroom_bytes marker = blob->keys.marker;
    struct strongroom_bytes parts = {marker.data, marker.size - SR_RESERVED_ID_DIGITS - 1};
    /* Everything under the blob's key except this upload's chunks. '0' follows '/'. */
    struct key_range before = {binary_of(parts), bound(call, marker.size)};
    struct key_range after = {bound(call, marker.size - 1), bound(call, parts.size - 1)};
    struct operation all[4];
    Etcdserverpb__Compare compares[2];
    Etcdserverpb__Compare *conditions[] = {
        if_marked(&compares[0], blob),
        condition_make(&compares[1], STRONGROOM_MOD_REVISION_OF,
                       binary_of(blob_chunk_key(&blob->keys, blob->last_number)),
                       STRONGROOM_GREATER, blob->last_revision - 1)};
    blob_header_encode(&blob->header, blob->manifest.data);
    Etcdserverpb__RequestOp *ops[] = {operation_put(&all[0], binary_of(blob->keys.manifest),
                                                    binary_of(bytes_in(&blob->manifest)), NULL),
                                      operation_delete(&all[1], before, NULL),
                                      operation_delete(&all[2], after, NULL)};
    if (is_healthy(call)) {
        kv_send(call, operation_if(&all[3], conditions, 2, ops, 3), CALL_WRITE, on_committed);
    }
}

static void continue_commit(struct call *call)
{
    struct strongroom_blob *blob = call->task;
    if (is_healthy(call) && blob->chunk.size > 0 && blob->chunks_in_flight < WINDOW_CHUNKS) {
        send_chunk(call, bytes_in(&blob->chunk));
        sr_buf_clear(&blob->chunk);
    }
    if (is_healthy(call) && blob->chunks_in_flight > 0) {
        call_park(call, NULL, CALL_NEVER, continue_commit);
    } else if (call_is_ok(call)) {
        send_commit(call);
    }
}

enum strongroom_code strongroom_blob_commit(struct strongroom_blob *blob,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct strongroom *client = blob != NULL ? blob->client : NULL;
    struct call *call = call_begin(client, &options);
    if (blob != NULL &&
        blob_attach(call, blob, options->repeat != NULL ? BLOB_COMMIT_UNKNOWN : BLOB_WRITING)) {
        call->flags &= ~(uint32_t)STRONGROOM_REPEATABLE; /* a second attempt finds no marker */
        set_timeout(blob, options);
        continue_commit(call);
    }
    return call_run(client, call, ret);
}
