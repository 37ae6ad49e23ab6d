/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints a change of access together with its effect.
 *
 * "Grant a permission to the role care" looks harmless even if a thief has given that role to a
 * user whose password the thief has chosen. So each change that widens access is followed by the
 * rest of its chain: the users of the role, or the permissions of the role, and who has a password.
 * The rules of issuers hold roles as users do, and so are part of these chains.
 */
#include "cli/policy/access_changes.h"

#include <string.h>

#include "base/check.h"
#include "cli/auth/auth.h"
#include "proto/message.h"
#include "storage/policy/declarations.h"
#include "storage/policy/holders.h"
#include "storage/state/auth/protected_keys.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/auth/widening.h"
#include "storage/state/users/reconcile.h"
#include "storage/state/users/users_command.h"

const Strongroom__V1__DescribeAccessResponse *access_fetch(struct sr_remote *remote,
                                                           struct sr_err *err)
{
    Strongroom__V1__DescribeAccessRequest request = STRONGROOM__V1__DESCRIBE_ACCESS_REQUEST__INIT;
    const Strongroom__V1__DescribeAccessResponse *response = (const void *)sr_remote_call(
        remote, SR_METHOD_POLICY_DESCRIBE_ACCESS, REMOTE_READ, &request.base, NULL, err);
    if (response != NULL && response->state == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "the response has no users");
        return NULL;
    }
    return response;
}

/* ---- Effects ---- */

static void add_effect(json_t *effects, const char *before, struct sr_bytes name, const char *after)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, before);
    (void)text_escape((struct strongroom_bytes){(const char *)name.data, name.size}, false, &text);
    sr_buf_append_text(&text, after);
    json_array_append_new(effects, json_stringn((const char *)text.data, text.size));
}

static void add_user(json_t *effects, const Strongroom__User *user)
{
    add_effect(effects, "for the user ", sr_bytes_of(user->name),
               user->hash[0] != 0 ? ", which has a password" : ", which has no password");
}

static void add_range(json_t *effects, const char *access, const Authpb__Permission *range)
{
    char before[64];
    char after[32];
    (void)snprintf(before, sizeof(before), "the role has %s on ", access);
    (void)snprintf(after, sizeof(after), " (%s)", auth_kind_of_range(range));
    add_effect(effects, before, sr_bytes_from(range->key), after);
}

static void add_role(json_t *effects, const Strongroom__AuthState *users, const char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(users, name, &found);
    if (!found) {
        return;
    }
    const Strongroom__Role *role = users->roles[at];
    for (size_t i = 0; i < role->n_permissions; i++) {
        add_range(effects, auth_access_name(role->permissions[i]), role->permissions[i]);
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        const Strongroom__V1__Rule *rule = role->rules[i];
        add_range(effects, sr_rule_kind_name(rule->kind),
                  &(Authpb__Permission){.key = rule->key, .range_end = rule->range_end});
    }
}

static void add_accounts(json_t *effects, const Strongroom__AuthState *users,
                         const struct sr_policy *policy, const char *role)
{
    SR_AUTO(sr_holders_close) struct sr_holders holders = sr_holders_of(users, policy);
    for (size_t i = 0; i < holders.count; i++) {
        if (holders.list[i].rule != NULL && sr_holder_has_role(&holders.list[i], role)) {
            add_effect(effects, "for the accounts ", sr_bytes_of(holders.list[i].name), "");
        }
    }
}

/* Returns lines about the parts of the chain that @change does not name, as they are in @users. */
static json_t *effects_of(const Strongroom__AuthState *users, const struct sr_policy *policy,
                          const Strongroom__AuthChange *change)
{
    json_t *effects = json_array();
    const char *user_name = sr_access_change_user(change);
    const char *role_name = sr_access_change_role(change);
    for (size_t i = 0; i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        bool is_named = user_name != NULL && strcmp(user->name, user_name) == 0;
        for (size_t k = 0; is_named && role_name == NULL && k < user->n_roles; k++) {
            add_effect(effects, "the user has the role ", sr_bytes_of(user->roles[k]), "");
        }
        if (role_name != NULL &&
            (user_name != NULL ? is_named
                               : sr_policy_lists(user->roles, user->n_roles, role_name))) {
            add_user(effects, user);
        }
    }
    if (role_name != NULL && user_name != NULL) {
        add_role(effects, users, role_name);
    } else if (role_name != NULL) {
        add_accounts(effects, users, policy, role_name);
    }
    return effects;
}

