/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which changes `strongroom takeover merge` carries over from a superseded cluster
 * ("other") to the running one ("own"), and builds the calls for them (decision 0205).
 *
 * Both are given as control rows. A row is one fact about access, such as a user, a grant, a legal
 * hold, or an erasure. Its ID is a byte for its kind and a hash of its name, and its stamp orders
 * its changes. A row without a value is a tombstone: the fact was removed. A tombstone has no name,
 * so its call is built from the own row.
 *
 * 1. The other cluster's rows with a higher stamp than the own ones are selected as "newer".
 * 2. Rows with equal values are skipped, and both values of the others are unpacked.
 * 3. The row's kind selects a translation, which adds a call, lists the row, or omits it.
 *
 * A row that is not newer may still be the later change, if the histories have diverged. It is then
 * a conflict, which the operator must decide (decision 0340).
 *
 * The deletion of a user or a role waits if it lifts a restriction (decision 0412). So it does not
 * stand for the removal of a password, a grant, or a permission, each of which gets its own call.
 *
 * An attacker may have controlled the other cluster. So a row becomes a call only in three cases:
 * it narrows access; it prevents a change, as a hold or a cancellation does; or the server makes it
 * wait for a second administrator if it weakens protection. Everything else is
 * only listed. What is pending already is omitted, so that a repeated merge restarts no grace
 * period.
 */
#include "cli/access/merge_changes.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/access/merge_internal.h"
#include "cli/access/row_text.h"
#include "cli/auth/auth.h"
#include "proto/access_change.h"
#include "proto/limits.h"
#include "proto/pending_action.h"
#include "storage/state/control/values.h"

/* ---- Rows ---- */

/* Returns the own pending action that has the same object as @action, or NULL. */
static const Strongroom__V1__PendingAction *own_action(const struct difference *difference,
                                                       const Strongroom__V1__PendingAction *action)
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    sr_action_append_object(action, &name);
    const Strongroom__ControlValue *value =
        merge_value_of(difference, merge_find_named(&difference->changes->own,
                                                    SR_CONTROL_KIND(PENDING), sr_buf_bytes(&name)));
    return value != NULL ? value->pending : NULL;
}

/* @value is a user or a role. */
static const Strongroom__ControlPrincipal *principal_of(const Strongroom__ControlValue *value)
{
    return value->kind_case == SR_CONTROL_KIND(USER) ? value->user->user : value->role;
}

/* A name can be deleted and created again, so the revision of its creation identifies a user or a
 * role. */
static bool is_principal(const Strongroom__ControlValue *value,
                         const Strongroom__ControlPrincipal *principal)
{
    return value != NULL && principal_of(value)->created_revision == principal->created_revision;
}

/* Whether the running cluster has exactly this user or role, and the merge does not delete it. */
static bool stays(const struct difference *difference, Strongroom__ControlValue__KindCase kind,
                  const Strongroom__ControlPrincipal *principal)
{
    struct sr_bytes name = sr_bytes_of(principal->name);
    const struct sr_control_row *own = merge_find_named(&difference->changes->own, kind, name);
    const struct sr_control_row *newer = merge_find_named(&difference->changes->newer, kind, name);
    return is_principal(merge_value_of(difference, own), principal) &&
           (newer == NULL || is_principal(merge_value_of(difference, newer), principal));
}

/* ---- Listed changes ---- */

static const char *verb_of(const struct difference *difference)
{
    return difference->own == NULL ? "new" : difference->other == NULL ? "removed" : "changed";
}

static void list_only(const struct difference *difference)
{
    merge_add_without_call(difference, MERGE_LIST_ONLY, verb_of(difference));
}

/* ---- Conflicts ---- */

/* Whether the other cluster's @row, which is not newer, may be a change that the own history has
 * never seen. A cluster whose disks were rolled back reuses its log indexes, so two stamps of one
 * cluster prove no order. And a superseded cluster can continue to serve, which only the times
 * show. */
static bool may_be_unseen(const struct merge_changes *changes, const struct sr_control_row *row)
{
    const struct sr_control_row *own = sr_control_index_find(&changes->own, row->id);
    return own == NULL || own->stamp.cluster_id == row->stamp.cluster_id ||
           row->time_ms > own->time_ms;
}

/* Whether the own history has carried out an erasure after its last request for the subject of
 * @row. */
