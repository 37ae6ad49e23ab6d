/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists changes of settings, access, and indexes, together with their effects.
 *
 * "Grant a permission to the role care" looks harmless even if a thief has given that role to a
 * user whose password the thief has chosen. So each change that widens access is followed by the
 * rest of its chain: the users of the role, or the permissions of the role, and who has a password.
 * The rules of issuers hold roles as users do, and so are part of these chains.
 */
#include "storage/state/review/changes.h"

#include <string.h>

#include "base/check.h"
#include "base/json/object.h"
#include "base/text/escape.h"
#include "proto/access_change.h"
#include "proto/message.h"
#include "storage/policy/declarations.h"
#include "storage/policy/diff.h"
#include "storage/policy/holders.h"
#include "storage/state/auth/protected_keys.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/auth/widening.h"
#include "storage/state/users/reconcile.h"
#include "storage/state/users/users_command.h"

struct listing {
    json_t *changes;
    size_t bytes_left; /* for effects */
    /* Of the change that is added next. */
    json_t *effects; /* NULL: none */
    size_t omitted;
    const char *role; /* that it gives, or NULL */
};

/* ---- Effects ---- */

/* @name is already escaped. */
static void add_effect(struct listing *listing, const char *before, struct sr_bytes name,
                       const char *after)
{
    if (listing->bytes_left == 0) {
        listing->omitted++;
        return;
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, before);
    sr_buf_append(&text, name.data, name.size);
    sr_buf_append_text(&text, after);
    listing->bytes_left -= text.size < listing->bytes_left ? text.size : listing->bytes_left;
    listing->effects = listing->effects != NULL ? listing->effects : json_array();
    json_array_append_new(listing->effects, json_stringn((const char *)text.data, text.size));
}

static void add_named(struct listing *listing, const char *before, const char *name,
                      const char *after)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    if (listing->bytes_left > 0) {
        sr_name_append(&text, name);
    }
    add_effect(listing, before, sr_buf_bytes(&text), after);
}

/* Appends the name of @holder, which is a rule, with an unambiguous claim and value. */
static void append_accounts(struct sr_buf *out, const struct sr_holder *holder)
{
    sr_buf_append(out, holder->name, strcspn(holder->name, " "));
    sr_buf_append_text(out, " with ");
    sr_name_append(out, holder->rule->test.claim);
    sr_buf_append_u8(out, '=');
    sr_name_append(out, holder->rule->test.value);
    sr_buf_append_text(out, holder->rule->end_users_only ? " (as end users)" : "");
}

/* @holder has @grant, such as "the role". */
static void add_range(struct listing *listing, const char *holder, struct sr_shown_grant grant)
{
    char before[64];
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    (void)snprintf(before, sizeof(before), "%s has %s on ", holder, grant.access);
    if (listing->bytes_left > 0 && grant.end.size > 0) {
        sr_buf_append_text(&after, " up to ");
        (void)sr_escape(grant.end, false, &after);
    }
    sr_buf_append_text(&after, " (");
    sr_buf_append_text(&after, grant.kind);
    sr_buf_append(&after, ")", sizeof(")"));
    SR_AUTO(sr_buf_close) struct sr_buf key = {0};
    if (listing->bytes_left > 0) {
        (void)sr_escape(grant.key, false, &key);
    }
    add_effect(listing, before, sr_buf_bytes(&key), (const char *)after.data);
}

/* A reviewer relies on the restrictions that @holder has through any of its @count @roles. Once the
 * space is used up, they are not counted, which would mean reading the rules for each user. */
static void add_restrictions(struct listing *listing, const Strongroom__AuthState *users,
                             const char *holder, char *const *roles, size_t count)
{
    for (size_t i = 0; listing->bytes_left > 0 && i < count; i++) {
        bool found = false;
        size_t at = sr_users_find_role(users, roles[i], &found);
        for (size_t k = 0; found && k < users->roles[at]->n_rules; k++) {
            const Strongroom__V1__Rule *rule = users->roles[at]->rules[k];
            if (sr_rule_kind_restricts(rule->kind)) {
                add_range(listing, holder, sr_rule_shown(rule));
            }
        }
    }
}

static void add_user(struct listing *listing, const Strongroom__User *user)
{
    add_named(listing, "for the user ", user->name,
              user->hash[0] != 0 ? ", which has a password" : ", which has no password");
}

static void add_role(struct listing *listing, const Strongroom__AuthState *users, const char *name)
{
    listing->role = name;
    bool found = false;
    size_t at = sr_users_find_role(users, name, &found);
    if (!found) {
        return;
    }
    const Strongroom__Role *role = users->roles[at];
    for (size_t i = 0; i < role->n_permissions; i++) {
        add_range(listing, "the role", sr_permission_shown(role->permissions[i]));
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        add_range(listing, "the role", sr_rule_shown(role->rules[i]));
    }
}

