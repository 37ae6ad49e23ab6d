/* SPDX-License-Identifier: Apache-2.0
 *
 * Authorizes renewals. Like a revocation, a renewal needs write permission on all keys of its
 * lease.
 */
#ifndef SR_STORAGE_STATE_LEASE_RENEWAL_H
#define SR_STORAGE_STATE_LEASE_RENEWAL_H

#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

struct sr_renewal_check;

/* Whether @caller is known to be permitted, without reading keys. Any thread. */
bool sr_renewal_is_permitted(struct sr_store *store, struct sr_access *access,
                             const Strongroom__Caller *caller, int64_t lease);

/* Checks the keys of @lease in batches, and caches a success. A check belongs to one thread, one
 * caller, and one epoch of the permissions. */
struct sr_renewal_check *sr_renewal_check_new(int64_t lease);
void sr_renewal_check_free(struct sr_renewal_check *check); /* accepts NULL */
/* Examines about *@work more keys, and reduces *@work. SR_OK: permitted. SR_REJECTED, without @err:
 * denied. SR_AGAIN: call again. Any other error means that the store has failed. */
int sr_renewal_check_step(struct sr_renewal_check *check, struct sr_view *view,
                          struct sr_access *access, const Strongroom__Caller *caller, size_t *work,
                          struct sr_err *err);

/* Apply thread: updates the cache for the puts in @command, which sr_lease_access has permitted. */
void sr_renewal_note_puts(struct sr_store *store, const struct sr_access *access,
                          const Strongroom__Command *command);

#endif
