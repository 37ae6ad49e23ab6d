/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the lines of an export (docs/command.md).
 *
 * The plain format has only JSON values, so it cannot express a blob, another value, a deletion, or
 * an omitted subject. Those lines go to a second file, in the default format. Without that file,
 * each is a warning instead, which never includes a value, because standard error is often logged.
 */
#include <inttypes.h>
#include <string.h>

#include "base/json/record.h"
#include "base/json/stream.h"
#include "cli/kv/blob.h"
#include "cli/kv/export.h"
#include "cli/kv/records.h"
#include "proto/origin_json.h"

static json_t *line_of(const char *type, const char *name, struct strongroom_bytes bytes)
{
    return text_to_json(json_pack("{ss}", "type", type), name, bytes);
}

static void warn_about(struct strongroom_bytes name, const char *text)
{
    SR_AUTO(sr_buf_close) struct sr_buf escaped = {0};
    text_escape(name, false, &escaped);
    output_warning("%.*s %s", (int)escaped.size, (const char *)escaped.data, text);
}

/* Writes and frees @line. Without a file for it, warns that @name @text. */
static void write_or_warn(struct range_export *export, json_t *line, struct strongroom_bytes name,
                          const char *text)
{
    if (export->rest != NULL) {
        output_object_to(export->rest, line);
    } else {
        warn_about(name, text);
        json_decref(line);
    }
}

/* ---- Plain values ---- */

static bool is_json_space(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Whether @value is exactly one JSON value. */
static bool is_json(struct strongroom_bytes value)
{
    while (value.size > 0 && is_json_space(value.data[value.size - 1])) {
        value.size--;
    }
    /* Jansson can overlook a zero byte after a number. */
    if (value.size == 0 || memchr(value.data, 0, value.size) != NULL) {
        return false;
    }
    /* The scanner is many times faster, but accepts only objects of a limited size. */
    SR_AUTO(sr_json_record_close) struct sr_json_record record = {0};
    if (value.data[0] == '{' && sr_json_record_parse(text_bytes(value), &record) &&
        record.root != NULL && !record.is_rounded) {
        return true;
    }
    struct sr_json_tree tree;
    bool is_parsed = sr_json_parse(text_bytes(value), &tree, &(struct sr_err){0}) == SR_OK;
    json_decref(tree.root);
    return is_parsed && tree.size == value.size;
}

/* Writes the JSON @value without its line breaks, which JSON allows only between tokens. The other
 * bytes are copied, because printing the parsed value would change numbers such as 1.50. */
static void write_plain(FILE *out, struct strongroom_bytes value)
{
    bool is_terminal = out == stdout && output_is_terminal();
    size_t start = 0;
    for (size_t at = 0; at <= value.size; at++) {
        if (at < value.size && value.data[at] != '\n' && value.data[at] != '\r') {
            continue;
        }
        if (is_terminal) {
            text_print((struct strongroom_bytes){value.data + start, at - start}, false);
        } else {
            (void)fwrite(value.data + start, 1, at - start, out);
        }
        start = at + 1;
    }
    (void)fputc('\n', out);
}

/* ---- Lines ---- */

/* DuckDB and other tools infer the columns of a file from its first lines, and fail at a later line
 * with another field, such as the summary. So the header has every field that any line can have,
 * with a placeholder of its type (decision 0433). A text is not empty, because a receiver that
 * overlooks the type would take the subject "" for all keys, and delete them. */
void export_write_header(struct range_export *export)
{
    static const char *const texts[] = {
        "key",  "key_base64",  "value",   "value_base64",   "lease",  "digest", "media_type",
        "data", "data_base64", "subject", "subject_base64", "reason", "error",  "error_base64"};
    static const char *const numbers[] = {
        "create_revision", "mod_revision", "version",        "size",    "offset", "exported",
        "omitted",         "unreadable",   "since_revision", "deleted", "erased", "not_plain"};
    json_t *line = json_pack("{ss sI}", "type", "header", "revision", export->state.revision);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        sr_json_set_text(line, texts[i], "(none)");
    }
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        sr_json_set_number(line, numbers[i], 0);
    }
    sr_json_set_bool(line, "retracts", false);
    json_object_set_new(line, "origin",
                        json_pack("{ss ss ss ss}", "time", "(none)", "author", "(none)",
                                  "on_behalf_of", "(none)", "purpose", "(none)"));
    output_object_to(export->out, line);
}

