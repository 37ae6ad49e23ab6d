/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints records. A long table is printed in chunks, each with a header, to bound its memory.
 */
#include "cli/kv/records.h"

#include <inttypes.h>

#include "base/hex.h"
#include "base/rfc3339.h"
#include "proto/api_error.h"
#include "proto/message.h"
#include "proto/origin_json.h"

#define ROWS_MAX        1000
#define SHOWN_BYTES_MAX 72 /* of a value in a table */

json_t *records_json(const struct strongroom_record *record, bool has_value)
{
    json_t *object = text_to_json(json_object(), "key", record->key);
    if (has_value) {
        text_to_json(object, "value", record->value);
    }
    json_object_set_new(object, "create_revision", json_integer(record->create_revision));
    json_object_set_new(object, "mod_revision", json_integer(record->mod_revision));
    json_object_set_new(object, "version", json_integer(record->version));
    if (record->lease != 0) {
        json_object_set_new(object, "lease", text_json_lease((uint64_t)record->lease));
    }
    return object;
}

static void set_text(json_t *object, const char *name, const char *text)
{
    if (*text != 0) {
        text_to_json(object, name, strongroom_text(text));
    }
}

json_t *records_change_json(const struct strongroom_change *change, bool has_value)
{
    char time[SR_RFC3339_CHARS];
    json_t *object = records_json(&change->record, has_value && !change->is_delete);
    set_text(object, "time", sr_rfc3339_text(change->time_ms, time));
    json_object_set_new(object, "deleted", json_boolean(change->is_delete));
    json_object_set_new(object, "size", json_integer((json_int_t)change->size));
    set_text(object, "author", change->author);
    set_text(object, "on_behalf_of", change->on_behalf_of);
    if (*change->on_behalf_of != 0) {
        json_object_set_new(object, "end_user_verified", json_boolean(change->end_user_verified));
    }
    set_text(object, "purpose", change->purpose);
    if (change->origin != NULL) {
        Etcdserverpb__Origin origin = ETCDSERVERPB__ORIGIN__INIT;
        origin.time_ms = change->origin->time_ms;
        origin.author = sr_unconst(change->origin->author);
        origin.on_behalf_of = sr_unconst(change->origin->on_behalf_of);
        origin.purpose = sr_unconst(change->origin->purpose);
        sr_json_set_origin(object, &origin);
    }
    return object;
}

json_t *records_blob_json(const struct strongroom_blob_info *info)
{
    char digest[2 * sizeof(info->digest) + 1];
    sr_hex(info->digest, sizeof(info->digest), digest);
    json_t *object = json_pack("{sI ss}", "size", (json_int_t)info->size, "digest", digest);
    set_text(object, "media_type", info->media_type);
    return object;
}

bool records_is_unreadable(const struct strongroom_result *result)
{
    return result->code == STRONGROOM_NOT_FOUND || result->code == STRONGROOM_CORRUPT ||
           (result->grpc_code == SR_GRPC_DATA_LOSS &&
            sr_api_error_of_name(result->reason) != SR_API_CORRUPT);
}

void records_warn_unreadable(const struct strongroom_record *record,
                             const struct strongroom_result *result)
{
    SR_AUTO(sr_buf_close) struct sr_buf key = {0};
    text_escape(record->key, false, &key);
    output_warning("cannot read %.*s at revision %" PRId64 ": %s", (int)key.size,
                   (const char *)key.data, record->mod_revision, result->message);
}

int records_fail_incomplete(const struct command_context *ctx, json_int_t count)
{
    return output_failure(ctx->command, EXIT_FAILED,
                          "all other records were exported; the warnings name the keys",
                          "the export is incomplete: %lld could not be read", count);
}

int records_resolve_time(struct command_context *ctx)
{
    const char *text = option_text(ctx, "--at", NULL);
    uint64_t time_ms = 0;
    if (text == NULL) {
        return EXIT_DONE;
    }
    if (ctx->options.revision > 0 || (ctx->options.flags & STRONGROOM_STALE)) {
        return command_usage(ctx, "--at cannot be combined with --revision or --stale");
    }
    if (!sr_rfc3339_parse(text, &time_ms)) {
        return command_usage(ctx, "--at: must be a time with a zone, such as 2026-11-23T14:00:00Z");
    }
    struct strongroom *client = command_client(ctx);
    if (strongroom_revision_at(client, time_ms, NULL, command_result(ctx)) == STRONGROOM_OK) {
        ctx->options.revision = ctx->result->revision;
        return EXIT_DONE;
    }
    return ctx->result->code == STRONGROOM_COMPACTED
               ? output_failed_call(ctx->command, ctx->result,
                                    "storage.history_retention sets how long history is retained")
               : command_fail(ctx);
}

static void add_value(struct output_table *table, size_t column, struct strongroom_bytes value)
{
    char rest[40] = "";
    if (value.size > SHOWN_BYTES_MAX) {
        snprintf(rest, sizeof(rest), "... (%zu bytes)", value.size);
        value.size = SHOWN_BYTES_MAX;
        while (value.size > SHOWN_BYTES_MAX - 3 && (value.data[value.size] & 0xc0) == 0x80) {
            value.size--; /* do not split a UTF-8 character */
        }
    }
    output_table_add(table, column, value);
    output_table_add(table, column, strongroom_text(rest));
}

static void add_row(struct output_table *table, const struct strongroom_record *record,
                    bool has_value)
{
    static const char *const titles[] = {"KEY", "VERSION", "REVISION", "VALUE"};
    if (table->rows == 0 || table->rows > ROWS_MAX) {
        output_table_close(table);
        output_table_open(table, titles, has_value ? 4 : 3);
    }
    output_table_row(table);
    output_table_add(table, 0, record->key);
    output_table_set(table, 1, "%" PRId64, record->version);
    output_table_set(table, 2, "%" PRId64, record->mod_revision);
    if (has_value) {
        add_value(table, 3, record->value);
    }
}

void records_print(struct output_table *table, const struct strongroom_record *records,
                   size_t count, bool has_values)
{
    for (size_t i = 0; i < count; i++) {
        if (output_is_json()) {
            output_object(records_json(&records[i], has_values));
        } else if (output_is_terminal()) {
            add_row(table, &records[i], has_values);
        } else {
            text_print(records[i].key, false);
            fputs(has_values ? "\t" : "", stdout);
            text_print(records[i].value, false);
            putchar('\n');
        }
    }
}
