/* SPDX-License-Identifier: Apache-2.0
 *
 * A confirmation or a cancellation must pass the authorization of its method, and then the checks
 * of apply. This file calls both, so that it has no rule of its own about who may decide. It only
 * explains a denial, for which apply has fewer errors than a person needs.
 */
#include "node/api/review/pending_eligibility.h"

#include "node/api/auth/auth.h"
#include "proto/author.h"
#include "proto/command.h"
#include "storage/state/policy/admission.h"
#include "storage/state/policy/confirmation.h"
#include "storage/state/policy_change/pending_command.h"

/* Whether `people` lists the account of @token_author under @certificate. No account is empty, so
 * the first test shows whether the certificate is listed at all. */
static bool owns_account(const struct sr_policy *policy, const char *certificate,
                         const char *token_author)
{
    struct sr_token_identity identity;
    const struct sr_issuer *issuer = sr_token_identity_parse(token_author, &identity)
                                         ? sr_issuer_find(policy, identity.issuer)
                                         : NULL;
    return issuer != NULL && sr_issuer_is_other_person(issuer, certificate, "") &&
           !sr_issuer_is_other_person(issuer, certificate, identity.account);
}

static bool is_same_person(const struct sr_confirmation *confirmation)
{
    const char *requester = confirmation->requester;
    if (confirmation->caller->token != NULL) {
        return sr_author_includes(requester, confirmation->caller->user) ||
               sr_author_includes(confirmation->author, requester) ||
               owns_account(confirmation->policy, requester, confirmation->author);
    }
    return sr_author_includes(requester, confirmation->approver) ||
           owns_account(confirmation->policy, confirmation->approver, requester);
}

static Strongroom__V1__PendingReview__Eligibility
eligibility_of(const struct sr_confirmation *confirmation, bool is_authorized)
{
    enum sr_api_error error =
        is_authorized ? sr_confirmation_decide(confirmation) : SR_API_NOT_ADMINISTRATOR;
    if (error == SR_API_NONE) {
        return API_ELIGIBILITY(ALLOWED);
    }
    if (is_same_person(confirmation)) {
        return API_ELIGIBILITY(SAME_PERSON);
    }
    return error == SR_API_SECOND_PERSON_UNKNOWN ? API_ELIGIBILITY(NEEDS_CERTIFICATE)
                                                 : API_ELIGIBILITY(NEEDS_ADMINISTRATOR);
}

static void list_approvers(const struct sr_api *api, struct sr_confirmation confirmation,
                           Strongroom__V1__PendingReview *review)
{
    confirmation.caller = NULL;
    for (size_t i = 0; i < confirmation.policy->cluster.administrators_count; i++) {
        confirmation.approver = confirmation.policy->cluster.administrators[i];
        if (sr_identity_check(&api->policy.identities, confirmation.approver, NULL) ==
                SR_API_NONE &&
            sr_confirmation_decide(&confirmation) == SR_API_NONE) {
            review->approvers[review->n_approvers++] = sr_unconst(confirmation.approver);
        }
    }
}

static bool is_authorized(struct sr_api *api, const struct sr_call *call, enum sr_method_id method,
                          ProtobufCBinaryData subject)
{
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = subject;
    return api_may_administer(api, call, &request.base, api->methods[method]->flags);
}

static bool cancels_only_as_officer(struct sr_api *api, const struct sr_call *call,
                                    Strongroom__Caller *caller)
{
    Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(CANCEL, cancel, &request);
    Strongroom__Command command = SR_COMMAND(POLICY, policy, &change);
    command.actor = sr_unconst(call->actor);
    command.user = caller;
    return api_auth_is_enabled(api) &&
           sr_policy_is_only_officer(api_policy(api), api_access(api), &command);
}

void api_eligibility_fill(struct sr_api *api, const struct sr_call *call,
                          const Strongroom__V1__PendingAction *action,
                          Strongroom__V1__PendingReview *review)
{
    bool is_erasure = action == NULL;
    bool may_confirm =
        is_authorized(api, call, is_erasure ? SR_METHOD_ERASURE_CONFIRM : SR_METHOD_POLICY_CONFIRM,
                      review->subject);
    bool may_cancel =
        is_authorized(api, call, is_erasure ? SR_METHOD_ERASURE_CANCEL : SR_METHOD_POLICY_CANCEL,
                      review->subject);
    Strongroom__Caller caller;
    char author[SR_AUTHOR_CHARS];
    (void)api_fill_caller(api, call, &caller); /* an administrator needs no user */
    (void)sr_author_of(call->actor, &caller, author);
    const struct sr_confirmation confirmation = {
        .policy = api_policy(api),
        .access = api_access(api),
        .is_auth_enabled = api_auth_is_enabled(api),
        .has_token_identities = api->policy.identities.has_token_identities,
        .requester = review->requester,
        .is_for_privacy_officers = is_erasure || sr_pending_is_for_privacy_officers(action),
        .caller = &caller,
        .author = author,
        /* The command for an erasure names its entire author as the approver. */
        .approver = is_erasure ? author : call->actor};
    review->eligibility = eligibility_of(&confirmation, may_confirm);
    if (review->eligibility != API_ELIGIBILITY(ALLOWED) && may_confirm && !review->is_approved &&
        sr_approval_is_allowed(&confirmation)) {
        review->eligibility = API_ELIGIBILITY(ALLOWED);
        review->only_approves = true;
    }
    review->may_cancel = may_cancel && (confirmation.is_for_privacy_officers ||
                                        !cancels_only_as_officer(api, call, &caller));
    list_approvers(api, confirmation, review);
}
