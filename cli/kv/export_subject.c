/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports what the cluster stores about one subject, for a subject access request (GDPR articles 15
 * and 20): every retained version, the contents of blobs, and the accesses in the audit log. The
 * result is given to that person, so it must not name the keys of other subjects.
 */
#include "cli/kv/export_subject.h"

#include "cli/audit/coverage.h"
#include "cli/kv/blob.h"
#include "cli/kv/records.h"
#include "cli/util/outfile.h"
#include "storage/audit/key_list.h"

struct subject_export {
    struct command_context *ctx;
    const char *subject;
    FILE *out;
    struct audit_log log;
    struct sr_buf last_key;
    int64_t last_revision; /* of the version that was written last */
    json_int_t revision, compacted;
    json_int_t versions, accesses, unreadable;
    const char *audit; /* how much of the audit log is included */
};

static void write_line(const struct subject_export *export, const char *type, json_t *fields)
{
    json_t *line = json_pack("{ss}", "type", type);
    json_object_update_new(line, fields);
    output_object_to(export->out, line);
}

/* ---- Versions ---- */

/* Handles the failure of the last call, which has read @record. Returns an exit code. */
static int skip_unreadable(struct subject_export *export, const struct strongroom_record *record)
{
    const struct strongroom_result *result = export->ctx->result;
    if (!records_is_unreadable(result) && result->code != STRONGROOM_COMPACTED) {
        return command_fail(export->ctx);
    }
    records_warn_unreadable(record, result);
    write_line(
        export, "unreadable",
        text_to_json(records_json(record, false), "error", strongroom_text(result->message)));
    export->unreadable++;
    return EXIT_DONE;
}

/* Returns the options for reading the version @record, at the last revision that has it. Its own
 * may be compacted. */
static struct strongroom_options as_of(const struct subject_export *export,
                                       const struct strongroom_record *record)
{
    struct sr_bytes key = {(const uint8_t *)record->key.data, record->key.size};
    bool is_newest = !sr_bytes_equal(key, sr_buf_bytes(&export->last_key));
    return (struct strongroom_options){.revision = is_newest ? export->revision
                                                             : export->last_revision - 1};
}

static int write_version(struct subject_export *export, const struct strongroom_change *change)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_record *record = &change->record;
    struct sr_bytes key = {(const uint8_t *)record->key.data, record->key.size};
    struct strongroom_blob *blob = NULL;
    enum strongroom_code opened = STRONGROOM_INVALID; /* it is not a blob */
    if (strongroom_value_is_blob(record->value)) {
        const struct strongroom_options then = {.revision = record->mod_revision};
        opened = strongroom_blob_open(ctx->client, record->key, &blob, &then, command_result(ctx));
    }
    int code = EXIT_DONE;
    if (opened != STRONGROOM_OK && opened != STRONGROOM_INVALID) {
        code = skip_unreadable(export, record);
    } else {
        /* The versions of each key come newest first. */
        bool is_newest = !sr_bytes_equal(key, sr_buf_bytes(&export->last_key));
        json_t *fields = records_change_json(change, opened != STRONGROOM_OK);
        json_object_set_new(fields, "current", json_boolean(is_newest && !change->is_delete));
        if (opened == STRONGROOM_OK) {
            json_object_update_new(fields, records_blob_json(ctx->result->blob));
        }
        write_line(export, opened == STRONGROOM_OK ? "blob" : "record", fields);
        export->versions++;
        if (opened == STRONGROOM_OK && !blob_export_data(ctx, blob, record, export->out)) {
            code = skip_unreadable(export, record);
        }
    }
    strongroom_blob_close(blob);
    return code;
}

/* Like write_version, for a @change that lacks its value. */
static int read_and_write_version(struct subject_export *export, struct strongroom_change change)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options then = as_of(export, &change.record);
    if (strongroom_get(ctx->client, change.record.key, &then, command_result(ctx)) !=
        STRONGROOM_OK) {
        return skip_unreadable(export, &change.record);
    }
    const struct strongroom_result *read = ctx->result;
    ctx->result = NULL;
    change.record.value = read->records->value;
    int code = write_version(export, &change);
    strongroom_result_free(read);
    return code;
}

