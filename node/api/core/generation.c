/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats the generation for clients. Its parts have a fixed width, and are in the order in which
 * sr_generation_is_higher compares them. So each library needs only a comparison of two strings.
 *
 * The rejection of a call for another cluster has the generation too, and precedes authentication.
 * A takeover can lose the client's session, so the client must be able to recognize the new cluster
 * before it logs in there.
 */
#include "node/api/core/generation.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/generation.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/shared.h"
#include "storage/state/cluster/cluster.h"

char *api_generation(const struct sr_api *api, char out[SR_CLIENT_GENERATION_BYTES])
{
    const struct sr_api_env *env = api->env;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(env->store);
    const Strongroom__Promotion *promotion = sr_lineage_last(env->lineage);
    bool is_rehearsal =
        membership->rehearsal != NULL || (promotion != NULL && promotion->rehearsal);
    out[0] = 0;
    /* A node that is not in its own membership yet may not know that its cluster was restored, and
     * would report the first generation of another store. */
    if (sr_cluster_member(membership, env->member_id) == NULL) {
        return out;
    }
    /* No client of production may follow a rehearsal, so that always counts as another store. */
    Strongroom__Generation generation =
        is_rehearsal ? sr_generation_first(env->cluster_id)
                     : sr_generation_of(membership, env->lineage, env->cluster_id);
    (void)snprintf(out, SR_CLIENT_GENERATION_BYTES,
                   "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64, generation.store_id,
                   generation.number, generation.start_ms, env->cluster_id);
    return out;
}

void api_fail_other_cluster(const struct sr_api *api, struct sr_call *call)
{
    char generation[SR_CLIENT_GENERATION_BYTES];
    struct sr_failure failure = sr_failure_of(SR_API_OTHER_CLUSTER, NULL);
    if (api_generation(api, generation)[0] != 0) {
        failure.detail = generation;
    }
    sr_call_fail_with(call, failure);
}
