/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets one administrator stop any identity (the name of a certificate or a user) at once, without
 * letting a thief take the cluster over. Reinstating a name widens access, so that waits for a
 * second administrator.
 *
 * The cluster cannot determine which of two administrators is the thief, so acting first must not
 * win (decision 0222):
 *
 * 1. A revoked administrator can still revoke the administrator who revoked it, until a second
 *    administrator has revoked it too.
 * 2. While all administrators are revoked, no grace period advances (pending_command.c).
 * 3. The CA ends that state. Once it has revoked the certificate that revoked an administrator,
 *    that administrator can reinstate itself.
 *
 * admission.c passes only these two commands of a revoked administrator, so both check the caller.
 */
#include "storage/state/policy_change/identity_command.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "proto/rejection.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/step_internal.h"

static bool has_token(const struct sr_policy_step *step)
{
    return step->command->user != NULL && step->command->user->token != NULL;
}

static char *caller_of(const struct sr_policy_step *step)
{
    return has_token(step) ? step->command->user->user : step->command->actor;
}

static int begin(struct sr_policy_step *step, const char *operation,
                 const Strongroom__V1__IdentityRequest *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, operation);
    /* A pending reinstatement stores the request, so its size must be bounded. The test for unknown
     * fields is a second defense, because sr_command_unpack accepts none. */
    if (!sr_identity_name_is_valid(request->name) || request->base.n_unknown_fields > 0) {
        return sr_reject(step->err, SR_API_IDENTITY_INVALID);
    }
    if (strlen(request->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return sr_reject(step->err, SR_API_REASON_INVALID);
    }
    sr_audit_detail_text(description, "identity", request->name);
    sr_audit_detail_text(description, "reason", request->reason);
    return SR_OK;
}

/* Gives the next state its own list, without @name, and with space for one more. The unpacked list
 * cannot grow. The step frees the copy after the state is installed. */
static void copy_list_without(struct sr_policy_step *step, const char *name)
{
    sr_check(step->revoked_identities == NULL); /* a step owns only one such list */
    Strongroom__V1__PolicyState *next = &step->next;
    size_t count = 0;
    step->revoked_identities =
        sr_calloc(next->n_revoked_identities + 1, sizeof(Strongroom__V1__RevokedIdentity *));
    for (size_t i = 0; i < next->n_revoked_identities; i++) {
        if (strcmp(next->revoked_identities[i]->name, name) != 0) {
            step->revoked_identities[count++] = next->revoked_identities[i];
        }
    }
    next->revoked_identities = step->revoked_identities;
    next->n_revoked_identities = count;
    step->is_changed = true;
}

/* ---- Revoking ---- */

/* One administrator may fill only a part of the list, so that a thief leaves space for the
 * others. */
static bool has_space_for(const Strongroom__V1__PolicyState *state, const char *administrator)
{
    size_t own = 0;
    for (size_t i = 0; i < state->n_revoked_identities; i++) {
        /* All accounts of providers count as one, because a provider can create more. */
        const char *other = state->revoked_identities[i]->administrator;
        own += strcmp(other, administrator) == 0 ||
               (state->has_had_issuers && sr_token_identity_parse(other, NULL) &&
                sr_token_identity_parse(administrator, NULL));
    }
    return own < SR_REVOKED_BY_ONE_MAX && state->n_revoked_identities < SR_REVOKED_IDENTITIES_MAX;
}

static enum sr_api_error check_revocation(const struct sr_policy_step *step, const char *name)
{
    const char *caller = caller_of(step);
    const Strongroom__V1__RevokedIdentity *own = sr_identities_find_revoked(&step->next, caller);
    /* A revoked caller has only the right of rule 1. It skips the checks below, because it must be
     * able to stop a thief who is the last active administrator, or who has filled the list. */
    if (own != NULL) {
        return !own->is_confirmed && strcmp(own->administrator, name) == 0
                   ? SR_API_NONE
                   : SR_API_ADMINISTRATOR_REVOKED;
    }
    /* Certificates are the defense against a compromised provider, so it must not stop them. */
    if (has_token(step) && !sr_token_identity_parse(name, NULL)) {
        return SR_API_CERTIFICATE_REQUIRED;
    }
    size_t active = sr_identities_active_administrators(step->current, &step->next);
    /* A listed administrator must remain who can undo the revocation. So nothing can be revoked
     * under a policy that lists none. */
    if (active == 0 || (active == 1 && strcmp(caller, name) == 0)) {
        return SR_API_LAST_ADMINISTRATOR;
    }
    /* An administrator can be revoked even beyond the limits. Otherwise a thief could fill the list
     * to prevent their own revocation. A name that is revoked already needs no space. */
    bool fits = has_space_for(&step->next, caller) ||
                sr_policy_lists_administrator(step->current, name) ||
                sr_identities_find_revoked(&step->next, name) != NULL;
    return fits ? SR_API_NONE : SR_API_TOO_MANY_REVOKED;
}

/* Cancels the pending actions of @name, which would otherwise take effect after their grace period.
 * A purge that is already confirmed or due stays, because it no longer rests on its requester
 * alone. Pending erasures are not in this list. The leader cancels those of a revoked identity
 * when they are due. */
