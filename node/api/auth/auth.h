/* SPDX-License-Identifier: Apache-2.0
 *
 * The Auth service, and the permission checks that other services use. The api_permits functions
 * return the reason for a denial, and SR_API_NONE for every request while authentication is
 * disabled.
 */
#ifndef SR_NODE_API_AUTH_AUTH_H
#define SR_NODE_API_AUTH_AUTH_H

#include "base/log.h"
#include "node/api/auth/tokens.h"
#include "node/api/core/core.h"
#include "storage/state/auth/users.h"

extern const struct api_service api_auth_service;

struct api_auth {
    struct sr_access *access; /* this loop's copy of the users, roles, and sessions */
    struct api_logins *logins;
    struct api_tokens *tokens; /* NULL until a call has an identity token */
    uint64_t rules_checked_ns;
    uint64_t confirmation_ns; /* of the last api_confirm_state */
    uint64_t uses_reported_ns;
    struct sr_log_rate denials;
    /* The first count shares have their kind as of these users and this configuration. */
    struct {
        uint64_t epoch;
        const struct sr_api_env *env;
        size_t count;
    } classified;
};

static inline struct api_auth *api_auth(const struct sr_api *api)
{
    return api_state(api, &api_auth_service);
}

static inline struct sr_access *api_access(const struct sr_api *api)
{
    return api_auth(api)->access;
}

static inline bool api_auth_is_enabled(const struct sr_api *api)
{
    return sr_access_auth_state(api_access(api))->enabled;
}

/* ---- identities.c ---- */

/* Has no methods. It refreshes the shares on each tick. */
extern const struct api_service api_identity_service;
/* The share_of hook: the account of the user, or else of the certificate's identity. */
struct sr_share *api_share_of(struct sr_api *api, const struct sr_call *call);

/* ---- access.c ---- */

/* A built-in role, and the flags of the ADMIN_ONLY methods that it permits. */
struct api_delegation {
    const char *role;
    unsigned flags;
};
#define API_DELEGATIONS 3
extern const struct api_delegation api_delegations[API_DELEGATIONS];

/* The authenticate and authorize hooks. */
bool api_authenticate_call(struct sr_api *api, struct sr_call *call, unsigned flags);
bool api_authorize_call(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                        unsigned flags);
/* Updates api_access from the store. This invalidates all pointers obtained from it. */
void api_access_refresh(struct sr_api *api);
/* Whether this node has joined, and has not yet applied the entry that records its first start.
 * Until then its rules are those of the cluster's past, and it authorizes no call. */
bool api_is_joining(struct sr_api *api);
/* Whether replicated rules govern reads: permissions, or an audit policy. */
bool api_access_has_rules(struct sr_api *api);
/* Whether those rules may lack a change that is older than auth.max_staleness (decision 0129). A
 * read index ends that. Meanwhile, checks of keys fail with SR_API_PERMISSIONS_STALE. */
bool api_access_is_stale(struct sr_api *api);
/* Identifies the caller. @ret is empty after an error, and while authentication is disabled. Its
 * strings are valid until the next api_access_refresh. */
enum sr_api_error api_identify(struct sr_api *api, const struct sr_call *call,
                               Strongroom__Caller *ret);
/* Requires a valid token from a client without a certificate, even while authentication is
 * disabled. A valid token gives its connection a regular slot. */
enum sr_api_error api_admit_anonymous(struct sr_api *api, const struct sr_call *call);
/* Checks access to a range, for streams and for keys that are not in the request. */
enum sr_api_error api_permits(struct sr_api *api, const struct sr_call *call, enum sr_right right,
                              struct sr_bytes key, struct sr_bytes range_end);
/* Checks access to the keys in @message: those of etcd's KV calls, of an upload, and of every
 * method that is declared BY_KEYS (proto/methods.h). Any other request needs only a user. The
 * pipeline calls this, and a read that waits must call it again. */
