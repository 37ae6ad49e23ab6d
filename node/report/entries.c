/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the audit log for the compliance report. One pass verifies the log, and sorts the entries
 * of the period into topics. A table keeps only the newest entries of its topic, but the counts
 * include all.
 *
 * The pass takes these steps:
 *
 *   1. Each topic adds a filter, so that the nodes return only the blocks that the report needs.
 *   2. The copies of all members are read and compared (audit_log.c).
 *   3. Each entry is decoded once, and goes to its topics, to history.c, and to attestation.c.
 *
 * A pass that fails has counted a part of the log. So each attempt starts from nothing, and the
 * results may be used only if log_err has SR_OK. The caller of report_check_audit_coverage learns
 * that, and the functions that add a table or a count check it themselves.
 */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "node/report/report.h"

#define READ_ATTEMPTS         5

#define TOPICS_WITHOUT_FILTER 9 /* see needs_no_filter */
#define OTHER_FILTERS         3 /* for the history, a record's watchers, and misdated entries */
_Static_assert(REPORT_TOPIC_COUNT - TOPICS_WITHOUT_FILTER + OTHER_FILTERS <= SR_AUDIT_FILTERS_MAX,
               "one request has all filters");

/* Whether @event reads or writes its keys, unlike a grant or a hold, which only names them. */
static bool uses_records(const struct sr_audit_event *event)
{
    const struct sr_audit_query any_use = {
        .key = "", .is_prefix = true, .reads = true, .writes = true};
    return sr_audit_query_matches(&any_use, event->entry);
}

/* A long policy continues in further entries, of which only the first names its action. The
 * approval of an erasure has no action, and is always one entry. */
static bool names_action(const struct sr_audit_event *event)
{
    return sr_audit_event_has(event, SR_AUDIT_MARK_ACTION) ||
           event->type == SR_AUDIT_EVENT_ERASURE_APPROVAL;
}

static bool begins_outage(const struct sr_audit_event *event)
{
    return sr_bytes_equal(event->outage, sr_bytes_of("began"));
}

