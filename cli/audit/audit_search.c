/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters and prints audit log entries. Their bytes come from clients, so all are escaped.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "cli/audit/audit_log.h"
#include "cli/audit/coverage.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/audit/operations.h"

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
static int check_query(const struct command_context *ctx, const struct sr_audit_query *query)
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
    if (query->operation == NULL ||
        sr_audit_operations_exist(query->operation, query->only_denied)) {
        return EXIT_DONE;
    }
    return command_usage(ctx, "--operation %s: %s", query->operation,
                         sr_audit_operations_exist(query->operation, true)
                             ? "only denials have this name: add --denied, or search by key"
                             : "unknown operation: use --reads, --writes, or a name such as put, "
                               "txn, or auth.login (see docs/operations/audit.md)");
}

int audit_query_parse(const struct command_context *ctx, struct sr_audit_query *query)
{
    const char *since = option_text(ctx, "--since", NULL);
    const char *until = option_text(ctx, "--until", NULL);
    *query = (struct sr_audit_query){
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

/* ---- Printing ---- */

static struct strongroom_bytes to_client_bytes(struct sr_bytes bytes)
{
    return (struct strongroom_bytes){bytes.size > 0 ? (const char *)bytes.data : "", bytes.size};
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

void audit_entry_print(const struct sr_audit_entry *entry)
{
    progress_clear();
    char time[SR_RFC3339_CHARS];
    char hex[2 * SR_SERIAL_BYTES_MAX + 1];
    struct sr_reader reader =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    if (output_is_json()) {
        output_object(sr_audit_entry_json(entry));
        return;
    }
    printf("%" PRIu64 " %s revision=%" PRIu64, entry->number, sr_rfc3339_text(entry->time_ms, time),
           entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_KEYS; i++) {
        if (entry->fields[i].size > 0) {
            printf(i == SR_AUDIT_DETAIL ? " %s: " : " %s=", sr_audit_field_names[i]);
            print_text(to_client_bytes(sr_audit_field_text(entry, i, hex)),
                       i >= SR_AUDIT_ON_BEHALF_OF);
        }
        if (i == SR_AUDIT_ON_BEHALF_OF && entry->fields[SR_AUDIT_END_USER_VERIFIED].size > 0) {
            fputs(" end_user_verified=true", stdout);
        }
    }
    while (sr_audit_keys_next(&reader, &key)) {
        printf(" %s ", sr_audit_use_name(key.use));
        print_key(key.begin);
        fputs(key.end.size > 0 ? " .. " : "", stdout);
        print_key(key.end);
    }
    putchar('\n');
}

bool audit_coverage_warn(const struct sr_audit_coverage *coverage, bool is_empty)
{
    char text[SR_AUDIT_GAP_CHARS];
    for (enum sr_audit_gap gap = 0; gap < SR_AUDIT_GAP_UNAUTHENTICATED; gap++) {
        if (sr_audit_coverage_text(coverage, gap, text) != NULL) {
            output_warning("%s", text);
        }
    }
    if (coverage->query->key != NULL && strchr(coverage->query->key, '*') != NULL) {
        output_warning("the star was searched for literally, and not as a pattern");
        return false; /* a script would take an empty result for proof that no key was used */
    }
    return sr_audit_coverage_is_complete(coverage, is_empty);
}
