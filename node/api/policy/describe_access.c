/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes who may do what, for the compliance report and for the review of a pending action.
 *
 * A list that is kept by hand would omit the next privileged method or role. So each privilege is
 * derived from the flags in the method tables, which are also what authorizes a call.
 */
#include "node/api/policy/describe_access.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/api/auth/auth.h"
#include "node/config/config.h"
#include "storage/policy/holders.h"

/* The administrators by certificate and by token, the sealers and failover operators, the roles
 * root and export, the rule erase, and the delegated roles. */
#define PRIVILEGES_MAX (7 + API_DELEGATIONS)

void api_redact_hash(char *hash)
{
    if (hash[0] != 0) {
        hash[0] = '*';
        hash[1] = 0;
    }
}

void api_redact_index(struct sr_api *api, const struct sr_call *call,
                      Strongroom__V1__IndexStatus *index)
{
    Strongroom__Caller caller;
    (void)api_identify(api, call, &caller); /* an administrator without a user may read nothing */
    index->is_redacted = sr_access_withholds(api_access(api), &caller, index->keys);
    if (index->is_redacted) {
        index->records = index->skipped = 0;
        index->failure = STRONGROOM__V1__INDEX_STATUS__FAILURE__NONE;
        index->conflict_count = 0;
        index->n_conflicts = index->position.len = 0;
    }
}

/* ---- Privileges ---- */

struct privileges {
    const struct sr_api *api;
    struct sr_holders holders;
    size_t count;
    Strongroom__V1__Privilege *pointers[PRIVILEGES_MAX];
    struct privilege {
        Strongroom__V1__Privilege message;
        char source[64];
        bool is_for_tokens;
        struct sr_buf identities, methods; /* of borrowed strings */
    } list[PRIVILEGES_MAX];
};

static void privileges_close(struct privileges *privileges)
{
    for (size_t i = 0; i < privileges->count; i++) {
        sr_buf_close(&privileges->list[i].identities);
        sr_buf_close(&privileges->list[i].methods);
    }
    sr_holders_close(&privileges->holders);
}

static void add_text(struct sr_buf *list, const char *text)
{
    sr_buf_append(list, &text, sizeof(text));
}

static struct privilege *add_privilege(struct privileges *privileges, const char *kind,
                                       const char *name)
{
    sr_check(privileges->count < PRIVILEGES_MAX);
    struct privilege *privilege = &privileges->list[privileges->count++];
    (void)snprintf(privilege->source, sizeof(privilege->source), "%s%s", kind, name);
    return privilege;
}

/* Selects methods whose handlers check the caller themselves, so that no flag describes them. */
typedef bool method_filter(enum sr_method_id id);

static bool is_seal(enum sr_method_id id)
{
    return id == SR_METHOD_NODE_SEAL;
}

static bool is_export(enum sr_method_id id)
{
    return id == SR_METHOD_MAINTENANCE_SNAPSHOT;
}

static bool is_failover(enum sr_method_id id)
{
    return sr_method_same_service(id, SR_METHOD_FAILOVER_STATUS);
}

/* Adds the methods that have one of @flags, and those that @filter selects, unless it is NULL. */
static void add_methods(const struct privileges *privileges, struct privilege *privilege,
                        unsigned flags, method_filter *filter)
{
    for (const struct api_service *const *at = privileges->api->services; *at != NULL; at++) {
        for (const struct api_method *method = (*at)->methods; method->handle != NULL; method++) {
            /* Being an administrator is not sufficient for these. */
            bool needs_grant = (method->flags & READS_ALL_KEYS) != 0 || is_export(method->id);
            bool lacks_certificate =
                privilege->is_for_tokens && method->id == SR_METHOD_POLICY_OPEN_EMERGENCY_ACCESS;
            if (((method->flags & flags) != 0 && !needs_grant && !lacks_certificate) ||
                (filter != NULL && filter(method->id))) {
                add_text(&privilege->methods, sr_method(method->id)->path);
            }
        }
    }
}

static void add_setting(struct privileges *privileges, const char *setting, char *const *names,
                        size_t count, unsigned flags, method_filter *filter)
{
    struct privilege *privilege = add_privilege(privileges, "", setting);
    for (size_t i = 0; i < count; i++) {
        add_text(&privilege->identities, names[i]);
    }
    add_methods(privileges, privilege, flags, filter);
}

static void add_token_administrators(struct privileges *privileges)
{
    struct privilege *privilege = add_privilege(privileges, "", "auth.issuers");
    privilege->is_for_tokens = true;
    for (size_t i = 0; i < privileges->holders.count; i++) {
        const struct sr_holder *holder = &privileges->holders.list[i];
        if (holder->rule != NULL && holder->rule->administrator) {
            add_text(&privilege->identities, holder->name);
        }
    }
    add_methods(privileges, privilege, ADMIN_ONLY | ROOT, NULL);
}

static void add_role(struct privileges *privileges, const char *role, unsigned flags,
                     method_filter *filter)
{
    struct privilege *privilege = add_privilege(privileges, "role ", role);
    for (size_t i = 0; i < privileges->holders.count; i++) {
        if (sr_holder_has_role(&privileges->holders.list[i], role)) {
            add_text(&privilege->identities, privileges->holders.list[i].name);
        }
    }
    add_methods(privileges, privilege, flags, filter);
}