static void add_accounts(struct listing *listing, const Strongroom__AuthState *users,
                         const struct sr_policy *policy, const char *role)
{
    SR_AUTO(sr_holders_close) struct sr_holders holders = sr_holders_of(users, policy);
    for (size_t i = 0; i < holders.count; i++) {
        if (holders.list[i].rule != NULL && sr_holder_has_role(&holders.list[i], role)) {
            SR_AUTO(sr_buf_close) struct sr_buf name = {0};
            append_accounts(&name, &holders.list[i]);
            add_effect(listing, "for the accounts ", sr_buf_bytes(&name), "");
            add_restrictions(listing, users, "each account", holders.list[i].roles,
                             holders.list[i].role_count);
        }
    }
}

/* Adds lines about the parts of the chain that @change does not name, as they are in @users. */
static void add_chain(struct listing *listing, const Strongroom__AuthState *users,
                      const struct sr_policy *policy, const Strongroom__AuthChange *change)
{
    const char *user_name = sr_access_change_user(change);
    const char *role_name = sr_access_change_role(change);
    for (size_t i = 0; i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        bool is_named = user_name != NULL && strcmp(user->name, user_name) == 0;
        for (size_t k = 0; is_named && role_name == NULL && k < user->n_roles; k++) {
            add_named(listing, "the user has the role ", user->roles[k], "");
        }
        bool is_affected =
            user_name != NULL
                ? is_named
                : role_name != NULL && sr_policy_lists(user->roles, user->n_roles, role_name);
        if (is_affected && role_name != NULL) {
            add_user(listing, user);
        }
        if (is_affected) {
            add_restrictions(listing, users, "the user", user->roles, user->n_roles);
        }
    }
    if (role_name != NULL && user_name != NULL) {
        add_role(listing, users, role_name);
    } else if (role_name != NULL) {
        add_accounts(listing, users, policy, role_name);
    }
}

/* ---- Changes ---- */

/* Adds a change with the effects that have been collected since the previous one. */
static void list_line(const char *path, struct sr_buf *text, bool widens, struct listing *listing)
{
    sr_buf_append_u8(text, 0);
    json_t *change = json_pack(
        "{ss so sb so}", "path", path, "change", sr_json_string((const char *)text->data),
        "weakens", widens, "effects", listing->effects != NULL ? listing->effects : json_array());
    if (listing->omitted > 0) {
        sr_json_set_number(change, "omitted_effects", listing->omitted);
    }
    if (listing->role != NULL && sr_role_is_built_in(listing->role)) {
        sr_json_set_text(change, "built_in_role", listing->role);
    }
    json_array_append_new(listing->changes, change);
    *listing = (struct listing){.changes = listing->changes, .bytes_left = listing->bytes_left};
}

static void list_change(const Strongroom__AuthState *users, const struct sr_policy *policy,
                        const Strongroom__AuthChange *change, bool widens, struct listing *listing)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_access_change_describe(change, &text);
    if (widens) {
        add_chain(listing, users, policy, change);
    }
    list_line("access", &text, widens, listing);
}

static void list_index(const Strongroom__V1__IndexCreateRequest *index, bool is_protected,
                       struct listing *listing)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_AUTO(sr_buf_close) struct sr_buf fields = {0};
    sr_index_describe_fields(index, &fields);
    sr_buf_append_text(&text, index->unique ? "create the unique index " : "create the index ");
    (void)sr_escape(sr_bytes_of(index->name), false, &text);
    sr_buf_append_text(&text, index->n_fields == 1 ? " of the field " : " of the fields ");
    (void)sr_escape(sr_buf_bytes(&fields), false, &text);
    sr_buf_append_text(&text, " in ");
    (void)sr_escape(sr_bytes_of(index->keys), false, &text);
    sr_buf_append_text(&text, index->unique_within[0] != 0 ? ", unique within each " : "");
    (void)sr_escape(sr_bytes_of(index->unique_within), false, &text);
    sr_buf_append_text(&text, index->allow_empty ? ", even if it is empty" : "");
    list_line("indexes", &text, is_protected, listing);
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

static void list_grant(const Strongroom__AuthState *users, const struct sr_holder *holder,
                       const char *role, struct listing *listing)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_buf_append_text(&text, "give the role ");
    sr_name_append(&text, role);
    sr_buf_append_text(&text, " to the accounts ");
    append_accounts(&text, holder);
    add_role(listing, users, role);
    list_line("access", &text, true, listing);
}

/* The difference of the settings has only the name of a role, and not what that permits. */
static void list_grants(const struct sr_widening_scope *scope, const struct sr_policy *from,
                        struct listing *listing)
{
    SR_AUTO(sr_holders_close)
    struct sr_holders holders = sr_holders_of(scope->users, scope->settings);
    for (size_t i = 0; i < holders.count; i++) {
        const struct sr_holder *holder = &holders.list[i];
        for (size_t k = 0; holder->rule != NULL && k < holder->role_count; k++) {
            if (!has_grant(from, holder, holder->roles[k])) {
                list_grant(scope->users, holder, holder->roles[k], listing);
            }
        }
    }
}

