/* SPDX-License-Identifier: Apache-2.0
 *
 * Authenticates callers and end users by the tokens of identity providers (decision 0344). Such a
 * call needs no session and no user. Everything here runs on a client loop, and uses the policy as
 * of the last api_access_refresh.
 */
#ifndef SR_NODE_API_AUTH_TOKENS_H
#define SR_NODE_API_AUTH_TOKENS_H

#include "node/api/core/core.h"

struct api_tokens;

void api_tokens_free(struct api_tokens *tokens); /* accepts NULL */
/* Requests missing keys, and resumes the calls that wait for them. */
void api_tokens_tick(struct sr_api *api);

/* Whether the token of @call is meant as an identity token, and not as that of a session. */
bool api_has_identity_token(const struct sr_api *api, const struct sr_call *call);

/* Steps of the pipeline, for a call that has such a token, or an end user's. They return false if
 * they have failed it with the exact reason, or have suspended it. @flags are its method's. A
 * verified end user becomes part of call->attribution. */
bool api_authenticate_token(struct sr_api *api, struct sr_call *call, unsigned flags);
bool api_authenticate_end_user(struct sr_api *api, struct sr_call *call, unsigned flags);

/* Fill in the part of @caller that each token proves now, for api_identify. One that is no longer
 * valid yields SR_API_INVALID_TOKEN, like an expired session. Streams then end, and their
 * clients renew the token, or learn the reason with their next call. */
enum sr_api_error api_identify_token(struct sr_api *api, const struct sr_call *call,
                                     Strongroom__Caller *caller);
enum sr_api_error api_identify_end_user(struct sr_api *api, const struct sr_call *call,
                                        Strongroom__Caller *caller);

/* What the identity token of @call has proved, even if it is rejected: its identity, or "", and its
 * expiry since 1970, or 0. The text is valid as long as the call. */
const char *api_token_identity(const struct sr_call *call);
uint64_t api_token_expiry_ms(const struct sr_call *call);
/* Whether a token of @call was accepted after its expiry, during an outage of its issuer. */
bool api_has_expired_token(const struct sr_call *call);
/* The same text for its end user. */
const char *api_end_user_identity(const struct sr_call *call);

/* sr_rpc_handler.is_account_denied. @arg is the API. */
bool api_is_account_denied(void *arg, const char *identity);

#endif
