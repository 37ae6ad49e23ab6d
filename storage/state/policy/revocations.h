/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits the list of revoked certificates in a policy state, which has at most SR_REVOKED_MAX.
 */
#ifndef SR_STORAGE_STATE_POLICY_REVOCATIONS_H
#define SR_STORAGE_STATE_POLICY_REVOCATIONS_H

#include "proto/policy.pb-c.h"

struct sr_revocations_added {
    size_t count;     /* that the state lacked */
    size_t forgotten; /* older ones, which no longer fit */
};

/* Gives @state a new list, with those of the @count revocation @ids that it lacks at the end. The
 * caller frees state->revoked with sr_free. Any thread. */
struct sr_revocations_added sr_revocations_add(Strongroom__V1__PolicyState *state,
                                               const uint64_t *ids, size_t count);

struct sr_policy_step;

/* Applies the command that adds revocations, by the rules of step_internal.h. It never waits,
 * because the CA has signed them. */
void sr_revocations_apply(struct sr_policy_step *step, const Strongroom__V1__Revocations *request);

#endif
