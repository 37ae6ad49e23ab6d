/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries out declarations as the calls that they stand for, so that both follow the same rules and
 * edit the same state.
 *
 * A policy is applied entirely or not at all. So its changes are first tried on a copy of the users
 * and the indexes, which also shows whether any of them must wait.
 */
#include "storage/state/policy/declared.h"

#include "base/check.h"
#include "storage/encryption/curves.h"
#include "storage/policy/declarations.h"
#include "storage/state/auth/reconcile.h"
#include "storage/state/auth/users_command.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/policy/access_command.h"
#include "storage/state/policy/step_internal.h"

/* The declared changes, executed on a copy of the users. */
struct trial {
    struct sr_arena arena;
    Strongroom__AuthState *users;
    struct sr_access_changes changes;
    struct sr_buf is_widening; /* one byte for each change that was tried */
    bool widens;
    enum sr_api_error error;
};

static void trial_close(struct trial *trial)
{
    sr_access_changes_close(&trial->changes);
    sr_buf_close(&trial->is_widening);
    sr_arena_close(&trial->arena);
}

static void try_changes(struct trial *trial, struct sr_policy_step *step, bool describes)
{
    sr_arena_init(&trial->arena, SR_APPLY_UNPACK_BYTES_MAX);
    trial->users = sr_users_state_copy(step->store, &trial->arena);
    sr_remember_guarded_names(&trial->arena, trial->users,
                              &sr_access_protected_keys(sr_step_access(step))->ranges);
    sr_access_changes_open(&trial->changes, trial->users, step->policy.access);
    const struct sr_widening_scope scope = {.users = trial->users,
                                            .keys =
                                                sr_access_guarded_keys(step->store, step->command),
                                            .policy = &step->next};
    for (size_t i = 0; trial->error == SR_API_NONE && i < trial->changes.count; i++) {
        Strongroom__AuthChange *change = &trial->changes.list[i];
        bool widens = sr_access_change_widens(&scope, change);
        bool is_changed = false;
        if (widens && describes) {
            Strongroom__V1__PendingAction action = SR_ACTION(ACCESS, access, change);
            sr_access_describe(step, &action);
        }
        sr_buf_append_u8(&trial->is_widening, widens);
        trial->widens |= widens;
        trial->error =
            sr_users_execute(&trial->arena, trial->users, &step->policy.auth, change, &is_changed);
    }
    if (trial->error == SR_API_NONE && sr_users_are_too_large(trial->users)) {
        trial->error = SR_API_USERS_FULL;
    }
}

static enum sr_policy_order check_indexes(struct sr_policy_step *step, bool describes)
{
    enum sr_policy_order order = SR_POLICY_SAME;
    Strongroom__V1__IndexCreateRequest requests[SR_INDEXES_MAX];
    for (unsigned i = 0; i < step->policy.indexes_count; i++) {
        const struct sr_declared_index *index = &step->policy.indexes[i];
        requests[i] = sr_declared_index_request(index);
        if (sr_index_named(&step->next, index->name) != NULL) {
            continue;
        }
        bool waits = sr_access_withholds(sr_step_access(step), step->command->user, index->keys);
        order = waits || order == SR_POLICY_WEAKER ? SR_POLICY_WEAKER : SR_POLICY_DIFFERENT;
        if (waits && describes) {
            sr_audit_detail_text(sr_step_entry(step), "create_index", index->name);
        }
    }
    step->error = sr_indexes_check(step->store, &step->next, requests, step->policy.indexes_count);
    return order;
}

enum sr_policy_order sr_declared_check(struct sr_policy_step *step, bool describes)
{
    enum sr_policy_order order = check_indexes(step, describes);
    if (step->error != SR_API_NONE || step->policy.access == NULL) {
        return order;
    }
    SR_AUTO(trial_close) struct trial trial = {0};
    try_changes(&trial, step, describes);
    step->error = trial.error;
    if (trial.widens || order == SR_POLICY_WEAKER) {
        return SR_POLICY_WEAKER;
    }
    return trial.changes.count > 0 ? SR_POLICY_DIFFERENT : order;
}

uint64_t sr_declared_digest(const struct sr_policy_step *step)
{
    SR_AUTO(sr_buf_close) struct sr_buf lines = {0};
    SR_AUTO(sr_access_changes_close) struct sr_access_changes changes;
    sr_access_changes_open(&changes, sr_access_auth_state(sr_step_access(step)),
                           step->policy.access);
    for (size_t i = 0; i < changes.count; i++) {
        sr_access_change_describe(&changes.list[i], &lines);
        sr_buf_append_u8(&lines, '\n');
    }
    for (unsigned i = 0; i < step->policy.indexes_count; i++) {
        if (sr_index_named(&step->next, step->policy.indexes[i].name) == NULL) {
            sr_buf_append_text(&lines, step->policy.indexes[i].name);
            sr_buf_append_u8(&lines, '\n');
        }
    }
    if (lines.size == 0) {
        return 0;
    }
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(sr_buf_bytes(&lines), digest, NULL) == SR_OK);
    return sr_get_u64(digest);
}

static int apply_access(struct sr_policy_step *step, const char *requester)
{
    SR_AUTO(trial_close) struct trial trial = {0};
    try_changes(&trial, step, false);
    /* Since the check, this policy may have added the user root, and so have filled the state. Its
     * other effects cannot be undone, so only this part is omitted. */
    if (trial.error != SR_API_NONE) {
        (void)sr_step_name_entry(step, "policy.apply");
        SR_TRY(sr_audit_after(step->store, step->command, trial.error, step->err));
        sr_audit_before(step->store);
        return SR_OK;
    }
    if (trial.changes.count == 0) {
        return SR_OK;
    }
    for (size_t i = 0; i < trial.changes.count; i++) {
        SR_TRY(sr_access_audit_change(step, &trial.changes.list[i], requester,
                                      trial.is_widening.data[i] != 0));
    }
    step->is_changed = true;
    if (trial.widens) {
        step->next.widened_ms = step->command->wall_ms;
    }
    return sr_users_state_replace(step->store, step->store->apply_context->hash, trial.users, false,
                                  step->err);
}

/* The leader then builds them. */
static int apply_indexes(struct sr_policy_step *step, const char *requester)
{
    for (unsigned i = 0; i < step->policy.indexes_count; i++) {
        Strongroom__V1__IndexCreateRequest request =
            sr_declared_index_request(&step->policy.indexes[i]);
        if (sr_index_named(&step->next, request.name) != NULL) {
            continue;
        }
        sr_audit_description_clear(sr_step_entry(step));
        sr_audit_describe(sr_step_name_entry(step, "index.create"), &request.base);
        sr_audit_detail_text(sr_step_entry(step), "requester", requester);
        sr_check(sr_index_create(step->indexes, &request) == SR_API_NONE); /* it was checked */
        step->is_changed = true;
        SR_TRY(sr_audit_after(step->store, step->command, SR_API_NONE, step->err));
        sr_audit_before(step->store);
    }
    return SR_OK;
}

int sr_declared_apply(struct sr_policy_step *step, const char *requester)
{
    const char *operation = step->operation;
    if (step->policy.access != NULL) {
        SR_TRY(apply_access(step, requester));
    }
    SR_TRY(apply_indexes(step, requester));
    step->operation = operation;
    return SR_OK;
}
