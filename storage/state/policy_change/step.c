/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements what all policy commands share. A step is the context of one such command, with the
 * next policy state and the description of its audit entry.
 *
 * A request that weakens protection becomes a pending action, which waits for a second
 * administrator. There is at most one action for each object, such as one index or one legal hold.
 * A different request for it gets a new ID, so that a confirmation applies only to what was
 * reviewed.
 */
#include "storage/state/policy_change/step_internal.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "proto/rejection.h"
#include "storage/state/audit/audit_apply.h"

/* The description is not part of the step, because apply writes the entry after the step returns,
 * even for a rejected command. */
struct sr_audit_description *sr_step_entry(const struct sr_policy_step *step)
{
    return &step->store->apply_context->audit->description;
}

struct sr_audit_description *sr_step_name_entry(struct sr_policy_step *step, const char *operation)
{
    struct sr_audit_description *description = sr_step_entry(step);
    /* A feature that writes additional entries clears the description, and restores the name from
     * here. */
    step->operation = operation;
    sr_buf_clear(&description->operation);
    sr_buf_append(&description->operation, operation, strlen(operation));
    return description;
}

/* Another administrator or the leader can carry out the action, so the entry's own actor does not
 * show who has requested it. The ID links the entries of one action. */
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

/* The name is built in the step, because the next state points to it until that is installed. */
char *sr_step_requester(struct sr_policy_step *step)
{
    return sr_author_of(step->command->actor, step->command->user, step->author);
}

int sr_step_add_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted)
{
    /* The requester must not confirm the action, and revoking its name or certificate cancels
     * it. */
    wanted.requester = sr_step_requester(step);
    wanted.requester_revocation_id = step->command->revocation_id;
    /* The time comes from the command, because the members' own clocks would give different
     * states. */
    wanted.time_ms = step->command->wall_ms;
    /* All kinds use the grace period of erasures. A later policy does not change this action's. */
    wanted.grace_period_ms = step->current->erasure.grace_period_ms;
    if (!sr_pending_has_space(&step->next, &wanted, sr_apply_feature_level(step->store))) {
        return sr_reject(step->err, SR_API_TOO_MANY_PENDING);
    }
    step->pending_id = sr_pending_add(&step->pending, &wanted)->id;
    step->is_changed = true;
    return SR_OK;
}

int sr_step_request_action(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted,
                           sr_action_equals_fn *equals, sr_action_carry_out_fn *carry_out)
{
    /* The caller must have named the audit entry, because the details below are added to it. */
    sr_check(step->operation != NULL);
    struct sr_audit_description *description = sr_step_entry(step);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    /* The new request can give up more than the earlier one, so it needs a whole grace period. If
     * the command is then rejected, the next state is dropped, so the earlier action stays. */
    if (earlier != NULL && !equals(earlier, &wanted)) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
        sr_pending_remove(&step->pending, earlier);
        earlier = NULL;
    }
    int status = SR_OK;
    if (earlier != NULL) { /* it keeps its requester and time, so a retry delays nothing */
        step->pending_id = earlier->id;
        /* A decided purge is confirmed or due, so the response must not request a confirmation. */
        step->awaits_witnesses = sr_action_is_decided(earlier);
    } else if (step->current->erasure.grace_period_ms > 0) {
        status = sr_step_add_action(step, wanted);
    } else {
        SR_TRY(carry_out(step, &wanted));
        /* Even without a grace period, a purge stays in the list until its witnesses, the backup
         * targets and the standbys, have the decision. Otherwise a takeover could undo it. */
        if (!step->awaits_witnesses) {
            return SR_OK;
        }
        status = sr_step_add_action(step, wanted);
    }
    sr_audit_detail(description, "action", "%" PRIu64, step->pending_id); /* 0: the list is full */
    return status;
}