/* ---- Changes ---- */

/* Takes ownership of @effects. */
static void print_line(const char *path, struct sr_buf *text, bool widens, json_t *effects,
                       json_t *changes)
{
    sr_buf_append_u8(text, 0);
    if (!output_is_json()) {
        printf("* %s%s\n", (const char *)text->data, widens ? " (widens access)" : "");
        for (size_t i = 0; i < json_array_size(effects); i++) {
            printf("    %s\n", json_string_value(json_array_get(effects, i)));
        }
    }
    json_array_append_new(changes, json_pack("{ss ss sb so}", "path", path, "change",
                                             (const char *)text->data, "weakens", widens, "effects",
                                             effects));
}

static void print_change(const Strongroom__AuthState *users, const struct sr_policy *policy,
                         const Strongroom__AuthChange *change, bool widens, json_t *changes)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_access_change_describe(change, &text);
    print_line("access", &text, widens, widens ? effects_of(users, policy, change) : json_array(),
               changes);
}

bool access_print_change(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                         const Strongroom__AuthChange *change, json_t *changes, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = access_fetch(remote, err);
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    if (access == NULL ||
        sr_policy_unpack(state->settings, state->n_settings, &policy, err) != SR_OK) {
        return false;
    }
    print_change(access->state, &policy, change, true, changes);
    return true;
}

void access_print_index(const Strongroom__V1__IndexCreateRequest *index, bool is_protected,
                        json_t *changes)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_AUTO(sr_buf_close) struct sr_buf fields = {0};
    sr_index_describe_fields(index, &fields);
    sr_buf_append_text(&text, index->unique ? "create the unique index " : "create the index ");
    (void)text_escape(strongroom_text(index->name), false, &text);
    sr_buf_append_text(&text, index->n_fields == 1 ? " of the field " : " of the fields ");
    (void)text_escape(text_of(&fields), false, &text);
    sr_buf_append_text(&text, " in ");
    (void)text_escape(strongroom_text(index->keys), false, &text);
    sr_buf_append_text(&text, index->unique_within[0] != 0 ? ", unique within each " : "");
    (void)text_escape(strongroom_text(index->unique_within), false, &text);
    sr_buf_append_text(&text, index->allow_empty ? ", even if it is empty" : "");
    print_line("indexes", &text, is_protected, json_array(), changes);
}

/* ---- Issuers ---- */

/* Whether @policy already gives @role to the accounts of @holder, which is a rule. */
static bool has_grant(const struct sr_policy *policy, const struct sr_holder *holder,
                      const char *role)
{
    const struct sr_issuer *issuer = sr_issuer_find(policy, holder->issuer->name);
    for (unsigned i = 0; issuer != NULL && i < issuer->rules_count; i++) {
        const struct sr_issuer_rule *rule = &issuer->rules[i];
        if (strcmp(rule->test.claim, holder->rule->test.claim) == 0 &&
            strcmp(rule->test.value, holder->rule->test.value) == 0 &&
            sr_policy_lists(rule->roles, rule->roles_count, role)) {
            return true;
        }
    }
    return false;
}

static void print_grant(const Strongroom__AuthState *users, const struct sr_holder *holder,
                        const char *role, json_t *changes)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, "give the role ");
    (void)text_escape(strongroom_text(role), false, &text);
    sr_buf_append_text(&text, " to the accounts ");
    (void)text_escape(strongroom_text(holder->name), false, &text);
    json_t *effects = json_array();
    add_role(effects, users, role);
    print_line("access", &text, true, effects, changes);
}

/* The difference of the settings has only the name of a role, and not what that permits. */
static void print_grants(const struct sr_widening_scope *scope, const struct sr_policy *from,
                         json_t *changes)
{
    SR_AUTO(sr_holders_close)
    struct sr_holders holders = sr_holders_of(scope->users, scope->settings);
    for (size_t i = 0; i < holders.count; i++) {
        const struct sr_holder *holder = &holders.list[i];
        for (size_t k = 0; holder->rule != NULL && k < holder->role_count; k++) {
            if (!has_grant(from, holder, holder->roles[k])) {
                print_grant(scope->users, holder, holder->roles[k], changes);
            }
        }
    }
}

