/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom export`.
 */
#include <unistd.h>

#include "client/cli/kv/export_subject.h"
#include "client/cli/kv/records.h"
#include "client/cli/util/outfile.h"
#include "client/cli/util/progress.h"

/* Writes the entire stream to @out. */
static int write_records(void *arg, FILE *out)
{
    struct command_context *ctx = arg;
    struct progress progress = {.verb = "exported", .total = ctx->result->count};
    bool is_terminal = out == stdout && output_is_terminal();
    while (!ferror(out) &&
           strongroom_next(ctx->stream, NULL, command_result(ctx)) == STRONGROOM_OK) {
        for (size_t i = 0; i < ctx->result->record_count; i++) {
            output_object_to(out, records_json(&ctx->result->records[i], true));
        }
        if (!is_terminal) {
            progress_add(&progress, (int64_t)ctx->result->record_count);
        }
    }
    progress_clear();
    return ferror(out) || ctx->result->code == STRONGROOM_END ? EXIT_DONE : command_fail(ctx);
}

static int export_records(struct command_context *ctx)
{
    if (option_is_set(ctx, "--subject")) {
        return export_subject(ctx);
    }
    struct strongroom *client = command_client(ctx);
    ctx->options.flags |= STRONGROOM_PREFIX;
    if (strongroom_range(client, command_arg(ctx, 0), &ctx->stream, &ctx->options,
                         command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t revision = ctx->result->revision;
    json_int_t count = ctx->result->count;
    int code = outfile_write(ctx->command, ctx->file, write_records, ctx);
    if (code == EXIT_DONE && ctx->file != NULL) {
        output_result(json_pack("{sI sI}", "exported", count, "revision", revision),
                      "exported %lld records of revision %lld\n", count, revision);
    } else if (code == EXIT_DONE && isatty(STDERR_FILENO)) {
        fprintf(stderr, "exported %lld records of revision %lld\n", count, revision);
    }
    return code;
}

const struct command export_commands[] = {
    COMMAND(
        "export", "[PREFIX]", export_records, "export records as JSON lines",
        "Prints the records whose keys start with PREFIX, at one revision, as JSON lines that "
        "`strongroom import` reads. Binary data is in base64. An export is not a backup: it is "
        "unencrypted, and has no history, users, or leases.\n"
        "With --subject, it prints everything about one person instead, for a subject access "
        "request: each retained version of their records and blobs, and who accessed them.",
        OPTIONS(OPTION("--file FILE",
                       "create FILE with mode 0600; it is named FILE.partial until it is complete"),
                OPTION("--subject SUBJECT", "export this subject, such as person/4711/"),
                OPTION("--no-audit", "with --subject: omit the accesses in the audit log"),
                OPTION("--revision N", "export this revision", .min = 1, .max = INT64_MAX),
                OPTION("--stale", "read from one node, even without a quorum")),
        REMOTE_OPTIONS),
    {0}};
