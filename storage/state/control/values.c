/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates users, the policy, and legal holds into control rows, the facts that a takeover from
 * an old backup or disk must not roll back (docs/formats/control-rows.md). A row's ID is its kind
 * and a hash of its name. A takeover keeps only the latest row of each ID, so the name determines
 * which changes override each other. A user's password and grants are separate rows, so that a new
 * password in one cluster does not undo a revoked role in another.
 *
 * Apply lists the rows before and after a command, and stamps those whose bytes differ. So a value
 * omits progress and revisions of records, which would make an unchanged fact look new. Names are
 * part of the stored format: if one changed, the rows in older backups would be rejected.
 */
#include "storage/state/control/values.h"

#include <string.h>

#include "base/check.h"
#include "proto/pending_action.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_table.h"
#include "storage/policy/index_definition.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/pending/validate.h"

/* The row of an erasure does not name its person, so a takeover takes the subject's ID from the
 * row's ID. */
_Static_assert(SR_CONTROL_ID_BYTES == 1 + SR_SUBJECT_ID_BYTES, "an ID identifies its subject");

/* ---- Names ---- */

/* The name is hashed so that IDs have one size, and so that a tombstone, the permanent row of a
 * removed fact, does not contain it. */
void sr_control_id(Strongroom__ControlValue__KindCase kind, struct sr_bytes name,
                   uint8_t ret[SR_CONTROL_ID_BYTES])
{
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(kind > 0 && kind <= UINT8_MAX && sr_sha256(name, digest, NULL) == SR_OK);
    ret[0] = (uint8_t)kind;
    memcpy(ret + 1, digest, SR_CONTROL_ID_BYTES - 1);
}

void sr_control_hold_id(ProtobufCBinaryData subject, const char *case_name,
                        uint8_t ret[SR_CONTROL_ID_BYTES])
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    sr_hold_append_name(subject, case_name, &name);
    sr_control_id(SR_CONTROL_KIND(HOLD), sr_buf_bytes(&name), ret);
}

/* The row of a purge is kept forever, so it has this hash instead of the key, which can name a
 * person. */
void sr_control_key_id(struct sr_bytes key, uint8_t ret[SR_CONTROL_KEY_ID_BYTES])
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(PURGE), key, id);
    memcpy(ret, id + 1, SR_CONTROL_KEY_ID_BYTES);
}

/* For names of several parts. Without the size, ("ab", "c") would be ("a", "bc"). */
static void append_part(struct sr_buf *name, struct sr_bytes part)
{
    sr_buf_append_u32(name, (uint32_t)part.size);
    sr_buf_append(name, part.data, part.size);
}

static void append_range(struct sr_buf *name, const Strongroom__ControlPrincipal *role,
                         ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    append_part(name, sr_bytes_of(role->name));
    append_part(name, sr_bytes_from(key));
    append_part(name, sr_bytes_from(range_end));
}

/* Whether @value has all of its messages. Only one from another source can lack any. protobuf-c has
 * NULL for an absent message, which append_name and the code that installs the row would
 * dereference. */
static bool is_complete(const Strongroom__ControlValue *value)
{
    switch (value->kind_case) {
    case SR_CONTROL_KIND(USER):
        return value->user->user != NULL;
    case SR_CONTROL_KIND(PASSWORD):
        return value->password->user != NULL;
    case SR_CONTROL_KIND(GRANT):
        return value->grant->user != NULL && value->grant->role != NULL;
    case SR_CONTROL_KIND(PERMISSION):
        return value->permission->role != NULL && value->permission->permission != NULL;
    case SR_CONTROL_KIND(RULE):
        return value->rule->role != NULL && value->rule->rule != NULL;
    case SR_CONTROL_KIND(HIDDEN):
        return value->hidden->request != NULL;
    case SR_CONTROL_KIND(OPEN_REQUEST):
        return value->open_request->request != NULL && value->open_request->subject.len > 0;
    case SR_CONTROL_KIND(DROPPED_REQUEST):
        return value->dropped_request->request != NULL && value->dropped_request->end != NULL;
    case SR_CONTROL_KIND(PURGE):
        return value->purge->key_id.len == SR_CONTROL_KEY_ID_BYTES &&
               sr_purge_scope_is_valid(value->purge->scope);
    case SR_CONTROL_KIND(PENDING):
        return value->pending->kind_case != SR_ACTION_KIND(PURGE) ||
               sr_purge_scope_is_valid(value->pending->purge->scope);
    default:
        return true;
    }
}

