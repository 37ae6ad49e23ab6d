/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on privileged identities, and on the providers that can create them.
 *
 * The nodes derive the privileges from their method tables (Policy/DescribeAccess), so this file
 * names no method. Every member is queried, because cluster.failover_operators is in each node's
 * own file. The holders of keys and machines need no method, and have a table of their own.
 */
#include <string.h>

#include "node/report/access_rows.h"
#include "node/report/report.h"
#include "proto/node.pb-c.h"
#include "storage/state/policy/issuer_keys.h"

/* Adds a row, unless another member has added the same. */
static void add_path(json_t *rows, const char *who, const char *name, const char *how)
{
    report_add_unique(
        rows, json_pack("{ss so ss}", "who", who, "name", report_json_text(name), "can", how));
}

static void add_certificate_paths(json_t *rows, const Strongroom__V1__TlsStatusResponse *status)
{
    for (size_t i = 0; i < status->n_ports; i++) {
        const Strongroom__V1__TlsPort *port = status->ports[i];
        for (size_t k = 0; strcmp(port->name, "admin") != 0 && k < port->n_cas; k++) {
            add_path(rows, "holder of the CA key", port->cas[k]->subject,
                     strcmp(port->name, "peer") == 0
                         ? "act as a member, and receive all records unaudited"
                         : "act as any identity that cluster.public_keys does not bind");
            if (strcmp(port->name, "peer") == 0) {
                add_path(rows, "administrator with a node's certificate and key",
                         port->cas[k]->subject,
                         "add a member, which receives all records; a removed member's certificate "
                         "serves until it is revoked or expires");
            }
        }
    }
}

static void list_other_paths(struct report *report)
{
    json_t *rows = report_add_table(report, "Access without a permission",
                                    "strongroom member list; strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__TlsStatusResponse *tls =
            report_call_member(report, i, SR_METHOD_NODE_TLS_STATUS, NULL);
        /* A member that has just failed would only get a second finding. */
        const Strongroom__V1__KeyListResponse *keys =
            tls == NULL ? NULL : report_list_keys(report, i, false);
        if (tls != NULL) {
            add_certificate_paths(rows, tls);
        }
        for (size_t k = 0; keys != NULL && k < keys->n_keys; k++) {
            const Strongroom__V1__Key *key = keys->keys[k];
            if (strcmp(key->kind, "recovery") == 0) {
                add_path(rows, "holder of the recovery key", key->fingerprint,
                         "read all backups unaudited; previous keys read those of their time");
            } else if (strcmp(key->state, "retired") == 0) {
                add_path(rows, "holder of the retired backup secret", key->fingerprint,
                         "read the backups of its time unaudited, as removed members can");
            }
        }
        add_path(rows, "root on the member, or holder of its disk and master key",
                 member_name(report->members->members[i]),
                 "read all records and backups unaudited");
    }
    for (unsigned i = 0; i < report->policy.auth.issuers_count; i++) {
        add_path(rows, "operator of the issuer, or holder of its signing key",
                 report->policy.auth.issuers[i].name,
                 "act as any of its accounts and end users, with all that its rules give");
    }
}

/* The call has its own source: a member that only lags can still serve the other sections. */
static void add_privileges_at(struct report *report, json_t *rows, const Member *member)
{
    SR_AUTO_PTR(report_source_close)
    struct report_source *node = report_open_member(report, member);
    struct sr_err err = {0};
    const Strongroom__V1__DescribeAccessResponse *access =
        member->up && node != NULL ? report_fetch_access(node, &err) : NULL;
    if (access == NULL) {
        report_not_verifiable(report, REMEDY_START_MEMBER,
                              "The failover operators of %s are unknown: %s", member_name(member),
                              err.status != SR_OK ? err.text : "it is down.");
        return;
    }
    access_add_privilege_rows(access, rows);
}

