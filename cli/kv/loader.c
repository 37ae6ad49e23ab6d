/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes records in bulk, with a ring of batches in flight. They may commit in any order, and a
 * transaction may put a key only once, so a key whose hash is already in the ring waits until the
 * ring is empty.
 *
 * A transaction fails as a whole, and its error does not name the record. So a batch keeps its
 * records until it is written. If it was rejected, or one of its keys exists and must not be
 * replaced, it is split in halves until single records remain. That happens in the order of the
 * batches, so the error names the first such line.
 */
#include "cli/kv/loader.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32.h"
#include "base/secret.h"
#include "cli/rpc/hints.h"

#define BATCH_BYTES_MAX ((size_t)512 * 1024)
/* A page has values, and the wanted version is usually its first or second. */
#define HISTORY_PAGE_VERSIONS 8

void loader_open(struct loader *loader, struct command_context *ctx, struct loader_options options)
{
    command_client(ctx);
    *loader = (struct loader){.ctx = ctx,
                              .options = options,
                              .progress = {.verb = "imported", .total = options.total},
                              .txn = strongroom_txn_new()};
    for (size_t i = 0; i < LOADER_BATCHES; i++) {
        loader->batches[i].loader = loader;
        sr_arena_init(&loader->batches[i].arena, SIZE_MAX);
    }
}

/* ---- Results ---- */

static bool has_error(const struct strongroom_result *result, enum sr_api_error error)
{
    return result->code != STRONGROOM_OK && sr_api_error_of_name(result->reason) == error;
}

/* Whether one record can be the cause of @result, unlike the loss of a quorum, for example. */
static bool is_rejection(const struct strongroom_result *result)
{
    return result->code == STRONGROOM_INVALID || result->code == STRONGROOM_DENIED ||
           result->code == STRONGROOM_REJECTED || result->code == STRONGROOM_DUPLICATE;
}

/* Counts @count records as written, or prints the failure. A rejection is that of @line. */
static void handle_result(struct loader *loader, const struct strongroom_result *result,
                          size_t count, int64_t line)
{
    if (loader->exit_code != EXIT_DONE) {
        return;
    }
    if (result->code == STRONGROOM_OK || result->code == STRONGROOM_RESPONSE_LOST) {
        progress_add(&loader->progress, (int64_t)count);
        return;
    }
    const char *advice = hint_for(result);
    if (result->code == STRONGROOM_OUTCOME_UNKNOWN) {
        advice = "check `strongroom status`";
    } else if (loader->options.keeps_existing && has_error(result, SR_API_PERMISSION_DENIED)) {
        advice = "without --replace, you need the permission to read the keys too";
    }
    char hint[320];
    snprintf(hint, sizeof(hint),
             "%s. Some records may have been written, so import all of them again%s", advice,
             loader->options.is_ordered ? " with --resume" : "");
    char message[2 * SR_ERR_TEXT_MAX];
    struct strongroom_result named = *result;
    if (is_rejection(result)) {
        snprintf(message, sizeof(message), "%s: line %" PRId64 ": %s", loader->options.input, line,
                 result->message);
        named.message = message;
    }
    loader->exit_code = output_failed_call(loader->ctx->command, &named, hint);
}

/* Whether the transaction of @result has written nothing, and a part of its records might be
 * written. A lost response does not show whether the conditions held. */
static bool needs_split(const struct loader *loader, const struct strongroom_result *result)
{
    return is_rejection(result) || (result->code == STRONGROOM_OK && !result->succeeded) ||
           (result->code == STRONGROOM_RESPONSE_LOST && loader->options.keeps_existing);
}

static void warn_about(const struct loader_record *record, const char *before, const char *after)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf shown = {0};
    text_escape(record->key, false, &shown);
    output_warning("line %" PRId64 ": %s%.*s %s", record->line, before, (int)shown.size,
                   (const char *)shown.data, after);
}