/* Appends the name of the row that has @value. Returns false for an unknown kind, and for an
 * erasure or a retain-until date, whose value must not name the person. */
static bool append_name(struct sr_buf *name, const Strongroom__ControlValue *value)
{
    switch (value->kind_case) {
    case SR_CONTROL_KIND(AUTHENTICATION):
    case SR_CONTROL_KIND(POLICY):
        return true; /* there is only one of each */
    case SR_CONTROL_KIND(USER):
        sr_buf_append_text(name, value->user->user->name);
        return true;
    case SR_CONTROL_KIND(PASSWORD):
        sr_buf_append_text(name, value->password->user->name);
        return true;
    case SR_CONTROL_KIND(GRANT):
        append_part(name, sr_bytes_of(value->grant->user->name));
        append_part(name, sr_bytes_of(value->grant->role->name));
        return true;
    case SR_CONTROL_KIND(ROLE):
        sr_buf_append_text(name, value->role->name);
        return true;
    case SR_CONTROL_KIND(PERMISSION):
        /* The type of access is not in the name, so that a later permission for the same range
         * replaces the earlier one. */
        append_range(name, value->permission->role, value->permission->permission->key,
                     value->permission->permission->range_end);
        return true;
    case SR_CONTROL_KIND(RULE):
        /* In contrast, a role can have rules of different kinds for one range, and each is granted
         * and revoked separately. */
        append_range(name, value->rule->role, value->rule->rule->key, value->rule->rule->range_end);
        sr_buf_append_u32(name, (uint32_t)value->rule->rule->kind);
        sr_buf_append_text(name, value->rule->rule->pattern);
        return true;
    case SR_CONTROL_KIND(HOLD):
        sr_hold_append_name(value->hold->subject, value->hold->case_name, name);
        return true;
    case SR_CONTROL_KIND(REVOKED_IDENTITY):
        sr_buf_append_text(name, value->revoked_identity->name);
        return true;
    case SR_CONTROL_KIND(REVOCATION):
        sr_buf_append_u64(name, value->revocation);
        return true;
    case SR_CONTROL_KIND(PENDING):
        /* Its ID would not do: two clusters assign the same ones, and a merge could then keep two
         * pending policies. */
        sr_action_append_object(value->pending, name);
        return true;
    case SR_CONTROL_KIND(INDEX):
        sr_buf_append_text(name, value->index->name);
        return true;
    case SR_CONTROL_KIND(HIDDEN):
        sr_buf_append(name, value->hidden->request->subject.data,
                      value->hidden->request->subject.len);
        return true;
    case SR_CONTROL_KIND(OPEN_REQUEST):
        sr_buf_append(name, value->open_request->subject.data, value->open_request->subject.len);
        return true;
    case SR_CONTROL_KIND(PURGE):
        /* With one row for each key, a merge would lose a purge of a diverged cluster. */
        sr_buf_append(name, value->purge->key_id.data, value->purge->key_id.len);
        sr_buf_append_u64(name, (uint64_t)value->purge->scope->revision);
        sr_buf_append_u64(name, value->purge->scope->time_ms);
        return true;
    default:
        return false;
    }
}

