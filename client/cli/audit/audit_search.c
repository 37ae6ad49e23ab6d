/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters and prints audit log entries. Their bytes come from clients, so all are escaped.
 */
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "client/cli/audit/audit_log.h"
#include "client/cli/util/output.h"
#include "client/cli/util/text.h"
#include "proto/limits.h"
#include "storage/audit/key_list.h"

static const char *const field_names[SR_AUDIT_KEYS] = {
    "operation", "user",   "certificate",  "serial",  "address",
    "outcome",   "detail", "on_behalf_of", "purpose", "correlation_id"};

static bool field_equals(const struct sr_audit_entry *entry, enum sr_audit_field field,
                         const char *text)
{
    return sr_bytes_equal(entry->fields[field], sr_bytes_of(text));
}

static bool is_operation(struct sr_bytes operation, const char *wanted)
{
    size_t size = strlen(wanted);
    if (operation.size > size && operation.data[size] == '.') {
        operation.size = size;
    }
    return sr_bytes_equal(operation, sr_bytes_of(wanted));
}

/* A traceparent is "VV-", a trace ID of 32 digits, "-", and a part that differs for each call. */
static bool is_correlated(struct sr_bytes id, const char *wanted)
{
    return sr_bytes_equal(id, sr_bytes_of(wanted)) ||
           (id.size > 35 && id.data[2] == '-' && id.data[35] == '-' &&
            sr_bytes_equal((struct sr_bytes){id.data + 3, 32}, sr_bytes_of(wanted)));
}

int audit_query_parse(const struct command_context *ctx, struct audit_query *query)
{
    const char *since = option_text(ctx, "--since", NULL);
    const char *until = option_text(ctx, "--until", NULL);
    *query = (struct audit_query){
        .user = option_text(ctx, "--actor", NULL),
        .on_behalf_of = option_text(ctx, "--end-user", NULL),
        .purpose = option_text(ctx, "--with-purpose", NULL),
        .correlation_id = option_text(ctx, "--correlation-id", NULL),
        .key = option_text(ctx, "--prefix", option_text(ctx, "--record", NULL)),
        .is_prefix = option_is_set(ctx, "--prefix"),
        .operation = option_text(ctx, "--operation", NULL),
        .only_denied = option_is_set(ctx, "--denied")};
    if (option_at(ctx, "--record", !query->is_prefix) != NULL ||
        option_at(ctx, "--prefix", 1) != NULL) {
        return command_usage(ctx, "specify only one key or prefix; in `audit search`, the client's "
                                  "private key is --tls-key");
    }
    if ((since != NULL && !sr_rfc3339_parse_bound(since, false, &query->since_ms)) ||
        (until != NULL && !sr_rfc3339_parse_bound(until, true, &query->until_ms))) {
        return command_usage(
            ctx, "--since and --until must be a time such as 2026-01-31T12:00:00Z, or a date");
    }
    return EXIT_DONE;
}

bool audit_query_matches(const struct audit_query *query, const struct sr_audit_entry *entry)
{
    return entry->time_ms >= query->since_ms &&
           (query->until_ms == 0 || entry->time_ms <= query->until_ms) &&
           (query->user == NULL || field_equals(entry, SR_AUDIT_USER, query->user) ||
            field_equals(entry, SR_AUDIT_ACTOR, query->user)) &&
           (query->on_behalf_of == NULL ||
            field_equals(entry, SR_AUDIT_ON_BEHALF_OF, query->on_behalf_of)) &&
           (query->purpose == NULL || field_equals(entry, SR_AUDIT_PURPOSE, query->purpose)) &&
           (query->correlation_id == NULL ||
            is_correlated(entry->fields[SR_AUDIT_CORRELATION_ID], query->correlation_id)) &&
           (query->operation == NULL ||
            is_operation(entry->fields[SR_AUDIT_OPERATION], query->operation)) &&
           !(query->only_denied && (field_equals(entry, SR_AUDIT_OUTCOME, "ok") ||
                                    field_equals(entry, SR_AUDIT_OUTCOME, "admitted"))) &&
           (query->key == NULL || sr_audit_keys_match(entry->fields[SR_AUDIT_KEYS],
                                                      sr_bytes_of(query->key), query->is_prefix));
}

struct search {
    const struct audit_query *query;
    sr_audit_each *each;
    void *arg;
};