static bool is_erased(const struct merge_changes *changes, const struct sr_control_row *row)
{
    const struct sr_control_row *erasure =
        merge_find_sibling(&changes->own, SR_CONTROL_KIND(ERASURE), row);
    const struct sr_control_row *request =
        merge_find_sibling(&changes->own, SR_CONTROL_KIND(HIDDEN), row);
    return erasure != NULL && request != NULL &&
           sr_control_stamp_compare(erasure->stamp, request->stamp) >= 0;
}

/* Lists the difference, unless the running cluster already has its effect. */
static void add_conflict(const struct difference *difference)
{
    Strongroom__ControlValue__KindCase kind = difference->named->kind_case;
    bool is_request = kind == SR_CONTROL_KIND(HIDDEN);
    /* Two values of these kinds differ only in details, such as the reason. */
    bool is_in_both =
        difference->own != NULL && difference->other != NULL &&
        (is_request || kind == SR_CONTROL_KIND(HOLD) || kind == SR_CONTROL_KIND(REVOKED_IDENTITY));
    if (!is_in_both && !(is_request && is_erased(difference->changes, difference->row))) {
        merge_add_without_call(difference, MERGE_CONFLICT, verb_of(difference));
    }
}

/* ---- Users and roles ---- */

/* The row has a value while authentication is enabled. Disabling it would widen access. */
static void merge_authentication(const struct difference *difference)
{
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    if (difference->own == NULL) {
        merge_add_call(difference, MERGE_CONFIGURE, "enable", SR_METHOD_AUTH_ENABLE, &request.base);
    } else {
        list_only(difference);
    }
}

/* Carries over the deletion of a user or a role. If the other cluster has created the name again,
 * it has deleted the own one first. So that is deleted here too, and the new one is only listed. */
static void merge_principal(const struct difference *difference)
{
    Etcdserverpb__AuthUserDeleteRequest user = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;
    Etcdserverpb__AuthRoleDeleteRequest role = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    user.name = role.role = principal_of(difference->named)->name;
    if (difference->own == NULL || is_principal(difference->other, principal_of(difference->own))) {
        list_only(difference);
        return;
    }
    if (difference->own->kind_case == SR_CONTROL_KIND(USER)) {
        merge_add_call(difference, MERGE_RESTRICT, "delete", SR_METHOD_AUTH_USER_DELETE,
                       &user.base);
    } else {
        merge_add_call(difference, MERGE_RESTRICT, "delete", SR_METHOD_AUTH_ROLE_DELETE,
                       &role.base);
    }
    if (difference->other != NULL) {
        merge_add_without_call(difference, MERGE_LIST_ONLY, "new");
    }
}

/* The old password may have leaked, and an attacker may have chosen the new one. So neither works
 * afterward. The caller's own stays, because its remaining calls would fail. */
static void merge_password(const struct difference *difference)
{
    const Strongroom__ControlPrincipal *user = difference->named->password->user;
    const char *caller = difference->changes->caller;
    if (difference->other != NULL && !stays(difference, SR_CONTROL_KIND(USER), user)) {
        return; /* the user's own row is listed */
    }
    if (difference->own == NULL || (caller != NULL && strcmp(caller, user->name) == 0)) {
        list_only(difference);
        return;
    }
    Strongroom__V1__UserClearPasswordRequest request =
        STRONGROOM__V1__USER_CLEAR_PASSWORD_REQUEST__INIT;
    request.name = user->name;
    merge_add_call(difference, MERGE_RESTRICT, "clear", SR_METHOD_AUTH_USER_CLEAR_PASSWORD,
                   &request.base);
}

/* Whether the running cluster's @role has a restriction. */
static bool has_restriction(const struct difference *difference, const char *role)
{
    const struct sr_control_index *own = &difference->changes->own;
    for (size_t i = 0; i < own->count; i++) {
        const Strongroom__ControlValue *value = own->rows[i].id[0] == SR_CONTROL_KIND(RULE)
                                                    ? merge_value_of(difference, &own->rows[i])
                                                    : NULL;
        if (value != NULL && sr_rule_kind_restricts(value->rule->rule->kind) &&
            strcmp(value->rule->role->name, role) == 0) {
            return true;
        }
    }
    return false;
}

/* A new grant would widen access, so it is only listed. Revoking a role with a restriction waits,
 * so it gets no call if a deletion implies it. That would only fill the list of pending actions. */
