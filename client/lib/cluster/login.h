/* SPDX-License-Identifier: Apache-2.0
 *
 * Obtains an auth token with the user and password, and renews it when it expires.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_LOGIN_H
#define SR_CLIENT_LIB_CLUSTER_LOGIN_H

#include "client/lib/core/client.h"

/* Makes later attempts use @token, which is from a login or is an identity token. */
void login_set_token(struct strongroom *client, const char *token);
/* Starts a login if one is needed and the backoff has elapsed. */
void login_begin(struct strongroom *client);
/* Discards the token of a login, and logs in again. */
void login_reset(struct strongroom *client);

#endif
