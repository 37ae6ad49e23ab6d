/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what happens to a call with an identity token:
 *
 *    valid         it continues, and the token is checked again whenever its permissions are
 *    unknown key   it waits briefly while the leader fetches the keys, since a provider may sign
 *                  with a new key at once
 *    otherwise     it fails with the reason, once this node is known to have the current policy
 *
 * Verifying costs the loop's time before any identity can be charged for it. So each connection may
 * send only a few invalid tokens a second. A new connection costs its client a TLS handshake.
 */
#include "node/api/auth/tokens.h"

#include <stdio.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/console.h"
#include "node/api/auth/token_cache.h"
#include "node/cluster/join_token.h"
#include "proto/attribution.h"
#include "proto/command.h"

/* It covers this loop's and the leader's pauses between requests for keys. */
#define KEY_WAIT_MS             4500
#define KEY_REQUEST_INTERVAL_MS 1000
#define INVALID_BURST           50
#define INVALID_INTERVAL_MS     UINT64_C(500)

struct api_tokens {
    struct api_token_cache cache;
    struct sr_list waiting; /* api_pending.link; each tag is the time at which its wait ends */
    uint64_t waiting_generation;
    bool wants_keys[SR_ISSUERS_MAX];
    uint64_t requested_ms[SR_ISSUERS_MAX]; /* monotonic */
};

struct api_call_tokens {
    struct api_token *of[2];   /* by enum sr_token_use; references, or NULL */
    struct sr_buf attribution; /* with the verified end user; empty until there is one */
    bool has_expired;          /* one was accepted after its expiry */
};

static struct api_tokens *tokens_of(struct sr_api *api)
{
    struct api_auth *auth = api_auth(api);
    if (auth->tokens == NULL) {
        auth->tokens = sr_zalloc(sizeof(*auth->tokens));
        api_token_cache_open(&auth->tokens->cache);
        sr_list_init(&auth->tokens->waiting);
    }
    api_token_cache_follow(&auth->tokens->cache, &api->policy, api->env->store);
    return auth->tokens;
}

void api_tokens_free(struct api_tokens *tokens)
{
    if (tokens != NULL) {
        sr_list_remove(&tokens->waiting);
        api_token_cache_close(&tokens->cache);
        sr_free(tokens);
    }
}

/* The clients of a session, and those that still have a token of etcd ("LETTERS.NUMBER"), log in
 * again only after etcd's own error. Anything else, such as an opaque token, gets a reason. */
bool api_has_identity_token(const struct sr_api *api, const struct sr_call *call)
{
    if (!api->policy.identities.has_token_identities || call->token[0] == 0) {
        return false;
    }
    size_t size = strnlen(call->token, SR_TOKEN_TEXT_BYTES + 1);
    if (size >= SR_TOKEN_TEXT_BYTES) {
        return size > SR_TOKEN_TEXT_BYTES;
    }
    const char *dot = strchr(call->token, '.');
    return dot == NULL || dot[1 + strspn(dot + 1, "0123456789")] != 0;
}

/* ---- Examining a token ---- */

static void free_call_tokens(struct api_call_tokens *tokens)
{
    api_token_unref(tokens->of[SR_TOKEN_OF_CALLER]);
    api_token_unref(tokens->of[SR_TOKEN_OF_END_USER]);
    sr_buf_close(&tokens->attribution);
    sr_free(tokens);
}

/* The call only remembers a lookup, so its meaning does not change. */
static struct api_token *attach(struct api_tokens *tokens, const struct sr_call *call,
                                enum sr_token_use use)
{
    struct sr_call *owner = sr_unconst(call);
    if (owner->tokens == NULL) {
        owner->tokens = sr_zalloc(sizeof(*owner->tokens));
        owner->free_tokens = free_call_tokens;
    }
    if (owner->tokens->of[use] == NULL) {
        owner->tokens->of[use] = api_token_get(
            &tokens->cache, use == SR_TOKEN_OF_CALLER ? call->token : call->end_user_token, use);
    }
    return owner->tokens->of[use];
}