static bool id_of_value(const Strongroom__ControlValue *value, uint8_t ret[SR_CONTROL_ID_BYTES])
{
    SR_AUTO(sr_buf_close) struct sr_buf name = {0};
    if (!is_complete(value) || !append_name(&name, value)) {
        return false;
    }
    sr_control_id(value->kind_case, sr_buf_bytes(&name), ret);
    return true;
}

/* ---- Values ---- */

/* The packed value can contain a password hash or a person's name, so it is wiped. Only a bug can
 * fail the check, because values from other sources are validated when they are unpacked. */
void sr_control_list_value(const Strongroom__ControlValue *value, struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    struct sr_control_row row = {.value = sr_message_append(&packed, &value->base)};
    sr_check(id_of_value(value, row.id));
    sr_control_row_pack(&row, out);
}

/* The revision, the number of records, and the progress belong to this store. A takeover determines
 * them again when it repeats the request. */
Strongroom__HiddenSubject sr_control_request_of(const struct sr_hidden_subject *hidden)
{
    Strongroom__HiddenSubject request = STRONGROOM__HIDDEN_SUBJECT__INIT;
    request.subject = sr_binary_from(hidden->prefix);
    request.time_ms = hidden->time_ms;
    request.requester = sr_unconst(hidden->requester);
    request.reason = sr_unconst(hidden->reason);
    request.grace_period_ms = hidden->grace_period_ms;
    return request;
}

/* Whether the values of @kind have no name, mostly because they outlive the erasure of a person. */
static bool is_nameless(Strongroom__ControlValue__KindCase kind)
{
    return kind == SR_CONTROL_KIND(ERASURE) || kind == SR_CONTROL_KIND(RETAIN_UNTIL) ||
           kind == SR_CONTROL_KIND(CERTIFICATE) || kind == SR_CONTROL_KIND(DROPPED_REQUEST) ||
           kind == SR_CONTROL_KIND(RETIRED_ID);
}

int sr_control_value_unpack(const struct sr_control_row *row, struct sr_arena *arena,
                            Strongroom__ControlValue **ret, struct sr_err *err)
{
    struct sr_err cause = {0};
    uint8_t id[SR_CONTROL_ID_BYTES];
    Strongroom__ControlValue *value = (Strongroom__ControlValue *)sr_message_unpack_known(
        &strongroom__control_value__descriptor, arena, row->value.data, row->value.size, &cause);
    if (value == NULL) {
        /* SR_FORMAT means that a later version has written the row, which calls for an upgrade, and
         * is no corruption. */
        return sr_err_set(err, cause.status == SR_FORMAT ? SR_FORMAT : SR_CORRUPT,
                          "control row of kind %u: %s", row->id[0], cause.text);
    }
    /* A value under another ID would escape the later rows of its fact, such as a user's deletion.
     * Without a name in the value, only its kind can be checked. */
    bool is_own = is_nameless(value->kind_case)
                      ? row->id[0] == value->kind_case && is_complete(value)
                      : id_of_value(value, id) && memcmp(id, row->id, sizeof(id)) == 0;
    if (!is_own) {
        return sr_err_set(err, SR_CORRUPT, "control row of kind %u: its value has another name",
                          row->id[0]);
    }
    *ret = value;
    return SR_OK;
}

bool sr_control_is_final_erasure(const struct sr_control_row *row)
{
    if (row == NULL || row->id[0] != SR_CONTROL_KIND(ERASURE) || row->value.size == 0) {
        return false;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    return sr_control_value_unpack(row, &arena, &value, &(struct sr_err){0}) == SR_OK &&
           value->erasure->is_final;
}

struct sr_control_stamp sr_control_erasure_origin(const struct sr_control_row *row)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    if (row->value.size == 0 ||
        sr_control_value_unpack(row, &arena, &value, &(struct sr_err){0}) != SR_OK ||
        value->erasure->keys_cluster_id == 0) {
        return row->stamp;
    }
    return (struct sr_control_stamp){.cluster_id = value->erasure->keys_cluster_id,
                                     .index = value->erasure->keys_index};
}

