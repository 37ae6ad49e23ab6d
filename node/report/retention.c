/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report section on retention: what the policy keeps for how long, what was removed
 * earlier, and what is kept longer.
 *
 * The records of an erased subject no longer show when their retention would have expired. So apply
 * writes that time into the audit entry, as retained_until, and this section searches for it.
 */
#include "node/report/report.h"
#include "proto/erasure.pb-c.h"
#include "proto/subject.h"

static void add_period(json_t *rows, const char *what, const char *keys, json_t *kept)
{
    report_add_row(rows, "{ss so so}", "what", what, "keys", report_json_text(keys), "kept", kept);
}

static void list_record_periods(struct report *report, json_t *rows)
{
    const struct sr_policy *policy = &report->policy;
    for (unsigned i = 0; i < policy->storage.retention_count; i++) {
        const struct sr_retention_rule *rule = &policy->storage.retention[i];
        const char *period = report_period(report, rule->period_ms);
        add_period(rows, "every version", rule->keys,
                   json_sprintf("%s after the last write", period));
        report_conclude(report, "Every version of %s: %s after the last write.", rule->keys,
                        period);
    }
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        add_period(rows, "subjects with a retain-until date", policy->erasure.subjects[i],
                   json_string("until that date"));
    }
    const char *history = "until a client compacts";
    if (policy->storage.history_retention_revisions > 0) {
        history = report_count(report, policy->storage.history_retention_revisions, "revision");
    } else if (policy->storage.history_retention_ms > 0) {
        history = report_period(report, policy->storage.history_retention_ms);
    }
    add_period(rows, "replaced and deleted versions", "all others", json_string(history));
    report_conclude(report, "%s: %s.",
                    policy->storage.retention_count > 0 ? "Other history" : "History", history);
}

/* The policy's retention is only a minimum (decision 0406), so this also checks the oldest entry.
 */
static void list_audit_period(struct report *report, json_t *rows)
{
    uint64_t retention_ms = report->policy.audit.retention_ms;
    uint64_t first_ms = report->log_err.status == SR_OK ? report->coverage.first_ms : 0;
    const char *period = report_period(report, retention_ms);
    add_period(
        rows, "audit entries", "",
        json_sprintf("%s; longer from the first one about a held or retained person", period));
    if (first_ms == 0 || first_ms + retention_ms >= report->now_ms) {
        report_conclude(report, "Audit log: %s.", period);
        return;
    }
    report_conclude(report, "Audit log: %s, but entries since %s are kept beyond that.", period,
                    report_date(report, first_ms));
    /* Moved entries expire in groups, so any old log can exceed its retention by almost 1 %. */
    if (first_ms + retention_ms + retention_ms / 100 < report->now_ms) {
        report_event(report,
                     "The audit log is kept beyond its retention. An entry that is about a held or "
                     "retained person, or is unreadable, keeps all later ones, also those about "
                     "erased people.");
    }
}

static void list_other_periods(struct report *report, json_t *rows)
{
    if (report->policy.audit.enabled) {
        list_audit_period(report, rows);
    }
    const struct sr_config_backup *backup = report->policy.backup;
    if (backup != NULL) {
        add_period(rows, "full backups", "",
                   json_sprintf("the last %u, %u daily, %u monthly, and %u yearly",
                                backup->retention.last, backup->retention.daily,
                                backup->retention.monthly, backup->retention.yearly));
        add_period(rows, "incremental backups", "",
                   json_string(report_count(report, backup->retention.incremental_days, "day")));
    }
}

