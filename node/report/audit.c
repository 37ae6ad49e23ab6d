/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on the audit log itself, on the access to a record, and on logins.
 *
 * An empty list of accesses is easily taken for proof that there were none. So the section on a
 * record is proved only if its reads were audited throughout, and if the options cannot have been
 * meant as a wider search than was made.
 */
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "node/report/report.h"
#include "proto/subject.h"

/* @is_corrupt: this report has found corruption, so a check that has passed is outdated. */
static void check_moved(struct report *report, bool is_corrupt)
{
    const struct audit_log *log = &report->log;
    char time[SR_RFC3339_CHARS];
    for (size_t i = 0; i < json_array_size(log->lost); i++) {
        report_not_met(report,
                       "Copy the missing segments from another target (docs/operations/audit.md).",
                       "%s.", json_string_value(json_array_get(log->lost, i)));
    }
    if (audit_log_unchecked(log) != NULL) {
        report_not_verifiable(report,
                              "Make the backup targets readable, and wait for the next check.",
                              "The moved entries are not verified: %s.", audit_log_unchecked(log));
    } else if (json_array_size(log->lost) == 0 && log->has_moved && !is_corrupt) {
        report_prove(report, "No moved entry was missing at the last check, at %s.",
                     sr_rfc3339_text(log->checked_ms, time));
    }
}

/* Adds the moved entries that this report has failed to read, also outside its period. The members'
 * last check can be older than the corruption. Returns whether any are missing or corrupt. */
static bool check_unreadable(struct report *report)
{
    const struct audit_unreadable *list = (const void *)report->log.unreadable.data;
    size_t count = report->log.unreadable.size / sizeof(*list);
    const struct audit_unreadable *first_corrupt = NULL;
    uint64_t corrupt = 0;
    for (size_t i = 0; i < count; i++) {
        if (list[i].cause.status == SR_CORRUPT) {
            first_corrupt = first_corrupt != NULL ? first_corrupt : &list[i];
            corrupt += list[i].last - list[i].after;
        }
    }
    if (first_corrupt != NULL) {
        report_not_met(report,
                       "Treat this as an incident, and replace those segments with intact copies "
                       "(docs/operations/audit.md).",
                       "No target has an intact copy of %" PRIu64
                       " moved entries, starting with %s.",
                       corrupt, first_corrupt->cause.text);
    } else if (count > 0) {
        report_note(report,
                    "The hash chain was not verified up to entry %" PRIu64
                    ", because the member could not read %s.",
                    list[count - 1].last, list[count - 1].cause.text);
    }
    return first_corrupt != NULL;
}

/* States what was verified, which is only the part of the chain after the last unreadable entry. */
static void prove_chain(struct report *report)
{
    const struct audit_log *log = &report->log;
    char time[SR_RFC3339_CHARS];
    bool is_partial = false;
    for (size_t i = 0; i < log->count; i++) {
        is_partial |= log->copies[i]->is_partial;
    }
    report_prove(
        report,
        is_partial
            ? "The copies below have the same hash chain since %s. Only the blocks that the index "
              "selected were verified: to verify all, use --full-scan or the command below."
            : "The hash chain is intact since %s in each copy below, and the copies agree. To also "
              "compare it with the backups, add --manifests to the command.",
        sr_rfc3339_text(log->unbroken_since_ms, time));
    report_conclude(
        report, "%zu of %s have the same hash chain, from %s up to entry %" PRIu64 ". %s",
        log->count, report_count(report, report->members->n_members, "member"),
        report_date(report, log->unbroken_since_ms), log->copies[0]->checkpoint.head.number,
        is_partial ? "Only the blocks that this report uses were verified."
                   : "Every block on them was verified.");
    if (is_partial && log->has_moved) {
        report_note(report, "Only --full-scan reads every moved entry. Without it, this report can "
                            "miss an edit that the members have not yet found.");
    }
}

static void list_takeovers(struct report *report)
{
    const struct report_entries *found = &report->found[REPORT_TOPIC_TAKEOVERS];
    if (found->effective_count > 0) {
        report_event(report,
                     "%s in the period, by %s. The last was on %s. A takeover can undo changes of "
                     "records.",
                     report_count(report, found->effective_count, "takeover"),
                     report_names(report, found->actors), report_date(report, found->last_ms));
        report_add_audit_entries(report, REPORT_TOPIC_TAKEOVERS);
    }
}

