/* SPDX-License-Identifier: Apache-2.0
 *
 * Authenticate: verifies a password on a thread, replicates a session, and returns its token.
 *
 * Some clients log in every second, as Patroni does while it lacks a permission. So each loop
 * caches a user's last successful login: a keyed hash of the password, and the token's number.
 * While that session is recent, the client gets the same token without Argon2 or a log entry.
 *
 * Every password that is compared counts toward the lockout. One that misses the
 * cache counts immediately and evicts the entry, because its client need not wait for the hash. A
 * repeated wrong password does neither: clients keep sending the old password after a change.
 *
 * Neither the text nor the timing of a denial reveals its reason: a password is hashed even if the
 * user does not exist, has no password, or is locked out.
 */
#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/passwords.h"
#include "node/api/core/request_id.h"
#include "node/cluster/join_token.h"
#include "proto/command.h"
#include "storage/encryption/aead.h"

#define KEY_BYTES 32
/* In place of a password revision: the hash only takes time, and its failure is not counted. */
#define NO_USER UINT64_MAX

struct cached_login {
    char user[SR_USER_NAME_BYTES_MAX + 1]; /* "": unused */
    uint64_t since;                        /* the user's password revision */
    uint8_t password[KEY_BYTES];           /* its keyed hash */
    uint64_t number;                       /* of the newest token; 0: there is none yet */
};

/* A recently hashed token. SHA-256 takes 2 us, and each call looks its token up several times. */
struct cached_token {
    char token[SR_TOKEN_TEXT_BYTES];
    uint8_t hash[SR_TOKEN_HASH_BYTES];
};
#define TOKEN_CACHE_SIZE 256 /* indexed by the first two digits of a token */

struct api_logins {
    uint8_t token_secret[SR_TOKEN_SECRET_BYTES]; /* tokens derive from this and a number */
    uint8_t password_key[KEY_BYTES];
    uint64_t last_number;
    size_t next;                                /* the cache entry to evict next */
    char uncounted[SR_USER_NAME_BYTES_MAX + 1]; /* a user whose failure is not proposed yet */
    struct cached_login cached_login[SR_LOGIN_CACHE_MAX];
    struct cached_token cached_token[TOKEN_CACHE_SIZE];
};

struct api_logins *api_logins_new(void)
{
    struct api_logins *logins = sr_secret_alloc(sizeof(*logins));
    sr_random_bytes(logins->token_secret, SR_TOKEN_SECRET_BYTES);
    sr_random_bytes(logins->password_key, KEY_BYTES);
    return logins;
}

void api_logins_free(struct api_logins *logins)
{
    sr_secret_free(logins, sizeof(*logins));
}

/* ---- Password cache ---- */

static void hash_with_key(const struct api_logins *logins, const char *password,
                          uint8_t ret[KEY_BYTES])
{
    unsigned size = 0;
    sr_check(HMAC(EVP_sha256(), logins->password_key, KEY_BYTES, (const uint8_t *)password,
                  strlen(password), ret, &size) != NULL &&
             size == KEY_BYTES);
}

static struct cached_login *find_cached(struct api_logins *logins, const char *user)
{
    for (size_t i = 0; i < SR_LOGIN_CACHE_MAX; i++) {
        if (strcmp(logins->cached_login[i].user, user) == 0) {
            return &logins->cached_login[i];
        }
    }
    return NULL;
}

/* Returns the last successful login of @user, unless its password has changed since. */
static struct cached_login *lookup_cache(struct api_logins *logins, const Strongroom__User *user)
{
    struct cached_login *cached = find_cached(logins, user->name);
    return cached != NULL && cached->since == user->password_revision ? cached : NULL;
}

static bool matches(const struct api_logins *logins, const struct cached_login *cached,
                    const char *password)
{
    uint8_t hash[KEY_BYTES];
    hash_with_key(logins, password, hash);
    return CRYPTO_memcmp(hash, cached->password, sizeof(hash)) == 0;
}

static void cache_login(struct api_logins *logins, const char *user, uint64_t since,
                        const char *password)
{
    struct cached_login *entry = find_cached(logins, user);
    if (entry == NULL) {
        entry = &logins->cached_login[logins->next];
        logins->next = (logins->next + 1) % SR_LOGIN_CACHE_MAX;
    }
    *entry = (struct cached_login){.since = since};
    (void)snprintf(entry->user, sizeof(entry->user), "%s", user);
    hash_with_key(logins, password, entry->password);
}

/* ---- Tokens ---- */

static unsigned digit_of(char digit)
{
    return (unsigned)(digit <= '9' ? digit - '0' : digit - 'a' + 10) & 15;
}

