/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom blob put`, `get`, `copy`, and `move`.
 */
#include "cli/kv/blob.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/stream.h"
#include "cli/kv/records.h"
#include "cli/rpc/hints.h"
#include "cli/util/outfile.h"
#include "cli/util/progress.h"
#include "proto/limits.h"

#define PIECE_BYTES ((size_t)1 << 20) /* a whole chunk, which the library need not copy */

/* ---- put ---- */

static int write_input(struct command_context *ctx, struct strongroom_blob *blob, int fd)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf piece = {0};
    int code = EXIT_DONE;
    uint64_t total = 0;
    (void)sr_buf_extend(&piece, PIECE_BYTES);
    for (ssize_t size = 1; code == EXIT_DONE && size > 0;) {
        if (!command_poll(ctx, fd, -1)) { /* sends chunks meanwhile */
            continue;
        }
        size = read(fd, piece.data, PIECE_BYTES);
        if (size < 0) {
            code = output_failure(ctx->command, EXIT_FAILED, "check the input; nothing was changed",
                                  "read: %m");
        } else if (size == 0 && total == 0 && fd == STDIN_FILENO && !option_is_set(ctx, "--size")) {
            /* A failure earlier in a pipeline must not replace a document with nothing. */
            code = output_failure(ctx->command, EXIT_USAGE,
                                  "to write an empty blob, name an empty file",
                                  "standard input is empty");
        } else if (strongroom_blob_write(
                       blob, (struct strongroom_bytes){(char *)piece.data, (size_t)size}, NULL,
                       command_result(ctx)) != STRONGROOM_OK) {
            code = command_fail(ctx);
        } else {
            total += (uint64_t)size;
            if (!isatty(fd)) {
                progress_show("uploaded %s", text_size(total, (char[TEXT_SIZE_CHARS]){0}));
            }
        }
    }
    return code;
}

/* Returns the bytes that are left in @fd, or 0 if that is unknown, as for a pipe. */
static int64_t size_of_input(int fd)
{
    struct stat file;
    off_t at = lseek(fd, 0, SEEK_CUR);
    return at >= 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && file.st_size > at
               ? file.st_size - at
               : 0;
}

int blob_upload_file(struct command_context *ctx, struct strongroom_bytes key, const char *path,
                     struct strongroom_txn *txn)
{
    bool is_stdin = path == NULL || strcmp(path, "-") == 0;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return command_usage(ctx, "open %s: %s", path, strerror(errno));
    }
    struct strongroom *client = command_client(ctx);
    struct strongroom_blob *blob = NULL;
    const struct strongroom_upload upload = {.size =
                                                 option_number(ctx, "--size", size_of_input(fd)),
                                             .media_type = option_text(ctx, "--media-type", NULL),
                                             .ttl_seconds = option_number(ctx, "--ttl", 0)};
    int code = strongroom_blob_create(client, key, &upload, &blob, NULL, command_result(ctx)) ==
                       STRONGROOM_OK
                   ? write_input(ctx, blob, fd)
                   : command_fail(ctx);
    if (code == EXIT_DONE &&
        strongroom_blob_finish(blob, NULL, command_result(ctx)) != STRONGROOM_OK) {
        code = command_fail(ctx);
    } else if (code == EXIT_DONE) {
        strongroom_txn_publish_blob(txn, key, ctx->result->data,
                                    &(struct strongroom_options){.lease = ctx->options.lease});
    }
    strongroom_blob_close(blob);
    if (!is_stdin) {
        close(fd);
    }
    return code;
}

SR_DEFINE_AUTO_PTR(strongroom_txn_free, struct strongroom_txn *);

/* Another process cannot repeat the request ID of an upload. */
static int commit(struct command_context *ctx, const struct strongroom_txn *txn, bool can_repeat)
{
    struct strongroom *client = command_client(ctx);
    if (strongroom_commit(client, txn, &ctx->options, command_result(ctx)) != STRONGROOM_OK) {
        return can_repeat ? command_fail(ctx)
                          : output_failed_call(ctx->command, ctx->result, hint_for(ctx->result));
    }
    json_int_t revision = ctx->result->revision;
    output_result(json_pack("{sI}", "revision", revision), "written at revision %lld\n", revision);
    return EXIT_DONE;
}

static int put_blob(struct command_context *ctx)
{
    SR_AUTO_PTR(strongroom_txn_free) struct strongroom_txn *txn = strongroom_txn_new();
    int code = blob_upload_file(ctx, command_arg(ctx, 0), ctx->file, txn);
    return code == EXIT_DONE ? commit(ctx, txn, false) : code;
}

static int copy_blob(struct command_context *ctx)
{
    SR_AUTO_PTR(strongroom_txn_free) struct strongroom_txn *txn = strongroom_txn_new();
    strongroom_txn_copy_blob(txn, command_arg(ctx, 0), command_arg(ctx, 1), NULL);
    return commit(ctx, txn, true);
}

static int move_blob(struct command_context *ctx)
{
    SR_AUTO_PTR(strongroom_txn_free) struct strongroom_txn *txn = strongroom_txn_new();
    strongroom_txn_move_blob(txn, command_arg(ctx, 0), command_arg(ctx, 1), NULL);
    return commit(ctx, txn, true);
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
        const char *type = ctx->result->blob->media_type;
        json_t *info = records_blob_json(ctx->result->blob);
        output_result(
            json_incref(info), "%lld bytes, digest %s%s%s\n", (long long)ctx->result->blob->size,
            json_string_value(json_object_get(info, "digest")), *type != 0 ? ", type " : "", type);
        json_decref(info);
    } else {
        code = outfile_write(ctx->command, ctx->file, write_range, &download);
    }
    strongroom_blob_close(download.blob);
    return code;
}

/* ---- Exports ---- */

void blob_export_line(FILE *out, const struct strongroom_record *record, int64_t offset,
                      struct strongroom_bytes data)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    struct sr_json line = {.out = &text};
    sr_json_begin(&line, NULL, '{');
    sr_json_text(&line, "type", "blob_data");
    sr_json_text_or_base64(&line, "key",
                           (struct sr_bytes){(const uint8_t *)record->key.data, record->key.size});
    sr_json_integer(&line, "mod_revision", record->mod_revision);
    sr_json_integer(&line, "offset", offset);
    sr_json_text_or_base64(&line, "data", (struct sr_bytes){(const uint8_t *)data.data, data.size});
    sr_json_end(&line, '}');
    output_line_to(out, sr_buf_bytes(&text));
}

bool blob_export_data(struct command_context *ctx, struct strongroom_blob *blob,
                      const struct strongroom_record *record, FILE *out)
{
    const struct strongroom_options options = {.flags = ctx->options.flags & STRONGROOM_STALE};
    for (int64_t offset = 0; !ferror(out); offset += (int64_t)ctx->result->data.size) {
        if (strongroom_blob_read(blob, offset, SIZE_MAX, &options, command_result(ctx)) !=
            STRONGROOM_OK) {
            return false;
        }
        if (ctx->result->data.size == 0) {
            break;
        }
        blob_export_line(out, record, offset, ctx->result->data);
    }
    return true;
}

const struct command blob_commands[] = {
    GROUP("blob", "store documents that are too large for one value",
          "A blob has up to 32 GiB. To all other commands it is one record, whose value shows its "
          "size and digest. Delete it with `strongroom del`."),
    COMMAND("blob put", "KEY", put_blob, "upload a blob",
            "Uploads standard input. KEY changes only when the upload is complete.",
            OPTIONS(OPTION("--file FILE", "read FILE instead"),
                    OPTION("--media-type TYPE", "store this media type, such as application/pdf"),
                    OPTION("--size N",
                           "fail unless the input has N bytes (default: the size of a file)",
                           .min = 1, .max = INT64_MAX),
                    OPTION("--ttl DURATION",
                           "the upload expires after this long without a new MiB (default 10m)",
                           .is_duration = true, .min = 1, .max = SR_UPLOAD_TTL_MAX)),
            REMOTE_OPTIONS),
    COMMAND("blob get", "KEY", get_blob, "download a blob, or a part of it",
            "Writes the blob to standard output. Exits with 3 if "
            "it does not exist.",
            OPTIONS(OPTION("--file FILE", "create FILE with mode 0600; it is named FILE.partial "
                                          "until it is complete"),
                    OPTION("--offset N", "start at this byte", .min = 0, .max = INT64_MAX),
                    OPTION("--length N", "read at most N bytes", .min = 0, .max = INT64_MAX),
                    OPTION("--info", "print only the size, the digest, and the media type"),
                    OPTION("--revision N", "read at this revision", .min = 1, .max = INT64_MAX),
                    OPTION("--at TIME", "read as of this time, such as 2026-11-23T14:00:00+01:00"),
                    OPTION("--stale", "read from one node, even without a quorum")),
            REMOTE_OPTIONS),
    COMMAND("blob copy", "SOURCE KEY", copy_blob, "copy a blob",
            "Puts the blob of SOURCE at KEY, without transferring it. Both must be in the same "
            "subject, or in none, because an erasure would miss the other key.",
            request_id_options, REMOTE_OPTIONS),
    COMMAND("blob move", "SOURCE KEY", move_blob, "move a blob",
            "Copies the blob and deletes SOURCE, atomically. Both must be in the same subject, or "
            "in none.",
            request_id_options, REMOTE_OPTIONS),
    {0}};
