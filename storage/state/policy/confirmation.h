/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a caller is the second person that a pending action or an erasure needs.
 * Review.ListPending predicts the result with the function that apply uses.
 */
#ifndef SR_STORAGE_STATE_POLICY_CONFIRMATION_H
#define SR_STORAGE_STATE_POLICY_CONFIRMATION_H

#include "proto/api_error.h"
#include "proto/users.pb-c.h"

struct sr_access;
struct sr_policy;
struct sr_store;

/* All that the decision depends on. Everything is borrowed. */
struct sr_confirmation {
    const struct sr_policy *policy; /* NULL: there is none yet */
    const struct sr_access *access;
    bool is_auth_enabled;
    bool has_token_identities; /* as in struct sr_identity_rules */

    const char *requester;        /* an author (proto/author.h) */
    bool is_for_privacy_officers; /* that role is sufficient */

    const Strongroom__Caller *caller; /* may be NULL, unless it has an identity token */
    const char *author;               /* of the call; counts only with an identity token */
    const char *approver; /* the name in the caller's certificate; counts only without one */
};

/* Returns why the caller may not confirm the request, or SR_API_NONE. Pure. */
enum sr_api_error sr_confirmation_decide(const struct sr_confirmation *confirmation);
/* False if no caller can ever confirm a request of the author @requester. Pure. */
bool sr_confirmation_is_possible(const char *requester);

/* Whether the caller may approve the request because approval.approvers lists both. Pure. */
bool sr_approval_is_allowed(const struct sr_confirmation *confirmation);

/* Apply thread: describes the caller of the current command, until the policy changes. */
struct sr_confirmation sr_confirmation_of(struct sr_store *store, const char *requester,
                                          const char *approver, bool is_for_privacy_officers);

#endif
