/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists who may do what, from one response of Policy/DescribeAccess. Unlike etcd's calls for users
 * and roles, that is one consistent state, and the role audit may read it. The rules of issuers
 * come from the policy.
 *
 * The tables grow with the product of users and permissions, which could exhaust the memory of a
 * node. So they are measured while they are built, and the caller learns if rows are missing.
 */
#include <string.h>

#include "node/report/access_rows.h"
#include "node/report/report.h"
#include "proto/access_change.h"
#include "storage/state/auth/key_ranges.h"

bool access_is_revoked(const Strongroom__V1__DescribeAccessResponse *access, const char *name)
{
    return sr_policy_lists(access->revoked_identities, access->n_revoked_identities, name);
}

/* A built-in role need not exist, and then has no permissions. */
static const Strongroom__Role *find_role(const Strongroom__AuthState *state, const char *name)
{
    static const Strongroom__Role empty = STRONGROOM__ROLE__INIT;
    for (size_t i = 0; i < state->n_roles; i++) {
        if (strcmp(state->roles[i]->name, name) == 0) {
            return state->roles[i];
        }
    }
    return &empty;
}

/* Whether @holder has the access @type, which is READ or WRITE, to any of @keys. */
static bool has_grant(const Strongroom__AuthState *state, const struct sr_holder *holder,
                      const struct sr_key_ranges *keys, Authpb__Permission__Type type)
{
    for (size_t i = 0; i < holder->role_count; i++) {
        const Strongroom__Role *role = find_role(state, holder->roles[i]);
        for (size_t k = 0; k < role->n_permissions; k++) {
            const Authpb__Permission *permission = role->permissions[k];
            struct sr_key_range range = sr_key_range_of(sr_bytes_from(permission->key),
                                                        sr_bytes_from(permission->range_end), NULL);
            if ((permission->permtype == type ||
                 permission->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) &&
                sr_key_ranges_overlap(keys, &range)) {
                return true;
            }
        }
        for (size_t k = 0; k < role->n_rules; k++) {
            if (sr_rule_kind_permits(role->rules[k]->kind, type) &&
                sr_key_ranges_overlap_rule(keys, role->rules[k])) {
                return true;
            }
        }
    }
    return false;
}

static json_t *list_holders(const Strongroom__V1__DescribeAccessResponse *access,
                            const struct sr_holders *holders, struct sr_bytes prefix,
                            Authpb__Permission__Type type)
{
    static const uint8_t first_key[] = {0};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_append_prefix_end(prefix, &end);
    /* No key is empty, so the range of the empty prefix starts at a zero byte. */
    struct sr_key_range range =
        sr_key_range_of(prefix.size > 0 ? prefix : (struct sr_bytes){first_key, sizeof(first_key)},
                        sr_buf_bytes(&end), NULL);
    const Strongroom__AuthState *state = access->state;
    json_t *names = json_array();
    for (size_t i = 0; i < holders->count; i++) {
        const struct sr_holder *holder = &holders->list[i];
        if (access_is_revoked(access, holder->identity)) {
            continue;
        }
        /* An etcd snapshot has all keys, and needs no permission. */
        bool exports =
            type == AUTHPB__PERMISSION__TYPE__READ && sr_holder_has_role(holder, SR_ROLE_EXPORT);
        /* Any overlap counts, so the list has all who can access even one key of the prefix. */
        if (exports || has_grant(state, holder, &(struct sr_key_ranges){&range, 1}, type)) {
            json_array_append_new(names, report_json_text(holder->name));
        }
    }
    return names;
}

/* Adds the sizes of the @rows from *@measured on to *@bytes. Removes the rows beyond @bytes_max,
 * and then returns false. */
static bool trim_rows(json_t *rows, size_t bytes_max, size_t *measured, size_t *bytes)
{
    for (; *measured < json_array_size(rows); ++*measured) {
        *bytes += report_row_bytes(rows, *measured);
        if (*bytes > bytes_max) {
            break;
        }
    }
    while (json_array_size(rows) > *measured) {
        json_array_remove(rows, json_array_size(rows) - 1);
    }
    return *bytes <= bytes_max;
}

bool access_add_protected_rows(const Strongroom__V1__DescribeAccessResponse *access,
                               const struct sr_holders *holders, size_t bytes_max, json_t *rows)
{
    size_t bytes = 0;
    size_t measured = 0;
    for (size_t i = 0; i < access->n_protected_prefixes; i++) {
        struct sr_bytes prefix = sr_bytes_from(access->protected_prefixes[i]);
        report_add_row(
            rows, "{so so so}", "prefix", report_json_bytes(prefix.data, prefix.size), "readers",
            list_holders(access, holders, prefix, AUTHPB__PERMISSION__TYPE__READ), "writers",
            list_holders(access, holders, prefix, AUTHPB__PERMISSION__TYPE__WRITE));
        if (bytes_max > 0 && !trim_rows(rows, bytes_max, &measured, &bytes)) {
            return false;
        }
    }
    return true;
}

