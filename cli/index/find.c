/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom find`.
 */
#include <string.h>

#include "cli/core/command.h"
#include "cli/kv/records.h"
#include "cli/util/input.h"
#include "proto/limits.h"

#define PAGE_RECORDS_MAX 1000

static int print_pages(struct command_context *ctx, struct strongroom_query query)
{
    bool has_values = !option_is_set(ctx, "--keys-only");
    struct strongroom_options options = {
        .flags = (has_values ? 0 : STRONGROOM_KEYS_ONLY) |
                 (option_is_set(ctx, "--descending") ? STRONGROOM_DESCENDING : 0)};
    int64_t limit = option_number(ctx, "--limit", INT64_MAX);
    struct strongroom *client = command_client(ctx);
    SR_AUTO(output_table_close) struct output_table table = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf token = {0};
    int64_t left = limit;
    do {
        options.limit = left < PAGE_RECORDS_MAX ? left : PAGE_RECORDS_MAX;
        query.page_token = text_of(&token);
        if (strongroom_find(client, &query, &options, command_result(ctx)) != STRONGROOM_OK) {
            /* A script must not mistake a missing index for a missing record. */
            return ctx->result->code != STRONGROOM_NOT_FOUND
                       ? command_fail(ctx)
                       : output_failure(ctx->command, EXIT_FAILED, "see `strongroom index list`",
                                        "%s", ctx->result->message);
        }
        records_print(&table, ctx->result->records, ctx->result->record_count, has_values);
        left -= (int64_t)ctx->result->record_count;
        sr_buf_clear(&token);
        sr_buf_append(&token, ctx->result->page_token.data, ctx->result->page_token.size);
    } while (ctx->result->more && left > 0 && !ferror(stdout));
    return left < limit ? EXIT_DONE
                        : output_failure(ctx->command, EXIT_NOT_FOUND,
                                         "check the value and your permissions", "no record found");
}

static int find_records(struct command_context *ctx)
{
    struct strongroom_query query = {.index = ctx->args[0],
                                     .value_count = (size_t)ctx->arg_count - 1,
                                     .start = option_text(ctx, "--from", ""),
                                     .end = option_text(ctx, "--to", ""),
                                     .prefix = strongroom_text(option_text(ctx, "--prefix", "")),
                                     .all = option_is_set(ctx, "--all")};
    /* An unset variable must not widen a lookup from one person to all. */
    if (option_is_set(ctx, "--prefix") && query.prefix.size == 0) {
        return command_usage(ctx, "--prefix must not be empty");
    }
    bool is_range = *query.start != 0 || *query.end != 0;
    bool selects = query.value_count > 0 || ctx->file != NULL || is_range;
    if (selects == query.all) {
        return command_usage(ctx, "expected either --all, or a VALUE, --file, or a range");
    }
    if (query.value_count + (ctx->file != NULL) > SR_INDEX_FIELDS_MAX) {
        return command_usage(ctx, "an index has at most %d fields", SR_INDEX_FIELDS_MAX);
    }
    const char *values[SR_INDEX_FIELDS_MAX];
    for (size_t i = 0; i < query.value_count; i++) {
        values[i] = ctx->args[1 + i];
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    if (ctx->file != NULL) {
        if (input_read(ctx->file, (size_t)SR_REQUEST_BYTES_CEILING, &value, &ctx->err) != SR_OK) {
            return command_usage(ctx, "%s", ctx->err.text);
        }
        value.size -= value.size > 0 && value.data[value.size - 1] == '\n';
        sr_buf_append_u8(&value, 0);
        values[query.value_count++] = (const char *)value.data;
        if (strlen((const char *)value.data) + 1 < value.size) {
            return command_usage(ctx, "--file: the value contains a NUL byte");
        }
    }
    query.values = values;
    return print_pages(ctx, query);
}

const struct command find_commands[] = {
    COMMAND(
        "find", "INDEX [VALUE]...", find_records, "look up records in an index",
        "Lists the records that have each VALUE in the first fields of INDEX, in the format of "
        "`list`. --from and --to bound the next field. "
        "The order is that of the indexed values. Records that you may not read are "
        "omitted. Exits with 3 if none is found.\n"
        "    strongroom find nhs 9434765919\n"
        "    strongroom find observed 85354-9 --prefix person/7f3a/ --descending --limit 5",
        OPTIONS(OPTION("--file FILE", "read a confidential last VALUE from FILE, without a final "
                                      "newline"),
                OPTION("--from VALUE", "start at this value or time"),
                OPTION("--to VALUE", "list up to, but not including, this value"),
                OPTION("--all", "list the records with any value"),
                OPTION("--prefix PREFIX", "only records whose keys start with PREFIX"),
                OPTION("--descending", "list the highest value first"),
                OPTION("--limit N", "list at most N records", .min = 1, .max = INT64_MAX),
                OPTION("--keys-only", "omit the values")),
        REMOTE_OPTIONS),
    {0}};
