/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the users, roles, and indexes that a policy file declares. They are carried out as the
 * calls that they stand for, so that both follow the same rules and edit the same state (decision
 * 0217). In particular, a file that widens access waits for a second administrator, as the call
 * would.
 *
 * Apply has no rollback, and a rejected policy must change nothing. So its changes are first tried
 * on a copy of the users and the indexes, which also shows whether any of them must wait.
 */
#include "storage/state/policy_change/declared.h"

#include "base/check.h"
#include "proto/rejection.h"
#include "storage/encryption/curves.h"
#include "storage/policy/declarations.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/policy_change/access_command.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/users/reconcile.h"
#include "storage/state/users/users_command.h"
#include "storage/state/users/users_state.h"

/* The declared changes, executed on a copy of the users. is_widening is kept for the audit entries,
 * which are written only once all changes have succeeded. The states against which they were
 * classified are gone by then. */
struct trial {
    struct sr_arena arena;
    Strongroom__AuthState *users;
    struct sr_access_changes changes;
    struct sr_buf is_widening; /* one byte for each change that was tried */
    bool widens;
};

static void trial_close(struct trial *trial)
{
    sr_access_changes_close(&trial->changes);
    sr_buf_close(&trial->is_widening);
    sr_arena_close(&trial->arena);
}

/* The trial runs several times for one policy: for its checks, and to apply it. @describes selects
 * the run that lists the widening changes in the audit entry, so that they are not repeated. */
static int try_changes(struct trial *trial, struct sr_policy_step *step, bool describes)
{
    sr_arena_init(&trial->arena, SR_APPLY_UNPACK_BYTES_MAX);
    trial->users = sr_users_state_copy(step->store, &trial->arena);
    /* A user or role that has had access to protected keys stays guarded. Otherwise a thief could
     * revoke a user's role, set the password, and wait until the role is granted again. Separate
     * calls would each record those names, but the trial installs nothing in between, so it does
     * that first. */
    sr_remember_guarded_names(&trial->arena, trial->users,
                              &sr_access_protected_keys(sr_step_access(step))->ranges);
    sr_access_changes_open(&trial->changes, trial->users, &step->policy);
    const struct sr_widening_scope scope = {.users = trial->users,
                                            .keys =
                                                sr_access_guarded_keys(step->store, step->command),
                                            .policy = &step->next,
                                            .is_level_1 = sr_apply_feature_level(step->store) <= 1};
    for (size_t i = 0; i < trial->changes.count; i++) {
        Strongroom__AuthChange *change = &trial->changes.list[i];
        /* Each change is classified against the result of the earlier ones, as a separate call
         * would be. For example, granting a new role can widen access through the permissions that
         * the same file has given it. */
        bool widens = sr_access_change_widens(&scope, change);
        if (widens && describes) {
            Strongroom__V1__PendingAction action = SR_ACTION(ACCESS, access, change);
            sr_access_describe(step, &action);
        }
        sr_buf_append_u8(&trial->is_widening, widens);
        trial->widens |= widens;
        SR_TRY(sr_reject(step->err, sr_access_changes_execute(&trial->changes, i, trial->users,
                                                              &step->policy.auth)));
    }
    /* Only the final state is installed, so the size limit applies to that alone. */
    return sr_users_are_too_large(trial->users) ? sr_reject(step->err, SR_API_USERS_FULL) : SR_OK;
}

static int check_indexes(struct sr_policy_step *step, bool describes,
                         enum sr_policy_order *ret_order)
{
    enum sr_policy_order order = SR_POLICY_SAME;
    Strongroom__V1__IndexCreateRequest requests[SR_INDEXES_MAX];
    struct sr_index_fields fields[SR_INDEXES_MAX];
    for (unsigned i = 0; i < step->policy.indexes_count; i++) {
        const struct sr_declared_index *index = &step->policy.indexes[i];
        requests[i] = sr_declared_index_request(index, &fields[i]);
        /* An existing index is no change. It stays among the requests, so that a different
         * definition under its name is rejected. */
        if (sr_index_named(&step->next, index->name) != NULL) {
            continue;
        }
        /* An index reveals facts about its records, such as duplicates. So it counts as wider
         * access if they are protected, and the caller may not read them. */
        bool waits = sr_access_withholds(sr_step_access(step), step->command->user, index->keys);
        order = waits || order == SR_POLICY_WEAKER ? SR_POLICY_WEAKER : SR_POLICY_DIFFERENT;
        if (waits && describes) {
            sr_audit_detail_text(sr_step_entry(step), "create_index", index->name);
        }
    }
    *ret_order = order;
    return sr_reject(step->err, sr_indexes_check(step->store, &step->next, requests,
                                                 step->policy.indexes_count));
}