/* False: the connection has exceeded its limit, and @token is new. The end users of a known client
 * are not limited, or one of them could lock the others out. That client's share pays for them. */
static bool verify(struct sr_api *api, struct api_tokens *tokens, const struct sr_call *call,
                   struct api_token *token)
{
    bool is_known_client = !call->is_anonymous || *call->has_logged_in;
    if (token->generation != 0 || call->connection_tokens == NULL ||
        (token->use == SR_TOKEN_OF_END_USER && is_known_client)) {
        api_token_verify(&tokens->cache, api_access(api), token);
        return true;
    }
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t debt_ms =
        call->connection_tokens->debt_ms > now_ms ? call->connection_tokens->debt_ms : now_ms;
    if (debt_ms >= now_ms + INVALID_BURST * INVALID_INTERVAL_MS) {
        return false;
    }
    api_token_verify(&tokens->cache, api_access(api), token);
    call->connection_tokens->debt_ms = debt_ms + (token->status != SR_OK ? INVALID_INTERVAL_MS : 0);
    return true;
}

/* Returns the error that @token would get as a caller's, and sets @reason unless that is
 * SR_API_NONE or SR_API_TOO_MANY_INVALID_TOKENS. */
static enum sr_api_error examine(struct sr_api *api, const struct sr_call *call,
                                 enum sr_token_use use, struct sr_err *reason)
{
    struct api_tokens *tokens = tokens_of(api);
    struct api_token *token = attach(tokens, call, use);
    if (!verify(api, tokens, call, token)) {
        return SR_API_TOO_MANY_INVALID_TOKENS;
    }
    if (token->status != SR_OK) {
        (void)sr_err_set(reason, token->status, "%s", token->reason);
        return SR_API_TOKEN_REJECTED;
    }
    if (sr_identity_check(&api->policy.identities, token->verified.identity, NULL) != SR_API_NONE) {
        (void)sr_err_set(reason, SR_REJECTED, "%s is revoked", token->verified.identity);
        return SR_API_IDENTITY_REVOKED;
    }
    uint64_t now_ms = sr_clock_wall_ms();
    switch (
        sr_identity_token_check_time(&tokens->cache.issuers, &token->verified, now_ms, reason)) {
    case SR_OK:
        call->tokens->has_expired |= now_ms >= token->verified.expires_ms;
        return SR_API_NONE;
    case SR_REJECTED:
        return SR_API_TOKEN_EXPIRED;
    default:
        return SR_API_TOKEN_REJECTED;
    }
}

enum sr_api_error api_identify_token(struct sr_api *api, const struct sr_call *call,
                                     Strongroom__Caller *caller)
{
    enum sr_api_error error = examine(api, call, SR_TOKEN_OF_CALLER, NULL);
    if (error != SR_API_NONE) {
        return error == SR_API_IDENTITY_REVOKED ? error : SR_API_INVALID_TOKEN;
    }
    struct api_token *token = call->tokens->of[SR_TOKEN_OF_CALLER];
    caller->user = token->verified.identity;
    caller->token = &token->grant;
    caller->administrator = token->is_administrator;
    return SR_API_NONE;
}

enum sr_api_error api_identify_end_user(struct sr_api *api, const struct sr_call *call,
                                        Strongroom__Caller *caller)
{
    if (call->tokens == NULL || call->tokens->attribution.size == 0) {
        return SR_API_NONE;
    }
    caller->is_end_user_verified = examine(api, call, SR_TOKEN_OF_END_USER, NULL) == SR_API_NONE;
    if (!caller->is_end_user_verified) {
        return SR_API_INVALID_TOKEN;
    }
    Strongroom__TokenGrant *grant = &call->tokens->of[SR_TOKEN_OF_END_USER]->grant;
    caller->end_user = grant->n_roles > 0 ? grant : NULL;
    return SR_API_NONE;
}

