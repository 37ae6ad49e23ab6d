/* SPDX-License-Identifier: Apache-2.0
 *
 * Predicts whether a caller may confirm or cancel a pending action. Client loop.
 */
#ifndef SR_NODE_API_REVIEW_PENDING_ELIGIBILITY_H
#define SR_NODE_API_REVIEW_PENDING_ELIGIBILITY_H

#include "node/api/core/core.h"
#include "proto/review.pb-c.h"

#define API_ELIGIBILITY(NAME) STRONGROOM__V1__PENDING_REVIEW__ELIGIBILITY__##NAME

/* Sets `eligibility`, `may_cancel`, and `approvers` of @review, which describes @action, or an
 * erasure if that is NULL. Its requester must not be escaped yet, and `approvers` must have space
 * for SR_ADMINISTRATORS_MAX names, which are borrowed from the loop's policy. Only identities are
 * considered, and not obstacles such as a legal hold. */
void api_eligibility_fill(struct sr_api *api, const struct sr_call *call,
                          const Strongroom__V1__PendingAction *action,
                          Strongroom__V1__PendingReview *review);

#endif