enum sr_api_error api_permits_request(struct sr_api *api, const struct sr_call *call,
                                      const ProtobufCMessage *message);
/* An api_pending_ops.read that does so. It sets batch->input to the request. */
int api_authorize_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                        struct api_batch *batch);
/* The same for an ADMIN_ONLY method, which a query may call too (node/api/core/query.h). */
int api_authorize_admin_batch(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                              struct api_batch *batch);
/* Returns the permissions for the step of @batch, or NULL if there is no memory. The loop can
 * replace its own at any time, so a read thread gets a copy, and @caller then points into the
 * batch's arena. */
struct sr_access *api_lend_access(struct sr_api *api, Strongroom__Caller *caller,
                                  struct api_batch *batch);
/* Checks again that the caller is a user or an administrator, after a read index. */
enum sr_api_error api_reidentify(struct sr_api *api, const struct sr_call *call);
enum sr_api_error api_permits_root(struct sr_api *api, const struct sr_call *call);
/* Whether the caller may read and change users and roles. Apply decides which changes wait. */
enum sr_api_error api_permits_user_management(struct sr_api *api, const struct sr_call *call);
/* Exporting the state unencrypted requires the role `export`, which root does not imply. */
enum sr_api_error api_permits_export(struct sr_api *api, const struct sr_call *call);
/* Whether the caller may read the audit log. */
bool api_may_read_audit(struct sr_api *api, const struct sr_call *call);
/* Whether the caller's rights suffice for an ADMIN_ONLY method with @flags. Nothing is logged.
 * @message is its request, which only the flags about a subject need. */
bool api_may_administer(struct sr_api *api, const struct sr_call *call,
                        const ProtobufCMessage *message, unsigned flags);
/* Authorizes a running ADMIN_ONLY call again. */
enum sr_api_error api_reauthorize(struct sr_api *api, const struct sr_call *call);
/* Whether the client's certificate identity is in cluster.administrators. False for a call with an
 * identity token, which has only the rights of that token. */
bool api_is_listed_admin(const struct sr_api *api, const struct sr_call *call);
/* The same, or the call has a valid identity token of an administrator. */
bool api_is_named_admin(struct sr_api *api, const struct sr_call *call);
/* Names the client for logs: by its identity token, or else by its certificate. */
static inline const char *api_actor(const struct sr_call *call)
{
    return api_token_identity(call)[0] != 0 ? api_token_identity(call) : call->actor;
}
/* Describes the caller for a command. Returns the result of api_identify. After an error, @ret has
 * no user, and apply rejects a command that needs one. */
enum sr_api_error api_fill_caller(struct sr_api *api, const struct sr_call *call,
                                  Strongroom__Caller *ret);
/* Whether the initial policy requires authentication, but the state has no policy yet. */
bool api_awaits_authentication(const struct sr_api *api);
/* Whether @session is still valid. @now_ms is wall-clock time. */
bool api_session_is_valid(const struct sr_api *api, const struct sr_user_session *session,
                          uint64_t now_ms);

/* ---- login.c ---- */

struct api_logins *api_logins_new(void);
void api_logins_free(struct api_logins *logins);
/* Computes the SHA-256 of @token, which identifies its session. */
void api_hash_token(struct sr_api *api, const char *token, uint8_t ret[SR_SESSION_TOKEN_BYTES]);
/* Suspends @call while a thread hashes @password, or verifies it if @hash is not NULL. */
void api_password_submit(struct sr_api *api, struct sr_call *call, const char *user,
                         const char *password, const char *hash, uint64_t tag,
                         const struct api_pending_ops *ops);
api_handler api_authenticate;

/* ---- sessions.c ---- */

void api_sessions_tick(struct sr_api *api, uint64_t now_ns);
/* Proposes @change without waiting for its result. False: consensus did not accept it. */
bool api_propose_auth_async(struct sr_api *api, Strongroom__AuthChange *change);

#endif
