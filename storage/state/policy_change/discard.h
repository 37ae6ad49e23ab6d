/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives up a remainder, as a part of a policy command (decision 0205). A remainder consists of the
 * backups and subject keys of a cluster that this one has superseded, as far as this one lacks
 * their contents. While it exists, erasures stay incomplete.
 *
 * A discard deletes the only keys of any subject that this cluster lacks. So it is a pending
 * action, which waits for a second administrator. The action names the
 * digests of the backups, so that it never covers one that appears after the request.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_DISCARD_H
#define SR_STORAGE_STATE_POLICY_CHANGE_DISCARD_H

#include "proto/policy.pb-c.h"
#include "storage/state/backup/remainder.h"

/* One action covers the newest backups that the catalog lists for each target. The catalog can also
 * list targets that the policy has dropped. Backups that do not fit then need another discard. */
#define SR_DISCARD_DIGESTS_MAX ((size_t)SR_BACKUP_TARGETS_MAX * SR_NEWEST_BACKUPS_MAX)

/* A PendingDiscard with its memory, which must last until the next state is installed. It points
 * into itself, so it must not be copied. `digests` is the list in the form that the message needs.
 * It points to copies in `bytes`, because the action outlives the reference to the catalog from
 * which they come. */
struct sr_discard {
    Strongroom__V1__PendingDiscard action;
    ProtobufCBinaryData digests[SR_DISCARD_DIGESTS_MAX];
    uint8_t bytes[SR_DISCARD_DIGESTS_MAX][SR_SHA256_BYTES];
};

struct sr_policy_step;

/* Requests the discard of the remainders that the cluster of @request has at any target, and of its
 * missing backups. It is
 * rejected if there are none, or if the legal holds differ from those that the caller has
 * considered, because a remainder can have the only records of a held subject. A new hold that is
 * placed while the action waits cancels it for the same reason. A retry keeps the action and its
 * elapsed time, unless the backups have changed. */
int sr_discard_request(struct sr_policy_step *step,
                       const Strongroom__V1__DiscardRemainder *request);
/* Adds the discard @action to the command's audit entry. A confirmation or a cancellation has only
 * an ID, and its entry would not otherwise show what is given up. */
void sr_discard_describe(const struct sr_policy_step *step,
                         const Strongroom__V1__PendingAction *action);
/* Makes the backups of @action count as inherited, as if this cluster had their contents. Apply
 * does not access the targets, so the members delete the subject keys later, in the background. It
 * never rejects @action, and fails only if the store fails. */
int sr_discard_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
