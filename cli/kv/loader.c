/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes records in bulk, with a ring of batches in flight. They may commit in any order, and a
 * transaction may put a key only once, so a key whose hash is already in the ring waits until the
 * ring is empty.
 */
#include "cli/kv/loader.h"

#include "base/crc32.h"
#include "proto/history.pb-c.h"
#include "proto/message.h"

#define BATCH_BYTES_MAX ((size_t)512 * 1024)

void loader_open(struct loader *loader, struct command_context *ctx, int64_t total)
{
    command_client(ctx);
    *loader = (struct loader){
        .ctx = ctx, .progress = {.verb = "imported", .total = total}, .txn = strongroom_txn_new()};
}

static void handle_result(struct loader *loader, const struct strongroom_result *result,
                          size_t count)
{
    if (loader->exit_code != EXIT_DONE) {
        return;
    }
    if (result->code == STRONGROOM_OK || result->code == STRONGROOM_RESPONSE_LOST) {
        progress_add(&loader->progress, (int64_t)count);
        return;
    }
    char hint[320];
    snprintf(hint, sizeof(hint),
             "%s. Some records may have been written, so import all of them again%s",
             result->code == STRONGROOM_OUTCOME_UNKNOWN ? "check `strongroom status`"
                                                        : sr_remote_hint(result),
             loader->with_origins.size > 0 ? " with --resume" : "");
    loader->exit_code = output_failed_call(loader->ctx->command, result, hint);
}

static void on_committed(void *arg, const struct strongroom_result *result)
{
    struct loader_batch *batch = arg;
    handle_result(batch->loader, result, batch->count);
    batch->loader->in_flight--;
    batch->count = 0;
}

static bool has_error(const struct strongroom_result *result, enum sr_api_error error)
{
    return result->code != STRONGROOM_OK && sr_api_error_of_name(result->reason) == error;
}

/* Whether the newest version of @key is an imported one. Otherwise an application has written the
 * key, and the cluster may never have had the version that it has just rejected. */
static bool was_imported(struct command_context *ctx, struct sr_bytes key)
{
    struct sr_remote *remote = command_remote(ctx);
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    request.key = sr_binary_from(key);
    request.limit = 1;
    const Strongroom__V1__HistoryResponse *response = (const void *)sr_remote_call(
        remote, SR_METHOD_HISTORY_LIST, REMOTE_READ, &request.base, NULL, &(struct sr_err){0});
    bool is_imported =
        response != NULL && response->n_versions > 0 && response->versions[0]->origin != NULL;
    sr_arena_reset(&remote->arena);
    return is_imported;
}

/* Counts the only version of the batch, which the cluster has rejected as outdated. */
static void skip_outdated(struct loader *loader)
{
    loader->outdated++;
    if (!was_imported(loader->ctx, sr_buf_bytes(&loader->last_key))) {
        SR_AUTO(sr_buf_wipe) struct sr_buf shown = {0};
        text_escape(text_of(&loader->last_key), false, &shown);
        output_warning("a version of %.*s may be missing: the key has a later write that was not "
                       "imported, or you may not read it",
                       (int)shown.size, (const char *)shown.data);
        loader->doubtful++;
    }
}

/* Commits @batch, and waits for the result. The library's transactions have no origins. */
static void commit_with_origins(struct loader *loader, struct loader_batch *batch)
{
    struct command_context *ctx = loader->ctx;
    (void)strongroom_call(ctx->client, sr_method(SR_METHOD_KV_TXN)->path,
                          text_of(&loader->with_origins), NULL, command_result(ctx));
    loader->is_resuming = loader->is_resuming && has_error(ctx->result, SR_API_ORIGIN_OUTDATED);
    if (loader->is_resuming) {
        skip_outdated(loader);
    } else {
        handle_result(loader, ctx->result, batch->count);
    }
    sr_buf_wipe(&loader->with_origins);
    sr_buf_wipe(&loader->last_key);
    batch->count = 0;
}

void loader_flush(struct loader *loader)
{
    struct command_context *ctx = loader->ctx;
    struct loader_batch *batch = &loader->batches[loader->filling];
    struct strongroom_options options = {.done = on_committed, .arg = batch};
    if (batch->count == 0 || loader->exit_code != EXIT_DONE) {
        return;
    }
    if (loader->with_origins.size > 0) {
        commit_with_origins(loader, batch);
        return;
    }
    batch->loader = loader;
    loader->in_flight++;
    if (strongroom_commit(ctx->client, loader->txn, &options, command_result(ctx)) !=
        STRONGROOM_OK) {
        on_committed(batch, ctx->result);
    }
    strongroom_dispatch(ctx->client);
    strongroom_txn_reset(loader->txn);
    loader->txn_bytes = 0;
    loader->filling = (loader->filling + 1) % LOADER_BATCHES;
    while (loader->batches[loader->filling].count > 0) {
        command_poll(ctx, -1, -1);
    }
}