void api_hash_token(struct sr_api *api, const char *token, uint8_t ret[SR_TOKEN_HASH_BYTES])
{
    size_t size = strlen(token);
    if (size != SR_TOKEN_TEXT_BYTES) {
        sr_token_hash(token, size, ret); /* not a token that this cluster issued */
        return;
    }
    struct cached_token *cached =
        &api_auth(api)->logins->cached_token[digit_of(token[0]) * 16 + digit_of(token[1])];
    if (CRYPTO_memcmp(cached->token, token, size) != 0) {
        memcpy(cached->token, token, size);
        sr_token_hash(token, size, cached->hash);
    }
    memcpy(ret, cached->hash, SR_TOKEN_HASH_BYTES);
}

static void reply_token(struct sr_api *api, struct sr_call *call, uint64_t number)
{
    char token[SR_TOKEN_TEXT_BYTES + 1];
    SR_AUTO_WIPE(token);
    sr_token_make(api_auth(api)->logins->token_secret, number, token);
    Etcdserverpb__AuthenticateResponse response = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
    response.token = token;
    if (call->is_anonymous) {
        *call->has_logged_in = true;
    }
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

static void hash_token(const struct sr_api *api, uint64_t number, uint8_t ret[SR_TOKEN_HASH_BYTES])
{
    char token[SR_TOKEN_TEXT_BYTES + 1];
    SR_AUTO_WIPE(token);
    sr_token_make(api_auth(api)->logins->token_secret, number, token);
    sr_token_hash(token, SR_TOKEN_TEXT_BYTES, ret);
}

/* Whether token @number is valid, and has at least half of its maximum age left. */
static bool is_token_fresh(const struct sr_api *api, uint64_t number)
{
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    uint64_t now_ms = sr_clock_wall_ms();
    hash_token(api, number, hash);
    struct sr_user_session *session = sr_access_session(api_access(api), hash);
    if (session == NULL || !api_session_is_valid(api, session, now_ms) ||
        now_ms > session->record->login_ms + api_policy(api)->auth.token_max_age_ms / 2) {
        return false;
    }
    session->used_ms = now_ms > session->used_ms ? now_ms : session->used_ms;
    return true;
}

static void on_session(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    uint64_t number = pending->tag;
    struct sr_call *call = api_pending_drop(api, pending);

    const Etcdserverpb__AuthenticateRequest *request =
        (const Etcdserverpb__AuthenticateRequest *)api_unpack_request(api, call);
    if (result->error != SR_API_NONE || request == NULL) {
        sr_call_fail_api(call, request == NULL ? SR_API_TOO_MANY_REQUESTS : result->error);
    } else {
        struct cached_login *cached = find_cached(api_auth(api)->logins, request->name);
        if (cached != NULL) {
            cached->number = number;
        }
        sr_secret_wipe(request->password, strlen(request->password));
        reply_token(api, call, number);
    }
    sr_arena_reset(&api->arena);
}

static void start_session(struct sr_api *api, struct sr_call *call, char *user, uint64_t since)
{
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    uint64_t number = ++api_auth(api)->logins->last_number;
    Strongroom__Login login = STRONGROOM__LOGIN__INIT;
    hash_token(api, number, hash);
    login.user = user;
    login.password_revision = since;
    uint64_t wall_ms = sr_clock_wall_ms();
    login.clock_lead_ms = wall_ms - sr_checked_clock(wall_ms).earliest_ms;
    login.token_sha256 = (ProtobufCBinaryData){sizeof(hash), hash};
    Strongroom__AuthChange change = SR_AUTH_CHANGE(LOGIN, login, &login);
    Strongroom__Command command = SR_COMMAND(AUTH, auth, &change);
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .handles_errors = true, .resume = on_session};
    struct api_pending *pending = api_propose_with(api, call, &command, &ops);
    if (pending != NULL) {

        pending->tag = number;
    }
}

/* ---- Passwords ---- */

void api_password_submit(struct sr_api *api, struct sr_call *call, const char *user,
                         const char *password, const char *hash, uint64_t tag,
                         const struct api_pending_ops *ops)
{
    struct api_pending *pending = api_suspend(api, call, ops);
    if (pending == NULL) {

        return;
    }
    struct sr_passwords *passwords = api->env->passwords;
    struct sr_password_call caller = {
        .origin = api->origin, .sequence = pending->sequence, .actor = call->actor};
    api_request_salt(call, user, caller.salt);

    pending->tag = tag;
    if (!(hash == NULL ? sr_passwords_hash(passwords, &caller, password)
                       : sr_passwords_check(passwords, &caller, password, hash))) {
        api_pending_fail(api, pending, SR_API_LOGINS_BUSY);
    }
}

/* Proposes the uncounted failure, if any. False: consensus is busy, so compare no password. */
static bool flush_failure(struct sr_api *api)
{
    char *user = api_auth(api)->logins->uncounted;
    Strongroom__AuthChange change = SR_AUTH_CHANGE(FAILED_LOGIN, failed_login, user);
    if (user[0] != 0 && api_propose_auth_async(api, &change)) {
        user[0] = 0;
    }
    return user[0] == 0;
}

