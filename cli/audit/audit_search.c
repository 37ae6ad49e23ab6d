/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters and prints audit log entries. Their bytes come from clients, so all are escaped.
 */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "cli/audit/audit_log.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"

static const char *const field_names[SR_AUDIT_KEYS] = {
    "operation", "user",   "certificate",  "serial",  "address",
    "outcome",   "detail", "on_behalf_of", "purpose", "correlation_id"};

static bool field_equals(const struct sr_audit_entry *entry, enum sr_audit_field field,
                         const char *text)
{
    return sr_bytes_equal(entry->fields[field], sr_bytes_of(text));
}

/* A traceparent is "VV-", a trace ID of 32 digits, "-", and a part that differs for each call. */
static bool is_correlated(struct sr_bytes id, const char *wanted)
{
    return sr_bytes_equal(id, sr_bytes_of(wanted)) ||
           (id.size > 35 && id.data[2] == '-' && id.data[35] == '-' &&
            sr_bytes_equal((struct sr_bytes){id.data + 3, 32}, sr_bytes_of(wanted)));
}

/* Parses a time, a date, or a duration before now. Only a NULL @text leaves the bound 0. */
static bool parse_bound(const char *text, bool is_end, uint64_t *ret_ms)
{
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t age_ms = 0;
    if (text == NULL) {
        return true;
    }
    if (sr_duration_parse(text, &age_ms)) {
        *ret_ms = age_ms < now_ms ? now_ms - age_ms : 0;
    } else if (!sr_rfc3339_parse_bound(text, is_end, ret_ms)) {
        return false;
    }
    *ret_ms += *ret_ms == 0;
    return true;
}

/* Rejects filters that can never match. */
static int check_query(const struct command_context *ctx, const struct audit_query *query)
{
    static const char *const filters[] = {"--actor", "--end-user", "--with-purpose",
                                          "--correlation-id", "--operation"};
    for (size_t i = 0; i < sizeof(filters) / sizeof(filters[0]); i++) {
        if (option_at(ctx, filters[i], 1) != NULL) {
            return command_usage(
                ctx, "specify each filter only once; --operation takes a comma-separated list");
        }
        if (*option_text(ctx, filters[i], "unset") == 0) {
            return command_usage(ctx, "the value of a filter is empty");
        }
    }
    if (query->until_ms != 0 && query->since_ms > query->until_ms) {
        return command_usage(ctx, "--since is later than --until");
    }
    if (query->key != NULL && *query->key == 0 && !query->is_prefix) {
        return command_usage(ctx, "the key is empty");
    }
    if (query->operation == NULL || audit_operations_exist(query->operation, query->only_denied)) {
        return EXIT_DONE;
    }
    return command_usage(ctx, "--operation %s: %s", query->operation,
                         audit_operations_exist(query->operation, true)
                             ? "only denials have this name: add --denied, or search by key"
                             : "unknown operation: use --reads, --writes, or a name such as put, "
                               "txn, or auth.login (see docs/operations/audit.md)");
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
        .reads = option_is_set(ctx, "--reads"),
        .writes = option_is_set(ctx, "--writes"),
        .only_denied = option_is_set(ctx, "--denied")};
    if (option_at(ctx, "--record", !query->is_prefix) != NULL ||
        option_at(ctx, "--prefix", 1) != NULL) {
        return command_usage(ctx, "specify only one key or prefix; in `audit search`, the client's "
                                  "private key is --tls-key");
    }
    if (!parse_bound(since, false, &query->since_ms) ||
        !parse_bound(until, true, &query->until_ms)) {
        return command_usage(ctx, "--since and --until must be a time such as "
                                  "2026-01-31T12:00:00Z, a date, or a duration such as 7d");
    }
    if (query->key != NULL && !query->is_prefix && *query->key != 0 &&
        query->key[strlen(query->key) - 1] == '/') {
        output_warning("only this exact key is searched; for the keys below it, use --prefix");
    }
    return check_query(ctx, query);
}

bool audit_query_includes_watchers(const struct audit_query *query)
{
    bool names_key_or_caller = query->key != NULL || query->user != NULL ||
                               query->on_behalf_of != NULL || query->purpose != NULL ||
                               query->correlation_id != NULL;
    return (query->reads || (names_key_or_caller && !query->writes)) && !query->only_denied &&
           (query->operation == NULL ||
            audit_operations_match(query->operation, sr_bytes_of("watch")));
}

static bool use_matches(const struct audit_query *query, const struct sr_audit_entry *entry,
                        enum sr_audit_use use)
{
    if (!query->reads && !query->writes) {
        return true;
    }
    if (use == SR_AUDIT_ABOUT) { /* an erasure hides, restores, or deletes its subject's records */
        return query->writes && audit_operations_match(
                                    "erasure.erase,erasure.cancel,erasure.confirm,erasure.destroy",
                                    entry->fields[SR_AUDIT_OPERATION]);
    }
    return use == SR_AUDIT_READ || use == SR_AUDIT_COMPARE ? query->reads : query->writes;
}

static bool keys_match(const struct audit_query *query, const struct sr_audit_entry *entry)
{
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    bool matches = query->key == NULL && !query->reads && !query->writes;
    for (size_t at = 0; !matches && sr_audit_keys_next(&reader, &key); at = reader.offset) {
        struct sr_bytes one = {keys.data + at, reader.offset - at};
        matches = use_matches(query, entry, key.use) &&
                  (query->key == NULL ||
                   sr_audit_keys_match(one, sr_bytes_of(query->key), query->is_prefix));
    }
    return matches;
}

