/* SPDX-License-Identifier: Apache-2.0
 *
 * A confirmation must involve two people, so neither identity may be one that the other can create:
 *
 * - An administrator can create a user with a password, so a request of such a user without a
 *   certificate cannot be confirmed.
 * - The role root does not make an approver, because the requester could grant it. The role
 *   privacy-officer counts only if there are protected keys, since granting it then waits too.
 * - An identity provider can create any number of accounts, so it may supply only one side. The
 *   other is an administrator's certificate, whose holder may have an account too. So the policy
 *   must state which accounts those are (decision 0348).
 * - Two identities that approval.approvers lists for one person are never two people.
 *
 * An approval is weaker, and is followed by a grace period in which it can be undone. It is enough
 * that approval.approvers lists both sides as different people (decision 0400).
 */
#include "storage/state/policy/confirmation.h"

#include "proto/access_change.h"
#include "proto/author.h"
#include "proto/subject.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

static bool is_officer(const struct sr_confirmation *confirmation, const Strongroom__Caller *caller)
{
    const struct sr_access *access = confirmation->access;
    return confirmation->is_for_privacy_officers && confirmation->is_auth_enabled &&
           sr_access_protected_keys(access)->ranges.count > 0 &&
           sr_access_has_role(access, caller, SR_ROLE_PRIVACY_OFFICER);
}

/* `people` has only certificates of administrators, so @other can be nothing else. */
static enum sr_api_error check_people(const struct sr_policy *policy, const char *token_author,
                                      const char *other)
{
    struct sr_token_identity identity;
    const struct sr_issuer *issuer =
        policy != NULL && sr_token_identity_parse(token_author, &identity)
            ? sr_issuer_find(policy, identity.issuer)
            : NULL;
    bool are_two = issuer != NULL && sr_issuer_is_other_person(issuer, other, identity.account) &&
                   !sr_author_includes(token_author, other);
    return are_two ? SR_API_NONE : SR_API_SECOND_PERSON_UNKNOWN;
}

static bool has_author(const struct sr_approver *person, const char *author)
{
    for (size_t i = 0; i < person->identities_count; i++) {
        if (sr_author_includes(author, person->identities[i])) {
            return true;
        }
    }
    return false;
}

/* Returns the identity of the caller of @confirmation, as approval.approvers would list it. */
static const char *approver_of(const struct sr_confirmation *confirmation)
{
    const Strongroom__Caller *caller = confirmation->caller;
    return caller != NULL && caller->token != NULL ? caller->user : confirmation->approver;
}

/* Whether approval.approvers lists both sides of @confirmation for the same person. */
static bool is_one_person(const struct sr_confirmation *confirmation)
{
    const struct sr_policy_approval *approval =
        confirmation->policy != NULL ? confirmation->policy->approval : NULL;
    for (size_t i = 0; approval != NULL && i < approval->approvers_count; i++) {
        const struct sr_approver *person = &approval->approvers[i];
        if (has_author(person, confirmation->requester) &&
            sr_policy_lists(person->identities, person->identities_count,
                            approver_of(confirmation))) {
            return true;
        }
    }
    return false;
}

bool sr_confirmation_is_possible(const char *requester)
{
    return strncmp(requester, SR_REQUESTER_USER_PREFIX, strlen(SR_REQUESTER_USER_PREFIX)) != 0;
}

enum sr_api_error sr_confirmation_decide(const struct sr_confirmation *confirmation)
{
    const struct sr_policy *policy = confirmation->policy;
    const Strongroom__Caller *caller = confirmation->caller;
    const char *requester = confirmation->requester;
    const char *approver = confirmation->approver;
    if (is_one_person(confirmation)) {
        return SR_API_SECOND_APPROVER;
    }
    if (caller != NULL && caller->token != NULL) {
        return caller->administrator || is_officer(confirmation, caller)
                   ? check_people(policy, confirmation->author, requester)
                   : SR_API_SECOND_APPROVER;
    }
    /* Before the first policy, there is no list to check. Only an erasure can be confirmed then,
     * because policy commands are rejected. */
    bool is_eligible =
        policy == NULL || sr_policy_lists_administrator(policy, approver) ||
        is_officer(confirmation, &(Strongroom__Caller){.user = sr_unconst(approver)});
    if (!is_eligible || sr_author_includes(requester, approver) ||
        !sr_confirmation_is_possible(requester)) {
        return SR_API_SECOND_APPROVER;
    }
    return confirmation->has_token_identities && sr_token_identity_parse(requester, NULL)
               ? check_people(policy, requester, approver)
               : SR_API_NONE;
}

/* Whether @approval lists the identity @approver and the author @requester. */
static bool lists_both(const struct sr_policy_approval *approval, const char *requester,
                       const char *approver)
{
    bool has_requester = false;
    bool has_approver = false;
    for (size_t i = 0; i < approval->approvers_count; i++) {
        const struct sr_approver *person = &approval->approvers[i];
        has_requester |= has_author(person, requester);
        has_approver |= sr_policy_lists(person->identities, person->identities_count, approver);
    }
    return has_requester && has_approver;
}

bool sr_approval_is_allowed(const struct sr_confirmation *confirmation)
{
    const struct sr_policy *policy = confirmation->policy;
    const Strongroom__Caller *caller = confirmation->caller;
    if (policy == NULL || policy->approval == NULL || !confirmation->is_for_privacy_officers ||
        !sr_confirmation_is_possible(confirmation->requester)) {
        return false;
    }
    bool has_token = caller != NULL && caller->token != NULL;
    const char *approver = approver_of(confirmation);
    bool is_eligible =
        has_token
            ? caller->administrator || is_officer(confirmation, caller)
            : sr_policy_lists_administrator(policy, approver) ||
                  is_officer(confirmation, &(Strongroom__Caller){.user = sr_unconst(approver)});
    return is_eligible && !is_one_person(confirmation) &&
           lists_both(policy->approval, confirmation->requester, approver);
}

struct sr_confirmation sr_confirmation_of(struct sr_store *store, const char *requester,
                                          const char *approver, bool is_for_privacy_officers)
{
    const struct sr_policy *policy = sr_policy_current(store);
    const struct sr_apply_context *context = store->apply_context;
    return (struct sr_confirmation){.policy = policy,
                                    .access = context->access,
                                    .is_auth_enabled = sr_users_auth_enabled(store),
                                    .has_token_identities =
                                        context->policy->identities.has_token_identities,
                                    .requester = requester,
                                    .is_for_privacy_officers = is_for_privacy_officers,
                                    .caller = context->caller,
                                    .author = context->author,
                                    .approver = approver};
}