static const struct sr_identity_token *proved(const struct sr_call *call, enum sr_token_use use)
{
    static const struct sr_identity_token nothing;
    return call->tokens != NULL && call->tokens->of[use] != NULL ? &call->tokens->of[use]->verified
                                                                 : &nothing;
}

const char *api_token_identity(const struct sr_call *call)
{
    return proved(call, SR_TOKEN_OF_CALLER)->identity;
}

uint64_t api_token_expiry_ms(const struct sr_call *call)
{
    return proved(call, SR_TOKEN_OF_CALLER)->expires_ms;
}

bool api_has_expired_token(const struct sr_call *call)
{
    return call->tokens != NULL && call->tokens->has_expired;
}

const char *api_end_user_identity(const struct sr_call *call)
{
    return proved(call, SR_TOKEN_OF_END_USER)->identity;
}

bool api_is_account_denied(void *arg, const char *identity)
{
    const struct sr_api *api = arg;
    struct sr_token_identity parts;
    return sr_identity_check(&api->policy.identities, identity, NULL) != SR_API_NONE ||
           !sr_token_identity_parse(identity, &parts) ||
           sr_issuer_find(api_policy(api), parts.issuer) == NULL;
}

/* ---- Unknown keys ---- */

static void request_keys(struct sr_api *api, struct api_tokens *tokens, uint64_t now_ms)
{
    uint8_t unused_random[SR_POLICY_RANDOM_BYTES] = {0};
    for (uint32_t i = 0; i < tokens->cache.issuers.count; i++) {
        if (!tokens->wants_keys[i] || now_ms < tokens->requested_ms[i] + KEY_REQUEST_INTERVAL_MS ||
            !api_has_leader(api)) {
            continue;
        }
        Strongroom__V1__PolicyChange change =
            SR_POLICY_CHANGE(REQUEST_ISSUER_KEYS, request_issuer_keys, i);
        change.random = (ProtobufCBinaryData){sizeof(unused_random), unused_random};
        Strongroom__Command command = SR_COMMAND(POLICY, policy, &change);
        tokens->wants_keys[i] = api_propose_internal(api, &command, NULL) != SR_API_NONE;
        tokens->requested_ms[i] = now_ms;
    }
}

/* Suspends @call or makes its client retry, unless the key of @token is known not to exist. */
static bool await_key(struct sr_api *api, struct sr_call *call, struct api_token *token,
                      unsigned flags)
{
    static const struct api_pending_ops ops = {.source = API_FROM_NONE,
                                               .timeout_error = SR_API_ISSUER_KEY_UNAVAILABLE};
    struct api_tokens *tokens = tokens_of(api);
    size_t issuer = token->verified.issuer;
    uint64_t now_ms = sr_clock_monotonic_ms();
    /* Without a leader, nothing is fetched, so that time must not count. */
    if (token->key_missed_ms == 0 || !api_has_leader(api)) {
        token->key_missed_ms = now_ms;
        tokens->wants_keys[issuer] = true;
    }
    bool is_expected = now_ms < token->key_missed_ms + KEY_WAIT_MS;
    if (!is_expected && tokens->cache.key_sets[issuer] != NULL &&
        !tokens->cache.is_failing[issuer]) {
        return false;
    }
    /* The first message of a stream is not kept for another run. */
    if (!is_expected || (flags & STREAM) != 0 || !api_has_leader(api)) {
        sr_call_fail_api(call, SR_API_ISSUER_KEY_UNAVAILABLE);
        return true;
    }
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        pending->tag = token->key_missed_ms + KEY_WAIT_MS;
        sr_list_append(&tokens->waiting, &pending->link);
    }
    return true;
}

