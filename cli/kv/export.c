/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom export`: reads its options, and reports its result. export.h lists the
 * other parts.
 */
#include "cli/kv/export.h"

#include <string.h>
#include <unistd.h>

#include "cli/audit/audit_log.h"
#include "cli/backup/source.h"
#include "cli/kv/export_subject.h"
#include "cli/kv/records.h"
#include "cli/util/outfile.h"
#include "proto/access_change.h"
#include "proto/key_pattern.h"
#include "proto/subject.h"

/* Sets the range to the longer of PREFIX and the pattern's start. The caller needs the permission
 * to read all of it, and the node scans it. */
static int choose_range(struct range_export *export)
{
    struct command_context *ctx = export->ctx;
    struct strongroom_bytes given = command_arg(ctx, 0);
    struct sr_bytes prefix = {(const uint8_t *)given.data, given.size};
    struct sr_bytes literal = {(const uint8_t *)export->pattern, strcspn(export->pattern, "*")};
    if (option_is_set(ctx, "--keys") && !sr_key_pattern_is_valid(export->pattern)) {
        return command_usage(ctx, "--keys: must be a pattern such as 'person/*/Patient', in which "
                                  "a star is an entire segment before a slash");
    }
    const char *rule = sr_pattern_check_no_claim(export->pattern);
    if (rule != NULL) {
        return command_usage(ctx, "--keys: %s", rule);
    }
    if (memcmp(prefix.data, literal.data,
               prefix.size < literal.size ? prefix.size : literal.size) != 0) {
        return command_usage(ctx, "--keys: no key with this PREFIX can match");
    }
    prefix = prefix.size < literal.size ? literal : prefix;
    if (prefix.size == 0) { /* as in etcd, this range has all keys */
        sr_buf_append_u8(&export->begin, 0);
        sr_buf_append_u8(&export->end, 0);
    } else {
        sr_buf_append(&export->begin, prefix.data, prefix.size);
        sr_append_prefix_end(prefix, &export->end);
    }
    return EXIT_DONE;
}

static int write_to_stream(void *arg, FILE *out)
{
    struct range_export *export = arg;
    int code = export_begin(export);
    export->out = out;
    export->rest = export->is_plain ? NULL : out;
    export_buffer_output(export);
    if (code == EXIT_DONE && !export->is_plain) {
        export_write_header(export);
    }
    return code == EXIT_DONE ? export_run(export) : code;
}

static int report(const struct range_export *export)
{
    const struct command_context *ctx = export->ctx;
    const struct export_state *state = &export->state;
    char changes[160] = "";
    char omitted[64] = "";
    char text[320];
    if (state->since_revision > 0) {
        snprintf(changes, sizeof(changes),
                 "; since revision %lld: %lld deleted, %lld subjects erased", state->since_revision,
                 state->deletions, state->erased);
    }
    if (state->omitted > 0) {
        snprintf(omitted, sizeof(omitted), "; omitted %lld subjects", state->omitted);
    }
    snprintf(text, sizeof(text), "exported %lld records of revision %lld%s%s", state->records,
             state->revision, changes, omitted);
    /* Plain values have no summary, but the next --since needs the revision. */
    if (ctx->file != NULL) {
        output_result(export_summary(export), "%s\n", text);
    } else if (isatty(STDERR_FILENO) || option_is_set(ctx, "--progress") || export->is_plain ||
               state->omitted > 0) {
        fprintf(stderr, "%s\n", text);
    }
    if (state->not_plain > 0 && ctx->file != NULL) {
        output_warning("%lld records or deletions are not JSON values, and are in %s.rest",
                       state->not_plain, ctx->file);
    } else if (state->not_plain > 0) {
        return output_failure(
            ctx->command, EXIT_FAILED,
            "the warnings name the keys; with --file, FILE.rest receives them",
            "the export is incomplete: %lld records or deletions are not JSON values",
            state->not_plain);
    }
    return state->unreadable > 0 ? records_fail_incomplete(ctx, state->unreadable) : EXIT_DONE;
}

static int export_range(struct command_context *ctx)
{
    struct range_export export = {.ctx = ctx,
                                  .pattern = option_text(ctx, "--keys", ""),
                                  .is_plain = option_is_set(ctx, "--plain"),
                                  .state = {.named = json_object()},
                                  .progress = {.verb = "exported"}};
    int code = choose_range(&export);
    if (code == EXIT_DONE) {
        code = ctx->file != NULL ? export_to_file(&export)
                                 : outfile_write(ctx->command, NULL, write_to_stream, &export);
    }
    code = code == EXIT_DONE ? report(&export) : code;
    sr_buf_wipe(&export.line);
    sr_buf_close(&export.begin);
    sr_buf_close(&export.end);
    sr_buf_close(&export.state.after);
    sr_buf_close(&export.state.last_key);
    sr_buf_close(&export.state.last_subject);
    json_decref(export.state.named);
    return code;
}

/* Returns a given option that only concerns the audit log, or NULL. */
static const char *find_audit_option(const struct command_context *ctx)
{
    const char *name = option_given_of(ctx, audit_scan_options);
    name = name != NULL ? name : option_given_of(ctx, audit_moved_options);
    return name != NULL ? name : option_given_of(ctx, bucket_options);
}

static int export_records(struct command_context *ctx)
{
    static const char *const range_options[] = {"--keys",   "--since",    "--plain",
                                                "--resume", "--progress", NULL};
    if (option_is_set(ctx, "--subject")) {
        for (const char *const *name = range_options; *name != NULL; name++) {
            if (option_is_set(ctx, *name)) {
                return command_usage(ctx, "%s cannot be combined with --subject", *name);
            }
        }
        if (option_is_set(ctx, "--no-audit") && find_audit_option(ctx) != NULL) {
            return command_usage(ctx, "%s cannot be combined with --no-audit",
                                 find_audit_option(ctx));
        }
        return export_subject(ctx);
    }
    const char *unused = option_is_set(ctx, "--no-audit") ? "--no-audit" : find_audit_option(ctx);
    if (unused != NULL) {
        return command_usage(ctx, "%s requires --subject", unused);
    }
    if (option_is_set(ctx, "--resume") && ctx->file == NULL) {
        return command_usage(ctx, "--resume requires --file");
    }
    return export_range(ctx);
}

const struct command export_commands[] = {
    COMMAND(
        "export", "[PREFIX]", export_records, "export records as JSON lines",
        "Prints the records whose keys start with PREFIX, at one revision, as JSON lines that "
        "`strongroom import` reads. The first line is a header, and the last a summary. Binary "
        "data is in base64. An "
        "export is not a backup: it is "
        "unencrypted, and has no history, users, or leases.\n"
        "A subject that is hidden or erased is named in a line of the type `omitted`. Delete all "
        "of its records, "
        "including those of earlier lines.\n"
        "With --subject, it prints everything about one person instead, for a subject access "
        "request: each retained version of their records and blobs, and who accessed them.\n"
        "If a record cannot be read, it names the key, exports the rest, and exits with a failure.",
        OPTIONS(
            OPTION("--file FILE",
                   "create FILE with mode 0600; it is named FILE.partial until it is complete"),
            OPTION("--resume", "continue the export to FILE if one was interrupted"),
            OPTION("--keys PATTERN",
                   "only keys that start with a match, such as 'person/*/Patient'"),
            OPTION("--since POINT",
                   "only what was written, deleted, or erased after this revision or time"),
            OPTION("--plain", "write only JSON values, one per line; all else goes to FILE.rest"),
            OPTION("--progress", "print a line of progress each second, also without a terminal"),
            OPTION("--subject SUBJECT", "export this subject, such as person/4711/"),
            OPTION("--no-audit", "with --subject: omit the accesses in the audit log"),
            OPTION("--revision N", "export this revision", .min = 1, .max = INT64_MAX),
            OPTION("--stale", "read from one node, even without a quorum")),
        audit_scan_options, audit_moved_options, bucket_options, REMOTE_OPTIONS),
    {0}};
