/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom blob put`, `get`, and `del`.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/core/command.h"
#include "client/cli/kv/records.h"
#include "client/cli/util/outfile.h"
#include "client/cli/util/progress.h"

#define PIECE_BYTES ((size_t)1 << 20) /* a whole chunk, which the library need not copy */

/* ---- put ---- */

static int write_input(struct command_context *ctx, struct strongroom_blob *blob, int fd)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf piece = {0};
    int code = EXIT_DONE;
    uint64_t total = 0;
    (void)sr_buf_extend(&piece, PIECE_BYTES);
    for (ssize_t size = 1; code == EXIT_DONE && size > 0;) {
        if (!command_poll(ctx, fd, -1)) { /* sends chunks and renews the lease meanwhile */
            continue;
        }
        size = read(fd, piece.data, PIECE_BYTES);
        if (size < 0) {
            code = output_failure(ctx->command, EXIT_FAILED, "check the input; nothing was changed",
                                  "read: %m");
        } else if (strongroom_blob_write(
                       blob, (struct strongroom_bytes){(char *)piece.data, (size_t)size}, NULL,
                       command_result(ctx)) != STRONGROOM_OK) {
            code = command_fail(ctx);
        } else if (!isatty(fd)) {
            total += (uint64_t)size;
            progress_show("uploaded %s", text_size(total, (char[TEXT_SIZE_CHARS]){0}));
        }
    }
    return code;
}

static int commit(struct command_context *ctx, struct strongroom_blob *blob)
{
    if (strongroom_blob_commit(blob, &ctx->options, command_result(ctx)) != STRONGROOM_OK) {
        /* Not command_fail: another process cannot repeat this request ID. */
        return output_failed_call(ctx->command, ctx->result, sr_remote_hint(ctx->result));
    }
    const struct strongroom_blob_info *info = ctx->result->blob;
    json_t *object = records_blob_json(info);
    json_object_set_new(object, "revision", json_integer(info->mod_revision));
    output_result(object, "written %lld bytes at revision %lld\n", (long long)info->size,
                  (long long)info->mod_revision);
    return EXIT_DONE;
}

static int put_blob(struct command_context *ctx)
{
    bool is_stdin = ctx->file == NULL || strcmp(ctx->file, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(ctx->file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return command_usage(ctx, "open %s: %s", ctx->file, strerror(errno));
    }
    struct strongroom *client = command_client(ctx);
    struct strongroom_blob *blob = NULL;
    int code = strongroom_blob_create(client, command_arg(ctx, 0), option_number(ctx, "--ttl", 0),
                                      &blob, NULL, command_result(ctx)) == STRONGROOM_OK
                   ? write_input(ctx, blob, fd)
                   : output_failed_call(ctx->command, ctx->result, sr_remote_hint(ctx->result));
    code = code == EXIT_DONE ? commit(ctx, blob) : code;
    strongroom_blob_close(blob);
    if (!is_stdin) {
        close(fd);
    }
    return code;
}

/* ---- get ---- */

struct download {
    struct command_context *ctx;
    struct strongroom_blob *blob;
};

static int write_range(void *arg, FILE *out)
{
    const struct download *download = arg;
    struct command_context *ctx = download->ctx;
    int64_t offset = option_number(ctx, "--offset", 0);
    size_t left = (size_t)option_number(ctx, "--length", INT64_MAX);
    for (size_t size = 1; size > 0 && !ferror(out); offset += (int64_t)size, left -= size) {
        if (strongroom_blob_read(download->blob, offset, left, &ctx->options,
                                 command_result(ctx)) != STRONGROOM_OK) {
            return command_fail(ctx);
        }
        size = ctx->result->data.size;
        if (out == stdout && output_is_terminal()) {
            text_print(ctx->result->data, true);
        } else {
            (void)fwrite(ctx->result->data.data, 1, size, out);
            progress_show("downloaded up to %s",
                          text_size((uint64_t)offset + size, (char[TEXT_SIZE_CHARS]){0}));
        }
    }
    return EXIT_DONE;
}

static int get_blob(struct command_context *ctx)
{
    int code = records_resolve_time(ctx);
    if (code != EXIT_DONE) {
        return code;
    }
    struct strongroom *client = command_client(ctx);
    struct download download = {.ctx = ctx};
    if (strongroom_blob_open(client, command_arg(ctx, 0), &download.blob, &ctx->options,
                             command_result(ctx)) != STRONGROOM_OK) {
        code = command_fail(ctx);
    } else if (option_is_set(ctx, "--info")) {
        json_t *info = records_blob_json(ctx->result->blob);
        output_result(json_incref(info), "%lld bytes, digest %s\n",
                      (long long)ctx->result->blob->size,
                      json_string_value(json_object_get(info, "digest")));
        json_decref(info);
    } else {
        code = outfile_write(ctx->command, ctx->file, write_range, &download);
    }
    strongroom_blob_close(download.blob);
    return code;
}

/* ---- del ---- */

static int delete_blob(struct command_context *ctx)
{
    struct strongroom *client = command_client(ctx);
    if (strongroom_blob_delete(client, command_arg(ctx, 0), &ctx->options, command_result(ctx)) !=
        STRONGROOM_OK) {
        return command_fail(ctx);
    }
    json_int_t count = ctx->result->count;
    json_int_t revision = ctx->result->revision;
    output_result(json_pack("{sI sI}", "deleted", count, "revision", revision),
                  "deleted %lld at revision %lld\n", count, revision);
    return EXIT_DONE;
}

const struct command blob_commands[] = {
    GROUP("blob", "store documents that are too large for one value",
          "A blob has up to 32 GiB. It is stored in chunks under KEY/.sr-blob/, so permissions, "
          "the audit log, backups, and erasure apply to it."),
    COMMAND("blob put", "KEY", put_blob, "upload a blob",
            "Uploads standard input. KEY changes only when the upload is complete. Of concurrent "
            "uploads to one key, only the first to complete succeeds.",
            OPTIONS(OPTION("--file FILE", "read FILE instead"),
                    OPTION("--ttl DURATION",
                           "if this command is killed, remove its chunks after this (default 60s)",
                           .is_duration = true, .min = 1, .max = COMMAND_SECONDS_MAX)),
            fence_options, REMOTE_OPTIONS),
    COMMAND("blob get", "KEY", get_blob, "download a blob, or a part of it",
            "Writes the blob to standard output, and verifies each chunk first. Exits with 3 if "
            "it does not exist.",
            OPTIONS(OPTION("--file FILE", "create FILE with mode 0600; it is named FILE.partial "
                                          "until it is complete"),
                    OPTION("--offset N", "start at this byte", .min = 0, .max = INT64_MAX),
                    OPTION("--length N", "read at most N bytes", .min = 0, .max = INT64_MAX),
                    OPTION("--info", "print only the size and the digest"),
                    OPTION("--revision N", "read at this revision", .min = 1, .max = INT64_MAX),
                    OPTION("--at TIME", "read as of this time, such as 2026-11-23T14:00:00+01:00"),
                    OPTION("--stale", "read from one node, even without a quorum")),
            REMOTE_OPTIONS),
    COMMAND("blob del", "KEY", delete_blob, "delete a blob",
            "Deletes the blob and its chunks, and aborts uploads to KEY.", fence_options,
            request_id_options, REMOTE_OPTIONS),
    {0}};
