/* SPDX-License-Identifier: Apache-2.0
 *
 * Grades the controls that lie outside the cluster, such as a key service (decision 0404). The
 * cluster has no evidence about them, so two people can attest them in the policy. The policy does
 * not show how it came about, so the attesters are those whom the audit log names for the last
 * change of the attestation.
 *
 * An attestation replaces only the absence of evidence. No caller offers one for a fault that the
 * cluster has observed, such as a master key on the disk of its data.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "node/report/report.h"

/* A statement that need never be renewed would outlive the people who made it. */
#define ATTESTATION_DAYS_MAX REPORT_HISTORY_DAYS
#define TEXT_BYTES_MAX       2048

static const char *const control_names[SR_ATTESTED_COUNT] = {
    [SR_ATTESTED_MASTER_KEYS] = "master_keys",
    [SR_ATTESTED_PROVIDER_ACCOUNTS] = "provider_accounts",
    [SR_ATTESTED_CLIENT_NETWORK] = "client_network",
    [SR_ATTESTED_BACKUP_REGION] = "backup_region"};

/* Whether @event has a difference within the attestation of @control. */
static bool changes(const struct sr_audit_event *event, enum sr_attested_control control)
{
    SR_AUTO(sr_audit_values_close) struct sr_audit_values values = sr_audit_values_of(event);
    struct sr_audit_difference difference;
    char path[64];
    (void)snprintf(path, sizeof(path), "attestations.%s.", control_names[control]);
    while (sr_audit_next_difference(&values, &difference)) {
        if (difference.weakens && sr_audit_difference_is_in(&difference, path)) {
            return true;
        }
    }
    return false;
}

void report_follow_attestations(struct report *report, const struct sr_audit_event *event)
{
    /* A takeover can bring a policy whose entries are lost, and it runs on other machines. */
    bool is_takeover = sr_audit_event_is_takeover(event);
    /* Nor does the log have the changes of a time in which it was disabled. */
    bool ends_gap =
        event->type == SR_AUDIT_EVENT_AUDIT_POLICY && !event->is_denial && !event->was_enabled;
    for (enum sr_attested_control control = 0; control < SR_ATTESTED_COUNT; control++) {
        json_t *names = report->history.attesters[control];
        if (is_takeover || ends_gap) {
            json_object_clear(names);
        } else if (sr_audit_event_sets_policy(event) && changes(event, control)) {
            /* Those who made an earlier version have not attested this one. */
            json_object_clear(names);
            report_add_actors(event, names);
        }
    }
}

/* Returns why @attestation, which @attesters have made, does not count, or NULL. */
static const char *find_defect(const struct report *report,
                               const struct sr_attestation *attestation, json_t *attesters)
{
    uint64_t until_ms = 0;
    sr_check(sr_rfc3339_parse_bound(attestation->until, true, &until_ms)); /* the policy is valid */
    if (until_ms < report->now_ms) {
        return "it has expired";
    }
    if (until_ms > report->now_ms + ATTESTATION_DAYS_MAX * REPORT_DAY_MS) {
        return "its date is more than 400 days ahead";
    }
    /* After a failed read, the names may be those of an earlier version of the attestation. */
    if (report->log_err.status != SR_OK || report_count_people(attesters) < 2) {
        return "the audit log does not show that two people have made it in this cluster, so "
               "renew it";
    }
    return NULL;
}

enum report_result report_outside_control(struct report *report, enum sr_attested_control control,
                                          enum report_result otherwise, const char *remedy,
                                          const char *format, ...)
{
    const struct sr_policy_attestations *all = report->policy.attestations;
    const struct sr_attestation *attestation = all != NULL ? all->of[control] : NULL;
    json_t *attesters = report->history.attesters[control];
    const char *defect = attestation != NULL ? find_defect(report, attestation, attesters) : NULL;
    char text[TEXT_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (attestation == NULL) {
        report_add_finding(report, otherwise, remedy, "%s", text);
        return otherwise;
    }
    if (defect != NULL) {
        report_add_finding(report, otherwise, remedy, "%s attestations.%s does not count: %s.",
                           text, control_names[control], defect);
        return otherwise;
    }
    report_add_finding(report, REPORT_ATTESTED, NULL, "%s Attested by %s, until %s: %s", text,
                       report_names(report, attesters), attestation->until, attestation->statement);
    return REPORT_ATTESTED;
}
