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

static const struct {
    const char *title;
    struct audit_query query;
} topics[REPORT_TOPIC_COUNT] = {
    [REPORT_TOPIC_RECORD] = {"Calls", {0}},
    [REPORT_TOPIC_POLICY_EXTENDED] = {"Additions to the policy", {.operation = "audit.extend"}},
    [REPORT_TOPIC_POLICY_REPLACED] = {"Replacements of the policy", {.operation = "audit.replace"}},
    [REPORT_TOPIC_LOGINS] = {"Failed logins", {.operation = "auth.login", .only_denied = true}},
    [REPORT_TOPIC_DROPPED] = {"Denials that were only counted", {.operation = "audit.left_out"}},
    [REPORT_TOPIC_NODE_KEYS] = {"Key rotations, including denied requests", {.operation = "keys"}},
    [REPORT_TOPIC_BACKUP_SECRET] = {"Backup secret rotations",
                                    {.operation = "backup.rotate_secret"}},
    [REPORT_TOPIC_ERASURES] = {"Erasures", {.operation = "erasure"}},
};

static struct audit_query query_of(const struct report *report, enum report_topic topic)
{
    struct audit_query query = topic == REPORT_TOPIC_RECORD ? report->query : topics[topic].query;
    query.since_ms = report->query.since_ms;
    return query;
}

static void classify_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct report *report = arg;
    if (report->first_entry_ms == 0) {
        report->first_entry_ms = entry->time_ms;
    }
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

void report_read_audit(struct report *report)
{
    for (size_t i = 0; i < REPORT_TOPIC_COUNT; i++) {
        report->found[i].rows = json_array();
    }
    int status = audit_log_add_members(&report->log, report->remote, &report->log_err);
    if (status == SR_OK) {
        status = audit_log_search(&report->log, &(struct audit_query){0}, classify_entry, report,
                                  &report->log_err);
    }
    report->log_err.status = status;
}

void report_check_audit_coverage(struct report *report)
{
    const struct sr_err *err = &report->log_err;
    const json_t *policy = report->log.policy;
    char time[SR_RFC3339_CHARS];
    if (policy != NULL && !json_is_true(json_object_get(policy, "enabled"))) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The audit log is disabled: nothing is recorded.");
    }
    if (err->status == SR_OK &&
        sr_audit_checkpoint_omits_moved(&report->log.copies[0]->checkpoint) &&
        report->query.since_ms <= report->first_entry_ms) {
        report_add_finding(
            report, REPORT_UNKNOWN,
            "Entries before %s were moved to the backup targets and are not included. Use "
            "`strongroom audit search --from URL --recovery-key FILE`.",
            sr_rfc3339_text(report->first_entry_ms, time));
    }
    if (err->status == SR_CORRUPT) {
        report_add_finding(report, REPORT_ATTENTION, "The audit log is corrupt: %s", err->text);
    } else if (err->status != SR_OK) {
        report_add_finding(report, REPORT_UNKNOWN, "The audit log could not be read: %s",
                           err->text);
    } else if (report->query.since_ms != 0 && report->query.since_ms < report->first_entry_ms) {
        report_add_finding(report, REPORT_UNKNOWN,
                           "The audit log does not cover the time before %s.",
                           sr_rfc3339_text(report->first_entry_ms, time));
    }
}

/* Appends @option and @value, quoted for bash if necessary. */
static void add_option(struct sr_buf *command, const char *option, const char *value)
{
    struct sr_buf word = {0};
    for (const char *at = value; *at != 0; at++) {
        char escape[5] = {*at};
        if ((uint8_t)*at > 127 || (!isalnum(*at) && strchr("/.:_-", *at) == NULL)) {
            (void)snprintf(escape, sizeof(escape), "\\x%02x", (uint8_t)*at);
        }
        sr_buf_append(&word, escape, strlen(escape));
    }
    bool is_plain = word.size > 0 && word.size == strlen(value);
    sr_buf_append(command, option, strlen(option));
    sr_buf_append(command, " $'", is_plain ? 1 : 3);
    sr_buf_append(command, word.data, word.size);
    sr_buf_append(command, "'", is_plain ? 0 : 1);
    sr_buf_close(&word);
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
    sr_buf_append_u8(&command, 0);
    json_array_extend(report_add_table(report, topics[topic].title, (const char *)command.data),
                      report->found[topic].rows);
    sr_buf_close(&command);
    if (report->found[topic].count > REPORT_ENTRIES_MAX) {
        report_add_finding(report, REPORT_OK, "%s: these are the newest %d of %" PRIu64 ".",
                           topics[topic].title, REPORT_ENTRIES_MAX, report->found[topic].count);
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
    report_add_finding(
        report, REPORT_OK,
        "The hash chain is intact since %s in each copy below, and the copies agree. To also "
        "compare it with the backups, add --manifests to the command.",
        sr_rfc3339_text(report->first_entry_ms, time));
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
    report_add_audit_entries(report, REPORT_TOPIC_POLICY_EXTENDED);
    report_add_audit_entries(report, REPORT_TOPIC_POLICY_REPLACED);
}

void report_record_access(struct report *report)
{
    const char *key = report->query.key;
    if (key == NULL) {
        report_add_finding(report, REPORT_OK, "No record was specified. Use --record or --prefix.");
        return;
    }
    const json_t *reads = json_object_get(report->log.policy, "read_prefixes");
    bool has_reads = false;
    for (size_t i = 0; i < json_array_size(reads); i++) {
        const char *prefix = json_string_value(json_array_get(reads, i));
        has_reads |= strncmp(key, prefix, strlen(prefix)) == 0;
    }
    report_check_audit_coverage(report);
    if (has_reads) {
        report_add_finding(
            report, REPORT_OK,
            "Reads and writes of %s are recorded. The policy changes above show since when.", key);
    } else if (reads != NULL) {
        report_add_finding(report, REPORT_ATTENTION,
                           "audit.read_prefixes does not cover %s: its readers are unknown.", key);
    }
    report_add_audit_entries(report, REPORT_TOPIC_RECORD);
}

void report_logins(struct report *report)
{
    report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_LOGINS);
    if (report->found[REPORT_TOPIC_DROPPED].count > 0) {
        report_add_finding(report, REPORT_ATTENTION,
                           "Some denials were only counted. They may include logins.");
        report_add_audit_entries(report, REPORT_TOPIC_DROPPED);
    }
}
