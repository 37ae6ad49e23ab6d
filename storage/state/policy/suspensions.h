/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers when each issuer last lost the cluster's trust. A compromised provider is usually
 * repaired and trusted again within the grace period. The erasures that the attacker has requested
 * must not become due then, and there can be too many to cancel them in one command (decision
 * 0322). The functions use nothing but their arguments.
 */
#ifndef SR_STORAGE_STATE_POLICY_SUSPENSIONS_H
#define SR_STORAGE_STATE_POLICY_SUSPENSIONS_H

#include <stdbool.h>

#include "proto/limits.h"
#include "proto/policy.pb-c.h"

/* Beyond this, the oldest is forgotten. One administrator cannot cause that, because each further
 * name must first be added as an issuer. */
#define SR_SUSPENSIONS_MAX 64

/* The memory of an updated list. */
struct sr_suspensions {
    Strongroom__V1__IssuerSuspension *list[SR_SUSPENSIONS_MAX];
    Strongroom__V1__IssuerSuspension added[SR_ISSUERS_MAX];
    char accounts[SR_ISSUERS_MAX][SR_TOKEN_IDENTITY_BYTES_MAX + 1];
};

/* Adds a suspension to @next for each issuer that the valid state @before trusts, and @next does
 * not. @revision and @time_ms are the current ones. @next then borrows from @memory. */
void sr_suspensions_follow(const Strongroom__V1__PolicyState *before,
                           Strongroom__V1__PolicyState *next, int64_t revision, uint64_t time_ms,
                           struct sr_suspensions *memory);

/* Whether the issuer of @author (proto/author.h) was suspended after a request at @revision and
 * @time_ms. */
bool sr_suspensions_cover(const Strongroom__V1__PolicyState *state, const char *author,
                          int64_t revision, uint64_t time_ms);

#endif