void api_tokens_tick(struct sr_api *api)
{
    if (api_auth(api)->tokens == NULL) {
        return;
    }
    struct api_tokens *tokens = tokens_of(api);
    uint64_t now_ms = sr_clock_monotonic_ms();
    bool has_changed = tokens->waiting_generation != tokens->cache.generation;
    tokens->waiting_generation = tokens->cache.generation;
    request_keys(api, tokens, now_ms);

    /* A call that runs again can wait again, so those that are due get a list of their own. */
    struct sr_list due;
    sr_list_init(&due);
    struct sr_list *next = NULL;
    for (struct sr_list *at = tokens->waiting.next; at != &tokens->waiting; at = next) {
        next = at->next;
        if (has_changed || now_ms >= sr_container(at, struct api_pending, link)->tag) {
            sr_list_remove(at);
            sr_list_append(&due, at);
        }
    }
    while (!sr_list_is_empty(&due)) {
        struct api_pending *pending = sr_container(due.next, struct api_pending, link);
        unsigned tries = pending->tries;
        api_dispatch(api, api_pending_drop(api, pending), tries);
    }
}

/* ---- The pipeline ---- */

static void reject(struct sr_call *call, enum sr_token_use use, enum sr_api_error error,
                   const char *reason)
{
    char text[SR_ERR_TEXT_MAX + 64];
    bool is_caller = use == SR_TOKEN_OF_CALLER;
    (void)snprintf(text, sizeof(text), "%s: %s",
                   sr_api_error_text(is_caller ? SR_API_TOKEN_REJECTED : SR_API_END_USER_REJECTED),
                   reason);
    sr_call_fail(call, is_caller ? error : SR_API_END_USER_REJECTED, text);
}

static bool admit(struct sr_api *api, struct sr_call *call, enum sr_token_use use, unsigned flags)
{
    struct sr_err reason;
    enum sr_api_error error = examine(api, call, use, &reason);
    struct api_token *token = call->tokens->of[use];
    if (error == SR_API_NONE) {
        return true;
    }
    if (error == SR_API_TOO_MANY_INVALID_TOKENS) {
        sr_call_fail_api(call, error);
    } else if (api->policy.version == 0) {
        sr_call_fail_api(call, SR_API_POLICY_UNKNOWN);
    } else if (token->status == SR_NOT_FOUND && await_key(api, call, token, flags)) {
        return false;
    } else if ((flags & STREAM) != 0 && api_access_is_stale(api)) {
        sr_call_fail_api(call, SR_API_PERMISSIONS_STALE);
    } else if ((flags & STREAM) != 0 || api_is_caught_up(api, call)) {
        reject(call, use, error, reason.text);
    }
    return false;
}

bool api_authenticate_token(struct sr_api *api, struct sr_call *call, unsigned flags)
{
    if (!admit(api, call, SR_TOKEN_OF_CALLER, flags)) {
        return false;
    }
    /* An account that the console denies must not get one of the client port's slots. */
    if (call->is_console && !api_console_admits_caller(api, call)) {
        return false;
    }
    if (call->is_anonymous && !*call->has_logged_in) {
        *call->has_logged_in = true;
        (void)snprintf(call->connection_tokens->holder, sizeof(call->connection_tokens->holder),
                       "%s", api_token_identity(call));
    }
    return true;
}

bool api_authenticate_end_user(struct sr_api *api, struct sr_call *call, unsigned flags)
{
    if (!admit(api, call, SR_TOKEN_OF_END_USER, flags)) {
        return false;
    }
    /* This repeats harmlessly when a call runs again, or a subrequest has its client's result. */
    SR_AUTO(sr_buf_close) struct sr_buf attribution = {0};
    sr_buf_append(&attribution, call->attribution.data, call->attribution.size);
    if (!sr_attribution_add(&attribution, SR_ON_BEHALF_OF,
                            sr_bytes_of(api_end_user_identity(call)))) {
        reject(call, SR_TOKEN_OF_END_USER, SR_API_END_USER_REJECTED,
               "on-behalf-of has another name: send only one of the two");
        return false;
    }
    sr_check(sr_attribution_add(&attribution, SR_END_USER_VERIFIED, sr_bytes_of("1")));
    sr_buf_close(&call->tokens->attribution);
    call->tokens->attribution = SR_TAKE(attribution);
    call->attribution = sr_buf_bytes(&call->tokens->attribution);
    return true;
}
