/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes renewals. Like a revocation, a renewal needs write permission on all keys of its
 * lease.
 *
 * Otherwise, any user could keep another's keys, such as a lock, from expiring. Renewals do not
 * pass through the log, so the receiving node checks them. They are too frequent to read the keys
 * each time, so each lease caches one permitted user. Try sr_renewal_is_permitted first, and run a
 * check only if it returns false.
 */
#ifndef SR_STORAGE_STATE_LEASE_RENEWAL_H
#define SR_STORAGE_STATE_LEASE_RENEWAL_H

#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

struct sr_renewal_check;

/* Whether @caller is known to be permitted, without reading keys. Any thread. False is not a
 * denial. A lease that does not exist counts as permitted, since it has no keys to protect. So does
 * any lease while authentication is disabled, or for a user who may write all keys. */
bool sr_renewal_is_permitted(struct sr_store *store, struct sr_access *access,
                             const Strongroom__Caller *caller, int64_t lease);

/* Checks the keys of @lease in batches, and caches a success, unless apply has cached the user of a
 * newer put, whose key the check may have missed. A check belongs to one thread, one caller, and
 * one epoch of the permissions. If those change, start a new check, because the earlier batches are
 * not examined again. Batches keep a large lease from blocking the thread. */
struct sr_renewal_check *sr_renewal_check_new(int64_t lease);
void sr_renewal_check_free(struct sr_renewal_check *check); /* accepts NULL */
/* Examines about *@work more keys, and reduces *@work. SR_OK: permitted. SR_REJECTED, without @err:
 * denied. SR_AGAIN: call again. Any other error means that the store has failed. The remaining work
 * is returned so that the checks of many leases can share one batch. */
int sr_renewal_check_step(struct sr_renewal_check *check, struct sr_view *view,
                          struct sr_access *access, const Strongroom__Caller *caller, size_t *work,
                          struct sr_err *err);

/* Apply thread: updates the cache for the puts in @command, which sr_lease_access has permitted.
 * Without this, the cached user could go on renewing a lease that has gained a key which that user
 * may not write. The command's user takes that place, having just been checked for all keys. That
 * holds even if the puts then do not run. */
void sr_renewal_note_puts(struct sr_store *store, const struct sr_access *access,
                          const Strongroom__Command *command);

#endif
