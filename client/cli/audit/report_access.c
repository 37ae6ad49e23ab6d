/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on permissions and on TLS.
 */
#include <string.h>

#include "client/cli/audit/report.h"
#include "client/cli/auth/auth.h"
#include "proto/encryption.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/policy.pb-c.h"

/* A certificate that expires sooner needs attention. */
#define CERTIFICATE_DAYS_MIN 14

/* ---- Users ---- */

static void add_permission(json_t *rows, const char *user, const char *role,
                           const Authpb__Permission *permission, const char *access)
{
    const char *range = auth_kind_of_range(permission);
    report_add_row(rows, "{so so ss ss so so}", "user", report_json_text(user), "role",
                   report_json_text(role), "access", access, "range", range, "key",
                   report_json_bytes(permission->key.data, permission->key.len), "end",
                   strcmp(range, "end") == 0
                       ? report_json_bytes(permission->range_end.data, permission->range_end.len)
                       : json_null());
}

/* Roles that give access by their name alone. */
static const struct {
    const char *name;
    const char *access;
} named_roles[] = {{"root", "readwrite"},
                   {"export", "snapshot, as an administrator"},
                   {"audit", "key names in the audit log"}};

static void add_role(struct report *report, json_t *rows, const char *user, char *role)
{
    for (size_t i = 0; i < sizeof(named_roles) / sizeof(named_roles[0]); i++) {
        if (strcmp(role, named_roles[i].name) == 0) {
            report_add_row(rows, "{so ss ss ss}", "user", report_json_text(user), "role", role,
                           "access", named_roles[i].access, "range", "all");
        }
    }
    if (strcmp(role, "root") == 0) {
        return;
    }
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = role;
    const Etcdserverpb__AuthRoleGetResponse *response =
        report_call(report, AUTH_SERVICE "RoleGet", &request.base,
                    &etcdserverpb__auth_role_get_response__descriptor);
    for (size_t i = 0; response != NULL && i < response->n_perm; i++) {
        add_permission(rows, user, role, response->perm[i], auth_access_name(response->perm[i]));
    }
    Strongroom__V1__RoleRulesRequest rules_request = STRONGROOM__V1__ROLE_RULES_REQUEST__INIT;
    rules_request.role = role;
    const Strongroom__V1__RoleRulesResponse *rules =
        report_call(report, "/strongroom.v1.Auth/RoleRules", &rules_request.base,
                    &strongroom__v1__role_rules_response__descriptor);
    for (size_t i = 0; rules != NULL && i < rules->n_rules; i++) {
        const Strongroom__V1__Rule *rule = rules->rules[i];
        add_permission(rows, user, role,
                       &(Authpb__Permission){.key = rule->key, .range_end = rule->range_end},
                       auth_rule_name(rule));
    }
}

/* Returns false if the call failed. */
static bool add_user(struct report *report, json_t *rows, char *user)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = user;
    const Etcdserverpb__AuthUserGetResponse *response =
        report_call(report, AUTH_SERVICE "UserGet", &request.base,
                    &etcdserverpb__auth_user_get_response__descriptor);
    for (size_t i = 0; response != NULL && i < response->n_roles; i++) {
        add_role(report, rows, user, response->roles[i]);
    }
    return response != NULL;
}

static void list_users(struct report *report)
{
    const Etcdserverpb__AuthStatusResponse *status = report_call(
        report, AUTH_SERVICE "AuthStatus", NULL, &etcdserverpb__auth_status_response__descriptor);
    if (status != NULL && !status->enabled) {
        report_add_finding(
            report, REPORT_ATTENTION,
            "Authentication is disabled: every client certificate may read and write everything.");
        return;
    }
    const Etcdserverpb__AuthUserListResponse *users =
        status == NULL ? NULL
                       : report_call(report, AUTH_SERVICE "UserList", NULL,
                                     &etcdserverpb__auth_user_list_response__descriptor);
    if (users == NULL) {
        return;
    }
    report_add_finding(report, REPORT_OK,
                       "Authentication is enabled. A certificate with a user's name authenticates "
                       "as that user, so the holder of the CA key can act as any user.");
    json_t *rows =
        report_add_table(report, "Permissions",
                         "for u in $(strongroom user list); do echo $u; for r in $(strongroom user "
                         "get $u); do [ $r = root ] || strongroom role get $r; done; done");
    for (size_t i = 0; i < users->n_users && add_user(report, rows, users->users[i]); i++) {
    }
}

/* ---- Access without a permission ---- */

/* Adds a row, unless another member has added the same. */
static void add_path(json_t *rows, const char *who, const char *name, const char *how)
{
    json_t *row = json_pack("{ss so ss}", "who", who, "name", report_json_text(name), "can", how);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (json_equal(json_array_get(rows, i), row)) {
            json_decref(row);
            return;
        }
    }
    json_array_append_new(rows, row);
}

static void add_certificate_paths(json_t *rows, const Strongroom__V1__TlsStatusResponse *status)
{
    static const char administers[] =
        "read key names in the audit log, and add a member, which receives all records";
    for (size_t i = 0; i < status->n_administrators; i++) {
        add_path(rows, "administrator", status->administrators[i], administers);
    }
    if (status->n_administrators == 0) {
        add_path(rows, "administrator", "each user with the role root", administers);
    }
    for (size_t i = 0; i < status->n_ports; i++) {
        const Strongroom__V1__TlsPort *port = status->ports[i];
        for (size_t k = 0; strcmp(port->name, "admin") != 0 && k < port->n_cas; k++) {
            add_path(rows, "holder of the CA key", port->cas[k]->subject,
                     strcmp(port->name, "peer") == 0
                         ? "act as a member, and receive all records unaudited"
                         : "act as any user or administrator");
        }
    }
}

