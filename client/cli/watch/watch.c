/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom watch: prints changes as they happen.
 */
#include <inttypes.h>

#include "client/cli/command.h"
#include "client/cli/kv/records.h"

static void print_help(void)
{
    fputs("usage: strongroom watch KEY [OPTION]...\n"
          "\n"
          "Prints each change once and in order, whichever nodes fail, until it is interrupted.\n"
          "A line has the revision, put or delete, the key and the value, with tabs between them.\n"
          "\n"
          "  --prefix             all keys that begin with KEY\n"
          "  --from-key           KEY, and all keys after it\n"
          "  --end KEY            all keys up to this one, which is left out\n"
          "  --revision N         begin with the changes of this revision\n"
          "  --previous           also print the value that was there before\n"
          "  --limit N            exit after N changes\n" REMOTE_HELP,
          stdout);
}

static void print_event(const struct strongroom_event *event)
{
    const char *type = event->is_delete ? "delete" : "put";
    if (output_is_json()) {
        output_object(json_pack(
            "{ss so so*}", "type", type, "record", records_json(&event->record, !event->is_delete),
            "previous", event->previous.version > 0 ? records_json(&event->previous, true) : NULL));
        return;
    }
    printf("%" PRId64 "\t", event->record.mod_revision);
    output_color(stdout, event->is_delete ? OUTPUT_RED : OUTPUT_GREEN);
    printf("%s\t", type);
    output_color(stdout, OUTPUT_CYAN);
    text_print(event->record.key, false);
    output_color(stdout, OUTPUT_PLAIN);
    putchar('\t');
    text_print(event->record.value, false);
    if (event->previous.version > 0) {
        putchar('\t');
        text_print(event->previous.value, false);
    }
    putchar('\n');
}

static int watch_keys(struct command_context *ctx)
{
    const struct strongroom_options forever = {.timeout_ms = STRONGROOM_FOREVER};
    int64_t left = ctx->options.limit > 0 ? ctx->options.limit : INT64_MAX;
    ctx->options.limit = 0;
    struct strongroom *client = command_client(ctx);
    enum strongroom_code code = strongroom_watch(client, command_arg(ctx, 0), &ctx->stream,
                                                 &ctx->options, command_result(ctx));
    if (code == STRONGROOM_OK && output_is_terminal()) {
        fprintf(stderr, "watching after revision %" PRId64 "; end with Ctrl-C\n",
                ctx->result->revision);
    }
    while (code == STRONGROOM_OK && left > 0 && fflush(stdout) == 0) {
        code = strongroom_next(ctx->stream, &forever, command_result(ctx));
        for (size_t i = 0; i < ctx->result->event_count && left > 0; i++, left--) {
            print_event(&ctx->result->events[i]);
        }
    }
    if (code == STRONGROOM_COMPACTED) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "read the records anew with `strongroom range`, and watch from there",
                              "the history is compacted: it begins at revision %" PRId64,
                              ctx->result->revision);
    }
    return code == STRONGROOM_OK ? EXIT_DONE : command_fail(ctx);
}

int command_watch(int argc, char **argv)
{
    static const struct action actions[] = {
        {NULL, 1, 1, "prefix from-key end revision previous limit", watch_keys}, {0}};
    return command_run(argc, argv, print_help, actions);
}
