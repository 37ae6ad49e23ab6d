/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the export of one subject, which the server assembles (proto/subject_export.proto).
 *
 * With --from or --full-scan, the command does not rely on the node's search of the audit log. It
 * then requests the export without accesses, and adds them from its own search.
 */
#include "cli/kv/export_subject.h"

#include <string.h>

#include "base/json/object.h"
#include "cli/audit/coverage.h"
#include "cli/kv/records.h"
#include "cli/util/outfile.h"

struct subject_export {
    struct command_context *ctx;
    const char *subject;
    FILE *out;
    struct audit_log log;
    json_t *summary; /* NULL until the last page */
    json_int_t versions, accesses, unreadable;
};

static const char *text_in(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static json_int_t number_in(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* ---- The server's pages ---- */

static void warn_unreadable(const json_t *line)
{
    SR_AUTO(sr_buf_close) struct sr_buf key = {0};
    (void)text_from_json(line, "key", &key, &(struct sr_err){0});
    records_warn_unreadable(
        &(struct strongroom_record){.key = text_of(&key),
                                    .mod_revision = number_in(line, "mod_revision")},
        &(struct strongroom_result){.message = text_in(line, "error")});
}

/* Writes @lines, except that it keeps the summary. False: they are malformed. */
static bool write_lines(struct subject_export *export, struct strongroom_bytes lines)
{
    for (size_t at = 0; at < lines.size;) {
        const char *start = lines.data + at;
        const char *end = memchr(start, '\n', lines.size - at);
        json_auto_t *line = end != NULL ? json_loadb(start, (size_t)(end - start), 0, NULL) : NULL;
        if (line == NULL || export->summary != NULL) {
            return false;
        }
        at += (size_t)(end - start) + 1;
        if (strcmp(text_in(line, "type"), "summary") == 0) {
            export->summary = json_incref(line);
            continue;
        }
        if (strcmp(text_in(line, "type"), "unreadable") == 0) {
            warn_unreadable(line);
        }
        output_object_to(export->out, json_incref(line));
    }
    return true;
}

static int write_pages(struct subject_export *export, bool with_accesses)
{
    struct command_context *ctx = export->ctx;
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    while (export->summary == NULL && !ferror(export->out)) {
        enum strongroom_code code =
            strongroom_export_subject(ctx->client, strongroom_text(export->subject), with_accesses,
                                      text_of(&token), NULL, command_result(ctx));
        if (code == STRONGROOM_DENIED && with_accesses) {
            return output_failed_call(
                ctx->command, ctx->result,
                "use a user that may read the subject and the audit log, or add --no-audit");
        }
        if (code != STRONGROOM_OK) {
            return command_fail(ctx);
        }
        if (!write_lines(export, ctx->result->data) ||
            ctx->result->more != (export->summary == NULL)) {
            return output_failure(ctx->command, EXIT_FAILED, "try another node",
                                  "the node has sent a malformed page");
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, ctx->result->page_token.data, ctx->result->page_token.size);
    }
    return EXIT_DONE;
}

/* ---- With --from ---- */

static void write_access(void *arg, const struct sr_audit_entry *entry)
{
    struct subject_export *export = arg;
    output_object_to(export->out, sr_audit_access_json(entry, sr_bytes_of(export->subject)));
    export->accesses++;
}

static int search_accesses(struct subject_export *export, struct sr_err *err)
{
    const struct sr_audit_query query = {.key = export->subject, .is_prefix = true};
    struct sr_audit_coverage coverage = {.query = &query};
    struct audit_log *log = &export->log;
    int status = audit_log_add_node(log, command_remote(export->ctx), err);
    if (status == SR_NOT_FOUND) {
        sr_json_set_text(export->summary, "audit", "disabled");
        return SR_OK;
    }
    SR_TRY(status);
    audit_log_add_moved(log, NULL);
    log->skips_gaps = log->moved.target_count == 0; /* the summary then has them */
    audit_log_select(log, &query);
    SR_TRY(audit_log_search(log, &query, &coverage, write_access, export, err));
    sr_audit_coverage_summarize(&coverage, export->accesses, export->summary);
    return SR_OK;
}

/* ---- The command ---- */

static void write_summary(struct subject_export *export)
{
    const json_t *gaps = json_object_get(export->summary, "audit_gaps");
    for (size_t i = 0; json_is_string(json_array_get(gaps, i)); i++) {
        output_warning("%s", json_string_value(json_array_get(gaps, i)));
    }
    if (strcmp(text_in(export->summary, "audit"), "disabled") == 0) {
        output_warning("the audit log is not enabled, so the export lists no accesses");
    }
    export->versions = number_in(export->summary, "versions");
    export->accesses = number_in(export->summary, "accesses");
    export->unreadable = number_in(export->summary, "unreadable");
    if (export->versions == 0 && export->unreadable == 0) {
        output_warning(
            "this subject has no records: check the spelling, and whether it was erased");
    }
    json_int_t misfiled = number_in(export->summary, "purge_pending");
    if (misfiled > 0) {
        output_warning("a pending purge covers %lld of these versions, which may be about another "
                       "person: confirm or cancel it, and export again",
                       misfiled);
    }
    output_object_to(export->out, json_incref(export->summary));
}

static int write_export(void *arg, FILE *out)
{
    struct subject_export *export = arg;
    struct command_context *ctx = export->ctx;
    bool with_accesses = !option_is_set(ctx, "--no-audit");
    bool searches = with_accesses && (option_is_set(ctx, "--from") || export->log.scans_all);
    export->out = out;
    int code = write_pages(export, with_accesses && !searches);
    if (code != EXIT_DONE || export->summary == NULL) { /* the caller reports an error of @out */
        return code;
    }
    if (searches && search_accesses(export, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              export->log.moved.missing > 0
                                  ? "add --from for another target, or another --recovery-key"
                                  : "use a user that may read the audit log, or add --no-audit",
                              "read the audit log: %s", ctx->err.text);
    }
    write_summary(export);
    return EXIT_DONE;
}

int export_subject(struct command_context *ctx)
{
    struct subject_export export = {.ctx = ctx, .subject = option_text(ctx, "--subject", "")};
    if (ctx->arg_count > 0 || ctx->options.revision > 0 || option_is_set(ctx, "--stale")) {
        return command_usage(ctx,
                             "--subject cannot be combined with PREFIX, --revision, or --stale");
    }
    /* Otherwise person/1 would include person/10. */
    if (*export.subject == 0 || export.subject[strlen(export.subject) - 1] != '/') {
        return command_usage(ctx, "--subject: must end with a slash, as in person/4711/");
    }
    (void)command_client(ctx);
    int code = audit_log_parse(&export.log, ctx);
    if (code == EXIT_DONE) {
        code = outfile_write(ctx->command, ctx->file, write_export, &export);
    }
    json_decref(export.summary);
    audit_log_close(&export.log);
    if (code == EXIT_DONE && export.unreadable > 0) {
        code = records_fail_incomplete(ctx, export.unreadable);
    } else if (code == EXIT_DONE && ctx->file != NULL) {
        output_result(
            json_pack("{sI sI}", "versions", export.versions, "accesses", export.accesses),
            "exported %lld versions and %lld accesses\n", export.versions, export.accesses);
    }
    return code;
}
