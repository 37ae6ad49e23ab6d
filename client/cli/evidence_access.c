/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom evidence` says of who gets in: by certificate, and by role.
 */
#include <string.h>

#include "client/cli/auth.h"
#include "client/cli/evidence.h"
#include "proto/node.pb-c.h"

/* A certificate that ends sooner needs attention. */
#define CERTIFICATE_DAYS_MIN 14

/* ---- Users ---- */

static void add_permission(json_t *rows, const char *user, const char *role,
                           const Authpb__Permission *permission)
{
    const char *range = auth_kind_of_range(permission);
    evidence_row(rows, "{so so ss ss so so}", "user", evidence_text(user), "role",
                 evidence_text(role), "access", auth_access_name(permission), "range", range, "key",
                 evidence_bytes(permission->key.data, permission->key.len), "end",
                 strcmp(range, "end") == 0
                     ? evidence_bytes(permission->range_end.data, permission->range_end.len)
                     : json_null());
}

static void add_role(struct evidence *evidence, json_t *rows, const char *user, char *role)
{
    if (strcmp(role, "root") == 0) {
        evidence_row(rows, "{so ss ss ss}", "user", evidence_text(user), "role", role, "access",
                     "readwrite", "range", "all");
        return;
    }
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = role;
    const Etcdserverpb__AuthRoleGetResponse *response =
        evidence_ask(evidence, AUTH_SERVICE "RoleGet", &request.base,
                     &etcdserverpb__auth_role_get_response__descriptor);
    for (size_t i = 0; response != NULL && i < response->n_perm; i++) {
        add_permission(rows, user, role, response->perm[i]);
    }
}

/* False: the cluster did not tell. */
static bool add_user(struct evidence *evidence, json_t *rows, char *user)
{
    Etcdserverpb__AuthUserGetRequest request = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    request.name = user;
    const Etcdserverpb__AuthUserGetResponse *response =
        evidence_ask(evidence, AUTH_SERVICE "UserGet", &request.base,
                     &etcdserverpb__auth_user_get_response__descriptor);
    for (size_t i = 0; response != NULL && i < response->n_roles; i++) {
        add_role(evidence, rows, user, response->roles[i]);
    }
    return response != NULL;
}

void evidence_of_access(struct evidence *evidence)
{
    const Etcdserverpb__AuthStatusResponse *status = evidence_ask(
        evidence, AUTH_SERVICE "AuthStatus", NULL, &etcdserverpb__auth_status_response__descriptor);
    if (status != NULL && !status->enabled) {
        evidence_say(
            evidence, EVIDENCE_ATTENTION,
            "Authentication is off: every client certificate may read and write everything.");
        return;
    }
    const Etcdserverpb__AuthUserListResponse *users =
        status == NULL ? NULL
                       : evidence_ask(evidence, AUTH_SERVICE "UserList", NULL,
                                      &etcdserverpb__auth_user_list_response__descriptor);
    if (users == NULL) {
        return;
    }
    evidence_say(evidence, EVIDENCE_OK,
                 "Authentication is on. A certificate with a user's name is that user, so whoever "
                 "has the key of the CA can be anybody.");
    json_t *rows =
        evidence_table(evidence, "Permissions",
                       "for u in $(strongroom user list); do echo $u; for r in $(strongroom user "
                       "get $u); do [ $r = root ] || strongroom role get $r; done; done");
    for (size_t i = 0; i < users->n_users && add_user(evidence, rows, users->users[i]); i++) {
    }
}

/* ---- TLS ---- */

struct tls_tables {
    json_t *ports;
    json_t *certificates;
    json_t *lists;
};

/* The same certificate serves several ports and members. It gets one row. */
static void add_certificate(struct evidence *evidence, json_t *rows, const char *use,
                            const Strongroom__V1__TlsCertificate *certificate)
{
    uint64_t expires_ms = (uint64_t)certificate->not_after * 1000;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (strcmp(json_string_value(json_object_get(row, "sha256")), certificate->sha256) == 0) {
            json_array_append_new(json_object_get(row, "used"), evidence_text(use));
            return;
        }
    }
    evidence_row(rows, "{so so so s[o] so}", "subject", evidence_text(certificate->subject),
                 "issuer", evidence_text(certificate->issuer), "ends", evidence_time(expires_ms),
                 "used", evidence_text(use), "sha256", evidence_text(certificate->sha256));
    uint64_t quarter_ms = (uint64_t)(certificate->not_after - certificate->not_before) * 250;
    if (expires_ms < evidence->now_ms + CERTIFICATE_DAYS_MIN * EVIDENCE_DAY_MS &&
        expires_ms < evidence->now_ms + quarter_ms) {
        evidence_say(evidence, EVIDENCE_ATTENTION, "The certificate %s has less than %d days left.",
                     certificate->subject, CERTIFICATE_DAYS_MIN);
    }
}

static void add_port(struct evidence *evidence, const struct tls_tables *tables, const char *member,
                     const Strongroom__V1__TlsPort *port)
{
    char name[OUTPUT_CELL_BYTES];
    char trust[sizeof(name) + sizeof("CA of ")];
    (void)snprintf(name, sizeof(name), "%s %s", member, port->name);
    (void)snprintf(trust, sizeof(trust), "CA of %s", name);
    evidence_row(tables->ports, "{so so so so}", "port", evidence_text(name), "address",
                 evidence_text(port->listen), "versions",
                 port->n_versions > 0 ? evidence_texts(port->versions, port->n_versions)
                                      : json_pack("[s]", "no TLS"),
                 "suites", evidence_texts(port->suites, port->n_suites));
    if (port->client_certificate_optional) {
        evidence_say(evidence, EVIDENCE_ATTENTION,
                     "%s accepts clients with a password and no certificate. Restrict which hosts "
                     "can reach its client port.",
                     member);
    }
    for (size_t i = 0; i < port->n_chain; i++) {
        add_certificate(evidence, tables->certificates, name, port->chain[i]);
    }
    for (size_t i = 0; i < port->n_cas; i++) {
        add_certificate(evidence, tables->certificates, trust, port->cas[i]);
    }
    for (size_t i = 0; i < port->n_revocation_lists; i++) {
        const Strongroom__V1__TlsRevocationList *list = port->revocation_lists[i];
        uint64_t expires_ms = (uint64_t)list->next_update * 1000;
        evidence_row(tables->lists, "{so so sI so}", "port", evidence_text(name), "issuer",
                     evidence_text(list->issuer), "revoked", (json_int_t)list->revoked, "ends",
                     evidence_time(expires_ms));
        if (expires_ms != 0 && expires_ms < evidence->now_ms) {
            evidence_say(evidence, EVIDENCE_ATTENTION, "A revocation list of %s has expired.",
                         name);
        }
    }
}

void evidence_of_tls(struct evidence *evidence)
{
    struct tls_tables tables;
    tables.ports = evidence_table(
        evidence, "Ports",
        "openssl s_client -connect $ADDRESS -alpn h2,strongroom-peer,http/1.1 -brief </dev/null");
    tables.certificates = evidence_table(
        evidence, "Certificates",
        "openssl x509 -in $FILE -noout -subject -issuer -enddate -fingerprint -sha256");
    tables.lists =
        evidence_table(evidence, "Revocation lists", "openssl crl -in $FILE -noout -text");
    for (size_t i = 0; i < evidence->members->n_members; i++) {
        const Strongroom__V1__TlsStatusResponse *status =
            evidence_ask_member(evidence, i, "/strongroom.v1.Node/TlsStatus",
                                &strongroom__v1__tls_status_response__descriptor);
        for (size_t k = 0; status != NULL && k < status->n_ports; k++) {
            add_port(evidence, &tables, member_name(evidence->members->members[i]),
                     status->ports[k]);
        }
    }
}
