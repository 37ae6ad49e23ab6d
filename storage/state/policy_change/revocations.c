/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the replicated list of revoked certificates. Each node reads the CA's revocation list
 * from a file, and one with an outdated file would accept a stolen certificate. So voters propose
 * the entries that the cluster lacks, and all members enforce them (decision 0159).
 *
 * A certificate is represented by a 64-bit ID, whose upper 16 bits identify its CA. The list is
 * ordered oldest first, and has no duplicates. It is part of every backup, so its size is limited,
 * and only that limit removes an entry.
 */
#include "storage/state/policy_change/revocations.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "proto/limits.h"
#include "proto/rejection.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/policy_change/step_internal.h"

/* Removes the oldest of the @count @ids of the CA that has the most, until SR_REVOKED_MAX remain.
 * So a busy CA does not displace the revocations of another. Rejecting new IDs instead would leave
 * a full list unable to stop a newly stolen certificate. */
static void forget_revocations(uint64_t *ids, size_t count)
{
    /* There is one counter for each possible value of the 16 bits that identify a CA. */
    SR_AUTO_PTR(sr_free) uint16_t *counts = sr_calloc(UINT16_MAX + 1, sizeof(*counts));
    for (size_t i = 0; i < count; i++) {
        counts[ids[i] >> SR_REVOKED_ISSUER_SHIFT]++;
    }
    for (; count > SR_REVOKED_MAX; count--) {
        /* The strict comparison keeps the first, and thus oldest, ID of the CA that has the
         * most. */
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
    /* The old list cannot grow, and can belong to the installed policy state, which other threads
     * read. So the IDs are added to a copy, even if none is new, and the caller always frees it.
     * Nothing uses the extra element. */
    uint64_t *list = sr_calloc(total + count + 1, sizeof(*list));
    for (size_t i = 0; i < total; i++) {
        list[i] = state->revoked[i];
    }
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < total && list[at] != ids[i]) {
            at++;
        }
        /* A known ID overwrites itself, and so keeps its age. */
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

/* Cancels the pending actions that a revoked certificate has requested, which would otherwise take
 * effect after their grace period. The ID 0 would match all requests without a certificate. A purge
 * that is already confirmed or due stays, because it no longer rests on its requester alone. */
static void cancel_actions_of(struct sr_policy_step *step, uint64_t revocation_id)
{
    /* The loop runs backward because a removal moves the later actions down. */
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (revocation_id != 0 && action->requester_revocation_id == revocation_id &&
            !sr_action_is_decided(action)) {
            sr_audit_detail(sr_step_entry(step), "canceled_action", "%" PRIu64, action->id);
            sr_pending_remove(&step->pending, action);
        }
    }
}

int sr_revocations_apply(struct sr_policy_step *step, const Strongroom__V1__Revocations *request)
{
    /* Only a node, which has verified the CA's signature, may propose this, and its commands have
     * no caller. An administrator could otherwise lock out the others for good. The limit bounds
     * the work of one command, which searches the whole list for each ID. */
    if (request->n_ids > SR_REVOKED_PER_COMMAND_MAX || step->command->user != NULL) {
        return sr_reject(step->err, SR_API_POLICY_INVALID);
    }
    struct sr_revocations_added added =
        sr_revocations_add(&step->next, request->ids, request->n_ids);
    /* The list is newly allocated. The step frees it after the next state is installed. */
    step->revoked = step->next.revoked;
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.revoke");
    sr_audit_detail(description, "added", "%zu", added.count);
    /* The replicated list no longer rejects a forgotten certificate, so the audit log shows when
     * that happens. */
    sr_audit_detail(description, "forgotten", "%zu", added.forgotten);
    for (size_t i = 0; i < request->n_ids; i++) {
        cancel_actions_of(step, request->ids[i]);
    }
    /* Several voters can propose the same IDs. Only the first command is audited. */
    step->store->apply_context->audit->skip_entry = added.count == 0;
    return SR_OK;
}