/* Returns the first version of @page whose origin is not earlier than that of @record, or NULL. */
static const struct strongroom_change *find_version(const struct strongroom_result *page,
                                                    const struct loader_record *record)
{
    for (size_t i = 0; i < page->change_count; i++) {
        const struct strongroom_origin *origin = page->changes[i].origin;
        if (origin != NULL && origin->time_ms >= record->origin->time_ms) {
            return &page->changes[i];
        }
    }
    return NULL;
}

/* Whether the history of the key of @record has a version with its original time and its value. The
 * times of a key ascend, in the input and in the history. So the search continues at the previous
 * result, or it would be quadratic in the number of versions. */
static bool is_in_history(struct loader *loader, const struct loader_record *record)
{
    const struct strongroom_options options = {.flags = STRONGROOM_OLDEST_FIRST,
                                               .limit = HISTORY_PAGE_VERSIONS};
    struct command_context *ctx = loader->ctx;
    if (!sr_bytes_equal(sr_buf_bytes(&loader->found_key), text_bytes(record->key))) {
        sr_buf_wipe(&loader->found_key);
        sr_buf_append(&loader->found_key, record->key.data, record->key.size);
        loader->found_revision = 0;
    }
    const struct strongroom_bounds bounds = {.min_revision = loader->found_revision};
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    while (strongroom_history(ctx->client, record->key, &bounds, text_of(&token), &options,
                              command_result(ctx)) == STRONGROOM_OK) {
        const struct strongroom_change *version = find_version(ctx->result, record);
        if (version != NULL) {
            loader->found_revision = version->record.mod_revision;
            return version->origin->time_ms == record->origin->time_ms &&
                   sr_bytes_equal(text_bytes(version->record.value), text_bytes(record->value));
        }
        if (!ctx->result->more) {
            break;
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, ctx->result->page_token.data, ctx->result->page_token.size);
    }
    return false;
}

/* Counts @record, which the cluster has rejected as outdated. That shows only that its key has a
 * later write, which may be of an application, or of an import of another file. */
static void skip_outdated(struct loader *loader, const struct loader_record *record)
{
    loader->outdated++;
    if (!is_in_history(loader, record)) {
        warn_about(record, "a version of ",
                   "may be missing: the key has a write at that time or later, and its history "
                   "lacks this version, or you may not read it");
        loader->doubtful++;
    }
}

/* ---- Transactions ---- */

/* Starts to write @count records. Without options->done, the last result is then their outcome. */
static enum strongroom_code commit(struct loader *loader, const struct loader_record *records,
                                   size_t count, const struct strongroom_options *options)
{
    strongroom_txn_reset(loader->txn);
    for (const struct loader_record *record = records; record < records + count; record++) {
        if (loader->options.keeps_existing) {
            strongroom_txn_if(loader->txn, STRONGROOM_VERSION_OF, record->key, STRONGROOM_EQUAL, 0);
        }
        strongroom_txn_put_with_origin(loader->txn, record->key, record->value, record->origin,
                                       NULL);
    }
    return strongroom_commit(loader->ctx->client, loader->txn, options,
                             command_result(loader->ctx));
}

/* Counts @count records of which at least one exists, if all have the values of the input, or if
 * there is only one. False: they must be split. The cluster compares the values, so the importer
 * receives none. */
static bool count_existing(struct loader *loader, const struct loader_record *records, size_t count)
{
    struct command_context *ctx = loader->ctx;
    strongroom_txn_reset(loader->txn);
    for (size_t i = 0; i < count; i++) {
        strongroom_txn_if_value(loader->txn, records[i].key, STRONGROOM_EQUAL, records[i].value);
    }
    if (strongroom_commit(ctx->client, loader->txn, NULL, command_result(ctx)) == STRONGROOM_OK &&
        ctx->result->succeeded) {
        loader->unchanged += (int64_t)count;
    } else if (count > 1 && needs_split(loader, ctx->result)) {
        return false;
    } else if (ctx->result->code != STRONGROOM_OK) {
        handle_result(loader, ctx->result, 0, records->line);
    } else {
        warn_about(records, "", "has another value, which is kept");
        loader->different++;
    }
    return true;
}

