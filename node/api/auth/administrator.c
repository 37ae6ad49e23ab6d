/* SPDX-License-Identifier: Apache-2.0
 *
 * Which clients may change the cluster or stop its nodes: those whose common name is in
 * cluster.administrators. If that list is empty, all may.
 */
#include <string.h>

#include "base/log.h"
#include "node/api/core/internal.h"

bool api_is_listed_admin(const struct sr_api *api, const struct sr_call *call)
{
    const struct sr_api_env *env = api->env;
    for (size_t i = 0; i < env->administrator_count; i++) {
        if (strcmp(env->administrators[i], call->actor) == 0) {
            return true;
        }
    }
    return false;
}

bool api_is_administrator(struct sr_api *api, const struct sr_call *call)
{
    if (api->env->administrator_count == 0 || api_is_listed_admin(api, call)) {
        return true;
    }
    unsigned suppressed = 0;
    if (sr_log_rate_allows(&api->denials, &suppressed)) {
        sr_log(SR_LOG_WARN, "audit", "refused: not an administrator",
               "actor=\"%s\" method=%s not_logged=%u", call->actor, call->path, suppressed);
    }
    return false;
}
