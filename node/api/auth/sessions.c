/* SPDX-License-Identifier: Apache-2.0
 *
 * Periodically replicates which tokens are in use, so that they do not expire as idle. Also
 * confirms that this node's permissions are current.
 */
#include "base/alloc.h"
#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "proto/command.h"

#define SECOND_NS UINT64_C(1000000000)
/* The longest interval between reports of token use. */
#define USE_REPORT_MS 60000

bool api_propose_auth_async(struct sr_api *api, Strongroom__AuthChange *change)
{
    Strongroom__Command command = SR_COMMAND(AUTH, auth, change);
    return api_propose_internal(api, &command, NULL) == SR_API_NONE;
}

/* How stale a token's last use may be on other nodes. */
static uint64_t lag_max_ms(const struct sr_api *api)
{
    uint64_t quarter_ms = api_policy(api)->auth.token_idle_timeout_ms / 4;
    return quarter_ms < USE_REPORT_MS ? quarter_ms : USE_REPORT_MS;
}

static void report_uses(struct sr_api *api)
{
    size_t count = 0;
    const struct sr_user_session *sessions = sr_access_sessions(api_access(api), &count);
    SR_AUTO_PTR(sr_free) Strongroom__SessionUse *uses = sr_calloc(count + 1, sizeof(*uses));
    SR_AUTO_PTR(sr_free)
    Strongroom__SessionUse **pointers = sr_calloc(count + 1, sizeof(Strongroom__SessionUse *));
    Strongroom__SessionUses all = STRONGROOM__SESSION_USES__INIT;
    all.use = pointers;
    for (size_t i = 0; i < count; i++) {
        const struct sr_user_session *session = &sessions[i];
        if (session->used_ms >= session->record->used_ms + lag_max_ms(api)) {
            Strongroom__SessionUse *use = &uses[all.n_use];
            strongroom__session_use__init(use);
            use->id = session->record->id;
            use->used_ms = session->used_ms;
            pointers[all.n_use++] = use;
        }
    }
    if (all.n_use > 0) {
        Strongroom__AuthChange change = SR_AUTH_CHANGE(USES, uses, &all);
        (void)api_propose_auth_async(api, &change);
    }
}

/* Runs every second, or four times in auth.max_staleness if that is more often. */
static void confirm_permissions(struct sr_api *api, uint64_t now_ns)
{
    uint64_t quarter_ns = api->env->policy->auth.max_staleness_ms * (SECOND_NS / 4000);
    uint64_t due_ns =
        api_auth(api)->confirmation_ns + (quarter_ns < SECOND_NS ? quarter_ns : SECOND_NS);
    if (!api_access_has_rules(api) && !api_awaits_authentication(api)) {
        api->confirmed_ms = sr_clock_boot_ms(); /* so that AuthEnable does not end all watches */
    } else if (quarter_ns > 0 && now_ns >= due_ns && api_has_leader(api)) {
        api_auth(api)->confirmation_ns = now_ns;
        api_confirm_state(api);
    }
}

void api_sessions_tick(struct sr_api *api, uint64_t now_ns)
{
    api_access_refresh(api);
    confirm_permissions(api, now_ns);
    api_tokens_tick(api);
    if (now_ns < api_auth(api)->rules_checked_ns + SECOND_NS) {
        return;
    }
    api_auth(api)->rules_checked_ns = now_ns;
    if (now_ns >= api_auth(api)->uses_reported_ns + lag_max_ms(api) * (SECOND_NS / 1000)) {
        api_auth(api)->uses_reported_ns = now_ns;
        report_uses(api);
    }
}
