/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a member's new address before it is proposed. A wrong address would cut the member off.
 * Two of them would cost a cluster of three its majority, and then nothing could be put right
 * (decision 0033). So two things must hold: the rules allow the member to stop, and it answers at
 * the new address. Once it has answered, the client's call runs again from its start and proposes
 * the change.
 */
#include <string.h>

#include "node/api/core/internal.h"
#include "proto/member.h"

/* Whether the change needs no check: it will fail anyway, changes nothing, or is about a place that
 * no node has taken yet, or there is no other member. */
static bool needs_no_probe(const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *known, const char *address)
{
    return known == NULL || known->feature_level == 0 || membership->n_members == 1 ||
           !sr_is_address(address) || strcmp(known->peer_address, address) == 0;
}

bool api_address_check(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t member,
                       const char *address, bool forced)
{
    const struct sr_api_env *env = api->env;
    const Strongroom__MemberInfo *known = api_membership_find(membership, member);
    if (needs_no_probe(membership, known, address)) {
        return true;
    }
    if (!api_change_validate(api, call, membership, SR_ACTION_MOVE, member, "", forced)) {
        return false;
    }
    if (forced || api->tries > 0 || env->probes == NULL) {
        return true; /* tries > 0: this is the second run, after the member has answered */
    }
    struct api_pending *pending = api_pending_add(api, call, API_PENDING_PROBE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else if (!sr_probes_start(env->probes, api->origin, pending->sequence, member, known->name,
                                address)) {
        api_pending_fail(api, pending, SR_API_TOO_MANY_REQUESTS);
    }
    return false;
}

void api_address_on_result(struct sr_api *api, struct api_pending *pending,
                           const struct sr_result *result)
{
    if (result->error != SR_API_NONE) {
        api_pending_fail(api, pending, result->error);
        return;
    }
    struct sr_call *call = pending->call;
    api_pending_drop(api, pending);
    api_call_retry(api, call, 1);
}
