/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom export`.
 */
#include <unistd.h>

#include "cli/audit/audit_log.h"
#include "cli/backup/source.h"
#include "cli/kv/blob.h"
#include "cli/kv/export_subject.h"
#include "cli/kv/records.h"
#include "cli/util/outfile.h"
#include "cli/util/progress.h"

struct range_export {
    struct command_context *ctx;
    FILE *out;
    struct progress progress;
    json_int_t revision, written, unreadable;
    struct sr_buf last_key; /* that was written */
};

/* False: the last result is a failure that ends the export. */
static bool write_blob(struct range_export *export, const struct strongroom_record *record)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options then = {.flags = ctx->options.flags & STRONGROOM_STALE,
                                            .revision = record->mod_revision};
    struct strongroom_blob *blob = NULL;
    bool is_ok = strongroom_blob_open(ctx->client, record->key, &blob, &then,
                                      command_result(ctx)) == STRONGROOM_OK;
    if (is_ok) {
        json_t *line = json_pack("{ss}", "type", "blob");
        json_object_update_new(line, records_json(record, false));
        json_object_update_new(line, records_blob_json(ctx->result->blob));
        output_object_to(export->out, line);
        is_ok = blob_export_data(ctx, blob, record, export->out);
    }
    strongroom_blob_close(blob);
    if (!is_ok && records_is_unreadable(ctx->result)) {
        records_warn_unreadable(record, ctx->result);
        export->unreadable++;
        return true;
    }
    return is_ok;
}

/* Writes the records of the last result. False: the export failed. */
static bool write_batch(struct range_export *export)
{
    const struct strongroom_result *batch = SR_TAKE(export->ctx->result);
    for (size_t i = 0; i < batch->record_count; i++) {
        if (!strongroom_value_is_blob(batch->records[i].value)) {
            output_object_to(export->out, records_json(&batch->records[i], true));
        } else if (!write_blob(export, &batch->records[i])) {
            strongroom_result_free(batch);
            return false;
        }
        sr_buf_clear(&export->last_key);
        sr_buf_append(&export->last_key, batch->records[i].key.data, batch->records[i].key.size);
        export->written++;
    }
    if (export->out != stdout || !output_is_terminal()) {
        progress_add(&export->progress, (int64_t)batch->record_count);
    }
    *command_result(export->ctx) = batch;
    return true;
}

/* Reads and writes the value of each of @keys that is not written yet. False: the export failed. */
static bool write_each(struct range_export *export, const struct strongroom_result *keys)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options one = {.flags = ctx->options.flags & STRONGROOM_STALE,
                                           .revision = export->revision};
    for (size_t i = 0; i < keys->record_count; i++) {
        struct strongroom_bytes key = keys->records[i].key;
        if (sr_bytes_compare((struct sr_bytes){(const uint8_t *)key.data, key.size},
                             sr_buf_bytes(&export->last_key)) <= 0) {
            continue;
        }
        if (strongroom_get(ctx->client, key, &one, command_result(ctx)) == STRONGROOM_OK) {
            if (!write_batch(export)) {
                return false;
            }
        } else if (records_is_unreadable(ctx->result)) {
            records_warn_unreadable(&keys->records[i], ctx->result);
            export->unreadable++;
        } else {
            return false;
        }
    }
    return true;
}

/* Writes the range until its end or an error, which is then the last result. */
static void write_range(struct range_export *export, uint32_t flags)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options all = {.flags = ctx->options.flags | STRONGROOM_PREFIX | flags,
                                           .revision = export->revision};
    strongroom_stream_close(ctx->stream);
    if (strongroom_range(ctx->client, command_arg(ctx, 0), &ctx->stream, &all,
                         command_result(ctx)) != STRONGROOM_OK) {
        return;
    }
    export->revision = ctx->result->revision;
    export->progress.total = ctx->result->count;
    bool is_ok = true;
    while (is_ok && !ferror(export->out) &&
           strongroom_next(ctx->stream, NULL, command_result(ctx)) == STRONGROOM_OK) {
        if ((flags & STRONGROOM_KEYS_ONLY) == 0) {
            is_ok = write_batch(export);
        } else {
            const struct strongroom_result *keys = ctx->result;
            ctx->result = NULL;
            is_ok = write_each(export, keys);
            if (ctx->result == NULL) { /* all of them were written before */
                ctx->result = keys;
            } else {
                strongroom_result_free(keys);
            }
        }
    }
}

static int write_records(void *arg, FILE *out)
{
    struct range_export *export = arg;
    struct command_context *ctx = export->ctx;
    export->out = out;
    write_range(export, 0);
    if (records_is_unreadable(ctx->result)) { /* one such value fails its entire batch */
        write_range(export, STRONGROOM_KEYS_ONLY);
    }
    progress_clear();
    return ferror(out) || ctx->result->code == STRONGROOM_END ? EXIT_DONE : command_fail(ctx);
}

static int export_records(struct command_context *ctx)
{
    if (option_is_set(ctx, "--subject")) {
        return export_subject(ctx);
    }
    if (option_is_set(ctx, "--from") || option_is_set(ctx, "--recovery-key")) {
        return command_usage(ctx, "--from and --recovery-key require --subject");
    }
    struct range_export export = {
        .ctx = ctx, .progress = {.verb = "exported"}, .revision = ctx->options.revision};
    (void)command_client(ctx);
    int code = outfile_write(ctx->command, ctx->file, write_records, &export);
    json_int_t revision = export.revision;
    json_int_t count = export.written;
    sr_buf_close(&export.last_key);
    if (code == EXIT_DONE && export.unreadable > 0) {
        code = records_fail_incomplete(ctx, export.unreadable);
    } else if (code == EXIT_DONE && ctx->file != NULL) {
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
        "request: each retained version of their records and blobs, and who accessed them.\n"
        "If a record cannot be read, it names the key, exports the rest, and exits with a failure.",
        OPTIONS(OPTION("--file FILE",
                       "create FILE with mode 0600; it is named FILE.partial until it is complete"),
                OPTION("--subject SUBJECT", "export this subject, such as person/4711/"),
                OPTION("--no-audit", "with --subject: omit the accesses in the audit log"),
                OPTION("--revision N", "export this revision", .min = 1, .max = INT64_MAX),
                OPTION("--stale", "read from one node, even without a quorum")),
        audit_scan_options, audit_moved_options, s3_options, REMOTE_OPTIONS),
    {0}};
