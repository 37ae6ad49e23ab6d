/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom get`, `put`, `del`, and `list`.
 */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/core/command.h"
#include "cli/kv/records.h"
#include "cli/rpc/hints.h"
#include "cli/util/input.h"
#include "cli/util/progress.h"
#include "proto/limits.h"

#define PAGE_RECORDS_MAX        100 /* above this --limit, the library chooses the page size */

#define UNCONFIRMED_DELETES_MAX 100 /* in a script */

/* ---- get ---- */

static int list_records(struct command_context *ctx);

static int get_record(struct command_context *ctx)
{
    if (ctx->options.flags & STRONGROOM_PREFIX) {
        return list_records(ctx);
    }
    if (ctx->options.limit > 0 || (ctx->options.flags & STRONGROOM_KEYS_ONLY)) {
        return command_usage(ctx, "--keys-only and --limit require --prefix");
    }
    int exit_code = records_resolve_time(ctx);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    struct strongroom *client = command_client(ctx);
    enum strongroom_code code =
        strongroom_get(client, command_arg(ctx, 0), &ctx->options, command_result(ctx));
    if (code == STRONGROOM_NOT_FOUND) {
        return output_failure(ctx->command, EXIT_NOT_FOUND,
                              "`strongroom list PREFIX --keys-only` lists the keys",
                              "key not found");
    }
    if (code != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    struct strongroom_bytes value = ctx->result->records->value;
    if (output_is_json()) {
        output_object(records_json(ctx->result->records, true));
    } else if (output_is_terminal()) {
        text_print(value, true);
        fputs(value.size > 0 && value.data[value.size - 1] == '\n' ? "" : "\n", stdout);
    } else if (value.size > 0) {
        (void)fwrite(value.data, 1, value.size, stdout);
    }
    return EXIT_DONE;
}

/* ---- put ---- */

static int put_value(struct command_context *ctx, struct strongroom_bytes value)
{
    struct strongroom *client = command_client(ctx);
    if (strongroom_put(client, command_arg(ctx, 0), value, &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t revision = ctx->result->revision;
    output_result(json_pack("{sI}", "revision", revision), "written at revision %lld\n", revision);
    return EXIT_DONE;
}

static int put_record(struct command_context *ctx)
{
    if (ctx->arg_count == 2) {
        return ctx->file == NULL ? put_value(ctx, command_arg(ctx, 1))
                                 : command_usage(ctx, "VALUE and --file are mutually exclusive");
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    struct sr_err err = {0};
    int status = input_read(ctx->file, (size_t)SR_REQUEST_BYTES_CEILING, &value, &err);
    /* After `put KEY $UNSET`, or a failure earlier in a pipeline, the record must keep its value.
     */
    bool is_stdin = ctx->file == NULL || strcmp(ctx->file, "-") == 0;
    if (status == SR_OK && value.size == 0 && is_stdin) {
        return output_failure(ctx->command, EXIT_USAGE, "to write an empty value, pass '' as VALUE",
                              "standard input is empty");
    }
    return status == SR_OK
               ? put_value(ctx, text_of(&value))
               : output_failure(ctx->command, EXIT_USAGE,
                                status == SR_LIMIT ? HINT_TOO_LARGE : NULL, "%s", err.text);
}

/* ---- del ---- */

/* Guards against `del person/$UNSET --prefix`. Returns an exit code. */
static int confirm_range(struct command_context *ctx)
{
    struct strongroom *client = command_client(ctx);
    struct strongroom_options options = {.flags = ctx->options.flags | STRONGROOM_COUNT_ONLY,
                                         .end = ctx->options.end};
    enum strongroom_code code =
        strongroom_get(client, command_arg(ctx, 0), &options, command_result(ctx));
    if (code == STRONGROOM_DENIED) {
        return output_failed_call(
            ctx->command, ctx->result,
            "counting the records needs read permission; --yes deletes without counting");
    }
    if (code != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    long long count = ctx->result->count;
    if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) {
        return count <= UNCONFIRMED_DELETES_MAX
                   ? EXIT_DONE
                   : output_failure(ctx->command, EXIT_USAGE, "check the key, and add --yes",
                                    "the range has %lld records; none was deleted", count);
    }
    char input[8] = "yes\n";
    if (count > 1) {
        fprintf(stderr, "Delete %lld records? [y/N] ", count);
        if (fgets(input, sizeof(input), stdin) == NULL) {
            *input = 'n';
        }
    }
    return *input == 'y' || *input == 'Y'
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "to delete them, run this again and enter y",
                                "no record was deleted");
}

static int print_deleted(json_int_t count, json_int_t revision)
{
    output_result(json_pack("{sI sI}", "deleted", count, "revision", revision),
                  "deleted %lld at revision %lld\n", count, revision);
    return EXIT_DONE;
}

/* Deletes the range that the records of @page span, and adds their number to *@deleted. */
static enum strongroom_code delete_page(struct command_context *ctx,
                                        const struct strongroom_result *page, json_int_t *deleted)
{
    struct strongroom_options options = ctx->options;
    enum strongroom_code code = STRONGROOM_OK;
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    options.flags &= ~(unsigned)(STRONGROOM_PREFIX | STRONGROOM_FROM_KEY);
    size_t size = page->record_count;
    for (size_t at = 0; code == STRONGROOM_OK && at < page->record_count;) {
        size_t after = at + size < page->record_count ? at + size : page->record_count;
        struct strongroom_bytes last = page->records[after - 1].key;
        sr_buf_clear(&end);
        sr_buf_append(&end, last.data, last.size);
        sr_buf_append_u8(&end, 0);
        options.end = text_of(&end);
        code = strongroom_delete(command_client(ctx), page->records[at].key, &options,
                                 command_result(ctx));
        if (code == STRONGROOM_INVALID && size > 1) { /* over the budget of one write */
            size /= 2;
            code = STRONGROOM_OK;
        } else {
            *deleted += ctx->result->count;
            at = after;
        }
    }
    return code;
}

static int delete_in_batches(struct command_context *ctx)
{
    struct strongroom *client = command_client(ctx);
    struct strongroom_options keys = {.flags = ctx->options.flags | STRONGROOM_KEYS_ONLY,
                                      .end = ctx->options.end};
    json_int_t deleted = 0;
    json_int_t revision = 0;
    enum strongroom_code code =
        strongroom_range(client, command_arg(ctx, 0), &ctx->stream, &keys, command_result(ctx));
    while (code == STRONGROOM_OK &&
           (code = strongroom_next(ctx->stream, NULL, command_result(ctx))) == STRONGROOM_OK) {
        const struct strongroom_result *page = ctx->result;
        ctx->result = NULL;
        code = delete_page(ctx, page, &deleted);
        revision = (ctx->result != NULL ? ctx->result : page)->revision;
        strongroom_result_free(page);
        progress_show("deleted %lld records", deleted);
    }
    return code == STRONGROOM_END ? print_deleted(deleted, revision) : command_fail(ctx);
}

static int delete_records(struct command_context *ctx)
{
    if (*ctx->args[0] == 0) {
        return command_usage(ctx, "the key is empty");
    }
    bool is_range = ctx->options.end.size > 0 ||
                    (ctx->options.flags & (STRONGROOM_PREFIX | STRONGROOM_FROM_KEY)) != 0;
    bool in_batches = option_is_set(ctx, "--in-batches");
    if (in_batches && (!is_range || option_is_set(ctx, "--request-id"))) {
        return command_usage(ctx, "--in-batches requires a range, and excludes --request-id");
    }
    int code = is_range && !option_is_set(ctx, "--yes") ? confirm_range(ctx) : EXIT_DONE;
    if (code != EXIT_DONE) {
        return code;
    }
    if (in_batches) {
        return delete_in_batches(ctx);
    }
    struct strongroom *client = command_client(ctx);
    if (strongroom_delete(client, command_arg(ctx, 0), &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    return print_deleted(ctx->result->count, ctx->result->revision);
}

/* ---- list ---- */

static int count_records(struct command_context *ctx)
{
    struct strongroom *client = command_client(ctx);
    if (strongroom_get(client, command_arg(ctx, 0), &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t count = ctx->result->count;
    output_result(json_pack("{sI}", "count", count), "%lld\n", count);
    return EXIT_DONE;
}

static int list_records(struct command_context *ctx)
{
    struct strongroom_options *options = &ctx->options;
    int exit_code = records_resolve_time(ctx);
    if (exit_code != EXIT_DONE) {
        return exit_code;
    }
    if (options->end.size == 0 && !(options->flags & STRONGROOM_FROM_KEY)) {
        options->flags |= STRONGROOM_PREFIX;
    }
    if (options->flags & STRONGROOM_COUNT_ONLY) {
        return count_records(ctx);
    }
    size_t left = options->limit > 0 ? (size_t)options->limit : SIZE_MAX;
    options->limit = left <= PAGE_RECORDS_MAX ? options->limit : 0;
    struct output_table table = {0};
    struct strongroom *client = command_client(ctx);
    enum strongroom_code code =
        strongroom_range(client, command_arg(ctx, 0), &ctx->stream, options, command_result(ctx));
    while (code == STRONGROOM_OK && left > 0 && !ferror(stdout)) {
        code = strongroom_next(ctx->stream, NULL, command_result(ctx));
        size_t count = ctx->result->record_count < left ? ctx->result->record_count : left;
        records_print(&table, ctx->result->records, count,
                      !(options->flags & STRONGROOM_KEYS_ONLY));
        left -= count;
    }
    output_table_close(&table);
    return code == STRONGROOM_OK || code == STRONGROOM_END ? EXIT_DONE : command_fail(ctx);
}

static const struct command_option read_options[] = {
    OPTION("--limit N", "list at most N records", .min = 1, .max = INT64_MAX),
    OPTION("--keys-only", "omit the values"),
    OPTION("--revision N", "read at this revision", .min = 1, .max = INT64_MAX),
    OPTION("--at TIME", "read as of this time, such as 2026-11-23T14:00:00+01:00"),
    OPTION("--stale", "read from one node, even without a quorum"),
    {0}};

const struct command kv_commands[] = {
    COMMAND("get", "KEY", get_record, "print the value of a record",
            "Prints the value of a record. A pipe or file receives only its raw bytes; on a "
            "terminal, unprintable bytes are escaped. Exits with 3 if the record does not exist.",
            OPTIONS(OPTION("--prefix", "list all records whose keys start with KEY, as `list` "
                                       "does; required for --limit and --keys-only")),
            read_options, REMOTE_OPTIONS),
    COMMAND("put", "KEY [VALUE]", put_record, "write a record",
            "Writes a record. Without VALUE, reads standard input (by default up to 1.5 MiB). Pass "
            "confidential values that way, because other users of a machine can see command lines. "
            "Put -- before a key or value that starts with a dash.",
            OPTIONS(OPTION("--file FILE", "read the value from FILE"),
                    OPTION("--lease ID", "attach the record to this lease")),
            request_id_options, REMOTE_OPTIONS),
    COMMAND(
        "del", "KEY", delete_records, "delete records",
        "Deletes a record, or a range atomically, and prints the count, which may be 0. An "
        "empty KEY is rejected, so that an unset variable cannot delete everything.\n"
        "A range is counted first. On a terminal, deleting several records needs confirmation; "
        "in a script, deleting more than 100 needs --yes.",
        OPTIONS(OPTION("--yes", "delete a range without counting or confirmation"),
                OPTION("--in-batches",
                       "delete a range of any size, but not atomically; needs read permission")),
        key_range_options, request_id_options, REMOTE_OPTIONS),
    COMMAND(
        "list", "[PREFIX]", list_records, "list the records whose keys start with a prefix",
        "Lists the records whose keys start with PREFIX, in key order, at one revision. A terminal "
        "shows a table with long values truncated. A pipe receives one line per record: the key, a "
        "tab, and the value, both escaped. JSON also has one line per record.",
        OPTIONS(OPTION("--from-key", "list from PREFIX to the last key"),
                OPTION("--end KEY", "list from PREFIX up to, but not including, this key"),
                OPTION("--count", "print only the number of records")),
        read_options, REMOTE_OPTIONS),
    {0}};
