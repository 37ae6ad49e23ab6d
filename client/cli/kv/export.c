/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom export`. The file gets its final name only once it is complete and synced,
 * so a partial export cannot be mistaken for a complete one.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "base/file.h"
#include "client/cli/core/command.h"
#include "client/cli/kv/records.h"
#include "client/cli/util/progress.h"

#define FILE_HINT "specify a new file on a disk with free space"

/* Writes the entire stream to @out. */
static int write_records(struct command_context *ctx, FILE *out, struct progress *progress)
{
    bool is_terminal = out == stdout && output_is_terminal();
    while (!ferror(out) &&
           strongroom_next(ctx->stream, NULL, command_result(ctx)) == STRONGROOM_OK) {
        for (size_t i = 0; i < ctx->result->record_count; i++) {
            output_object_to(out, records_json(&ctx->result->records[i], true));
        }
        if (!is_terminal) {
            progress_add(progress, (int64_t)ctx->result->record_count);
        }
    }
    int failure = fflush(out) != 0 || ferror(out) ? errno : 0;
    progress_clear();
    if (ferror(out)) {
        errno = failure;
        return output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "write: %m");
    }
    return ctx->result->code == STRONGROOM_END ? EXIT_DONE : command_fail(ctx);
}

/* Some file systems support only one of these calls. Neither replaces a file. */
static bool rename_no_replace(const char *from, const char *to)
{
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0 || link(from, to) == 0;
}

static int write_file(struct command_context *ctx, struct progress *progress)
{
    char partial[PATH_MAX + sizeof(".partial")];
    struct sr_err err = {0};
    snprintf(partial, sizeof(partial), "%s.partial", ctx->file);
    if (access(ctx->file, F_OK) == 0) {
        return output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s already exists", ctx->file);
    }
    FILE *out = fopen(partial, "wxe");
    if (out == NULL) {
        return output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s: %m", partial);
    }
    int code = write_records(ctx, out, progress);
    if (code == EXIT_DONE && (fsync(fileno(out)) != 0 || !rename_no_replace(partial, ctx->file))) {
        code = output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s: %m", ctx->file);
    }
    (void)fclose(out);
    unlink(partial);
    if (code == EXIT_DONE && sr_file_sync_parent(ctx->file, &err) != SR_OK) {
        code = output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s", err.text);
    }
    return code;
}

static int export_records(struct command_context *ctx)
{
    struct strongroom *client = command_client(ctx);
    ctx->options.flags |= STRONGROOM_PREFIX;
    if (strongroom_range(client, command_arg(ctx, 0), &ctx->stream, &ctx->options,
                         command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t revision = ctx->result->revision;
    json_int_t count = ctx->result->count;
    struct progress progress = {.verb = "exported", .total = count};
    int code =
        ctx->file != NULL ? write_file(ctx, &progress) : write_records(ctx, stdout, &progress);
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
        "unencrypted, and has no history, users, or leases.",
        OPTIONS(OPTION("--file FILE",
                       "create FILE with mode 0600; it is named FILE.partial until it is complete"),
                OPTION("--revision N", "export this revision", .min = 1, .max = INT64_MAX),
                OPTION("--stale", "read from one node, even without a quorum")),
        REMOTE_OPTIONS),
    {0}};
