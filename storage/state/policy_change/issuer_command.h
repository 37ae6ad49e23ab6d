/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies what concerns the issuers of identity tokens in policy commands. Apply thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_ISSUER_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_ISSUER_COMMAND_H

#include <stdbool.h>

#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Stores the result of a fetch. It has no effect if the issuer's settings have changed since.
 * SR_COMMAND_REJECTED: it comes from a client, or is too large. */
int sr_issuer_set_keys(struct sr_policy_step *step, Strongroom__V1__IssuerKeys *keys);
/* Counts a request for the keys at @position in auth.issuers (sr_store_key_requests). */
void sr_issuer_request_keys(struct sr_policy_step *step, uint32_t position);

/* Whether step->policy widens access by removing roles from the rules of issuers. */
bool sr_issuers_lift_restriction(struct sr_policy_step *step);
/* Whether it widens access through issuers in any way. */
bool sr_issuers_widen_access(struct sr_policy_step *step);
/* Cancels the pending actions of accounts whose issuer the next state lacks, and audits that. */
void sr_issuers_cancel_orphaned_actions(struct sr_policy_step *step);

#endif