static void list_due(struct report *report)
{
    Strongroom__V1__ListDueRequest request = STRONGROOM__V1__LIST_DUE_REQUEST__INIT;
    json_t *subjects = report_new_names(report);
    do {
        const Strongroom__V1__ListDueResponse *page =
            report_call(report, SR_METHOD_ERASURE_LIST_DUE, &request.base);
        if (page == NULL) {
            return;
        }
        for (size_t i = 0; i < page->n_subjects; i++) {
            report_add_name(subjects, sr_bytes_from(page->subjects[i]->subject));
        }
        request.page_token = page->next_page_token;
    } while (request.page_token.len > 0 && json_object_size(subjects) < REPORT_ENTRIES_MAX);
    if (json_object_size(subjects) > 0) {
        report_not_met(report, "Erase or hold the subjects that `strongroom erase due` lists.",
                       "Kept beyond the retention period: %s.", report_names(report, subjects));
    }
}

/* Returns the subject of @key, which may be a pattern. It is empty if there is none. */
static struct sr_bytes subject_of(const struct sr_policy *policy, struct sr_bytes key)
{
    size_t size = 0;
    for (unsigned i = 0; size == 0 && i < policy->erasure.subjects_count; i++) {
        size = sr_subject_size(policy->erasure.subjects[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

static bool has_period(const struct sr_policy *policy, struct sr_bytes key)
{
    for (unsigned i = 0; i < policy->storage.retention_count; i++) {
        if (sr_subject_size(policy->storage.retention[i].keys, key) > 0) {
            return true;
        }
    }
    return false;
}

/* ListDue examines only the subjects that a pattern covers in full. */
static void list_unchecked_patterns(struct report *report)
{
    const struct sr_policy *policy = &report->policy;
    json_t *patterns = report_new_names(report);
    for (unsigned i = 0; i < policy->storage.retention_count; i++) {
        struct sr_bytes keys = sr_bytes_of(policy->storage.retention[i].keys);
        if (!has_period(policy, subject_of(policy, keys))) {
            report_add_name(patterns, keys);
        }
    }
    if (json_object_size(patterns) > 0) {
        report_not_verifiable(report,
                              "Check the age of those records in your application, or give the "
                              "periods to whole subjects.",
                              "Only whole subjects are checked for being kept too long. These "
                              "patterns can match other records: %s.",
                              report_names(report, patterns));
    }
}

/* Apply dates a purge by the last write before its request, but its subject may have later ones. */
static void list_unchecked_purges(struct report *report)
{
    json_t *purges = report->history.unmarked_purges;
    json_t *keys = report_new_names(report);
    for (void *at = json_object_iter(purges); at != NULL; at = json_object_iter_next(purges, at)) {
        struct sr_bytes key = sr_bytes_of(json_object_iter_key(at));
        if (subject_of(&report->policy, key).size > 0 && has_period(&report->policy, key)) {
            report_add_name(keys, key);
        }
    }
    if (json_object_size(keys) > 0) {
        report_not_verifiable(
            report, "File the legal basis of each with this report.",
            "Purged after the period of the record, but possibly within that of its subject: %s.",
            report_names(report, keys));
    }
    /* The set is full, so it may have ignored some. */
    if (json_object_size(purges) == REPORT_ENTRIES_MAX) {
        report_not_verifiable(report, "Report on a shorter period.",
                              "Only the first %d purged records were checked.", REPORT_ENTRIES_MAX);
    }
}

/* Apply marks a removal by the policy of its time, but this section shows the current one. And
 * once a pattern is removed, compaction removes its versions without any erasure or purge. */
static void check_changed_periods(struct report *report)
{
    const struct report_changes *changes = &report->history.changes[REPORT_SETTING_RETENTION];
    const char *remedy =
        "Compare the changes of the policy and the removals with your retention schedule.";
    report_summarize_changes(report, REPORT_SETTING_RETENTION, "The retention periods");
    if (json_object_size(changes->weakenings) > 0) {
        report_not_verifiable(report, remedy,
                              "A retention period was shortened, replaced, or removed (%s). A "
                              "removal that this allowed does not count as early.",
                              report_names(report, changes->weakenings));
    } else if (changes->follows_removal) {
        report_not_verifiable(
            report, remedy,
            "Records were erased or purged under other retention periods than the current ones.");
    }
}

static void check_undecidable(struct report *report, const struct report_entries *found)
{
    if (json_object_size(found->undecidable) > 0) {
        report_not_verifiable(
            report, "Find the earlier entries of each with `strongroom audit search --prefix`.",
            "It is unknown whether two people have decided these, because an earlier entry was "
            "not found: %s.",
            report_names(report, found->undecidable));
    }
}

/* An erasure after a shortened date does not count as early, so the reader must learn of those. */
static void check_shortenings(struct report *report)
{
    const struct report_entries *shortened = &report->found[REPORT_TOPIC_SHORTENINGS];
    if (shortened->effective_count > 0) {
        report_event(
            report,
            "Retention shortened, or possibly shortened, by a change of the retain-until date: %s.",
            report_names(report, shortened->subjects));
        report_add_audit_entries(report, REPORT_TOPIC_SHORTENINGS);
    }
    check_undecidable(report, shortened);
    if (json_object_size(shortened->unapproved) > 0) {
        report_not_verifiable(report, "Compare their reasons with your retention schedule.",
                              "No second person has decided these shorter dates: %s.",
                              report_names(report, shortened->unapproved));
    }
}

/* Such a removal is not known to be early, so one person's decision is not known to be a fault. */
static void check_unknown_retention(struct report *report)
{
    const struct report_entries *unknown = &report->found[REPORT_TOPIC_UNKNOWN_RETENTION];
    if (unknown->effective_count == 0) {
        return;
    }
    report_event(
        report,
        "Erased or purged while it was unknown whether the retention period had expired: %s.",
        report_names(report, unknown->subjects));
    check_undecidable(report, unknown);
    if (json_object_size(unknown->unapproved) > 0) {
        report_not_verifiable(
            report,
            "Find the last write of each with `strongroom audit search --prefix`. If a takeover "
            "had lost its retain-until date, get that from your application.",
            "Possibly removed early, and without a second person: %s.",
            report_names(report, unknown->unapproved));
    }
    report_add_audit_entries(report, REPORT_TOPIC_UNKNOWN_RETENTION);
}

static void check_early_removals(struct report *report)
{
    const struct report_entries *early = &report->found[REPORT_TOPIC_EARLY_REMOVALS];
    if (early->effective_count > 0) {
        report_event(report, "Erased or purged before the retention period expired: %s.",
                     report_names(report, early->subjects));
    }
    check_undecidable(report, early);
    if (json_object_size(early->unapproved) > 0) {
        report_not_met(report, "File the legal basis of each with this report.",
                       "Removed early without a second person: %s.",
                       report_names(report, early->unapproved));
    } else if (report->result == REPORT_NOTE) {
        report_prove(report,
                     "The verified audit log has no erasure or purge before a retention period "
                     "expired%s.",
                     early->effective_count > 0 ? " that lacks a second person" : "");
    }
    report_add_audit_entries(report, REPORT_TOPIC_EARLY_REMOVALS);
}

void report_retention(struct report *report)
{
    if (!report_check_request(report, &report->policy_err)) {
        return;
    }
    json_t *rows = report_add_table(report, "Retention periods", "strongroom policy show");
    list_record_periods(report, rows);
    list_other_periods(report, rows);
    if (report->policy.storage.retention_count == 0) {
        report_not_verifiable(report, "Set storage.retention in the policy.",
                              "The policy states no retention period for any record.");
    }
    if (report->policy.erasure.subjects_count > 0) {
        list_due(report);
    }
    list_unchecked_patterns(report);
    if (!report_check_audit_coverage(report)) {
        return;
    }
    report_summarize_entries(report, REPORT_TOPIC_EARLY_REMOVALS, "early removal");
    check_changed_periods(report);
    check_shortenings(report);
    check_unknown_retention(report);
    list_unchecked_purges(report);
    /* This comes last, because it adds its proof only if no other check has graded the section. */
    check_early_removals(report);
}
