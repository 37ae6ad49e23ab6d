/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom get, put, del and range.
 */
#include <inttypes.h>
#include <unistd.h>

#include "client/cli/command.h"
#include "client/cli/input.h"
#include "client/cli/kv/records.h"
#include "proto/limits.h"

#define PAGE_RECORDS_MAX        100 /* with a higher --limit, the library chooses the size of pages */

#define UNCONFIRMED_DELETES_MAX 100 /* in a script */

#define READ_HELP                                                                                  \
    "  --revision N         read what was there at this revision\n"                                \
    "  --stale              read what one node has, even without a majority\n"

/* ---- get ---- */

static void print_get_help(void)
{
    fputs("usage: strongroom get KEY [OPTION]...\n"
          "\n"
          "Prints the value of a record. A pipe or file gets its bytes, and nothing else. On a\n"
          "terminal, what is not printable is escaped. Exits with 3 if there is no such record.\n"
          "\n"
          "  --prefix             list all records whose keys begin with KEY, as `range` does\n"
          "  --keys-only          with --prefix: leave the values out\n"
          "  --limit N            with --prefix: list at most N records\n" READ_HELP REMOTE_HELP,
          stdout);
}

static int list_records(struct command_context *ctx);

static int get_record(struct command_context *ctx)
{
    if (ctx->options.flags & STRONGROOM_PREFIX) {
        return list_records(ctx);
    }
    if (ctx->options.limit > 0 || (ctx->options.flags & STRONGROOM_KEYS_ONLY)) {
        return output_failure(ctx->command, EXIT_USAGE, NULL,
                              "--keys-only and --limit need --prefix");
    }
    struct strongroom *client = command_client(ctx);
    enum strongroom_code code =
        strongroom_get(client, command_arg(ctx, 0), &ctx->options, command_result(ctx));
    if (code == STRONGROOM_NOT_FOUND) {
        return output_failure(ctx->command, EXIT_NOT_FOUND,
                              "`strongroom range PREFIX --keys-only` lists the keys",
                              "no record has this key");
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

int command_get(int argc, char **argv)
{
    static const struct action actions[] = {
        {NULL, 1, 1, "prefix keys-only limit revision stale", get_record}, {0}};
    return command_run(argc, argv, print_get_help, actions);
}

/* ---- put ---- */

static void print_put_help(void)
{
    fputs("usage: strongroom put KEY VALUE [OPTION]...\n"
          "       strongroom put KEY [--file FILE] [OPTION]...\n"
          "\n"
          "Writes a record. Without VALUE, it reads standard input (by default up to 1.5 MiB).\n"
          "Give confidential values that way: other users of a machine can see command lines.\n"
          "Put -- before a key or value that begins with a dash.\n"
          "\n"
          "  --file FILE          take the value from FILE\n"
          "  --lease ID           delete the record when this lease ends\n" WRITE_HELP REMOTE_HELP,
          stdout);
}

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
                                 : output_failure(ctx->command, EXIT_USAGE, NULL,
                                                  "VALUE and --file exclude each other");
    }
    struct sr_buf value = {0};
    struct sr_err err = {0};
    int code = input_read(ctx->file, (size_t)SR_REQUEST_BYTES_CEILING, &value, &err) == SR_OK
                   ? put_value(ctx, text_of(&value))
                   : output_failure(ctx->command, EXIT_USAGE, NULL, "%s", err.text);
    sr_buf_wipe(&value);
    return code;
}

int command_put(int argc, char **argv)
{
    static const struct action actions[] = {{NULL, 1, 2, "file lease fence repeat", put_record},
                                            {0}};
    return command_run(argc, argv, print_put_help, actions);
}

/* ---- del ---- */

static void print_del_help(void)
{
    fputs("usage: strongroom del KEY [OPTION]...\n"
          "\n"
          "Deletes a record, or many in one step, and prints how many there were. None is no\n"
          "failure. An empty KEY is refused, so that an unset variable cannot delete everything.\n"
          "\n"
          "Before it deletes a range, it counts the records. On a terminal it asks if there are\n"
          "several. In a script, more than 100 need --yes.\n"
          "\n"
          "  --yes                delete a range without counting or asking\n"
          "  --prefix             all keys that begin with KEY\n"
          "  --from-key           KEY, and all keys after it\n"
          "  --end KEY            all keys up to this one, which is left out\n" WRITE_HELP
              REMOTE_HELP,
          stdout);
}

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
        *input = fgets(input, sizeof(input), stdin) != NULL ? *input : 'n';
    }
    return *input == 'y' || *input == 'Y'
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED, "check the key",
                                "no record was deleted");
}

static int delete_records(struct command_context *ctx)
{
    if (*ctx->args[0] == 0) {
        return output_failure(ctx->command, EXIT_USAGE, NULL, "the key is empty");
    }
    bool is_range = ctx->options.end.size > 0 ||
                    (ctx->options.flags & (STRONGROOM_PREFIX | STRONGROOM_FROM_KEY)) != 0;
    int code = is_range && !ctx->is_confirmed ? confirm_range(ctx) : EXIT_DONE;
    if (code != EXIT_DONE) {
        return code;
    }
    struct strongroom *client = command_client(ctx);
    if (strongroom_delete(client, command_arg(ctx, 0), &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t count = ctx->result->count;
    json_int_t revision = ctx->result->revision;
    output_result(json_pack("{sI sI}", "deleted", count, "revision", revision),
                  "deleted %lld at revision %lld\n", count, revision);
    return EXIT_DONE;
}

int command_del(int argc, char **argv)
{
    static const struct action actions[] = {
        {NULL, 1, 1, "prefix from-key end yes fence repeat", delete_records}, {0}};
    return command_run(argc, argv, print_del_help, actions);
}

/* ---- range ---- */

static void print_range_help(void)
{
    fputs("usage: strongroom range [PREFIX] [OPTION]...\n"
          "\n"
          "Lists the records whose keys begin with PREFIX, in order, all of one revision. A\n"
          "terminal gets a table, in which long values are cut. A pipe gets a line for each: the\n"
          "key, a tab, and the value, both escaped. JSON has a line for each, too.\n"
          "\n"
          "  --from-key           begin at PREFIX, and go on to the last key\n"
          "  --end KEY            begin at PREFIX, and stop before this key\n"
          "  --limit N            list at most N records\n"
          "  --keys-only          leave the values out\n"
          "  --count              only print how many there are\n" READ_HELP REMOTE_HELP,
          stdout);
}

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

int command_range(int argc, char **argv)
{
    static const struct action actions[] = {
        {NULL, 0, 1, "from-key end limit keys-only count revision stale", list_records}, {0}};
    return command_run(argc, argv, print_range_help, actions);
}
