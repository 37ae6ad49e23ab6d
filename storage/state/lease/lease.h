/* SPDX-License-Identifier: Apache-2.0
 *
 * Grants leases, and revokes them along with their keys. A lease has a time to live, and ends
 * unless its client renews it. Apply has no clock, so the leader proposes each expiry as a command.
 * Renewals are too frequent for the log, and do not come through here (decision 0044).
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_H
#define SR_STORAGE_STATE_LEASE_LEASE_H

#include "proto/command.pb-c.h"
#include "storage/state/kv/revision.h"

/* Executes @command, which the caller has authorized (lease_access.h). Apply thread.
 *
 * A grant writes its ID and TTL to @reply, and creates no revision. @grantor identifies the user
 * who may use the lease while it has no keys, or is 0 for any user. Access otherwise follows from
 * the keys, so another user could revoke a new lease, or attach a key first.
 *
 * The keys of a revoked or expired lease are deleted in @change, which must have no events yet,
 * because the lease enters the state hash before the revision does. They get one revision, and are
 * deleted in ascending order, so that all members agree. @term is that of the log entry. An expiry
 * that was decided in another term is ignored, because another leader may have renewed the lease
 * since. So is the expiry of a lease that is gone, or whose ID was granted again.
 *
 * Rejects with LEASE_TTL_TOO_LARGE, LEASE_EXISTS, TOO_MANY_LEASES, LEASE_NOT_FOUND, or ENTRY_FULL,
 * and has then changed nothing. ENTRY_FULL means that earlier commands have used up the work of
 * this log entry, so the command must be proposed again. A revocation is never too expensive, or
 * its lease could not end. Any other error means that the store has failed. */
int sr_lease_apply(struct sr_change *change, const Strongroom__LeaseChange *command, uint64_t term,
                   uint64_t grantor, struct sr_reply *reply, struct sr_err *err);

#endif
