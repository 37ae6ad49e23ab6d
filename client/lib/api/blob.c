/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the lifetime of an open blob, and the deletion of a stored one.
 */
#include "client/lib/api/blob.h"

#include "client/lib/api/lease.h"

#define ARENA_BYTES_MAX ((size_t)1 << 20)

static bool check_key(struct call *call, struct strongroom_bytes key)
{
    if (key.size > STRONGROOM_KEY_MAX || !key_is_ordinary(key)) {
        call_fail(call, STRONGROOM_INVALID, "the blob's key is empty, too long, or reserved");
    }
    return call_is_ok(call);
}

void blob_unref(struct strongroom_blob *blob)
{
    if (--blob->references > 0) {
        return;
    }
    if (blob->lease != 0) { /* the cluster deletes the chunks, unless they are committed */
        lease_abandon(blob->client, blob->caller, blob->lease);
    }
    blob->client->references--;
    sr_buf_close(&blob->manifest);
    sr_buf_close(&blob->chunk);
    sr_arena_close(&blob->arena);
    sr_free(blob);
}

static void detach(struct call *call)
{
    struct strongroom_blob *blob = call->task;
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
        call->generation = blob->generation;
        call->caller = call->caller != NULL ? call->caller : blob->caller;
        call->task = blob;
        call->cleanup = detach;
    }
    return call_is_ok(call);
}

struct strongroom_blob *blob_new(struct call *call, struct strongroom_bytes key)
{
    if (call == NULL || !check_key(call, key)) {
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
    blob->keys.manifest = key_join(&blob->arena, key, strongroom_text(""));
    blob->caller = call_copy_caller(call, &blob->arena, call->caller);
    if (blob->keys.manifest.data == NULL || !call_is_ok(call)) {
        blob_unref(blob);
        call_fail_no_memory(call);
        return NULL;
    }
    (void)blob_attach(call, blob, BLOB_UNUSABLE);
    return blob;
}

bool blob_hash_unlocked(struct call *call, struct strongroom_bytes data,
                        uint8_t ret[BLOB_HASH_BYTES])
{
    client_unlock(call->client);
    bool is_made = blob_hash(data, ret);
    client_lock(call->client);
    if (!is_made) {
        call_fail_no_memory(call);
    }
    return is_made;
}

void blob_describe(struct call *call, int64_t mod_revision)
{
    struct strongroom_blob *blob = call->task;
    struct strongroom_bytes hashes = {(const char *)blob->manifest.data + BLOB_HEADER_BYTES,
                                      blob->manifest.size - BLOB_HEADER_BYTES};
    struct strongroom_blob_info *info = call_alloc(call, &call->scratch, sizeof(*info));
    if (info != NULL && blob_hash_unlocked(call, hashes, info->digest)) {
        info->size = (int64_t)blob->header.size;
        info->mod_revision = mod_revision;
        call->result.blob = info;
    }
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
    if (blob->call != NULL && blob->call->state == CALL_PARKED) {
        call_finish(blob->call);
    }
    if (blob->lease != 0) { /* now, because strongroom_close does not wait for chunks in flight */
        lease_abandon(client, blob->caller, blob->lease);
        blob->lease = 0;
    }
    blob_unref(blob);
    client_unlock(client);
}

static void on_deleted(struct call *call)
{
    if (kv_read_response(call)) {
        call->result.count = call->result.response_count > 0 ? call->result.responses[0].count : 0;
        call->result.response_count = 0;
    }
}

static void send_delete(struct call *call, struct strongroom_bytes key)
{
    const struct strongroom_options prefix = {.flags = STRONGROOM_PREFIX};
    struct strongroom_bytes parts = kv_key_below(call, key, &SR_BLOB_INFIX[1]);
    struct key_range range;
    if (parts.data != NULL && kv_keys(call, &call->arena, parts, &prefix, &range)) {
        struct operation all[3];
        Etcdserverpb__RequestOp *ops[] = {
            operation_delete(&all[0], (struct key_range){.key = binary_of(key)}, NULL),
            operation_delete(&all[1], range, NULL)};
        kv_send(call, operation_if(&all[2], NULL, 0, ops, 2), CALL_WRITE, on_deleted);
    }
}

enum strongroom_code strongroom_blob_delete(struct strongroom *client, struct strongroom_bytes key,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL && check_key(call, key)) {
        send_delete(call, key);
    }
    return call_run(client, call, ret);
}
