/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the bound and the revoked identities of a policy state. Any thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_IDENTITIES_H
#define SR_STORAGE_STATE_POLICY_IDENTITIES_H

#include "proto/identity.h"
#include "storage/policy/policy.h"

/* Returns the revocation of @name, which @state owns, or NULL. */
const Strongroom__V1__RevokedIdentity *
sr_identities_find_revoked(const Strongroom__V1__PolicyState *state, const char *name);
/* Whether @name is in cluster.administrators, and is revoked. @policy may be NULL. */
bool sr_identities_is_revoked_administrator(const struct sr_policy *policy,
                                            const Strongroom__V1__PolicyState *state,
                                            const char *name);
/* Returns how many entries of cluster.administrators are not revoked. */
size_t sr_identities_active_administrators(const struct sr_policy *policy,
                                           const Strongroom__V1__PolicyState *state);
/* Whether @policy lists administrators, and all of them are revoked. */
bool sr_identities_lack_administrator(const struct sr_policy *policy,
                                      const Strongroom__V1__PolicyState *state);
/* Returns the bindings of @policy and the revocations of @state. The caller closes the result. */
struct sr_identity_rules sr_identities_rules(const struct sr_policy *policy,
                                             const Strongroom__V1__PolicyState *state);

#endif
