/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on access to the records: who has it now, how it was widened, and who
 * has used emergency access.
 *
 * The permissions are those at the time of the report, so they show nothing about its period. For
 * the past, these sections rely on the audit log, and claim nothing that a gap in it, or a change
 * of the protected prefixes, could make untrue.
 */
#include "node/report/access_rows.h"
#include "node/report/report.h"
#include "proto/access_change.h"
#include "proto/pending_action.h"

static void summarize_readers(struct report *report, json_t *rows)
{
    json_t *prefixes = report_new_names(report);
    json_t *readers = report_new_names(report);
    size_t i = 0;
    json_t *row = NULL;
    json_array_foreach (rows, i, row) {
        const char *prefix = json_string_value(json_object_get(row, "prefix"));
        const json_t *users = json_object_get(row, "readers");
        report_add_name(prefixes, sr_bytes_of(*prefix != 0 ? prefix : "all keys"));
        for (size_t k = 0; k < json_array_size(users); k++) {
            report_add_name(readers, sr_bytes_of(json_string_value(json_array_get(users, k))));
        }
    }
    report_conclude(report, "Protected: %s. Of %s%s, these can read some or all of it: %s.",
                    report_names(report, prefixes),
                    report_count(report, report->access->state->n_users, "user"),
                    report->policy.auth.issuers_count > 0 ? " and the accounts of the issuers" : "",
                    report_names(report, readers));
}

static void list_permissions(struct report *report)
{
    const Strongroom__V1__DescribeAccessResponse *access = report->access;
    if (!access->state->enabled) {
        report_conclude(report, "Every client with a certificate.");
        report_not_met(
            report, "Set auth.required in the policy.",
            "Authentication is disabled: every client certificate may read and write everything.");
        return;
    }
    if (!report_check_request(report, &report->policy_err)) {
        return; /* the readers would be incomplete without the rules of issuers */
    }
    SR_AUTO(sr_holders_close)
    struct sr_holders holders = sr_holders_of(access->state, &report->policy);
    if (access->n_protected_prefixes == 0) {
        report_conclude(report, "Each user with the role root can read every record.");
        report_not_met(
            report, "Set erasure.subjects or audit.read_prefixes in the policy.",
            "No key is protected, so one administrator can give any user access to every record.");
    } else {
        json_t *rows = report_add_table(report, "Protected prefixes", "strongroom access describe");
        /* A summary of a truncated table would pass for the complete list of readers. */
        if (access_add_protected_rows(access, &holders, report->table_bytes_max, rows)) {
            summarize_readers(report, rows);
        } else {
            report_not_verifiable(report, "Run `strongroom audit report`, which has no such limit.",
                                  "The readers are too many to list. The table has only %zu of the "
                                  "%zu protected prefixes.",
                                  json_array_size(rows), access->n_protected_prefixes);
        }
        report_conclude(
            report,
            "The holders of the CA key, a recovery key, or root on a member need no grant.");
        report_prove(report, "Authentication is enabled. A protected key needs one of the "
                             "permissions below, also for an administrator.");
    }
    json_t *permissions = report_add_table(report, "Permissions", "strongroom access describe");
    if (!access_add_permission_rows(access, &holders, report->table_bytes_max, permissions)) {
        report_note(report, "Permissions: these are only the first %zu.",
                    json_array_size(permissions));
    }
}

void report_permissions(struct report *report)
{
    if (report_check_request(report, &report->access_err)) {
        list_permissions(report);
    }
    /* While authentication was disabled, the permissions above did not apply. */
    (void)report_check_gap(report, SR_AUDIT_GAP_UNAUTHENTICATED, REPORT_NOT_MET);
    (void)report_check_audit_coverage(report);
}

static void list_pending(struct report *report)
{
    const Strongroom__V1__PolicyState *state = report->policy_state;
    json_t *rows = report_add_table(report, "Pending actions", "strongroom pending list");
    json_t *requesters = report_new_names(report);
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        SR_AUTO(sr_buf_close) struct sr_buf effect = {0};
        if (action->kind_case == SR_ACTION_KIND(ACCESS)) {
            sr_access_change_describe(action->access, &effect);
        } else {
            sr_buf_append_text(&effect, sr_action_kind_of(action).effect);
        }
        uint64_t left_ms =
            sr_action_is_decided(action) ? 0 : action->grace_period_ms - action->elapsed_ms;
        report_add_row(rows, "{sI so so so so}", "id", (json_int_t)action->id, "will",
                       report_json_bytes(effect.data, effect.size), "requester",
                       report_json_text(action->requester), "requested",
                       report_json_time(action->time_ms), "due",
                       report_json_time(report->now_ms + left_ms));
        report_add_name(requesters, sr_bytes_of(action->requester));
    }
    if (state->n_pending == 0) {
        report_conclude(report, "No change is pending.");
        return;
    }
    report_conclude(report, "%s, requested by %s.",
                    report_count(report, state->n_pending, "pending action"),
                    report_names(report, requesters));
    report_event(report, "Pending actions wait for a second person. Below feature level 2, they "
                         "take effect without one when they are due.");
}

