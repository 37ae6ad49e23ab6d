/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the console port from becoming a second client port. It accepts tokens without a
 * certificate regardless of auth.client_certificates, and more networks usually reach it. So a call
 * there needs all of these (decision 0349):
 *
 *   1. a method that the console uses
 *   2. a certificate, or a token of an issuer that has `console`; never a password or a session
 *   3. a caller who may read the audit log
 *
 * These checks grant nothing. The call is then authorized and audited as on the client port.
 */
#include "node/api/auth/console.h"

#include "node/api/auth/auth.h"

static const bool is_served[SR_METHOD_COUNT] = {
    [SR_METHOD_REVIEW_DESCRIBE_SUBJECT] = true,
    [SR_METHOD_REVIEW_SEARCH_AUDIT] = true,
    [SR_METHOD_REVIEW_COUNT_AUDIT] = true,
    [SR_METHOD_REVIEW_LIST_PENDING] = true,
    [SR_METHOD_REVIEW_LIST_ACCESS] = true,
    [SR_METHOD_REVIEW_DESCRIBE_ERASURE] = true,
    [SR_METHOD_REVIEW_REPORT] = true,
    [SR_METHOD_AUTH_DESCRIBE_CALLER] = true,
    [SR_METHOD_INDEX_LIST] = true,
    [SR_METHOD_INDEX_FIND] = true,
    [SR_METHOD_HISTORY_LIST] = true,
    [SR_METHOD_SUBJECT_EXPORT] = true,
    [SR_METHOD_POLICY_CONFIRM] = true,
    [SR_METHOD_POLICY_CANCEL] = true,
    [SR_METHOD_POLICY_HOLD] = true,
    [SR_METHOD_POLICY_RELEASE_HOLD] = true,
    [SR_METHOD_POLICY_LIST_HOLDS] = true,
    [SR_METHOD_ERASURE_ERASE] = true,
    [SR_METHOD_ERASURE_CANCEL] = true,
    [SR_METHOD_ERASURE_APPROVE] = true,
    [SR_METHOD_ERASURE_CONFIRM] = true,
    [SR_METHOD_ERASURE_STATUS] = true,
    [SR_METHOD_ERASURE_LIST_DUE] = true,
    [SR_METHOD_BACKUP_WITNESSES] = true,
};

static bool has_console_issuer(const struct sr_api *api, const struct sr_call *call)
{
    struct sr_token_identity parts;
    if (!sr_token_identity_parse(api_token_identity(call), &parts)) {
        return false;
    }
    const struct sr_issuer *issuer = sr_issuer_find(api_policy(api), parts.issuer);
    return issuer != NULL && issuer->console != NULL;
}

/* A lagging node may not know of the caller's role or issuer yet. */
static void deny(struct sr_api *api, struct sr_call *call)
{
    if (api->policy.version == 0 || api_is_joining(api)) {
        sr_call_fail_api(call, SR_API_POLICY_UNKNOWN);
    } else {
        api_reject_after_catch_up(api, call, SR_API_CONSOLE_DENIED);
    }
}

bool api_console_admits_caller(struct sr_api *api, struct sr_call *call)
{
    if ((call->token[0] == 0 || has_console_issuer(api, call)) && api_may_read_audit(api, call)) {
        return true;
    }
    deny(api, call);
    return false;
}

bool api_authenticate_console(struct sr_api *api, struct sr_call *call, unsigned flags)
{
    bool has_token = call->token[0] != 0;
    bool is_listed = is_served[sr_method_find(call->path)->id];
    call->is_secret |= !is_listed; /* the request can have a password */
    if (call->is_anonymous && !has_token) {
        call->on_fail = NULL; /* not audited, like a failed handshake */
        sr_call_fail_api(call, SR_API_USER_EMPTY);
        return false;
    }
    if (!is_listed) {
        sr_call_fail_api(call, SR_API_NOT_ON_CONSOLE);
        return false;
    }
    if (!has_token) {
        return api_console_admits_caller(api, call);
    }
    if (api_has_identity_token(api, call) && api_auth_is_enabled(api)) {
        return api_authenticate_token(api, call, flags); /* this checks the caller too */
    }
    deny(api, call);
    return false;
}