/* Writes the fields of records_json, without the cost of a tree. */
static void write_record_line(struct range_export *export, const struct strongroom_record *record,
                              const Etcdserverpb__Origin *origin)
{
    struct sr_json line = {.out = &export->line};
    sr_buf_clear(line.out);
    sr_json_begin(&line, NULL, '{');
    sr_json_text_or_base64(&line, "key", text_bytes(record->key));
    sr_json_text_or_base64(&line, "value", text_bytes(record->value));
    sr_json_integer(&line, "create_revision", record->create_revision);
    sr_json_integer(&line, "mod_revision", record->mod_revision);
    sr_json_integer(&line, "version", record->version);
    if (record->lease != 0) {
        char lease[24];
        snprintf(lease, sizeof(lease), "%" PRIx64, (uint64_t)record->lease);
        sr_json_text(&line, "lease", lease);
    }
    sr_json_origin(&line, origin);
    sr_json_end(&line, '}');
    output_line_to(export->rest, sr_buf_bytes(line.out));
}

void export_buffer_output(struct range_export *export)
{
    /* The default of 4 KiB would take a system call for every few records. */
    static char buffer[256 * 1024];
    if (export->out != stdout || !output_is_terminal()) {
        (void)setvbuf(export->out, buffer, _IOFBF, sizeof(buffer));
    }
}

void export_write_record(struct range_export *export, const struct strongroom_record *record,
                         const Etcdserverpb__Origin *origin)
{
    export->state.records++;
    if (export->is_plain && is_json(record->value)) {
        write_plain(export->out, record->value);
        return;
    }
    export->state.not_plain += export->is_plain;
    if (export->rest != NULL) {
        write_record_line(export, record, origin);
    } else {
        warn_about(record->key, "is left out: it is not JSON");
    }
}

bool export_write_blob(struct range_export *export, const struct strongroom_record *record)
{
    struct command_context *ctx = export->ctx;
    /* The record's own revision may be compacted although the record is still live. */
    const struct strongroom_options then = {.flags = ctx->options.flags & STRONGROOM_STALE,
                                            .revision = export->state.revision};
    struct strongroom_blob *blob = NULL;
    bool is_ok = true;
    if (export->rest == NULL) {
        warn_about(record->key, "is left out: it is a blob");
    } else if (strongroom_blob_open(ctx->client, record->key, &blob, &then, command_result(ctx)) ==
               STRONGROOM_OK) {
        json_t *line = json_pack("{ss}", "type", "blob");
        json_object_update_new(line, records_json(record, false));
        json_object_update_new(line, records_blob_json(ctx->result->blob));
        output_object_to(export->rest, line);
        is_ok = blob_export_data(ctx, blob, record, export->rest);
    } else {
        is_ok = false;
    }
    strongroom_blob_close(blob);
    export->state.records += is_ok;
    export->state.not_plain += is_ok && export->is_plain;
    return is_ok;
}

void export_write_deletion(struct range_export *export, const struct strongroom_record *record)
{
    json_t *line = line_of("deleted", "key", record->key);
    json_object_set_new(line, "mod_revision", json_integer(record->mod_revision));
    write_or_warn(export, line, record->key, "was deleted");
    export->state.deletions++;
    export->state.not_plain += export->is_plain;
}

void export_write_unreadable(struct range_export *export, const struct strongroom_record *record,
                             const struct strongroom_result *failure)
{
    records_warn_unreadable(record, failure);
    if (export->rest != NULL) {
        json_t *line = line_of("unreadable", "key", record->key);
        json_object_set_new(line, "mod_revision", json_integer(record->mod_revision));
        output_object_to(export->rest,
                         text_to_json(line, "error", strongroom_text(failure->message)));
    }
    export->state.unreadable++;
}

void export_write_erased(struct range_export *export, struct strongroom_bytes subject)
{
    write_or_warn(export, line_of("erased", "subject", subject), subject,
                  "was erased: delete its records of earlier exports");
    export->state.erased++;
}

void export_write_omitted(struct range_export *export, struct strongroom_bytes subject,
                          const char *reason, bool retracts)
{
    json_t *line = line_of("omitted", "subject", subject);
    json_object_update_new(line, json_pack("{ss sb}", "reason", reason, "retracts", retracts));
    write_or_warn(export, line, subject,
                  "is omitted because of an erasure: delete all of its records");
    export->state.omitted++;
}

json_t *export_summary(const struct range_export *export)
{
    const struct export_state *state = &export->state;
    json_t *summary =
        json_pack("{ss sI sI sI sI}", "type", "summary", "revision", state->revision, "exported",
                  state->records, "omitted", state->omitted, "unreadable", state->unreadable);
    if (state->since_revision > 0) {
        json_object_update_new(summary,
                               json_pack("{sI sI sI}", "since_revision", state->since_revision,
                                         "deleted", state->deletions, "erased", state->erased));
    }
    if (export->is_plain) {
        json_object_set_new(summary, "not_plain", json_integer(state->not_plain));
    }
    return summary;
}