static bool has_erase_rule(const struct sr_access *access, const struct sr_holder *holder)
{
    for (size_t i = 0; i < holder->role_count; i++) {
        const Strongroom__Role *role = sr_access_role(access, holder->roles[i]);
        for (size_t k = 0; role != NULL && k < role->n_rules; k++) {
            if (role->rules[k]->kind == STRONGROOM__V1__RULE__KIND__ERASE) {
                return true;
            }
        }
    }
    return false;
}

static void add_erasers(struct privileges *privileges)
{
    struct privilege *privilege = add_privilege(privileges, "rule ", "erase");
    for (size_t i = 0; i < privileges->holders.count; i++) {
        if (has_erase_rule(api_access(privileges->api), &privileges->holders.list[i])) {
            add_text(&privilege->identities, privileges->holders.list[i].name);
        }
    }
    add_methods(privileges, privilege, ERASES, NULL);
}

static void list_privileges(struct privileges *privileges)
{
    const struct sr_policy *policy = api_policy(privileges->api);
    const struct sr_config *config = privileges->api->env->config;
    bool lists_administrators = policy->cluster.administrators_count > 0;
    add_setting(privileges, "cluster.administrators", policy->cluster.administrators,
                policy->cluster.administrators_count, ADMIN_ONLY | ROOT,
                policy->cluster.sealers_count == 0 ? is_seal : NULL);
    if (policy->auth.issuers_count > 0) {
        add_token_administrators(privileges);
    }
    add_setting(privileges, "cluster.sealers", policy->cluster.sealers,
                policy->cluster.sealers_count, 0, is_seal);
    if (config != NULL) {
        add_setting(privileges, "cluster.failover_operators", config->cluster.failover_operators,
                    config->cluster.failover_operators_count, 0, is_failover);
    }
    add_role(privileges, SR_ROOT, lists_administrators ? ROOT : ADMIN_ONLY | ROOT, NULL);
    add_role(privileges, SR_ROLE_EXPORT, 0, is_export);
    for (size_t i = 0; i < API_DELEGATIONS; i++) {
        add_role(privileges, api_delegations[i].role, api_delegations[i].flags, NULL);
    }
    add_erasers(privileges);
    for (size_t i = 0; i < privileges->count; i++) {
        struct privilege *privilege = &privileges->list[i];
        Strongroom__V1__Privilege *message = privileges->pointers[i] = &privilege->message;
        strongroom__v1__privilege__init(message);
        message->source = privilege->source;
        message->identities = (void *)privilege->identities.data;
        message->n_identities = privilege->identities.size / sizeof(char *);
        message->methods = (void *)privilege->methods.data;
        message->n_methods = privilege->methods.size / sizeof(char *);
    }
}

/* Adds the revoked names of @rules to @list, or the bound ones. Returns their number. */
static size_t list_identities(const struct sr_identity_rules *rules, bool wants_revoked,
                              struct sr_buf *list)
{
    const char *previous = "";
    for (size_t i = 0; i < rules->count; i++) {
        const struct sr_identity_rule *rule = &rules->list[i];
        if ((rule->revocation != SR_API_NONE) == wants_revoked &&
            strcmp(rule->name, previous) != 0) {
            add_text(list, rule->name);
            previous = rule->name;
        }
    }
    return list->size / sizeof(char *);
}

void api_describe_access(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    Strongroom__V1__DescribeAccessResponse response =
        STRONGROOM__V1__DESCRIBE_ACCESS_RESPONSE__INIT;
    SR_SHARED Strongroom__AuthState *users =
        sr_shared_copy(&sr_access_auth_state(api_access(api))->base);
    for (size_t i = 0; i < users->n_users; i++) {
        api_redact_hash(users->users[i]->hash);
    }
    response.state = users;

    const struct sr_protected_keys *keys = sr_access_protected_keys(api_access(api));
    ProtobufCBinaryData prefixes[SR_PROTECTED_PREFIXES_MAX];
    for (size_t i = 0; i < keys->prefix_count; i++) {
        prefixes[i] = sr_binary_from(keys->prefixes[i]);
    }
    response.protected_prefixes = prefixes;
    response.n_protected_prefixes = keys->prefix_count;

    SR_AUTO(privileges_close)
    struct privileges privileges = {.api = api, .holders = sr_holders_of(users, api_policy(api))};
    list_privileges(&privileges);
    response.privileges = privileges.pointers;
    response.n_privileges = privileges.count;

    SR_AUTO(sr_buf_close) struct sr_buf bound = {0};
    SR_AUTO(sr_buf_close) struct sr_buf revoked = {0};
    response.n_pinned_identities = list_identities(&api->policy.identities, false, &bound);
    response.pinned_identities = (void *)bound.data;
    response.n_revoked_identities = list_identities(&api->policy.identities, true, &revoked);
    response.revoked_identities = (void *)revoked.data;

    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(api->env->store);
    response.emergencies = state->emergencies;
    response.n_emergencies = state->n_emergencies;
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}