static void drain_ring(struct loader *loader)
{
    loader_flush(loader);
    while (loader->in_flight > 0) {
        command_poll(loader->ctx, -1, -1);
    }
}

static bool is_in_ring(const struct loader *loader, uint32_t hash)
{
    for (size_t i = 0; i < LOADER_BATCHES; i++) {
        for (size_t j = 0; j < loader->batches[i].count; j++) {
            if (loader->batches[i].hashes[j] == hash) {
                return true;
            }
        }
    }
    return false;
}

void loader_put(struct loader *loader, struct strongroom_bytes key, struct strongroom_bytes value)
{
    uint32_t hash = sr_crc32(key.data, key.size);
    size_t size = key.size + value.size;
    if (is_in_ring(loader, hash)) {
        drain_ring(loader);
    }
    if (loader->batches[loader->filling].count == SR_TXN_OPS_MAX ||
        loader->txn_bytes + size > BATCH_BYTES_MAX) {
        loader_flush(loader);
    }
    if (loader->exit_code != EXIT_DONE) {
        return;
    }
    if (size > BATCH_BYTES_MAX) { /* the largest records do not fit in a transaction */
        (void)strongroom_put(loader->ctx->client, key, value, NULL, command_result(loader->ctx));
        handle_result(loader, loader->ctx->result, 1);
        return;
    }
    struct loader_batch *batch = &loader->batches[loader->filling];
    batch->hashes[batch->count++] = hash;
    loader->txn_bytes += size;
    strongroom_txn_put(loader->txn, key, value, NULL);
}

void loader_put_with_origin(struct loader *loader, struct strongroom_bytes key,
                            struct strongroom_bytes value, const Etcdserverpb__Origin *origin)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = (ProtobufCBinaryData){key.size, sr_unconst(key.data)};
    put.value = (ProtobufCBinaryData){value.size, sr_unconst(value.data)};
    put.origin = sr_unconst(origin);
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT;
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    /* Protobuf merges concatenated messages, so each put is packed as a transaction of its own. */
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.success = (Etcdserverpb__RequestOp *[]){&op};
    txn.n_success = 1;

    struct loader_batch *batch = &loader->batches[loader->filling];
    uint32_t hash = sr_crc32(key.data, key.size);
    size_t size = etcdserverpb__txn_request__get_packed_size(&txn);
    /* A rejection does not name its record, so a resumed import sends one at a time. */
    if (loader->is_resuming || is_in_ring(loader, hash) || batch->count == SR_TXN_OPS_MAX ||
        loader->with_origins.size + size > BATCH_BYTES_MAX) {
        loader_flush(loader);
    }
    if (loader->exit_code == EXIT_DONE) {
        batch->hashes[batch->count++] = hash;
        sr_buf_wipe(&loader->last_key);
        sr_buf_append(&loader->last_key, key.data, key.size);
        sr_buf_reserve_wiping(&loader->with_origins, size);
        sr_message_append(&loader->with_origins, &txn.base);
    }
}

bool loader_put_unless_erased(struct loader *loader, struct strongroom_bytes key,
                              struct strongroom_bytes value)
{
    drain_ring(loader);
    if (loader->exit_code != EXIT_DONE) {
        return true;
    }
    (void)strongroom_put(loader->ctx->client, key, value, NULL, command_result(loader->ctx));
    if (has_error(loader->ctx->result, SR_API_SUBJECT_ERASED)) {
        return false;
    }
    handle_result(loader, loader->ctx->result, 1);
    return true;
}

bool loader_begin_blob(struct loader *loader, struct strongroom_bytes key,
                       const struct strongroom_upload *upload, bool may_be_erased)
{
    drain_ring(loader);
    if (loader->exit_code != EXIT_DONE) {
        return true;
    }
    (void)strongroom_blob_create(loader->ctx->client, key, upload, &loader->blob, NULL,
                                 command_result(loader->ctx));
    if (may_be_erased && has_error(loader->ctx->result, SR_API_SUBJECT_ERASED)) {
        return false;
    }
    handle_result(loader, loader->ctx->result, 0);
    return true;
}

void loader_write_blob(struct loader *loader, struct strongroom_bytes data)
{
    if (loader->exit_code == EXIT_DONE) {
        (void)strongroom_blob_write(loader->blob, data, NULL, command_result(loader->ctx));
        handle_result(loader, loader->ctx->result, 0);
    }
}

void loader_end_blob(struct loader *loader)
{
    if (loader->exit_code == EXIT_DONE) {
        (void)strongroom_blob_commit(loader->blob, NULL, command_result(loader->ctx));
        handle_result(loader, loader->ctx->result, 1);
    }
    strongroom_blob_close(SR_TAKE(loader->blob));
}

void loader_abort_blob(struct loader *loader)
{
    strongroom_blob_close(SR_TAKE(loader->blob));
}

int loader_close(struct loader *loader)
{
    strongroom_blob_close(loader->blob);
    drain_ring(loader);
    progress_clear();
    strongroom_txn_free(loader->txn);
    return loader->exit_code;
}