/* Apply marks a grant as widening only if its keys are protected at that time. */
static void check_protection(struct report *report)
{
    const struct report_changes *changes = &report->history.changes[REPORT_SETTING_PROTECTION];
    if (changes->last_ms == 0) {
        return;
    }
    report_summarize_changes(report, REPORT_SETTING_PROTECTION, "The protected prefixes");
    report_conclude(report, "Grants on keys that were not protected at the time are not counted.");
    if (json_object_size(changes->weakenings) > 0) {
        report_not_verifiable(
            report, "Review the changes of access below, and the current readers of those keys.",
            "Protection was removed in the period (%s). A grant on those keys then needed no "
            "review.",
            report_names(report, changes->weakenings));
    }
}

/* A rule of an issuer gives roles without the audit entry of a grant. */
static void summarize_issuer_changes(struct report *report)
{
    if (report->history.changes[REPORT_SETTING_ISSUERS].last_ms != 0) {
        report_summarize_changes(report, REPORT_SETTING_ISSUERS, "The issuers or their rules");
        report_conclude(report, "Access that this gave is listed with the changes of the policy.");
    }
    if (report_covers_issuers(report)) {
        report_conclude(
            report,
            "Changes at an identity provider, such as a new member of a group, are not counted.");
    }
}

/* A reinstatement changes no grant, but makes all those of its name usable again. */
static void summarize_reinstatements(struct report *report)
{
    if (report->found[REPORT_TOPIC_REINSTATEMENTS].effective_count > 0) {
        report_summarize_entries(report, REPORT_TOPIC_REINSTATEMENTS, "reinstatement");
        report_add_audit_entries(report, REPORT_TOPIC_REINSTATEMENTS);
    }
}

/* The cluster cannot determine who has edited a voter's file. It may have been the requester. */
static void check_voter_confirmations(struct report *report)
{
    uint64_t count = report->found[REPORT_TOPIC_VOTER_CONFIRMATIONS].effective_count;
    if (count > 0) {
        report_not_verifiable(
            report, "File the record of who changed cluster.confirmed_actions with this report.",
            "A voter's configuration confirmed %s. The cluster cannot show that a second person "
            "was involved.",
            report_count(report, count, "action"));
        report_add_audit_entries(report, REPORT_TOPIC_VOTER_CONFIRMATIONS);
    }
}

void report_grants(struct report *report)
{
    report_summarize_entries(report, REPORT_TOPIC_WIDENINGS, "widened grant");
    if (report_check_request(report, &report->policy_err)) {
        list_pending(report);
    }
    if (report_check_audit_coverage(report)) {
        report_prove(report, "The verified audit log was searched for changes that widened access "
                             "to protected keys. Each names the identity that carried it out, and "
                             "its requester if it was pending.");
        check_protection(report);
        summarize_issuer_changes(report);
        summarize_reinstatements(report);
        check_voter_confirmations(report);
    }
    report_add_audit_entries(report, REPORT_TOPIC_WIDENINGS);
    report_add_audit_entries(report, REPORT_TOPIC_ACCESS);
}

/* The audit log shows the earlier accesses that are closed, and the policy state has the others. */
static void summarize_emergencies(struct report *report)
{
    const struct report_entries *found = &report->found[REPORT_TOPIC_EMERGENCIES];
    const Strongroom__V1__PolicyState *state = report->policy_state;
    json_t *earlier = report->history.earlier_emergencies;
    for (size_t i = 0; state != NULL && i < state->n_emergencies; i++) {
        const Strongroom__V1__EmergencyAccess *emergency = state->emergencies[i];
        if (emergency->opened_ms < report->query.since_ms &&
            emergency->until_ms >= report->query.since_ms) {
            SR_AUTO(sr_buf_close) struct sr_buf name = {0};
            report_add_name(earlier,
                            report_name_emergency(sr_bytes_of(emergency->administrator),
                                                  sr_bytes_from(emergency->subject), &name));
        }
    }
    bool has_earlier = json_object_size(earlier) > 0;
    if (has_earlier) {
        report_conclude(report, "Opened before the period, and still open in it: %s.",
                        report_names(report, earlier));
        report_note(report,
                    "For the reasons of the earlier accesses, begin the period a day earlier.");
    }
    report_summarize_entries(report, REPORT_TOPIC_EMERGENCIES, has_earlier ? "other use" : "use");
    if (found->effective_count > 0) {
        report_conclude(report, "Subjects: %s.", report_names(report, found->subjects));
    }
}

void report_emergencies(struct report *report)
{
    if (report_check_audit_coverage(report)) {
        report_prove(report, "The verified audit log was searched. Emergency access cannot be "
                             "opened without an entry in it.");
        summarize_emergencies(report);
    }
    report_add_audit_entries(report, REPORT_TOPIC_EMERGENCIES);
    if (!report_check_request(report, &report->policy_err)) {
        return;
    }
    if (report->policy.auth.emergency_max_duration_ms == 0) {
        report_conclude(report, "The policy disables emergency access.");
    }
    for (size_t i = 0; i < report->policy_state->n_emergencies; i++) {
        const Strongroom__V1__EmergencyAccess *emergency = report->policy_state->emergencies[i];
        if (emergency->is_open) {
            report_event(report, "%s can read %.*s without a grant until %s.",
                         emergency->administrator, (int)emergency->subject.len,
                         (const char *)emergency->subject.data,
                         report_date(report, emergency->until_ms));
        }
    }
}
