/* SPDX-License-Identifier: Apache-2.0
 *
 * Grants leases, and revokes them along with their keys.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_H
#define SR_STORAGE_STATE_LEASE_LEASE_H

#include "proto/command.pb-c.h"
#include "storage/state/kv/revision.h"

/* Applies @command from a log entry of @term, and reports the result in *@ret_error and @reply. The
 * keys of a revoked or expired lease are deleted in @change, in ascending order. Fails only if the
 * store does. A new lease gets @grantor. */
int sr_lease_apply(struct sr_change *change, const Strongroom__LeaseChange *command, uint64_t term,
                   uint64_t grantor, struct sr_reply *reply, enum sr_api_error *ret_error,
                   struct sr_err *err);

#endif