/* In the difference of the settings, the removal of a rule always appears to narrow access. */
static void print_lifted(const struct sr_widening_scope *scope, const struct sr_policy *from,
                         json_t *changes)
{
    for (unsigned i = 0; i < from->auth.issuers_count; i++) {
        const struct sr_issuer *old = &from->auth.issuers[i];
        const struct sr_issuer *next = sr_issuer_find(scope->settings, old->name);
        if (next != NULL && sr_issuer_change_widens(scope, old, next)) {
            SR_AUTO(sr_buf_close) struct sr_buf text = {0};
            sr_buf_append_text(&text, "take a role that requires an end user from accounts of ");
            sr_buf_append_text(&text, old->name);
            print_line("access", &text, true, json_array(), changes);
        }
    }
}

/* ---- Declarations ---- */

static bool has_index(const Strongroom__V1__PolicyState *state,
                      const Strongroom__V1__IndexCreateRequest *index)
{
    for (size_t i = 0; i < state->n_indexes; i++) {
        const Strongroom__V1__IndexCreateRequest old = sr_index_definition_of(state->indexes[i]);
        if (strcmp(old.name, index->name) == 0) {
            return sr_index_definitions_equal(&old, index);
        }
    }
    return false;
}

static void print_indexes(const Strongroom__V1__PolicyState *state, const struct sr_policy *policy,
                          const struct sr_protected_keys *keys, json_t *changes)
{
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        const struct sr_declared_index *index = &policy->indexes[i];
        struct sr_index_fields fields;
        Strongroom__V1__IndexCreateRequest request = sr_declared_index_request(index, &fields);
        if (!has_index(state, &request)) {
            access_print_index(&request, sr_protected_keys_overlap_pattern(keys, index->keys),
                               changes);
        }
    }
}

/* Executes the changes on a copy, as apply does, so that the effects include the later ones. */
static void print_users(struct sr_widening_scope scope, const struct sr_policy *from,
                        json_t *changes)
{
    const Strongroom__AuthState *current = scope.users;
    /* The changes replace parts of the copy, so it must be freed as a whole, with an arena. */
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, &current->base);
    Strongroom__AuthState *users =
        (void *)sr_message_unpack(current->base.descriptor, &arena, packed.data, packed.size, NULL);
    sr_check(users != NULL); /* apply unpacks the same users within this limit */
    SR_AUTO(sr_access_changes_close) struct sr_access_changes declared;
    sr_access_changes_open(&declared, users, scope.settings->access);
    SR_AUTO_PTR(sr_free) bool *widens = sr_calloc(declared.count + 1, sizeof(bool));
    sr_remember_guarded_names(&arena, users, scope.keys);
    scope.users = users;
    for (size_t i = 0; i < declared.count; i++) {
        widens[i] = sr_access_change_widens(&scope, &declared.list[i]);
        (void)sr_access_changes_execute(&declared, i, users, NULL);
    }
    for (size_t i = 0; i < declared.count; i++) {
        print_change(users, scope.settings, &declared.list[i], widens[i], changes);
    }
    print_grants(&scope, from, changes);
}

bool access_print_declared(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                           const struct sr_policy *policy, json_t *changes, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = NULL;
    SR_AUTO(sr_policy_close) struct sr_policy from = {0};
    bool has_holders = policy->access != NULL || policy->auth.issuers_count > 0;
    if (sr_policy_unpack(state->settings, state->n_settings, &from, err) != SR_OK ||
        (has_holders && (access = access_fetch(remote, err)) == NULL)) {
        return false;
    }
    struct sr_protected_keys *keys = sr_protected_keys_new(state, NULL);
    if (access != NULL) {
        /* A pending policy would guard its own users and roles, and so mark all of its changes. */
        const Strongroom__V1__PolicyState without_actions = STRONGROOM__V1__POLICY_STATE__INIT;
        const struct sr_widening_scope scope = {.users = access->state,
                                                .keys = &keys->ranges,
                                                .policy = &without_actions,
                                                .settings = policy};
        if (policy->access != NULL) {
            print_users(scope, &from, changes);
        } else {
            print_grants(&scope, &from, changes);
        }
        print_lifted(&scope, &from, changes);
    }
    print_indexes(state, policy, keys, changes);
    sr_protected_keys_free(keys);
    return true;
}
