/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the audit entry of a policy command, and turns its request into a pending action.
 */
#include "storage/state/policy/step_internal.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

struct sr_audit_description *sr_step_entry(const struct sr_policy_step *step)
{
    return &step->store->apply_context->audit.description;
}

struct sr_audit_description *sr_step_name_entry(struct sr_policy_step *step, const char *operation)
{
    struct sr_audit_description *description = sr_step_entry(step);
    step->operation = operation;
    sr_buf_clear(&description->operation);
    sr_buf_append(&description->operation, operation, strlen(operation));
    return description;
}

void sr_step_name_action(struct sr_policy_step *step, const char *operation,
                         const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    sr_audit_detail(description, "action", "%" PRIu64, action->id);
    sr_audit_detail_text(description, "requester", action->requester);
}

struct sr_access *sr_step_access(const struct sr_policy_step *step)
{
    return step->store->apply_context->access; /* execute.c has updated it */
}

char *sr_step_requester(struct sr_policy_step *step)
{
    return sr_author_of(step->command->actor, step->command->user, step->author);
}

Strongroom__V1__PendingAction *sr_step_add_action(struct sr_policy_step *step,
                                                  Strongroom__V1__PendingAction wanted)
{
    wanted.requester = sr_step_requester(step);
    wanted.requester_revocation_id = step->command->revocation_id;
    wanted.time_ms = step->command->wall_ms;
    wanted.grace_period_ms = step->current->erasure.grace_period_ms;
    Strongroom__V1__PendingAction *action = sr_pending_add(&step->pending, &wanted);
    if (action == NULL) {
        step->error = SR_API_TOO_MANY_PENDING;
        return NULL;
    }
    step->pending_id = action->id;
    step->is_changed = true;
    return action;
}

int sr_step_request_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted,
                           sr_action_equals_fn *equals, sr_action_carry_out_fn *carry_out)
{
    sr_check(step->error == SR_API_NONE);
    struct sr_audit_description *description = sr_step_entry(step);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    /* The new request can give up more than the earlier one, so it needs a whole grace period. */
    if (earlier != NULL && !equals(earlier, &wanted)) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
        sr_pending_remove(&step->pending, earlier);
        earlier = NULL;
    }
    if (earlier != NULL) { /* it keeps its requester and time, so a retry delays nothing */
        step->pending_id = earlier->id;
        step->awaits_witnesses = sr_action_is_decided(earlier);
    } else if (step->current->erasure.grace_period_ms > 0) {
        (void)sr_step_add_action(step, wanted);
    } else {
        SR_TRY(carry_out(step, &wanted));
        if (!step->awaits_witnesses) {
            return SR_OK;
        }
        (void)sr_step_add_action(step, wanted);
    }
    sr_audit_detail(description, "action", "%" PRIu64, step->pending_id);
    return SR_OK;
}
