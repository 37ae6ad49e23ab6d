/* SPDX-License-Identifier: Apache-2.0
 *
 * Grades the controls that lie outside the cluster, such as a key service (decision 0404). The
 * cluster has no evidence about them, so two people can attest them in the policy.
 *
 * An attestation replaces only the absence of evidence. No caller offers one for a fault that the
 * cluster has observed, such as a master key on the disk of its data.
 */
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "node/report/report.h"

/* A statement that need never be renewed would outlive the people who made it. */
#define ATTESTATION_DAYS_MAX 400
#define TEXT_BYTES_MAX       2048

static const char *const control_names[SR_ATTESTED_COUNT] = {
    [SR_ATTESTED_MASTER_KEYS] = "master_keys",
    [SR_ATTESTED_PROVIDER_ACCOUNTS] = "provider_accounts",
    [SR_ATTESTED_CLIENT_NETWORK] = "client_network",
    [SR_ATTESTED_BACKUP_REGION] = "backup_region"};

/* Returns why @attestation does not count, or NULL. */
static const char *find_defect(const struct report *report,
                               const struct sr_attestation *attestation)
{
    const struct sr_policy *policy = &report->policy;
    uint64_t until_ms = 0;
    sr_check(sr_rfc3339_parse_bound(attestation->until, true, &until_ms)); /* the policy is valid */
    if (until_ms < report->now_ms) {
        return "it has expired";
    }
    if (until_ms > report->now_ms + ATTESTATION_DAYS_MAX * REPORT_DAY_MS) {
        return "its date is more than 400 days ahead";
    }
    if (policy->erasure.grace_period_ms == 0 || policy->cluster.administrators_count < 2) {
        return "one person can change this policy";
    }
    return NULL;
}

enum report_result report_outside_control(struct report *report, enum sr_attested_control control,
                                          enum report_result otherwise, const char *remedy,
                                          const char *format, ...)
{
    const struct sr_policy_attestations *all = report->policy.attestations;
    const struct sr_attestation *attestation = all != NULL ? all->of[control] : NULL;
    const char *defect = attestation != NULL ? find_defect(report, attestation) : NULL;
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
    json_t *names = report_new_names(report);
    for (unsigned i = 0; i < attestation->by_count; i++) {
        report_add_name(names, sr_bytes_of(attestation->by[i]));
    }
    report_add_finding(report, REPORT_ATTESTED, NULL,
                       "%s According to the policy, %s attest until %s: %s", text,
                       report_names(report, names), attestation->until, attestation->statement);
    return REPORT_ATTESTED;
}