/* Counts a wrong password, or returns false for a repeat. flush_failure must have succeeded. */
static bool count_failure(struct sr_api *api, const Etcdserverpb__AuthenticateRequest *request,
                          uint64_t since)
{
    const char *user = request->name;
    if (sr_passwords_is_repeated(api->env->passwords, user, since, request->password)) {
        return false;
    }
    /* A user with a longer name has no password. */
    if (api_policy(api)->auth.max_login_attempts > 0 && strlen(user) <= SR_USER_NAME_BYTES_MAX) {
        memcpy(api_auth(api)->logins->uncounted, user, strlen(user) + 1);
        (void)flush_failure(api);
    }
    return true;
}

/* NULL: the user does not exist, is revoked, or is locked out. */
static const Strongroom__User *unlocked_user(struct sr_api *api, const char *name)
{
    return sr_access_is_locked(api_access(api), &api_policy(api)->auth, name, sr_clock_wall_ms()) ||
                   sr_identity_check(&api->policy.identities, name, NULL) != SR_API_NONE ||
                   (api->policy.identities.has_token_identities &&
                    sr_token_identity_parse(name, NULL))
               ? NULL
               : sr_access_user(api_access(api), name);
}

static void deny_login(struct sr_api *api, struct sr_call *call, const char *user)
{
    unsigned suppressed = 0;
    bool exists = sr_access_user(api_access(api), user) != NULL;
    if (sr_log_rate_allows(&api_auth(api)->denials, &suppressed)) {
        /* An unknown user name may be a password typed into the wrong field. */
        sr_log(SR_LOG_WARN, "audit", "login denied", "user=\"%s\" actor=\"%s\" suppressed=%u",
               exists ? user : "", call->actor, suppressed);
    }
    sr_call_fail_api(call, SR_API_AUTHENTICATION_FAILED);
}

/* The tag is the revision of the password that was checked, which may have changed since. */
static void on_checked(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    uint64_t since = pending->tag;
    struct sr_call *call = api_pending_drop(api, pending);

    const Etcdserverpb__AuthenticateRequest *request =
        (const Etcdserverpb__AuthenticateRequest *)api_unpack_request(api, call);
    api_access_refresh(api);
    if (request == NULL || !flush_failure(api)) {
        sr_call_fail_api(call, SR_API_LOGINS_BUSY);
    } else if (since == NO_USER || unlocked_user(api, request->name) == NULL) {
        deny_login(api, call, request->name);
    } else if (result->error != SR_API_NONE) {
        (void)count_failure(api, request, since);
        deny_login(api, call, request->name);
    } else {
        cache_login(api_auth(api)->logins, request->name, since, request->password);
        start_session(api, call, request->name, since);
    }
    if (request != NULL) {
        sr_secret_wipe(request->password, strlen(request->password));
    }
    sr_arena_reset(&api->arena);
}

void api_authenticate(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Etcdserverpb__AuthenticateRequest *request =
        (const Etcdserverpb__AuthenticateRequest *)message;
    call->is_secret = true;
    if (!api_is_caught_up(api, call)) {
        return;
    }
    if (!api_auth_is_enabled(api)) {
        sr_call_fail_api(call, api_awaits_authentication(api) ? SR_API_AUTH_PENDING
                                                              : SR_API_AUTH_NOT_ENABLED);
        return;
    }
    if (!flush_failure(api)) {
        sr_secret_wipe(request->password, strlen(request->password));
        sr_call_fail_api(call, SR_API_LOGINS_BUSY);
        return;
    }
    const Strongroom__User *user = unlocked_user(api, request->name);
    struct cached_login *cached = user == NULL ? NULL : lookup_cache(api_auth(api)->logins, user);
    if (cached != NULL && !matches(api_auth(api)->logins, cached, request->password)) {
        if (count_failure(api, request, user->password_revision)) {
            sr_secret_wipe(cached, sizeof(*cached));
        }
        user = NULL;
    }
    if (user == NULL || cached == NULL) {
        static const struct api_pending_ops ops = {
            .source = API_FROM_LOCAL, .handles_errors = true, .resume = on_checked};
        api_password_submit(api, call, request->name, request->password,
                            user == NULL ? "" : user->hash,
                            user == NULL ? NO_USER : user->password_revision, &ops);
    } else if (cached->number != 0 && !sr_access_has_failed(api_access(api), user->name) &&
               is_token_fresh(api, cached->number)) {
        if (api->hooks->audit(api, call, message, SR_AUDITED_ALWAYS)) {
            reply_token(api, call, cached->number);
        }
    } else {
        start_session(api, call, request->name, user->password_revision);
    }
    sr_secret_wipe(request->password, strlen(request->password));
}
