/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the users and roles from the merged control rows, so that a takeover from an old state
 * does not bring back a deleted user or an old password (decision 0202). Each user, password, role,
 * grant, and permission is a row of its own, in the version with the highest stamp of any source. A
 * row without a value was removed. The rows can be a combination that no cluster had, so the state
 * is rebuilt from all of them.
 *
 * A first pass creates the users and the roles. A second one adds their passwords, grants, and
 * permissions, and omits those whose user or role is gone (sr_control_has_parent).
 */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "proto/rejection.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/core/context.h"
#include "storage/state/takeover/install_internal.h"
#include "storage/state/users/users_state.h"

struct builder {
    struct sr_arena *arena;
    struct sr_control_index rows;
    const Strongroom__AuthState *old;
    Strongroom__AuthState next;
};

static void *allocate(struct builder *builder, size_t size)
{
    void *memory = sr_arena_alloc(builder->arena, size);
    sr_check(memory != NULL); /* the arena is many times larger than the state's limit */
    return memory;
}

/* Returns the list @list of @count pointers with space for another. Its capacity is the next power
 * of two, since copying it for each element would exhaust the arena. */
static void *grow(struct builder *builder, void *list, size_t count)
{
    /* The list is full only if its count is 0 or a power of two. */
    if ((count & (count - 1)) != 0) {
        return list;
    }
    void *larger = allocate(builder, (count == 0 ? 1 : 2 * count) * sizeof(void *));
    return count == 0 ? larger : memcpy(larger, list, count * sizeof(void *));
}

/* ---- Order ---- */

static int compare_users(const void *a, const void *b)
{
    return strcmp((*(Strongroom__User *const *)a)->name, (*(Strongroom__User *const *)b)->name);
}

