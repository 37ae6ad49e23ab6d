/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the checks of permissions read from a struct sr_access. The rest of a node uses
 * users.h. Results are valid until the next sr_access_refresh or sr_access_follow.
 */
#ifndef SR_STORAGE_STATE_AUTH_ACCESS_H
#define SR_STORAGE_STATE_AUTH_ACCESS_H

#include "storage/state/auth/rights.h"

/* Returns the SR_KEY_SETS sets of @caller, or NULL if it has no token and its user does not exist.
 * They are valid only until the next call, which may evict them. */
const struct sr_key_set *sr_access_key_sets(struct sr_access *access,
                                            const Strongroom__Caller *caller);
/* Returns the policy record, which has the emergency accesses. It is empty if there is none. */
const Strongroom__V1__PolicyState *sr_access_policy(const struct sr_access *access);

#endif