static void list_other_paths(struct report *report)
{
    json_t *rows = report_add_table(report, "Access without a permission",
                                    "strongroom member list; strongroom key list");
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Strongroom__V1__TlsStatusResponse *tls =
            report_call_member(report, i, "/strongroom.v1.Node/TlsStatus",
                               &strongroom__v1__tls_status_response__descriptor);
        const Strongroom__V1__KeyListResponse *keys =
            tls == NULL ? NULL
                        : report_call_member(report, i, "/strongroom.v1.Encryption/List",
                                             &strongroom__v1__key_list_response__descriptor);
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
}

/* Reports whether one administrator can weaken the policy or destroy a key unnoticed, or is about
 * to. */
static void check_grace_period(struct report *report)
{
    const Strongroom__V1__PolicyGetResponse *response =
        report_call(report, "/strongroom.v1.Policy/Get", NULL,
                    &strongroom__v1__policy_get_response__descriptor);
    if (response == NULL || response->state == NULL) {
        return;
    }
    const Strongroom__V1__PolicyState *state = response->state;
    for (size_t i = 0; i < state->n_settings; i++) {
        if (strcmp(state->settings[i]->path, "erasure.grace_period") == 0 &&
            strcmp(state->settings[i]->value, "0") == 0) {
            report_add_finding(report, REPORT_ATTENTION,
                               "The grace period is 0: one administrator can weaken the policy, or "
                               "destroy a key, at once.");
        }
    }
    if (state->n_pending > 0) {
        report_add_finding(report, REPORT_ATTENTION,
                           "Pending actions that weaken the policy or delete another cluster's "
                           "data: %zu. See `strongroom pending list`.",
                           state->n_pending);
    }
}

void report_permissions(struct report *report)
{
    list_users(report);
    list_other_paths(report);
    check_grace_period(report);
    (void)report_check_gap(report, AUDIT_GAP_UNAUTHENTICATED, REPORT_ATTENTION);
    report_check_audit_coverage(report);
    report_add_audit_entries(report, REPORT_TOPIC_ACCESS);
}

/* ---- TLS ---- */

struct tls_tables {
    json_t *ports;
    json_t *certificates;
    json_t *lists;
};

/* Adds one row per certificate, even if several ports and members use it. */
static void add_certificate(struct report *report, json_t *rows, const char *use,
                            const Strongroom__V1__TlsCertificate *certificate)
{
    uint64_t expires_ms = (uint64_t)certificate->not_after * 1000;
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
    uint64_t quarter_ms = (uint64_t)(certificate->not_after - certificate->not_before) * 250;
    if (expires_ms < report->now_ms + CERTIFICATE_DAYS_MIN * REPORT_DAY_MS &&
        expires_ms < report->now_ms + quarter_ms) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The certificate %s has less than %d days left.", certificate->subject,
                           CERTIFICATE_DAYS_MIN);
    }
}

static void add_port(struct report *report, const struct tls_tables *tables, const char *member,
                     const Strongroom__V1__TlsPort *port)
{
    char name[OUTPUT_CELL_BYTES];
    char trust[sizeof(name) + sizeof("CA of ")];
    (void)snprintf(name, sizeof(name), "%s %s", member, port->name);
    (void)snprintf(trust, sizeof(trust), "CA of %s", name);
    report_add_row(tables->ports, "{so so so so}", "port", report_json_text(name), "address",
                   report_json_text(port->listen), "versions",
                   port->n_versions > 0 ? report_json_texts(port->versions, port->n_versions)
                                        : json_pack("[s]", "no TLS"),
                   "suites", report_json_texts(port->suites, port->n_suites));
    if (port->client_certificate_optional) {
        report_add_finding(
            report, REPORT_ATTENTION,
            "%s accepts clients with a password and no certificate. Restrict which hosts "
            "can reach its client port.",
            member);
    }
    if (port->unreplicated > 0) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The cluster has not recorded all revocations of %s, so other members "
                           "may accept those certificates.",
                           name);
    }
    for (size_t i = 0; i < port->n_chain; i++) {
        add_certificate(report, tables->certificates, name, port->chain[i]);
    }
    for (size_t i = 0; i < port->n_cas; i++) {
        add_certificate(report, tables->certificates, trust, port->cas[i]);
    }
    for (size_t i = 0; i < port->n_revocation_lists; i++) {
        const Strongroom__V1__TlsRevocationList *list = port->revocation_lists[i];
        uint64_t expires_ms = (uint64_t)list->next_update * 1000;
        report_add_row(tables->lists, "{so so sI so}", "port", report_json_text(name), "issuer",
                       report_json_text(list->issuer), "revoked", (json_int_t)list->revoked,
                       "expires", report_json_time(expires_ms));
        if (expires_ms != 0 && expires_ms < report->now_ms) {
            report_add_finding(report, REPORT_ATTENTION, "A revocation list of %s has expired.",
                               name);
        }
    }
}

void report_tls(struct report *report)
{
    struct tls_tables tables;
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
            report_call_member(report, i, "/strongroom.v1.Node/TlsStatus",
                               &strongroom__v1__tls_status_response__descriptor);
        for (size_t k = 0; status != NULL && k < status->n_ports; k++) {
            add_port(report, &tables, member_name(report->members->members[i]), status->ports[k]);
        }
    }
}