static void summarize_privileges(struct report *report, json_t *rows)
{
    size_t i = 0;
    json_t *row = NULL;
    json_array_foreach (rows, i, row) {
        json_t *names = report_new_names(report);
        const json_t *identities = json_object_get(row, "identities");
        for (size_t k = 0; k < json_array_size(identities); k++) {
            report_add_name(names, sr_bytes_of(json_string_value(json_array_get(identities, k))));
        }
        report_conclude(report, "Through %s: %s.",
                        json_string_value(json_object_get(row, "source")),
                        report_names(report, names));
    }
}

static void summarize_revoked(struct report *report)
{
    json_t *names = report_new_names(report);
    for (size_t i = 0; i < report->access->n_revoked_identities; i++) {
        report_add_name(names, sr_bytes_of(report->access->revoked_identities[i]));
    }
    if (json_object_size(names) > 0) {
        report_conclude(report, "Revoked, and so without any: %s.", report_names(report, names));
    }
}

static void check_two_person_rule(struct report *report)
{
    const struct sr_policy *policy = &report->policy;
    const Strongroom__V1__DescribeAccessResponse *access = report->access;
    json_t *unbound = report_new_names(report);
    unsigned active_count = 0;
    for (unsigned i = 0; i < policy->cluster.administrators_count; i++) {
        const char *name = policy->cluster.administrators[i];
        /* The policy can still list a revoked administrator, who cannot review anything. */
        if (access_is_revoked(access, name)) {
            continue;
        }
        active_count++;
        if (!sr_policy_lists(access->pinned_identities, access->n_pinned_identities, name)) {
            report_add_name(unbound, sr_bytes_of(name));
        }
    }
    if (active_count < 2 && policy->auth.issuers_count > 0) {
        report_not_met(report, "List two people in cluster.administrators.",
                       "The policy has fewer than two administrators with a certificate who are "
                       "not revoked, so a review depends on an identity provider.");
    } else if (active_count < 2) {
        report_not_met(report, "List two people in cluster.administrators.",
                       "The policy has fewer than two administrators who are not revoked, so no "
                       "second one can review an action.");
    }
    if (json_object_size(unbound) > 0) {
        report_not_met(report, "Bind each to its own key in cluster.public_keys.",
                       "The holder of the CA key can act as these administrators: %s.",
                       report_names(report, unbound));
    }
    if (policy->erasure.grace_period_ms == 0) {
        report_not_met(report, "Set erasure.grace_period in the policy.",
                       "The grace period is 0: one administrator can widen access, weaken the "
                       "policy, or destroy a key at once.");
        return;
    }
    /* The current policy is sound, but the report is also about its period. */
    if (report->history.lacked_grace_period) {
        report_not_met(report,
                       "Review the changes of that time, and report on the rest with --since.",
                       "The grace period was 0 within the period, so one administrator could act "
                       "alone.");
    }
    report_conclude(report,
                    "An action that weakens protection needs a second administrator, or root on a "
                    "voter, within %s.",
                    report_period(report, policy->erasure.grace_period_ms));
}

void report_privileges(struct report *report)
{
    if (!report_check_request(report, &report->access_err) ||
        !report_check_request(report, &report->policy_err)) {
        return;
    }
    if (!report->access->state->enabled && report->policy.cluster.administrators_count == 0) {
        report_conclude(report, "Every client with a certificate.");
    }
    json_t *rows = report_add_table(report, "Privileges", "strongroom access describe");
    access_add_privilege_rows(report->access, rows);
    for (size_t i = 0; i < report->members->n_members; i++) {
        add_privileges_at(report, rows, report->members->members[i]);
    }
    summarize_privileges(report, rows);
    summarize_revoked(report);
    report_prove(
        report,
        "The members have derived the privileges from the table that authorizes their calls.");
    check_two_person_rule(report);
    report_summarize_changes(report, REPORT_SETTING_REVIEW,
                             "The administrators, their keys, or the grace period");
    list_other_paths(report);
}

