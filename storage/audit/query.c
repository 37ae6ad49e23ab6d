/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches the entries of the audit log with a query.
 *
 * The index only selects blocks, so these rules decide what a search returns. The filter that
 * sr_audit_query_filter derives must admit every entry that sr_audit_query_matches accepts. It may
 * admit more: it has no condition on the purpose, the correlation ID, or the use of a key.
 */
#include "storage/audit/query.h"

#include <string.h>

#include "proto/message.h"
#include "proto/methods.h"
#include "storage/audit/index.h"
#include "storage/audit/key_list.h"

/* ---- Operations ---- */

struct sr_bytes sr_audit_operations_take(const char **list)
{
    struct sr_bytes name = {(const uint8_t *)*list, strcspn(*list, ",")};
    *list = name.data[name.size] == 0 ? NULL : *list + name.size + 1;
    return name;
}

bool sr_audit_operation_selects(struct sr_bytes wanted, struct sr_bytes operation)
{
    /* A group ends at a dot, so "auth.user" does not select "auth.user_add". */
    if (operation.size > wanted.size && operation.data[wanted.size] == '.') {
        operation.size = wanted.size;
    }
    return sr_bytes_equal(operation, wanted);
}

bool sr_audit_operations_match(const char *wanted, struct sr_bytes operation)
{
    bool matches = false;
    while (!matches && wanted != NULL) {
        matches = sr_audit_operation_selects(sr_audit_operations_take(&wanted), operation);
    }
    return matches;
}

bool sr_audit_operations_include_reads(const char *wanted)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        const struct sr_method *method = &sr_methods[i];
        if ((method->audit == SR_AUDITED_BY_KEYS || method->audit == SR_AUDITED_BY_HANDLER) &&
            sr_audit_operations_match(wanted, sr_bytes_of(method->audit_name))) {
            return true;
        }
    }
    return false;
}

/* ---- Entries ---- */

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

bool sr_audit_query_includes_watchers(const struct sr_audit_query *query)
{
    /* A query for a period alone would otherwise return every watcher since the log began. */
    bool names_key_or_caller = query->key != NULL || query->user != NULL ||
                               query->on_behalf_of != NULL || query->purpose != NULL ||
                               query->correlation_id != NULL;
    return (query->reads || (names_key_or_caller && !query->writes)) && !query->only_denied &&
           (query->operation == NULL ||
            sr_audit_operations_match(query->operation, sr_bytes_of("watch")));
}

static bool use_matches(const struct sr_audit_query *query, const struct sr_audit_entry *entry,
                        enum sr_audit_use use)
{
    if (!query->reads && !query->writes) {
        return true;
    }
    if (use == SR_AUDIT_ABOUT) { /* an erasure hides, restores, or deletes its subject's records */
        return query->writes && sr_audit_operations_match(
                                    "erasure.erase,erasure.approve,erasure.suspend,erasure.cancel,"
                                    "erasure.confirm,erasure.destroy",
                                    entry->fields[SR_AUDIT_OPERATION]);
    }
    return use == SR_AUDIT_READ || use == SR_AUDIT_COMPARE ? query->reads : query->writes;
}

static bool keys_match(const struct sr_audit_query *query, const struct sr_audit_entry *entry)
{
    struct sr_bytes keys = entry->fields[SR_AUDIT_KEYS];
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    bool matches = query->key == NULL && !query->reads && !query->writes;
    /* The same item must have both the key and the use. Otherwise a transaction that reads this key
     * and writes another would count as a write of this one. */
    for (size_t at = 0; !matches && sr_audit_keys_next(&reader, &key); at = reader.offset) {
        struct sr_bytes one = {keys.data + at, reader.offset - at};
        matches = use_matches(query, entry, key.use) &&
                  (query->key == NULL ||
                   sr_audit_keys_match(one, sr_bytes_of(query->key), query->is_prefix));
    }
    return matches;
}

bool sr_audit_query_matches(const struct sr_audit_query *query, const struct sr_audit_entry *entry)
{
    /* A watcher has one entry, at its creation, but receives values for as long as it is open. So
     * one from before the period may have read in it. */
    return (entry->time_ms >= query->since_ms ||
            (field_equals(entry, SR_AUDIT_OPERATION, "watch") && !sr_audit_entry_is_denial(entry) &&
             sr_audit_query_includes_watchers(query))) &&
           (query->until_ms == 0 || entry->time_ms <= query->until_ms) &&
           (query->user == NULL || field_equals(entry, SR_AUDIT_USER, query->user) ||
            field_equals(entry, SR_AUDIT_ACTOR, query->user)) &&
           (query->on_behalf_of == NULL ||
            field_equals(entry, SR_AUDIT_ON_BEHALF_OF, query->on_behalf_of)) &&
           (query->purpose == NULL || field_equals(entry, SR_AUDIT_PURPOSE, query->purpose)) &&
           (query->correlation_id == NULL ||
            is_correlated(entry->fields[SR_AUDIT_CORRELATION_ID], query->correlation_id)) &&
           (query->operation == NULL ||
            sr_audit_operations_match(query->operation, entry->fields[SR_AUDIT_OPERATION])) &&
           (!query->only_denied || sr_audit_entry_is_denial(entry)) && keys_match(query, entry);
}

bool sr_audit_query_is_disordered(const struct sr_audit_query *query, uint64_t time_ms,
                                  uint64_t highest_ms)
{
    return time_ms + SR_AUDIT_DISORDER_MS_MAX < highest_ms &&
           ((time_ms < query->since_ms && query->since_ms <= highest_ms) ||
            (time_ms <= query->until_ms && query->until_ms < highest_ms));
}

/* ---- The index ---- */

static ProtobufCBinaryData condition_of(const char *text)
{
    return sr_binary_from(sr_bytes_of(text != NULL ? text : ""));
}

Strongroom__V1__AuditFilter sr_audit_query_filter(const struct sr_audit_query *query,
                                                  const char *operations, uint64_t since_ms)
{
    Strongroom__V1__AuditFilter filter = STRONGROOM__V1__AUDIT_FILTER__INIT;
    filter.record = condition_of(query->key);
    filter.is_prefix = query->is_prefix;
    filter.user = condition_of(query->user);
    filter.on_behalf_of = condition_of(query->on_behalf_of);
    filter.operations = condition_of(operations);
    filter.only_denied = query->only_denied;
    filter.since_ms = since_ms;
    filter.until_ms = query->until_ms;
    return filter;
}
