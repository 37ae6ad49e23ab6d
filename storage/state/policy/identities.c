/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines cluster.public_keys, cluster.administrators, and the revocations by name.
 */
#include "storage/state/policy/identities.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"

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

bool sr_identities_is_revoked_administrator(const struct sr_policy *policy,
                                            const Strongroom__V1__PolicyState *state,
                                            const char *name)
{
    return policy != NULL && sr_policy_lists_administrator(policy, name) &&
           sr_identities_find_revoked(state, name) != NULL;
}

size_t sr_identities_active_administrators(const struct sr_policy *policy,
                                           const Strongroom__V1__PolicyState *state)
{
    size_t count = 0;
    for (size_t i = 0; i < policy->cluster.administrators_count; i++) {
        count += sr_identities_find_revoked(state, policy->cluster.administrators[i]) == NULL;
    }
    return count;
}

bool sr_identities_lack_administrator(const struct sr_policy *policy,
                                      const Strongroom__V1__PolicyState *state)
{
    return policy->cluster.administrators_count > 0 &&
           sr_identities_active_administrators(policy, state) == 0;
}

struct sr_identity_rules sr_identities_rules(const struct sr_policy *policy,
                                             const Strongroom__V1__PolicyState *state)
{
    struct sr_identity_rules rules = {0};
    rules.list = sr_calloc(policy->cluster.public_keys_count + state->n_revoked_identities + 1,
                           sizeof(*rules.list));
    for (size_t i = 0; i < policy->cluster.public_keys_count; i++) {
        struct sr_identity_rule *rule = &rules.list[rules.count++];
        sr_check(sr_binding_parse(policy->cluster.public_keys[i], rule)); /* checked when loaded */
    }
    for (size_t i = 0; i < state->n_revoked_identities; i++) {
        struct sr_identity_rule *rule = &rules.list[rules.count++];
        (void)snprintf(rule->name, sizeof(rule->name), "%s", state->revoked_identities[i]->name);
        rule->revocation = sr_policy_lists_administrator(policy, rule->name)
                               ? SR_API_ADMINISTRATOR_REVOKED
                               : SR_API_IDENTITY_REVOKED;
    }
    sr_identity_rules_sort(&rules);
    return rules;
}
