/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections that come from the audit log. One pass verifies the log and collects
 * the entries of all topics.
 */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "client/cli/audit/report.h"

#define READ_ATTEMPTS 5

static const struct {
    const char *title;
    struct audit_query query;
} topics[REPORT_TOPIC_COUNT] = {
    [REPORT_TOPIC_RECORD] = {"Calls", {0}},
    [REPORT_TOPIC_POLICY] = {"Changes of the policy, and pending actions",
                             {.operation = "policy,pending,index.create,index.drop"}},
    [REPORT_TOPIC_AUDIT_POLICY] = {"Changes of the audit policy", {.operation = "audit.replace"}},
    [REPORT_TOPIC_LOGINS] = {"Failed logins", {.operation = "auth.login", .only_denied = true}},
    [REPORT_TOPIC_DROPPED] = {"Denials that were only counted", {.operation = "audit.left_out"}},
    [REPORT_TOPIC_NODE_KEYS] = {"Key rotations, including denied requests", {.operation = "keys"}},
    [REPORT_TOPIC_BACKUP_SECRET] = {"Backup secret rotations",
                                    {.operation = "backup.rotate_secret"}},
    [REPORT_TOPIC_ERASURES] = {"Erasures", {.operation = "erasure"}},
    [REPORT_TOPIC_ACCESS] =
        {"Changes of access, and copies of all records",
         {.operation = "auth.enable,auth.disable,auth.user_grant,auth.user_revoke,"
                       "auth.user_delete,auth.user_password,auth.role_grant,auth.role_revoke,"
                       "auth.role_rule,auth.role_delete,cluster.add,cluster.remove,"
                       "maintenance.snapshot"}},
};

static struct audit_query query_of(const struct report *report, enum report_topic topic)
{
    struct audit_query query = topic == REPORT_TOPIC_RECORD ? report->query : topics[topic].query;
    query.since_ms = report->query.since_ms;
    query.until_ms = report->query.until_ms;
    return query;
}

static void classify_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct report *report = arg;
    for (unsigned topic = 0; topic < REPORT_TOPIC_COUNT; topic++) {
        struct audit_query query = query_of(report, topic);
        if ((query.key != NULL || query.operation != NULL) && audit_query_matches(&query, entry)) {
            if (++report->found[topic].count > REPORT_ENTRIES_MAX) {
                json_array_remove(report->found[topic].rows, 0);
            }
            json_array_append_new(report->found[topic].rows, audit_entry_json(entry));
        }
    }
}

/* Discards the results of an earlier attempt. SR_AGAIN: a move or a prune has overtaken it. */
static int read_log(struct report *report)
{
    audit_log_close(&report->log);
    report->log = (struct audit_log){.scans_all = report->log.scans_all};
    report->coverage = (struct audit_coverage){.query = &report->query};
    for (unsigned i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
        report->found[i].rows = json_array();
        report->found[i].count = 0;
        struct audit_query query = query_of(report, i);
        if (query.key != NULL || query.operation != NULL) {
            audit_log_select(&report->log, &query);
        }
    }
    SR_TRY(audit_log_add_members(&report->log, report->remote, &report->log_err));
    return audit_log_search(&report->log, &(struct audit_query){0}, &report->coverage,
                            classify_entry, report, &report->log_err);
}

void report_read_audit(struct report *report)
{
    int status = SR_AGAIN;
    for (unsigned i = 0; status == SR_AGAIN && i < READ_ATTEMPTS; i++) {
        status = read_log(report);
    }
    report->log_err.status = status;
}

bool report_check_gap(struct report *report, enum audit_gap gap, enum report_result result)
{
    char text[AUDIT_GAP_CHARS];
    if (audit_coverage_text(&report->coverage, gap, text) == NULL) {
        return false;
    }
    report_add_finding(report, result, "%s", text);
    return true;
}

void report_check_audit_coverage(struct report *report)
{
    const struct sr_err *err = &report->log_err;
    const json_t *policy = report->log.policy;
    if (policy != NULL && !json_is_true(json_object_get(policy, "enabled"))) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The audit log is disabled: nothing is recorded.");
    }
    for (enum audit_gap gap = 0; gap < AUDIT_GAP_READS; gap++) {
        (void)report_check_gap(report, gap,
                               gap == AUDIT_GAP_DISABLED ? REPORT_ATTENTION : REPORT_UNKNOWN);
    }
    if (err->status == SR_CORRUPT) {
        report_add_finding(report, REPORT_ATTENTION, "The audit log is corrupt: %s", err->text);
    } else if (err->status != SR_OK) {
        report_add_finding(report, REPORT_UNKNOWN, "The audit log could not be read: %s",
                           err->text);
    }
}

/* Appends @option and @value, quoted for bash if necessary. */
static void add_option(struct sr_buf *command, const char *option, const char *value)
{
    SR_AUTO(sr_buf_close) struct sr_buf word = {0};
    for (const char *at = value; *at != 0; at++) {
        char escape[5] = {*at};
        if ((uint8_t)*at > 127 || (!isalnum(*at) && strchr("/.,:_-", *at) == NULL)) {
            (void)snprintf(escape, sizeof(escape), "\\x%02x", (uint8_t)*at);
        }
        sr_buf_append(&word, escape, strlen(escape));
    }
    bool is_plain = word.size > 0 && word.size == strlen(value);
    sr_buf_append(command, option, strlen(option));
    sr_buf_append(command, " $'", is_plain ? 1 : 3);
    sr_buf_append(command, word.data, word.size);
    sr_buf_append(command, "'", is_plain ? 0 : 1);
}