static void merge_grant(const struct difference *difference)
{
    const Strongroom__ControlGrant *grant = difference->named->grant;
    Etcdserverpb__AuthUserRevokeRoleRequest request =
        ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    request.name = grant->user->name;
    request.role = grant->role->name;
    if (difference->other != NULL) {
        list_only(difference);
    } else if ((stays(difference, SR_CONTROL_KIND(USER), grant->user) &&
                stays(difference, SR_CONTROL_KIND(ROLE), grant->role)) ||
               !has_restriction(difference, grant->role->name)) {
        merge_add_call(difference, MERGE_RESTRICT, "revoke", SR_METHOD_AUTH_USER_REVOKE_ROLE,
                       &request.base);
    }
}

/* Leaves only the access that both clusters grant. There are three cases. If the other cluster
 * grants at least as much, or the running cluster lacks the permission, no
 * call is needed. If it grants a part of READWRITE, granting that part replaces the own permission.
 * Otherwise they have nothing in common, and the own one is revoked. */
static void merge_permission(const struct difference *difference)
{
    Authpb__Permission *other =
        difference->other != NULL ? difference->other->permission->permission : NULL;
    const Strongroom__ControlPermission *own =
        difference->own != NULL ? difference->own->permission : NULL;
    if (own == NULL ||
        (other != NULL && (other->permtype == own->permission->permtype ||
                           other->permtype == AUTHPB__PERMISSION__TYPE__READWRITE))) {
        if (other != NULL) {
            list_only(difference);
        }
    } else if (other != NULL && own->permission->permtype == AUTHPB__PERMISSION__TYPE__READWRITE) {
        Etcdserverpb__AuthRoleGrantPermissionRequest request =
            ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
        request.name = own->role->name;
        request.perm = other;
        merge_add_call(difference, MERGE_RESTRICT, "narrow to",
                       SR_METHOD_AUTH_ROLE_GRANT_PERMISSION, &request.base);
    } else {
        Etcdserverpb__AuthRoleRevokePermissionRequest request =
            ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
        struct difference revoked = *difference;
        revoked.named = difference->own;
        request.role = own->role->name;
        request.key = own->permission->key;
        request.range_end = own->permission->range_end;
        merge_add_call(&revoked, MERGE_RESTRICT, "revoke", SR_METHOD_AUTH_ROLE_REVOKE_PERMISSION,
                       &request.base);
        if (other != NULL) {
            merge_add_without_call(difference, MERGE_LIST_ONLY, "new");
        }
    }
}

static void merge_rule(const struct difference *difference)
{
    const Strongroom__ControlRule *rule = difference->named->rule;
    Strongroom__V1__RoleChangeRuleRequest request = STRONGROOM__V1__ROLE_CHANGE_RULE_REQUEST__INIT;
    request.role = rule->role->name;
    request.rule = rule->rule;
    request.revoke = difference->other == NULL;
    bool has_role = stays(difference, SR_CONTROL_KIND(ROLE), rule->role);
    /* Access narrows if a grant is removed, or a restriction is added. */
    bool narrows = request.revoke ? sr_rule_kind_grants(rule->rule->kind)
                                  : sr_rule_kind_restricts(rule->rule->kind);
    if (narrows && (has_role || request.revoke)) {
        merge_add_call(difference, MERGE_RESTRICT, request.revoke ? "remove" : "add",
                       SR_METHOD_AUTH_ROLE_CHANGE_RULE, &request.base);
    } else if (has_role || !request.revoke) {
        list_only(difference);
    }
}

/* Whether the own row belongs to a user or a role that the other cluster has deleted. */
static bool has_deleted_owner(const struct difference *difference)
{
    const Strongroom__ControlValue *own = difference->own;
    switch (own->kind_case) {
    case SR_CONTROL_KIND(PASSWORD):
        return !stays(difference, SR_CONTROL_KIND(USER), own->password->user);
    case SR_CONTROL_KIND(GRANT):
        return !stays(difference, SR_CONTROL_KIND(USER), own->grant->user);
    case SR_CONTROL_KIND(PERMISSION):
        return !stays(difference, SR_CONTROL_KIND(ROLE), own->permission->role);
    case SR_CONTROL_KIND(RULE):
        return !stays(difference, SR_CONTROL_KIND(ROLE), own->rule->role);
    default:
        return false;
    }
}

/* ---- The policy ---- */

static Strongroom__V1__PolicyApplyRequest settings_of(const Strongroom__ControlValue *value)
{
    Strongroom__V1__PolicyApplyRequest request = STRONGROOM__V1__POLICY_APPLY_REQUEST__INIT;
    if (value != NULL) {
        request.settings = value->policy->settings;
        request.n_settings = value->policy->n_settings;
    }
    return request;
}