static const struct {
    const char *title;
    struct sr_audit_query query;
    const char *outcomes; /* if set, an entry needs one of these, which commas separate */
    /* Whether an entry that matches the query belongs to the topic. NULL: each does. */
    bool (*belongs)(const struct sr_audit_event *event);
    /* Whether a successful entry counts in a conclusion. NULL: each does. */
    bool (*is_effective)(const struct sr_audit_event *event);
    enum sr_audit_mark mark; /* if set, only entries with it belong to the topic */
    /* Another topic selects these entries too. A search has only SR_AUDIT_FILTERS_MAX. */
    bool needs_no_filter;
    bool needs_two_people; /* fills report_entries.unapproved */
} topics[REPORT_TOPIC_COUNT] = {
    [REPORT_TOPIC_RECORD] = {.title = "Calls", .is_effective = uses_records},
    [REPORT_TOPIC_POLICY] = {.title = "Changes of the policy, and pending actions",
                             .query = {.operation = "policy,pending,index.create,index.drop"}},
    [REPORT_TOPIC_AUDIT_POLICY] = {.title = "Changes of the audit policy",
                                   .query = {.operation = "audit.replace"}},
    /* Every search returns the takeovers, because they can show a gap. The query alone would also
     * match the entries of what a restore has merged or deleted. */
    [REPORT_TOPIC_TAKEOVERS] = {.title = "Restores, recoveries, and promotions",
                                .query = {.operation = "restore,cluster.promotion"},
                                .belongs = sr_audit_event_is_takeover,
                                .needs_no_filter = true},
    [REPORT_TOPIC_LOGINS] = {.title = "Failed logins",
                             .query = {.operation = "auth.login,auth.sign_in", .only_denied = true},
                             .needs_no_filter = true},
    [REPORT_TOPIC_SIGN_INS] = {.title = "Sign-ins to the console",
                               .query = {.operation = "auth.sign_in"}},
    [REPORT_TOPIC_DENIALS] = {.title = "All denied or failed calls",
                              .query = {.only_denied = true}},
    [REPORT_TOPIC_DROPPED] = {.title = "Denials that were only counted",
                              .query = {.operation = "audit.left_out"}},
    [REPORT_TOPIC_NODE_KEYS] = {.title = "Key rotations, including denied requests",
                                .query = {.operation = "keys"}},
    [REPORT_TOPIC_BACKUP_SECRET] = {.title = "Backup secret rotations",
                                    .query = {.operation = "backup.rotate_secret"}},
    [REPORT_TOPIC_ERASURES] = {.title = "Erasures",
                               .query = {.operation = "erasure,restore.delete"},
                               .is_effective = sr_audit_event_removes_records},
    [REPORT_TOPIC_WIPES] = {.title = "Stated wipes of former key holders",
                            .query = {.operation = "erasure.wiped"},
                            .needs_no_filter = true},
    [REPORT_TOPIC_ACCESS] =
        {.title = "Changes of access, and copies of all records",
         .query = {.operation =
                       "auth.enable,auth.disable,auth.user_grant,auth.user_revoke,"
                       "auth.user_delete,auth.user_password,auth.role_grant,auth.role_revoke,"
                       "auth.role_rule,auth.role_delete,cluster.add,cluster.remove,"
                       "cluster.repair,maintenance.snapshot"}},
    [REPORT_TOPIC_WIDENINGS] =
        {.title = "Widened grants",
         .query = {.operation = "auth.disable,auth.user_add,auth.user_password,auth.user_grant,"
                                "auth.user_revoke,auth.role_grant,auth.role_rule,auth.role_delete"},
         .mark = SR_AUDIT_MARK_WIDENS},
    [REPORT_TOPIC_EMERGENCIES] = {.title = "Emergency accesses, including denied requests",
                                  .query = {.operation = "policy.open_emergency"}},
    [REPORT_TOPIC_EARLY_REMOVALS] =
        {.title = "Erasures and purges before the retention expired, including requests",
         .query = {.operation = "erasure,policy.purge,pending"},
         .mark = SR_AUDIT_MARK_RETAINED_UNTIL,
         .is_effective = sr_audit_event_removes_records,
         .needs_no_filter = true,
         .needs_two_people = true},
    [REPORT_TOPIC_UNKNOWN_RETENTION] =
        {.title = "Erasures and purges with an unknown expiry of the retention, including requests",
         .query = {.operation = "erasure,policy.purge,pending"},
         .mark = SR_AUDIT_MARK_RETENTION_UNKNOWN,
         .is_effective = sr_audit_event_removes_records,
         .needs_no_filter = true,
         .needs_two_people = true},
    [REPORT_TOPIC_SHORTENINGS] = {.title =
                                      "Retain-until dates that shortened a retention, or may have",
                                  .query = {.operation = "retention.set,pending"},
                                  .mark = SR_AUDIT_MARK_SHORTENED,
                                  .needs_two_people = true},
    [REPORT_TOPIC_VOTER_CONFIRMATIONS] = {.title = "Confirmations by a voter's configuration",
                                          .query = {.operation = "pending.confirm,erasure.approve"},
                                          .mark = SR_AUDIT_MARK_CONFIRMED_BY,
                                          .is_effective = names_action,
                                          .needs_no_filter = true},
    [REPORT_TOPIC_REINSTATEMENTS] = {.title = "Reinstated identities",
                                     .query = {.operation = "policy.reinstate_identity,pending"},
                                     .mark = SR_AUDIT_MARK_REINSTATED,
                                     .needs_no_filter = true},
    [REPORT_TOPIC_TOKENS] =
        {.title = "Rejected identity tokens",
         .query = {.only_denied = true},
         .outcomes = "TOKEN_REJECTED,TOKEN_EXPIRED,END_USER_REJECTED,ISSUER_KEY_UNAVAILABLE",
         .needs_no_filter = true},
    [REPORT_TOPIC_ISSUER_KEYS] = {.title = "Keys and outages of issuers",
                                  .query = {.operation = "policy.set_issuer_keys"},
                                  .is_effective = begins_outage,
                                  .needs_no_filter = true},
};

