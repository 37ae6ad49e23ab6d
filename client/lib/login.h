/* SPDX-License-Identifier: Apache-2.0
 *
 * Obtains an auth token with the user and password, and renews it when it expires.
 */
#ifndef SR_CLIENT_LIB_LOGIN_H
#define SR_CLIENT_LIB_LOGIN_H

#include "client/lib/call.h"
#include "client/lib/server_error.h"

struct login {
    char user[256]; /* "": there are no logins */
    char password[1024];
    char token[STRONGROOM_TOKEN_MAX + 1]; /* "": none yet, or authentication is off */
    char rejection[256];                  /* of the last login, until the next one begins */
    struct server_error error;            /* of that rejection */
    uint64_t number;                      /* counts those that succeeded */
    unsigned rejections;                  /* in a row, of this password */
    bool is_wanted;
    bool is_awaited; /* calls wait for it */
    uint64_t ended_ms;
    struct call *call;
};

/* Makes later attempts use @token, which is from a login or is an identity token. */
void login_set_token(struct strongroom *client, const char *token);
/* Starts a login if one is needed and the backoff has elapsed. */
void login_begin(struct strongroom *client);
/* Returns whether @call, rejected with @error, should be retried after a login. */
bool login_should_retry(const struct call *call, enum sr_api_error error);
/* Reports that a node rejected the token of login @number, so calls wait for a newer one. Returns
 * false if no user is configured. */
bool login_refresh(struct strongroom *client, uint64_t number);
/* Discards the token of a login, and logs in again. */
void login_reset(struct strongroom *client);

#endif
