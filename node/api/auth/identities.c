/* SPDX-License-Identifier: Apache-2.0
 *
 * Assigns each call to a share, and classifies identities by the users and roles. Those are
 * replicated, so a node knows that an application has neighbors before it has seen their calls.
 */
#include <stdlib.h>
#include <string.h>

#include "node/api/auth/auth.h"
#include "node/config/config.h"
#include "proto/budgets.h"
#include "storage/mvcc/shares/shares.h"

static int compare_role(const void *name, const void *role)
{
    return strcmp(name, (*(Strongroom__Role *const *)role)->name);
}

static enum sr_identity_kind kind_of(const struct sr_api *api, const char *name)
{
    const Strongroom__AuthState *state = sr_access_auth_state(api_access(api));
    const Strongroom__User *user = state->enabled ? sr_access_user(api_access(api), name) : NULL;
    if (sr_policy_lists_administrator(api_policy(api), name) ||
        (user != NULL &&
         sr_access_is_root(api_access(api), &(Strongroom__Caller){.user = user->name}))) {
        return SR_IDENTITY_ADMINISTRATOR;
    }
    for (size_t i = 0; user != NULL && state->n_roles > 0 && i < user->n_roles; i++) {
        Strongroom__Role *const *role = bsearch(user->roles[i], state->roles, state->n_roles,
                                                sizeof(Strongroom__Role *), compare_role);
        if (role != NULL && (*role)->n_permissions + (*role)->n_rules > 0) {
            return SR_IDENTITY_APPLICATION;
        }
    }
    return user != NULL && user->n_roles == 0 ? SR_IDENTITY_WITHOUT_ROLE : SR_IDENTITY_OTHER;
}

static void classify(struct sr_api *api, struct sr_shares *shares)
{
    struct api_auth *auth = api_auth(api);
    const Strongroom__AuthState *state = sr_access_auth_state(auth->access);
    if (auth->classified.epoch != state->epoch || auth->classified.env != api->env) {
        unsigned applications = 0;
        for (size_t i = 0; i < state->n_users; i++) {
            applications += kind_of(api, state->users[i]->name) == SR_IDENTITY_APPLICATION;
        }
        shares->applications = applications;
        shares->percent =
            api->env->config != NULL ? api->env->config->policy.client.share_percent : 0;
        auth->classified.epoch = state->epoch;
        auth->classified.env = api->env;
        auth->classified.count = 0;
    }
    while (auth->classified.count < shares->count) {
        struct sr_share *share = shares->list[auth->classified.count++];
        sr_share_set_kind(share, kind_of(api, share->name));
    }
}

static void refresh_shares(struct sr_api *api, uint64_t now_ns)
{
    struct sr_store *store = api->env->store;
    api_access_refresh(api);
    classify(api, sr_store_shares(store));
    struct sr_space space = sr_store_space(store);
    const struct sr_config *config = api->env->config;
    /* The points at which node/rpc rejects the connections, streams, and requests of everyone. */
    space.capacities[SR_RESOURCE_CONNECTIONS] = (int64_t)sr_budget_cap(
        SR_BUDGET_CONNECTIONS, config != NULL ? config->client.max_connections : SIZE_MAX);
    space.capacities[SR_RESOURCE_OPEN_CALLS] = (int64_t)sr_budget(SR_BUDGET_CALLS) / 8 * 7;
    space.capacities[SR_RESOURCE_REQUESTS] = (int64_t)sr_budget(SR_BUDGET_BODIES) / 2 * 3;
    sr_shares_refresh(sr_store_shares(store), space, now_ns);
}

struct sr_share *api_share_of(struct sr_api *api, const struct sr_call *call)
{
    struct sr_shares *shares = sr_store_shares(api->env->store);
    Strongroom__Caller caller;
    api_access_refresh(api);
    (void)api_identify(api, call, &caller);
    struct sr_share *share = sr_shares_get(shares, caller.user[0] != 0 ? caller.user : call->actor);
    classify(api, shares);
    return share;
}

static const struct api_method no_methods[] = {{0}};

const struct api_service api_identity_service = {.methods = no_methods, .tick = refresh_shares};
