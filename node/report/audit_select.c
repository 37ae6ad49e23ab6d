/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns queries into filters for the nodes' index of the audit log, and checks that a block which
 * the index has excluded has no match.
 *
 * Without any filter, a search reads and verifies every block. With filters, it relies on the index
 * for the blocks that it never sees. It can check only the excluded blocks that it receives anyway,
 * such as the one before each match.
 */
#include "base/check.h"
#include "node/report/audit_log.h"
#include "proto/message.h"

static void add_filter(struct audit_log *log, const struct sr_audit_query *query,
                       const char *operations, uint64_t since_ms)
{
    sr_check(log->filter_count < SR_AUDIT_FILTERS_MAX);
    Strongroom__V1__AuditFilter *filter = &log->filters[log->filter_count];
    log->filter_list[log->filter_count++] = filter;
    *filter = sr_audit_query_filter(query, operations, since_ms);
}

void audit_log_select(struct audit_log *log, const struct sr_audit_query *query)
{
    if (log->scans_all || log->anchors.size > 0) { /* an anchor confirms only an unbroken chain */
        return;
    }
    add_filter(log, query, query->operation, query->since_ms);
    log->queries[log->query_count++] = *query;
    if (query->since_ms != 0 && sr_audit_query_includes_watchers(query)) {
        /* A watcher from before the period may still have been open in it. */
        add_filter(log, query, "watch", 0);
    }
}

void audit_log_select_any_time(struct audit_log *log, uint64_t future_ms)
{
    for (size_t i = 0; i < log->filter_count; i++) {
        log->filters[i].since_ms = log->filters[i].until_ms = 0;
    }
    add_filter(log, &(struct sr_audit_query){0}, NULL, future_ms);
}

struct excluded {
    const struct audit_log *log;
    uint64_t match; /* an entry; 0: none */
};

static void find_match(void *arg, const struct sr_audit_entry *entry)
{
    struct excluded *excluded = arg;
    for (size_t i = 0; i < excluded->log->query_count; i++) {
        if (sr_audit_query_matches(&excluded->log->queries[i], entry)) {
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
