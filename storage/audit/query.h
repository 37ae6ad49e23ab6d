/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects entries of the audit log. The command's searches and a node's export of a subject share
 * these rules, so that both find the same entries. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_QUERY_H
#define SR_STORAGE_AUDIT_QUERY_H

#include "proto/audit.pb-c.h"
#include "storage/audit/block.h"

/* Fields that are NULL or 0 match everything. */
struct sr_audit_query {
    const char *user; /* or the name of a certificate */
    const char *on_behalf_of;
    const char *purpose;
    const char *correlation_id; /* or the trace ID of a traceparent */
    const char *key;
    bool is_prefix;
    const char *operation; /* as for sr_audit_operations_match */
    bool reads, writes;    /* how the key is used; both: either */
    bool only_denied;
    uint64_t since_ms;
    uint64_t until_ms;
};

bool sr_audit_query_matches(const struct sr_audit_query *query, const struct sr_audit_entry *entry);
/* Whether watchers from before the period match. The log does not show when a watcher ended. */
bool sr_audit_query_includes_watchers(const struct sr_audit_query *query);
/* Whether an entry at @time_ms that follows one at @highest_ms is out of order across a bound of
 * the period, which shows that a clock was wrong. */
bool sr_audit_query_is_disordered(const struct sr_audit_query *query, uint64_t time_ms,
                                  uint64_t highest_ms);
/* Returns the index filter for @query, with @operations and @since_ms in place of its own. It
 * borrows their strings. */
Strongroom__V1__AuditFilter sr_audit_query_filter(const struct sr_audit_query *query,
                                                  const char *operations, uint64_t since_ms);

/* ---- Comma-separated lists of operations and their groups ---- */

/* Removes the first name from @list, which is NULL after the last. */
struct sr_bytes sr_audit_operations_take(const char **list);
/* Whether the name @wanted is @operation or its group. */
bool sr_audit_operation_selects(struct sr_bytes wanted, struct sr_bytes operation);
/* Whether a name in the list @wanted selects @operation. */
bool sr_audit_operations_match(const char *wanted, struct sr_bytes operation);
/* Whether one of them is recorded only under audit.read_prefixes. */
bool sr_audit_operations_include_reads(const char *wanted);

#endif