/* ---- The policy ---- */

/* @ret borrows from the merged list @rows. */
static bool find_policy_row(struct sr_bytes rows, struct sr_control_row *ret)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    while (sr_control_row_read(&reader, ret)) {
        if (ret->id[0] == SR_CONTROL_KIND(POLICY)) {
            return ret->value.size > 0;
        }
    }
    return false;
}

struct sr_control_stamp sr_control_policy_stamp(struct sr_bytes rows)
{
    struct sr_control_row row;
    return find_policy_row(rows, &row) ? row.stamp : (struct sr_control_stamp){0};
}

/* A takeover calls this after each round of reading, because a later policy may name further
 * targets. Raising @after makes it follow each policy only once. An invalid policy is ignored here,
 * because installing its row reports that. */
bool sr_control_later_policy(struct sr_bytes rows, struct sr_control_stamp *after,
                             struct sr_policy *ret)
{
    struct sr_control_row row;
    if (!find_policy_row(rows, &row) || sr_control_stamp_compare(row.stamp, *after) <= 0) {
        return false;
    }
    *after = row.stamp;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    Strongroom__ControlValue *value = NULL;
    struct sr_err ignored = {0};
    return sr_control_value_unpack(&row, &arena, &value, &ignored) == SR_OK &&
           sr_policy_unpack(value->policy->settings, value->policy->n_settings, ret, &ignored) ==
               SR_OK;
}

/* ---- Differences ---- */

/* One of protobuf-c's lists of messages, which have a type for each message. */
struct messages {
    const void *list;
    size_t count;
    const void *state; /* that has the list */
};

typedef void lister(const void *state, void *message, struct sr_buf *out);

/* The pointer is copied as bytes, because reading it as a void * would violate C's aliasing
 * rules. */
static void *message_at(struct messages messages, size_t at)
{
    void *message;
    memcpy(&message, (const uint8_t *)messages.list + at * sizeof(message), sizeof(message));
    return message;
}

static bool are_equal(const ProtobufCMessage *a, const ProtobufCMessage *b, struct sr_buf *scratch)
{
    sr_buf_clear(scratch);
    /* protobuf-c cannot compare messages, so both are packed. Only the size of the first is kept,
     * because the second append can move the buffer. */
    size_t size = sr_message_append(scratch, a).size;
    struct sr_bytes second = sr_message_append(scratch, b);
    return sr_bytes_equal((struct sr_bytes){scratch->data, size}, second);
}

/* Lists both without their common start and end. A command usually changes one element, and hashing
 * the names of thousands of others would dominate its cost. Equal elements between two changes are
 * listed too. That is harmless, because the caller compares the rows. */
static void list_changed(struct messages before, struct messages after, lister *list,
                         struct sr_buf *before_rows, struct sr_buf *after_rows)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    size_t first = 0;
    while (first < before.count && first < after.count &&
           are_equal(message_at(before, first), message_at(after, first), &scratch)) {
        first++;
    }
    while (first < before.count && first < after.count &&
           are_equal(message_at(before, before.count - 1), message_at(after, after.count - 1),
                     &scratch)) {
        before.count--;
        after.count--;
    }
    for (size_t i = first; i < before.count; i++) {
        list(before.state, message_at(before, i), before_rows);
    }
    for (size_t i = first; i < after.count; i++) {
        list(after.state, message_at(after, i), after_rows);
    }
}

/* ---- Users ---- */

static void list_authentication(const Strongroom__AuthState *state, struct sr_buf *out)
{
    Strongroom__ControlValue value = SR_CONTROL_VALUE(AUTHENTICATION, authentication, true);
    /* The row exists only while authentication is enabled, so disabling it leaves a tombstone. */
    if (state->enabled) {
        sr_control_list_value(&value, out);
    }
}