static struct sr_audit_query query_of(const struct report *report, enum report_topic topic)
{
    struct sr_audit_query query =
        topic == REPORT_TOPIC_RECORD ? report->query : topics[topic].query;
    query.since_ms = report->query.since_ms;
    query.until_ms = report->query.until_ms;
    return query;
}

/* False for the topic of a record, if the options name none. */
static bool is_searched(const struct sr_audit_query *query)
{
    return query->key != NULL || query->operation != NULL || query->only_denied;
}

/* Adds the row of @entry, and drops the oldest rows that exceed a limit. */
static void add_row(struct report_entries *found, const struct sr_audit_entry *entry,
                    size_t bytes_max)
{
    json_t *rows = found->rows;
    found->count++;
    json_array_append_new(rows, sr_audit_entry_json(entry));
    found->bytes += bytes_max > 0 ? report_row_bytes(rows, json_array_size(rows) - 1) : 0;
    while (json_array_size(rows) > REPORT_ENTRIES_MAX || found->bytes > bytes_max) {
        found->bytes -= bytes_max > 0 ? report_row_bytes(rows, 0) : 0;
        json_array_remove(rows, 0);
    }
}

/* Adds the subject of @event to a set of @found, unless a second person has decided the removal
 * that it carries out. Apply writes the detail `approver` only for one who is not the requester. */
static void check_two_people(const struct report *report, const struct sr_audit_event *event,
                             struct report_entries *found)
{
    json_t *names = json_object();
    report_add_earlier_actors(report, event, names);
    report_add_actors(event, names);
    if (report_count_people(names) < 2 && !sr_audit_event_has(event, SR_AUDIT_MARK_APPROVER)) {
        bool is_unknown = json_object_get(names, REPORT_UNKNOWN_ACTOR) != NULL;
        report_add_name(is_unknown ? found->undecidable : found->unapproved, event->subject);
    }
    json_decref(names);
}

static void add_entry(struct report *report, enum report_topic topic,
                      const struct sr_audit_event *event)
{
    struct report_entries *found = &report->found[topic];
    add_row(found, event->entry, report->table_bytes_max);
    found->rejected_count += event->is_denial;
    /* The table lists attempts too, but a conclusion must not count a rejected request as an
     * event. */
    if ((!event->is_denial || topics[topic].query.only_denied) &&
        (topics[topic].is_effective == NULL || topics[topic].is_effective(event))) {
        found->effective_count++;
        found->last_ms = event->entry->time_ms;
        report_add_earlier_actors(report, event, found->actors);
        report_add_actors(event, found->actors);
        if (topics[topic].needs_two_people) {
            check_two_people(report, event, found);
        }
        report_add_name(found->subjects, event->subject);
    }
}

static void classify_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct report *report = arg;
    SR_AUTO(sr_audit_event_close) struct sr_audit_event event;
    sr_audit_event_decode(entry, &event);
    for (unsigned topic = 0; topic < REPORT_TOPIC_COUNT; topic++) {
        struct sr_audit_query query = query_of(report, topic);
        if (is_searched(&query) && sr_audit_query_matches(&query, entry) &&
            (topics[topic].belongs == NULL || topics[topic].belongs(&event)) &&
            (topics[topic].outcomes == NULL ||
             sr_audit_operations_match(topics[topic].outcomes, entry->fields[SR_AUDIT_OUTCOME])) &&
            (topics[topic].mark == SR_AUDIT_MARK_NONE ||
             sr_audit_event_has(&event, topics[topic].mark))) {
            add_entry(report, topic, &event);
        }
    }
    /* This must follow the topics, because it forgets the requester of an erasure that has
     * ended. */
    report_follow_event(report, &event);
    report_follow_attestations(report, &event);
}

/* Returns from when the report needs the entries that can explain those of its period. Without this
 * bound, each report would read the indexes of all moved entries. */
static uint64_t history_since_ms(const struct report *report)
{
    uint64_t start_ms =
        report->query.since_ms < report->now_ms ? report->query.since_ms : report->now_ms;
    uint64_t history_ms = (uint64_t)REPORT_HISTORY_DAYS * REPORT_DAY_MS;
    return start_ms > history_ms ? start_ms - history_ms : 0;
}