/* ---- Identity providers ----
 *
 * The cluster can show whom it trusts and for how long, but not which people a provider gives a
 * claim to. So this section is at best attested while an issuer has a rule. */

static json_t *list_required_claims(const struct sr_issuer *issuer)
{
    json_t *claims = json_array();
    for (unsigned i = 0; i < issuer->required_claims_count; i++) {
        const struct sr_claim_test *test = &issuer->required_claims[i];
        report_add_row(claims, "{so so}", "claim", report_json_text(test->claim), "value",
                       report_json_text(test->value));
    }
    return claims;
}

static void add_issuer(struct report *report, json_t *rows, const struct sr_issuer *issuer)
{
    const char *lifetime = report_period(report, issuer->max_token_lifetime_ms);
    const char *extension = report_period(report, issuer->outage_extension_ms);
    report_add_row(rows, "{so so so ss ss sb so so}", "name", report_json_text(issuer->name),
                   "issuer", report_json_text(issuer->issuer), "audience",
                   report_json_text(issuer->audience), "max_token_lifetime", lifetime,
                   "outage_extension", extension, "console", issuer->console != NULL,
                   "end_user_audiences",
                   report_json_texts(issuer->end_user_audiences, issuer->end_user_audiences_count),
                   "required_claims", list_required_claims(issuer));
    report_conclude(report, "%s, whose tokens last at most %s, and %s longer in an outage.",
                    issuer->name, lifetime, issuer->outage_extension_ms > 0 ? extension : "no");
    if (issuer->console != NULL) {
        report_conclude(report, "Its accounts that may read the audit log can sign in on the "
                                "console port without a client certificate.");
    }
    if (issuer->rules_count > 0) {
        (void)report_outside_control(
            report, SR_ATTESTED_PROVIDER_ACCOUNTS, REPORT_NOT_VERIFIABLE,
            "Review those accounts, and set attestations.provider_accounts in the policy.",
            "Only the provider of %s knows which accounts have the claims in its rules.",
            issuer->name);
    }
}

static void check_outage(struct report *report, const struct sr_issuer *issuer)
{
    const Strongroom__V1__IssuerKeys *keys = sr_issuer_keys_find(report->policy_state, issuer);
    if (keys == NULL || keys->outage_since_ms == 0) {
        return;
    }
    const char *since = report_date(report, keys->outage_since_ms);
    if (keys->error[0] == 0) {
        report_note(report, "%s responds again, but its outage of %s has not ended yet.",
                    issuer->name, since);
        return;
    }
    report_not_met(report, "Restore the leader's access to the provider; see `strongroom status`.",
                   "%s has had an outage since %s, so the cluster would not notice a withdrawn "
                   "key: %s",
                   issuer->name, since, keys->error);
}

void report_issuers(struct report *report)
{
    const struct sr_login_rules *auth = &report->policy.auth;
    if (!report_check_request(report, &report->policy_err)) {
        return;
    }
    json_t *rows = report_add_table(report, "Issuers", "strongroom policy show");
    for (unsigned i = 0; i < auth->issuers_count; i++) {
        add_issuer(report, rows, &auth->issuers[i]);
        check_outage(report, &auth->issuers[i]);
    }
    if (auth->issuers_count == 0) {
        report_conclude(report, "None now.");
    }
    report_summarize_changes(report, REPORT_SETTING_ISSUERS, "The issuers");
    if (report_check_audit_coverage(report)) {
        report_prove(report, "The verified audit log was searched for the issuers' changes of keys "
                             "and their outages.");
        report_conclude(report, "%s began in the period.",
                        report_count(report,
                                     report->found[REPORT_TOPIC_ISSUER_KEYS].effective_count,
                                     "outage"));
    }
    report_add_audit_entries(report, REPORT_TOPIC_ISSUER_KEYS);
}
