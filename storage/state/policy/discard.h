/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives up the remainder of a superseded cluster, as a part of a policy command (decision 0205).
 *
 * That deletes the only keys of any subject that this cluster lacks, so it is a pending action. The
 * action names the digests of the backups, so that it never covers one that appears after the
 * request. Apply thread.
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

/* Describes the remainders of @cluster_id at all targets in @ret. SR_API_NO_REMAINDER. */
enum sr_api_error sr_discard_select(struct sr_store *store, uint64_t cluster_id,
                                    struct sr_discard *ret);
/* Whether both name the same backups. */
bool sr_discard_equals(const Strongroom__V1__PendingDiscard *a,
                       const Strongroom__V1__PendingDiscard *b);
/* Adds @action to the command's audit entry. */
void sr_discard_describe(struct sr_store *store, const Strongroom__V1__PendingDiscard *action);
/* Makes its backups count as inherited. Fails only if the store fails. */
int sr_discard_run(struct sr_store *store, const Strongroom__V1__PendingDiscard *action,
                   struct sr_err *err);

#endif