/* Identifies a user or a role. The revision distinguishes it from a later one with the same name,
 * to which a merged password or grant must not apply. */
static Strongroom__ControlPrincipal principal_of(char *name, uint64_t created_revision)
{
    Strongroom__ControlPrincipal principal = STRONGROOM__CONTROL_PRINCIPAL__INIT;
    principal.name = name;
    principal.created_revision = created_revision;
    return principal;
}

/* The role root can be granted before it is created, so it always counts as the same role. */
static Strongroom__ControlPrincipal granted_role(const Strongroom__AuthState *state, char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(state, name, &found);
    return principal_of(
        name, found && strcmp(name, SR_ROOT) != 0 ? state->roles[at]->created_revision : 0);
}

static void list_user(const void *state, void *message, struct sr_buf *out)
{
    const Strongroom__User *from = message;
    Strongroom__ControlPrincipal principal = principal_of(from->name, from->created_revision);
    Strongroom__ControlUser user = STRONGROOM__CONTROL_USER__INIT;
    Strongroom__ControlPassword password = STRONGROOM__CONTROL_PASSWORD__INIT;
    Strongroom__ControlGrant grant = STRONGROOM__CONTROL_GRANT__INIT;
    user.user = password.user = grant.user = &principal;
    user.no_password = from->no_password;
    password.hash = from->hash;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(USER, user, &user);
    sr_control_list_value(&value, out);
    if (from->hash[0] != 0) {
        value = SR_CONTROL_VALUE(PASSWORD, password, &password);
        sr_control_list_value(&value, out);
    }
    for (size_t i = 0; i < from->n_roles; i++) {
        Strongroom__ControlPrincipal role = granted_role(state, from->roles[i]);
        grant.role = &role;
        value = SR_CONTROL_VALUE(GRANT, grant, &grant);
        sr_control_list_value(&value, out);
    }
}

static void list_role(const void *state, void *message, struct sr_buf *out)
{
    (void)state;
    const Strongroom__Role *from = message;
    Strongroom__ControlPrincipal principal = principal_of(from->name, from->created_revision);
    Strongroom__ControlPermission permission = STRONGROOM__CONTROL_PERMISSION__INIT;
    Strongroom__ControlRule rule = STRONGROOM__CONTROL_RULE__INIT;
    permission.role = rule.role = &principal;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(ROLE, role, &principal);
    sr_control_list_value(&value, out);
    for (size_t i = 0; i < from->n_permissions; i++) {
        permission.permission = from->permissions[i];
        value = SR_CONTROL_VALUE(PERMISSION, permission, &permission);
        sr_control_list_value(&value, out);
    }
    for (size_t i = 0; i < from->n_rules; i++) {
        rule.rule = from->rules[i];
        value = SR_CONTROL_VALUE(RULE, rule, &rule);
        sr_control_list_value(&value, out);
    }
}

void sr_control_list_users(const Strongroom__AuthState *before, const Strongroom__AuthState *after,
                           struct sr_buf *before_rows, struct sr_buf *after_rows)
{
    list_authentication(before, before_rows);
    list_authentication(after, after_rows);
    list_changed((struct messages){before->users, before->n_users, before},
                 (struct messages){after->users, after->n_users, after}, list_user, before_rows,
                 after_rows);
    list_changed((struct messages){before->roles, before->n_roles, before},
                 (struct messages){after->roles, after->n_roles, after}, list_role, before_rows,
                 after_rows);
}

/* ---- The policy record ---- */

void sr_control_list_hold(const Strongroom__V1__LegalHold *hold, struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    Strongroom__V1__LegalHold portable = *hold;
    /* The revision from which a hold retains history differs between stores. It is kept outside the
     * value, where a merge ignores it. */
    portable.revision = 0;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(HOLD, hold, &portable);
    struct sr_control_row row = {.value = sr_message_append(&packed, &value.base),
                                 .retained_from = hold->revision};
    sr_control_hold_id(hold->subject, hold->case_name, row.id);
    sr_control_row_pack(&row, out);
}