static void add_permission(json_t *rows, const char *user, const char *role,
                           struct sr_shown_grant grant)
{
    if (strcmp(grant.kind, "from-key") == 0 && grant.key.size == 1 && grant.key.data[0] == 0) {
        report_add_row(rows, "{so so ss ss}", "user", report_json_text(user), "role",
                       report_json_text(role), "access", grant.access, "range", "all");
        return;
    }
    report_add_row(rows, "{so so ss ss so so}", "user", report_json_text(user), "role",
                   report_json_text(role), "access", grant.access, "range", grant.kind, "key",
                   report_json_bytes(grant.key.data, grant.key.size), "end",
                   grant.end.size > 0 ? report_json_bytes(grant.end.data, grant.end.size)
                                      : json_null());
}

static void add_role(const Strongroom__V1__DescribeAccessResponse *access, json_t *rows,
                     const char *user, const char *name)
{
    /* This access is built in, and the role has no permission that shows it. */
    if (strcmp(name, SR_ROOT) == 0) {
        report_add_row(rows, "{so ss ss ss}", "user", report_json_text(user), "role", name,
                       "access", "readwrite", "range",
                       access->n_protected_prefixes > 0 ? "all but the protected keys" : "all");
    }
    const Strongroom__Role *role = find_role(access->state, name);
    for (size_t i = 0; i < role->n_permissions; i++) {
        add_permission(rows, user, name, sr_permission_shown(role->permissions[i]));
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        add_permission(rows, user, name, sr_rule_shown(role->rules[i]));
    }
}

bool access_add_permission_rows(const Strongroom__V1__DescribeAccessResponse *access,
                                const struct sr_holders *holders, size_t bytes_max, json_t *rows)
{
    size_t bytes = 0;
    size_t measured = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const struct sr_holder *holder = &holders->list[i];
        for (size_t k = 0; k < holder->role_count; k++) {
            add_role(access, rows, holder->name, holder->roles[k]);
            if (bytes_max > 0 && !trim_rows(rows, bytes_max, &measured, &bytes)) {
                return false;
            }
        }
    }
    return true;
}

/* Returns the methods without their packages, as "Policy/Apply". */
static json_t *list_methods(const Strongroom__V1__Privilege *privilege)
{
    json_t *methods = json_array();
    for (size_t i = 0; i < privilege->n_methods; i++) {
        const char *dot = strrchr(privilege->methods[i], '.');
        report_add_unique(methods, report_json_text(dot != NULL ? dot + 1 : privilege->methods[i]));
    }
    return methods;
}

void access_add_privilege_rows(const Strongroom__V1__DescribeAccessResponse *access, json_t *rows)
{
    for (size_t i = 0; i < access->n_privileges; i++) {
        const Strongroom__V1__Privilege *privilege = access->privileges[i];
        if (privilege->n_identities > 0) {
            report_add_unique(
                rows,
                json_pack("{so so so}", "source", report_json_text(privilege->source), "identities",
                          report_json_texts(privilege->identities, privilege->n_identities),
                          "methods", list_methods(privilege)));
        }
    }
}

/* The response has this privilege exactly if there are issuers. */
static bool has_issuers(const Strongroom__V1__DescribeAccessResponse *access)
{
    for (size_t i = 0; i < access->n_privileges; i++) {
        if (strcmp(access->privileges[i]->source, "auth.issuers") == 0) {
            return true;
        }
    }
    return false;
}

int access_describe(struct report_source *source, size_t bytes_max, struct access_description *ret,
                    struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = report_fetch_access(source, err);
    const Strongroom__V1__PolicyState *state = NULL;
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    if (access == NULL) {
        return err->status;
    }
    if (has_issuers(access)) {
        SR_TRY(report_fetch_policy(source, &state, &policy, err));
    }
    SR_AUTO(sr_holders_close) struct sr_holders holders = sr_holders_of(access->state, &policy);
    *ret = (struct access_description){.tables = json_object(),
                                       .is_enabled = access->state->enabled,
                                       .emergencies = access->emergencies,
                                       .emergency_count = access->n_emergencies};
    ret->is_truncated = !access_add_protected_rows(access, &holders, bytes_max,
                                                   sr_json_set_array(ret->tables, "protected"));
    ret->is_truncated |= !access_add_permission_rows(access, &holders, bytes_max,
                                                     sr_json_set_array(ret->tables, "permissions"));
    access_add_privilege_rows(access, sr_json_set_array(ret->tables, "privileges"));
    return SR_OK;
}
