/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes a change of users or roles wait if it widens access, so that a thief with one
 * administrator's certificate cannot grant themselves the records (decision 0216). The change
 * becomes a pending action, which a second administrator or the end of the grace period carries
 * out.
 *
 * The calls are etcd's, so they arrive as an AuthChange, and not as a PolicyChange. The action
 * stores that change as it is. Carrying it out executes it on the users of that time, where it can
 * fail.
 */
#include "storage/state/policy_change/access_command.h"

#include <inttypes.h>
#include <string.h>

#include "proto/rejection.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/core/context.h"
#include "storage/state/pending/validate.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/users/users_command.h"
#include "storage/state/users/users_state.h"

/* Every administrator can manage users, so that any of them can lock a thief out. But only the role
 * root may access the keys that are not protected, so only it can give those away alone. The
 * protected keys are those of subjects (persons) and of audited prefixes. A command without a
 * caller is a node's own, and is treated like one of root. */
const struct sr_key_ranges *sr_access_guarded_keys(struct sr_store *store,
                                                   const Strongroom__Command *command)
{
    /* No key is empty, so an open range from a single zero byte covers all keys. */
    static const uint8_t first_key[] = {0};
    static struct sr_key_range everything = {.begin = {first_key, sizeof(first_key)},
                                             .is_open = true};
    static const struct sr_key_ranges all_keys = {&everything, 1};
    const struct sr_access *access = store->apply_context->access;
    return command->user == NULL || sr_access_is_root(access, command->user)
               ? &sr_access_protected_keys(access)->ranges
               : &all_keys;
}

bool sr_access_command_widens(struct sr_store *store, const Strongroom__Command *command)
{
    /* Without authentication, permissions restrict no client, so there is no access to widen. */
    if (!sr_users_auth_enabled(store)) {
        return false;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    const struct sr_widening_scope scope = {.users =
                                                sr_access_auth_state(store->apply_context->access),
                                            .keys = sr_access_guarded_keys(store, command),
                                            .policy = state,
                                            .is_level_1 = sr_apply_feature_level(store) <= 1};
    if (!sr_access_change_widens(&scope, command->auth)) {
        return false;
    }
    /* The change is tried on a copy. If it is invalid or has no effect, the caller executes it
     * directly, so the client gets etcd's response now, and not after the grace period. The trial
     * needs the policy's login rules, because they can forbid disabling authentication. */
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const struct sr_policy *policy = sr_policy_current(store);
    bool is_changed = false;
    return sr_users_execute(&arena, sr_users_state_copy(store, &arena),
                            policy != NULL ? &policy->auth : NULL, command->auth,
                            &is_changed) == SR_API_NONE &&
           is_changed;
}

/* Describes @change as the entry of its own call would. A search of the audit log then finds it
 * under the same operation, whether or not it has waited. */
static void describe_call(struct sr_audit_description *description,
                          const Strongroom__AuthChange *change)
{
    sr_buf_append_text(&description->operation, "auth");
    sr_audit_describe(description, sr_audit_describe_choice(description, &change->base));
}

/* The compliance report finds the widened grants by this detail. */
static void describe_widening(struct sr_audit_description *description,
                              const Strongroom__AuthChange *change)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_access_change_describe(change, &text);
    sr_buf_append_u8(&text, 0);
    sr_audit_detail_text(description, "widens", (const char *)text.data);
}

int sr_access_audit_change(struct sr_policy_step *step, const Strongroom__AuthChange *change,
                           const char *requester, bool widens)
{
    struct sr_audit_description *description = sr_step_entry(step);
    /* The description may already have the details of a confirmation or of a policy, which do not
     * belong in this entry. */
    sr_audit_description_clear(description);
    describe_call(description, change);
    /* The command's own actor may be the confirming administrator or the leader. */
    sr_audit_detail_text(description, "requester", requester);
    if (widens) {
        describe_widening(description, change);
    }
    SR_TRY(sr_audit_after(step->store, step->command, SR_API_NONE, step->err));
    /* This starts the next entry, because the command still gets one of its own. */
    sr_audit_next_entry(step->store);
    return SR_OK;
}

void sr_access_describe(const struct sr_policy_step *step,
                        const Strongroom__V1__PendingAction *action)
{
    describe_widening(sr_step_entry(step), action->access);
}

static int widen(struct sr_policy_step *step, const Strongroom__AuthChange *change)
{
    SR_TRY(sr_users_apply(step->store, step->store->apply_context->hash, change,
                          step->command->wall_ms, step->err));
    /* This time fires an alert. It is set last, because the next state is installed even if a due
     * action is rejected. */
    step->next.widened_ms = step->command->wall_ms;
    return SR_OK;
}

int sr_access_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    SR_TRY(widen(step, action->access));
    SR_TRY(sr_access_audit_change(step, action->access, action->requester, true));
    /* The entry of the change has cleared the description of the confirmation or the expiry. */
    sr_step_name_action(step, step->operation, action);
    sr_access_describe(step, action);
    return SR_OK;
}

/* Whether @change names a user or a role that does not exist, and that it does not create. The role
 * root can be granted without having been created. */
static bool is_orphaned(const struct sr_access *access, const Strongroom__AuthChange *change)
{
    const char *user = sr_access_change_user(change);
    const char *role = sr_access_change_role(change);
    return (user != NULL && change->change_case != SR_AUTH_CHANGE_KIND(USER_ADD) &&
            sr_access_user(access, user) == NULL) ||
           (role != NULL && strcmp(role, SR_ROOT) != 0 && sr_access_role(access, role) == NULL);
}

void sr_access_cancel_orphaned_actions(struct sr_policy_step *step)
{
    if (sr_apply_feature_level(step->store) <= 1) {
        return;
    }
    sr_access_follow(sr_step_access(step), step->store);
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->kind_case == SR_ACTION_KIND(ACCESS) &&
            is_orphaned(sr_step_access(step), action->access)) {
            sr_audit_detail(sr_step_entry(step), "canceled_action", "%" PRIu64, action->id);
            sr_pending_remove(&step->pending, action);
        }
    }
}

/* Whether a request repeats the pending action, which then keeps its elapsed time. The two have the
 * same description, and so can differ only in the hash of a password. Another hash must replace the
 * action, or the earlier password would take effect. The buffers hold those hashes, so they are
 * wiped. */
static bool is_same_change(const Strongroom__V1__PendingAction *a,
                           const Strongroom__V1__PendingAction *b)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf first = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf second = {0};
    return sr_bytes_equal(sr_message_append(&first, &a->access->base),
                          sr_message_append(&second, &b->access->base));
}

int sr_access_request(struct sr_policy_step *step, Strongroom__AuthChange *change)
{
    /* The grace period of erasures applies to all actions. Without one, nothing is stored, so the
     * size limit does not apply, and a single audit entry is enough. */
    if (step->current->erasure.grace_period_ms == 0) {
        describe_call(sr_step_entry(step), change);
        describe_widening(sr_step_entry(step), change);
        return widen(step, change);
    }
    /* A state with an oversized action would count as corrupt, and fail the store. */
    if (!sr_access_action_is_valid(change)) {
        return sr_reject(step->err, SR_API_REQUEST_TOO_LARGE);
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(ACCESS, access, change);
    (void)sr_step_name_entry(step, "pending.request");
    sr_access_describe(step, &wanted);
    return sr_step_request_action(step, wanted, is_same_change, sr_access_carry_out);
}