static void list_hold(void *out, const Strongroom__V1__LegalHold *hold)
{
    sr_control_list_hold(hold, out);
}

/* NULL is the empty set, so the subtraction visits every hold. */
void sr_control_list_holds(const struct sr_hold_set *holds, struct sr_buf *out)
{
    sr_hold_set_subtract(holds, NULL, list_hold, out);
}

/* The row omits the progress of the grace period. Each advance would otherwise be a change of
 * access that needs a backup, and a takeover restarts the period anyway. */
static void list_action(const void *state, void *message, struct sr_buf *out)
{
    (void)state;
    Strongroom__V1__PendingAction action = *(const Strongroom__V1__PendingAction *)message;
    action.elapsed_ms = 0;
    action.is_counting = false;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(PENDING, pending, &action);
    sr_control_list_value(&value, out);
}

/* The row has only the definition and the state of the index. The other fields belong to the
 * records. Some are keys, which an erasure must remove. */
static void list_index(const void *state, void *message, struct sr_buf *out)
{
    (void)state;
    const Strongroom__V1__IndexStatus *from = message;
    const Strongroom__V1__IndexCreateRequest definition = sr_index_definition_of(from);
    Strongroom__V1__IndexStatus index = sr_index_defined(&definition);
    index.state = from->state;
    index.was_ready = from->was_ready;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(INDEX, index, &index);
    sr_control_list_value(&value, out);
}

/* The settings are one row, because they are valid only as a whole. Version 0 means no policy. */
static void list_settings(const Strongroom__V1__PolicyState *state, struct sr_buf *out)
{
    Strongroom__ControlPolicy policy = STRONGROOM__CONTROL_POLICY__INIT;
    policy.version = state->version;
    policy.settings = state->settings;
    policy.n_settings = state->n_settings;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(POLICY, policy, &policy);
    if (state->version > 0) {
        sr_control_list_value(&value, out);
    }
}

static void list_revocations(const Strongroom__V1__PolicyState *state, size_t first,
                             struct sr_buf *out)
{
    for (size_t i = first; i < state->n_revoked; i++) {
        Strongroom__ControlValue value =
            SR_CONTROL_VALUE(REVOCATION, revocation, state->revoked[i]);
        sr_control_list_value(&value, out);
    }
}

static void list_revoked_identity(const void *state, void *message, struct sr_buf *out)
{
    (void)state;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(REVOKED_IDENTITY, revoked_identity, message);
    sr_control_list_value(&value, out);
}

void sr_control_list_policy(const Strongroom__V1__PolicyState *before,
                            const Strongroom__V1__PolicyState *after, struct sr_buf *before_rows,
                            struct sr_buf *after_rows)
{
    /* Each change of the settings changes the version, so equal versions need no comparison. */
    if (before->version != after->version) {
        list_settings(before, before_rows);
        list_settings(after, after_rows);
    }
    /* As in list_changed, the unchanged start of the list is not hashed. */
    size_t common = 0;
    while (common < before->n_revoked && common < after->n_revoked &&
           before->revoked[common] == after->revoked[common]) {
        common++;
    }
    list_revocations(before, common, before_rows);
    list_revocations(after, common, after_rows);
    list_changed(
        (struct messages){before->revoked_identities, before->n_revoked_identities, before},
        (struct messages){after->revoked_identities, after->n_revoked_identities, after},
        list_revoked_identity, before_rows, after_rows);
    list_changed((struct messages){before->pending, before->n_pending, before},
                 (struct messages){after->pending, after->n_pending, after}, list_action,
                 before_rows, after_rows);
    list_changed((struct messages){before->indexes, before->n_indexes, before},
                 (struct messages){after->indexes, after->n_indexes, after}, list_index,
                 before_rows, after_rows);
}