static int compare_roles(const void *a, const void *b)
{
    return strcmp((*(Strongroom__Role *const *)a)->name, (*(Strongroom__Role *const *)b)->name);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static int compare_permissions(const void *a, const void *b)
{
    const Authpb__Permission *first = *(Authpb__Permission *const *)a;
    const Authpb__Permission *second = *(Authpb__Permission *const *)b;
    int order = sr_bytes_compare(sr_bytes_from(first->key), sr_bytes_from(second->key));
    return order != 0 ? order
                      : sr_bytes_compare(sr_bytes_from(first->range_end),
                                         sr_bytes_from(second->range_end));
}

static void sort(void *list, size_t count, int (*compare)(const void *, const void *))
{
    /* An empty list is NULL, which qsort does not accept. */
    if (count > 1) {
        qsort(list, count, sizeof(void *), compare);
    }
}

/* ---- Rows ---- */

static void add_user(struct builder *builder, const Strongroom__ControlUser *from)
{
    Strongroom__AuthState *next = &builder->next;
    Strongroom__User *user = allocate(builder, sizeof(*user));
    strongroom__user__init(user);
    user->name = from->user->name;
    user->created_revision = from->user->created_revision;
    user->no_password = from->no_password;
    next->users = grow(builder, next->users, next->n_users);
    next->users[next->n_users++] = user;
}

static void add_role(struct builder *builder, const Strongroom__ControlPrincipal *from)
{
    Strongroom__AuthState *next = &builder->next;
    Strongroom__Role *role = allocate(builder, sizeof(*role));
    strongroom__role__init(role);
    role->name = from->name;
    role->created_revision = from->created_revision;
    next->roles = grow(builder, next->roles, next->n_roles);
    next->roles[next->n_roles++] = role;
}

/* These two return what @row belongs to, or NULL if that is gone. An old password or grant must not
 * apply to a later user or role of the same name, and neither test excludes that alone.
 * sr_control_has_parent rejects one whose stamp is higher than that of @row, but another cluster
 * can have created it with a lower stamp. created_revision distinguishes those, but two clusters
 * can assign the same revision. */
static Strongroom__User *user_of(const struct builder *builder, const struct sr_control_row *row,
                                 const Strongroom__ControlPrincipal *wanted)
{
    bool found = false;
    size_t at = sr_users_find(&builder->next, wanted->name, &found);
    sr_check(!found || builder->next.users != NULL);
    Strongroom__User *user = found ? builder->next.users[at] : NULL;
    return user != NULL && user->created_revision == wanted->created_revision &&
                   sr_control_has_parent(&builder->rows, row, SR_CONTROL_KIND(USER),
                                         sr_bytes_of(wanted->name))
               ? user
               : NULL;
}

static Strongroom__Role *role_of(const struct builder *builder, const struct sr_control_row *row,
                                 const Strongroom__ControlPrincipal *wanted)
{
    bool found = false;
    size_t at = sr_users_find_role(&builder->next, wanted->name, &found);
    sr_check(!found || builder->next.roles != NULL);
    Strongroom__Role *role = found ? builder->next.roles[at] : NULL;
    return role != NULL && role->created_revision == wanted->created_revision &&
                   sr_control_has_parent(&builder->rows, row, SR_CONTROL_KIND(ROLE),
                                         sr_bytes_of(wanted->name))
               ? role
               : NULL;
}

static void add_grant(struct builder *builder, const struct sr_control_row *row,
                      const Strongroom__ControlGrant *grant)
{
    Strongroom__User *user = user_of(builder, row, grant->user);
    /* As in etcd, the role root can be granted without being created. */
    if (user != NULL &&
        (strcmp(grant->role->name, SR_ROOT) == 0 || role_of(builder, row, grant->role) != NULL)) {
        user->roles = grow(builder, user->roles, user->n_roles);
        user->roles[user->n_roles++] = grant->role->name;
    }
}

/* Adds what belongs to a user or a role. */
static void add_part(struct builder *builder, const struct sr_control_row *row,
                     const Strongroom__ControlValue *value)
{
    if (value->kind_case == SR_CONTROL_KIND(PASSWORD)) {
        Strongroom__User *user = user_of(builder, row, value->password->user);
        /* As in etcd, a user that was created without a password never gets one. A merge must not
         * give it a way to log in that no command could. */
        if (user != NULL && !user->no_password) {
            user->hash = value->password->hash;
        }
    } else if (value->kind_case == SR_CONTROL_KIND(GRANT)) {
        add_grant(builder, row, value->grant);
    } else if (value->kind_case == SR_CONTROL_KIND(PERMISSION)) {
        Strongroom__Role *role = role_of(builder, row, value->permission->role);
        if (role != NULL) {
            role->permissions = grow(builder, role->permissions, role->n_permissions);
            role->permissions[role->n_permissions++] = value->permission->permission;
        }
    } else if (value->kind_case == SR_CONTROL_KIND(RULE)) {
        Strongroom__Role *role = role_of(builder, row, value->rule->role);
        if (role != NULL) {
            role->rules = grow(builder, role->rules, role->n_rules);
            role->rules[role->n_rules++] = value->rule->rule;
        }
    }
}

/* ---- The state ---- */

static void raise_revision(Strongroom__AuthState *state, uint64_t revision)
{
    state->revision = revision > state->revision ? revision : state->revision;
}

/* Sets the revisions that rows do not carry, and sorts the lists. Rows arrive in the order of their
 * hashed IDs, but commands rely on the order of names and keys. Rules are searched linearly, and
 * need no order. */
static void finish_users(struct builder *builder)
{
    Strongroom__AuthState *next = &builder->next;
    /* A later user or role must not get the revision of one that it replaces. Another cluster's
     * revisions can be ahead of this state's, so the counter must catch up with them. */
    for (size_t i = 0; i < next->n_users; i++) {
        raise_revision(next, next->users[i]->created_revision);
    }
    for (size_t i = 0; i < next->n_roles; i++) {
        raise_revision(next, next->roles[i]->created_revision);
    }
    for (size_t i = 0; i < next->n_users; i++) {
        Strongroom__User *user = next->users[i];
        bool found = false;
        size_t at = sr_users_find(builder->old, user->name, &found);
        bool is_unchanged = found && strcmp(builder->old->users[at]->hash, user->hash) == 0;
        /* A changed password gets a new revision, so that a login with the old one no longer
         * counts. */
        user->password_revision =
            is_unchanged ? builder->old->users[at]->password_revision : next->revision;
        sort(user->roles, user->n_roles, compare_names);
    }
    for (size_t i = 0; i < next->n_roles; i++) {
        sort(next->roles[i]->permissions, next->roles[i]->n_permissions, compare_permissions);
    }
}

static int build(struct builder *builder, struct sr_err *err)
{
    Strongroom__AuthState *next = &builder->next;
    size_t count = builder->rows.count;
    SR_AUTO_PTR(sr_free)
    Strongroom__ControlValue **values = sr_calloc(count + 1, sizeof(Strongroom__ControlValue *));
    for (size_t i = 0; i < count; i++) {
        if (builder->rows.rows[i].value.size == 0) {
            continue;
        }
        SR_TRY(sr_control_value_unpack(&builder->rows.rows[i], builder->arena, &values[i], err));
        if (values[i]->kind_case == SR_CONTROL_KIND(AUTHENTICATION)) {
            /* This row has a value only while authentication is enabled, so its content does not
             * matter. */
            next->enabled = true;
        } else if (values[i]->kind_case == SR_CONTROL_KIND(USER)) {
            add_user(builder, values[i]->user);
        } else if (values[i]->kind_case == SR_CONTROL_KIND(ROLE)) {
            add_role(builder, values[i]->role);
        }
    }
    /* The second pass looks up users and roles, which requires sorted lists. */
    sort(next->users, next->n_users, compare_users);
    sort(next->roles, next->n_roles, compare_roles);
    for (size_t i = 0; i < count; i++) {
        if (values[i] != NULL) {
            add_part(builder, &builder->rows.rows[i], values[i]);
        }
    }
    finish_users(builder);
    return SR_OK;
}

static struct sr_control_rows user_rows(const struct sr_control_index *index)
{
    return sr_control_rows_of(index, SR_CONTROL_KIND(AUTHENTICATION), SR_CONTROL_KIND(RULE));
}

/* Users that were imported from etcd have no rows until they are changed. So the state itself is
 * merged too, with the lowest stamp. That keeps those users, and lets any real row replace them. */
static void list_all(const struct sr_control_install *install, const Strongroom__AuthState *old,
                     struct sr_buf *out)
{
    static const Strongroom__AuthState none = STRONGROOM__AUTH_STATE__INIT;
    struct sr_control_rows merged = user_rows(&install->merged);
    /* The difference from an empty state is the list of all rows. */
    sr_control_list_users(&none, old, out, out);
    for (size_t i = 0; i < merged.count; i++) {
        sr_control_row_pack(&merged.list[i], out);
    }
    sr_control_merge(out);
}

int sr_control_install_users(struct sr_control_install *install, struct sr_err *err)
{
    size_t changes = user_rows(&install->newer).count;
    if (changes == 0) {
        return SR_OK;
    }
    sr_arena_reset(&install->arena);
    const Strongroom__AuthState *old = sr_users_state_copy(install->store, &install->arena);
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    list_all(install, old, &list);
    struct builder builder = {.arena = &install->arena,
                              .rows = sr_control_index_of(sr_buf_bytes(&list)),
                              .old = old,
                              .next = STRONGROOM__AUTH_STATE__INIT};
    /* Caches of the users notice the new state by its epoch. */
    builder.next.epoch = old->epoch + 1;
    /* The revision must rise, or a changed password could get the revision of the old one. The rows
     * do not show how many commands the sources have run, so each counts as one. */
    builder.next.revision = old->revision + changes;
    int status = build(&builder, err);
    sr_control_index_close(&builder.rows);
    SR_TRY(status);
    /* Each source was within the limit, but their union need not be. Nothing has been installed
     * yet. A restore then fails, and a promotion keeps the store's users, and reports that. */
    if (sr_users_are_too_large(&builder.next)) {
        return sr_err_set(err, SR_LIMIT, "the users and roles of all sources exceed %zu bytes",
                          SR_USERS_BYTES_MAX);
    }
    /* Disabling authentication ends all sessions, even if it was enabled again. The row changes
     * only when authentication is switched, so any newer one shows that it was off at some time. */
    bool was_disabled = sr_control_rows_of(&install->newer, SR_CONTROL_KIND(AUTHENTICATION),
                                           SR_CONTROL_KIND(AUTHENTICATION))
                            .count > 0;
    return sr_users_state_replace(install->store, install->store->apply_context->hash,
                                  &builder.next, was_disabled, err);
}

/* One cluster can enable authentication while another deletes root. No client could then manage the
 * users. As with auth.required, a new root has no password, so it needs a certificate. */
int sr_control_ensure_root(struct sr_control_install *install, struct sr_err *err)
{
    static char root[] = SR_ROOT;
    struct sr_store *store = install->store;
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    add.name = grant.user = grant.role = root;
    const Strongroom__AuthChange changes[] = {SR_AUTH_CHANGE(USER_ADD, user_add, &add),
                                              SR_AUTH_CHANGE(USER_GRANT, user_grant, &grant)};
    for (size_t i = 0; i < 2 && sr_users_auth_enabled(store); i++) {
        int status = sr_users_apply(store, store->apply_context->hash, &changes[i],
                                    install->origin->time_ms, err);
        /* Usually, the user exists, but it may still need the grant. If the users are at their size
         * limit, the takeover continues without the change. */
        SR_TRY(sr_ignore_rejection(status));
    }
    return SR_OK;
}
