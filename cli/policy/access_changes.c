/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints a change of access together with its effect.
 *
 * "Grant a permission to the role care" looks harmless even if a thief has given that role to a
 * user whose password the thief has chosen. So each change that widens access is followed by the
 * rest of its chain: the users of the role, or the permissions of the role, and who has a password.
 */
#include "cli/policy/access_changes.h"

#include <string.h>

#include "base/check.h"
#include "cli/auth/auth.h"
#include "proto/message.h"
#include "storage/policy/declarations.h"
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

static void add_role(json_t *effects, const Strongroom__Role *role)
{
    for (size_t i = 0; i < role->n_permissions; i++) {
        add_range(effects, auth_access_name(role->permissions[i]), role->permissions[i]);
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        const Strongroom__V1__Rule *rule = role->rules[i];
        add_range(effects, auth_rule_name(rule),
                  &(Authpb__Permission){.key = rule->key, .range_end = rule->range_end});
    }
}

/* Returns lines about the parts of the chain that @change does not name, as they are in @users. */
static json_t *effects_of(const Strongroom__AuthState *users, const Strongroom__AuthChange *change)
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
    bool found = false;
    size_t at = role_name != NULL ? sr_users_find_role(users, role_name, &found) : 0;
    if (found && user_name != NULL) {
        add_role(effects, users->roles[at]);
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

static void print_change(const Strongroom__AuthState *users, const Strongroom__AuthChange *change,
                         bool widens, json_t *changes)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_access_change_describe(change, &text);
    print_line("access", &text, widens, widens ? effects_of(users, change) : json_array(), changes);
}

bool access_print_change(struct sr_remote *remote, const Strongroom__AuthChange *change,
                         json_t *changes, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = access_fetch(remote, err);
    if (access != NULL) {
        print_change(access->state, change, true, changes);
    }
    return access != NULL;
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
static void print_users(const Strongroom__AuthState *current, struct sr_widening_scope scope,
                        const struct sr_policy *policy, json_t *changes)
{
    /* The changes replace parts of the copy, so it must be freed as a whole, with an arena. */
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, &current->base);
    Strongroom__AuthState *users =
        (void *)sr_message_unpack(current->base.descriptor, &arena, packed.data, packed.size, NULL);
    sr_check(users != NULL); /* apply unpacks the same users within this limit */
    SR_AUTO(sr_access_changes_close) struct sr_access_changes declared;
    sr_access_changes_open(&declared, users, policy->access);
    SR_AUTO_PTR(sr_free) bool *widens = sr_calloc(declared.count + 1, sizeof(bool));
    sr_remember_guarded_names(&arena, users, scope.keys);
    scope.users = users;
    for (size_t i = 0; i < declared.count; i++) {
        widens[i] = sr_access_change_widens(&scope, &declared.list[i]);
        (void)sr_access_changes_execute(&declared, i, users, NULL);
    }
    for (size_t i = 0; i < declared.count; i++) {
        print_change(users, &declared.list[i], widens[i], changes);
    }
}

bool access_print_declared(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                           const struct sr_policy *policy, json_t *changes, struct sr_err *err)
{
    const Strongroom__V1__DescribeAccessResponse *access = NULL;
    if (policy->access != NULL && (access = access_fetch(remote, err)) == NULL) {
        return false;
    }
    struct sr_protected_keys *keys = sr_protected_keys_new(state, NULL);
    if (access != NULL) {
        /* A pending policy would guard its own users and roles, and so mark all of its changes. */
        const Strongroom__V1__PolicyState without_actions = STRONGROOM__V1__POLICY_STATE__INIT;
        print_users(access->state,
                    (struct sr_widening_scope){.keys = &keys->ranges, .policy = &without_actions},
                    policy, changes);
    }
    print_indexes(state, policy, keys, changes);
    sr_protected_keys_free(keys);
    return true;
}
