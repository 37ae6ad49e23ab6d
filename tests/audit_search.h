/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches a store's audit log with or without its index, so that tests can compare the results.
 */
#ifndef SR_TESTS_AUDIT_SEARCH_H
#define SR_TESTS_AUDIT_SEARCH_H

#include "base/check.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/audit/audit_index.h"

struct audit_result {
    Strongroom__V1__AuditFilter *filter;
    uint64_t read, matches; /* entries */
    uint64_t digest;        /* of the matches, in order */
};

static inline bool audit_field_matches(ProtobufCBinaryData wanted, struct sr_bytes field)
{
    return wanted.len == 0 || sr_bytes_equal(sr_bytes_from(wanted), field);
}

static inline void audit_result_add(void *arg, const struct sr_audit_entry *entry)
{
    struct audit_result *result = arg;
    const Strongroom__V1__AuditFilter *filter = result->filter;
    const struct sr_bytes *fields = entry->fields;
    result->read++;
    if (entry->time_ms >= filter->since_ms &&
        (filter->until_ms == 0 || entry->time_ms <= filter->until_ms) &&
        (!filter->only_denied || sr_audit_entry_is_denial(entry)) &&
        (audit_field_matches(filter->user, fields[SR_AUDIT_USER]) ||
         audit_field_matches(filter->user, fields[SR_AUDIT_ACTOR])) &&
        audit_field_matches(filter->on_behalf_of, fields[SR_AUDIT_ON_BEHALF_OF]) &&
        audit_field_matches(filter->operations, fields[SR_AUDIT_OPERATION]) &&
        (filter->record.len == 0 ||
         sr_audit_keys_match(fields[SR_AUDIT_KEYS], sr_bytes_from(filter->record),
                             filter->is_prefix))) {
        result->matches++;
        result->digest = result->digest * 1000003 + entry->number;
    }
}

/* Fills @result, whose filter is set. */
static inline int audit_search(struct sr_store *store, bool uses_index, struct audit_result *result,
                               struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    struct sr_audit_span span = sr_audit_cursor_of(view, NULL).span;
    struct sr_audit_filters filters = {&result->filter, 1};
    for (uint64_t after = span.base.number; after < span.head.number;) {
        SR_AUTO(sr_buf_close) struct sr_buf blocks = {0};
        struct sr_audit_block block;
        SR_TRY(uses_index ? sr_audit_search(view, filters, &after, 0, &blocks, err)
                          : sr_audit_read(view, NULL, &after, &blocks, err));
        struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
        while (sr_audit_block_read(&reader, &block)) {
            SR_TRY(sr_audit_block_each(&block, audit_result_add, result, err));
        }
    }
    return SR_OK;
}

#endif