/* Handles the last result, which is that of writing only @record. */
static void handle_single(struct loader *loader, const struct loader_record *record)
{
    const struct strongroom_result *result = loader->ctx->result;
    if (record->origin != NULL) {
        loader->options.resumes &= has_error(result, SR_API_ORIGIN_OUTDATED);
    }
    if (record->origin != NULL && loader->options.resumes) {
        skip_outdated(loader, record);
    } else {
        handle_result(loader, result, 1, record->line);
    }
}

/* Makes a call for @record alone. The largest records do not fit in a transaction. */
static void put_single(struct loader *loader, const struct loader_record *record)
{
    (void)strongroom_put_with_origin(loader->ctx->client, record->key, record->value,
                                     record->origin, NULL, command_result(loader->ctx));
}

/* Writes @count records in their order, and waits for that. It recurses at most seven times. */
static void write_part(struct loader *loader, const struct loader_record *records, size_t count)
{
    if (loader->exit_code != EXIT_DONE) {
        return;
    }
    if (count == 1 && !loader->options.keeps_existing) {
        put_single(loader, records);
        handle_single(loader, records);
        return;
    }
    (void)commit(loader, records, count, NULL);
    const struct strongroom_result *result = loader->ctx->result;
    if (!needs_split(loader, result) || (count == 1 && is_rejection(result))) {
        handle_result(loader, result, count, records->line);
    } else if (is_rejection(result) || !count_existing(loader, records, count)) {
        write_part(loader, records, count / 2);
        write_part(loader, records + count / 2, count - count / 2);
    }
}

/* ---- The ring ---- */

static void clear_batch(struct loader_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        const struct loader_record *record = &batch->records[i];
        sr_secret_wipe(sr_unconst(record->key.data), record->key.size);
        sr_secret_wipe(sr_unconst(record->value.data), record->value.size);
    }
    sr_arena_reset(&batch->arena);
    batch->count = batch->bytes = 0;
}

/* A completion must not block, so a batch that needs further calls stays in the ring. */
static void on_committed(void *arg, const struct strongroom_result *result)
{
    struct loader_batch *batch = arg;
    batch->is_in_flight = false;
    batch->loader->in_flight--;
    if (!needs_split(batch->loader, result)) {
        handle_result(batch->loader, result, batch->count, 0);
        clear_batch(batch);
    }
}

/* Waits until @batch is written or has failed, and empties it. */
static void complete_batch(struct loader *loader, struct loader_batch *batch)
{
    while (batch->is_in_flight) {
        command_poll(loader->ctx, -1, -1);
    }
    if (batch->count > 0) {
        write_part(loader, batch->records, batch->count);
        clear_batch(batch);
    }
}

/* Sends the current batch, and makes the oldest one the next. */
static void send_batch(struct loader *loader)
{
    struct loader_batch *batch = &loader->batches[loader->filling];
    const struct strongroom_options options = {.done = on_committed, .arg = batch};
    if (batch->count == 0) {
        return;
    }
    if (loader->options.is_ordered || loader->exit_code != EXIT_DONE) {
        complete_batch(loader, batch);
        return;
    }
    batch->is_in_flight = true;
    loader->in_flight++;
    if (commit(loader, batch->records, batch->count, &options) != STRONGROOM_OK) {
        on_committed(batch, loader->ctx->result);
    }
    strongroom_dispatch(loader->ctx->client);
    loader->filling = (loader->filling + 1) % LOADER_BATCHES;
    complete_batch(loader, &loader->batches[loader->filling]);
}

