/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives from the policy state which names of certificates and users the cluster rejects.
 *
 * A binding in cluster.public_keys makes a name valid only with certain keys, so that the holder of
 * the CA's key cannot impersonate it (decision 0221). A revocation rejects every credential of a
 * name, so that one administrator can stop a stolen key without the CA (decision 0222). A revoked
 * administrator stays in cluster.administrators, so that list alone does not show who can act.
 */
#include "storage/state/policy/identities.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/author.h"
#include "storage/state/policy/issuer_keys.h"

/* Unlike the sorted rules below, which serve each request, this gives the entire revocation,
 * including the administrator who made it. */
const Strongroom__V1__RevokedIdentity *
sr_identities_find_revoked(const Strongroom__V1__PolicyState *state, const char *name)
{
    for (size_t i = 0; i < state->n_revoked_identities; i++) {
        if (strcmp(state->revoked_identities[i]->name, name) == 0) {
            return state->revoked_identities[i];
        }
    }
    return NULL;
}

bool sr_identities_name_covers(const Strongroom__V1__PolicyState *state, const char *name,
                               const char *author)
{
    return sr_author_includes(author, name) ||
           (state->has_had_issuers && sr_token_identity_covers(name, author));
}

bool sr_identities_lost_issuer(const Strongroom__V1__PolicyState *state, const char *author)
{
    struct sr_token_identity identity;
    return state->has_had_issuers && sr_token_identity_parse(author, &identity) &&
           !sr_settings_have_issuer(state, identity.issuer);
}

bool sr_identities_is_revoked_since(const Strongroom__V1__PolicyState *state, const char *author,
                                    uint64_t time_ms)
{
    for (size_t i = 0; i < state->n_revoked_identities; i++) {
        const Strongroom__V1__RevokedIdentity *revoked = state->revoked_identities[i];
        if (revoked->time_ms >= time_ms &&
            sr_identities_name_covers(state, revoked->name, author)) {
            return true;
        }
    }
    return false;
}

bool sr_identities_is_revoked_author(const Strongroom__V1__PolicyState *state, const char *author)
{
    return sr_identities_is_revoked_since(state, author, 0) ||
           sr_identities_lost_issuer(state, author);
}

/* This count keeps the last administrator from revoking itself, which no other could undo. */
size_t sr_identities_active_administrators(const struct sr_policy *policy,
                                           const Strongroom__V1__PolicyState *state)
{
    size_t count = 0;
    for (size_t i = 0; i < policy->cluster.administrators_count; i++) {
        count += sr_identities_find_revoked(state, policy->cluster.administrators[i]) == NULL;
    }
    return count;
}

/* Grace periods stand still while this is true, because no administrator could cancel a thief's
 * pending action. */
bool sr_identities_lack_administrator(const struct sr_policy *policy,
                                      const Strongroom__V1__PolicyState *state)
{
    /* A policy without a list does not restrict administration to names, so it lacks no one. */
    return policy->cluster.administrators_count > 0 &&
           sr_identities_active_administrators(policy, state) == 0;
}

/* Builds one sorted list, so that the check of each request need not parse the bindings and search
 * two lists. */
struct sr_identity_rules sr_identities_rules(const struct sr_policy *policy,
                                             const Strongroom__V1__PolicyState *state)
{
    struct sr_identity_rules rules = {.has_token_identities = state->has_had_issuers};
    /* Nothing depends on the spare element. */
    rules.list = sr_calloc(policy->cluster.public_keys_count + state->n_revoked_identities + 1,
                           sizeof(*rules.list));
    for (size_t i = 0; i < policy->cluster.public_keys_count; i++) {
        struct sr_identity_rule *rule = &rules.list[rules.count++];
        sr_check(sr_binding_parse(policy->cluster.public_keys[i], rule)); /* checked when loaded */
    }
    for (size_t i = 0; i < state->n_revoked_identities; i++) {
        struct sr_identity_rule *rule = &rules.list[rules.count++];
        /* The name is never truncated, because sr_policy_state_check has limited its length. */
        (void)snprintf(rule->name, sizeof(rule->name), "%s", state->revoked_identities[i]->name);
        /* An administrator gets an error of its own, by which callers recognize that it may still
         * revoke the one who revoked it. Otherwise a thief would win by acting first. */
        rule->revocation = sr_policy_lists_administrator(policy, rule->name)
                               ? SR_API_ADMINISTRATOR_REVOKED
                               : SR_API_IDENTITY_REVOKED;
    }
    /* sr_identity_check bisects the list, and expects all rules of a name to be adjacent. */
    sr_identity_rules_sort(&rules);
    return rules;
}
