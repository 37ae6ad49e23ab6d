/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a member's new address before it is proposed. A wrong address would cut the member off.
 * Two of them would cost a cluster of three its majority, and then nothing could be put right
 * (decision 0033). So two things must hold: the rules allow the member to stop, and it answers at
 * the new address. Once it has answered, the client's call runs again from its start and proposes
 * the change.
 */
#include <string.h>

#include "node/api/internal.h"
#include "proto/member.h"

/* Whether the change needs no check: it will fail anyway, changes nothing, or is about a place that
 * no node has taken yet, or there is no other member. */
static bool is_harmless(const Strongroom__Membership *record,
                        const Strongroom__MemberInfo *known, const char *address)
{
    return known == NULL || known->feature_level == 0 || record->n_members == 1 ||
           !sr_is_address(address) || strcmp(known->peer_address, address) == 0;
}

bool service_address_check(struct sr_service *service, struct sr_call *call,
                           const Strongroom__Membership *record, uint64_t member,
                           const char *address, bool forced)
{
    const struct sr_service_context *context = service->context;
    const Strongroom__MemberInfo *known = service_record_find(record, member);
    if (is_harmless(record, known, address)) {
        return true;
    }
    if (!service_change_judge(service, call, record, SR_ACTION_MOVE, member, "", forced)) {
        return false;
    }
    if (forced || service->tries > 0 || context->probes == NULL) {
        return true; /* tries > 0: this is the second run, after the member has answered */
    }
    struct service_pending *pending = service_pending_add(service, call, SERVICE_PROBE);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
    } else if (!sr_probes_start(context->probes, service->origin, pending->sequence, member,
                              known->name, address)) {
        service_pending_fail(service, pending, SR_API_TOO_MANY_REQUESTS);
    }
    return false;
}

void api_address_on_result(struct sr_service *service, struct service_pending *pending,
                              const struct sr_result *result)
{
    if (result->error != SR_API_NONE) {
        service_pending_fail(service, pending, result->error);
        return;
    }
    struct sr_call *call = pending->call;
    service_pending_drop(service, pending);
    service_call_again(service, call, 1);
}