/* Discards the results of an earlier attempt. SR_AGAIN: a move or a prune has overtaken it. */
static int read_log(struct report *report)
{
    /* The excluded members must outlast the attempt, or a failing one would be queried forever. */
    struct sr_buf excluded = SR_TAKE(report->log.excluded);
    audit_log_close(&report->log);
    report->log = (struct audit_log){
        .scans_all = report->log.scans_all, .skips_gaps = true, .excluded = excluded};
    report->coverage = (struct sr_audit_coverage){.query = &report->query};
    for (unsigned i = 0; i < REPORT_TOPIC_COUNT; i++) {
        json_decref(report->found[i].rows);
        report->found[i] = (struct report_entries){.rows = json_array(),
                                                   .actors = report_new_names(report),
                                                   .subjects = report_new_names(report),
                                                   .unapproved = report_new_names(report),
                                                   .undecidable = report_new_names(report)};
        struct sr_audit_query query = query_of(report, i);
        if (is_searched(&query) && !topics[i].needs_no_filter) {
            audit_log_select(&report->log, &query);
        }
    }
    report_reset_history(report);
    audit_log_select(&report->log, &(struct sr_audit_query){.operation = REPORT_HISTORY_OPERATIONS,
                                                            .since_ms = history_since_ms(report)});
    SR_TRY(audit_log_add_members(&report->log, report->source, &report->log_err));
    audit_log_add_moved(&report->log, report->node);
    /* The query is empty, because the topics and the history each apply their own. */
    return audit_log_search(&report->log, &(struct sr_audit_query){0}, &report->coverage,
                            classify_entry, report, &report->log_err);
}

static int read_log_with_retries(struct report *report)
{
    int status = SR_AGAIN;
    for (unsigned i = 0; status == SR_AGAIN && i < READ_ATTEMPTS; i++) {
        status = read_log(report);
    }
    return status;
}

void report_read_audit(struct report *report)
{
    struct audit_log *log = &report->log;
    report_read_requesters(report);
    int status = read_log_with_retries(report);
    /* One member must not withhold the evidence of the others, so each round excludes one that has
     * failed. Corruption is evidence itself, and is never excluded. */
    while (status != SR_OK && status != SR_CORRUPT && log->failure.member != 0 && log->count > 1) {
        sr_buf_append(&log->excluded, &log->failure, sizeof(log->failure));
        status = read_log_with_retries(report);
    }
    report->log_err.status = status;
    /* Without the history, the sections would name the wrong people, or miss requests. */
    if (status == SR_OK && report->history.is_incomplete) {
        (void)sr_err_set(&report->log_err, SR_LIMIT,
                         "it has more than %zu unfinished requests at one time, which only "
                         "`strongroom audit report` can follow",
                         report->unfinished_max);
    }
}

static const char *remedy_of(enum sr_audit_gap gap)
{
    switch (gap) {
    case SR_AUDIT_GAP_MOVED:
    case SR_AUDIT_GAP_WATCHERS:
        return "Make a backup target readable for the members (docs/operations/audit.md).";
    case SR_AUDIT_GAP_READS:
        return "Add these keys to audit.read_prefixes in the policy.";
    default:
        return "Account for that time with other records, and report on the rest with --since.";
    }
}

bool report_check_gap(struct report *report, enum sr_audit_gap gap, enum report_result result)
{
    char text[SR_AUDIT_GAP_CHARS];
    if (sr_audit_coverage_text(&report->coverage, gap, text) == NULL) {
        return false;
    }
    report_add_finding(report, result, result < REPORT_PROVED ? NULL : remedy_of(gap), "%s", text);
    return true;
}

/* The log has no gap before the cluster existed or in the future, but no evidence either. */
static void check_period(struct report *report)
{
    const struct sr_audit_query *query = &report->query;
    uint64_t first_ms = report->coverage.first_ms;
    if (query->since_ms > report->now_ms || query->until_ms > report->now_ms) {
        report_not_verifiable(report,
                              "Choose a period that has begun, and omit --until to end it now.",
                              "The period has not ended: the audit log shows nothing after %s.",
                              report_date(report, report->now_ms));
    }
    if (query->until_ms != 0 && query->until_ms < first_ms) {
        report_not_verifiable(report, "Account for that time with other records.",
                              "The period ends before the audit log begins, on %s.",
                              report_date(report, first_ms));
    } else if (query->since_ms != 0 && query->since_ms < first_ms) {
        report_note(report, "This covers only the time since %s, when the audit log begins.",
                    report_date(report, first_ms));
    }
}

