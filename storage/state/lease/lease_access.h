/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes lease operations by the permissions on the attached keys.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_ACCESS_H
#define SR_STORAGE_STATE_LEASE_LEASE_ACCESS_H

#include "proto/api_error.h"
#include "storage/state/auth/users.h"
#include "storage/state/kv/cost.h"

struct sr_lease_names;

/* Apply thread: denies @command if its user may not write all keys of the leases in it. The command
 * must otherwise be authorized. The check is charged to @cost, and may exceed it. Fails only if the
 * store does. */
int sr_lease_access(struct sr_cost *cost, struct sr_access *access,
                    const Strongroom__Command *command, enum sr_api_error *ret_error,
                    struct sr_err *err);
/* Returns sr_lease.grantor for a lease that @caller grants while authentication is enabled. It is 0
 * for a user who may write all keys, so that an administrator can grant leases for others. */
uint64_t sr_lease_grantor(struct sr_access *access, const Strongroom__Caller *caller);
bool sr_lease_keys_permitted(const struct sr_lease_names *names, struct sr_access *access,
                             const Strongroom__Caller *caller, enum sr_right right);

#endif
