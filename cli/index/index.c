/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom index`: create, list, and drop.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "cli/access/witness.h"
#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "proto/index.pb-c.h"
#include "proto/message.h"

#define STATE(name) STRONGROOM__V1__INDEX_STATUS__STATE__##name
#define PAUSE_MS    250

static const char *state_name(const Strongroom__V1__IndexStatus *index)
{
    static const char *const names[] = {"building", "ready", "failed", "dropping"};
    return (unsigned)index->state <= STATE(DROPPING) ? names[index->state] : "unknown";
}

static struct strongroom_bytes key_of(ProtobufCBinaryData key)
{
    return (struct strongroom_bytes){(const char *)key.data, key.len};
}

static json_t *index_json(const Strongroom__V1__IndexStatus *index)
{
    json_t *object = json_pack("{ss so so sb ss sI sI}", "name", index->name, "keys",
                               sr_json_string(index->keys), "field", sr_json_string(index->field),
                               "unique", index->unique, "state", state_name(index), "records",
                               (json_int_t)index->records, "skipped", (json_int_t)index->skipped);
    if (index->is_redacted) {
        json_object_set_new(object, "records", json_null());
        json_object_set_new(object, "skipped", json_null());
    }
    if (index->failed_key.len > 0) {
        text_to_json(object, "failed_key", key_of(index->failed_key));
    }
    if (index->duplicate_key.len > 0) {
        text_to_json(object, "duplicate_key", key_of(index->duplicate_key));
    }
    return object;
}

/* Returns the reason why the build of @index failed, in @err. */
static const char *failure_of(const Strongroom__V1__IndexStatus *index, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    const char *reason =
        index->duplicate_key.len > 0 ? " has the same value as "
        : index->failed_key.len > 0  ? " exceeds a limit of indexes"
        : index->is_redacted
            ? "a user who may read its records sees the cause in `strongroom index list`"
            : "the cause was a record that is now erased";
    (void)text_escape(key_of(index->failed_key), false, &text);
    sr_buf_append(&text, reason, strlen(reason));
    (void)text_escape(key_of(index->duplicate_key), false, &text);
    (void)sr_err_set(err, SR_INVALID, "the build of %s failed: %.*s", index->name, (int)text.size,
                     (const char *)text.data);
    return err->text;
}

/* Frees all earlier responses. */
static const Strongroom__V1__IndexListResponse *fetch(struct command_context *ctx)
{
    Strongroom__V1__IndexListRequest request = STRONGROOM__V1__INDEX_LIST_REQUEST__INIT;
    sr_arena_reset(&command_remote(ctx)->arena);
    return command_call(ctx, SR_METHOD_INDEX_LIST, REMOTE_READ, &request.base);
}

/* Waits until the named index leaves @state, unless --no-wait. Returns NULL if it is gone. */
static const Strongroom__V1__IndexStatus *wait_while(struct command_context *ctx,
                                                     Strongroom__V1__IndexStatus__State state)
{
    for (;;) {
        const Strongroom__V1__IndexListResponse *all = fetch(ctx);
        const Strongroom__V1__IndexStatus *index = NULL;
        for (size_t i = 0; i < all->n_indexes; i++) {
            index = strcmp(all->indexes[i]->name, ctx->args[0]) == 0 ? all->indexes[i] : index;
        }
        if (index == NULL || index->state != state || option_is_set(ctx, "--no-wait")) {
            return index;
        }
        if (index->is_redacted) {
            progress_show("%s", state_name(index));
        } else {
            progress_show("%s: %" PRIu64 " records", state_name(index),
                          index->records + index->skipped);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

/* Reports that the index is @done only after the pending action @id. Returns the exit code. */
static int print_pending(struct command_context *ctx, const char *done, uint64_t id)
{
    output_result(json_pack("{ss ss sI}", "name", ctx->args[0], "state", "pending", "pending",
                            (json_int_t)id),
                  "pending: %s is %s after the grace period, or when a second administrator runs "
                  "`strongroom pending confirm %" PRIu64 "`\n",
                  ctx->args[0], done, id);
    return witness_await(&ctx->remote);
}

static int create(struct command_context *ctx)
{
    Strongroom__V1__IndexCreateRequest request = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    request.name = ctx->args[0];
    request.keys = sr_unconst(option_text(ctx, "--keys", ""));
    request.field = sr_unconst(option_text(ctx, "--field", ""));
    request.unique = option_is_set(ctx, "--unique");
    const Strongroom__V1__IndexChangeResponse *response =
        command_call(ctx, SR_METHOD_INDEX_CREATE, REMOTE_IDEMPOTENT, &request.base);
    if (response->pending_id != 0) {
        return print_pending(ctx, "built", response->pending_id);
    }
    const Strongroom__V1__IndexStatus *index = wait_while(ctx, STATE(BUILDING));
    if (index == NULL || index->state == STATE(DROPPING)) {
        return output_failure(ctx->command, EXIT_FAILED, "see `strongroom index list`",
                              "the index was dropped");
    }
    if (index->state == STATE(FAILED)) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "correct the record, drop the index, and create it again", "%s",
                              failure_of(index, &ctx->err));
    }
    if (index->is_redacted) {
        output_result(index_json(index), "%s: %s\n", index->name, state_name(index));
    } else {
        output_result(index_json(index), "%s: %s, %" PRIu64 " records, %" PRIu64 " skipped\n",
                      index->name, state_name(index), index->records, index->skipped);
    }
    return witness_await(&ctx->remote);
}

static int drop(struct command_context *ctx)
{
    Strongroom__V1__IndexDropRequest request = STRONGROOM__V1__INDEX_DROP_REQUEST__INIT;
    request.name = ctx->args[0];
    const Strongroom__V1__IndexChangeResponse *response =
        command_call(ctx, SR_METHOD_INDEX_DROP, REMOTE_CHANGE, &request.base);
    if (response->pending_id != 0) {
        return print_pending(ctx, "dropped", response->pending_id);
    }
    const Strongroom__V1__IndexStatus *index = wait_while(ctx, STATE(DROPPING));
    const char *state = index != NULL ? state_name(index) : "dropped";
    output_result(json_pack("{ss ss}", "name", request.name, "state", state), "%s: %s\n",
                  request.name, state);
    return witness_await(&ctx->remote);
}

static int list(struct command_context *ctx)
{
    static const char *const titles[] = {"NAME",  "KEYS",    "FIELD",  "UNIQUE",
                                         "STATE", "RECORDS", "SKIPPED"};
    const Strongroom__V1__IndexListResponse *all = fetch(ctx);
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (size_t i = 0; i < all->n_indexes; i++) {
        const Strongroom__V1__IndexStatus *index = all->indexes[i];
        if (output_is_json()) {
            output_object(index_json(index));
            continue;
        }
        output_table_row(&table);
        output_table_add(&table, 0, strongroom_text(index->name));
        output_table_add(&table, 1, strongroom_text(index->keys));
        output_table_add(&table, 2, strongroom_text(index->field));
        output_table_set(&table, 3, "%s", index->unique ? "yes" : "no");
        output_table_set(&table, 4, "%s", state_name(index));
        if (index->is_redacted) {
            output_table_set(&table, 5, "-");
            output_table_set(&table, 6, "-");
        } else {
            output_table_set(&table, 5, "%" PRIu64, index->records);
            output_table_set(&table, 6, "%" PRIu64, index->skipped);
        }
        if (index->state == STATE(FAILED)) {
            output_warning("%s", failure_of(index, &ctx->err));
        }
    }
    return EXIT_DONE;
}

#define NO_WAIT_OPTION                                                                             \
    OPTION("--no-wait", "wait only for the witnesses; `index list` shows the progress")

const struct command index_commands[] = {
    GROUP("index", "index a field of JSON records",
          "The cluster updates its indexes with every write. `strongroom find` reads them."),
    COMMAND("index create", "NAME", create, "create an index",
            "Builds an index while the cluster serves, and waits until it is ready. If the same "
            "index exists, nothing changes. An index of protected keys that you may not read is a "
            "pending action: see `strongroom pending`.\n"
            "    strongroom index create born --keys 'person/*/Patient' --field birthDate",
            OPTIONS(OPTION("--keys PATTERN",
                           "the records to index; a star is one segment, and a final slash "
                           "includes all keys below",
                           .is_required = true),
                    OPTION("--field PATH", "the strings or numbers, as in 'identifier[*].value'",
                           .is_required = true),
                    OPTION("--unique", "reject a write that gives two records the same value"),
                    NO_WAIT_OPTION),
            REMOTE_OPTIONS),
    COMMAND("index list", "", list, "list the indexes",
            "Lists each index with its state and its number of records. A skipped record matches "
            "the pattern, but is not JSON, or lacks the field. For protected keys, only a user who "
            "may read them all sees these numbers.",
            REMOTE_OPTIONS),
    COMMAND("index drop", "NAME", drop, "remove an index",
            "Removes an index, and waits until its entries are deleted. Dropping a unique index "
            "is a pending action: see `strongroom pending`.",
            OPTIONS(NO_WAIT_OPTION), REMOTE_OPTIONS),
    {0}};