void report_add_audit_entries(struct report *report, enum report_topic topic)
{
    struct audit_query query = query_of(report, topic);
    struct sr_buf command = {0};
    char time[SR_RFC3339_CHARS];
    if (report->log_err.status != SR_OK) {
        return; /* an empty table would imply that nothing happened */
    }
    add_option(&command, "strongroom audit", "search");
    if (query.key != NULL) {
        add_option(&command, query.is_prefix ? " --prefix" : " --key", query.key);
    } else if (query.operation != NULL) {
        add_option(&command, query.only_denied ? " --denied --operation" : " --operation",
                   query.operation);
    }
    if (query.since_ms != 0) {
        add_option(&command, " --since", sr_rfc3339_text(query.since_ms, time));
    }
    if (query.until_ms != 0) {
        add_option(&command, " --until", sr_rfc3339_text(query.until_ms, time));
    }
    sr_buf_append_u8(&command, 0);
    json_array_extend(report_add_table(report, topics[topic].title, (const char *)command.data),
                      report->found[topic].rows);
    sr_buf_close(&command);
    if (report->found[topic].count > REPORT_ENTRIES_MAX) {
        report_add_finding(report, REPORT_NOTE, "%s: these are the newest %d of %" PRIu64 ".",
                           topics[topic].title, REPORT_ENTRIES_MAX, report->found[topic].count);
    }
}

static void check_moved(struct report *report)
{
    const struct audit_log *log = &report->log;
    char time[SR_RFC3339_CHARS];
    for (size_t i = 0; i < json_array_size(log->lost); i++) {
        report_add_finding(report, REPORT_ATTENTION, "%s.",
                           json_string_value(json_array_get(log->lost, i)));
    }
    if (audit_log_unchecked(log) != NULL) {
        report_add_finding(report, REPORT_UNKNOWN, "The moved entries are not verified: %s.",
                           audit_log_unchecked(log));
    } else if (json_array_size(log->lost) == 0 &&
               sr_audit_checkpoint_omits_moved(&log->copies[0]->checkpoint)) {
        report_add_finding(report, REPORT_OK,
                           "No moved entry was missing at the last check, at %s.",
                           sr_rfc3339_text(log->checked_ms, time));
    }
}

void report_audit_log(struct report *report)
{
    const struct audit_log *log = &report->log;
    char time[SR_RFC3339_CHARS];
    report_check_audit_coverage(report);
    if (report->log_err.status != SR_OK) {
        return;
    }
    bool is_partial = false;
    for (size_t i = 0; i < log->count; i++) {
        is_partial |= log->copies[i]->is_partial;
    }
    report_add_finding(
        report, REPORT_OK,
        is_partial
            ? "The copies below have the same hash chain since %s. Only the blocks that the index "
              "selected were verified: to verify all, use --full-scan or the command below."
            : "The hash chain is intact since %s in each copy below, and the copies agree. To also "
              "compare it with the backups, add --manifests to the command.",
        sr_rfc3339_text(report->coverage.first_ms, time));
    check_moved(report);
    for (size_t i = 0; i < json_array_size(log->unreachable); i++) {
        report_add_finding(report, REPORT_UNKNOWN, "Not verified: %s",
                           json_string_value(json_array_get(log->unreachable, i)));
    }
    json_t *rows = report_add_table(report, "Copies", "strongroom audit verify");
    for (size_t i = 0; i < log->count; i++) {
        const struct sr_audit_checkpoint *checkpoint = &log->copies[i]->checkpoint;
        char head[SR_AUDIT_LINK_CHARS];
        char signer[SR_FINGERPRINT_CHARS + 1];
        sr_fingerprint(checkpoint->signer, signer);
        report_add_row(rows, "{so sI ss ss}", "source", report_json_text(log->copies[i]->name),
                       "first", (json_int_t)checkpoint->prune_record.base.number + 1, "head",
                       sr_audit_link_text(&checkpoint->head, head), "signed_by", signer);
    }
    report_add_row(
        report_add_table(report, "Policy", "strongroom audit status"), "{sO sI}",
        "reads_recorded_below", json_object_get(log->policy, "read_prefixes"), "kept_for_days",
        json_integer_value(json_object_get(log->policy, "retention_ms")) / REPORT_DAY_MS);
    report_add_audit_entries(report, REPORT_TOPIC_POLICY);
    report_add_audit_entries(report, REPORT_TOPIC_AUDIT_POLICY);
}

void report_record_access(struct report *report)
{
    const char *key = report->query.key;
    if (key == NULL) {
        report_add_finding(report, REPORT_NOTE,
                           "No record was specified. Use --record or --prefix.");
        return;
    }
    report_check_audit_coverage(report);
    (void)report_check_gap(report, AUDIT_GAP_READS, REPORT_ATTENTION);
    (void)report_check_gap(report, AUDIT_GAP_WATCHERS, REPORT_UNKNOWN);
    if (report->result == REPORT_OK) {
        report_add_finding(report, REPORT_OK,
                           "Reads and writes of %s are recorded. Watchers from before the period "
                           "are listed too, because they may still have been open.",
                           key);
    }
    (void)report_check_gap(report, AUDIT_GAP_COUNTED, REPORT_NOTE);
    (void)report_check_gap(report, AUDIT_GAP_TRUNCATED, REPORT_NOTE);
    report_add_audit_entries(report, REPORT_TOPIC_RECORD);
}

void report_logins(struct report *report)
{
    report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_LOGINS);
    if (report_check_gap(report, AUDIT_GAP_COUNTED, REPORT_ATTENTION)) {
        report_add_audit_entries(report, REPORT_TOPIC_DROPPED);
    }
}