void loader_drain(struct loader *loader)
{
    send_batch(loader);
    for (size_t i = 1; i < LOADER_BATCHES; i++) {
        complete_batch(loader, &loader->batches[(loader->filling + i) % LOADER_BATCHES]);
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

static void *copy_into(struct loader_batch *batch, const void *data, size_t size)
{
    if (size == 0) {
        return sr_unconst("");
    }
    void *copy = sr_arena_alloc(&batch->arena, size);
    sr_check(copy != NULL);
    batch->bytes += size;
    return memcpy(copy, data, size);
}

static void add_copy(struct loader_batch *batch, struct loader_record record, uint32_t hash)
{
    record.key.data = copy_into(batch, record.key.data, record.key.size);
    record.value.data = copy_into(batch, record.value.data, record.value.size);
    if (record.origin != NULL) {
        struct strongroom_origin *origin = copy_into(batch, record.origin, sizeof(*origin));
        const char **texts[] = {&origin->author, &origin->on_behalf_of, &origin->purpose};
        for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
            if (*texts[i] != NULL) {
                *texts[i] = copy_into(batch, *texts[i], strlen(*texts[i]) + 1);
            }
        }
        record.origin = origin;
    }
    batch->hashes[batch->count] = hash;
    batch->records[batch->count++] = record;
}

void loader_put(struct loader *loader, const struct loader_record *record)
{
    uint32_t hash = sr_crc32(record->key.data, record->key.size);
    size_t size = record->key.size + record->value.size;
    /* Most versions at the start of a resumed import are rejected, so a batch would not help. */
    if (size > BATCH_BYTES_MAX || (loader->options.resumes && record->origin != NULL)) {
        loader_drain(loader);
        write_part(loader, record, 1);
        return;
    }
    if (is_in_ring(loader, hash)) {
        loader_drain(loader);
    }
    const struct loader_batch *batch = &loader->batches[loader->filling];
    if (batch->count == SR_TXN_OPS_MAX || batch->bytes + size > BATCH_BYTES_MAX) {
        send_batch(loader);
    }
    if (loader->exit_code == EXIT_DONE) {
        add_copy(&loader->batches[loader->filling], *record, hash);
    }
}

bool loader_put_unless_erased(struct loader *loader, const struct loader_record *record)
{
    loader_drain(loader);
    if (loader->exit_code != EXIT_DONE) {
        return true;
    }
    put_single(loader, record);
    if (has_error(loader->ctx->result, SR_API_SUBJECT_ERASED)) {
        return false;
    }
    handle_single(loader, record);
    return true;
}

/* ---- Blobs ---- */

bool loader_begin_blob(struct loader *loader, const struct loader_record *record,
                       const struct strongroom_upload *upload, bool may_be_erased)
{
    loader_drain(loader);
    if (loader->exit_code != EXIT_DONE) {
        return true;
    }
    loader->blob_line = record->line;
    (void)strongroom_blob_create(loader->ctx->client, record->key, upload, &loader->blob, NULL,
                                 command_result(loader->ctx));
    if (may_be_erased && has_error(loader->ctx->result, SR_API_SUBJECT_ERASED)) {
        return false;
    }
    handle_result(loader, loader->ctx->result, 0, loader->blob_line);
    return true;
}

void loader_write_blob(struct loader *loader, struct strongroom_bytes data)
{
    if (loader->exit_code == EXIT_DONE) {
        (void)strongroom_blob_write(loader->blob, data, NULL, command_result(loader->ctx));
        handle_result(loader, loader->ctx->result, 0, loader->blob_line);
    }
}

void loader_end_blob(struct loader *loader)
{
    if (loader->exit_code == EXIT_DONE) {
        (void)strongroom_blob_commit(loader->blob, NULL, command_result(loader->ctx));
        handle_result(loader, loader->ctx->result, 1, loader->blob_line);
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
    loader_drain(loader);
    progress_clear();
    strongroom_txn_free(loader->txn);
    sr_buf_wipe(&loader->found_key);
    for (size_t i = 0; i < LOADER_BATCHES; i++) {
        sr_arena_close(&loader->batches[i].arena);
    }
    return loader->exit_code;
}