static void cancel_actions_of(struct sr_policy_step *step, const char *name)
{
    /* The loop runs backward because a removal moves the later actions down. A requester who has
     * logged in over another certificate has two names, and revoking either cancels the action. */
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (sr_identities_name_covers(&step->next, name, action->requester) &&
            !sr_action_is_decided(action)) {
            sr_audit_detail(sr_step_entry(step), "canceled_action", "%" PRIu64, action->id);
            sr_pending_remove(&step->pending, action);
        }
    }
}

/* Two administrators outweigh one, so the revoked one then needs no right to respond. */
static void confirm_revocation(struct sr_policy_step *step,
                               const Strongroom__V1__RevokedIdentity *earlier)
{
    const char *caller = caller_of(step);
    /* Only a different administrator who is not revoked counts as the second. Names other than
     * administrators have no remaining right that a confirmation could end. */
    if (earlier->is_confirmed || strcmp(earlier->administrator, caller) == 0 ||
        sr_identities_find_revoked(&step->next, caller) != NULL ||
        !sr_policy_lists_administrator(step->current, earlier->name)) {
        return;
    }
    step->revoked_identity = *earlier;
    step->revoked_identity.is_confirmed = true;
    copy_list_without(step, earlier->name);
    step->revoked_identities[step->next.n_revoked_identities++] = &step->revoked_identity;
}

int sr_identity_revoke(struct sr_policy_step *step, const Strongroom__V1__IdentityRequest *request)
{
    SR_TRY(begin(step, "policy.revoke_identity", request));
    SR_TRY(sr_reject(step->err, check_revocation(step, request->name)));
    const Strongroom__V1__RevokedIdentity *earlier =
        sr_identities_find_revoked(&step->next, request->name);
    /* A repeated revocation does not replace the first, because rules 1 and 3 depend on who made
     * that. */
    if (earlier != NULL) {
        confirm_revocation(step, earlier);
        return SR_OK;
    }
    Strongroom__V1__RevokedIdentity *revoked = &step->revoked_identity;
    strongroom__v1__revoked_identity__init(revoked);
    revoked->name = request->name;
    revoked->administrator = caller_of(step);
    /* Rule 3 needs to know which certificate has done this. */
    revoked->administrator_revocation_id = step->command->revocation_id;
    revoked->time_ms = step->command->wall_ms;
    copy_list_without(step, request->name);
    step->revoked_identities[step->next.n_revoked_identities++] = revoked;
    cancel_actions_of(step, request->name);
    return SR_OK;
}

/* ---- Reinstating ---- */

void sr_identity_describe_reinstatement(const struct sr_policy_step *step,
                                        const Strongroom__V1__PendingAction *action)
{
    sr_audit_detail_text(sr_step_entry(step), "reinstates", action->reinstate->name);
}

int sr_identity_reinstate(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    copy_list_without(step, action->reinstate->name);
    /* The compliance report finds the reinstatements that have taken effect by this detail. */
    sr_audit_detail(sr_step_entry(step), "reinstated", "1");
    /* This time fires the alert about widened access. */
    step->next.widened_ms = step->command->wall_ms;
    return SR_OK;
}

/* The object of both is the name, and only their reasons can differ. */
static bool is_same_reinstatement(const Strongroom__V1__PendingAction *a,
                                  const Strongroom__V1__PendingAction *b)
{
    return strcmp(a->reinstate->name, b->reinstate->name) == 0;
}

static bool is_overruled_by_ca(const struct sr_policy_step *step,
                               const Strongroom__V1__RevokedIdentity *revoked)
{
    /* Rule 3 applies even if some administrators are not revoked, because those may have lost their
     * keys, and could then never reinstate this one. A confirmed revocation stands, because it does
     * not rest on the revoked certificate alone. */
    return !revoked->is_confirmed && sr_policy_cache_revokes(step->store->apply_context->policy,
                                                             revoked->administrator_revocation_id);
}

int sr_identity_request_reinstatement(struct sr_policy_step *step,
                                      Strongroom__V1__IdentityRequest *request)
{
    SR_TRY(begin(step, "policy.reinstate_identity", request));
    Strongroom__V1__PendingAction wanted = SR_ACTION(REINSTATE, reinstate, request);
    const Strongroom__V1__RevokedIdentity *revoked =
        sr_identities_find_revoked(&step->next, request->name);
    const Strongroom__V1__RevokedIdentity *own =
        sr_identities_find_revoked(&step->next, caller_of(step));
    /* Rule 3 cannot wait as a pending action. There may be no administrator left to confirm it, and
     * the grace period then stands still. */
    if (own != NULL && own == revoked && is_overruled_by_ca(step, own)) {
        /* An earlier request would otherwise undo a later revocation. */
        sr_pending_remove(&step->pending, sr_pending_like(&step->pending, &wanted));
        return sr_identity_reinstate(step, &wanted);
    }
    /* A reinstatement of a name that is not revoked could be requested in advance, and undo a later
     * revocation. A revoked caller may request none, or a thief would only have to wait for the
     * grace period. */
    if (own != NULL || revoked == NULL) {
        return sr_reject(step->err,
                         own != NULL ? SR_API_ADMINISTRATOR_REVOKED : SR_API_IDENTITY_NOT_REVOKED);
    }
    return sr_step_request_action(step, wanted, is_same_reinstatement, sr_identity_reinstate);
}