/* Appends each setting of @from that @other lacks, after @label. */
static void append_missing(const Strongroom__V1__PolicyApplyRequest *from,
                           const Strongroom__V1__PolicyApplyRequest *other, const char *label,
                           struct sr_buf *text)
{
    for (size_t i = 0; i < from->n_settings; i++) {
        const Strongroom__V1__PolicySetting *setting = from->settings[i];
        bool is_found = false;
        for (size_t k = 0; !is_found && k < other->n_settings; k++) {
            is_found = strcmp(other->settings[k]->path, setting->path) == 0 &&
                       strcmp(other->settings[k]->value, setting->value) == 0;
        }
        if (!is_found) {
            row_text_append(text, label, sr_bytes_of(setting->path));
            row_text_append(text, "=", sr_bytes_of(setting->value));
        }
    }
}

static bool are_same_settings(const Strongroom__V1__PolicyApplyRequest *a,
                              const Strongroom__V1__PolicyApplyRequest *b)
{
    SR_AUTO(sr_buf_close) struct sr_buf missing = {0};
    append_missing(a, b, "", &missing);
    append_missing(b, a, "", &missing);
    return missing.size == 0;
}

/* Any policy may be requested, because the server makes one that weakens protection wait. The text
 * has the settings that differ, so that the consent is to exactly this policy. */
static void merge_policy(const struct difference *difference)
{
    Strongroom__V1__PolicyApplyRequest own = settings_of(difference->own);
    Strongroom__V1__PolicyApplyRequest request = settings_of(difference->other);
    Strongroom__V1__PendingAction action = SR_ACTION(POLICY, policy, &request);
    const Strongroom__V1__PendingAction *pending = own_action(difference, &action);
    if (difference->other == NULL) {
        list_only(difference);
    } else if (!are_same_settings(&own, &request) &&
               (pending == NULL || !are_same_settings(pending->policy, &request))) {
        struct sr_buf *text = merge_add_call(difference, MERGE_CONFIGURE, "apply",
                                             SR_METHOD_POLICY_APPLY, &request.base);
        append_missing(&own, &request, " -", text);
        append_missing(&request, &own, " +", text);
    }
}

static void merge_hold(const struct difference *difference)
{
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    Strongroom__V1__PendingAction release = SR_ACTION(RELEASE_HOLD, release_hold, &request);
    request.subject = difference->named->hold->subject;
    request.case_name = difference->named->hold->case_name;
    request.reason = sr_unconst(MERGE_REASON);
    /* A release has to wait, so the hold will still block an erasure that followed it. The command
     * must then report the merge as incomplete (merge_changes_follows_release). */
    if (difference->other == NULL) {
        sr_hold_set_put(&difference->changes->released, difference->named->hold);
    }
    if (difference->own == NULL) {
        request.is_prefix = difference->named->hold->is_prefix;
        request.allow_empty = true; /* its records may be only in the remainder */
        char *reason = difference->named->hold->reason;
        request.reason = reason[0] != 0 ? reason : request.reason;
        merge_add_call(difference, MERGE_PROTECT, "place", SR_METHOD_POLICY_HOLD, &request.base);
    } else if (difference->other == NULL && own_action(difference, &release) == NULL) {
        merge_add_call(difference, MERGE_ERASE, "release", SR_METHOD_POLICY_RELEASE_HOLD,
                       &request.base);
    }
}

/* A row lacks the CA's revocation list, so the server cannot verify it. The IDs are therefore
 * collected for the pending action that records the merge (decision 0211). A tombstone only shows
 * that the other cluster's list was full, and reinstates nothing. */
static void merge_revocation(const struct difference *difference)
{
    if (difference->other != NULL) {
        uint64_t id = difference->other->revocation;
        sr_buf_append(&difference->changes->revocations, &id, sizeof(id));
        merge_add_without_call(difference, MERGE_RECORD, "add");
    }
}

/* An attacker's cluster would have revoked the honest administrators, so their revocations are only
 * listed. If the policy names no administrators, any identity may be one. */
