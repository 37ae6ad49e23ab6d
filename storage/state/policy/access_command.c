/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns a change that widens access into a pending action, and carries that out.
 *
 * The calls are etcd's, so they arrive as an AuthChange, and not as a PolicyChange. The action
 * stores that change as it is. Carrying it out executes it on the users of that time, where it can
 * fail.
 */
#include "storage/state/policy/access_command.h"

#include <string.h>

#include "storage/state/auth/users_command.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/policy/step_internal.h"

/* Every administrator can manage users, so that any of them can lock a thief out. But only the role
 * root may access the keys that are not protected, so only it can give those away alone. */
const struct sr_key_ranges *sr_access_guarded_keys(struct sr_store *store,
                                                   const Strongroom__Command *command)
{
    static const uint8_t first_key[] = {0};
    static struct sr_key_range everything = {.begin = {first_key, sizeof(first_key)},
                                             .is_open = true};
    static const struct sr_key_ranges all_keys = {&everything, 1};
    const struct sr_access *access = store->apply_context->access;
    return command->user == NULL || sr_access_is_root(access, command->user->user)
               ? &sr_access_protected_keys(access)->ranges
               : &all_keys;
}

bool sr_access_command_widens(struct sr_store *store, const Strongroom__Command *command)
{
    if (!sr_users_auth_enabled(store)) {
        return false;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    const struct sr_widening_scope scope = {.users =
                                                sr_access_auth_state(store->apply_context->access),
                                            .keys = sr_access_guarded_keys(store, command),
                                            .policy = state};
    if (!sr_access_change_widens(&scope, command->auth)) {
        return false;
    }
    /* An invalid change gets etcd's error now, and not after the grace period. */
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const struct sr_policy *policy = sr_policy_current(store);
    bool is_changed = false;
    return sr_users_execute(&arena, sr_users_state_copy(store, &arena),
                            policy != NULL ? &policy->auth : NULL, command->auth,
                            &is_changed) == SR_API_NONE &&
           is_changed;
}

bool sr_access_action_is_valid(const Strongroom__AuthChange *change)
{
    return (change->change_case == SR_AUTH_CHANGE_KIND(DISABLE) ||
            sr_access_change_user(change) != NULL || sr_access_change_role(change) != NULL) &&
           protobuf_c_message_get_packed_size(&change->base) <= SR_PENDING_ACCESS_BYTES_MAX;
}

/* Describes @change as the entry of its own call would. */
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
    sr_audit_description_clear(description);
    describe_call(description, change);
    sr_audit_detail_text(description, "requester", requester);
    if (widens) {
        describe_widening(description, change);
    }
    SR_TRY(sr_audit_after(step->store, step->command, SR_API_NONE, step->err));
    sr_audit_before(step->store);
    return SR_OK;
}

void sr_access_describe(const struct sr_policy_step *step,
                        const Strongroom__V1__PendingAction *action)
{
    describe_widening(sr_step_entry(step), action->access);
}

static int widen(struct sr_policy_step *step, const Strongroom__AuthChange *change)
{
    step->next.widened_ms = step->command->wall_ms;
    return sr_users_apply(step->store, step->store->apply_context->hash, change,
                          step->command->wall_ms, &step->error, step->err);
}

int sr_access_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    uint64_t widened_ms = step->next.widened_ms;
    SR_TRY(widen(step, action->access));
    if (step->error != SR_API_NONE) { /* an action that is due is dropped, and the step goes on */
        step->next.widened_ms = widened_ms;
        return SR_OK;
    }
    SR_TRY(sr_access_audit_change(step, action->access, action->requester, true));
    sr_step_name_action(step, step->operation, action);
    sr_access_describe(step, action);
    return SR_OK;
}

/* Two actions for one object can differ only in the hash of a password. */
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
    if (step->current->erasure.grace_period_ms == 0) {
        describe_call(sr_step_entry(step), change);
        describe_widening(sr_step_entry(step), change);
        return widen(step, change);
    }
    if (!sr_access_action_is_valid(change)) {
        step->error = SR_API_REQUEST_TOO_LARGE;
        return SR_OK;
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(ACCESS, access, change);
    (void)sr_step_name_entry(step, "pending.request");
    sr_access_describe(step, &wanted);
    return sr_step_request_action(step, wanted, is_same_change, sr_access_carry_out);
}
