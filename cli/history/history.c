/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom history`.
 */
#include <inttypes.h>

#include "base/rfc3339.h"
#include "cli/core/command.h"
#include "cli/kv/records.h"

#define PAGE_CHANGES_MAX 1000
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
                       const struct strongroom_result *page)
{
    const struct layout old = *layout;
    for (size_t i = 0; i < page->change_count; i++) {
        layout->has_verified |= page->changes[i].end_user_verified;
        layout->has_origin |= page->changes[i].origin != NULL;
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
                    struct layout layout)
{
    const struct strongroom_origin *origin = change->origin;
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

/* Prints the pages that @bounds and @options select. Returns the exit code. */
static int print_pages(struct command_context *ctx, const struct strongroom_bounds *bounds,
                       struct strongroom_options options)
{
    int64_t limit = ctx->options.limit > 0 ? ctx->options.limit : INT64_MAX;
    SR_AUTO(output_table_close) struct output_table table = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    struct layout layout = {.has_key = (options.flags & STRONGROOM_PREFIX) != 0};
    bool has_values = (options.flags & STRONGROOM_KEYS_ONLY) == 0;
    struct strongroom *client = command_client(ctx);
    int64_t printed = 0;
    do {
        options.limit = limit - printed < PAGE_CHANGES_MAX ? limit - printed : PAGE_CHANGES_MAX;
        if (strongroom_history(client, command_arg(ctx, 0), bounds, text_of(&token), &options,
                               command_result(ctx)) != STRONGROOM_OK) {
            return command_fail(ctx);
        }
        const struct strongroom_result *page = ctx->result;
        fit_layout(&layout, &table, page);
        for (size_t i = 0; i < page->change_count; i++, printed++) {
            if (output_is_json()) {
                output_object(records_change_json(&page->changes[i], has_values));
            } else {
                add_row(&table, &page->changes[i], layout);
            }
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, page->page_token.data, page->page_token.size);
    } while (token.size > 0 && printed < limit && !ferror(stdout));
    return printed > 0
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_NOT_FOUND,
                                "check the key and the bounds; older changes are only in backups",
                                "no change is retained");
}

static int parse_bounds(struct command_context *ctx, struct strongroom_bounds *ret)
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
    struct strongroom_bounds bounds = {0};
    if (parse_bounds(ctx, &bounds) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    bool is_prefix = option_is_set(ctx, "--prefix");
    if (!is_prefix && *ctx->args[0] == 0) {
        return command_usage(ctx, "the key is empty");
    }
    uint32_t flags = (is_prefix ? STRONGROOM_PREFIX : 0) | (has_values ? 0 : STRONGROOM_KEYS_ONLY) |
                     (option_is_set(ctx, "--oldest-first") ? STRONGROOM_OLDEST_FIRST : 0);
    return print_pages(ctx, &bounds, (struct strongroom_options){.flags = flags});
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
