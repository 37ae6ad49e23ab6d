/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report section on TLS, from the settings and certificates that each member has loaded.
 *
 * The files on disk can differ from what a node uses, so each member is queried. Only a certificate
 * that is due for renewal counts as expiring.
 */
#include <string.h>

#include "node/report/report.h"
#include "proto/certificate/renewal.h"
#include "proto/node.pb-c.h"

/* A certificate that is due, and expires sooner, does not meet the requirement. */
#define CERTIFICATE_DAYS_MIN 14
#define PORT_NAME_BYTES      256

struct tls_tables {
    json_t *ports;
    json_t *certificates;
    json_t *lists;
    json_t *versions; /* a set of names */
    size_t plain_port_count;
    const Strongroom__V1__TlsCertificate *first_to_expire;
};

/* Adds one row per certificate, even if several ports and members use it. */
static void add_certificate(struct report *report, struct tls_tables *tables, const char *use,
                            const Strongroom__V1__TlsCertificate *certificate)
{
    uint64_t expires_ms = (uint64_t)certificate->not_after * 1000;
    json_t *rows = tables->certificates;
    if (tables->first_to_expire == NULL ||
        certificate->not_after < tables->first_to_expire->not_after) {
        tables->first_to_expire = certificate;
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (strcmp(json_string_value(json_object_get(row, "sha256")), certificate->sha256) == 0) {
            json_array_append_new(json_object_get(row, "used"), report_json_text(use));
            return;
        }
    }
    report_add_row(rows, "{so so so s[o] so}", "subject", report_json_text(certificate->subject),
                   "issuer", report_json_text(certificate->issuer), "expires",
                   report_json_time(expires_ms), "used", report_json_text(use), "sha256",
                   report_json_text(certificate->sha256));
    /* A certificate with a short life always has few days left, and that alone is no fault. */
    int64_t notice_s = sr_certificate_notice_s(certificate->not_after - certificate->not_before);
    if (expires_ms < report->now_ms + CERTIFICATE_DAYS_MIN * REPORT_DAY_MS &&
        expires_ms < report->now_ms + (uint64_t)notice_s * 1000) {
        report_not_met(report, "Renew it with `strongroom cert renew`.",
                       "The certificate %s has less than %d days left.", certificate->subject,
                       CERTIFICATE_DAYS_MIN);
    }
}

static void add_port(struct report *report, struct tls_tables *tables, const char *member,
                     const Strongroom__V1__TlsPort *port)
{
    char name[PORT_NAME_BYTES];
    char trust[sizeof(name) + sizeof("CA of ")];
    (void)snprintf(name, sizeof(name), "%s %s", member, port->name);
    (void)snprintf(trust, sizeof(trust), "CA of %s", name);
    report_add_row(tables->ports, "{so so so so}", "port", report_json_text(name), "address",
                   report_json_text(port->listen), "versions",
                   port->n_versions > 0 ? report_json_texts(port->versions, port->n_versions)
                                        : json_pack("[s]", "no TLS"),
                   "suites", report_json_texts(port->suites, port->n_suites));
    tables->plain_port_count += port->n_versions == 0;
    for (size_t i = 0; i < port->n_versions; i++) {
        report_add_name(tables->versions, sr_bytes_of(port->versions[i]));
    }
    if (port->client_certificate_optional) {
        (void)report_outside_control(
            report, SR_ATTESTED_CLIENT_NETWORK, REPORT_NOT_MET,
            "Set auth.client_certificates to required in the policy. Or restrict which hosts can "
            "reach the client port, and set attestations.client_network.",
            "%s accepts clients with a password and no certificate.", member);
    }
    if (port->unreplicated > 0) {
        report_not_met(report, "See that member's log for the cause.",
                       "The cluster has not recorded all revocations of %s, so other members "
                       "may accept those certificates.",
                       name);
    }
    for (size_t i = 0; i < port->n_chain; i++) {
        add_certificate(report, tables, name, port->chain[i]);
    }
    for (size_t i = 0; i < port->n_cas; i++) {
        add_certificate(report, tables, trust, port->cas[i]);
    }
    for (size_t i = 0; i < port->n_revocation_lists; i++) {
        const Strongroom__V1__TlsRevocationList *list = port->revocation_lists[i];
        uint64_t expires_ms = (uint64_t)list->next_update * 1000;
        report_add_row(tables->lists, "{so so sI so}", "port", report_json_text(name), "issuer",
                       report_json_text(list->issuer), "revoked", (json_int_t)list->revoked,
                       "expires", report_json_time(expires_ms));
        if (expires_ms != 0 && expires_ms < report->now_ms) {
            report_not_met(report, "Issue a new list (docs/operations/revoke.md).",
                           "A revocation list of %s has expired.", name);
        }
    }
}

void report_tls(struct report *report)
{
    struct tls_tables tables = {.versions = report_new_names(report)};
    tables.ports = report_add_table(
        report, "Ports",
        "openssl s_client -connect $ADDRESS -alpn h2,strongroom-peer,http/1.1 -brief </dev/null");
    tables.certificates = report_add_table(
        report, "Certificates",
        "openssl x509 -in $FILE -noout -subject -issuer -enddate -fingerprint -sha256");
    tables.lists =
        report_add_table(report, "Revocation lists", "openssl crl -in $FILE -noout -text");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__TlsStatusResponse *status =
            report_call_member(report, i, SR_METHOD_NODE_TLS_STATUS, NULL);
        for (size_t k = 0; status != NULL && k < status->n_ports; k++) {
            add_port(report, &tables, member_name(report->members->members[i]), status->ports[k]);
        }
    }
    if (tables.first_to_expire == NULL) {
        return;
    }
    report_conclude(
        report, "%s on %s. The first of %s expires on %s: %s.",
        report_names(report, tables.versions),
        report_count(report, json_array_size(tables.ports) - tables.plain_port_count, "port"),
        report_count(report, json_array_size(tables.certificates), "certificate"),
        report_date(report, (uint64_t)tables.first_to_expire->not_after * 1000),
        tables.first_to_expire->subject);
    report_prove(report,
                 "The members have listed the settings and certificates that they have loaded.");
}