static void merge_revoked_identity(const struct difference *difference)
{
    const struct sr_policy *policy = &difference->changes->own_policy;
    const Strongroom__V1__RevokedIdentity *revoked = difference->named->revoked_identity;
    char reason[sizeof(MERGE_REASON) + SR_ACTOR_BYTES_MAX + 32];
    (void)snprintf(reason, sizeof(reason), MERGE_REASON ", where %.*s revoked it",
                   SR_ACTOR_BYTES_MAX, revoked->administrator);
    Strongroom__V1__IdentityRequest request = STRONGROOM__V1__IDENTITY_REQUEST__INIT;
    request.name = revoked->name;
    request.reason = reason;
    if (difference->own == NULL && policy->cluster.administrators_count > 0 &&
        !sr_policy_lists_administrator(policy, revoked->name)) {
        merge_add_call(difference, MERGE_RESTRICT, "add", SR_METHOD_POLICY_REVOKE_IDENTITY,
                       &request.base);
    } else if (difference->own == NULL || difference->other == NULL) {
        list_only(difference);
    }
}

/* Whether the other cluster has purged @key, and the running one has not. */
static bool has_newer_purge(const struct difference *difference, struct sr_bytes key)
{
    const struct sr_control_index *newer = &difference->changes->newer;
    uint8_t id[SR_CONTROL_KEY_ID_BYTES];
    sr_control_key_id(key, id);
    for (size_t i = 0; i < newer->count; i++) {
        const Strongroom__ControlValue *value = newer->rows[i].id[0] == SR_CONTROL_KIND(PURGE)
                                                    ? merge_value_of(difference, &newer->rows[i])
                                                    : NULL;
        if (value != NULL && memcmp(value->purge->key_id.data, id, sizeof(id)) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the other cluster has carried out the own @action. That leaves a tombstone, just as a
 * cancellation does, so only its effect distinguishes them. The merge does not cancel such an
 * action. The effect is recognized only for a policy, the release of a hold, and a purge. An action
 * of any other kind is canceled. */
static bool was_carried_out(const struct difference *difference,
                            const Strongroom__V1__PendingAction *action)
{
    const struct sr_control_index *newer = &difference->changes->newer;
    if (action->kind_case == SR_ACTION_KIND(POLICY)) {
        Strongroom__V1__PolicyApplyRequest applied = settings_of(merge_value_of(
            difference, merge_find_named(newer, SR_CONTROL_KIND(POLICY), sr_bytes_of(""))));
        return are_same_settings(action->policy, &applied);
    }
    if (action->kind_case == SR_ACTION_KIND(RELEASE_HOLD)) {
        uint8_t id[SR_CONTROL_ID_BYTES];
        sr_control_hold_id(action->release_hold->subject, action->release_hold->case_name, id);
        const struct sr_control_row *hold = sr_control_index_find(newer, id);
        return hold != NULL && !merge_has_value(hold);
    }
    return action->kind_case == SR_ACTION_KIND(PURGE) &&
           has_newer_purge(difference, sr_bytes_from(action->purge->key));
}

static void merge_pending(const struct difference *difference)
{
    const Strongroom__V1__PendingAction *action = difference->named->pending;
    Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
    request.id = action->id;
    request.reason = sr_unconst(MERGE_REASON);
    if (difference->other != NULL) {
        list_only(difference);
    } else if (!was_carried_out(difference, action)) {
        merge_add_call(difference, MERGE_PROTECT, "cancel", SR_METHOD_POLICY_CANCEL, &request.base);
    }
}

/* ---- All rows ---- */

static void translate(const struct difference *difference)
{
    if (sr_control_is_register_kind(difference->row->id[0])) {
        if (difference->named->kind_case == SR_CONTROL_KIND(OPEN_REQUEST)) {
            merge_open_request(difference);
        } else {
            merge_closed_request(difference);
        }
        return;
    }
    /* The conflict of a date is added later, when its subject has been resolved. */
    if (!merge_is_newer(difference->changes, difference->row) &&
        difference->named->kind_case != SR_CONTROL_KIND(RETAIN_UNTIL)) {
        add_conflict(difference);
        return;
    }
    switch (difference->named->kind_case) {
    case SR_CONTROL_KIND(AUTHENTICATION):
        merge_authentication(difference);
        break;
    case SR_CONTROL_KIND(USER):
    case SR_CONTROL_KIND(ROLE):
        merge_principal(difference);
        break;
    case SR_CONTROL_KIND(PASSWORD):
        merge_password(difference);
        break;
    case SR_CONTROL_KIND(GRANT):
        merge_grant(difference);
        break;
    case SR_CONTROL_KIND(PERMISSION):
        merge_permission(difference);
        break;
    case SR_CONTROL_KIND(RULE):
        merge_rule(difference);
        break;
    case SR_CONTROL_KIND(POLICY):
        merge_policy(difference);
        break;
    case SR_CONTROL_KIND(HOLD):
        merge_hold(difference);
        break;
    case SR_CONTROL_KIND(REVOCATION):
        merge_revocation(difference);
        break;
    case SR_CONTROL_KIND(REVOKED_IDENTITY):
        merge_revoked_identity(difference);
        break;
    case SR_CONTROL_KIND(PENDING):
        merge_pending(difference);
        break;
    case SR_CONTROL_KIND(HIDDEN):
        merge_hidden(difference);
        break;
    case SR_CONTROL_KIND(RETAIN_UNTIL):
        sr_buf_append(&difference->changes->dated_ids, difference->row->id + 1,
                      SR_CONTROL_ID_BYTES - 1);
        break;
    default:
        list_only(difference);
        break;
    }
}

static int compare_row(struct merge_changes *changes, const struct sr_control_row *row,
                       struct sr_err *err)
{
    const struct sr_control_row *own = sr_control_index_find(&changes->own, row->id);
    /* A person can return and be erased again. Both rows have equal values, so the comparison below
     * would skip the second erasure. */
    if (row->id[0] == SR_CONTROL_KIND(ERASURE)) {
        merge_note_erasure(changes, row);
        return SR_OK;
    }
    if (merge_has_value(own) ? sr_bytes_equal(own->value, row->value) : !merge_has_value(row)) {
        return SR_OK;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *own_value = NULL, *other_value = NULL;
    if (merge_has_value(own)) {
        SR_TRY(sr_control_value_unpack(own, &arena, &own_value, err));
    }
    if (merge_has_value(row)) {
        SR_TRY(sr_control_value_unpack(row, &arena, &other_value, err));
    }
    sr_check(own_value != NULL || other_value != NULL);
    struct difference difference = {.changes = changes,
                                    .arena = &arena,
                                    .row = row,
                                    .own = own_value,
                                    .other = other_value,
                                    .named = other_value != NULL ? other_value : own_value};
    /* If the other cluster has created a name again, a row of that name is two changes: the removal
     * of the own fact, and a new one. */
    if (own_value != NULL && other_value != NULL && merge_is_newer(changes, row) &&
        has_deleted_owner(&difference)) {
        struct difference removal = difference;
        removal.other = NULL;
        removal.named = own_value;
        translate(&removal);
        difference.own = NULL;
    }
    translate(&difference);
    return SR_OK;
}

int merge_changes_list(struct merge_changes *changes, struct sr_bytes own, struct sr_bytes other,
                       const char *caller, struct sr_err *err)
{
    sr_control_newer(own, other, &changes->newer_rows);
    changes->caller = caller;
    changes->own = sr_control_index_of(own);
    changes->other = sr_control_index_of(other);
    changes->newer = sr_control_index_of(sr_buf_bytes(&changes->newer_rows));
    (void)sr_control_later_policy(own, &(struct sr_control_stamp){0}, &changes->own_policy);
    for (size_t i = 0; i < changes->other.count; i++) {
        const struct sr_control_row *row = &changes->other.rows[i];
        if (merge_is_newer(changes, row)) {
            SR_TRY(merge_check_pattern(changes, row, err));
            SR_TRY(compare_row(changes, row, err));
        } else if (row->id[0] != SR_CONTROL_KIND(ERASURE) && may_be_unseen(changes, row)) {
            /* An erasure that is not newer is no conflict, because both have erased that subject.
             */
            SR_TRY(compare_row(changes, row, err));
        }
    }
    merge_terminate_texts(changes, 0);
    return SR_OK;
}

const struct merge_change *merge_changes_at(const struct merge_changes *changes, size_t index)
{
    const struct merge_change *list = (const void *)changes->list.data;
    return index < changes->list.size / sizeof(*list) ? &list[index] : NULL;
}

void merge_changes_close(struct merge_changes *changes)
{
    struct merge_change *list = (void *)changes->list.data;
    for (size_t i = 0; i < changes->list.size / sizeof(*list); i++) {
        sr_message_free(list[i].request);
        sr_buf_close(&list[i].text);
    }
    sr_control_index_close(&changes->own);
    sr_control_index_close(&changes->other);
    sr_control_index_close(&changes->newer);
    sr_policy_close(&changes->own_policy);
    sr_hold_set_unref(changes->released);
    sr_buf_close(&changes->list);
    sr_buf_close(&changes->retired_ids);
    sr_buf_close(&changes->resolved_ids);
    sr_buf_close(&changes->erased_ids);
    sr_buf_close(&changes->dated_ids);
    sr_buf_close(&changes->revocations);
    sr_buf_wipe(&changes->newer_rows);
}