static int write_history(struct subject_export *export)
{
    struct command_context *ctx = export->ctx;
    const struct strongroom_options all = {.flags = STRONGROOM_PREFIX};
    const struct strongroom_options keys = {.flags = STRONGROOM_PREFIX | STRONGROOM_KEYS_ONLY};
    const struct strongroom_bytes subject = strongroom_text(export->subject);
    const struct strongroom_result *page = NULL;
    int code = EXIT_DONE;
    do {
        struct strongroom_bytes token = page != NULL ? page->page_token : strongroom_text("");
        bool has_values = strongroom_history(ctx->client, subject, NULL, token, &all,
                                             command_result(ctx)) == STRONGROOM_OK;
        if (records_is_unreadable(ctx->result)) { /* one such value fails its entire page */
            (void)strongroom_history(ctx->client, subject, NULL, token, &keys, command_result(ctx));
        }
        if (ctx->result->code != STRONGROOM_OK) {
            code = command_fail(ctx);
            break;
        }
        export->revision = page == NULL ? ctx->result->revision : export->revision;
        export->compacted = ctx->result->number;
        strongroom_result_free(page);
        page = ctx->result;
        ctx->result = NULL;
        for (size_t i = 0; code == EXIT_DONE && i < page->change_count; i++) {
            const struct strongroom_change *change = &page->changes[i];
            code = has_values || change->is_delete ? write_version(export, change)
                                                   : read_and_write_version(export, *change);
            export->last_revision = change->record.mod_revision;
            sr_buf_clear(&export->last_key);
            sr_buf_append(&export->last_key, change->record.key.data, change->record.key.size);
        }
    } while (code == EXIT_DONE && page->more && !ferror(export->out));
    strongroom_result_free(page);
    return code;
}

/* ---- Accesses ---- */

/* Reduces @item, the JSON form of @key, to what concerns the subject. False: nothing does.  */
static bool narrow_key(const struct subject_export *export, struct sr_bytes encoded,
                       const struct sr_audit_key *key, json_t *item)
{
    struct sr_bytes subject = sr_bytes_of(export->subject);
    if (!sr_audit_keys_match(encoded, subject, true)) {
        return false;
    }
    if (key->end.size > 0) {
        json_object_del(item, "range_end");
        json_object_del(item, "range_end_base64");
        json_object_set_new(item, "range", json_true());
    }
    struct strongroom_bytes name = {(const char *)key->begin.data, key->begin.size};
    if (name.size < subject.size || memcmp(name.data, subject.data, subject.size) != 0) {
        name = strongroom_text(export->subject);
    }
    json_object_del(item, "key");
    json_object_del(item, "key_base64");
    text_to_json(item, "key", name);
    return true;
}

static void write_access(void *arg, const struct sr_audit_entry *entry)
{
    struct subject_export *export = arg;
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    json_t *fields = audit_entry_json(entry);
    json_t *kept = json_array();
    for (size_t i = 0, at = 0; sr_audit_keys_next(&reader, &key); i++, at = reader.offset) {
        json_t *item = json_array_get(json_object_get(fields, "keys"), i);
        if (narrow_key(export, (struct sr_bytes){keys.data + at, reader.offset - at}, &key, item)) {
            json_array_append(kept, item);
        }
    }
    json_object_set_new(fields, "keys", kept);
    if (json_array_size(kept) > 0) {
        write_line(export, "access", json_incref(fields));
        export->accesses++;
    }
    json_decref(fields);
}

static int write_accesses(struct subject_export *export)
{
    struct command_context *ctx = export->ctx;
    const struct audit_query query = {.key = export->subject, .is_prefix = true};
    struct audit_log *log = &export->log;
    int status = audit_log_add_node(log, command_remote(ctx), &ctx->err);
    if (status == SR_NOT_FOUND) {
        export->audit = "disabled";
        output_warning("the audit log is not enabled, so the export lists no accesses");
        status = SR_OK;
    } else if (status == SR_OK) {
        struct audit_coverage coverage = {.query = &query};
        audit_log_add_moved(log);
        audit_log_select(log, &query);
        status = audit_log_search(log, &query, &coverage, write_access, export, &ctx->err);
        export->audit =
            audit_coverage_warn(&coverage, export->accesses == 0) ? "complete" : "partial";
    }
    return status == SR_OK
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                log->moved.missing > 0
                                    ? "add --from for another target, or another --recovery-key"
                                    : "use a user that may read the audit log, or add --no-audit",
                                "read the audit log: %s", ctx->err.text);
}

static int write_export(void *arg, FILE *out)
{
    struct subject_export *export = arg;
    export->out = out;
    int code = write_history(export);
    if (code == EXIT_DONE && !option_is_set(export->ctx, "--no-audit")) {
        code = write_accesses(export);
    }
    if (code == EXIT_DONE) {
        json_t *fields =
            json_pack("{sI sI sI sI sI ss}", "revision", export->revision, "compact_revision",
                      export->compacted, "versions", export->versions, "unreadable",
                      export->unreadable, "accesses", export->accesses, "audit", export->audit);
        write_line(export, "summary",
                   text_to_json(fields, "subject", strongroom_text(export->subject)));
    }
    return code;
}

int export_subject(struct command_context *ctx)
{
    struct subject_export export = {
        .ctx = ctx, .subject = option_text(ctx, "--subject", ""), .audit = "omitted"};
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
    audit_log_close(&export.log);
    if (code == EXIT_DONE && export.unreadable > 0) {
        code = records_fail_incomplete(ctx, export.unreadable);
    } else if (code == EXIT_DONE && ctx->file != NULL) {
        output_result(
            json_pack("{sI sI}", "versions", export.versions, "accesses", export.accesses),
            "exported %lld versions and %lld accesses\n", export.versions, export.accesses);
    }
    sr_buf_close(&export.last_key);
    return code;
}
