/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes records in bulk, with a ring of batches in flight. They may commit in any order, and a
 * transaction may put a key only once, so a key whose hash is already in the ring waits until the
 * ring is empty.
 */
#include "cli/kv/loader.h"

#include "base/crc32.h"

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
             "%s. Some records may have been written, so import all of them again",
             result->code == STRONGROOM_OUTCOME_UNKNOWN ? "check `strongroom status`"
                                                        : sr_remote_hint(result));
    loader->exit_code = output_failed_call(loader->ctx->command, result, hint);
}

static void on_committed(void *arg, const struct strongroom_result *result)
{
    struct loader_batch *batch = arg;
    handle_result(batch->loader, result, batch->count);
    batch->loader->in_flight--;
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

static bool is_erased(const struct strongroom_result *result)
{
    return result->code != STRONGROOM_OK &&
           sr_api_error_of_name(result->reason) == SR_API_SUBJECT_ERASED;
}

bool loader_put_unless_erased(struct loader *loader, struct strongroom_bytes key,
                              struct strongroom_bytes value)
{
    drain_ring(loader);
    if (loader->exit_code != EXIT_DONE) {
        return true;
    }
    (void)strongroom_put(loader->ctx->client, key, value, NULL, command_result(loader->ctx));
    if (is_erased(loader->ctx->result)) {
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
    if (may_be_erased && is_erased(loader->ctx->result)) {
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
