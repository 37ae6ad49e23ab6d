/* SPDX-License-Identifier: Apache-2.0
 *
 * Users, as a client loop's service knows them: who asks, what they may do, and how they log in.
 */
#ifndef SR_NODE_API_AUTH_AUTH_H
#define SR_NODE_API_AUTH_AUTH_H

#include "node/api/core/internal.h"

/* access.c: who asks, and what users may do. All return the reason why not, and SR_API_NONE for
 * everything while authentication is off. */
/* Take over users, roles and sessions as they are now. A call, a turn and an answer begin with
 * this, and nothing else does it: what was found in service->access before is gone. */
void api_access_refresh(struct sr_api *api);
/* Who asks. @ret is empty if there is an error, or if authentication is off. Its texts live as long
 * as what sr_access_user returns. */
enum sr_api_error api_identify(struct sr_api *api, const struct sr_call *call,
                               Strongroom__Caller *ret);
/* A client without a certificate needs a valid token, even while authentication is off. A valid one
 * gives its connection a regular slot. SR_API_NONE for every client that has a certificate. */
enum sr_api_error api_admit_anonymous(struct sr_api *api, const struct sr_call *call);
/* Whether the user of @call may read or write all keys from @key to @range_end. For streams, and
 * for keys that are not in the request. */
enum sr_api_error api_permits(struct sr_api *api, const struct sr_call *call, enum sr_right right,
                              struct sr_bytes key, struct sr_bytes range_end);
/* Whether it may do what @message asks for. */
enum sr_api_error api_permits_request(struct sr_api *api, const struct sr_call *call,
                                      const ProtobufCMessage *message);
enum sr_api_error api_permits_root(struct sr_api *api, const struct sr_call *call);
/* Whether the client of @call may take the state away in the clear. With users, that takes the role
 * `export`, which not even root has by itself. */
enum sr_api_error api_permits_export(struct sr_api *api, const struct sr_call *call);
/* Who asks, as a command says it. */
void api_fill_caller(struct sr_api *api, const struct sr_call *call, Strongroom__Caller *ret);
/* The rules that the cluster follows; while there are no users, those of this node. */
const Strongroom__LoginPolicy *api_login_rules(const struct sr_api *api);
/* Whether the token of @session is still good at @now_ms, a date. */
bool api_session_is_valid(const struct sr_api *api, const struct sr_user_session *session,
                          uint64_t now_ms);

/* auth.c: users, roles and permissions */
void api_auth_change(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Propose @change for @call. */
void api_auth_propose(struct sr_api *api, struct sr_call *call, Strongroom__AuthChange *change);
/* Whether this node has applied all that there was when @call came. False: it will do so, and the
 * call runs again then. */
bool api_is_caught_up(struct sr_api *api, struct sr_call *call);
void api_auth_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_user_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_user_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_role_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_role_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* strongroom.v1 */
void api_user_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* auth_password.c: users with a password */
/* A new user, or a new password for one. */
void api_user_password(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Let a thread hash @password, or check it if @hash is not NULL. @resume gets @tag and the answer.
 */
void api_password_submit(struct sr_api *api, struct sr_call *call, const char *user,
                         const char *password, const char *hash, uint64_t tag,
                         api_resume_fn resume);

/* login.c */
void api_login_init(struct sr_api *api);
void api_login_close(struct sr_api *api);
/* SHA-256 of @token, as sessions have it. */
void api_hash_token(struct sr_api *api, const char *token, uint8_t ret[SR_SESSION_TOKEN_BYTES]);
void api_authenticate(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* sessions.c: what a node tells the others of users without being asked */
void api_sessions_tick(struct sr_api *api, uint64_t now_ns);
/* Propose @change on this node's own account. No call waits for its outcome. False: consensus has
 * not accepted it. */
bool api_propose_auth_async(struct sr_api *api, Strongroom__AuthChange *change);

#endif
