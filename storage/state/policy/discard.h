/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives up the remainder of a superseded cluster, as a part of a policy command (decision 0205).
 *
 * That deletes the only keys of any subject that this cluster lacks, so it is a pending action. The
 * action names the digests of the backups, so that it never covers one that appears after the
 * request. The functions follow the rules of step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_DISCARD_H
#define SR_STORAGE_STATE_POLICY_DISCARD_H

#include "proto/policy.pb-c.h"
#include "storage/state/backup/remainder.h"

#define SR_DISCARD_DIGESTS_MAX ((size_t)SR_BACKUP_TARGETS_MAX * SR_NEWEST_BACKUPS_MAX)

/* A PendingDiscard with its memory. It points into itself. */
struct sr_discard {
    Strongroom__V1__PendingDiscard action;
    ProtobufCBinaryData digests[SR_DISCARD_DIGESTS_MAX];
    uint8_t bytes[SR_DISCARD_DIGESTS_MAX][SR_SHA256_BYTES];
};

struct sr_policy_step;

/* Requests the discard of the remainders that the cluster of @request has at any target. */
int sr_discard_request(struct sr_policy_step *step,
                       const Strongroom__V1__DiscardRemainder *request);
/* Adds the discard @action to the command's audit entry. */
void sr_discard_describe(const struct sr_policy_step *step,
                         const Strongroom__V1__PendingAction *action);
/* Makes the backups of @action count as inherited. */
int sr_discard_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
