/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits the list of revoked certificates in a policy state. It is replicated, so that a node whose
 * revocation file is missing or outdated still rejects a stolen certificate (decision 0159).
 *
 * The list is part of every backup, and has at most SR_REVOKED_MAX entries. Beyond that, it forgets
 * the oldest of the CA that has the most, so that a busy CA does not displace those of another.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_REVOCATIONS_H
#define SR_STORAGE_STATE_POLICY_CHANGE_REVOCATIONS_H

#include "proto/policy.pb-c.h"

/* The audit entry reports both numbers. A command that adds nothing gets no entry, because several
 * voters can propose the same IDs. Forgetting is reported because the replicated list no longer
 * rejects those certificates. */
struct sr_revocations_added {
    size_t count;     /* that the state lacked */
    size_t forgotten; /* older ones, which no longer fit */
};

/* Gives @state a new list, with those of the @count revocation @ids that it lacks at the end. The
 * caller frees state->revoked with sr_free. Any thread. The previous list is neither modified nor
 * freed. It can belong to the installed state, which other threads read. This function is separate
 * from the command because takeovers and merges of access also add the revocations of other
 * clusters. */
struct sr_revocations_added sr_revocations_add(Strongroom__V1__PolicyState *state,
                                               const uint64_t *ids, size_t count);

struct sr_policy_step;

/* Apply thread: applies the command that adds revocations, each a 64-bit ID of a certificate and
 * its CA. It never waits for a second administrator, because the proposing node has verified the
 * CA's signature. It cancels the undecided pending actions of those certificates, or a thief's
 * requests would still take effect after their grace period.
 *
 * SR_COMMAND_REJECTED: the command comes from a client, who could otherwise lock out the
 * administrators for good. Or it has more than SR_REVOKED_PER_COMMAND_MAX IDs, each of which costs
 * a search of the whole list. */
int sr_revocations_apply(struct sr_policy_step *step, const Strongroom__V1__Revocations *request);

#endif
