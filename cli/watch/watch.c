/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom watch`.
 */
#include <inttypes.h>

#include "cli/core/command.h"
#include "cli/kv/records.h"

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
        fprintf(stderr, "watching after revision %" PRId64 "; stop with Ctrl-C\n",
                ctx->result->revision);
    }
    while (code == STRONGROOM_OK && left > 0 && fflush(stdout) == 0) {
        code = strongroom_next(ctx->stream, &forever, command_result(ctx));
        for (size_t i = 0; i < ctx->result->event_count && left > 0; i++, left--) {
            print_event(&ctx->result->events[i]);
        }
    }
    if (code == STRONGROOM_COMPACTED) {
        return output_failure(
            ctx->command, EXIT_FAILED,
            "read the records again with `strongroom list`, and watch from that revision",
            "the history is compacted: it starts at revision %" PRId64, ctx->result->revision);
    }
    return code == STRONGROOM_OK ? EXIT_DONE : command_fail(ctx);
}

const struct command watch_commands[] = {
    COMMAND("watch", "KEY", watch_keys, "print changes as they happen",
            "Prints each change exactly once and in order, even across node failures, until "
            "interrupted. A line has the revision, put or delete, the key, and the value, "
            "separated by tabs.",
            key_range_options,
            OPTIONS(OPTION("--revision N", "start at this revision", .min = 1, .max = INT64_MAX),
                    OPTION("--previous", "also print the previous value"),
                    OPTION("--limit N", "exit after N changes", .min = 1, .max = INT64_MAX)),
            REMOTE_OPTIONS),
    {0}};