bool report_check_audit_coverage(struct report *report)
{
    const struct sr_err *err = &report->log_err;
    const json_t *policy = report->log.policy;
    if (policy != NULL && !json_is_true(json_object_get(policy, "enabled"))) {
        report_not_met(report, "Set audit.enabled in the policy.",
                       "The audit log is disabled: nothing is recorded.");
    }
    /* The later kinds concern only some queries, and their sections check them. A disabled log is a
     * failed control, while the other gaps are only missing evidence. */
    for (enum sr_audit_gap gap = 0; gap < SR_AUDIT_GAP_READS; gap++) {
        (void)report_check_gap(
            report, gap, gap == SR_AUDIT_GAP_DISABLED ? REPORT_NOT_MET : REPORT_NOT_VERIFIABLE);
    }
    if (err->status == SR_CORRUPT) {
        report_not_met(report,
                       "Treat this as an incident, and locate it with `strongroom audit verify`.",
                       "The audit log is corrupt: %s", err->text);
    } else if (err->status != SR_OK) {
        report_not_verifiable(
            report,
            "Run the report with the role audit, on a cluster that has an audit log and a quorum.",
            "The audit log could not be read: %s", err->text);
    } else {
        check_period(report);
    }
    return err->status == SR_OK;
}

/* Appends @option and @value, quoted for bash if necessary. */
static void add_option(struct sr_buf *command, const char *option, const char *value)
{
    SR_AUTO(sr_buf_close) struct sr_buf word = {0};
    /* A reader will paste the command into a shell, and a key can have any characters. */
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

/* Appends a filter for @outcomes, unless that is NULL. */
static void add_outcomes(struct sr_buf *command, const char *outcomes)
{
    sr_buf_append_text(command, outcomes != NULL ? " | grep" : "");
    while (outcomes != NULL) {
        struct sr_bytes outcome = sr_audit_operations_take(&outcomes);
        sr_buf_append_text(command, " -e outcome=");
        sr_buf_append(command, outcome.data, outcome.size);
    }
}

void report_add_audit_entries(struct report *report, enum report_topic topic)
{
    struct sr_audit_query query = query_of(report, topic);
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
    } else if (query.only_denied) {
        sr_buf_append_text(&command, " --denied");
    }
    if (query.since_ms != 0) {
        add_option(&command, " --since", sr_rfc3339_text(query.since_ms, time));
    }
    if (query.until_ms != 0) {
        add_option(&command, " --until", sr_rfc3339_text(query.until_ms, time));
    }
    if (topics[topic].mark != SR_AUDIT_MARK_NONE) {
        sr_buf_append_text(&command, " | grep ");
        sr_buf_append_text(&command, sr_audit_mark_name(topics[topic].mark));
        sr_buf_append_u8(&command, '=');
    }
    add_outcomes(&command, topics[topic].outcomes);
    sr_buf_append_u8(&command, 0);
    json_array_extend(report_add_table(report, topics[topic].title, (const char *)command.data),
                      report->found[topic].rows);
    sr_buf_close(&command);
    size_t listed = json_array_size(report->found[topic].rows);
    if (report->found[topic].count > listed) {
        report_note(report, "%s: these are the newest %zu of %" PRIu64 ".", topics[topic].title,
                    listed, report->found[topic].count);
    }
}

void report_summarize_entries(struct report *report, enum report_topic topic, const char *noun)
{
    const struct report_entries *found = &report->found[topic];
    if (report->log_err.status != SR_OK) {
        return;
    }
    if (found->effective_count == 0) {
        report_conclude(report, "No %s is recorded in the period.", noun);
        return;
    }
    report_conclude(
        report, "%s in the period, by %s, %son %s.",
        report_count(report, found->effective_count, noun), report_names(report, found->actors),
        found->effective_count > 1 ? "the last " : "", report_date(report, found->last_ms));
}
