/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom history`. It calls History/List itself, because the library's results lack
 * the origins of imported versions.
 */
#include <inttypes.h>

#include "base/rfc3339.h"
#include "cli/core/command.h"
#include "cli/kv/records.h"
#include "proto/access_change.h"
#include "proto/history.pb-c.h"
#include "proto/origin_json.h"

#define PAGE_CHANGES_MAX 1000
#define PAGE_MEMORY_MAX  ((size_t)64 * 1024 * 1024)
#define ROWS_MAX         1000 /* of one table, to bound its memory */

/* The optional columns. VERIFIED is a column because a claimed name could imitate a mark in it. */
struct layout {
    bool has_verified; /* from the first page with a verified end user on */
    bool has_origin;   /* likewise */
    bool has_key;
};

static void open_table(struct output_table *table, struct layout layout)
{
    const char *titles[OUTPUT_COLUMNS_MAX] = {"TIME", "REVISION", "CHANGE", "SIZE", "AUTHOR"};
    size_t count = 5;
    if (layout.has_verified) {
        titles[count++] = "VERIFIED";
    }
    titles[count++] = "ON BEHALF OF";
    titles[count++] = "PURPOSE";
    if (layout.has_origin) {
        titles[count++] = "ORIGINAL TIME";
        titles[count++] = "ORIGINAL AUTHOR";
        titles[count++] = "ORIGINAL END USER";
    }
    titles[count] = "KEY";
    output_table_open(table, titles, count + layout.has_key);
}

/* Ends @table if @page needs a column that it lacks. */
static void fit_layout(struct layout *layout, struct output_table *table,
                       const Strongroom__V1__HistoryResponse *page)
{
    const struct layout old = *layout;
    for (size_t i = 0; i < page->n_versions; i++) {
        layout->has_verified |= page->versions[i]->end_user_verified != 0;
        layout->has_origin |= page->versions[i]->origin != NULL;
    }
    if (layout->has_verified != old.has_verified || layout->has_origin != old.has_origin) {
        output_table_close(table);
    }
}

static void add_text(struct output_table *table, size_t column, const char *text)
{
    output_table_add(table, column, strongroom_text(*text != 0 ? text : "-"));
}

static void add_row(struct output_table *table, const struct strongroom_change *change,
                    const Etcdserverpb__Origin *origin, struct layout layout)
{
    char time[SR_RFC3339_CHARS];
    if (table->rows == 0 || table->rows > ROWS_MAX) {
        output_table_close(table);
        open_table(table, layout);
    }
    output_table_row(table);
    output_table_set(table, 0, "%s", sr_rfc3339_text(change->time_ms, time));
    output_table_set(table, 1, "%" PRId64, change->record.mod_revision);
    output_table_set(table, 2, "%s",
                     change->is_delete             ? "deleted"
                     : change->record.version == 1 ? "created"
                                                   : "updated");
    output_table_set(table, 3, "%" PRIu64, change->size);
    size_t column = 4;
    add_text(table, column++, change->author);
    if (layout.has_verified) {
        const char *verified = change->end_user_verified ? "yes" : "no";
        add_text(table, column++, *change->on_behalf_of != 0 ? verified : "");
    }
    add_text(table, column++, change->on_behalf_of);
    add_text(table, column++, change->purpose);
    if (layout.has_origin) {
        add_text(table, column++, origin != NULL ? sr_rfc3339_text(origin->time_ms, time) : "");
        add_text(table, column++, origin != NULL ? origin->author : "");
        add_text(table, column++, origin != NULL ? origin->on_behalf_of : "");
    }
    if (layout.has_key) {
        output_table_add(table, column, change->record.key);
    }
}

static struct strongroom_bytes bytes_of(ProtobufCBinaryData binary)
{
    return (struct strongroom_bytes){(const char *)binary.data, binary.len};
}

static void print_version(struct output_table *table, const Strongroom__V1__Version *version,
                          struct layout layout, bool has_value)
{
    const Mvccpb__KeyValue *kv = version->kv;
    const struct strongroom_change change = {.record = {.key = bytes_of(kv->key),
                                                        .value = bytes_of(kv->value),
                                                        .create_revision = kv->create_revision,
                                                        .mod_revision = kv->mod_revision,
                                                        .version = kv->version,
                                                        .lease = kv->lease},
                                             .is_delete = version->deleted,
                                             .time_ms = version->time_ms,
                                             .size = version->size,
                                             .author = version->author,
                                             .on_behalf_of = version->on_behalf_of,
                                             .purpose = version->purpose,
                                             .end_user_verified = version->end_user_verified};
    if (output_is_json()) {
        json_t *line = records_change_json(&change, has_value);
        sr_json_set_origin(line, version->origin);
        output_object(line);
    } else {
        add_row(table, &change, version->origin, layout);
    }
}

/* Sets @ret to the page of @request, which is in @arena. Returns the exit code. */
static int fetch_page(struct command_context *ctx, const Strongroom__V1__HistoryRequest *request,
                      struct sr_arena *arena, const Strongroom__V1__HistoryResponse **ret)
{
    const struct strongroom_options options = {.flags = STRONGROOM_REPEATABLE};
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    sr_message_append(&packed, &request->base);
    sr_arena_reset(arena); /* only now, because it has the page token */
    if (strongroom_call(command_client(ctx), sr_method(SR_METHOD_HISTORY_LIST)->path,
                        text_of(&packed), &options, command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    const struct strongroom_bytes response = ctx->result->packed;
    *ret = (const Strongroom__V1__HistoryResponse *)sr_message_unpack(
        &strongroom__v1__history_response__descriptor, arena, (const uint8_t *)response.data,
        response.size, NULL);
    bool is_valid = *ret != NULL;
    for (size_t i = 0; is_valid && i < (*ret)->n_versions; i++) {
        is_valid = (*ret)->versions[i]->kv != NULL;
    }
    return is_valid ? EXIT_DONE
                    : output_failure(ctx->command, EXIT_FAILED, NULL, "the response is invalid");
}

/* Prints the pages of @request. Returns the exit code. */
static int print_pages(struct command_context *ctx, Strongroom__V1__HistoryRequest request)
{
    int64_t limit = ctx->options.limit > 0 ? ctx->options.limit : INT64_MAX;
    SR_AUTO(output_table_close) struct output_table table = {0};
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, PAGE_MEMORY_MAX);
    struct layout layout = {.has_key = request.range_end.len > 0};
    int64_t printed = 0;
    do {
        const Strongroom__V1__HistoryResponse *page = NULL;
        request.limit = limit - printed < PAGE_CHANGES_MAX ? limit - printed : PAGE_CHANGES_MAX;
        int code = fetch_page(ctx, &request, &arena, &page);
        if (code != EXIT_DONE || page == NULL) {
            return code;
        }
        fit_layout(&layout, &table, page);
        for (size_t i = 0; i < page->n_versions; i++, printed++) {
            print_version(&table, page->versions[i], layout, request.with_values);
        }
        request.page_token = page->next_page_token;
    } while (request.page_token.len > 0 && printed < limit && !ferror(stdout));
    return printed > 0
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_NOT_FOUND,
                                "check the key and the bounds; older changes are only in backups",
                                "no change is retained");
}

static int parse_bounds(struct command_context *ctx, Strongroom__V1__HistoryRequest *ret)
{
    const char *since = option_text(ctx, "--since", NULL);
    const char *until = option_text(ctx, "--until", NULL);
    ret->min_revision = option_number(ctx, "--min-revision", 0);
    ret->max_revision = option_number(ctx, "--max-revision", 0);
    if ((since != NULL && !sr_rfc3339_parse_bound(since, false, &ret->min_time_ms)) ||
        (until != NULL && !sr_rfc3339_parse_bound(until, true, &ret->max_time_ms))) {
        return command_usage(ctx, "--since and --until must be a date, or a time with a zone, such "
                                  "as 2026-11-23T14:00:00Z");
    }
    if (until != NULL && ret->max_time_ms == 0) {
        ret->max_time_ms = 1; /* 0 would mean no bound */
    }
    if (until != NULL && ret->min_time_ms > ret->max_time_ms) {
        return command_usage(ctx, "--since is later than --until");
    }
    return ret->max_revision > 0 && ret->min_revision > ret->max_revision
               ? command_usage(ctx, "--min-revision exceeds --max-revision")
               : EXIT_DONE;
}

static int show_history(struct command_context *ctx)
{
    bool has_values = option_is_set(ctx, "--values");
    if (has_values && !output_is_json()) {
        return command_usage(ctx, "--values requires --json; or use `get KEY --revision N`");
    }
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    if (parse_bounds(ctx, &request) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    struct sr_bytes key = sr_bytes_of(ctx->args[0]);
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    if (option_is_set(ctx, "--prefix")) {
        sr_append_prefix_end(key, &end);
        /* As in etcd, the range of all keys begins with one zero byte. */
        key.size += key.size == 0;
    } else if (key.size == 0) {
        return command_usage(ctx, "the key is empty");
    }
    request.key = sr_binary_from(key);
    request.range_end = sr_binary_from(sr_buf_bytes(&end));
    request.with_values = has_values;
    request.oldest_first = option_is_set(ctx, "--oldest-first");
    return print_pages(ctx, request);
}

const struct command history_commands[] = {
    COMMAND("history", "KEY", show_history, "list the changes of a record",
            "Lists the retained changes of a record, newest first, with their commit times, "
            "authors, end users, and purposes. Exits with "
            "3 if there is no change.\n"
            "`strongroom get KEY --revision N` or `--at TIME` prints a value of that time.",
            OPTIONS(OPTION("--prefix", "all keys that start with KEY, including deleted ones"),
                    OPTION("--since TIME", "only changes from this time or date (in UTC) on"),
                    OPTION("--until TIME", "only changes up to this time or date, inclusive"),
                    OPTION("--min-revision N", "only changes from this revision on", .min = 1,
                           .max = INT64_MAX),
                    OPTION("--max-revision N", "only changes up to this revision, inclusive",
                           .min = 1, .max = INT64_MAX),
                    OPTION("--oldest-first", "list each record's oldest change first"),
                    OPTION("--limit N", "list at most N changes", .min = 1, .max = INT64_MAX),
                    OPTION("--values", "include the values; requires --json")),
            REMOTE_OPTIONS),
    {0}};