static void search_entry(void *arg, const struct sr_audit_entry *entry)
{
    const struct search *search = arg;
    if (audit_query_matches(search->query, entry)) {
        search->each(search->arg, entry);
    }
}

static int search_block(void *arg, const struct sr_audit_block *block, struct sr_err *err)
{
    return sr_audit_block_each(block, search_entry, arg, err);
}

int audit_log_search(struct audit_log *log, const struct audit_query *query, sr_audit_each *each,
                     void *arg, struct sr_err *err)
{
    return audit_log_verify(log, search_block, &(struct search){query, each, arg}, err);
}

/* ---- Printing ---- */

static struct strongroom_bytes to_client_bytes(struct sr_bytes bytes)
{
    return (struct strongroom_bytes){bytes.size > 0 ? (const char *)bytes.data : "", bytes.size};
}

/* Serial numbers are formatted like the output of `openssl x509 -serial`. */
static struct strongroom_bytes field_text(const struct sr_audit_entry *entry, unsigned field,
                                          char hex[2 * SR_SERIAL_BYTES_MAX + 1])
{
    struct sr_bytes bytes = entry->fields[field];
    hex[0] = 0;
    for (size_t i = 0; field == SR_AUDIT_SERIAL && i < bytes.size && i < SR_SERIAL_BYTES_MAX; i++) {
        (void)snprintf(hex + 2 * i, 3, "%02X", bytes.data[i]);
    }
    return to_client_bytes(field == SR_AUDIT_SERIAL ? sr_bytes_of(hex) : bytes);
}

static const char *use_name(enum sr_audit_use use)
{
    return use == SR_AUDIT_READ      ? "read"
           : use == SR_AUDIT_COMPARE ? "compare"
           : use == SR_AUDIT_PUT     ? "put"
           : use == SR_AUDIT_DELETE  ? "delete"
                                     : "about";
}

json_t *audit_entry_json(const struct sr_audit_entry *entry)
{
    char time[SR_RFC3339_CHARS];
    char hex[2 * SR_SERIAL_BYTES_MAX + 1];
    struct sr_reader reader =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    json_t *keys = json_array();
    json_t *object =
        json_pack("{sI ss sI}", "entry", (json_int_t)entry->number, "time",
                  sr_rfc3339_text(entry->time_ms, time), "revision", (json_int_t)entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_KEYS; i++) {
        text_to_json(object, field_names[i], field_text(entry, i, hex));
    }
    while (sr_audit_keys_next(&reader, &key)) {
        json_t *one = text_to_json(json_pack("{ss}", "use", use_name(key.use)), "key",
                                   to_client_bytes(key.begin));
        json_array_append_new(keys, key.end.size > 0
                                        ? text_to_json(one, "range_end", to_client_bytes(key.end))
                                        : one);
    }
    json_object_set_new(object, "keys", keys);
    return object;
}

/* What a client has stated is quoted, so that it cannot pass for further fields. */
static void print_field(unsigned field, struct strongroom_bytes text)
{
    printf(field == SR_AUDIT_DETAIL ? " %s: " : " %s=", field_names[field]);
    if (field < SR_AUDIT_ON_BEHALF_OF) {
        text_print(text, false);
        return;
    }
    putchar('"');
    for (size_t i = 0; i < text.size; i++) {
        fputs(text.data[i] == '"' ? "\"" : "", stdout);
        text_print((struct strongroom_bytes){text.data + i, 1}, false);
    }
    putchar('"');
}

void audit_entry_print(void *arg, const struct sr_audit_entry *entry)
{
    char time[SR_RFC3339_CHARS];
    char hex[2 * SR_SERIAL_BYTES_MAX + 1];
    struct sr_reader reader =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    (void)arg;
    if (output_is_json()) {
        output_object(audit_entry_json(entry));
        return;
    }
    printf("%" PRIu64 " %s revision=%" PRIu64, entry->number, sr_rfc3339_text(entry->time_ms, time),
           entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_KEYS; i++) {
        if (entry->fields[i].size > 0) {
            print_field(i, field_text(entry, i, hex));
        }
    }
    while (sr_audit_keys_next(&reader, &key)) {
        printf(" %s ", use_name(key.use));
        text_print(to_client_bytes(key.begin), false);
        fputs(key.end.size > 0 ? " .. " : "", stdout);
        text_print(to_client_bytes(key.end), false);
    }
    putchar('\n');
}