/* In the difference of the settings, the removal of a rule always appears to narrow access. */
static void list_lifted(const struct sr_widening_scope *scope, const struct sr_policy *from,
                        struct listing *listing)
{
    for (unsigned i = 0; i < from->auth.issuers_count; i++) {
        const struct sr_issuer *old = &from->auth.issuers[i];
        const struct sr_issuer *next = sr_issuer_find(scope->settings, old->name);
        if (next != NULL && sr_issuer_change_widens(scope, old, next)) {
            SR_AUTO(sr_buf_close) struct sr_buf text = {0};
            sr_buf_append_text(&text, "take a role that requires an end user from accounts of ");
            sr_buf_append_text(&text, old->name);
            list_line("access", &text, true, listing);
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

static void list_indexes(const Strongroom__V1__PolicyState *state, const struct sr_policy *policy,
                         const struct sr_protected_keys *keys, struct listing *listing)
{
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        const struct sr_declared_index *index = &policy->indexes[i];
        struct sr_index_fields fields;
        Strongroom__V1__IndexCreateRequest request = sr_declared_index_request(index, &fields);
        if (!has_index(state, &request)) {
            list_index(&request, sr_protected_keys_overlap_pattern(keys, index->keys), listing);
        }
    }
}

/* Executes the changes on a copy, as apply does, so that the effects include the later ones. */
static void list_users(struct sr_widening_scope scope, const struct sr_policy *from,
                       struct listing *listing)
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
    sr_access_changes_open(&declared, users, scope.settings);
    SR_AUTO_PTR(sr_free) bool *widens = sr_calloc(declared.count + 1, sizeof(bool));
    sr_remember_guarded_names(&arena, users, scope.keys);
    scope.users = users;
    for (size_t i = 0; i < declared.count; i++) {
        widens[i] = sr_access_change_widens(&scope, &declared.list[i]);
        (void)sr_access_changes_execute(&declared, i, users, NULL);
    }
    for (size_t i = 0; i < declared.count; i++) {
        list_change(users, scope.settings, &declared.list[i], widens[i], listing);
    }
    list_grants(&scope, from, listing);
}

static void list_access(const struct sr_widening_scope *scope, const struct sr_policy *from,
                        struct listing *listing)
{
    if (scope->settings->access != NULL) {
        list_users(*scope, from, listing);
    } else {
        list_grants(scope, from, listing);
    }
    list_lifted(scope, from, listing);
}

/* ---- Settings ---- */

/* A value that came through the API need not be UTF-8, and must not disappear from a review. */
json_t *sr_review_value(const char *value)
{
    json_t *text = value != NULL ? json_string(value) : json_null();
    return text != NULL ? text : json_string("(not UTF-8)");
}

static void list_difference(void *changes, const struct sr_policy_difference *difference)
{
    json_array_append_new(changes, json_pack("{ss so so sb}", "path", difference->path, "from",
                                             sr_review_value(difference->from), "to",
                                             sr_review_value(difference->to), "weakens",
                                             difference->weakens));
}

/* ---- Reviews ---- */

static int load_current(const Strongroom__V1__PolicyState *state, struct sr_policy *ret,
                        struct sr_err *err)
{
    SR_TRY_PREFIX(sr_policy_unpack(state->settings, state->n_settings, ret, err), err,
                  "this version cannot read the cluster's policy");
    return SR_OK;
}

bool sr_review_needs_users(const struct sr_policy *policy)
{
    return policy->access != NULL || policy->auth.issuers_count > 0;
}

int sr_review_policy(const struct sr_review_basis *basis, const struct sr_policy *to,
                     json_t *changes, struct sr_err *err)
{
    SR_AUTO(sr_policy_close) struct sr_policy from = {0};
    SR_TRY(load_current(basis->state, &from, err));
    (void)sr_policy_compare(&from, to, list_difference, changes);
    struct listing listing = {.changes = changes, .bytes_left = basis->effect_bytes_max};
    struct sr_protected_keys *keys = sr_protected_keys_new(basis->state, NULL);
    if (sr_review_needs_users(to)) {
        /* A pending policy would guard its own users and roles, and so mark all of its changes. */
        const Strongroom__V1__PolicyState without_actions = STRONGROOM__V1__POLICY_STATE__INIT;
        const struct sr_widening_scope scope = {.users = basis->users,
                                                .keys = &keys->ranges,
                                                .policy = &without_actions,
                                                .settings = to};
        list_access(&scope, &from, &listing);
    }
    list_indexes(basis->state, to, keys, &listing);
    sr_protected_keys_free(keys);
    return SR_OK;
}

int sr_review_access_change(const struct sr_review_basis *basis,
                            const Strongroom__AuthChange *change, json_t *changes,
                            struct sr_err *err)
{
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    SR_TRY(load_current(basis->state, &policy, err));
    struct listing listing = {.changes = changes, .bytes_left = basis->effect_bytes_max};
    list_change(basis->users, &policy, change, true, &listing);
    return SR_OK;
}

void sr_review_index(const Strongroom__V1__IndexCreateRequest *index, json_t *changes)
{
    list_index(index, true, &(struct listing){.changes = changes});
}