void report_audit_log(struct report *report)
{
    const struct audit_log *log = &report->log;
    if (!report_check_audit_coverage(report)) {
        report_conclude(report, report->log_err.status == SR_CORRUPT ? "No." : "Unknown.");
        return;
    }
    bool is_corrupt = check_unreadable(report);
    if (is_corrupt) {
        report_conclude(report, "No.");
    } else {
        prove_chain(report);
    }
    /* The chain above need not include the moved entries. For those, the members' own checks of the
     * targets are the evidence. */
    check_moved(report, is_corrupt);
    for (size_t i = 0; i < json_array_size(log->unreachable); i++) {
        report_not_verifiable(report, REMEDY_START_MEMBER, "Not verified: %s",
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
    list_takeovers(report);
}

/* Whether @key, which is not empty, ends with a slash, or is a subject without its last slash. */
static bool looks_like_prefix(const struct sr_policy *policy, const char *key)
{
    SR_AUTO(sr_buf_close) struct sr_buf prefix = {0};
    sr_buf_append_text(&prefix, key);
    sr_buf_append_u8(&prefix, '/');
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        if (sr_subject_size(policy->erasure.subjects[i], sr_buf_bytes(&prefix)) == prefix.size) {
            return true;
        }
    }
    return key[strlen(key) - 1] == '/';
}

void report_record_access(struct report *report)
{
    const char *key = report->query.key;
    (void)report_check_audit_coverage(report);
    (void)report_check_gap(report, SR_AUDIT_GAP_READS, REPORT_NOT_MET);
    (void)report_check_gap(report, SR_AUDIT_GAP_WATCHERS, REPORT_NOT_VERIFIABLE);
    if (!report->query.is_prefix && looks_like_prefix(&report->policy, key)) {
        report_not_verifiable(report, "Use --prefix instead of --record.",
                              "The records below %s were not searched.", key);
    }
    /* The policy and the change feed take patterns, so a reader would take this for one too. */
    if (strchr(key, '*') != NULL) {
        report_not_verifiable(report, "Use --prefix with the part before the star.",
                              "The star in %s was searched for literally, and not as a pattern.",
                              key);
    }
    /* A proof beside one of the findings above would contradict it. */
    if (report->result == REPORT_NOTE) {
        report_prove(report,
                     "Reads and writes of %s are recorded. Watchers from before the period "
                     "are listed too, because they may still have been open.",
                     key);
    }
    /* These two gaps can hide only denied calls, which have disclosed nothing. */
    (void)report_check_gap(report, SR_AUDIT_GAP_COUNTED, REPORT_NOTE);
    (void)report_check_gap(report, SR_AUDIT_GAP_TRUNCATED, REPORT_NOTE);
    const struct report_entries *calls = &report->found[REPORT_TOPIC_RECORD];
    if (report->log_err.status == SR_OK) {
        report_conclude(report, "%s %s:", report->query.is_prefix ? "The prefix" : "Only the key",
                        key);
        report_summarize_entries(report, REPORT_TOPIC_RECORD, "successful call");
        report_conclude(report, "Rejected calls: %" PRIu64 ".", calls->rejected_count);
    }
    report_add_audit_entries(report, REPORT_TOPIC_RECORD);
}

void report_logins(struct report *report)
{
    if (report_check_audit_coverage(report)) {
        report_prove(report,
                     "The verified audit log was searched for sign-ins, and for all denials.");
        report_note(report, "A failed TLS handshake has no audit entry.");
    }
    report_summarize_entries(report, REPORT_TOPIC_LOGINS, "failed login");
    report_add_audit_entries(report, REPORT_TOPIC_LOGINS);
    if (report_covers_issuers(report)) {
        report_summarize_entries(report, REPORT_TOPIC_TOKENS, "rejected identity token");
        report_add_audit_entries(report, REPORT_TOPIC_TOKENS);
        report_note(report,
                    "A failed login at an identity provider is only in that provider's log.");
    }
    if (report->found[REPORT_TOPIC_SIGN_INS].count > 0) {
        report_summarize_entries(report, REPORT_TOPIC_SIGN_INS, "console sign-in");
        report_add_audit_entries(report, REPORT_TOPIC_SIGN_INS);
    }
    report_add_audit_entries(report, REPORT_TOPIC_DENIALS);
    if (report_check_gap(report, SR_AUDIT_GAP_COUNTED, REPORT_EVENT)) {
        report_add_audit_entries(report, REPORT_TOPIC_DROPPED);
    } else if (report->found[REPORT_TOPIC_DROPPED].count > 0) {
        /* They are no gap in a report on a record, but they can be guessed passwords. */
        report_event(report, "Some denials of unidentified clients were only counted.");
        report_add_audit_entries(report, REPORT_TOPIC_DROPPED);
    }
}