int sr_declared_check(struct sr_policy_step *step, bool describes, enum sr_policy_order *ret_order)
{
    enum sr_policy_order order = SR_POLICY_SAME;
    SR_TRY(check_indexes(step, describes, &order));
    if (step->policy.access != NULL) {
        SR_AUTO(trial_close) struct trial trial = {0};
        SR_TRY(try_changes(&trial, step, describes));
        /* A file is applied as a whole, so one widening change or index makes all of it wait. */
        if (trial.widens) {
            order = SR_POLICY_WEAKER;
        } else if (trial.changes.count > 0 && order != SR_POLICY_WEAKER) {
            order = SR_POLICY_DIFFERENT;
        }
    }
    if (ret_order != NULL) {
        *ret_order = order;
    }
    return SR_OK;
}

uint64_t sr_declared_digest_of(const Strongroom__AuthState *users,
                               const Strongroom__V1__PolicyState *state,
                               const struct sr_policy *policy)
{
    /* The calls depend on the state, which can change while a policy waits. The digest covers the
     * calls and not the file, so that only what was reviewed is carried out. An index contributes
     * only its name, because its definition is in the pending file, which cannot change. */
    SR_AUTO(sr_buf_close) struct sr_buf lines = {0};
    SR_AUTO(sr_access_changes_close) struct sr_access_changes changes;
    sr_access_changes_open(&changes, users, policy);
    for (size_t i = 0; i < changes.count; i++) {
        sr_access_change_describe(&changes.list[i], &lines);
        sr_buf_append_u8(&lines, '\n');
    }
    for (unsigned i = 0; i < policy->indexes_count; i++) {
        if (sr_index_named(state, policy->indexes[i].name) == NULL) {
            sr_buf_append_text(&lines, policy->indexes[i].name);
            sr_buf_append_u8(&lines, '\n');
        }
    }
    /* Zero stands for no changes. It is only compared, like any other digest. */
    if (lines.size == 0) {
        return 0;
    }
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(sr_buf_bytes(&lines), digest, NULL) == SR_OK);
    return sr_get_u64(digest);
}

uint64_t sr_declared_digest(const struct sr_policy_step *step)
{
    return sr_declared_digest_of(sr_access_auth_state(sr_step_access(step)), &step->next,
                                 &step->policy);
}

static int apply_access(struct sr_policy_step *step, const char *requester)
{
    SR_AUTO(trial_close) struct trial trial = {0};
    /* The copy from the check cannot be reused, because the policy's other effects may have changed
     * the users since. */
    int status = try_changes(&trial, step, false);
    SR_TRY(sr_ignore_rejection(status));
    /* Since the check, this policy may have added the user root, and so have filled the state. Its
     * other effects cannot be undone, so only this part is omitted. */
    if (status == SR_COMMAND_REJECTED) {
        (void)sr_step_name_entry(step, "policy.apply");
        SR_TRY(
            sr_audit_after(step->store, step->command, sr_rejection(status, step->err), step->err));
        sr_audit_next_entry(step->store);
        return SR_OK;
    }
    /* Without a change, the copy has the current epoch, and only a later one may be installed. */
    if (trial.changes.count == 0) {
        return SR_OK;
    }
    for (size_t i = 0; i < trial.changes.count; i++) {
        SR_TRY(sr_access_audit_change(step, &trial.changes.list[i], requester,
                                      trial.is_widening.data[i] != 0));
    }
    step->is_changed = true;
    if (trial.widens) {
        /* This time fires the alert about widened access. */
        step->next.widened_ms = step->command->wall_ms;
    }
    /* This ends the sessions of users that were deleted, or have lost their passwords, whose tokens
     * would otherwise stay valid. The argument false keeps all other sessions. */
    return sr_users_state_replace(step->store, step->store->apply_context->hash, trial.users, false,
                                  step->err);
}

/* Creates the declared indexes that are missing. The leader builds them with later commands. */
static int apply_indexes(struct sr_policy_step *step, const char *requester)
{
    for (unsigned i = 0; i < step->policy.indexes_count; i++) {
        struct sr_index_fields fields;
        Strongroom__V1__IndexCreateRequest request =
            sr_declared_index_request(&step->policy.indexes[i], &fields);
        if (sr_index_named(&step->next, request.name) != NULL) {
            continue;
        }
        sr_audit_description_clear(sr_step_entry(step));
        sr_audit_describe(sr_step_name_entry(step, "index.create"), &request.base);
        sr_audit_detail_text(sr_step_entry(step), "requester", requester);
        /* check_indexes has tried the same definitions together in this command, and the policy's
         * other effects change no index. */
        sr_check(sr_index_create(step->indexes, &request) == SR_API_NONE);
        step->is_changed = true;
        SR_TRY(sr_audit_after(step->store, step->command, SR_API_NONE, step->err));
        sr_audit_next_entry(step->store);
    }
    return SR_OK;
}

int sr_declared_apply(struct sr_policy_step *step, const char *requester)
{
    /* The entries of the changes overwrite this name, which the caller needs for its own entry. */
    const char *operation = step->operation;
    if (step->policy.access != NULL) {
        SR_TRY(apply_access(step, requester));
    }
    SR_TRY(apply_indexes(step, requester));
    step->operation = operation;
    return SR_OK;
}
