/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the bound and the revoked identities of a policy state. An identity is the name of a
 * certificate or a user. A bound one is valid only with the public keys that the policy lists, so
 * that the CA cannot impersonate it. A revoked one is rejected with any credential, until it is
 * reinstated.
 *
 * Bindings and administrators are settings (@policy), while revocations are stored beside the
 * settings (@state). A revocation thus needs no change of the settings, and takes effect at once.
 * Pass both from the same version if all members must reach the same result. Any thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_IDENTITIES_H
#define SR_STORAGE_STATE_POLICY_IDENTITIES_H

#include "proto/identity.h"
#include "storage/policy/policy.h"

/* Returns the revocation of @name, which @state owns, or NULL. Unlike a rule of
 * sr_identities_rules, it shows who has revoked the name, which decides what a revoked
 * administrator may still do. */
const Strongroom__V1__RevokedIdentity *
sr_identities_find_revoked(const Strongroom__V1__PolicyState *state, const char *name);
/* Whether a revocation of @name applies to @author (proto/author.h). */
bool sr_identities_name_covers(const Strongroom__V1__PolicyState *state, const char *name,
                               const char *author);
/* Whether @author has used a token of an issuer that the policy no longer has. */
bool sr_identities_lost_issuer(const Strongroom__V1__PolicyState *state, const char *author);

/* Whether the user or the certificate in @author is revoked, or has lost its issuer. The leader
 * stops the due erasures that it has requested, because they may be a thief's (decision 0322). */
bool sr_identities_is_revoked_author(const Strongroom__V1__PolicyState *state, const char *author);
/* Whether the user or the certificate in @author was revoked at @time_ms or later. */
bool sr_identities_is_revoked_since(const Strongroom__V1__PolicyState *state, const char *author,
                                    uint64_t time_ms);
/* Returns how many entries of cluster.administrators are not revoked. A revoked name stays in that
 * list, so its length does not show how many can act. The last one must not revoke itself, which no
 * other could undo. */
size_t sr_identities_active_administrators(const struct sr_policy *policy,
                                           const Strongroom__V1__PolicyState *state);
/* Whether @policy lists administrators, and all of them are revoked. Grace periods then stand
 * still, because no administrator could cancel a pending action. A policy without a list does not
 * restrict administration to names, so it never lacks one. */
bool sr_identities_lack_administrator(const struct sr_policy *policy,
                                      const Strongroom__V1__PolicyState *state);
/* Returns the bindings of @policy and the revocations of @state. The caller closes the result. It
 * is sorted for sr_identity_check, and borrows nothing. Callers cache it, so that a request need
 * not parse the bindings again. */
struct sr_identity_rules sr_identities_rules(const struct sr_policy *policy,
                                             const Strongroom__V1__PolicyState *state);

#endif
