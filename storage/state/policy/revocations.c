/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds revocations, and decides which to forget when the list is full.
 */
#include "storage/state/policy/revocations.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "proto/limits.h"
#include "storage/state/policy/step_internal.h"

/* Removes the oldest of the @count @ids of the CA that has the most, until SR_REVOKED_MAX remain.
 * So a busy CA does not displace the revocations of another. */
static void forget_revocations(uint64_t *ids, size_t count)
{
    SR_AUTO_PTR(sr_free) uint16_t *counts = sr_calloc(UINT16_MAX + 1, sizeof(*counts));
    for (size_t i = 0; i < count; i++) {
        counts[ids[i] >> SR_REVOKED_ISSUER_SHIFT]++;
    }
    for (; count > SR_REVOKED_MAX; count--) {
        size_t oldest = 0;
        for (size_t i = 1; i < count; i++) {
            if (counts[ids[i] >> SR_REVOKED_ISSUER_SHIFT] >
                counts[ids[oldest] >> SR_REVOKED_ISSUER_SHIFT]) {
                oldest = i;
            }
        }
        counts[ids[oldest] >> SR_REVOKED_ISSUER_SHIFT]--;
        memmove(ids + oldest, ids + oldest + 1, (count - oldest - 1) * sizeof(*ids));
    }
}

struct sr_revocations_added sr_revocations_add(Strongroom__V1__PolicyState *state,
                                               const uint64_t *ids, size_t count)
{
    size_t total = state->n_revoked;
    uint64_t *list = sr_calloc(total + count + 1, sizeof(*list));
    for (size_t i = 0; i < total; i++) {
        list[i] = state->revoked[i];
    }
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < total && list[at] != ids[i]) {
            at++;
        }
        list[at] = ids[i];
        total += at == total;
    }
    struct sr_revocations_added added = {.count = total - state->n_revoked,
                                         .forgotten =
                                             total > SR_REVOKED_MAX ? total - SR_REVOKED_MAX : 0};
    forget_revocations(list, total);
    state->revoked = list;
    state->n_revoked = total - added.forgotten;
    return added;
}

/* A decided purge stays, because it no longer rests on its requester alone. */
static void cancel_actions_of(struct sr_policy_step *step, uint64_t revocation_id)
{
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (revocation_id != 0 && action->requester_revocation_id == revocation_id &&
            !sr_action_is_decided(action)) {
            sr_audit_detail(sr_step_entry(step), "canceled_action", "%" PRIu64, action->id);
            sr_pending_remove(&step->pending, action);
        }
    }
}

void sr_revocations_apply(struct sr_policy_step *step, const Strongroom__V1__Revocations *request)
{
    if (request->n_ids > SR_REVOKED_PER_COMMAND_MAX || step->command->user != NULL) {
        step->error = SR_API_POLICY_INVALID;
        return;
    }
    struct sr_revocations_added added =
        sr_revocations_add(&step->next, request->ids, request->n_ids);
    step->revoked = step->next.revoked;
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.revoke");
    sr_audit_detail(description, "added", "%zu", added.count);
    sr_audit_detail(description, "forgotten", "%zu", added.forgotten);
    for (size_t i = 0; i < request->n_ids; i++) {
        cancel_actions_of(step, request->ids[i]);
    }
    step->store->apply_context->audit.skip_entry = added.count == 0;
}
