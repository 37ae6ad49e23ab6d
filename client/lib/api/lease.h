/* SPDX-License-Identifier: Apache-2.0
 *
 * Grants and revokes leases for other calls of the library.
 */
#ifndef SR_CLIENT_LIB_API_LEASE_H
#define SR_CLIENT_LIB_API_LEASE_H

#include "client/lib/cluster/keepalive.h"

/* Requests a lease. @then must first call lease_read_grant. */
void lease_grant(struct call *call, int64_t ttl_seconds, call_step *then);
/* Stores the lease in the result and keeps it alive unless NO_RENEWAL. Returns false on failure. */
bool lease_read_grant(struct call *call);
/* Stop keeping @lease alive, and try to revoke it in the background, for @caller. */
void lease_abandon(struct strongroom *client, const struct strongroom_caller *caller,
                   int64_t lease);
/* The same, but reports @reason to its waiters, and revokes it with the held background @call. */
void lease_give_up(struct call *call, int64_t lease, const char *reason);

#endif
