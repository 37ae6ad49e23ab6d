/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what the state of the client's token means for a call.
 */
#ifndef SR_CLIENT_LIB_RPC_AUTH_H
#define SR_CLIENT_LIB_RPC_AUTH_H

#include "client/lib/core/call.h"

/* Whether the client gets identity tokens from a file or a provider, instead of logging in. */
bool auth_has_token_source(const struct strongroom *client);
/* Whether the client has a source, which has not returned a token yet. It must then send nothing,
 * because the call would get the rights of the certificate. */
bool auth_lacks_token(const struct strongroom *client);
/* Whether the queued @call must wait for a renewal. */
bool auth_awaits_renewal(const struct call *call);
/* Reports that a node rejected the token of login @number, so calls wait for a newer one. Returns
 * false if no user is configured. */
bool auth_request_login(struct strongroom *client, uint64_t number);
/* Returns whether @call, rejected with @error, should be retried because of one of its tokens. If
 * it needs a new one, this requests that. */
bool auth_should_retry(struct call *call, enum sr_api_error error);

#endif
