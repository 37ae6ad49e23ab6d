/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes lease operations by the permissions on the attached keys, since a lease has no
 * permissions of its own. Revoking a lease deletes its keys, so it needs write permission on all of
 * them. So does attaching a key, which could otherwise keep the owner of the others from revoking
 * the lease. For the same reason, a lease without keys is reserved for the user who granted it.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_ACCESS_H
#define SR_STORAGE_STATE_LEASE_LEASE_ACCESS_H

#include "proto/api_error.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/cost.h"

struct sr_lease_names;

/* Rejects @command with PERMISSION_DENIED if its user may not write all keys of the leases in it,
 * or if one has no keys and is reserved for another user. This runs on the apply thread, because
 * earlier commands in the log can still attach keys. Both branches of a transaction are checked,
 * since its compares have not run yet. A missing lease is left for the execution to reject. A
 * node's own command, such as an expiry, has no user and passes.
 *
 * The command must otherwise be authorized: a success is cached, on the assumption that the user
 * may write the keys that it attaches. A lease can have many keys, so the check is charged to
 * @cost, and can also reject with the result of sr_cost_error. Any other error means that the store
 * has failed. */
int sr_lease_access(struct sr_cost *cost, struct sr_access *access,
                    const Strongroom__Command *command, struct sr_err *err);
/* Returns sr_lease.grantor for a lease that the caller of @command grants while authentication is
 * enabled. It is 0, which reserves nothing, for a user who may write all keys, so that an
 * administrator can grant leases for others. The same holds for the role root. Otherwise, it is a
 * hash of the user's name that is equal on all members. With require-permitted-end-user, a call for
 * a verified end user gets a hash of both names instead. */
uint64_t sr_lease_grantor(struct sr_access *access, const Strongroom__Command *command);
/* Whether @caller has @right on each of @names, which is true if there are none. Listing the keys
 * needs the right to read, and the other uses the right to write. Call it on the thread of
 * @access. */
bool sr_lease_keys_permitted(const struct sr_lease_names *names, struct sr_access *access,
                             const Strongroom__Caller *caller, enum sr_right right);

#endif
