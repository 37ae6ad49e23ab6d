/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the suspensions of issuers by comparing two policy states, so that it does not matter
 * whether a command or a takeover has made the change.
 */
#include "storage/state/policy/suspensions.h"

#include <stdio.h>
#include <string.h>

#include "proto/identity.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/issuer_keys.h"

static void replace(Strongroom__V1__PolicyState *next, Strongroom__V1__IssuerSuspension *added,
                    struct sr_suspensions *memory)
{
    size_t count = 0;
    for (size_t i = 0; i < next->n_issuer_suspensions; i++) {
        if (strcmp(next->issuer_suspensions[i]->accounts, added->accounts) != 0) {
            memory->list[count++] = next->issuer_suspensions[i];
        }
    }
    if (count == SR_SUSPENSIONS_MAX) {
        memmove(memory->list, memory->list + 1,
                --count * sizeof(Strongroom__V1__IssuerSuspension *));
    }
    memory->list[count++] = added;
    next->issuer_suspensions = memory->list;
    next->n_issuer_suspensions = count;
}

void sr_suspensions_follow(const Strongroom__V1__PolicyState *before,
                           Strongroom__V1__PolicyState *next, int64_t revision, uint64_t time_ms,
                           struct sr_suspensions *memory)
{
    size_t count = 0;
    for (size_t i = 0; before->has_had_issuers && i < before->n_settings && count < SR_ISSUERS_MAX;
         i++) {
        if (!sr_setting_names_issuer(before->settings[i])) {
            continue;
        }
        char *accounts = memory->accounts[count];
        (void)snprintf(accounts, sizeof(memory->accounts[0]),
                       SR_TOKEN_IDENTITY_PREFIX "%s:" SR_ALL_ACCOUNTS, before->settings[i]->value);
        if (sr_identities_find_revoked(before, accounts) == NULL &&
            (sr_identities_find_revoked(next, accounts) != NULL ||
             sr_identities_lost_issuer(next, accounts))) {
            Strongroom__V1__IssuerSuspension *added = &memory->added[count++];
            strongroom__v1__issuer_suspension__init(added);
            added->accounts = accounts;
            added->revision = revision;
            added->time_ms = time_ms;
            replace(next, added, memory);
        }
    }
}

/* Either test suffices. The clocks of members differ, and a takeover can repeat a request at a
 * later revision. */
bool sr_suspensions_cover(const Strongroom__V1__PolicyState *state, const char *author,
                          int64_t revision, uint64_t time_ms)
{
    for (size_t i = 0; i < state->n_issuer_suspensions; i++) {
        const Strongroom__V1__IssuerSuspension *suspension = state->issuer_suspensions[i];
        if (sr_token_identity_covers(suspension->accounts, author)) {
            return revision <= suspension->revision || time_ms <= suspension->time_ms;
        }
    }
    return false;
}