bool audit_query_matches(const struct audit_query *query, const struct sr_audit_entry *entry)
{
    return (entry->time_ms >= query->since_ms ||
            (field_equals(entry, SR_AUDIT_OPERATION, "watch") && !sr_audit_entry_is_denial(entry) &&
             audit_query_includes_watchers(query))) &&
           (query->until_ms == 0 || entry->time_ms <= query->until_ms) &&
           (query->user == NULL || field_equals(entry, SR_AUDIT_USER, query->user) ||
            field_equals(entry, SR_AUDIT_ACTOR, query->user)) &&
           (query->on_behalf_of == NULL ||
            field_equals(entry, SR_AUDIT_ON_BEHALF_OF, query->on_behalf_of)) &&
           (query->purpose == NULL || field_equals(entry, SR_AUDIT_PURPOSE, query->purpose)) &&
           (query->correlation_id == NULL ||
            is_correlated(entry->fields[SR_AUDIT_CORRELATION_ID], query->correlation_id)) &&
           (query->operation == NULL ||
            audit_operations_match(query->operation, entry->fields[SR_AUDIT_OPERATION])) &&
           (!query->only_denied || sr_audit_entry_is_denial(entry)) && keys_match(query, entry);
}

static ProtobufCBinaryData condition_of(const char *text)
{
    return sr_binary_from(sr_bytes_of(text != NULL ? text : ""));
}

static void add_filter(struct audit_log *log, const struct audit_query *query,
                       const char *operations, uint64_t since_ms)
{
    sr_check(log->filter_count < SR_AUDIT_FILTERS_MAX);
    Strongroom__V1__AuditFilter *filter = &log->filters[log->filter_count];
    log->filter_list[log->filter_count++] = filter;
    strongroom__v1__audit_filter__init(filter);
    filter->record = condition_of(query->key);
    filter->is_prefix = query->is_prefix;
    filter->user = condition_of(query->user);
    filter->on_behalf_of = condition_of(query->on_behalf_of);
    filter->operations = condition_of(operations);
    filter->only_denied = query->only_denied;
    filter->since_ms = since_ms;
    filter->until_ms = query->until_ms;
}

void audit_log_select(struct audit_log *log, const struct audit_query *query)
{
    if (log->scans_all || log->anchors.size > 0) { /* an anchor confirms only an unbroken chain */
        return;
    }
    add_filter(log, query, query->operation, query->since_ms);
    log->queries[log->query_count++] = *query;
    if (query->since_ms != 0 && audit_query_includes_watchers(query)) {
        add_filter(log, query, "watch", 0);
    }
}

void audit_log_select_any_time(struct audit_log *log, uint64_t future_ms)
{
    for (size_t i = 0; i < log->filter_count; i++) {
        log->filters[i].since_ms = log->filters[i].until_ms = 0;
    }
    add_filter(log, &(struct audit_query){0}, NULL, future_ms);
}

struct excluded {
    const struct audit_log *log;
    uint64_t match; /* an entry; 0: none */
};

static void find_match(void *arg, const struct sr_audit_entry *entry)
{
    struct excluded *excluded = arg;
    for (size_t i = 0; i < excluded->log->query_count; i++) {
        if (audit_query_matches(&excluded->log->queries[i], entry)) {
            excluded->match = entry->number;
        }
    }
}

int audit_log_check_excluded(const struct audit_log *log, const struct sr_audit_block *block,
                             struct sr_err *err)
{
    struct excluded excluded = {.log = log};
    SR_TRY(sr_audit_block_each(block, find_match, &excluded, err));
    return excluded.match == 0
               ? SR_OK
               : sr_audit_corrupt(
                     err, excluded.match,
                     "false index: a block that it excludes has a match; use --full-scan");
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
static void print_text(struct strongroom_bytes text, bool is_quoted)
{
    if (!is_quoted) {
        text_print(text, false);
        return;
    }
    putchar('"');
    for (size_t start = 0, i = 0; i < text.size; i++) {
        if (text.data[i] == '"' || i + 1 == text.size) {
            text_print((struct strongroom_bytes){text.data + start, i + 1 - start}, false);
            fputs(text.data[i] == '"' ? "\"" : "", stdout);
            start = i + 1;
        }
    }
    putchar('"');
}

static void print_key(struct sr_bytes key)
{
    struct strongroom_bytes text = to_client_bytes(key);
    print_text(text, memchr(text.data, ' ', text.size) != NULL || text.data[0] == '"');
}

void audit_entry_print(const struct sr_audit_entry *entry, const char *position)
{
    progress_clear();
    char time[SR_RFC3339_CHARS];
    char hex[2 * SR_SERIAL_BYTES_MAX + 1];
    struct sr_reader reader =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    if (output_is_json()) {
        json_t *object = audit_entry_json(entry);
        if (position != NULL) {
            json_object_set_new(object, "position", json_string(position));
        }
        output_object(object);
        return;
    }
    printf("%" PRIu64 " %s revision=%" PRIu64, entry->number, sr_rfc3339_text(entry->time_ms, time),
           entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_KEYS; i++) {
        if (entry->fields[i].size > 0) {
            printf(i == SR_AUDIT_DETAIL ? " %s: " : " %s=", field_names[i]);
            print_text(field_text(entry, i, hex), i >= SR_AUDIT_ON_BEHALF_OF);
        }
    }
    while (sr_audit_keys_next(&reader, &key)) {
        printf(" %s ", use_name(key.use));
        print_key(key.begin);
        fputs(key.end.size > 0 ? " .. " : "", stdout);
        print_key(key.end);
    }
    putchar('\n');
}
